// SPDX-License-Identifier: Apache-2.0
/** The admins: who may sign snapshots and until when, and the page that revokes one. */
import type { JSX } from 'preact';
import { useContext, useEffect, useState } from 'preact/hooks';
import { adminsOf, canSign, createdAdmins, daysLeft, judgeAdmin, type Validity } from '../model/admins';
import type { Id, Status } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';
import { type Instant, instant, now } from '../crypto/canon';
import { descriptionOf, findAdminName, listChanges } from '../crypto/description';
import { quote } from '../model/commands';
import type { Admin, Backend } from '../rpc/backend';
import { difference } from '../model/draft';
import { useGuests } from '../model/guests';
import { useCurrentSnapshot, useFullHistory } from '../model/snapshots';
import { short } from '../model/names';
import { Action, EquivalentCommand, Command } from '../components/parts';
import { type PreparedRevocation, prepareRevocation, revoke } from '../model/publish';
import { compareRoles } from '../model/roles';
import { navigate } from '../route';
import { canonical, peersOf } from '../crypto/signed';
import { isOutdated } from '../model/verdict';
import { faultText, useWords } from '../i18n/words';
import { Headline, Why } from './cluster';
import { DescriptionChanges, NewRoles, People } from './effect';
import { SaveBundle } from './renew';
import { SystemKey } from './system-key';

