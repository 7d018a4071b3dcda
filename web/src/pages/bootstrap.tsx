// SPDX-License-Identifier: Apache-2.0
/** Lists, adds and disables the bootstrap entries of the local node. */
import type { JSX } from 'preact';
import { useContext, useState } from 'preact/hooks';
import { BackendContext, useMayOperate, usePolling } from '../rpc/polling';
import { useRequests } from '../rpc/requests';
import { faultText, useWords } from '../i18n/words';

/** Only the page of `p2posctl web`, which is the one that has messages, may call the bootstrap methods. */
export function BootstrapLink(): JSX.Element | null {
	const w = useWords();
	return useContext(BackendContext)?.messaging ? <p class="add"><a href="#/bootstrap">{w.contacts.bootstrap}</a></p> : null;
}

export function BootstrapPage(): JSX.Element {
	const w = useWords(), t = w.contacts, requests = useRequests(), mayEdit = useMayOperate();
	const { data, refused } = usePolling('bootstrap.list', 3000, {}, requests.turn), [typed, setTyped] = useState('');
	if (!data) return <><h1>{t.bootstrap}</h1><p class="lead">{refused ? faultText(w, refused) : w.loading}</p></>;
	const add = (e: Event): void => {
		e.preventDefault();
		void requests.send('bootstrap.add', { address: typed.trim() }).then((done) => { if (done) setTyped(''); });
	};
	return (
		<>
			<h1>{t.bootstrapHead(data.entries.filter((e) => !e.disabled).length)}</h1>
			<p class="lead">{t.bootstrapLead}</p>
			{data.entries.length ? (
				<table class="contacts">
					<thead><tr><th scope="col">{t.addressCol}</th><th scope="col">{t.stateCol}</th><td /></tr></thead>
					<tbody>{data.entries.map((e) => (
						<tr key={`${e.source} ${e.address}`}>
							<th scope="row" class={e.disabled ? 'wrap soft' : 'wrap'}>{e.address}{e.source === 'config' ? <small>{t.inConfig}</small> : null}</th>
							<td>
								{e.disabled ? t.disabled : t.enabled}
								{e.error ? <small class="bad wrap">{e.error}</small> : e.type === 'dns' && e.asked_at ? <small>{t.resolved(e.resolved.length)}</small> : null}
							</td>
							<td class="n">{mayEdit && e.source === 'added' ? (
								<button type="button" class="small" disabled={requests.isBusy}
									onClick={() => { void requests.send(e.disabled ? 'bootstrap.add' : 'bootstrap.disable', { address: e.address }); }}>{e.disabled ? t.enable : t.disable}</button>
							) : null}</td>
						</tr>
					))}</tbody>
				</table>
			) : null}
			{mayEdit ? (
				<form class="add" onSubmit={add}>
					<label for="entry">{t.newEntry}</label>
					<input id="entry" required autocomplete="off" spellcheck={false} placeholder="cluster.example.org" value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} />
					<button class="go" disabled={requests.isBusy}>{t.add}</button>
				</form>
			) : null}
			{requests.failure ? <p class="alert" role="alert">{faultText(w, requests.failure)}</p> : null}
		</>
	);
}
