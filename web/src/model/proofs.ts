// SPDX-License-Identifier: Apache-2.0
/** Words for what speaks for and against a candidate. The reasons are the daemon's, in English. Pure. */
import type { Candidate } from '../rpc/answers';
import type { Proof } from '../rpc/rpc-types';
import { named } from './daemon-text';
import type { Words } from '../i18n/words';

const PATHS = ['route', 'service_port', 'standby_port'];

function describeSubject(w: Words, { kind, address, port }: Proof): string {
	const where = address && port ? `${address.includes(':') ? `[${address}]` : address}:${port}` : address ?? port;
	return `${w.ops.proofs.kinds[kind] ?? kind}${where ? ` ${where}` : ''}`;
}

/** Returns the warnings. A failed proof takes the place of the candidate's field for the same failure. */
export function listFlaws(w: Words, c: Candidate, now: number): { label: string; reason: string }[] {
	const labels = w.ops.flaws, failed = (c.proofs ?? []).filter((p) => p.result === 'failed');
	const ago = (at?: string | null): string => (at ? w.ago(w.span(now - Date.parse(at))) : '');
	const describe = (p: Proof): string => w.ops.proofs.failure(describeSubject(w, p), ago(p.at), p.reason ?? '');
	const start = failed.find((p) => p.kind === 'start') ?? c.failed_start, paths = failed.filter((p) => PATHS.includes(p.kind)).map(describe);
	const others = failed.filter((p) => p.kind !== 'start' && !PATHS.includes(p.kind) && !(p.kind === 'validation' && c.restart_error));
	const flaws: [label: string, reasons: (string | undefined)[]][] = [
		[labels.failedStart(ago(start?.at)), start ? [start.reason ?? ''] : []],
		[labels.unreachable, paths.length ? paths : [c.unreachable]],
		[labels.restartError, [c.restart_error]],
		[labels.warning, [c.warning, ...others.map(describe)]],
	];
	return flaws.flatMap(([label, reasons]) => reasons.flatMap((reason) => (reason === undefined ? [] : { label, reason: named(reason) })));
}

/** Returns a line for each of the other results. None of them is a fault. */
export function listProofNotes(w: Words, c: Candidate): string[] {
	return (['proven', 'unknown', 'untested'] as const).flatMap((result) => {
		const subjects = (c.proofs ?? []).filter((p) => p.result === result).map((p) => describeSubject(w, p) + (p.reason ? ` (${named(p.reason)})` : ''));
		return subjects.length ? w.ops.proofs[result](subjects.join(', ')) : [];
	});
}
