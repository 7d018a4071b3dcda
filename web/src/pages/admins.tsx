// SPDX-License-Identifier: Apache-2.0
/** The admins: who may sign snapshots and until when, and the page that revokes one. */
import type { JSX } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import { type AdminLine, adminsOf, createdAdmins, daysLeft } from '../admins';
import type { Id, Status } from '../answers';
import { BackendContext, usePolling } from '../polling';
import { type Instant, instant, now } from '../canon';
import { quote } from '../commands';
import type { Admin, Backend } from '../backend';
import { difference } from '../draft';
import { useGuests } from '../guests';
import { MESH_MAX } from '../histories';
import { useDocuments, useCurrentSnapshot } from '../snapshots';
import { short } from '../names';
import { Action, EquivalentCommand, Command } from '../parts';
import { readSnapshot, revoke } from '../publish';
import { planRevocation, type Revocation } from '../revoke';
import { canonical, type Snapshot, peersOf } from '../signed';
import { faultText, useWords } from '../words';
import { People } from './effect';
import { SaveBundle } from './renew';
import { SystemKey } from './system-key';

/** The signers in the other members' timelines, which can reach further back than this server's snapshots. */
function useEarlierSigners(status: Status): Id[] {
	const nodes = usePolling('status.nodes', 60_000, status.members.length > MESH_MAX ? null : { limit: 1000 }).data?.nodes ?? [];
	return nodes.flatMap((n) => n.events ?? []).flatMap((e) => (e.kind === 'snapshot' && e.issuer_peer_id ? canonical(e.issuer_peer_id) ?? [] : []));
}

function RevokeById(): JSX.Element {
	const w = useWords();
	const [text, setText] = useState(''), [isWrong, setWrong] = useState(false);
	const submit = (e: Event): void => {
		e.preventDefault();
		const id = canonical(text.trim());
		if (id) location.hash = `#/revoke/${id}`;
		setWrong(!id);
	};
	return (
		<form class="add" onSubmit={submit}>
			<label for="admin">{w.ops.revokeById}</label>
			<input id="admin" autocomplete="off" spellcheck={false} placeholder="12D3KooW…" value={text} onInput={(e) => { setText(e.currentTarget.value); setWrong(false); }} />
			<button>{w.revoke}</button>
			{isWrong ? <p class="alert" role="alert">{w.ops.badAdminId}</p> : null}
		</form>
	);
}

export function AdminsPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), me = backend?.admin, connected = useGuests().filter((g) => g.admin_session).map((g) => g.peer_id), signers = useEarlierSigners(status);
	const history = usePolling('member.history', 5000).data, lists = history && [...history.snapshots, ...history.lost], held = useCurrentSnapshot();
	const admins = lists && held ? adminsOf(lists, held, [...me ? [me.id] : [], ...connected, ...createdAdmins.keys(), ...signers], history.revoked_admins) : [];
	const documents = useDocuments(admins.flatMap((a) => a.lists[0]?.hash ?? []));
	const at = Date.parse(status.generated_at), proof = status.cluster.admin_proof;
	if (!status.cluster.snapshot) return <h1>{w.unconfigured}</h1>;
	if (!lists || !held) return <p class="lead">{w.loading}</p>;

	const until = (a: AdminLine): JSX.Element | null => {
		const p = a.id === me?.id ? me.proof : createdAdmins.get(a.id) ?? documents.get(a.lists[0]?.hash ?? '')?.admin_proof;
		if (a.isRevoked) return <>{w.revoked}<small>{w.revokedSince(held.reset?.from.slice(0, 10) ?? '')}</small></>;
		if (!p) return <span class="soft">{w.ops.proofUnknown}</span>;
		const date = p.valid_to.slice(0, 10), days = daysLeft(p, at);
		return days < 0 ? <>{w.endedOn(date)}</> : <>{w.until(date)}<small>{w.daysMore(days)}</small></>;
	};
	return (
		<>
			<h1>{w.adminsHead(admins.filter((a) => !a.isRevoked).length)}</h1>
			<p class="lead">{proof ? w.proofLeft(short(proof.peer_id), proof.days_left) : null} {w.adminsLead}</p>
			<table class="admins">
				<thead><tr><th scope="col">{w.adminCol}</th><th scope="col">{w.untilCol}</th><th scope="col" class="n hide">{w.listsCol}</th><th scope="col" class="hide">{w.lastSigned}</th><td /></tr></thead>
				<tbody>{admins.map((a) => (
					<tr key={a.id}>
						<th scope="row" class="wrap"><code title={a.id}>{short(a.id)}</code>{a.id === me?.id ? <small>{w.you}</small> : connected.includes(a.id) ? <small>{w.ops.connected}</small> : null}
							{createdAdmins.has(a.id) ? <small>{w.ops.createdHere}</small> : null}{a.isCurrent ? <small>{w.signedThis}</small> : null}</th>
						<td>{until(a)}</td>
						<td class="n soft hide">{a.lists.length}</td>
						<td class="soft hide">{a.lists[0] ? w.ago(w.span(at - Date.parse(a.lists[0].issued_at))) : ''}</td>
						<td class="n">{a.isRevoked ? null : <Action to={`revoke/${a.id}`} of={short(a.id)} isSmall>{w.revoke}</Action>}</td>
					</tr>
				))}</tbody>
			</table>
			<p class="buttons"><Action to="new-admin">{w.newAdmin}</Action><Action to="renew">{w.renew}</Action></p>
			{backend?.isReadOnly ? null : <RevokeById />}
			{me?.addresses && me.addresses.saved.length < 2 && me.addresses.current().length > 1
				? <SaveBundle admin={me} title={w.ops.updateBundle} lead={w.ops.fewAddresses} isPrimary={false} /> : null}
		</>
	);
}

