// SPDX-License-Identifier: Apache-2.0
/** Hides a state that is too old to be trusted. This depends only on the time of the last response, because a server
 * that has lost power or is frozen causes no error. */
import type { ComponentChildren, JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useWords } from '../i18n/words';

const STALE_MS = 20_000; // the same limit as in `p2posctl top` and p2pos-state.service
const CHECK_MS = 1000;

/** Returns the age of data from `asOf` if it is stale, and otherwise 0. The wall clock includes the time for which
 * the computer was suspended. The absolute value keeps a clock that was set back from making old data current. */
function measureStaleAge(asOf: number | null): number {
	const age = asOf === null ? 0 : Math.abs(Date.now() - asOf);
	return age > STALE_MS ? age : 0;
}

/** Like measureStaleAge(), and renders the component again whenever the result changes. */
export function useStaleAge(asOf: number | null): number {
	const [, redraw] = useState(0);
	useEffect(() => {
		const check = (): void => { redraw(measureStaleAge(asOf)); };
		const timer = setInterval(check, CHECK_MS);
		document.addEventListener('visibilitychange', check);
		return () => {
			clearInterval(timer);
			document.removeEventListener('visibilitychange', check);
		};
	}, [asOf]);
	return measureStaleAge(asOf);
}

/** The style sheet hides all that follows this notice. It stays mounted, so that typed text and running operations
 * survive. */
export function StaleNotice({ ageMs, children }: { ageMs: number; children?: ComponentChildren }): JSX.Element | null {
	const w = useWords();
	if (!ageMs) return null;
	return <div class="unknown"><h1><i class="critical">{w.stale.label}</i> {w.stale.text(w.span(ageMs))}</h1>{children ?? <p class="alert" role="alert">{w.stale.silent}</p>}</div>;
}
