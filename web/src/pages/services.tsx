// SPDX-License-Identifier: Apache-2.0
/** The table of services and leases, and the page of one service with its candidates and failovers. */
import type { JSX } from 'preact';
import type { Candidate, Service, Status } from '../rpc/answers';
import { descriptionOf, listCandidates } from '../crypto/description';
import { quote } from '../model/commands';
import { named } from '../model/daemon-text';
import { type LeaseRow, moveTargets, readyStandbys } from '../model/health';
import { displayName, nameOf } from '../model/names';
import { listFlaws, listProofNotes } from '../model/proofs';
import { AuthorNote } from '../components/authorship';
import { Action, Command, Section } from '../components/parts';
import { hasRoles } from '../model/roles';
import { compareText } from '../model/servers';
import { useCurrentSnapshot } from '../model/snapshots';
import { clockTime } from '../model/time';
import { describeReason, describeVerdict } from '../model/verdict';
import { useWords } from '../i18n/words';
import { useWorkloads } from '../model/workloads';
import { Copies } from './copies';

const NAMES_MAX = 3; // standbys in a table cell; the rest is a number
const OUTAGES_MAX = 5; // described above the table, which marks all of them

const listNames = (names: string[]): string => [...names].sort(compareText).slice(0, NAMES_MAX).join(', ') + (names.length > NAMES_MAX ? ` +${names.length - NAMES_MAX}` : '');

function Controls({ s, isSmall }: { s: Service; isSmall: boolean }): JSX.Element {
	const w = useWords();
	const order = (verb: keyof typeof w.ops.orders): JSX.Element => <Action to={`${verb}/${s.service}`} of={s.service} isSmall={isSmall}>{`${w.ops.orders[verb].label}…`}</Action>;
	if (s.stopped) return order('start');
	return (
		<>
			{s.holder && !s.paused && !s.without_quorum && moveTargets(s).length ? <Action to={`move/${s.service}`} of={s.service} isSmall={isSmall}>{w.ops.move}</Action> : null}{' '}
			<Action to={`${s.paused ? 'resume' : 'pause'}/${s.service}`} of={s.service} isSmall={isSmall}>{s.paused ? w.ops.resume : w.ops.pause}</Action>
			{isSmall ? null : <>{' '}{s.holder && !s.without_quorum ? order('restart') : null}{' '}{order('stop')}</>}
		</>
	);
}

/** The daemon's record of an outage: since when, why, and how many starts have failed. */
function OutageNotice({ s: { service, outage }, isOverview = false }: { s: Service; isOverview?: boolean }): JSX.Element | null {
	const w = useWords();
	if (!outage) return null;
	const name = isOverview ? <a href={`#/service/${service}`}><b>{service}</b></a> : <b>{service}</b>;
	const since = <time dateTime={outage.since} title={outage.since}>{clockTime(outage.since, outage.down_ms)}</time>;
	const span = isOverview ? '' : w.span(outage.down_ms); // the overview's headline has it, from another request
	const translated = w.diagnoses && outage.cause !== 'unknown' ? w.ops.causes[outage.cause]?.(w.ops.lastHolder) : null;
	return (
		<p class="alert outage">
			{w.ops.downSince(name, since, span)} <bdi>{w.ops.because(translated ?? named(outage.reason))}</bdi>
			{outage.attempts ? <> {w.ops.failedStarts(outage.attempts)}</> : null}
		</p>
	);
}

export function Outages(): JSX.Element {
	return <>{useWorkloads().services.filter((s) => s.outage).slice(0, OUTAGES_MAX).map((s) => <OutageNotice key={s.service} s={s} isOverview />)}</>;
}

function ServiceRow({ s, now }: { s: Service; now: number }): JSX.Element {
	const w = useWords();
	const standbys = readyStandbys(s).map(displayName), [last] = s.failovers;
	const state = s.state === 'running' && s.without_quorum ? w.ops.withoutQuorum : w.ops.states[s.state];
	return (
		<tr>
			<th scope="row" class="wrap"><a href={`#/service/${s.service}`}><b>{s.service}</b></a>{s.summary ? <small class="hide"><bdi>{s.summary}</bdi></small> : null}</th>
			<td class={`state ${s.level}`}>{s.outage ? <>{w.ops.down}<small>{state}</small></> : state}{s.paused || s.definitions_differ ? <small>{s.paused ? w.ops.paused : w.ops.differ}</small> : null}</td>
			<td class="wrap">{s.holder ? s.holder_name ?? nameOf(s.holder) : '–'}{s.holder && s.since ? <small>{w.ops.heldFor(w.span(now - Date.parse(s.since)))}</small> : null}</td>
			<td class={standbys.length ? 'wrap' : s.holder ? 'warning' : 'soft'}>{standbys.length ? listNames(standbys) : w.ops.noStandby}</td>
			<td class="soft hide">{last ? <>{w.ago(w.span(now - Date.parse(last.time)))}<small>{w.ops.causes[last.cause]?.(last.from ? last.from_name ?? nameOf(last.from) : '')}</small></> : '–'}</td>
			<td class="n hide"><Controls s={s} isSmall /></td>
		</tr>
	);
}

