// SPDX-License-Identifier: Apache-2.0
import { render } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { JSX } from 'preact';
import { App } from './app';
import { BackendContext } from './rpc/polling';
import { type Backend, Refused } from './rpc/backend';
import { isLocal, isReadOnly, openLocal } from './rpc/local';
import { followLink, keep, kept } from './route';
import { RemoteApp } from './remote-app';
import './style.css';
import { languages, WordsContext } from './i18n/words';

function Start(): JSX.Element {
	const [code, setCode] = useState(kept().language ?? (navigator.language.startsWith('zh') ? 'zh' : 'en'));
	const [backend, setDoor] = useState<Backend | null>(null);
	const [refused, setRefused] = useState<Refused | null>(null);
	const words = languages[code] ?? languages.en;

	// This reads the one-time secret from the address before a navigation can replace it.
	useLayoutEffect(() => {
		if (isLocal) openLocal().then(setDoor, (e: unknown) => { setRefused(e instanceof Refused ? e : new Refused('unknown', String(e))); });
	}, []);
	useEffect(() => { document.documentElement.lang = code; }, [code]);
	const turn = (): void => {
		const next = code === 'en' ? 'zh' : 'en';
		keep({ language: next });
		setCode(next);
	};
	if (!words) return <></>;
	return (
		<WordsContext.Provider value={words}>
			{!isLocal ? <RemoteApp switchLanguage={turn} /> : backend ? <BackendContext.Provider value={backend}><App switchLanguage={turn} /></BackendContext.Provider>
				: <main><h1>p2pos</h1><p class="lead">{refused ? (refused.reason === 'gone' ? words.gone : isReadOnly ? words.ops.badToken : words.closed) : words.loading}</p></main>}
		</WordsContext.Provider>
	);
}

document.addEventListener('click', followLink);
const root = document.getElementById('app');
if (root) render(<Start />, root);
