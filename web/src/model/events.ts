// SPDX-License-Identifier: Apache-2.0
/** Merges the timelines of several servers into one, in which each event appears once. Pure. */
import type { Event, Id, Node, Service } from '../rpc/answers';
import { named } from './daemon-text';

/** For this long after a server starts or joins, it only discovers what the others already know. */
const STARTUP_MS = 10_000;
/** Reports of the same event by different servers are at most this far apart. */
const SAME_MS = 60_000;

/** A server records these when it learns of them, which for a new or restarted server is long after they happened. */
const LEARNED_LATE = ['service_restarted', 'service_stopped', 'service_paused', 'service_resumed', 'service_no_holder', 'drained', 'undrained'];

export interface ClusterEvent extends Event {
	/** Milliseconds, by the clock of the queried server. */
	time: number;
	/** The servers that recorded it, the earliest first. */
	by: Id[];
	/** Of the start that ends a total outage. */
	outage?: { servers: number; ms: number };
}

function readTimeline(node: Pick<Node, 'peer_id' | 'clock_ahead_ms' | 'events'>): ClusterEvent[] {
	let startedAt = -Infinity;
	return (node.events ?? []).flatMap((e) => {
		const time = Date.parse(e.at) - (node.clock_ahead_ms ?? 0);
		if ((e.what === 'started' && e.peer_id === node.peer_id) || e.from === 'unconfigured') startedAt = time;
		const isStartup = time - startedAt < STARTUP_MS && (e.what === 'up' || e.kind === 'state' || (LEARNED_LATE.includes(e.what ?? '') && e.peer_id !== node.peer_id));
		return isStartup || e.what === 'lease_refused' ? [] : [{ ...e, time, by: [node.peer_id] }];
	});
}

/** Events with the same subject and outcome are one event. Null for an event that only its own server records. */
function identify(e: ClusterEvent): { subject: string; outcome: string } | null {
	if (e.kind === 'snapshot') return { subject: `snapshot ${e.hash ?? ''}`, outcome: e.action ?? '' };
	if (e.what === 'up' || e.what === 'started') return { subject: `presence ${e.peer_id ?? ''}`, outcome: 'up' };
	if (e.what === 'down' || e.what === 'stopped') return { subject: `presence ${e.peer_id ?? ''}`, outcome: 'down' };
	if (e.what === 'drained' || e.what === 'undrained') return { subject: `drain ${e.peer_id ?? ''}`, outcome: e.what };
	if (e.what === 'addr_change') return { subject: `address ${e.peer_id ?? ''}`, outcome: e.address ?? '' };
	if (e.method || e.what === 'holder_failed') return null;
	if (e.subject) return { subject: `${e.what ?? ''} ${e.subject} ${e.token ?? ''}`, outcome: '' };
	return null;
}

/** As timeline_find_outages() in the C source: all servers that responded, a majority, were down after a crash. */
function markOutages(events: ClusterEvent[], servers: number, members: number): ClusterEvent[] {
	const downSince = new Map<Event['peer_id'], number>();
	for (const e of events.filter(({ what }) => what === 'started').reverse()) {
		downSince.set(e.peer_id, e.down_ms ? e.time - e.down_ms : Infinity);
		const ms = e.time - Math.max(...downSince.values());
		if (ms > 0 && downSince.size === servers && servers > Math.max(1, members / 2)) e.outage = { servers, ms };
	}
	return events;
}

/** Oldest first. The event of a failover replaces the holders' own records of acquiring and releasing the lease. */
export function mergeEvents(nodes: Pick<Node, 'peer_id' | 'clock_ahead_ms' | 'events'>[], services: Pick<Service, 'service'>[], members = nodes.length): ClusterEvent[] {
	const latest = new Map<string, { outcome: string; event: ClusterEvent }>(), merged: ClusterEvent[] = [];
	for (const e of markOutages(nodes.flatMap(readTimeline).sort((a, b) => a.time - b.time), nodes.length, members)) {
		if (e.down_ms) latest.delete(`presence ${e.peer_id ?? ''}`); // no server may have seen it go offline
		const id = identify(e), known = id && latest.get(id.subject);
		// A hash, or the token of a service's event, identifies it whenever a server has recorded it.
		const isUnique = e.kind === 'snapshot' || Boolean(e.token && e.what?.startsWith('service_'));
		if (id && known?.outcome === id.outcome && !known.event.by.some((by) => e.by.includes(by)) && (isUnique || e.time - known.event.time < SAME_MS)) {
			known.event.by.push(...e.by);
			if (e.what === 'stopped' || e.what === 'started') Object.assign(known.event, { what: e.what, reason: e.reason, sentence: e.sentence }); // the others see only a connection
			continue;
		}
		if (id) latest.set(id.subject, { outcome: id.outcome, event: e });
		merged.push(e);
	}
	const moves = merged.filter((e) => e.what === 'lease_moved');
	return merged.filter((e) => {
		if (!e.what?.startsWith('lease_')) return true;
		const lease = e.subject ?? e.reason?.split(':')[0], isCovered = (move: ClusterEvent): boolean => move.subject === lease && Math.abs(move.time - e.time) < STARTUP_MS;
		return !services.some((s) => s.service === lease) && (Boolean(e.subject) || !moves.some(isCovered));
	});
}

/** The previous release sends no sentence, so its events are shown by their codes. */
export function getSentence(e: ClusterEvent): string {
	const code = e.what ?? `${e.kind} ${e.to ?? e.action ?? ''}`, about = e.text ?? e.subject ?? e.reason;
	return e.sentence ?? named(`${e.peer_id ?? e.by[0] ?? ''}: ${code}${about ? ` (${about})` : ''}`);
}

/** Chooses `limit` of the events, which are newest first. Routine events get the lines that the others leave free, but
 * at least a quarter, as in p2posctl status. */
export function chooseRecent<T extends Pick<Event, 'routine'>>(events: T[], limit: number): T[] {
	const others = events.filter((e) => !e.routine);
	const routine = events.filter((e) => e.routine).slice(0, Math.max(Math.ceil(limit / 4), limit - others.length));
	const chosen = new Set([...routine, ...others.slice(0, limit - routine.length)]);
	return events.filter((e) => chosen.has(e));
}
