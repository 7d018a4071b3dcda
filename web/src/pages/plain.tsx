// SPDX-License-Identifier: Apache-2.0
/** The status of a node without /p2pos/ask/1.0.0: its snapshot, which is verified, and the members that it reports
 * online, which cannot be verified. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { short } from '../model/names';
import type { Plain, Remote } from '../rpc/remote';
import { peerOf } from '../model/roles';
import { StaleNotice, useStaleAge } from '../components/stale';
import { useWords } from '../i18n/words';

const EVERY_MS = 15_000;

export function PlainPage({ remote }: { remote: Remote }): JSX.Element {
	const w = useWords();
	const [told, setTold] = useState<Plain & { asOf: number } | null>(null);
	const staleAge = useStaleAge(told?.asOf ?? null);

	useEffect(() => {
		const ask = (): void => {
			const asOf = Date.now();
			if (!document.hidden) remote.plain().then((plain) => { setTold({ ...plain, asOf }); }, () => undefined);
		};
		const timer = setInterval(ask, EVERY_MS);
		document.addEventListener('visibilitychange', ask);
		ask();
		return () => {
			clearInterval(timer);
			document.removeEventListener('visibilitychange', ask);
		};
	}, [remote]);
	if (!told) return <p class="lead">{w.loading}</p>;
	const records = new Map(told.peers.map((p) => [p.peer_id, p])), members = told.list?.document.members.map(peerOf) ?? [];
	const up = members.filter((id) => records.get(id)?.reachability === 'online').length;
	return (
		<>
			<StaleNotice ageMs={staleAge} />
			<h1>{told.list ? w.remote.plainHead(up, members.length) : w.remote.plainNone}</h1>
			<p class="lead">{w.remote.plainLead}</p>
			<table class="members">
				<thead><tr><th scope="col">{w.server}</th><th scope="col">{w.seen}</th><th scope="col" class="hide">{w.remote.seenBy}</th></tr></thead>
				<tbody>
					{members.map((id) => {
						const r = records.get(id), isUp = r?.reachability === 'online', at = Date.parse(r?.last_seen_at ?? '');
						return (
							<tr key={id} class={isUp ? '' : 'missed'}>
								<th scope="row"><b>{short(id)}</b></th>
								<td class="seen">{isUp ? w.remote.online : at > 0 ? w.awayFor(w.span(Math.max(0, Date.now() - at))) : w.never}</td>
								<td class="soft hide">{r?.observed_by ? short(r.observed_by) : ''}</td>
							</tr>
						);
					})}
				</tbody>
			</table>
		</>
	);
}