function LeaseLine({ l, now }: { l: LeaseRow; now: number }): JSX.Element {
	const w = useWords();
	const { holder } = l, action = l.vacancy === 'expired' ? 'dismiss' : holder && l.standbys.length ? 'move' : null;
	return (
		<tr>
			<th scope="row" class="wrap">{action ? <a href={`#/${action}/${l.name}`}><b>{l.name}</b></a> : <b>{l.name}</b>}<small>{w.ops.lease}</small></th>
			<td class={l.vacancy ? 'state critical' : holder ? 'state ok' : 'soft'}>
				{l.vacancy ? <>{w.ops.states.no_holder}<small class="wrap">{w.ops.vacancies[l.vacancy]}</small></> : holder ? w.ops.held : w.free}
			</td>
			<td class="wrap">{holder ? nameOf(holder) : '–'}{holder && l.since ? <small>{w.ops.heldFor(w.span(now - Date.parse(l.since)))}</small> : null}</td>
			<td class={l.standbys.length ? 'wrap' : 'soft'}>{l.standbys.length ? listNames(l.standbys.map(nameOf)) : '–'}</td>
			<td class="hide" />
			<td class="n hide">{action ? <Action to={`${action}/${l.name}`} of={l.name} isSmall>{w.ops[action]}</Action> : null}</td>
		</tr>
	);
}

export function Services({ status }: { status: Status }): JSX.Element {
	const w = useWords();
	const { services, leases } = useWorkloads(), now = Date.parse(status.generated_at);
	const leaseLines = (isVacant: boolean): JSX.Element[] => leases.filter((l) => (l.vacancy !== null) === isVacant).map((l) => <LeaseLine key={l.name} l={l} now={now} />);
	if (!services.length && !leases.length) return <Section title={w.ops.services}><p class="soft">{w.ops.noServices}</p></Section>;
	return (
		<Section title={leases.length ? w.ops.servicesAndLeases : w.ops.services}>
			<table class="services">
				<thead><tr>
					<th scope="col">{w.ops.name}</th><th scope="col">{w.ops.state}</th><th scope="col">{w.ops.holder}</th><th scope="col">{w.ops.standbys}</th>
					<th scope="col" class="hide">{w.ops.lastFailover}</th><td class="hide" />
				</tr></thead>
				<tbody>{leaseLines(true)}{services.map((s) => <ServiceRow key={s.service} s={s} now={now} />)}{leaseLines(false)}</tbody>
			</table>
		</Section>
	);
}

function Evidence({ c, now }: { c: Candidate; now: number }): JSX.Element {
	const w = useWords();
	return (
		<>
			{listFlaws(w, c, now).map(({ label, reason }, i) => <div key={i} class="warning flaw">{label}<small><bdi>{reason}</bdi></small></div>)}
			{listProofNotes(w, c).map((note) => <small key={note} class="proof">{note}</small>)}
		</>
	);
}

/** A server of an earlier release does not report its last run. */
function LastRun({ c, now }: { c: Candidate; now: number }): JSX.Element {
	const w = useWords();
	if (!c.last_ran_at) return <>{c.has_evidence ? w.never : w.ops.notReported}</>;
	if (c.online && c.state === 'running' && !c.failed_start) return <>{w.now}</>;
	return <time dateTime={c.last_ran_at} title={c.last_ran_at}>{w.ago(w.span(now - Date.parse(c.last_ran_at)))}</time>;
}

function CandidateRow({ s, c, now }: { s: Service; c: Candidate; now: number }): JSX.Element {
	const w = useWords();
	const isTarget = moveTargets(s).includes(c), level = !c.online || c.state === 'stuck' ? 'critical' : readyStandbys(s).includes(c) || c.state === 'running' ? '' : 'warning';
	const state = !c.online ? w.remote.offline : isTarget && c.last_choice ? w.ops.lastChoice : w.ops.candidateStates[c.state] ?? c.state;
	return (
		<tr>
			<th scope="row" class="wrap"><a href={`#/member/${c.peer_id}`}><b>{displayName(c)}</b></a></th>
			<td class={`wrap ${level}`}>{state}{c.online && c.reason ? <small><bdi>{c.reason}</bdi></small> : null}<Evidence c={c} now={now} /></td>
			<td class="soft last-run"><LastRun c={c} now={now} /></td>
			<td class="n soft hide">{c.priority}</td>
			<td class="soft wrap hide"><bdi>{s.definitions_differ ? c.summary : ''}</bdi></td>
			<td class="n">{isTarget && s.holder && !s.paused ? <Action to={`move/${s.service}/${c.peer_id}`} of={displayName(c)} isSmall>{w.ops.moveHere}</Action> : null}</td>
		</tr>
	);
}

