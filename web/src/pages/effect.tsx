// SPDX-License-Identifier: Apache-2.0
import type { JSX } from 'preact';
import type { Id, Plan } from '../answers';
import { named, sentence } from '../daemon-text';
import { nameOf } from '../names';
import { useWords } from '../words';

export function People({ of, label, leaveOut }: { of: Id[]; label: string; leaveOut?: (id: Id) => string | null }): JSX.Element {
	const w = useWords();
	return <>{of.map((id) => {
		const without = leaveOut?.(id);
		return <div key={id}><dt>{label}</dt><dd><b>{nameOf(id)}</b> <code>{id}</code>{without ? <> <a href={without}>{w.leaveOut}</a></> : null}</dd></div>;
	})}</>;
}

/** Shows what a change does, and its effect on quorum. */
export function Effect({ plan, leaveOut }: { plan: Plan; leaveOut?: (id: Id) => string | null }): JSX.Element {
	const w = useWords();
	const rows = [[w.membersRow, plan.members], [w.neededRow, plan.quorum], [w.upRow, { before: plan.online.now, after: plan.online.after }]] as const;
	const more = leaveOut ? { leaveOut } : {};
	return (
		<>
			<p class="lead">{w.effect(plan.online.after, plan.members.after, plan.quorum.after)}</p>
			{plan.warnings.map((x) => <p key={x.type} class={x.type === 'no_spare' ? 'alert warning' : 'alert'}>{w.warnings[x.type] ?? sentence(named(x.text))}</p>)}
			<table class="effect">
				<thead><tr><td /><th scope="col" class="n">{w.nowCol}</th><th scope="col" class="n">{w.thenCol}</th></tr></thead>
				<tbody>{rows.map(([label, n]) => <tr key={label}><th scope="row">{label}</th><td class="n soft">{n.before}</td><td class="n">{n.after}</td></tr>)}</tbody>
			</table>
			<dl><People of={plan.added} label={w.joins} {...more} /><People of={plan.removed} label={w.leaves} {...more} /></dl>
		</>
	);
}
