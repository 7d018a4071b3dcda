// SPDX-License-Identifier: Apache-2.0
/** The member list, and the page of one member. */
import type { JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import type { Id, Member, Status } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';
import { type Draft, draftLink, isEmpty, readDraft, toggled } from '../model/draft';
import { useHistory } from '../model/histories';
import { displayName, nameOf, short } from '../model/names';
import { AuthorNote } from '../components/authorship';
import { Action, Axis, Band, Section, seen, PeerName } from '../components/parts';
import { hasRoles } from '../model/roles';
import { navigate } from '../route';
import { endpoint, isMissed } from '../model/servers';
import { canonical } from '../crypto/signed';
import { ms } from '../model/time';
import { named } from '../model/daemon-text';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { PendingRequests, useChangeLink } from './change';
import { listHeld } from './cluster';
import { Events } from './events';
import { ServerFilter } from './filter';
import { MemberTags, TagList } from './tags';

const ROWS_AT_FIRST = 100;

function DrainButton({ m, isSmall = false }: { m: Member; isSmall?: boolean }): JSX.Element | null {
	const w = useWords();
	if (m.state === 'offline') return null;
	return <Action to={`${m.drained_at ? 'undrain' : 'drain'}/${m.peer_id}`} of={displayName(m)} isSmall={isSmall}>{m.drained_at ? w.ops.undrain : w.ops.drain}</Action>;
}

function RoleButton({ m }: { m: Member }): JSX.Element {
	const w = useWords(), action = m.voting ? 'demote' : 'promote';
	return <Action to={`${action}/${m.peer_id}`}>{w.roles[action]}</Action>;
}

function PathList({ paths }: { paths: NonNullable<Member['paths']> }): JSX.Element {
	const w = useWords();
	return <>{paths.map((p) => {
		const state = w.pathStates[p.state === 'up' && p.active ? 'active' : p.state];
		const notes = [p.interface, p.preferred && w.preferredPath, p.rtt_ms !== null && `${ms(p.rtt_ms)} ms`].filter(Boolean);
		return <span key={p.address}><code>{p.network}</code> {p.state === 'down' ? <b>{state}</b> : state} <span class="soft">({notes.join(', ')})</span><br /></span>;
	})}</>;
}

/** Adds a peer by its ID, without a join request. */
function AddById({ draft }: { draft: Draft }): JSX.Element {
	const w = useWords();
	const [text, setText] = useState('');
	const [isWrong, setWrong] = useState(false);
	const add = (e: Event): void => {
		e.preventDefault();
		const id = canonical(text.trim());
		if (id) navigate(draftLink(draft.add.includes(id) ? draft : toggled(draft, 'add', id)));
		setWrong(!id);
	};
	return (
		<form class="add" onSubmit={add}>
			<label for="id">{w.addById}</label>
			<input id="id" autocomplete="off" spellcheck={false} placeholder="12D3KooW…" value={text} onInput={(e) => { setText(e.currentTarget.value); setWrong(false); }} />
			<button>{w.add}</button>
			{isWrong ? <p class="alert" role="alert">{w.noId}</p> : null}
		</form>
	);
}

export function MembersPage({ status, route }: { status: Status; route: string[] }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), admin = backend?.admin, draft = readDraft(route), linkTo = useChangeLink(draft);
	const now = Date.parse(status.generated_at);
	return (
		<>
			<h1>{w.membersHead(status.cluster.members)}</h1>
			{backend?.isReadOnly ? null : <p class="lead">{admin ? w.membersSigned(short(admin.id)) : w.membersLead}</p>}
			{status.node.state === 'unconfigured' ? null : <p class="buttons"><Action to="invite">{w.ops.addServer}</Action></p>}
			{isEmpty(draft) ? null : (
				<div class="ask"><span>{w.draft(draft.add.length + draft.remove.length)}</span><a class="button go" href={draftLink(draft)}>{w.showDraft}</a></div>
			)}
			<PendingRequests status={status} draft={draft} />
			<h2>{w.nav.members}</h2>
			<ServerFilter members={status.members} pageSize={ROWS_AT_FIRST} searchFrom={2}>{(rows) => (
				<table class="members">
					<thead><tr>
						<th scope="col">{w.server}</th>{hasRoles(status) ? <th scope="col">{w.roles.role}</th> : null}
						<th scope="col">{w.seen}</th><th scope="col" class="hide">{w.version}</th>
						<th scope="col" class="hide">{w.address}</th><th scope="col" class="hide">{w.tags}</th><td />
					</tr></thead>
					<tbody>{rows.map((m) => (
						<tr key={m.peer_id} class={isMissed(m) ? 'missed' : ''}>
							<th scope="row"><PeerName of={m} /></th>
							{hasRoles(status) ? <td class="soft">{w.roles.name(m.voting)}</td> : null}
							<td class="soft seen">{seen(m, now, w)}
								{m.paths.filter((p) => p.state === 'down').map((p) => <div key={p.address}><b>{w.networkDown(p.network)}</b></div>)}</td>
							<td class="soft hide">{m.version}</td>
							<td class="soft hide">{m.relay_peer_id ? w.through(nameOf(m.relay_peer_id)) : endpoint(m.address)}</td>
							<td class="soft wrap hide"><TagList m={m} /></td>
							<td class="n"><DrainButton m={m} isSmall />{' '}
								{draft.remove.includes(m.peer_id) ? <span class="soft">{w.leaves}</span> : <Action to={linkTo('remove', m.peer_id)} of={displayName(m)} isSmall>{w.remove}</Action>}</td>
						</tr>
					))}</tbody>
				</table>
			)}</ServerFilter>
			{admin ? <AddById draft={draft} /> : null}
		</>
	);
}