/* ---- revocation ---- */

export function RevokePage({ id, status }: { id: Id; status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), admin = backend?.admin;
	const history = usePolling('member.history', 5000).data, lists = history?.snapshots, held = useCurrentSnapshot();
	const [since, setSince] = useState('');
	if (canonical(id) !== id) return <h1>{w.ops.badAdminId}</h1>;
	if (!lists || !held) return <p class="lead">{w.loading}</p>;
	const line = adminsOf(lists, held, [], history.revoked_admins).find((a) => a.id === id), at = Date.parse(status.generated_at);
	if (line?.isRevoked) return <><h1>{w.isRevoked(short(id))}</h1><p class="lead">{w.isRevokedLead}</p><p><a class="button" href="#/admins">{w.nav.admins}</a></p></>;
	return (
		<>
			<h1>{w.revokeHead(short(id))}</h1>
			<p class="lead">{w.revokeLead}</p>
			<p class="choose"><label>{w.fallToo} <select value={since} onChange={(e) => { setSince(e.currentTarget.value); }}>
				<option value="">{w.fallNone}</option>
				{line?.lists.map((l, i) => <option key={l.hash} value={l.issued_at}>{w.fallSince(i + 1, w.span(at - Date.parse(l.issued_at)))}</option>)}
			</select></label></p>
			{backend && admin && admin.id !== id ? <RevokeHere key={since} {...{ id, backend, admin, status }} since={instant(since)} /> : <p class="lead">{admin ? w.notYourself : w.typeSystem}</p>}
			<EquivalentCommand isOnly={!admin || admin.id === id}><Command>{`p2posctl admin revoke ${quote(id)} --system-key @system.key${since && ` --since ${quote(since)}`}`}</Command></EquivalentCommand>
		</>
	);
}

function RevokeHere({ id, since, backend, admin, status }: { id: Id; since: Instant | null; backend: Backend; admin: Admin; status: Status }): JSX.Element {
	const w = useWords();
	const [found, setFound] = useState<{ plan: Revocation; held: Snapshot; stands: Snapshot } | null>(null);
	const [failed, setFailed] = useState<unknown>(null);
	/** Reload when the snapshot changes, and keep retrying until the first load succeeds. */
	const when = found ? status.cluster.snapshot?.hash : status.generated_at;
	useEffect(() => {
		const read = async (): Promise<void> => {
			const held = await readSnapshot(backend, admin), history = await backend.ask('member.history');
			const plan = planRevocation(id, since ?? now(), held, history.snapshots, history.revoked_admins);
			setFound({ plan, held, stands: await readSnapshot(backend, admin, plan.stands.hash) });
		};
		read().catch(setFailed);
	}, [backend, admin, id, since, when]);
	if (!found) return failed ? <p class="alert" role="alert">{faultText(w, failed)}</p> : <p class="lead">{w.loading}</p>;
	const { added, removed } = difference(peersOf(found.held), peersOf(found.stands));
	return (
		<>
			{found.plan.hasSuccessors ? <p class="alert">{w.heirs}</p> : null}
			<dl><People of={added} label={w.joins} /><People of={removed} label={w.leaves} /></dl>
			<SystemKey admin={admin} button={w.revokeNow} use={(system) => revoke(backend, admin, id, found, system)} />
		</>
	);
}
