// SPDX-License-Identifier: Apache-2.0
/** Questions that are asked again and again while a page shows their answer. */
import { createContext } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import type { Answers, Method, Params } from './answers';
import { type Door, Refused } from './door';

export const DoorContext = createContext<Door | null>(null);

export interface Asked<T> {
	/** The last answer, also while there is no new one. */
	data: T | null;
	/** Why the last question had none. */
	refused: Refused | null;
}

const COST_SHARE = 10; // a node works for a page at most one part in so many of its time
const UNKNOWN_METHOD_MS = 60_000; // an older daemon learns a method only by an upgrade
const REST_MAX_MS = 5000; // but one that waited for others is asked again as soon as that

/** Asks at once, when `turn` changes, and so long after each answer. Not while nobody looks, and not at all without `params`. */
export function useAsk<M extends Method>(method: M, everyMs: number, params: Params | null = {}, turn: number | string = 0): Asked<Answers[M]> {
	const door = useContext(DoorContext);
	const question = JSON.stringify(params);
	const [asked, setAsked] = useState<Asked<Answers[M]> & { question: string }>({ data: null, refused: null, question });

	useEffect(() => {
		let timer = 0, restMs = everyMs, ended = false, busy = false;
		const isOver = (): boolean => ended;
		const ask = async (): Promise<void> => {
			if (busy || isOver() || !door || question === 'null') return;
			busy = true;
			clearTimeout(timer);
			const began = Date.now();
			try {
				const data = await door.ask(method, JSON.parse(question) as Params);
				restMs = everyMs;
				if (!isOver()) setAsked({ data, refused: null, question });
			} catch (e) {
				const refused = e instanceof Refused ? e : new Refused('unknown', String(e));
				if (refused.reason === 'method_not_found') restMs = UNKNOWN_METHOD_MS;
				if (!isOver()) setAsked((was) => ({ data: was.question === question ? was.data : null, refused, question }));
			}
			busy = false;
			if (!isOver() && !document.hidden) timer = window.setTimeout(() => void ask(), Math.max(restMs, Math.min((Date.now() - began) * COST_SHARE, REST_MAX_MS)));
		};
		const look = (): void => { if (!document.hidden) void ask(); };
		document.addEventListener('visibilitychange', look);
		void ask();
		return () => {
			ended = true;
			clearTimeout(timer);
			document.removeEventListener('visibilitychange', look);
		};
	}, [door, method, question, everyMs, turn]);
	return asked.question === question ? asked : { data: null, refused: null };
}

/** May this page move, pause, drain, invite and reject? Null until the node has answered. The server enforces it in any case. */
export function useMayOperate(): boolean | null {
	const isReadOnly = useContext(DoorContext)?.isReadOnly, hello = useAsk('rpc.hello', 10_000, isReadOnly ? null : {});
	return isReadOnly ? false : hello.data ? hello.data.role === 'admin' : hello.refused ? false : null;
}
