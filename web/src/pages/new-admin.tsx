// SPDX-License-Identifier: Apache-2.0
/** Creates an admin: a key and a proof, saved as a bundle file. */
import type { JSX, RefObject } from 'preact';
import { useContext, useEffect, useRef, useState } from 'preact/hooks';
import { createdAdmins } from '../model/admins';
import type { Id, Status } from '../rpc/answers';
import { BackendContext } from '../rpc/polling';
import { idOf, newKeyPair, now, publicKeyText, SECOND } from '../crypto/canon';
import { quote } from '../model/commands';
import type { Admin } from '../rpc/backend';
import { EquivalentCommand, Command } from '../components/parts';
import { bundleFile } from '../rpc/remote';
import { makeProof } from '../crypto/signed';
import { useWords } from '../i18n/words';
import { SystemKey } from './system-key';

export const YEAR = 365;
export const PROOF_SLACK = 300n * SECOND; // other clocks may be behind
const PASSPHRASE_MIN = 8; // as in p2posctl

/** Whether the text is a valid number of days for a proof. */
export const isDays = (text: string): boolean => /^[1-9]\d{0,3}$/.test(text);
export function Days({ days, setDays }: { days: string; setDays: (days: string) => void }): JSX.Element {
	const w = useWords();
	return (
		<>
			<p class="choose"><label>{w.validDays} <input class="number" inputMode="numeric" autocomplete="off" value={days} onInput={(e) => { setDays(e.currentTarget.value); }} /></label></p>
			{isDays(days) ? null : <p class="alert" role="alert">{w.badDays}</p>}
		</>
	);
}

export function NewPassphrase({ input }: { input: RefObject<HTMLInputElement | null> }): JSX.Element {
	const w = useWords();
	return <label>{w.newPassphrase}<input ref={input} class="secret" name="passphrase" minLength={PASSPHRASE_MIN} autocomplete="off" spellcheck={false} /><small>{w.newPassphraseAbout}</small></label>;
}

export function NewAdminPage({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const admin = useContext(BackendContext)?.admin;
	const passphrase = useRef<HTMLInputElement>(null);
	const [days, setDays] = useState(String(YEAR));
	const [made, setMade] = useState<{ id: Id; file: string } | null>(null);
	useEffect(() => () => { if (made) URL.revokeObjectURL(made.file); }, [made]);
	const cluster = admin?.proof.cluster_id ?? status.cluster.id;

	if (made) return (
		<>
			<h1>{w.adminMade}</h1>
			<p class="lead">{w.adminMadeLead}</p>
			<dl><div><dt>{w.adminCol}</dt><dd><code>{made.id}</code></dd></div></dl>
			<p class="buttons"><a class="button go" href={made.file} download={`${cluster}-${made.id.slice(-8)}.bundle`}>{w.saveBundle}</a><a class="button" href="#/admins">{w.nav.admins}</a></p>
		</>
	);
	const make = (by: Admin): JSX.Element => (
		<SystemKey admin={by} button={w.makeAdmin} use={async (system) => {
			const key = newKeyPair(), id = idOf(key.public), second = now() / SECOND * SECOND;
			const proof = makeProof(cluster, id, second - PROOF_SLACK, second + BigInt(days) * 86_400n * SECOND, system);
			try {
				setMade({ id, file: await bundleFile({ cluster, bootstrap: by.bootstrap ?? '', addresses: by.addresses?.current() ?? [], admin: id, key, proof, system: by.system }, passphrase.current?.value ?? '') });
				createdAdmins.set(id, proof);
			} finally {
				key.seed.fill(0);
			}
		}}><NewPassphrase input={passphrase} /></SystemKey>
	);
	return (
		<>
			<h1>{w.newAdminHead(cluster)}</h1>
			<p class="lead">{w.newAdminLead}{admin ? null : <> {w.typeSystem}</>}</p>
			{admin ? <Days {...{ days, setDays }} /> : null}
			{admin && isDays(days) ? make(admin) : null}
			<EquivalentCommand isOnly={!admin}>
				<Command>{`p2posctl admin new --cluster ${quote(cluster)} --system-key @system.key --out alice`}</Command>
				{admin ? <Command>{`p2posctl admin bundle --admin-key @alice/admin.key --system-pubkey ${publicKeyText(admin.system)}${admin.bootstrap ? ` --bootstrap ${quote(admin.bootstrap)}` : ''} --out alice.bundle`}</Command> : null}
			</EquivalentCommand>
		</>
	);
}
