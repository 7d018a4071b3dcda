// SPDX-License-Identifier: Apache-2.0
/** Words for the daemon's forecast and problems. A code without a translation keeps the daemon's English text. Pure. */
import type { Status, Step } from '../rpc/answers';
import { named, sentence } from './daemon-text';
import { displayName } from './names';
import { compareText } from './servers';
import { translateProblem } from './verdict';
import type { Words } from '../i18n/words';

const NAMES_MAX = 3; // servers in one line; further ones are counted
const REASONS_MAX = 3; // lines; one more counts the remaining servers
/** The lines below the verdict say more about these. */
const IN_SUMMARY = ['no_tolerance', 'tolerance_unknown', 'member_offline'];

/** Returns a line for each reason why servers must not fail. Known outcomes come first, and the quorum before a service. */
export function describeForecast(w: Words, { forecast }: Status): string[] {
	const groups = new Map<string, { names: string[]; isUnknown: boolean; rank: number }>();
	for (const x of forecast.must_not_fail) {
		const why = w.diagnoses?.forecasts[x.reason]?.(x.service ?? '') ?? x.text, isUnknown = x.reason.startsWith('unknown_');
		const group = groups.get(why) ?? { names: [], isUnknown, rank: isUnknown ? 2 : x.service ? 1 : 0 };
		group.names.push(displayName(x));
		groups.set(why, group);
	}
	const sorted = [...groups].sort(([a, x], [b, y]) => x.rank - y.rank || compareText(a, b));
	const lines = sorted.slice(0, REASONS_MAX).map(([why, { names, isUnknown }]) => {
		const who = w.ops.someOf(names.sort(compareText).slice(0, NAMES_MAX), Math.max(0, names.length - NAMES_MAX));
		return (isUnknown ? w.ops.unknownIfMayFail : w.ops.mustNotFail)(who, why);
	});
	const rest = sorted.slice(REASONS_MAX).flatMap(([, { names }]) => names).length;
	return rest ? [...lines, w.ops.moreNotSafe(rest)] : lines;
}

/** A translation has no room for names and numbers, so the daemon's own text comes with it as `detail`. */
export interface Line {
	text: string;
	detail?: string;
}

export interface Risks {
	/** What needs an operator. */
	problems: Line[];
	notes: Line[];
	/** Without those of node.explain. */
	steps: Step[];
}

/** Returns a line for each problem that the headline does not state in full. */
export function listRisks(w: Words, { problems: all }: Status): Risks {
	const others = all.filter((p) => (!p.in_verdict || w.diagnoses) && !IN_SUMMARY.includes(p.code));
	const describe = (areNotes: boolean): Line[] => others.filter((p) => (p.level === 'note') === areNotes).map((p) => {
		const original = sentence(named(p.text)), text = translateProblem(w, { code: p.code, subject: named(p.subject ?? '') });
		return text ? { text, detail: original } : { text: original };
	});
	const steps = all.filter((p) => p.level !== 'note' && !p.in_remedies && !p.repeats_remedy).flatMap((p) => p.steps ?? []);
	return { problems: describe(false), notes: describe(true), steps };
}
