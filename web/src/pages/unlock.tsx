// SPDX-License-Identifier: Apache-2.0
/** An admin's bundle comes in, and what it opens is shown before anybody is asked. */
import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import { DNS_DEFAULT } from '../addresses';
import { instant, now, readPublicKey } from '../canon';
import { DAY } from '../bands';
import { Command } from '../parts';
import { loadStack, Remote, unlocked } from '../remote';
import { endpoint } from '../servers';
import { type Bundle, periodOf, readBundle, readSealed, type Sealed } from '../signed';
import { faultText, useWords } from '../words';

const FILE_BYTES_MAX = 64 * 1024; // a bundle has some hundred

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
	if (sealed) return <Closed sealed={sealed} open={take} forget={() => { setSealed(null); }} fault={fault} />;
	return (
		<div class="unlock" onDragOver={(e) => { e.preventDefault(); }} onDrop={drop}>
			<h1>{w.door.unlockHead}</h1>
			<p class="lead">{w.door.unlockLead}</p>
			<label>{w.door.bundle}
				<textarea rows={4} spellcheck={false} autocomplete="off" autofocus onInput={(e) => {
					take(e.currentTarget.value);
				}} />
			</label>
			{fault ? <p class="alert" role="alert">{faultText(w, fault)}</p> : null}
			<p class="buttons"><label class="button">{w.door.file}<input type="file" onChange={(e) => { takeFile(e.currentTarget.files?.[0]); }} /></label></p>
			<p class="soft makes">{w.door.makeOne}</p>
			<Command>p2posctl admin bundle --admin-key @admin.key --out admin.bundle</Command>
		</div>
	);
}

/** Under a passphrase. `fault` is that of what was in it. */
function Closed({ sealed, open, forget, fault }: { sealed: Sealed; open: (text: string) => void; forget: () => void; fault: unknown }): JSX.Element {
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
			<h1>{w.door.sealedHead}</h1>
			<p class="lead">{w.door.sealedLead}</p>
			<label>{w.door.passphrase}<input ref={input} class="secret" name="passphrase" autocomplete="off" spellcheck={false} autofocus /></label>
			{failed ?? fault ? <p class="alert" role="alert">{faultText(w, failed ?? fault)}</p> : null}
			<p class="buttons"><button class="go" disabled={busy}>{busy ? w.publishing : w.door.unseal}</button><button type="button" onClick={forget}>{w.door.forget}</button></p>
		</form>
	);
}

function Ready({ bundle, open, forget }: { bundle: Bundle; open: (remote: Remote) => void; forget: () => void }): JSX.Element {
	const w = useWords();
	const [place, setPlace] = useState(''), [dns, setDns] = useState(DNS_DEFAULT), [typed, setTyped] = useState('');
	const system = bundle.system ?? readPublicKey(typed), period = periodOf(bundle.proof, now());
	const { valid_from: from, valid_to: to } = bundle.proof, days = Math.floor(Number((instant(to) ?? 0n) - now()) / 1e6 / DAY);
	const servers = [bundle.bootstrap, ...bundle.addresses ?? []].filter(Boolean), isLost = !servers.length && !place.trim();
	useEffect(() => { loadStack(); }, []); // while the reader reads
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
			<h1>{w.door.isReady(bundle.cluster)}</h1>
			<p class="lead">{w.door.readyLead}</p>
			<dl>
				<div><dt>{w.door.cluster}</dt><dd><b>{bundle.cluster}</b></dd></div>
				<div><dt>{w.door.admin}</dt><dd><code>{bundle.admin}</code></dd></div>
				<div><dt>{w.door.proof}</dt><dd class={period === 'valid' ? '' : 'bad'}>
					{period === 'expired' ? w.door.ended(to.slice(0, 10)) : period === 'early' ? w.door.early(from.slice(0, 10)) : w.door.holds(days, to.slice(0, 10))}
				</dd></div>
				<div><dt>{w.door.start}</dt><dd>{servers.length ? [...new Set(servers.map((a) => (a.startsWith('/') ? endpoint(a) || a : a)))].map((a) => <code key={a} class="line">{a}</code>) : w.door.nowhere}</dd></div>
			</dl>
			{bundle.system ? null : (
				<label>{w.door.system}<input name="system" spellcheck={false} autocomplete="off" value={typed} onInput={(e) => { setTyped(e.currentTarget.value.trim()); }} />
					<small>{typed && !system ? w.door.systemWrong : w.door.systemAbout}</small></label>
			)}
			<details open={!servers.length}>
				<summary>{w.door.others}</summary>
				<label>{w.door.place}<input name="place" spellcheck={false} autocomplete="off" placeholder="/ip4/203.0.113.11/tcp/4100" value={place} onInput={(e) => { setPlace(e.currentTarget.value); }} /></label>
				<label>{w.door.dns}<input name="dns" type="url" spellcheck={false} autocomplete="off" value={dns} onInput={(e) => { setDns(e.currentTarget.value); }} /></label>
			</details>
			<p class="buttons">
				{period === 'expired' ? <button type="button" class="go" disabled={!system || isLost} onClick={renew}>{w.renew}</button> : null}
				<button class={period === 'expired' ? '' : 'go'} disabled={!system || isLost}>{w.door.connect}</button>
				<button type="button" onClick={forget}>{w.door.forget}</button>
			</p>
		</form>
	);
}
