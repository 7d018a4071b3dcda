// SPDX-License-Identifier: Apache-2.0
/**
 * When each member was there, out of the histories of all that told theirs. Whoever was seen by any other was there;
 * whoever was missed and seen by nobody was away, also if it ran meanwhile. Where no other knows, its own word counts, and
 * where there is none, there is a gap.
 */
import type { Id, Member, Node } from './answers';

export const DAY = 86400_000;

export interface Span {
	from: number; // ms since 1970, as `to`
	to: number;
	up: boolean;
}

/** What one node knew of one member: its word from each moment on; null: nothing. */
type Words = [at: number, up: boolean | null][];

/** The clock of the member is taken into account, and its own starts: it saw nothing while it did not run. */
function told(node: Node, from: number, now: number): Map<Id, Words> {
	const words = new Map<Id, Words>();
	const skew = node.clock_ahead_ms ?? 0;
	const started = node.uptime_s === null ? from : now - node.uptime_s * 1000;
	let last = from, began = from;

	// What a first word says of the time before it holds since the node runs.
	const say = (id: Id, at: number, up: boolean | null, before: boolean | null): void => {
		const said = words.get(id) ?? [[from, null], [began, before]];
		said.push([at, up]);
		words.set(id, said);
	};
	for (const e of node.events ?? []) {
		const at = Date.parse(e.at) - skew;
		if (e.kind === 'presence' && e.peer_id) {
			if (e.what === 'started' && e.peer_id === node.peer_id) {
				for (const id of words.keys()) if (id !== node.peer_id) say(id, last, null, null);
				say(node.peer_id, at, true, null);
				began = at;
			} else if (e.what === 'stopped' && e.peer_id === node.peer_id) say(e.peer_id, at, false, true);
			else if (e.what === 'up') say(e.peer_id, at, true, null);
			else if (e.what === 'down') say(e.peer_id, at, false, true);
		}
		last = at;
	}
	// Of whom nothing was written down, nothing has changed.
	for (const id of [node.peer_id, ...Object.keys(node.links ?? {})])
		if (!words.has(id)) words.set(id, [[from, null], [Math.max(from, started), true]]);
	return words;
}

function wordAt(words: Words, at: number): boolean | null {
	let word: boolean | null = null;
	for (const [since, up] of words) if (since <= at) word = up;
	return word;
}

/** The spans of each member between `from` and `now`, in order, without those of which nothing is known. */
export function bands(nodes: Node[], from: number, now: number): Map<Id, Span[]> {
	const all = nodes.filter((n) => n.events && !n.error).map((n) => ({ by: n.peer_id, words: told(n, from, now) }));
	const result = new Map<Id, Span[]>();

	for (const id of new Set(all.flatMap(({ words }) => [...words.keys()]))) {
		const own = all.find(({ by }) => by === id)?.words.get(id) ?? [];
		const others = all.flatMap(({ by, words }) => (by === id ? [] : [words.get(id) ?? []]));
		const cuts = [...new Set([own, ...others].flat().map(([at]) => Math.min(now, Math.max(from, at))))].sort((a, b) => a - b);
		const spans: Span[] = [];
		cuts.forEach((at, i) => {
			const to = cuts[i + 1] ?? now, words = others.map((w) => wordAt(w, at)), before = spans.at(-1);
			const up = words.includes(true) ? true : words.includes(false) ? false : wordAt(own, at);
			if (to <= at || up === null) return;
			if (before?.to === at && before.up === up) before.to = to;
			else spans.push({ from: at, to, up });
		});
		result.set(id, spans);
	}
	return result;
}

/** The spans of a member up to `now`. The histories are fetched rarely, so the current status supplies the end. */
export function extendSpans(m: Member, spans: Span[], now: number): Span[] {
	const last = spans.at(-1), up = m.state !== 'offline', lastSeen = m.last_seen_at ? Date.parse(m.last_seen_at) : null;
	if (!last) return up || lastSeen === null ? [] : [{ from: Math.max(now - DAY, lastSeen), to: now, up }];
	if (last.up === up) return [...spans.slice(0, -1), { ...last, to: now }];
	return [...spans, { from: last.to, to: now, up }];
}

const MINUTE = 60_000;
const TICK_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360].map((n) => n * MINUTE);
const TICKS_MAX = 4;

/** The start of the time axis: that of the oldest span, but at least a minute and at most a day ago. */
export function findAxisStart(spans: Span[][], now: number): number {
	return Math.max(now - DAY, spans.reduce((earliest, list) => Math.min(earliest, list[0]?.from ?? now), now - MINUTE));
}

/** Round ages in ms that lie on an axis of this length, starting with 0. */
export function chooseTicks(length: number): number[] {
	const step = TICK_STEPS.find((ms) => length / ms <= TICKS_MAX) ?? DAY;
	return Array.from({ length: Math.floor(length / step) + 1 }, (_, i) => i * step);
}
