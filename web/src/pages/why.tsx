// SPDX-License-Identifier: Apache-2.0
/** The node's explanation of its state, and the suggested fixes. */
import type { JSX } from 'preact';
import type { Explanation, Status, Step } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import type { DiagnosisWords } from '../i18n/diagnosis-words';
import { displayName } from '../model/names';
import { Command, Section } from '../components/parts';
import { named, sentence } from '../model/daemon-text';
import { type Line, listRisks } from '../model/risks';
import { describeReason } from '../model/verdict';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { Headline, Why } from './cluster';

const purposeOf = (d: DiagnosisWords, command: string): string => Object.entries(d.commands).find(([start]) => command.includes(start))?.[1] ?? '';

/** Describes the causes by their codes. The daemon's steps follow. */
function translateCauses(d: DiagnosisWords, explain: Explanation, status: Status): Line[] {
	const diagnoses = new Set([...explain.findings.map((code) => d.findings[code]), d.causes[explain.cause], d.outages[status.lease_status?.problem?.reason_code ?? '']]);
	return [...diagnoses].flatMap((x) => (x ? { text: x.text + x.fix } : []));
}

const Text = ({ of }: { of: Line }): JSX.Element => <><span>{of.text}</span>{of.detail ? <small class="detail" lang="en">{of.detail}</small> : null}</>;

export function WhyPage({ status }: { status: Status }): JSX.Element {
	const w = useWords(), d = w.diagnoses;
	const explain = usePolling('node.explain', 2000).data, services = useWorkloads().services.filter((s) => s.level !== 'ok');
	if (!explain) return <p class="lead">{w.loading}</p>;
	const { problems, notes, steps } = listRisks(w, status);
	// This page is the explanation, and it links to the services.
	const further = steps.filter((a) => !/^p2posctl (explain|service show)/.test(a.command ?? ''));
	const translate = ({ text, command }: Step): Line & Step => (d ? { text: purposeOf(d, command ?? ''), detail: named(text), command } : { text: named(text), command });
	const toDo: (Line & Partial<Step>)[] = [...d ? translateCauses(d, explain, status) : [], ...[...explain.steps ?? [], ...further].map(translate)];
	const list = (title: string, lines: Line[]): JSX.Element | null => (lines.length ? <Section title={title}>{lines.map((x, i) => <div key={i} class="problem"><Text of={x} /></div>)}</Section> : null);
	const report = (
		<ul class="said" lang="en">{[...explain.service_problems, ...explain.lines, explain.rule].map((line, i) => (
			<li key={i} class={/^ {4}/.test(line) ? 'deeper' : ''}>{named(line.trim())}</li>
		))}</ul>
	);
	return (
		<>
			<Headline status={status} />
			<Why status={status} explain={explain} link={false} />
			{list(w.problems, problems)}
			<Section title={w.toDo}>
				{services.map((s) => <div class="advice" key={s.service}><span>{w.ops.problemOf(<b>{s.service}</b>, <bdi>{describeReason(w, status, s)}</bdi>)} <a href={`#/service/${s.service}`}>{w.ops.showCandidates}</a></span></div>)}
				{toDo.map((a, i) => <div class="advice" key={`${i} ${a.text}`}><span><Text of={a} /></span>{a.command ? <Command>{a.command}</Command> : null}</div>)}
				{toDo.length + services.length === 0 ? <p class="soft">{w.nothingToDo}</p> : null}
			</Section>
			{list(w.notes, [...notes, ...(explain.remarks ?? []).map((text) => ({ text: sentence(named(text)) }))])}
			{d && explain.missing.length ? <Section title={d.offline}>{explain.missing.map((m) => <p key={m.peer_id}>{w.event.down(<b>{displayName(m)}</b>, w.reasons[m.drained_at ? 'drained' : m.why ?? ''] ?? '')}</p>)}</Section> : null}
			{d ? <details class="original"><summary>{d.original}</summary>{report}</details> : <Section title={w.inFull} about={w.saidBy(displayName(status.node))}>{report}</Section>}
		</>
	);
}
