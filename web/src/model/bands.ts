// SPDX-License-Identifier: Apache-2.0
/** Computes each member's availability from the timelines of all nodes that responded. A member was online if any
 * other node saw it. It was offline if a node marked it so and none saw it, even if its process was running. If no
 * other node has data, its own timeline counts. If that has none either, there is a gap. */
import type { Id, Member, Node } from '../rpc/answers';

export const DAY = 86400_000;

export interface Span {
	from: number; // ms since 1970, like `to`
	to: number;
	up: boolean;
}

/** One node's observations of one member: the state from each time on, where null means unknown. */
type Observations = [at: number, up: boolean | null][];

/** Extracts a node's observations, corrected for its clock offset. It observed nothing while it was not running. */
function extractObservations(node: Node, from: number, now: number): Map<Id, Observations> {
	const observations = new Map<Id, Observations>();
	const skew = node.clock_ahead_ms ?? 0;
	const started = node.uptime_s === null ? from : now - node.uptime_s * 1000;
	let last = from, began = from;

	// The state that precedes a first observation is assumed to have lasted since the node started.
	const record = (id: Id, at: number, up: boolean | null, before: boolean | null): void => {
		const said = observations.get(id) ?? [[from, null], [began, before]];
		said.push([at, up]);
		observations.set(id, said);
	};
	for (const e of node.events ?? []) {
		const at = Date.parse(e.at) - skew;
		if (e.kind === 'presence' && e.peer_id) {
			if (e.what === 'started' && e.peer_id === node.peer_id) {
				const ended = e.down_ms ? at - e.down_ms : last;
				for (const id of observations.keys()) if (id !== node.peer_id) record(id, ended, null, null);
				if (e.down_ms) record(node.peer_id, ended, false, true);
				record(node.peer_id, at, true, null);
				began = at;
			} else if (e.what === 'stopped' && e.peer_id === node.peer_id) record(e.peer_id, at, false, true);
			else if (e.what === 'up') record(e.peer_id, at, true, null);
			else if (e.what === 'down') record(e.peer_id, at, false, true);
		}
		last = at;
	}
	// A member without events has not changed its state.
	for (const id of [node.peer_id, ...Object.keys(node.links ?? {})])
		if (!observations.has(id)) observations.set(id, [[from, null], [Math.max(from, started), true]]);
	return observations;
}

function stateAt(observations: Observations, at: number): boolean | null {
	let state: boolean | null = null;
	for (const [since, up] of observations) if (since <= at) state = up;
	return state;
}

/** Returns each member's spans between `from` and `now`, in order. Periods with an unknown state are omitted. */
export function bands(nodes: Node[], from: number, now: number): Map<Id, Span[]> {
	const all = nodes.filter((n) => n.events && !n.error).map((n) => ({ by: n.peer_id, observations: extractObservations(n, from, now) }));
	const result = new Map<Id, Span[]>();

	for (const id of new Set(all.flatMap(({ observations }) => [...observations.keys()]))) {
		const own = all.find(({ by }) => by === id)?.observations.get(id) ?? [];
		const others = all.flatMap(({ by, observations }) => (by === id ? [] : [observations.get(id) ?? []]));
		const cuts = [...new Set([own, ...others].flat().map(([at]) => Math.min(now, Math.max(from, at))))].sort((a, b) => a - b);
		const spans: Span[] = [];
		cuts.forEach((at, i) => {
			const to = cuts[i + 1] ?? now, observations = others.map((w) => stateAt(w, at)), before = spans.at(-1);
			const up = observations.includes(true) ? true : observations.includes(false) ? false : stateAt(own, at);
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
