// SPDX-License-Identifier: Apache-2.0
/** Sends the changes of a page, one at a time, and keeps the error of the last one. */
import { useContext, useState } from 'preact/hooks';
import type { Answers, Method, Params } from './answers';
import { BackendContext } from './polling';

export interface Requests {
	/** Resolves to null if the request failed. */
	send: <M extends Method>(method: M, params?: Params) => Promise<Answers[M] | null>;
	isBusy: boolean;
	failure: unknown;
	/** Incremented after each request, for usePolling(). */
	turn: number;
}

export function useRequests(): Requests {
	const backend = useContext(BackendContext);
	const [isBusy, setBusy] = useState(false), [failure, setFailure] = useState<unknown>(null), [turn, setTurn] = useState(0);
	const send = async <M extends Method>(method: M, params?: Params): Promise<Answers[M] | null> => {
		if (!backend) return null;
		setBusy(true);
		setFailure(null);
		try {
			return await backend.ask(method, params);
		} catch (e) {
			setFailure(e);
			return null;
		} finally {
			setBusy(false);
			setTurn((n) => n + 1);
			backend.messaging?.refresh(); // changes of contacts produce no events
		}
	};
	return { send, isBusy, failure, turn };
}
