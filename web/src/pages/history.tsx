// SPDX-License-Identifier: Apache-2.0
/** The membership history: the earlier snapshots, the changes of each, and rollback. */
import { Fragment, type JSX } from 'preact';
import type { StoredSnapshot, Id, Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { difference } from '../model/draft';
import { useDocuments } from '../model/snapshots';
import { nameOf, short } from '../model/names';
import { Action, Section } from '../components/parts';
import { compareRoles } from '../model/roles';
import { generationOf } from '../crypto/signed';
import { useWords } from '../i18n/words';

const COMPARED_MAX = 500; // members; larger snapshots are not fetched for comparison

function Change({ list, before, lists }: { list: StoredSnapshot; before: StoredSnapshot | undefined; lists: ReturnType<typeof useDocuments> }): JSX.Element {
	const w = useWords();
	const now = lists.get(list.hash), then = before && lists.get(before.hash);
	if (!before) return <>{now?.chain?.prev ? '' : w.first}</>;
	if (!now || !then) return <></>;
	const { added, removed } = difference(then.members, now.members);
	const say = (sign: string, ids: Id[]): string[] => ids.map((id) => `${sign}${nameOf(id)}`);
	const { promoted, demoted } = compareRoles(then.members, now.members);
	const roles = [...promoted, ...demoted].map((id) => `${nameOf(id)} → ${w.roles.name(promoted.includes(id))}`);
	const all = [...say('+', added), ...say('−', removed), ...roles], shown = all.slice(0, 8);
	if (!all.length) return <>{generationOf(now) > generationOf(then) ? w.keyReplaced : w.same}</>;
	return <>{shown.map((name, i) => <Fragment key={name}><span class="whole">{name}{i < shown.length - 1 ? ',' : ''}</span> </Fragment>)}{all.length > shown.length ? `… ${all.length}` : ''}</>;
}

export function HistoryPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const history = usePolling('member.history', 5000).data;
	const lists = history?.snapshots ?? [], lost = history?.lost ?? [];
	const documents = useDocuments(lists.filter((l) => l.members <= COMPARED_MAX).map((l) => l.hash));
	const now = Date.parse(status.generated_at);
	const age = (l: StoredSnapshot): string => w.span(now - Date.parse(l.issued_at));
	if (!history) return <p class="lead">{w.loading}</p>;
	return (
		<>
			<h1>{lists[0] ? w.historyHead(lists.length, age(lists[0])) : w.unconfigured}</h1>
			<p class="lead">{w.historyLead}</p>
			<table class="lists">
				<thead><tr>
					<th scope="col">{w.signed}</th><th scope="col" class="n">{w.membersRow}</th><th scope="col">{w.change}</th>
					<th scope="col" class="hide">{w.by}</th><td />
				</tr></thead>
				<tbody>{lists.map((l, i) => (
					<tr key={l.hash}>
						<th scope="row"><time dateTime={l.issued_at} title={l.issued_at}>{w.ago(age(l))}</time><span class="id hide">{l.hash.slice(0, 8)}</span></th>
						<td class="n">{l.members}</td>
						<td class="wrap"><Change list={l} before={lists[i + 1]} lists={documents} /></td>
						<td class="hide"><code>{short(l.issuer_peer_id)}</code></td>
						<td class="n">{l.current ? <span class="soft">{w.current}</span> : <Action to={`back/${l.hash}`} isSmall>{w.back}</Action>}</td>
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
