// SPDX-License-Identifier: Apache-2.0
/** Routing: "#/member/ID" is the route ['member', 'ID']. State that must survive a reload is stored in the tab's
 * history entry, and nowhere else in the browser. */
import { useLayoutEffect, useState } from 'preact/hooks';

interface Kept {
	key?: string;
	language?: string;
}

let memory: Kept | null = null;

export function kept(): Kept {
	memory ??= (history.state as Kept | null) ?? {};
	return memory;
}

export function keep(more: Kept): void {
	memory = { ...kept(), ...more };
	history.replaceState(memory, '');
}

function read(): string[] {
	return location.hash.replace(/^#\/?/, '').split('/').map((part) => {
		try {
			return decodeURIComponent(part);
		} catch {
			return part;
		}
	});
}

/** Opens a route. Its history entry has the state from the start, so that a reload at any moment finds it. */
export function navigate(hash: string): void {
	if (new URL(hash, location.href).href === location.href) return;
	history.pushState(kept(), '', hash);
	dispatchEvent(new HashChangeEvent('hashchange'));
}

/** Follows a plain click on a link within the page. */
export function followLink(e: MouseEvent): void {
	const hash = (e.target as Element).closest('a[href^="#"]')?.getAttribute('href');
	if (!hash || e.defaultPrevented || e.ctrlKey || e.metaKey || e.shiftKey || e.altKey) return;
	e.preventDefault();
	navigate(hash);
}

export function useRoute(): string[] {
	const [route, setRoute] = useState(read);
	// useEffect would subscribe only after the next paint, and miss a change before it.
	useLayoutEffect(() => {
		const follow = (): void => {
			history.replaceState(kept(), ''); // an entry from the address bar starts without state
			setRoute(read());
			scrollTo(0, 0);
		};
		addEventListener('hashchange', follow);
		return () => { removeEventListener('hashchange', follow); };
	}, []);
	return route;
}
