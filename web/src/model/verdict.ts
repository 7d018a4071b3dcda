// SPDX-License-Identifier: Apache-2.0
/** Puts the daemon's verdict into words. The level and the failure tolerance are always the daemon's. Pure. */
import type { Level, Service, Status, Verdict } from '../rpc/answers';
import { named, sentence } from './daemon-text';
import { countVoters } from './roles';
import type { Words } from '../i18n/words';

export interface Assessment {
	/** `none` has no colour. */
	level: Level | 'none';
	label: string;
	text: string;
	tolerance: string;
}

/** The server cannot accept the membership of the others, so more online members would not help. Its state reason
 * says so only while enough members are online. */
export function isOutdated({ node, alerts }: Status): boolean {
	if (node.state !== 'degraded') return false;
	return node.state_reason === 'membership_outdated' || alerts.some((a) => a.type === 'membership_outdated');
}

/** The translation has the cases of write_tolerance() in the C source. */
function describeTolerance(w: Words, status: Status, verdict: Verdict): string {
	if (verdict.tolerance_text === null) return '';
	if (!w.diagnoses) return sentence(verdict.tolerance_text);
	const lacking = status.cluster.quorum - countVoters(status).online;
	if (lacking > 0) return w.diagnoses.lacking(lacking);
	if (status.node.state === 'degraded') return w.diagnoses.restored;
	if (verdict.tolerates > 0) return w.diagnoses.tolerates(verdict.tolerates, status.lease_status?.without_standby[0]);
	if (status.lease_status?.problem) return w.diagnoses.tolerates(0);
	const { must_not_fail: servers, quorum_tolerates: spare, serves } = status.forecast, certain = servers.filter((x) => !x.reason.startsWith('unknown_'));
	if (servers.length && !certain.length) return w.diagnoses.toleranceUnknown;
	const service = serves ? certain.find((x) => x.service)?.service : null;
	return spare > 0 && (service || !serves) ? w.diagnoses.quorumTolerates(spare, service) : w.diagnoses.tolerates(0);
}

/** Returns undefined in English, and for a code without a translation. */
export function translateProblem({ diagnoses: d }: Words, p: { code: string; subject: string | null }): string | undefined {
	return d?.verdicts[p.code]?.({ count: 1, services: 0, without_quorum: 0, ...p }) ?? d?.alerts[p.code] ?? d?.findings[p.code]?.text;
}

/** A code that has no translation, because it comes from a later release, keeps the daemon's English text. */
export function describeVerdict(w: Words, status: Status): Assessment {
	const { verdict } = status as Partial<Status>;
	if (!verdict) return { level: 'none', label: w.ops.tooOld, text: w.ops.noVerdict, tolerance: '' };
	if (isOutdated(status)) {
		const text = w.diagnoses?.outdated(verdict) ?? sentence(named(verdict.text));
		return { level: verdict.level, label: w.ops.outdated, text, tolerance: w.ops.outdatedLead };
	}
	const labels: Record<string, string> = { ...w.ops.labels, no_quorum: w.state.degraded, unconfigured: w.state.unconfigured };
	return {
		level: verdict.level,
		label: labels[verdict.code] ?? w.ops.levels[verdict.level],
		text: translateProblem(w, verdict) ?? sentence(named(verdict.text)),
		tolerance: describeTolerance(w, status, verdict),
	};
}

/** Returns a phrase on why a service is not healthy. The daemon's reason has no code, so a translation lists the flags. */
export function describeReason(w: Words, status: Status, s: Service): string {
	const original = named(s.reason ?? '');
	if (!w.diagnoses) return original;
	const { flags } = w.diagnoses, vacancy = w.ops.vacancies[status.lease_status?.without_holder.find((v) => v.lease === s.service)?.reason_code ?? ''];
	const facts = [s.outage && w.ops.down, vacancy, s.stopped && flags.stopped, s.without_quorum && flags.without_quorum, s.paused && flags.paused, s.definitions_differ && flags.definitions_differ, s.standbys === 0 && flags.no_standby].filter(Boolean);
	return facts.length ? facts.join('；') : original;
}
