// SPDX-License-Identifier: Apache-2.0
/** Arranges the daemon's services and leases for display. Pure. */
import type { Candidate, Id, Lease, Level, Service, Status } from '../rpc/answers';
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

const SEVERITY: Record<Level, number> = { ok: 0, warning: 1, critical: 2 };

export const sortServices = (services: Service[]): Service[] => [...services].sort((a, b) => SEVERITY[b.level] - SEVERITY[a.level] || compareText(a.service, b.service));

export const moveTargets = (s: Service): Candidate[] => s.candidates.filter((c) => c.online && c.state === 'standby' && c.peer_id !== s.holder);

export const readyStandbys = (s: Service): Candidate[] => moveTargets(s).filter((c) => !c.last_choice);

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
