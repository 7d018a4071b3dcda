// SPDX-License-Identifier: Apache-2.0
/** The node's explanation of its state, and the suggested fixes. */
import type { JSX } from 'preact';
import type { Explanation, Status, Step } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import type { DiagnosisWords } from '../i18n/diagnosis-words';
import { displayName } from '../model/names';
import { Command, Section } from '../components/parts';
import { named } from '../model/daemon-text';
import { listRisks } from '../model/risks';
import { describeReason } from '../model/verdict';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { Headline, Why } from './cluster';

const purposeOf = (d: DiagnosisWords, command: string): string => Object.entries(d.commands).find(([start]) => command.includes(start))?.[1] ?? '';

/** Describes the problems by their codes, and keeps only the commands of the daemon's English advice. */
function translateAdvice(d: DiagnosisWords, explain: Explanation, status: Status, original: Step[]): Step[] {
	const cause = d.causes[explain.cause];
	const diagnoses = [...new Set([...explain.findings.map((code) => d.findings[code]), cause, d.outages[status.lease_status?.problem?.reason_code ?? '']])];
	return [
		...diagnoses.flatMap((x) => (x ? { text: x.text + x.fix, command: null } : [])),
		...original.flatMap(({ command }) => (command ? { text: purposeOf(d, command), command } : [])),
	];
}

export function WhyPage({ status }: { status: Status }): JSX.Element {
	const w = useWords(), d = w.diagnoses;
	const explain = usePolling('node.explain', 2000).data, services = useWorkloads().services.filter((s) => s.level !== 'ok');
	if (!explain) return <p class="lead">{w.loading}</p>;
	const original = explain.steps ?? [], specific = d ? translateAdvice(d, explain, status, original) : original;
	// The translated advice describes the findings.
	const { problems, notes, steps } = listRisks(w, status, explain.findings.filter((code) => d?.findings[code]));
	// This page is the explanation, and it links to the services.
	const further = steps.filter((a) => !/^p2posctl (explain|service show)/.test(a.command ?? ''));
	// Advice without a command has no translation, so it stays in English if there is no other.
	const toDo = [...specific, ...further.flatMap((a) => (d && a.command ? { ...a, text: purposeOf(d, a.command) || a.text } : d && specific.length ? [] : a))];
	const list = (title: string, texts: string[]): JSX.Element | null => (texts.length ? <Section title={title}>{texts.map((text) => <p key={text}>{text}</p>)}</Section> : null);
	const report = (
		<ul class="said" lang="en">{[...new Set([...explain.service_problems, ...explain.lines, explain.rule, ...explain.notes.filter((note) => !explain.lines.includes(`  ${note}`))])].map((line) => (
			<li key={line} class={/^ {4}/.test(line) ? 'deeper' : ''}>{named(line.trim())}</li>
		))}</ul>
	);
	return (
		<>
			<Headline status={status} />
			<Why status={status} explain={explain} link={false} />
			{list(w.problems, problems)}
			<Section title={w.toDo}>
				{services.map((s) => <div class="advice" key={s.service}><span>{w.ops.problemOf(<b>{s.service}</b>, <bdi>{describeReason(w, status, s)}</bdi>)} <a href={`#/service/${s.service}`}>{w.ops.showCandidates}</a></span></div>)}
				{toDo.map((a, i) => <div class="advice" key={`${i} ${a.text}`}><span>{named(a.text)}</span>{a.command ? <Command>{a.command}</Command> : null}</div>)}
				{toDo.length + services.length === 0 ? <p class="soft">{w.nothingToDo}</p> : null}
			</Section>
			{list(w.notes, notes)}
			{d && explain.missing.length ? <Section title={d.offline}>{explain.missing.map((m) => <p key={m.peer_id}>{w.event.down(<b>{displayName(m)}</b>, w.reasons[m.drained_at ? 'drained' : m.why ?? ''] ?? '')}</p>)}</Section> : null}
			{d ? <details class="original"><summary>{d.original}</summary>{report}</details> : <Section title={w.inFull} about={w.saidBy(displayName(status.node))}>{report}</Section>}
		</>
	);
}
