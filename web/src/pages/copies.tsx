// SPDX-License-Identifier: Apache-2.0
/** The copies of a PostgreSQL service, on the page of that service. */
import type { JSX } from 'preact';
import type { Candidate, Id, PostgresCopy } from '../rpc/answers';
import { amount } from '../model/conversation';
import { displayName } from '../model/names';
import { Section } from '../components/parts';
import { useWords } from '../i18n/words';

function CopyRow({ name, copy, primary }: { name: string; copy: PostgresCopy; primary: PostgresCopy }): JSX.Element {
	const w = useWords().ops.copies;
	const differences = Object.entries(copy.settings).filter(([key, value]) => value !== primary.settings[key]).map(([key, value]) => `${key} ${value} ≠ ${primary.settings[key] ?? '–'}`);
	return (
		<tr>
			<th scope="row"><b>{name}</b></th>
			<td class="wrap">
				{w.roles[copy.role] ?? copy.role}
				{copy.role === 'primary' || copy.role === 'standby' ? <small>{copy.synchronous ? w.synchronous : w.asynchronous}</small> : null}
				{copy.problems.map(({ code, text }) => (
					<div key={text} class={code === 'commits_blocked' ? 'critical' : 'warning'}>{w.problems[code] ?? text} {code === 'settings_differ' ? differences.join(', ') : null}{code === 'prerequisite' ? text.split(': ').slice(1).join(': ') : null}</div>
				))}
			</td>
			<td class="n">{copy.timeline ?? '–'}</td>
			<td class="n">{copy.lag_bytes === null ? '–' : amount(copy.lag_bytes)}</td>
		</tr>
	);
}

export function Copies({ candidates, holder }: { candidates: Candidate[]; holder: Id | null }): JSX.Element | null {
	const { server, ops: { copies: w } } = useWords();
	const primary = candidates.find((c) => c.peer_id === holder)?.postgres;
	if (!candidates.some((c) => c.postgres)) return null;
	return (
		<Section title={w.title}>
			<table class="services copies">
				<thead><tr><th scope="col">{server}</th><th scope="col">{w.role}</th><th scope="col" class="n">{w.timeline}</th><th scope="col" class="n">{w.lag}</th></tr></thead>
				<tbody>{candidates.map((c) => c.postgres && <CopyRow key={c.peer_id} name={displayName(c)} copy={c.postgres} primary={primary ?? c.postgres} />)}</tbody>
			</table>
		</Section>
	);
}
