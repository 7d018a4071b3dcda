// SPDX-License-Identifier: Apache-2.0
/** The overview of messages and files: conversations, transfers in progress, and undeliverable messages. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Message, Status } from '../rpc/answers';
import { usePolling } from '../rpc/polling';
import { type Messaging, sideOf, useGroupChanges, useMessaging } from '../model/messaging';
import { displayName, nameOf } from '../model/names';
import { focus, Section } from '../components/parts';
import { amount, around, FILE_TOPIC, linesOf, offerOf, plain, prose } from '../model/conversation';
import { useRequests } from '../rpc/requests';
import { navigate } from '../route';
import { compareText } from '../model/servers';
import { faultText, useWords, type Words } from '../i18n/words';
import { describeFailure, Preview, DeliveryStatus } from './conversation';
import { Download } from './received';

const ROWS_AT_FIRST = 20;
const SEARCHES_MAX = 10; // consecutive search requests before the user must ask for more
const age = (status: Status, m: Message, w: Words): string => w.span(Math.max(0, Date.parse(status.generated_at) - Date.parse(m.created_at)));

/** Searches all messages, or those exchanged with one server. */
function Find({ text = '' }: { text?: string }): JSX.Element {
	const w = useWords();
	const [typed, setTyped] = useState(text);
	const find = (e: Event): void => {
		e.preventDefault();
		navigate(typed.trim() ? `#/messages/${encodeURIComponent(typed.trim())}` : '#/messages');
	};
	return (
		<form class="find" role="search" onSubmit={find}>
			<input type="search" maxLength={80} aria-label={w.talk.findIn} placeholder={w.talk.findIn} value={typed} onInput={(e) => { setTyped(e.currentTarget.value); }} />
			<button>{w.talk.find}</button>
		</form>
	);
}

function Found({ messaging, text, status }: { messaging: Messaging; text: string; status: Status }): JSX.Element {
	const w = useWords();
	const [found, setFound] = useState<{ letters: Message[]; next: number | null } | null>(null);
	const scheduleRefresh = async (letters: Message[], from: number): Promise<void> => {
		let next: number | null = from;
		for (let i = 0, count = letters.length; i < SEARCHES_MAX && next !== null && letters.length === count; i++) {
			const page: { messages: Message[]; next: number | null } = await messaging.wire.ask('msg.list', { talk: true, text, preview: 2000, before: next });
			letters = [...letters, ...page.messages];
			next = page.next;
		}
		setFound({ letters, next });
	};
	useEffect(() => { void scheduleRefresh([], 0).catch(() => undefined); }, [text]);
	if (!found) return <p class="lead">{w.loading}</p>;
	return (
		<>
			{found.letters.length ? (
				<table class="letters"><tbody>{linesOf(found.letters).map(({ letter: m, offer }) => {
					const [before, hit, behind] = around(offer?.name ?? prose(m.preview ?? ''), text);
					return (
						<tr key={m.number}>
							<th scope="row"><a href={`#/talk/${sideOf(m)}/${m.number}`}>{nameOf(sideOf(m))}</a></th>
							<td class="wrap">{m.direction === 'out' ? <span class="soft">{w.talk.you}</span> : null}{before}<mark>{hit}</mark>{behind}</td>
							<td class="n soft">{age(status, m, w)}</td>
						</tr>
					);
				})}</tbody></table>
			) : <p class="soft">{w.talk.foundNone}</p>}
			{found.next === null ? null : <button type="button" class="more" onClick={() => { void scheduleRefresh(found.letters, found.next ?? 0).catch(() => undefined); }}>{w.talk.further}</button>}
		</>
	);
}

function Talks({ messaging, status }: { messaging: Messaging; status: Status }): JSX.Element {
	const w = useWords();
	const [all, setAll] = useState(false);
	const spoke = new Set(messaging.talks.map(sideOf));
	const silent = [...messaging.groups.map((g) => g.id), ...status.members.filter((m) => m.state !== 'self').map((m) => m.peer_id),
		...messaging.contacts.filter((x) => !x.blocked).map((x) => x.peer_id)].filter((id) => !spoke.has(id));
	const rows = [...messaging.talks.map((t) => ({ id: sideOf(t), unread: messaging.countNew(t), last: t.last })), ...silent.sort((a, b) => compareText(nameOf(a), nameOf(b))).map((id) => ({ id, unread: 0, last: null }))];
	if (!rows.length) return <p class="soft">{w.talk.alone}</p>;
	return (
		<>
			<table class="letters">
				<thead><tr><th scope="col">{w.talk.withCol}</th><th scope="col">{w.talk.lastCol}</th><th scope="col" class="n">{w.talk.whenCol}</th></tr></thead>
				<tbody>{rows.slice(0, all ? rows.length : ROWS_AT_FIRST).map((t) => (
					<tr key={t.id} class={t.unread ? 'unread' : ''}>
						<th scope="row"><a href={`#/talk/${t.id}`}>{nameOf(t.id)}</a></th>
						<td class="gist">{t.unread ? <i>{w.talk.isNew(t.unread)}</i> : null}{t.last ? <Preview letter={t.last} /> : null}</td>
						<td class="n soft">{t.last ? age(status, t.last, w) : ''}</td>
					</tr>
				))}</tbody>
			</table>
			<p class="buttons">
				{all || rows.length <= ROWS_AT_FIRST ? null : <button type="button" onClick={() => { setAll(true); }}>{w.more(rows.length - ROWS_AT_FIRST)}</button>}
				<a class="button" href="#/group">{w.talk.newGroup}</a>
			</p>
		</>
	);
}

