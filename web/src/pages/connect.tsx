// SPDX-License-Identifier: Apache-2.0
/** The connection page: each candidate address, with its progress or the reason why it failed. */
import type { JSX } from 'preact';
import { useState } from 'preact/hooks';
import { now } from '../crypto/canon';
import { nameOf, short } from '../model/names';
import type { Remote } from '../rpc/remote';
import { periodOf } from '../crypto/signed';
import { useWords } from '../i18n/words';

function Place({ at }: { at: string }): JSX.Element {
	const [where, id] = at.split('/p2p/');
	const isNamed = id && nameOf(id) !== short(id);
	return <>{where}{id ? <small>{isNamed ? <>{nameOf(id)} </> : null}<span class={isNamed ? 'hide' : ''}>{short(id)}</span></small> : null}</>;
}

export function ConnectPage({ remote }: { remote: Remote }): JSX.Element {
	const w = useWords();
	const [place, setPlace] = useState('');
	const cluster = remote.admin.proof.cluster_id;
	const go = (e: Event): void => {
		e.preventDefault();
		remote.retry(place);
		setPlace('');
	};
	return (
		<>
			<h1>{remote.session ? w.remote.isIn(nameOf(remote.session.line.peer)) : remote.isStuck ? w.remote.nobody(cluster) : w.remote.looking(cluster)}</h1>
			<p class="lead">{remote.session ? <>{w.remote.isInLead}{remote.others === null ? '' : w.remote.compared(remote.others)}</> : remote.isStuck ? w.remote.nobodyLead : w.remote.lookingLead}</p>
			{remote.session || periodOf(remote.admin.proof, now()) !== 'expired' ? null : <p class="alert">{w.remote.proof} {w.remote.ended(remote.admin.proof.valid_to.slice(0, 10))} <a href="#/renew">{w.renew}</a></p>}
			<table class="candidates">
				<thead><tr><th scope="col">{w.remote.address}</th><th scope="col">{w.remote.became}</th><th /></tr></thead>
				<tbody>
					{remote.candidates.map((c) => (
						<tr key={c.address} class={c.step === 'failed' ? 'missed' : ''}>
							<th scope="row" class="wrap"><Place at={c.address} /></th>
							<td class="wrap">{c.why ? w.remote.why[c.why] : w.remote.steps[c.step]}{c.detail ? <small>{c.detail}</small> : null}</td>
							<td class="n">{c.step === 'spare' ? <button type="button" class="small" onClick={() => { remote.retry(c.address); }}>{w.remote.askThis}</button> : null}</td>
						</tr>
					))}
				</tbody>
			</table>
			<form class="unlock" onSubmit={go}>
				<label>{w.remote.place}<input name="place" spellcheck={false} autocomplete="off" placeholder="/ip4/203.0.113.11/tcp/4100" value={place} onInput={(e) => { setPlace(e.currentTarget.value); }} /></label>
				<p class="buttons"><button disabled={!!remote.session && !place.trim()}>{remote.session ?? place.trim() ? w.remote.askThis : w.remote.again}</button></p>
			</form>
		</>
	);
}
