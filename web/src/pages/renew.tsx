// SPDX-License-Identifier: Apache-2.0
/** An admin's proof gives way to one that lasts longer: the same key, signed for once more by the system key. Also when the old one has ended, and no server lets the page in. */
import type { JSX } from 'preact';
import { useContext, useRef, useState } from 'preact/hooks';
import { daysLeft } from '../admins';
import type { Status } from '../answers';
import { DoorContext } from '../ask';
import { instant, now, SECOND } from '../canon';
import type { Admin, Door } from '../door';
import { useHeld } from '../lists';
import { ByHand, Command, Section } from '../parts';
import { publish, readList } from '../publish';
import { makeProof, peersOf } from '../signed';
import { faultText, useWords } from '../words';
import { Days, isDays, NewPassphrase, YEAR } from './new-admin';
import { SystemKey } from './system-key';

/** `status` is null while no server is asked. */
export function RenewPage({ status }: { status: Status | null }): JSX.Element {
	const w = useWords();
	const door = useContext(DoorContext), admin = door?.admin;
	const [, redraw] = useState(0);
	const until = admin?.proof.valid_to ?? status?.cluster.admin_proof?.valid_to;
	if (!until) return <p class="lead">{w.loading}</p>;
	return (
		<>
			<h1>{w.renewHead(daysLeft({ valid_to: until }, Date.now()), until.slice(0, 10))}</h1>
			{door && admin?.isRenewed ? <Rest {...{ door, admin }} isIn={status !== null} /> : (
				<>
					<p class="lead">{w.renewLead}{admin ? null : <> {w.typeSystem}</>}</p>
					{admin ? <Form admin={admin} done={() => { redraw((n) => n + 1); }} /> : null}
				</>
			)}
			{admin?.isRenewed ? null : (
				<ByHand isOnly={!admin}>
					<Command>p2posctl admin proof renew @admin.proof --system-key @system.key --out admin.proof</Command>
					<Command>{`p2posctl member rollback 0 --admin-key @admin.key${status && status.node.state !== 'healthy' ? ' --force' : ''}`}</Command>
				</ByHand>
			)}
		</>
	);
}

function Form({ admin, done }: { admin: Admin; done: () => void }): JSX.Element {
	const w = useWords();
	const [days, setDays] = useState(String(YEAR));
	return (
		<>
			<Days {...{ days, setDays }} />
			{isDays(days) ? <SystemKey admin={admin} button={w.renewNow} use={(system) => {
				const { cluster_id: cluster, valid_from: from } = admin.proof, second = now() / SECOND * SECOND, began = instant(from) ?? second;
				admin.renew(makeProof(cluster, admin.id, began < second ? began : second, second + BigInt(days) * 86_400n * SECOND, system));
				done();
				return Promise.resolve();
			}} /> : null}
		</>
	);
}

/** What is left to do then: the bundle is saved with it, and the list in force has to carry it, or it keeps the end of the old one. */
function Rest({ door, admin, isIn }: { door: Door; admin: Admin; isIn: boolean }): JSX.Element {
	const w = useWords();
	const held = useHeld();
	const [busy, setBusy] = useState(false), [isSigned, setSigned] = useState(false), [failed, setFailed] = useState<unknown>(null);
	const lacksIt = !isSigned && held?.issuer_peer_id === admin.id && held.admin_proof.sig !== admin.proof.sig;
	const act = (what: () => Promise<void>) => (e: Event): void => {
		e.preventDefault();
		setBusy(true);
		setFailed(null);
		what().catch(setFailed).finally(() => { setBusy(false); });
	};
	const sign = act(async () => {
		const base = await readList(door, admin);
		await publish(door, admin, base, peersOf(base));
		setSigned(true);
	});
	return (
		<>
			{lacksIt ? (
				<>
					<p class="lead">{w.signAgainLead(held.admin_proof.valid_to.slice(0, 10))}</p>
					<p class="buttons"><button type="button" class="go" disabled={busy} onClick={sign}>{busy ? w.publishing : w.signAgain}</button></p>
				</>
			) : isSigned ? <p class="lead">{w.signedAgain}</p> : isIn ? null : <p class="lead">{w.door.lookingLead}</p>}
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