/** The files that wait for the user's decision, oldest first. */
function Offers({ messaging }: { messaging: Messaging }): JSX.Element {
	const w = useWords(), { send, isBusy, failure } = useRequests(), offers = [...messaging.asking.values()].reverse();
	return (
		<div class="offers">
			{offers.slice(0, ROWS_AT_FIRST).map((m) => (
				<div class="ask" key={m.id}>
					<span class="wrap">{w.talk.offers(<b><bdi>{m.name ?? nameOf(m.peer_id)}</bdi></b>, <b><bdi>{plain(m.file.name)}</bdi></b>, amount(m.file.size))}</span>
					<button type="button" disabled={isBusy} onClick={() => { void send('file.accept', { id: m.id }); }}>{w.talk.accept}</button>
					<button type="button" disabled={isBusy} onClick={() => { void send('file.cancel', { id: m.id }); }}>{w.talk.decline}</button>
				</div>
			))}
			{failure ? <p class="alert" role="alert">{faultText(w, failure)}</p> : null}
		</div>
	);
}

function Files({ messaging, status }: { messaging: Messaging; status: Status }): JSX.Element {
	const w = useWords();
	const [count, setCount] = useState(ROWS_AT_FIRST);
	const page = usePolling('msg.list', 15_000, { topic: FILE_TOPIC, limit: Math.min(500, count * 2), preview: 500 }, messaging.turn).data;
	const lines = page ? linesOf([...page.messages].reverse()).filter((x) => x.offer).reverse() : [];
	if (!lines.length) return <></>;
	return (
		<Section title={w.talk.files} about={w.talk.filesAbout(displayName(status.node))}>
			<table class="letters files">
				<thead><tr><th scope="col">{w.talk.fileCol}</th><th scope="col">{w.talk.stateCol}</th><th scope="col" class="n hide">{w.talk.sizeCol}</th><th scope="col" class="n">{w.talk.whenCol}</th></tr></thead>
				<tbody>{lines.slice(0, count).map((line) => {
					const m = line.letter, who = <a href={`#/talk/${sideOf(m)}`}>{nameOf(m.direction === 'out' ? sideOf(m) : m.peer_id)}</a>;
					return (
						<tr key={m.number}>
							<th scope="row" class="wrap"><bdi>{line.offer?.name}</bdi> <small>{m.direction === 'out' ? w.talk.to(who) : w.talk.from(who)}</small></th>
							<td class="wrap"><DeliveryStatus line={line} status={status} /><Download line={line} /></td>
							<td class="n hide">{amount(line.offer?.size ?? 0)}</td>
							<td class="n soft">{age(status, m, w)}</td>
						</tr>
					);
				})}</tbody>
			</table>
			{page?.next && count < 250 || lines.length > count ? <button type="button" class="more" onClick={() => { setCount(count * 3); }}>{w.talk.more}</button> : null}
		</Section>
	);
}

/** Retries a message. An expired text is sent as a new message, and the old one is deleted after the new one is
 * stored. The node renews the offer of a file itself. */
async function sendAgain(messaging: Messaging, m: Message): Promise<void> {
	if (m.file || Date.parse(m.expires_at) > Date.now()) {
		await messaging.wire.ask('msg.retry', { ids: [m.id] });
		return;
	}
	const { message: old } = await messaging.wire.ask('msg.get', { id: String(m.number) });
	const body = old.body_base64 === undefined ? { body: old.body ?? '' } : { body_base64: old.body_base64 };
	const { failed } = await messaging.wire.ask('msg.send', { to: [m.peer_id], type: old.type, receipt: true, ...body, ...(old.topic ? { topic: old.topic } : {}) });
	if (failed[0]) throw new Error(failed[0].reason);
	await messaging.wire.ask('msg.drop', { ids: [m.id] });
}

/** The node refuses to retry a cancelled message, and a command whose handler has failed or rejected it elsewhere. The
 * retry of a received one would run it here, which a root handler accepts only from p2posctl. */
const canSendAgain = (m: Message): boolean => m.direction === 'out' && m.reason !== 'cancelled' && m.command?.state !== 'failed' && m.command?.state !== 'rejected';

