// SPDX-License-Identifier: Apache-2.0
/** The membership history: the earlier snapshots, the changes of each, and rollback. */
import { Fragment, type JSX } from 'preact';
import { useMemo } from 'preact/hooks';
import type { StoredSnapshot, Id, Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { difference } from '../model/draft';
import { useDocuments } from '../model/snapshots';
import { nameOf, short } from '../model/names';
import { Action, Section } from '../components/parts';
import { compareRoles } from '../model/roles';
import { descriptionOf, findAdminName, listChanges } from '../crypto/description';
import { generationOf } from '../crypto/signed';
import { useWords } from '../i18n/words';

const COMPARED_MAX = 500; // members; larger snapshots are not fetched for comparison

function Change({ list, before, lists }: { list: StoredSnapshot; before: StoredSnapshot | undefined; lists: ReturnType<typeof useDocuments> }): JSX.Element {
	const w = useWords();
	const now = lists.get(list.hash), then = before && lists.get(before.hash);
	const changes = useMemo(() => (now && then && !now.kept ? listChanges(then, descriptionOf(now)) : []), [now, then]);
	if (!before) return <>{now?.chain?.prev ? '' : w.first}</>;
	if (!now || !then) return <></>;
	const { added, removed } = difference(then.members, now.members);
	const say = (sign: string, ids: Id[]): string[] => ids.map((id) => `${sign}${nameOf(id)}`);
	const { promoted, demoted } = compareRoles(then.members, now.members);
	const roles = [...promoted, ...demoted].map((id) => `${nameOf(id)} → ${w.roles.name(promoted.includes(id))}`);
	const grants = changes.filter((c) => !removed.includes(c.peer_id ?? ''))
		.map((c) => [c.service ?? (c.peer_id && nameOf(c.peer_id)), `${c.action === 'add' ? '+' : '−'}${c.kind === 'denial' ? w.description.formerDenial : w.description.kinds[c.kind] ?? c.kind}`, c.value].filter(Boolean).join(' '));
	const all = [...say('+', added), ...say('−', removed), ...roles, ...grants], shown = all.slice(0, 8);
	if (!all.length) return <>{generationOf(now) > generationOf(then) ? w.keyReplaced : w.same}</>;
	return <>{shown.map((name, i) => <Fragment key={name}><span class="whole">{name}{i < shown.length - 1 ? ',' : ''}</span> </Fragment>)}{all.length > shown.length ? `… ${all.length}` : ''}</>;
}

export function HistoryPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const history = usePolling('member.history', 5000).data;
	const lists = [...history?.snapshots ?? []].sort((a, b) => Date.parse(b.issued_at) - Date.parse(a.issued_at)), lost = history?.lost ?? [];
	const documents = useDocuments(lists.filter((l) => l.members <= COMPARED_MAX).map((l) => l.hash));
	const now = Date.parse(status.generated_at);
	const age = (l: StoredSnapshot): string => w.span(now - Date.parse(l.issued_at));
	const current = lists.find((l) => l.current), description = descriptionOf(documents.get(current?.hash ?? ''));
	// No valid snapshot builds on an invalidated one.
	const findBase = (l: StoredSnapshot, i: number): StoredSnapshot | undefined => lists.slice(i + 1).find((x) => l.revoked || !x.revoked);
	if (!history) return <p class="lead">{w.loading}</p>;
	return (
		<>
			<h1>{current ? w.historyHead(lists.length, age(current)) : w.unconfigured}</h1>
			<p class="lead">{w.historyLead}</p>
			<table class="lists">
				<thead><tr>
					<th scope="col">{w.signed}</th><th scope="col" class="n">{w.membersRow}</th><th scope="col">{w.change}</th>
					<th scope="col" class="hide">{w.by}</th><td />
				</tr></thead>
				<tbody>{lists.map((l, i) => (
					<tr key={l.hash} class={l.revoked ? 'invalid' : ''}>
						<th scope="row"><time dateTime={l.issued_at} title={l.issued_at}>{w.ago(age(l))}</time><span class="id hide">{l.hash.slice(0, 8)}</span></th>
						<td class="n">{l.members}</td>
						<td class="wrap"><Change list={l} before={findBase(l, i)} lists={documents} /></td>
						<td class="hide">{findAdminName(description, l.issuer_peer_id) ?? <code>{short(l.issuer_peer_id)}</code>}</td>
						<td class="n">{l.current || l.revoked ? <span class="soft">{l.current ? w.current : w.invalidated}</span> : <Action to={`back/${l.hash}`} isSmall>{w.back}</Action>}</td>
					</tr>
				))}</tbody>
			</table>
			{lost.length ? (
				<Section title={w.lostLists} about={w.lostAbout}>
					{lost.map((l) => <p key={l.hash}>{w.ago(age(l))} <code>{l.hash.slice(0, 8)}</code> <code>{short(l.issuer_peer_id)}</code></p>)}
				</Section>
			) : null}
		</>
	);
}