export function MemberPage({ status, id }: { status: Status; id: Id }): JSX.Element {
	const w = useWords();
	const linkTo = useChangeLink(), history = useHistory(status), held = listHeld(useWorkloads(), id);
	const m = status.members.find((x) => x.peer_id === id);
	const explain = usePolling('node.explain', 3000, { peer: id }).data?.peer;
	const events = history.events.filter((e) => (e.kind === 'state' ? e.by[0] === id : e.peer_id === id || e.previous === id));
	const to = Date.parse(status.generated_at), { from } = history;

	if (!m) return <><h1>{w.notAMember(<b>{nameOf(id)}</b>)}</h1><p class="lead"><code>{id}</code></p></>;
	const name = displayName(m), say = m.drained_at ? (m.state === 'offline' ? w.isDrainedOffline : w.isLetGo) : m.state === 'self' ? w.isThis : m.state === 'online' ? w.isUp : w.isAway;
	const facts = [
		[w.id, <code>{m.peer_id}</code>],
		[w.roles.role, hasRoles(status) ? w.roles.name(m.voting) : null],
		[w.seen, seen(m, to, w)],
		[w.address, m.relay_peer_id ? w.through(nameOf(m.relay_peer_id)) : m.address ? <code>{m.address}</code> : null],
		[w.roundTrip, m.rtt_ms === null || m.state !== 'online' ? null : `${ms(m.rtt_ms)} ms`],
		[w.networks, m.paths.length ? <PathList paths={m.paths} /> : null],
		[w.version, m.version],
		[w.holds, held.join(', ')],
	] as const;
	return (
		<>
			<h1>{say(name)}</h1>
			<AuthorNote action="drained" by={m.drained_by} />
			{!explain || (m.state !== 'offline' && explain.cause !== 'online_relayed') ? null : !w.diagnoses ? <p class="lead">{named(explain.lines[0] ?? '')}</p>
				: isMissed(m) ? <p class="lead">{w.event.down(name, w.reasons[explain.cause] ?? '')}</p> : null}
			<Section title={w.availability}><Axis from={from} to={to} /><Band spans={history.spans.get(id) ?? []} from={from} to={to} /></Section>
			<dl>{facts.map(([label, value]) => (value ? <div key={label}><dt>{label}</dt><dd>{value}</dd></div> : null))}</dl>
			<p class="buttons"><DrainButton m={m} /><RoleButton m={m} /><Action to={linkTo('remove', id)}>{w.remove}</Action></p>
			<MemberTags m={m} />
			<Events events={events} sources={history.sources} isLoading={history.isLoading} status={status} limit={30} />
		</>
	);
}
