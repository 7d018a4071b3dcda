// SPDX-License-Identifier: Apache-2.0
/** Renews an admin proof: the system key signs a new period for the same admin key. This also works after the
 * proof has expired, when no server accepts the page. */
import type { JSX } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import { daysLeft } from '../model/admins';
import type { Status } from '../rpc/answers';
import { BackendContext } from '../rpc/polling';
import { now, SECOND } from '../crypto/canon';
import { descriptionOf, listChanges } from '../crypto/description';
import type { Admin, Backend } from '../rpc/backend';
import { useCurrentSnapshot } from '../model/snapshots';
import { EquivalentCommand, Command, Section } from '../components/parts';
import { ConcurrentChange, publish, readSnapshot } from '../model/publish';
import { makeProof, peersOf } from '../crypto/signed';
import { faultText, useWords } from '../i18n/words';
import { DescriptionChanges } from './effect';
import { Days, isDays, NewPassphrase, PROOF_SLACK, YEAR } from './new-admin';
import { SystemKey } from './system-key';

/** `status` is null while no server is connected. */
export function RenewPage({ status }: { status: Status | null }): JSX.Element {
	const w = useWords();
	const backend = useContext(BackendContext), admin = backend?.admin;
	const [, redraw] = useState(0);
	const until = admin?.proof.valid_to ?? status?.cluster.admin_proof?.valid_to;
	if (!until) return <p class="lead">{w.loading}</p>;
	return (
		<>
			<h1>{w.renewHead(daysLeft({ valid_to: until }, Date.now()), until.slice(0, 10))}</h1>
			{backend && admin?.isRenewed ? <NextSteps {...{ backend, admin }} isIn={status !== null} /> : (
				<>
					<p class="lead">{w.renewLead}{admin ? null : <> {w.typeSystem}</>}</p>
					{admin ? <Form admin={admin} done={() => { redraw((n) => n + 1); }} /> : null}
				</>
			)}
			{admin?.isRenewed ? null : (
				<EquivalentCommand isOnly={!admin}>
					<Command>p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof</Command>
					<Command>{`p2posctl member re-sign --admin-key @admin.key${status && status.node.state !== 'healthy' ? ' --force' : ''}`}</Command>
				</EquivalentCommand>
			)}
		</>
	);
}

function Form({ admin, done }: { admin: Admin; done: () => void }): JSX.Element {
	const w = useWords();
	const lifetime = Math.round((Date.parse(admin.proof.valid_to) - Date.parse(admin.proof.valid_from)) / 86_400_000);
	const [days, setDays] = useState(String(Math.min(lifetime || 1, YEAR)));
	return (
		<>
			<Days {...{ days, setDays }} />
			{isDays(days) ? <SystemKey admin={admin} button={w.renewNow} use={(system) => {
				const second = now() / SECOND * SECOND;
				admin.renew(makeProof(admin.proof.cluster_id, admin.id, second - PROOF_SLACK, second + BigInt(days) * 86_400n * SECOND, system));
				done();
				return Promise.resolve();
			}} /> : null}
		</>
	);
}

/** The steps after a renewal: saving the bundle, and signing the snapshot again, because it still contains the old
 * proof. */
function NextSteps({ backend, admin, isIn }: { backend: Backend; admin: Admin; isIn: boolean }): JSX.Element {
	const w = useWords();
	const held = useCurrentSnapshot();
	const [busy, setBusy] = useState(false), [isSigned, setSigned] = useState(false), [failed, setFailed] = useState<unknown>(null);
	const lacksIt = !isSigned && held?.issuer_peer_id === admin.id && held.admin_proof.sig !== admin.proof.sig;
	const act = (what: () => Promise<void>) => (e: Event): void => {
		e.preventDefault();
		setBusy(true);
		setFailed(null);
		what().catch(setFailed).finally(() => { setBusy(false); });
	};
	const sign = act(async () => {
		const base = await readSnapshot(backend, admin);
		if (base.document.sig !== held?.sig) throw new ConcurrentChange(base);
		await publish(backend, admin, base, peersOf(base), [], descriptionOf(held));
		setSigned(true);
	});
	return (
		<>
			{lacksIt ? (
				<>
					<p class="lead">{w.signAgainLead(held.admin_proof.valid_to.slice(0, 10))}</p>
					{held.kept ? <dl><DescriptionChanges of={listChanges(held, held.kept)} /></dl> : null}
					<p class="buttons"><button type="button" class="go" disabled={busy} onClick={sign}>{busy ? w.publishing : w.signAgain}</button></p>
				</>
			) : isSigned ? <p class="lead">{w.signedAgain}</p> : isIn ? null : <p class="lead">{w.remote.lookingLead}</p>}
			{failed ? <p class="alert" role="alert">{faultText(w, failed)}</p> : null}
			<SaveBundle admin={admin} title={w.saveBundle} lead={w.saveAgain} isPrimary={!lacksIt} />
		</>
	);
}

/** Saves the bundle of this page, with its current proof and the addresses of the current servers. */
export function SaveBundle({ admin, title, lead, isPrimary }: { admin: Admin; title: string; lead: string; isPrimary: boolean }): JSX.Element {
	const w = useWords();
	const passphrase = useRef<HTMLInputElement>(null), [isBusy, setBusy] = useState(false), [failure, setFailure] = useState<unknown>(null);
	const save = (e: Event): void => {
		e.preventDefault();
		setBusy(true);
		admin.file(passphrase.current?.value ?? '').then((file) => {
			const link = document.createElement('a');
			link.href = file;
			link.download = `${admin.proof.cluster_id}-${admin.id.slice(-8)}.bundle`;
			link.click();
			URL.revokeObjectURL(file);
		}, setFailure).finally(() => { setBusy(false); });
	};
	return (
		<Section title={title}>
			<form class="unlock" onSubmit={save}>
				<p class="soft">{lead}</p>
				<NewPassphrase input={passphrase} />
				<p class="buttons"><button class={isPrimary ? 'go' : ''} disabled={isBusy}>{w.saveBundle}</button></p>
				{failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : null}
			</form>
		</Section>
	);
}
