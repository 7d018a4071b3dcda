// SPDX-License-Identifier: Apache-2.0
/** The application with the remote backend (remote.ts), in its three states: locked, connecting and connected. */
import type { ComponentChildren, JSX } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { App } from './app';
import { BackendContext } from './rpc/polling';
import { ConnectPage } from './pages/connect';
import { PlainPage } from './pages/plain';
import { RenewPage } from './pages/renew';
import { UnlockPage } from './pages/unlock';
import type { Remote } from './rpc/remote';
import { useRoute } from './route';
import { useWords } from './i18n/words';

const IDLE_MS = 15 * 60_000;
const ACTIVITY_EVENTS = ['pointerdown', 'pointermove', 'keydown', 'wheel'] as const; // user activity

export function RemoteApp({ switchLanguage }: { switchLanguage: () => void }): JSX.Element {
	const w = useWords();
	const [at = ''] = useRoute();
	const [remote, setRemote] = useState<Remote | null>(null);
	const [, redraw] = useState(0);
	const wasIn = useRef(false);

	const lock = (): void => {
		remote?.close();
		wasIn.current = false;
		location.hash = '#/';
		setRemote(null);
	};
	useLayoutEffect(() => {
		if (!remote) return;
		let last = Date.now();
		const live = (): void => { last = Date.now(); };
		// The check uses the wall clock, so the page also locks when a suspended computer resumes.
		const timer = setInterval(() => { if (Date.now() - last > IDLE_MS) lock(); }, 5000);
		const end = remote.watch(() => { redraw((n) => n + 1); });
		for (const sign of ACTIVITY_EVENTS) addEventListener(sign, live, { passive: true });
		addEventListener('pagehide', lock);
		return () => {
			end();
			clearInterval(timer);
			for (const sign of ACTIVITY_EVENTS) removeEventListener(sign, live);
			removeEventListener('pagehide', lock);
		};
	}, [remote]);

	const isWaiting = !remote || remote.isStuck || !(wasIn.current ||= remote.session !== null);
	const tools = remote ? <>{isWaiting ? <span class="tool" /> : <a class="tool" href={at === 'connection' ? '#/' : '#/connection'}>{at === 'connection' ? w.nav.cluster : w.remote.connection}</a>}<button type="button" onClick={lock}>{w.remote.lock}</button></> : null;
	const frame = (page: ComponentChildren): JSX.Element => (
		<>
			<header>
				<b>{remote?.admin.proof.cluster_id ?? 'p2pos'}</b>
				{tools}
				<button type="button" class="language" lang={w.code === 'en' ? 'zh' : 'en'} onClick={switchLanguage}>{w.other}</button>
			</header>
			<main>{page}</main>
		</>
	);
	if (!remote) return frame(<UnlockPage open={setRemote} />);
	// During a failover to another server, the current page stays visible.
	if (at === 'renew' && isWaiting) return frame(<BackendContext.Provider value={remote}><RenewPage status={null} /></BackendContext.Provider>);
	if (at === 'connection' || isWaiting) return frame(<ConnectPage remote={remote} />);
	if (remote.session?.isPlain) return frame(<PlainPage remote={remote} />);
	return <BackendContext.Provider value={remote}><App switchLanguage={switchLanguage} tools={tools} /></BackendContext.Provider>;
}
