// SPDX-License-Identifier: Apache-2.0
/** The cluster's events as sentences, newest first. */
import type { ComponentChildren, JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Status } from '../answers';
import { named } from '../daemon-text';
import { chooseRecent, type ClusterEvent } from '../events';
import { nameOf } from '../names';
import { Section } from '../parts';
import { translateProblem } from '../verdict';
import { useWords, type Words } from '../words';

const MORE = 50; // events per click

function describeEvent(w: Words, e: ClusterEvent, sources: number): ComponentChildren {
	const who = e.peer_id ? <b>{e.name ?? nameOf(e.peer_id)}</b> : null, by = nameOf(e.by[0] ?? '');
	const [code = ''] = (e.reason ?? '').split(':');
	const subject = <b>{e.subject}</b>, previous = e.previous ? nameOf(e.previous) : null;
	if (e.kind === 'state') return w.event.state[e.to ?? 'unconfigured'](<b>{by}</b>);
	if (e.kind === 'snapshot') return e.action === 'applied' ? w.event.list(e.members ?? 0) : w.event.badList;
	switch (e.what) {
		case 'up': return w.event.up(who);
		case 'down': return w.event.down(who, w.reasons[code] ?? '', e.by.length === 1 && sources > 2 ? by : null);
		case 'addr_change': return w.event.moved(who, e.address ?? '');
		case 'started': return e.outage ? w.ops.afterOutage(who, e.outage.servers, w.span(e.outage.ms)) : e.down_ms ? w.ops.afterCrash(who, w.span(e.down_ms)) : w.event.started(who);
		case 'job_run': return e.subject ? w.ops.jobRun(subject, nameOf(e.peer_id ?? ''), e.exit_code ?? null) : null;
		case 'stopped': return w.event.stopped(who);
		case 'clock_jump': return w.event.clock(<b>{by}</b>, e.reason ?? '');
		case 'lease_taken': return w.event.taken(by, code);
		case 'lease_lost': return w.event.lost(by, code);
		case 'lease_given': return w.event.given(by, code);
		case 'service_started':
		case 'service_moved':
		case 'lease_moved': return w.ops.failover(subject, previous, nameOf(e.peer_id ?? ''), w.ops.causes[e.cause ?? '']?.(previous ?? '') ?? '', typeof e.gap_ms === 'number' ? `${e.cause === 'outage' ? '≤ ' : ''}${w.ops.gap(e.gap_ms)}` : '', e.what !== 'lease_moved');
		case 'service_down': return <span class="critical">{w.ops.wentDown(subject, w.ops.causes[e.cause ?? '']?.(e.token && e.peer_id ? nameOf(e.peer_id) : w.ops.lastHolder) ?? '')}</span>;
		case 'service_up': return e.cause === 'stopped' ? w.ops.stoppedWhileDown(subject, w.span(e.gap_ms ?? 0)) : w.ops.cameUp(subject, nameOf(e.peer_id ?? ''), w.span(e.gap_ms ?? 0));
		case 'service_no_standby': return w.ops.lostStandby(subject);
		case 'service_discarded': return w.ops.discarded(subject, nameOf(e.peer_id ?? ''), e.commits ?? null, e.wal_bytes ?? null);
		case 'service_no_holder':
		case 'lease_no_holder': return w.ops.lostHolder(subject);
		case 'service_paused': return w.ops.wasPaused(subject);
		case 'service_stopped': return w.ops.wasStopped(subject);
		case 'service_restarted': return w.ops.wasRestarted(subject);
		case 'service_resumed': return w.ops.wasResumed(subject);
		case 'problem':
		case 'problem_ended': return w.ops.reports(who, translateProblem(w, { code: e.cause ?? '', subject: e.subject ?? null }) ?? named(e.reason ?? ''), e.what === 'problem_ended');
		default: return null;
	}
}

interface Props {
	events: ClusterEvent[];
	/** The number of servers whose timelines were read. */
	sources: number;
	isLoading: boolean;
	status: Status;
	limit: number;
}

export function Events({ events, sources, isLoading, status, limit }: Props): JSX.Element {
	const w = useWords();
	const [shown, setShown] = useState(limit);
	const now = Date.parse(status.generated_at);
	const lines = useMemo(() => events.map((e) => ({ ...e, sentence: describeEvent(w, e, sources) })).filter((e) => e.sentence).reverse(), [w, events, sources]);
	return (
		<Section title={w.events} about={sources > 1 ? w.ops.eventsFrom(sources) : w.eventsBy(nameOf(status.node.peer_id))}>
			{lines.length === 0 ? <p class="soft">{isLoading ? w.loading : w.noEvents}</p> : (
				<ol class="events">
					{chooseRecent(lines, shown).map((e, i) => (
						<li key={`${e.at} ${i}`}><time dateTime={e.at} title={e.at}>{w.ago(w.span(Math.max(0, now - e.time)))}</time><span>{e.sentence}</span></li>
					))}
				</ol>
			)}
			{lines.length > shown ? <button type="button" class="more small" onClick={() => { setShown(shown + MORE); }}>{w.ops.earlier}</button> : null}
		</Section>
	);
}
