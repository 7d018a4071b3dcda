// SPDX-License-Identifier: Apache-2.0
/** Why the state is what it is, and what to do, as the node explains it. */
import type { JSX } from 'preact';
import type { Status } from '../answers';
import { useAsk } from '../ask';
import { calls } from '../names';
import { Command, Section } from '../parts';
import { advice, named } from '../told';
import { useWords } from '../words';
import { Headline, Why } from './cluster';

/** The line on failure tolerance; the second form comes from nodes of earlier releases. */
const TOLERANCE = /^(the cluster tolerates|it stays healthy)/;

export function WhyPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const explain = useAsk('node.explain', 2000).data;
	if (!explain) return <p class="lead">{w.loading}</p>;
	// How much more it bears stands above.
	const toDo = explain.findings.length ? explain.remedies.filter((line) => !TOLERANCE.test(line)).flatMap(advice) : [];
	const said = explain.lines.filter((line) => !explain.remedies.includes(line.trim()));
	return (
		<>
			<Headline status={status} />
			<Why status={status} explain={explain} link={false} />
			<Section title={w.toDo}>
				{toDo.length === 0 ? <p class="soft">{w.nothingToDo}</p> : toDo.map((a, i) => (
					<div class="advice" key={`${i} ${a.text}`}><span>{named(a.text)}</span>{a.command ? <Command>{a.command}</Command> : null}</div>
				))}
			</Section>
			{status.alerts.length ? <Section title={w.alerts}>{status.alerts.map((a) => <p key={a.type + a.text}>{named(a.text)}</p>)}</Section> : null}
			<Section title={w.inFull} about={w.saidBy(calls(status.node))}>
				<ul class="said">{[...said, explain.rule, ...explain.notes].map((line, i) => (
					<li key={`${i} ${line}`} class={/^ {4}/.test(line) ? 'deeper' : ''}>{named(line.trim())}</li>
				))}</ul>
			</Section>
		</>
	);
}
