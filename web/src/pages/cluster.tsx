// SPDX-License-Identifier: Apache-2.0
/** The overview: the verdict and its reason, then the members and the services and leases that they hold. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext } from 'preact/hooks';
import type { Explanation, Id, Member, Node, Status } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';
import type { Workloads } from '../model/health';
import { type History, MESH_MAX, useHistory } from '../model/histories';
import { type Link, matrix } from '../model/links';
import { displayName, short } from '../model/names';
import { Axis, Band, Section, seen, PeerName } from '../components/parts';
import { describeForecast } from '../model/risks';
import { countVoters, hasRoles } from '../model/roles';
import { compareText, isMissed, sortServers } from '../model/servers';
import { ms } from '../model/time';
import { describeVerdict, isOutdated } from '../model/verdict';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { PendingRequests, FirstSnapshot } from './change';
import { Events } from './events';
import { ServerFilter } from './filter';
import { Outages, Services } from './services';

const ROWS_AT_FIRST = 20; // members; problems come first, and the rest are shown on demand
const SEARCH_FROM = 9; // members; fewer can be read at a glance
const MATRIX_MAX = 32; // servers; a larger matrix is unreadable
const BESIDE_MAX = 8; // servers in a matrix that fits beside the events
const VOTES_MAX = 40; // segments; with more members, the bar is continuous

export function Headline({ status }: { status: Status }): JSX.Element {
	const { level, label, text } = describeVerdict(useWords(), status);
	return <h1><i class={level}>{label}</i> {text}</h1>;
}

/** Explains which members are offline and why, how many more failures the cluster tolerates, and which servers must not fail. */
export function Why({ status, explain, link = true }: { status: Status; explain: Explanation | null; link?: boolean }): JSX.Element | null {
	const w = useWords();
	const missed = sortServers(status.members.filter(isMissed)), first = missed[0];
	const { quorum, members } = status.cluster, { voters, online } = countVoters(status);
	const { level, tolerance } = describeVerdict(w, status), isMember = status.node.state !== 'unconfigured';
	let who: ComponentChildren = null;
	if (missed.length === 1 && first) {
		const because = w.because[explain?.finding ?? ''];
		const since = first.last_seen_at ? w.span(Date.parse(status.generated_at) - Date.parse(first.last_seen_at)) : null;
		who = <>{w.away(<b>{displayName(first)}</b>, since)}{because ? `${w.code === 'zh' ? '：' : ': '}${because}` : ''}{w.code === 'zh' ? '。' : '. '}</>;
	} else if (missed.length) {
		const named = missed.length === 2 ? missed : missed.slice(0, 3);
		who = w.manyAway(named.map((m, i) => <>{i === 0 ? '' : i === named.length - 1 && missed.length === named.length ? w.and : ', '}<b>{displayName(m)}</b></>), missed.length - named.length);
	}
	const isTroubled = missed.length > 0 || status.problems.length > 0 || level === 'critical' || !isMember || (explain?.findings.length ?? 0) > 0;
	return (
		<p class="lead">
			{isMember && !isOutdated(status) ? <>{(hasRoles(status) ? w.roles : w).up(online, voters, quorum)} </> : null}{who}{tolerance}
			{isMember && hasRoles(status) ? ` ${w.roles.othersUp(status.cluster.online - online, members - voters)}` : null}
			{link && isTroubled ? <> <a href="#/why">{w.whyLink}</a></> : null}
			{describeForecast(w, status).map((line) => <span key={line} class="forecast">{line}</span>)}
		</p>
	);
}

function Votes({ status }: { status: Status }): JSX.Element | null {
	const w = useWords();
	const { quorum } = status.cluster, { voters: members, online } = countVoters(status);
	if (members < 2 || isOutdated(status)) return null;
	const strokes = members <= VOTES_MAX ? Array.from({ length: members }, (_, i) => [1, i < online] as const)
		: [[Math.min(online, quorum), true], [quorum - Math.min(online, quorum), false], [Math.max(0, online - quorum), true], [members - Math.max(online, quorum), false]] as const;
	let sum = 0;
	return (
		<div class={status.node.state !== 'healthy' ? 'votes short' : status.forecast.quorum_tolerates === 0 ? 'votes tight' : 'votes'} role="img" aria-label={`${online}/${members}, ${w.majority} ${quorum}`}>
			{strokes.filter(([size]) => size > 0).map(([size, up], i) => {
				sum += size;
				return <><svg key={i} class={up ? '' : 'off'} viewBox="0 0 1 1" preserveAspectRatio="none" data-size={size} ref={(e) => { e?.style.setProperty('flex-grow', String(size)); }} />
					{sum === quorum ? <i class="need"><span>{w.majority}</span></i> : null}</>;
			})}
		</div>
	);
}

/** The names of the services and leases on a server. */
export const listHeld = ({ services, leases }: Workloads, id: Id): string[] =>
	[...services.filter((s) => s.holder === id).map((s) => s.service), ...leases.filter((l) => l.holder === id).map((l) => l.name)];

