// SPDX-License-Identifier: Apache-2.0
/** Polls a request for as long as a page shows its result. */
import { createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import type { Answers, Id, Method, Params } from './answers';
import { type Backend, POLL_TIMEOUT_MS, Refused } from './backend';

export const BackendContext = createContext<Backend | null>(null);

export interface Polled<T> {
	/** The last result. It is kept when a later request fails. */
	data: T | null;
	/** The error of the last request, if it failed. */
	refused: Refused | null;
	/** When the request for `data` was sent, on the wall clock. A response may have been delayed. */
	asOf: number | null;
}

const NOTHING = { data: null, refused: null, asOf: null };
const COST_SHARE = 10; // pause for this many times the response time, to limit the load on the node
const REST_MAX_MS = 5000; // the limit of that pause, because a slow response may only have waited for other nodes

/** Sends the request immediately, whenever `turn` changes, and `everyMs` after each response. Polling pauses while
 * the tab is hidden, and is off if `params` is null. `server` applies only if the backend has askAt(). */
export function usePolling<M extends Method>(method: M, everyMs: number, params: Params | null = {}, turn: number | string = 0, server?: Id): Polled<Answers[M]> {
	const backend = useContext(BackendContext);
	const question = JSON.stringify(params);
	const [asked, setAsked] = useState<Polled<Answers[M]> & { question: string }>({ ...NOTHING, question });

	useEffect(() => {
		let timer = 0, ended = false, busy = false;
		const isOver = (): boolean => ended;
		const ask = async (): Promise<void> => {
			if (busy || isOver() || !backend || question === 'null') return;
			busy = true;
			clearTimeout(timer);
			const began = Date.now();
			try {
				const sent = JSON.parse(question) as Params;
				const data = await (server && backend.askAt ? backend.askAt(server, method, sent) : backend.ask(method, sent, POLL_TIMEOUT_MS));
				if (!isOver()) setAsked({ data, refused: null, asOf: began, question });
			} catch (e) {
				const refused = e instanceof Refused ? e : new Refused('unknown', String(e));
				if (!isOver()) setAsked((was) => ({ ...(was.question === question ? was : NOTHING), refused, question }));
			}
			busy = false;
			if (!isOver() && !document.hidden) timer = window.setTimeout(() => void ask(), Math.max(everyMs, Math.min((Date.now() - began) * COST_SHARE, REST_MAX_MS)));
		};
		const look = (): void => { if (!document.hidden) void ask(); };
		document.addEventListener('visibilitychange', look);
		void ask();
		return () => {
			ended = true;
			clearTimeout(timer);
			document.removeEventListener('visibilitychange', look);
		};
	}, [backend, method, question, everyMs, turn, server]);
	return asked.question === question ? asked : NOTHING;
}

/** May this page move, pause, drain, invite and reject? Null until the node has answered. The server enforces it in any case. */
export function useMayOperate(): boolean | null {
	const isReadOnly = useContext(BackendContext)?.isReadOnly, hello = usePolling('rpc.hello', 10_000, isReadOnly ? null : {});
	return isReadOnly ? false : hello.data ? hello.data.role === 'admin' : hello.refused ? false : null;
}
