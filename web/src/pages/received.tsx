// SPDX-License-Identifier: Apache-2.0
/** The download of a received file, and the preview of a picture. Content reaches the page only as an image element. */
import type { JSX } from 'preact';
import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import { Refused } from '../rpc/backend';
import type { Line } from '../model/conversation';
import { BackendContext } from '../rpc/polling';
import { faultText, useWords } from '../i18n/words';

const PREVIEW_BYTES_MAX = 20_000_000; // a larger image can only be downloaded

const isReceived = ({ letter: m }: Line): boolean => m.direction === 'in' && m.file?.state === 'there' && !m.file.pack;

export function Download({ line }: { line: Line }): JSX.Element | null {
	const w = useWords(), wire = useContext(BackendContext)?.messaging?.wire;
	const [isBusy, setBusy] = useState(false), [failure, setFailure] = useState<unknown>(null);
	if (!wire || !isReceived(line)) return null;
	const start = async (): Promise<void> => {
		setBusy(true);
		setFailure(null);
		try {
			const { path } = await wire.link(line.letter.number);
			Object.assign(document.createElement('a'), { href: path, download: '' }).click();
		} catch (e) {
			setFailure(e);
		}
		setBusy(false);
	};
	return (
		<>
			{' '}<button type="button" class="small" disabled={isBusy} onClick={() => { void start(); }}>{isBusy ? w.talk.verifying : w.talk.download}</button>
			{failure ? <span class="bad failure" role="alert">{failure instanceof Refused && failure.reason === 'not_found' ? w.talk.notInInbox : faultText(w, failure)}</span> : null}
		</>
	);
}

/** Previews are requested one at a time, to leave the browser's connections to the rest of the page. */
let previews: Promise<unknown> = Promise.resolve();

/** Loads when it scrolls into view. Shows nothing for any other file, or for an image that the browser cannot decode. */
export function Picture({ line }: { line: Line }): JSX.Element | null {
	const wire = useContext(BackendContext)?.messaging?.wire, place = useRef<HTMLSpanElement>(null);
	const [path, setPath] = useState(''), [isLoaded, setLoaded] = useState(false);
	const isWanted = (isReceived(line) || line.letter.direction === 'out') && !line.letter.file?.pack && (line.offer?.size ?? 0) <= PREVIEW_BYTES_MAX;
	useEffect(() => {
		if (!wire || !place.current) return undefined;
		const observer = new IntersectionObserver((entries) => {
			if (!entries.some((e) => e.isIntersecting)) return;
			observer.disconnect();
			previews = previews.then(() => wire.link(line.letter.number)).then((link) => { setPath(link.image ? link.path : ''); }, () => undefined);
		});
		observer.observe(place.current);
		return () => { observer.disconnect(); };
	}, [isWanted]);
	if (!isWanted) return null;
	return (
		<span class="picture" ref={place}>
			{path ? <img src={path} alt={line.offer?.name ?? ''} hidden={!isLoaded} onLoad={() => { setLoaded(true); }} onError={() => { setPath(''); }} /> : null}
		</span>
	);
}
