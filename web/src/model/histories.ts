// SPDX-License-Identifier: Apache-2.0
/** The timelines of the last day, collected from the members. */
import { useMemo } from 'preact/hooks';
import type { Id, Node, Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { bands, DAY, extendSpans, findAxisStart, type Span } from './bands';
import { type ClusterEvent, mergeEvents } from './events';
import { useWorkloads } from './workloads';

/** Up to this size, members form a full mesh and all are queried. In a larger cluster, only the queried node
 * reports. */
export const MESH_MAX = 128;
const EVENTS_MAX = 1000; // per server, as the daemon allows
const ROUTINE_MAX = 100; // of these, so that a frequent job leaves room for the failures
const LIMITS = { limit: EVENTS_MAX, max_routine: ROUTINE_MAX };

export interface History {
	/** The availability of each member, from `from` until the time of the status. */
	spans: Map<Id, Span[]>;
	from: number;
	/** Oldest first. */
	events: ClusterEvent[];
	/** The number of servers whose timelines were read. */
	sources: number;
	isLoading: boolean;
}

export function useHistory(status: Status): History {
	const { services, leases } = useWorkloads();
	const since = useMemo(() => new Date(Date.now() - DAY).toISOString(), []);
	const isLarge = status.members.length > MESH_MAX, now = Date.parse(status.generated_at), self = status.node.peer_id;
	// Collecting all timelines is expensive, so it is repeated early only when something has visibly changed.
	const turn = JSON.stringify([status.cluster.online, status.cluster.snapshot?.hash, leases.map((l) => l.holder), services.map((s) => [s.holder, s.paused, s.state, s.outage?.since])]);
	const remote = usePolling('status.nodes', 30_000, isLarge ? null : { links: true, since, ...LIMITS }, turn), all = remote.data?.nodes;
	// The own timeline arrives at once, even while status.nodes waits for an unresponsive member.
	const timeline = usePolling('timeline.get', 5000, { since, ...LIMITS }, turn), own = timeline.data?.events;
	const isLoading = (!own && !timeline.refused) || (!isLarge && !all && !remote.refused);

	const { nodes, known } = useMemo(() => {
		const links = Object.fromEntries(status.members.filter((m) => m.state === 'online').map((m) => [m.peer_id, m.rtt_ms]));
		const local: Node[] = own ? [{ peer_id: self, error: null, uptime_s: status.node.uptime_s, snapshot: null, clock_ahead_ms: 0, links, events: own }] : [];
		const list = [...local, ...(all ?? []).filter((n) => !n.error && (n.peer_id !== self || !own))];
		return { nodes: list, known: bands(list, now - DAY, now) };
		// The status counts as it is when a timeline arrives.
	}, [all, own]);
	const events = useMemo(() => mergeEvents(nodes, services, status.members.length), [nodes, services, status.members.length]);
	const spans = new Map(status.members.map((m) => [m.peer_id, extendSpans(m, known.get(m.peer_id) ?? [], now)]));
	return { spans, from: findAxisStart([...spans.values()], now), events, sources: nodes.length, isLoading };
}
