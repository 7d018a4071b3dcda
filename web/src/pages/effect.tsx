// SPDX-License-Identifier: Apache-2.0
import type { JSX } from 'preact';
import type { Id, Plan } from '../rpc/answers';
import type { DescriptionChange } from '../rpc/rpc-types';
import { named, sentence } from '../model/daemon-text';
import { keepsQuorum } from '../model/draft';
import { nameOf } from '../model/names';
import type { RoleChanges } from '../model/roles';
import { useWords } from '../i18n/words';

export function People({ of, label, leaveOut }: { of: Id[]; label: string; leaveOut?: (id: Id) => string | null }): JSX.Element {
	const w = useWords();
	return <>{of.map((id) => {
		const without = leaveOut?.(id);
		return <div key={id}><dt>{label}</dt><dd><b>{nameOf(id)}</b> <code>{id}</code>{without ? <> <a href={without}>{w.leaveOut}</a></> : null}</dd></div>;
	})}</>;
}

export function NewRoles({ of }: { of: Partial<RoleChanges> }): JSX.Element {
	const w = useWords();
	return <><People of={of.promoted ?? []} label={w.roles.promoted} /><People of={of.demoted ?? []} label={w.roles.demoted} /></>;
}

export function DescriptionChanges({ of }: { of: DescriptionChange[] }): JSX.Element {
	const t = useWords().description;
	return <>{of.map(({ action, kind, peer_id: id, service, value }, i) => {
		const isAdded = action === 'add', subject = id && kind !== 'name' && kind !== 'admin' ? nameOf(id) : id ?? service;
		return (
			<div key={i}>
				<dt>{!isAdded ? t.toRemove : kind === 'denial' ? t.toDeny : t.toAdd}</dt>
				<dd>{subject ? <><b>{subject}</b>: </> : null}{kind === 'denial' && !isAdded ? t.formerDenial : t.kinds[kind] ?? kind} <code>{value}</code></dd>
			</div>
		);
	})}</>;
}

/** Shows what a change does, and its effect on quorum. */
export function Effect({ plan, leaveOut }: { plan: Plan; leaveOut?: (id: Id) => string | null }): JSX.Element {
	const w = useWords();
	const { members, voters, voters_online: online, added_non_voting: nonVoting } = plan;
	const hasRoles = voters.before < members.before || voters.after < members.after;
	const rows = [
		[w.membersRow, members], ...hasRoles ? [[w.roles.voters, voters] as const] : [], [w.neededRow, plan.quorum],
		[hasRoles ? w.roles.votersOnline : w.upRow, { before: online.now, after: online.after }],
	] as const;
	const more = leaveOut ? { leaveOut } : {};
	const warnings = plan.warnings.map((x) => <p key={x.type + x.text} class={x.type === 'no_spare' ? 'alert warning' : 'alert'}>{w.warnings[x.type] ?? sentence(named(x.text))}</p>);
	const changes = <DescriptionChanges of={plan.description_changes ?? []} />;
	if (![plan.added, plan.removed, plan.promoted, plan.demoted].flat().length) return <>{warnings}<dl>{changes}</dl></>;
	return (
		<>
			<p class="lead">{(hasRoles ? w.roles : w).effect(online.after, voters.after, plan.quorum.after, keepsQuorum(plan))}</p>
			{warnings}
			<table class="effect">
				<thead><tr><td /><th scope="col" class="n">{w.nowCol}</th><th scope="col" class="n">{w.thenCol}</th></tr></thead>
				<tbody>{rows.map(([label, n]) => <tr key={label}><th scope="row">{label}</th><td class="n soft">{n.before}</td><td class="n">{n.after}</td></tr>)}</tbody>
			</table>
			<dl>
				<People of={plan.added.filter((id) => !nonVoting.includes(id))} label={w.joins} {...more} /><People of={nonVoting} label={w.roles.joins} {...more} />
				<People of={plan.removed} label={w.leaves} {...more} /><NewRoles of={plan} />{changes}
			</dl>
		</>
	);
}