function Failovers({ s, now }: { s: Service; now: number }): JSX.Element {
	const w = useWords();
	if (!s.failovers.length) return <p class="soft">{w.ops.noFailovers}</p>;
	return (
		<table class="failovers">
			<thead><tr>
				<th scope="col">{w.ops.when}</th><th scope="col">{w.ops.fromTo}</th><th scope="col" class="n">{w.ops.downtime}</th><th scope="col" class="n hide">{w.ops.token}</th>
			</tr></thead>
			<tbody>{s.failovers.map((f) => {
				const from = f.from ? f.from_name ?? nameOf(f.from) : '–';
				return (
					<tr key={f.token}>
						<th scope="row"><time dateTime={f.time} title={f.time}>{w.ago(w.span(now - Date.parse(f.time)))}</time></th>
						<td class="wrap">{from} → {f.to_name ?? nameOf(f.to)}<small>{w.ops.causes[f.cause]?.(from)}</small></td>
						<td class="n">{f.cause === 'outage' && f.gap_ms !== null ? '≤ ' : ''}{f.gap_ms === null ? '–' : w.ops.gap(f.gap_ms)}</td>
						<td class="n soft hide">{f.token}</td>
					</tr>
				);
			})}</tbody>
		</table>
	);
}

/** The state of a service and its reason. */
export function ServiceSummary({ status, s }: { status: Status; s: Service }): JSX.Element {
	const w = useWords(), name = s.service;
	const holder = s.state === 'running' ? s.holder : null, cluster = describeVerdict(w, status);
	const label = s.outage ? w.ops.labels.service_down : s.state === 'no_holder' ? w.ops.labels.no_holder : s.state === 'stopped' ? w.ops.labels.service_stopped : w.ops.levels[s.level];
	return (
		<>
			<h1><i class={s.level}>{label}</i> {s.outage ? w.ops.isDown(name) : holder ? w.ops.runsOn(name, s.holder_name ?? nameOf(holder)) : w.ops.inState[s.state](name)}</h1>
			<OutageNotice s={s} />
			<p class="lead">
				{s.state === 'stopped' ? w.ops.staysStopped : <>{s.outage || !s.reason ? null : <bdi>{w.ops.because(describeReason(w, status, s))}</bdi>} {s.standbys ? w.ops.readyStandbys(s.standbys) : null}</>}
				{s.summary ? <code class="line"><bdi>{s.summary}</bdi></code> : null}
			</p>
			{s.level === 'ok' && cluster.level !== 'ok' ? <p class="lead">{w.ops.wholeCluster} <span class={cluster.level}>{cluster.text}</span></p> : null}
		</>
	);
}

function GrantedCandidates({ service }: { service: string }): JSX.Element | null {
	const w = useWords(), words = listCandidates(descriptionOf(useCurrentSnapshot()), service);
	return words && <p class="lead spaced">{w.description.candidates(named(words.join(', ')))}</p>;
}

export function ServicePage({ status, name }: { status: Status; name: string }): JSX.Element {
	const w = useWords();
	const s = useWorkloads().services.find((x) => x.service === name), now = Date.parse(status.generated_at);
	if (!s) return <h1>{w.ops.unknownService(name)}</h1>;
	const isUntested = s.candidates.some((c) => c.has_evidence && !c.last_ran_at);
	const candidates = [...s.candidates].sort((a, b) => Number(b.peer_id === s.holder) - Number(a.peer_id === s.holder) || compareText(displayName(a), displayName(b)));
	return (
		<>
			<ServiceSummary status={status} s={s} />
			<AuthorNote action="stopped" by={s.stopped_by} /><AuthorNote action="paused" by={s.paused_by} />
			<p class="buttons"><Controls s={s} isSmall={false} /></p>
			<Section title={w.ops.candidates}>
				<table class="services">
					<thead><tr><th scope="col">{w.server}</th><th scope="col">{w.ops.state}</th><th scope="col">{w.ops.lastRan}</th><th scope="col" class="n hide">{w.ops.priority}</th><td class="hide" /><td /></tr></thead>
					<tbody>{candidates.map((c) => <CandidateRow key={c.peer_id} s={s} c={c} now={now} />)}</tbody>
				</table>
				{hasRoles(status) ? <GrantedCandidates service={name} /> : null}
				{isUntested ? <><p class="lead spaced">{w.ops.untested}</p><Command>{`p2posctl service test ${quote(name)}`}</Command></> : null}
			</Section>
			<Copies candidates={candidates} holder={s.holder} />
			<Section title={w.ops.failovers}><Failovers s={s} now={now} /></Section>
		</>
	);
}
