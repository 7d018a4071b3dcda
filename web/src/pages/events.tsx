// SPDX-License-Identifier: Apache-2.0
/** The cluster's events as sentences, newest first. */
import type { ComponentChildren, JSX } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { Status } from '../rpc/answers';
import { translateEvent } from '../i18n/event-words';
import { chooseRecent, getSentence, type ClusterEvent } from '../model/events';
import { nameOf } from '../model/names';
import { Section } from '../components/parts';
import { useWords, type Words } from '../i18n/words';

const MORE = 50; // events per click

function describeEvent(w: Words, e: ClusterEvent): ComponentChildren {
	if (e.outage) return w.event.afterOutage(e.name ?? nameOf(e.peer_id ?? ''), e.outage.servers, w.span(e.outage.ms));
	if (e.author && e.kind === 'presence') return <bdi lang="en">{getSentence(e)}</bdi>;
	return (w.diagnoses ? translateEvent(w, e) : null) ?? getSentence(e);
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
	const lines = useMemo(() => [...events].reverse(), [events]);
	return (
		<Section title={w.events} about={sources > 1 ? w.ops.eventsFrom(sources) : w.eventsBy(nameOf(status.node.peer_id))}>
			{lines.length === 0 ? <p class="soft">{isLoading ? w.loading : w.noEvents}</p> : (
				<ol class="events">
					{chooseRecent(lines, shown).map((e, i) => (
						<li key={`${e.at} ${i}`}>
							<time dateTime={e.at} title={e.at}>{w.ago(w.span(Math.max(0, now - e.time)))}</time>
							<span class={e.what === 'service_down' ? 'critical' : undefined}>{describeEvent(w, e)}{(e.what === 'down' || e.what === 'service_no_holder') && e.by.length === 1 && sources > 2 ? w.event.onlyBy(nameOf(e.by[0] ?? '')) : null}</span>
						</li>
					))}
				</ol>
			)}
			{lines.length > shown ? <button type="button" class="more small" onClick={() => { setShown(shown + MORE); }}>{w.ops.earlier}</button> : null}
		</Section>
	);
}