function Row({ m, showsRole, history, now }: { m: Member; showsRole: boolean; history: History; now: number }): JSX.Element {
	const w = useWords();
	return (
		<tr class={isMissed(m) ? 'missed' : ''}>
			<th scope="row"><PeerName of={m} /></th>
			{showsRole ? <td class="soft hide">{w.roles.name(m.voting)}</td> : null}
			<td class="wide"><Band spans={history.spans.get(m.peer_id) ?? []} from={history.from} to={now} /></td>
			<td class="soft seen">{seen(m, now, w)}</td>
			<td class="n hide">{m.rtt_ms === null || m.state !== 'online' ? '' : <>{ms(m.rtt_ms)} ms</>}</td>
			<td class="soft hide">{m.state === 'online' ? (m.transport ?? '').replace('-v1', '') : ''}</td>
			<td class="wrap hide">{listHeld(useWorkloads(), m.peer_id).join(', ')}</td>
		</tr>
	);
}

function Members({ status, history }: { status: Status; history: History }): JSX.Element {
	const w = useWords();
	const now = Date.parse(status.generated_at);
	return (
		<Section title={w.ops.servers}>
			<ServerFilter members={status.members} pageSize={ROWS_AT_FIRST} searchFrom={SEARCH_FROM}>{(rows) => (
				<table class="members">
					<thead><tr>
						<th scope="col">{w.server}</th>{hasRoles(status) ? <th scope="col" class="hide">{w.roles.role}</th> : null}
						<th scope="col" class="wide"><Axis from={history.from} to={now} /></th><th scope="col" class="seen">{w.seen}</th>
						<th scope="col" class="n hide">{w.roundTrip}</th><th scope="col" class="hide">{w.path}</th><th scope="col" class="hide">{w.holds}</th>
					</tr></thead>
					<tbody>{rows.map((m) => <Row key={m.peer_id} m={m} showsRole={hasRoles(status)} history={history} now={now} />)}</tbody>
				</table>
			)}</ServerFilter>
		</Section>
	);
}

function Cell({ link }: { link: Link }): JSX.Element {
	const w = useWords();
	if (link === null) return <td />;
	if (link === false) return <td><span class="x">{w.no}</span></td>;
	return <td><span>{link === true ? w.unknown : ms(link)}</span></td>;
}

function Reach({ status, nodes }: { status: Status; nodes: Node[] | undefined }): JSX.Element {
	const w = useWords();
	// Non-voting members do not connect to each other, which would look like failures.
	const members = status.members.filter((x) => x.voting).sort((a, b) => compareText(displayName(a), displayName(b)));
	const names = new Map(members.map((m) => [m.peer_id, m.name ?? `..${m.peer_id.slice(-6)}`]));
	const m = matrix(nodes ?? [], members.map((x) => x.peer_id), MATRIX_MAX);
	return (
		<Section title={w.reach} about={m.left ? w.reachSome : w.reachUnit}>
			{!nodes ? <p class="soft">{w.reachWait}</p> : m.rows.length === 0 ? <p class="soft">{w.reachAll(nodes.filter((n) => n.links).length)}</p> : (
				<div class="scroll" tabIndex={0} role="region" aria-label={w.reach}>
					<table class={m.columns.length > BESIDE_MAX ? 'matrix dense' : 'matrix'}>
						<thead><tr><td />{m.columns.map((id) => <th key={id} scope="col"><span>{names.get(id)}</span></th>)}</tr></thead>
						<tbody>{m.rows.map((row) => (
							<tr key={row.id}><th scope="row">{names.get(row.id)}</th>{row.cells.map((link, i) => <Cell key={m.columns[i]} link={link} />)}</tr>
						))}</tbody>
					</table>
				</div>
			)}
		</Section>
	);
}

function SignedList({ status, nodes }: { status: Status; nodes: Node[] | undefined }): JSX.Element | null {
	const w = useWords();
	const { snapshot: list, admin_proof: proof } = status.cluster, isAlone = useContext(BackendContext)?.others === 0 && status.members.length > 1;
	if (!list) return null;
	const told = (nodes ?? []).filter((n) => !n.error && n.snapshot);
	const same = told.filter((n) => n.snapshot?.hash === list.hash).length;
	return (
		<Section title={w.list}>
			<p class="lead">
				{w.snapshotText(list.members, w.span(Date.parse(status.generated_at) - Date.parse(list.issued_at)), <code>{short(list.issuer_peer_id)}</code>, proof?.days_left ?? null)}
				{w.listHeld(same, told.length)}
				{isAlone ? w.remote.compared(0) : null}
			</p>
		</Section>
	);
}

export function ClusterPage({ status }: { status: Status }): JSX.Element {
	const explain = usePolling('node.explain', 3000).data, history = useHistory(status), size = status.members.length;
	const links = usePolling('status.nodes', 5000, size <= MESH_MAX ? { links: true } : null);

	const newest = <Events events={history.events} sources={history.sources} isLoading={history.isLoading} status={status} limit={8} />;
	const reach = size > 1 && size <= MESH_MAX && !(links.refused && !links.data) ? <Reach status={status} nodes={links.data?.nodes} /> : null;
	if (!size) return <><Headline status={status} /><Why status={status} explain={explain} /><FirstSnapshot status={status} />{newest}</>;
	return (
		<>
			<Headline status={status} />
			<Why status={status} explain={explain} />
			<Outages />
			<Votes status={status} />
			<Services status={status} />
			<PendingRequests status={status} />
			<Members status={status} history={history} />
			<div class="two">
				<div>{newest}</div>
				<div>
					{size > BESIDE_MAX ? null : reach}
					<SignedList status={status} nodes={links.data?.nodes} />
				</div>
			</div>
			{size > BESIDE_MAX ? reach : null}
		</>
	);
}