function RevokeById(): JSX.Element {
	const w = useWords();
	const [text, setText] = useState(''), [isWrong, setWrong] = useState(false);
	const submit = (e: Event): void => {
		e.preventDefault();
		const id = canonical(text.trim());
		if (id) navigate(`#/revoke/${id}`);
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

function Waiting({ failure }: { failure: unknown }): JSX.Element {
	const w = useWords();
	return failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : <p class="lead">{w.loading}</p>;
}

function ProofValidity({ of, at }: { of: Validity; at: number }): JSX.Element {
	const w = useWords(), date = of.valid_to.slice(0, 10);
	if (canSign(of)) return <>{w.until(date)}<small>{w.daysMore(Math.max(0, daysLeft(of, at)))}</small>{of.state === 'expiring' ? <span class="warning">{w.expiring}</span> : null}</>;
	switch (of.state) {
		case 'revoked': return <>{w.revoked}</>;
		case 'expired': return <>{w.endedOn(date)}</>;
		case 'not_yet_valid': return <>{w.notYetValid}</>;
		case 'untrusted': return <>{w.untrusted}</>;
		default: return <span class="soft">{w.ops.proofUnknown}</span>;
	}
}

export function AdminsPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), me = backend?.admin, connected = useGuests().filter((g) => g.admin_session).map((g) => g.peer_id);
	const held = useCurrentSnapshot(), { data: history, refused } = useFullHistory(true, [status.cluster.snapshot?.hash, ...connected].join());
	const record = new Map(history?.admins?.map((a) => [a.peer_id, a]));
	const others = [...me ? [me.id] : [], ...connected, ...createdAdmins.keys(), ...record.keys()];
	const lines = history && held ? adminsOf([...history.snapshots, ...history.lost], held, others, history.revoked_admins) : [];
	const at = Date.parse(status.generated_at), proof = status.cluster.admin_proof;
	if (!status.cluster.snapshot) return <h1>{w.unconfigured}</h1>;
	// This server may judge the proofs by a system key that has been replaced.
	if (isOutdated(status)) return <><Headline status={status} /><Why status={status} explain={null} /></>;
	if (!history || !held) return <Waiting failure={refused} />;

	const description = descriptionOf(held);
	const admins = lines.map((a) => {
		const own = a.id === me?.id ? me.proof : createdAdmins.get(a.id);
		return { ...a, name: findAdminName(description, a.id), validity: judgeAdmin(a.isRevoked, record.get(a.id), own, at) };
	}).sort((a, b) => Number(canSign(b.validity)) - Number(canSign(a.validity)));
	const isSignerRevoked = admins.some((a) => a.isCurrent && a.isRevoked);
	return (
		<>
			<h1>{w.adminsHead(admins.filter((a) => canSign(a.validity)).length)}</h1>
			<p class="lead">{proof && !isSignerRevoked ? w.proofLeft(findAdminName(description, proof.peer_id) ?? short(proof.peer_id), proof.days_left) : null} {w.recordLead}</p>
			<table class="admins">
				<thead><tr><th scope="col">{w.adminCol}</th><th scope="col">{w.untilCol}</th><th scope="col" class="n hide">{w.listsCol}</th><th scope="col" class="hide">{w.lastSigned}</th><td /></tr></thead>
				<tbody>{admins.map((a) => (
					<tr key={a.id}>
						<th scope="row" class="wrap">{a.name ? <><b>{a.name}</b> </> : null}<code title={a.id}>{short(a.id)}</code>{a.id === me?.id ? <small>{w.you}</small> : connected.includes(a.id) ? <small>{w.ops.connected}</small> : null}
							{createdAdmins.has(a.id) ? <small>{w.ops.createdHere}</small> : null}{a.isCurrent ? <small>{w.signedThis}</small> : null}
							{record.get(a.id)?.role === 'approver' ? <small>{w.roles.approver}</small> : null}</th>
						<td><ProofValidity of={a.validity} at={at} /></td>
						<td class="n soft hide">{a.lists.length}</td>
						<td class="soft hide">{a.lists[0] ? w.ago(w.span(at - Date.parse(a.lists[0].issued_at))) : ''}</td>
						<td class="n">{a.isRevoked ? null : <Action to={`revoke/${a.id}`} of={a.name ?? short(a.id)} isSmall>{w.revoke}</Action>}</td>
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

/** The server knows of the revocation at once, also if it is cut off from the members that still accept the key. */
function Unconfirmed({ id, status }: { id: Id; status: Status }): JSX.Element | null {
	const w = useWords();
	const hasAdmin = Boolean(useContext(BackendContext)?.admin), [isConfirmed, setConfirmed] = useState(false);
	const { data, refused } = usePolling('member.confirm', 2000, hasAdmin && !isConfirmed ? {} : null);
	useEffect(() => { if (data) setConfirmed(true); }, [data]);
	if (isConfirmed || (!refused && status.node.state === 'healthy')) return null;
	return <><p class="alert" role="alert">{w.revokeUnconfirmed}</p><Command>{`p2posctl admin revoke ${quote(id)} --system-key @system.key`}</Command></>;
}

export function RevokePage({ id, status }: { id: Id; status: Status }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), admin = backend?.admin;
	// A revocation need not change the hash of the snapshot.
	const [sent, setSent] = useState(0);
	const { data: history, refused } = useFullHistory(false, `${status.cluster.snapshot?.hash ?? ''} ${sent}`), lists = history?.snapshots, held = useCurrentSnapshot();
	const [since, setSince] = useState('');
	if (canonical(id) !== id) return <h1>{w.ops.badAdminId}</h1>;
	if (!lists || !held) return <Waiting failure={refused} />;
	const line = adminsOf(lists, held, [], history.revoked_admins).find((a) => a.id === id), at = Date.parse(status.generated_at);
	if (line?.isRevoked) return <><h1>{w.isRevoked(short(id))}</h1><p class="lead">{w.isRevokedLead}</p><Unconfirmed id={id} status={status} /><p><a class="button" href="#/admins">{w.nav.admins}</a></p></>;
	return (
		<>
			<h1>{w.revokeHead(short(id))}</h1>
			<p class="lead">{w.revokeLead}</p>
			<p class="choose"><label>{w.fallToo} <select value={since} onChange={(e) => { setSince(e.currentTarget.value); }}>
				<option value="">{w.fallNone}</option>
				{line?.lists.map((l, i) => <option key={l.hash} value={l.issued_at}>{w.fallSince(i + 1, w.span(at - Date.parse(l.issued_at)))}</option>)}
			</select></label></p>
			{backend && admin && admin.id !== id ? <RevokeHere key={since} {...{ id, backend, admin, status }} since={instant(since)} onSent={() => { setSent(sent + 1); }} /> : <p class="lead">{admin ? w.notYourself : w.typeSystem}</p>}
			<EquivalentCommand isOnly={!admin || admin.id === id}><Command>{`p2posctl admin revoke ${quote(id)} --system-key @system.key${since && ` --since ${quote(since)}`}`}</Command></EquivalentCommand>
		</>
	);
}

function RevokeHere({ id, since, backend, admin, status, onSent }: { id: Id; since: Instant | null; backend: Backend; admin: Admin; status: Status; onSent: () => void }): JSX.Element {
	const w = useWords();
	const [found, setFound] = useState<PreparedRevocation | null>(null);
	const [failed, setFailed] = useState<unknown>(null);
	/** Reload when the snapshot changes, and keep retrying until the first load succeeds. */
	const when = found ? status.cluster.snapshot?.hash : status.generated_at;
	useEffect(() => {
		prepareRevocation(backend, admin, id, since ?? now()).then(setFound, (e: unknown) => {
			setFound(null); // an earlier plan could undo the latest change
			setFailed(e);
		});
	}, [backend, admin, id, since, when]);
	if (!found) return <Waiting failure={failed} />;
	const { added, removed } = difference(peersOf(found.held), peersOf(found.stands));
	return (
		<>
			{found.plan.hasSuccessors ? <p class="alert">{w.heirs}</p> : null}
			<dl><People of={added} label={w.joins} /><People of={removed} label={w.leaves} /><NewRoles of={compareRoles(peersOf(found.held), peersOf(found.stands))} />
				<DescriptionChanges of={listChanges(found.held.document, descriptionOf(found.stands.document))} /></dl>
			<SystemKey admin={admin} button={w.revokeNow} use={(system) => revoke(backend, admin, id, found, system).finally(onSent)} />
		</>
	);
}