/** A new message would lack the signature or the file. A node of an earlier release reports neither, so all its commands count. */
const needsCommandLine = (m: Message): boolean => !m.file && ((m.signed ?? !!m.topic) || !!m.file_name);

function Dead({ messaging, status }: { messaging: Messaging; status: Status }): JSX.Element {
	const w = useWords();
	const [limit, setLimit] = useState(ROWS_AT_FIRST), [asked, setAsked] = useState<{ id: string; isDrop: boolean } | null>(null), [wrong, setWrong] = useState('');
	const page = usePolling('msg.list', 15_000, { dead: true, limit }, messaging.turn).data;
	if (!page?.messages.length) return <></>;
	const act = async (m: Message, isDrop: boolean): Promise<void> => {
		setAsked(null);
		setWrong('');
		try {
			await (isDrop ? messaging.wire.ask('msg.drop', { ids: [m.id] }) : sendAgain(messaging, m));
		} catch (e) {
			setWrong(e instanceof Error ? w.talk.why[e.message] ?? e.message : String(e));
		}
		messaging.refresh();
	};
	const question = (m: Message, isDrop: boolean): JSX.Element => (
		<div class="ask" role="alertdialog">
			<span>{(!isDrop ? w.talk.askAgain : m.direction === 'in' ? w.talk.askDropReceived : w.talk.askDrop)(<b>{nameOf(m.peer_id)}</b>)}</span>
			<button type="button" class="go" ref={focus} onClick={() => { void act(m, isDrop); }}>{isDrop ? w.talk.doDrop : w.talk.doAgain}</button>
			<button type="button" onClick={() => { setAsked(null); }}>{w.talk.leave}</button>
		</div>
	);
	return (
		<Section title={w.talk.dead} about={w.talk.deadAbout}>
			{wrong ? <p class="alert" role="alert">{wrong}</p> : null}
			<table class="letters dead"><tbody>{page.messages.map((m) => (
				<tr key={m.number}>
					<th scope="row">{m.name ?? nameOf(m.peer_id)}</th>
					<td class="wrap">
						<div class="fate">
							<span>{m.topic && !offerOf(m) ? <span class="soft">{m.topic} </span> : null}<Preview letter={{ ...m, direction: 'in' }} />
								<small class="bad">{w.talk.gaveUp(describeFailure(w, m) ?? '', m.tries, age(status, m, w))}</small>
								{canSendAgain(m) && needsCommandLine(m) ? <small class="soft">{w.talk.againByCommand}</small> : null}
								{m.direction === 'in' ? <small class="soft">{w.talk.retryByCommand}</small> : null}</span>
							<span>
								{canSendAgain(m) && !needsCommandLine(m) ? <button type="button" class="small" onClick={() => { setAsked({ id: m.id, isDrop: false }); }}>{w.talk.again}</button> : null}{' '}
								<button type="button" class="small" onClick={() => { setAsked({ id: m.id, isDrop: true }); }}>{w.talk.drop}</button>
							</span>
						</div>
						{asked?.id === m.id ? question(m, asked.isDrop) : null}
					</td>
				</tr>
			))}</tbody></table>
			{page.next && limit < 500 ? <button type="button" class="more" onClick={() => { setLimit(500); }}>{w.talk.more}</button> : null}
		</Section>
	);
}

export function MessagesPage({ status, text }: { status: Status; text: string }): JSX.Element {
	const w = useWords(), messaging = useMessaging();
	const queue = usePolling('msg.queue', 15_000, {}, messaging?.turn).data?.peers.filter((p) => p.waiting && !p.reached) ?? [];
	useGroupChanges(messaging);
	if (!messaging) return <></>;
	if (messaging.refused) return <><h1>{w.nav.messages}</h1><p class="lead">{messaging.refused.reason === 'permission_denied' ? w.talk.notAllowed : faultText(w, messaging.refused)}</p></>;
	const fresh = messaging.talks.filter((t) => messaging.countNew(t)), names = fresh.slice(0, 3).map((t) => nameOf(sideOf(t))).join(fresh.length === 2 ? w.and : ', ') + (fresh.length > 3 ? ' …' : '');
	return (
		<>
			<h1>{fresh.length ? w.talk.unread(fresh.reduce((sum, t) => sum + messaging.countNew(t), 0), names) : w.talk.allRead}</h1>
			<p class="lead">{queue.length ? queue.slice(0, 5).map((p) => w.talk.waitFor(p.waiting, <b>{nameOf(p.peer_id)}</b>)) : w.talk.lead}</p>
			{status.alerts.some((a) => a.type === 'message_history_full') ? <p class="alert warning">{w.talk.historyFull}</p> : null}
			<Offers messaging={messaging} />
			<Find key={text} text={text} />
			{text ? <Found messaging={messaging} text={text} status={status} /> : (
				<>
					<Talks messaging={messaging} status={status} />
					<Dead messaging={messaging} status={status} />
					<Files messaging={messaging} status={status} />
				</>
			)}
		</>
	);
}
