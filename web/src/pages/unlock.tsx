// SPDX-License-Identifier: Apache-2.0
/** Reads an admin bundle, and shows which cluster it opens before any server is contacted. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { DNS_DEFAULT } from '../rpc/addresses';
import { instant, now, readPublicKey } from '../crypto/canon';
import { DAY } from '../model/bands';
import { Command } from '../components/parts';
import { loadStack, Remote, unlocked } from '../rpc/remote';
import { endpoint } from '../model/servers';
import { type Bundle, periodOf, readBundle, readSealed, type Sealed } from '../crypto/signed';
import { faultText, useWords } from '../i18n/words';

const FILE_BYTES_MAX = 64 * 1024; // a bundle has a few hundred bytes

export function UnlockPage({ open }: { open: (remote: Remote) => void }): JSX.Element {
	const w = useWords();
	const [bundle, setBundle] = useState<Bundle | null>(null);
	const [sealed, setSealed] = useState<Sealed | null>(null);
	const [fault, setFault] = useState<unknown>(null);

	const take = (text: string): void => {
		if (!text.trim()) return;
		try {
			const closed = readSealed(text);
			setSealed(closed);
			if (!closed) setBundle(readBundle(text));
			setFault(null);
		} catch (e) {
			setFault(e);
		}
	};
	const takeFile = (file: File | undefined): void => { void file?.slice(0, FILE_BYTES_MAX).text().then(take); };
	const drop = (e: DragEvent): void => {
		e.preventDefault();
		const file = e.dataTransfer?.files[0];
		if (file) takeFile(file);
		else take(e.dataTransfer?.getData('text') ?? '');
	};
	if (bundle) {
		const forget = (): void => {
			bundle.key.seed.fill(0);
			setSealed(null);
			setBundle(null);
		};
		return <Ready bundle={bundle} open={open} forget={forget} />;
	}
	if (sealed) return <PassphraseForm sealed={sealed} open={take} forget={() => { setSealed(null); }} fault={fault} />;
	return (
		<div class="unlock" onDragOver={(e) => { e.preventDefault(); }} onDrop={drop}>
			<h1>{w.remote.unlockHead}</h1>
			<p class="lead">{w.remote.unlockLead}</p>
			<label>{w.remote.bundle}
				<textarea rows={4} spellcheck={false} autocomplete="off" autofocus onInput={(e) => {
					take(e.currentTarget.value);
				}} />
			</label>
			{fault ? <p class="alert" role="alert">{faultText(w, fault)}</p> : null}
			<p class="buttons"><label class="button">{w.remote.file}<input type="file" onChange={(e) => { takeFile(e.currentTarget.files?.[0]); }} /></label></p>
			<p class="soft makes">{w.remote.makeOne}</p>
			<Command>p2posctl admin bundle --admin-key @admin.key --out admin.bundle</Command>
		</div>
	);
}

/** Asks for the passphrase of an encrypted bundle. `fault` is an error in the decrypted content. */
function PassphraseForm({ sealed, open, forget, fault }: { sealed: Sealed; open: (text: string) => void; forget: () => void; fault: unknown }): JSX.Element {
	const w = useWords();
	const input = useRef<HTMLInputElement>(null);
	const [failed, setFailed] = useState<unknown>(null), [busy, setBusy] = useState(false);
	const go = async (e: Event): Promise<void> => {
		e.preventDefault();
		setBusy(true);
		setFailed(null);
		try {
			open(await unlocked(sealed, input.current?.value ?? ''));
		} catch (e) {
			setFailed(e);
		}
		setBusy(false);
	};
	return (
		<form class="unlock" onSubmit={(e) => void go(e)}>
			<h1>{w.remote.sealedHead}</h1>
			<p class="lead">{w.remote.sealedLead}</p>
			<label>{w.remote.passphrase}<input ref={input} class="secret" name="passphrase" autocomplete="off" spellcheck={false} autofocus /></label>
			{failed ?? fault ? <p class="alert" role="alert">{faultText(w, failed ?? fault)}</p> : null}
			<p class="buttons"><button class="go" disabled={busy}>{busy ? w.publishing : w.remote.unseal}</button><button type="button" onClick={forget}>{w.remote.forget}</button></p>
		</form>
	);
}

function Ready({ bundle, open, forget }: { bundle: Bundle; open: (remote: Remote) => void; forget: () => void }): JSX.Element {
	const w = useWords();
	const [place, setPlace] = useState(''), [dns, setDns] = useState(DNS_DEFAULT), [typed, setTyped] = useState('');
	const system = bundle.system ?? readPublicKey(typed), period = periodOf(bundle.proof, now());
	const { valid_from: from, valid_to: to } = bundle.proof, days = Math.floor(Number((instant(to) ?? 0n) - now()) / 1e6 / DAY);
	const servers = [bundle.bootstrap, ...bundle.addresses ?? []].filter(Boolean), isLost = !servers.length && !place.trim();
	useEffect(() => { loadStack(); }, []); // preload while the user reads the page
	const go = (e: Event): void => {
		e.preventDefault();
		if (system && !isLost) open(new Remote(bundle, system, [place], dns));
	};
	const renew = (e: Event): void => {
		location.hash = '#/renew';
		go(e);
	};
	return (
		<form class="unlock" onSubmit={go}>
			<h1>{w.remote.isReady(bundle.cluster)}</h1>
			<p class="lead">{w.remote.readyLead}</p>
			<dl>
				<div><dt>{w.remote.cluster}</dt><dd><b>{bundle.cluster}</b></dd></div>
				<div><dt>{w.remote.admin}</dt><dd><code>{bundle.admin}</code></dd></div>
				<div><dt>{w.remote.proof}</dt><dd class={period === 'valid' ? '' : 'bad'}>
					{period === 'expired' ? w.remote.ended(to.slice(0, 10)) : period === 'early' ? w.remote.early(from.slice(0, 10)) : w.remote.holds(days, to.slice(0, 10))}
				</dd></div>
				<div><dt>{w.remote.start}</dt><dd>{servers.length ? [...new Set(servers.map((a) => (a.startsWith('/') ? endpoint(a) || a : a)))].map((a) => <code key={a} class="line">{a}</code>) : w.remote.nowhere}</dd></div>
			</dl>
			{bundle.system ? null : (
				<label>{w.remote.system}<input name="system" spellcheck={false} autocomplete="off" value={typed} onInput={(e) => { setTyped(e.currentTarget.value.trim()); }} />
					<small>{typed && !system ? w.remote.systemWrong : w.remote.systemAbout}</small></label>
			)}
			<details open={!servers.length}>
				<summary>{w.remote.others}</summary>
				<label>{w.remote.place}<input name="place" spellcheck={false} autocomplete="off" placeholder="/ip4/203.0.113.11/tcp/4100" value={place} onInput={(e) => { setPlace(e.currentTarget.value); }} /></label>
				<label>{w.remote.dns}<input name="dns" type="url" spellcheck={false} autocomplete="off" value={dns} onInput={(e) => { setDns(e.currentTarget.value); }} /></label>
			</details>
			<p class="buttons">
				{period === 'expired' ? <button type="button" class="go" disabled={!system || isLost} onClick={renew}>{w.renew}</button> : null}
				<button class={period === 'expired' ? '' : 'go'} disabled={!system || isLost}>{w.remote.connect}</button>
				<button type="button" onClick={forget}>{w.remote.forget}</button>
			</p>
		</form>
	);
}
