// SPDX-License-Identifier: Apache-2.0
/** The local backend: `p2posctl web` serves this page and forwards its requests to the control socket. */
import type { Answers, Method, Params } from './answers';
import { type Backend, POLL_TIMEOUT_MS, Refused } from './backend';
import { Messaging, type Wire } from '../model/messaging';
import { keep, kept } from '../route';

/** The token of the read-only address. It stays in the query, so that bookmarks and new tabs keep it. */
const token = /[?&]token=([0-9a-f]{32})(&|$)/.exec(location.search)?.[1];

/** `p2posctl web` identifies itself in the Server-Timing header, which browsers may hide from a page that is not served securely. */
const timings = performance.getEntriesByType('navigation').flatMap((e) => (e as Partial<PerformanceNavigationTiming>).serverTiming ?? []).map((t) => t.name);
export const isReadOnly = token !== undefined || timings.includes('read-only');
export const isLocal = isReadOnly || timings.includes('p2posctl');

async function post(path: string, body: string | Blob, key: string, timeoutMs?: number): Promise<Response> {
	const headers = { Authorization: `Bearer ${key}` }, signal = timeoutMs ? AbortSignal.timeout(timeoutMs) : null;
	const answer = await fetch(path, { method: 'POST', headers, body, signal }).catch(() => {
		throw new Refused(signal?.aborted ? 'timeout' : 'gone', 'p2posctl web does not respond');
	});
	if (!answer.ok) throw new Refused(answer.status === 403 ? 'closed' : 'refused', await answer.text());
	return answer;
}

interface Reply<T> {
	result?: T;
	error?: { message: string; data?: { reason?: string; failed?: { reason: string }[] } };
}

/** Authenticates with the one-time secret after '#', or with the key that it was exchanged for. The key is stored in
 * this tab's history entry, so that the page can be reloaded. It becomes invalid when `p2posctl web` exits. */
export async function openLocal(): Promise<Backend> {
	const secret = isReadOnly ? undefined : /^#([0-9a-f]{32})$/.exec(location.hash)?.[1];
	if (secret) {
		history.replaceState(null, '', '#/');
		keep({ key: await (await post('/open', secret, '')).text() });
	}
	const key = isReadOnly ? token : kept().key;
	if (!key) throw new Refused('closed', 'This one-time link has already been used.');
	const bring = async <T,>(path: string, body: string | Blob, timeoutMs?: number): Promise<T> => {
		const reply = (await (await post(path, body, key, timeoutMs)).json()) as Reply<T>;
		const data = reply.error?.data; // queue_full also stands for a full history, which only `failed` tells
		if (!reply.result) throw new Refused((data?.reason === 'queue_full' ? data.failed?.[0]?.reason : null) ?? data?.reason ?? 'unknown', reply.error?.message ?? '');
		return reply.result;
	};
	const wire: Wire = {
		ask: <M extends Method>(method: M, params?: Params, timeoutMs?: number) => bring<Answers[M]>('call', JSON.stringify({ jsonrpc: '2.0', id: 1, method, params }), timeoutMs),
		news: (last) => bring('/news', last === null ? '' : String(last), POLL_TIMEOUT_MS),
		piece: (which, bytes) => bring(`/piece/${which}`, bytes),
		link: (offer) => bring('/link', String(offer)),
	};
	return isReadOnly ? { ask: wire.ask, isReadOnly } : { ask: wire.ask, messaging: new Messaging(wire) };
}
