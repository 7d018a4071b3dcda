// SPDX-License-Identifier: Apache-2.0
/** Decides the first line of the page: are the services running, and can the cluster survive another failure? Pure. */
import type { Candidate, Id, Lease, Level, Service, Status } from './answers';
import { compareText } from './servers';

/** A lease that does not belong to a service. */
export interface LeaseRow {
	name: string;
	holder: Id | null;
	since: string | null;
	standbys: Id[];
	/** Why it has no holder although one is expected: a reason code of the daemon, or `expired`. */
	vacancy: string | null;
}

export interface Workloads {
	services: Service[];
	leases: LeaseRow[];
}

export type ServiceProblem = 'no_holder' | 'failing' | 'starting' | 'without_quorum' | 'stopped' | 'paused' | 'no_standby' | 'definitions_differ' | 'commits_blocked' | 'other';

export function findProblem(s: Service): ServiceProblem | null {
	if (s.state !== 'running') return s.state;
	if (s.without_quorum) return 'without_quorum';
	if (s.candidates.some((c) => c.peer_id === s.holder && c.postgres?.problems.some((p) => p.code === 'commits_blocked'))) return 'commits_blocked';
	if (s.paused) return 'paused';
	if (s.standbys === 0) return 'no_standby';
	if (s.definitions_differ) return 'definitions_differ';
	return s.level === 'ok' ? null : 'other';
}

const SEVERITY: Record<Level, number> = { ok: 0, warning: 1, critical: 2 };

export const sortServices = (services: Service[]): Service[] => [...services].sort((a, b) => SEVERITY[b.level] - SEVERITY[a.level] || compareText(a.service, b.service));

export const readyStandbys = (s: Service): Candidate[] => s.candidates.filter((c) => c.online && c.state === 'standby' && c.peer_id !== s.holder);

/** The leases to show, those without a holder first. */
export function listLeases(leases: Lease[], services: Service[], status: Status): LeaseRow[] {
	const rows = new Map<string, LeaseRow>();
	for (const l of leases)
		rows.set(l.lease, { name: l.lease, holder: l.holder, since: l.since, standbys: l.waiting.filter((id) => id !== l.holder), vacancy: !l.holder && l.last_holder ? 'expired' : null });
	for (const v of status.lease_status?.without_holder ?? []) {
		const row = rows.get(v.lease);
		if (!row?.holder && !row?.vacancy) rows.set(v.lease, { name: v.lease, holder: null, since: v.since, standbys: row?.standbys ?? [], vacancy: v.reason_code });
	}
	for (const s of services) rows.delete(s.service);
	return [...rows.values()].sort((a, b) => Number(b.vacancy !== null) - Number(a.vacancy !== null) || compareText(a.name, b.name));
}

export type Verdict =
	| { level: 'none'; kind: 'unconfigured' }
	| { level: 'critical'; kind: 'no_quorum' | 'leases_unavailable' }
	| { level: 'critical'; kind: 'no_holder'; names: string[] }
	| { level: Level; kind: 'service'; name: string; problem: ServiceProblem }
	| { level: 'warning'; kind: 'job'; name: string }
	| { level: 'warning' | 'ok'; kind: 'tolerance' };

/** How many more servers may fail without the loss of quorum or of a service. Negative: so many more are needed for quorum. */
export function countTolerance({ cluster, verdict }: Status): number {
	return Math.min(cluster.online - cluster.quorum, verdict?.tolerates ?? Infinity);
}

/** Does a healthy service stop at the next failure, because that ends the quorum? Its standbys do not help then. */
export function lacksTolerance({ cluster, lease_status }: Status, s: Service): boolean {
	const voters = lease_status?.voters ?? [], spareVoters = voters.length ? voters.filter((v) => v.online).length - (lease_status?.quorum ?? 0) : Infinity;
	return s.level === 'ok' && s.state === 'running' && Math.min(cluster.online - cluster.quorum, spareVoters) <= 0;
}

/** The most severe problem. */
export function assessCluster(status: Status, { services, leases }: Workloads): Verdict {
	if (status.node.state === 'unconfigured') return { level: 'none', kind: 'unconfigured' };
	if (status.node.state === 'degraded') return { level: 'critical', kind: 'no_quorum' };
	const names = [...services.filter((s) => s.state === 'no_holder').map((s) => s.service), ...leases.filter((l) => l.vacancy).map((l) => l.name)];
	if (names.length) return { level: 'critical', kind: 'no_holder', names };
	if (status.lease_status?.problem) return { level: 'critical', kind: 'leases_unavailable' };
	const [worst] = sortServices(services);
	if (worst && worst.level !== 'ok') return { level: worst.level, kind: 'service', name: worst.service, problem: findProblem(worst) ?? 'other' };
	if (status.failed_jobs?.[0]) return { level: 'warning', kind: 'job', name: status.failed_jobs[0] };
	return { level: countTolerance(status) > 0 ? 'ok' : 'warning', kind: 'tolerance' };
}

export interface Impact {
	name: string;
	/** The standbys that could take over. None: it would have no holder. */
	to: Id[];
}

/** What happens to the services and leases of the servers `ids` when they are drained or removed. */
export function predictImpact({ services, leases }: Workloads, ids: Id[]): Impact[] {
	const held = [
		...services.map((s) => ({ name: s.service, holder: s.holder, to: readyStandbys(s).map((c) => c.peer_id) })),
		...leases.map((l) => ({ name: l.name, holder: l.holder, to: l.standbys })),
	];
	return held.filter((x) => x.holder !== null && ids.includes(x.holder)).map(({ name, to }) => ({ name, to: to.filter((id) => !ids.includes(id)) }));
}
