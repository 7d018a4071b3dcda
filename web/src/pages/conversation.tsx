// SPDX-License-Identifier: Apache-2.0
/** A conversation: the messages and files that the node has stored, and the form for the next message. */
import type { ComponentChildren, JSX } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Id, Message, MessagePage, Params, Status } from '../rpc/answers';
import { Refused } from '../rpc/backend';
import { BackendContext, usePolling } from '../rpc/polling';
import { isGroup, type Messaging, sideOf, type Upload, useGroupChanges, useMessaging } from '../model/messaging';
import { learn, nameOf } from '../model/names';
import { focus } from '../components/parts';
import { navigate } from '../route';
import { amount, type DeliveryState, deliveryStateOf, deliveryStatesOf, FILE_BYTES_MAX, type Held, isSafeName, isTooLong, isWhole, type Line, linesOf, offerOf, plain, prose, splitLinks, withEarlier, withNewest, withEvent } from '../model/conversation';
import { faultText, useWords, type Words } from '../i18n/words';
import { Download, Picture } from './received';

const PAGE = { talk: true, limit: 50, preview: 2000 };
const PAGE_MAX = 500; // of msg.list
const LATER_MAX = 450; // a search hit is loaded with this many later numbers, which include other conversations
const END_PX = 40; // a scroll position this close to the end counts as the end

const paramsFor = (id: Id): Params => (isGroup(id) ? { group: id } : { peer: id });

/** The beginning of a message, on one line. */
export function Preview({ letter }: { letter: Message }): JSX.Element {
	const w = useWords(), fileName = offerOf(letter)?.name ?? plain(letter.file_name ?? '');
	return (
		<>{letter.direction === 'out' ? <span class="soft">{w.talk.you}</span> : null}
			{fileName ? `${w.talk.file} ${fileName}` : letter.preview === null ? w.talk.noText(amount(letter.size)) : prose(letter.preview).trim().split('\n', 1)}</>
	);
}

/** The state of one recipient's copy, alike in a direct conversation and in a group. */
function stateOf(m: Message, status: Status, messaging: Messaging | null): DeliveryState {
	const member = status.members.find((x) => x.peer_id === m.peer_id);
	const fate = deliveryStateOf(m, member ? member.state !== 'offline' : !!messaging?.contacts.some((x) => x.peer_id === m.peer_id && x.status === 'connected'));
	// By default, a node downloads the files of members at once, and holds the others until its user accepts them.
	return fate === 'offered' && (member || typeof messaging?.bytes('out', m.peer_id, m.file?.root ?? '', false) === 'number') ? 'fetched' : fate;
}

/** Why a message or file has not arrived, or null. */
export function describeFailure(w: Words, m: Message): string | null {
	if (m.file?.stalled && m.state !== 'dead') return m.direction === 'in' ? m.file.stalled : w.talk.recipientReports(m.file.stalled);
	if (m.file?.reason && (m.state !== 'dead' || m.reason === 'not_downloaded')) return m.file.reason;
	return m.state === 'dead' ? w.talk.why[m.reason ?? ''] ?? m.reason : null;
}

/** The state of a group message: a count per state, and each recipient that will not get it. A tooltip names the others. */
function GroupDeliveryStatus({ line, status }: { line: Line; status: Status }): JSX.Element {
	const w = useWords(), messaging = useMessaging(), fates = deliveryStatesOf(line, (m) => stateOf(m, status, messaging));
	const failures = [...new Set(line.copies.flatMap((m) => describeFailure(w, m) ?? []))]
		.map((why) => `${line.copies.filter((m) => describeFailure(w, m) === why).map((m) => nameOf(m.peer_id)).join(', ')}: ${why}`);
	const names = fates.map(([fate, of]) => `${w.talk.fate[fate]}: ${of.map((m) => nameOf(m.peer_id)).join(', ')}`);
	return <span class={failures.length ? 'bad' : 'soft'} title={names.join('\n')}>
		{fates.map(([fate, of]) => (fates.length > 1 ? `${of.length} ` : '') + w.talk.fate[fate]).join(', ')}{failures.length ? ` (${failures.join('; ')})` : ''}</span>;
}

/** The state of a message or file, and the progress of a transfer. */
export function DeliveryStatus({ line, status }: { line: Line; status: Status }): JSX.Element | null {
	const w = useWords(), messaging = useMessaging();
	const { letter: m, offer } = line;
	if (line.copies.length > 1) return <GroupDeliveryStatus line={line} status={status} />;
	const fate = stateOf(m, status, messaging);
	// A transfer can begin before the page learns that the recipient is online again, or has space again.
	const isAway = ['waits', 'held', 'stalled'].includes(fate);
	const bytes = offer && (isAway || ['goes', 'fetched', 'comes'].includes(fate)) ? messaging?.bytes(m.direction, m.peer_id, offer.root, isAway) ?? null : null;
	if (offer && bytes !== null) return <Progress done={bytes} size={offer.size} />;
	// A recipient that has blocked or removed this node does not say so. The offer then waits until it expires.
	if (fate === 'offered') return <span class="soft">{w.talk.awaitsRecipient(new Date(m.expires_at).toLocaleDateString(w.code, { day: 'numeric', month: 'long' }))}</span>;
	if (!w.talk.fate[fate]) return null;
	const why = describeFailure(w, m);
	return <span class={why ? 'bad' : 'soft'} title={fate === 'held' ? w.talk.heldToo : m.changed_at}>{w.talk.fate[fate]}{why ? `: ${why}` : ''}</span>;
}

function Progress({ done, size }: { done: number; size: number }): JSX.Element {
	const part = size ? Math.floor((100 * done) / size) : 100;
	return <span class="soft"><progress value={part} max="100" /> {part} %</span>;
}

/** The actions for a file: accept, decline or cancel. */
function FileActions({ line }: { line: Line }): JSX.Element | null {
	const w = useWords(), messaging = useMessaging(), m = line.letter;
	const say = (method: 'file.accept' | 'file.cancel'): void => { void messaging?.wire.ask(method, { id: m.id }).catch(() => undefined).then(() => { messaging.refresh(); }); };
	if (line.copies.every((x) => x.file?.state === 'there' || x.file?.state === 'ended')) return null;
	return (
		<>
			{deliveryStateOf(m, true) === 'asks' ? <>{' '}<button type="button" class="small" onClick={() => { say('file.accept'); }}>{w.talk.accept}</button></> : null}{' '}
			<button type="button" class="small" onClick={() => { say('file.cancel'); }}>{m.direction === 'in' ? w.talk.decline : w.talk.stop}</button>
		</>
	);
}

/** A call that succeeds has queued the message for all other recipients. Returns '' if none was left out. */
function describeLeftOut(w: Words, failed: Upload['leftOut']): string {
	return failed.length ? w.talk.sentExcept(failed.map((f) => `${nameOf(f.peer_id)} (${w.talk.why[f.reason] ?? f.reason})`).join(', ')) : '';
}

/** Without a response from the node, it is unknown whether the message was stored. */
function describeSendError(w: Words, e: unknown): string {
	if (!(e instanceof Refused) || ['gone', 'unknown', 'timeout', 'shutting_down'].includes(e.reason)) return w.talk.maybeSent(faultText(w, e));
	return w.talk.notSent(e.reason === 'history_full' ? w.talk.ownHistoryFull : w.talk.why[e.reason] ?? faultText(w, e));
}

/** The uploads from this browser. The node sends a file only after it has received all of it. */
function Uploads({ messaging, to }: { messaging: Messaging; to: Id }): JSX.Element {
	const w = useWords();
	const fault = (u: Upload): string => describeLeftOut(w, u.leftOut) || describeSendError(w, u.fault);
	return (
		<>{messaging.uploads.filter((u) => u.to === to).map((u) => (
			<p class="upload" key={u.file}>
				<span>{plain(u.file.name)}</span>
				{u.fault ? <span class="bad">{fault(u)}</span> : <span class="soft"><Progress done={u.done} size={u.file.size} /> {w.talk.copying}</span>}
				<button type="button" class="small" onClick={() => { messaging.forget(u); }}>{u.fault ? w.talk.ok : w.talk.stop}</button>
			</p>
		))}</>
	);
}

function Body({ letter }: { letter: Message }): JSX.Element {
	const w = useWords(), backend = useContext(BackendContext);
	const [whole, setWhole] = useState<string | null>(null);
	if (letter.preview === null) return <i class="soft">{w.talk.noText(amount(letter.size))}</i>;
	const show = (): void => { void backend?.ask('msg.get', { id: String(letter.number) }).then(({ message }) => { setWhole(message.body ?? ''); }, () => undefined); };
	const isCut = whole === null && !isWhole(letter), parts = splitLinks(prose(whole ?? letter.preview).trimEnd(), isCut);
	return (
		<>{parts.map((part, i) => (i % 2 ? <a key={i} href={part} target="_blank" rel="noopener noreferrer">{part}</a> : part))}
			{!isCut ? null : <> <button type="button" class="small" onClick={show}>{w.talk.whole(amount(letter.size))}</button></>}</>
	);
}

function dayName(time: string, w: Words): string {
	const day = new Date(time), ago = (n: number): string => new Date(Date.now() - n * 86_400_000).toDateString();
	return day.toDateString() === ago(0) ? w.talk.today : day.toDateString() === ago(1) ? w.talk.yesterday
		: day.toLocaleDateString(w.code, { weekday: 'short', day: 'numeric', month: 'long', year: 'numeric' });
}

function Lines({ letters, fresh, hit, status }: { letters: Message[]; fresh: number; hit: number; status: Status }): JSX.Element {
	const w = useWords(), clock = new Intl.DateTimeFormat(w.code, { hour: '2-digit', minute: '2-digit', hour12: false });
	return (
		<ol>{linesOf(letters).map((line) => {
			const { letter: m, offer } = line;
			return (
				<li key={m.number} class={line.copies.some((x) => x.number === hit) ? 'hit' : undefined} data-unread={isUnread(m) ? m.id : undefined}>
					{m.number === fresh ? <h2 class="fresh">{w.talk.news}</h2> : null}
					{line.day ? <h2>{dayName(m.created_at, w)}</h2> : null}
					{line.turn ? <b>{m.direction === 'out' ? w.talk.you_ : nameOf(m.peer_id)}</b> : null}
					<time dateTime={m.created_at} title={m.created_at}>{clock.format(Date.parse(m.created_at) || 0)}</time>
					<bdi>{offer ? <><b>{offer.name}</b> <span class="soft">{amount(offer.size)}</span><FileActions line={line} /><Download line={line} /><Picture line={line} /></> : <Body letter={m} />}</bdi>
					<small><DeliveryStatus line={line} status={status} /></small>
				</li>
			);
		})}</ol>
	);
}

const isUnread = (m: Message): boolean => m.direction === 'in' && m.state === 'delivered' && !m.topic;

function Write({ id, messaging }: { id: Id; messaging: Messaging }): JSX.Element {
	const w = useWords(), name = nameOf(id);
	const text = messaging.drafts.get(id) ?? '', [, setTyped] = useState({}), [wrong, setWrong] = useState('');
	const [pasted, setPasted] = useState<File[]>([]);
	const type = (next: string): void => {
		messaging.drafts.set(id, next);
		setTyped({});
	};
	const send = (): void => {
		const draft = messaging.drafts.get(id) ?? '';
		if (!draft.trim()) return;
		setWrong(isTooLong(draft) ? w.talk.tooLong : '');
		if (isTooLong(draft)) return;
		void messaging.sendDraft(id, (leftOut, fault) => { setWrong((was) => (fault ? describeSendError(w, fault) : describeLeftOut(w, leftOut) || was)); });
	};
	const sendFiles = (files: FileList | File[] | null | undefined): void => {
		const all = [...(files ?? [])], misnamed = all.find((f) => !isSafeName(f.name));
		setWrong(all.some((f) => f.size > FILE_BYTES_MAX) ? w.talk.tooLarge : misnamed ? w.talk.badName(plain(misnamed.name)) : '');
		messaging.send(all.filter((f) => f.size <= FILE_BYTES_MAX && isSafeName(f.name)), id);
	};
	/** The user cannot see the clipboard, so its files need a confirmation. Office programs add a picture to copied text. */
	const paste = (e: ClipboardEvent): void => {
		if (e.clipboardData?.files.length && !e.clipboardData.getData('text/plain')) setPasted([...e.clipboardData.files]);
	};
	return (
		<form class="write" onSubmit={(e) => { e.preventDefault(); send(); }} onDragOver={(e) => { e.preventDefault(); }}
			onDrop={(e) => { e.preventDefault(); sendFiles(e.dataTransfer?.files); }}>
			{wrong ? <p class="alert" role="alert">{wrong}</p> : null}
			<Uploads messaging={messaging} to={id} />
			{messaging.outbox.get(id)?.slice(1).map((waiting, i) => <p class="upload" key={i}><span>{prose(waiting)}</span><span class="soft">{w.talk.fate.goes}</span></p>)}
			{pasted.length ? (
				<p class="upload">
					<span>{pasted.map((f) => `${plain(f.name)} (${amount(f.size)})`).join(', ')}</span>
					<button type="button" class="small" onClick={() => { sendFiles(pasted); setPasted([]); }}>{w.talk.send}</button>
					<button type="button" class="small" onClick={() => { setPasted([]); }}>{w.ops.cancel}</button>
				</p>
			) : null}
			<textarea rows={1} ref={focus} onPaste={paste} aria-label={w.talk.write(name)} placeholder={w.talk.write(name)} title={w.talk.enter} value={text}
				onInput={(e) => { type(e.currentTarget.value); }}
				onKeyDown={(e) => {
					if (e.key !== 'Enter' || e.shiftKey || e.isComposing) return; // with an input method, such as for Chinese, Enter selects a candidate
					e.preventDefault();
					send();
				}} />
			<label class="button">{w.talk.sendFile}<input type="file" multiple onChange={(e) => { sendFiles(e.currentTarget.files); e.currentTarget.value = ''; }} /></label>
			<button class="go" disabled={!text.trim()}>{w.talk.send}</button>
		</form>
	);
}

/** The other conversations, shown if the window is wide enough. */
function OtherConversations({ messaging, id }: { messaging: Messaging; id: Id }): JSX.Element {
	const w = useWords();
	return (
		<aside>{messaging.talks.map((t) => (
			<a key={sideOf(t)} href={`#/talk/${sideOf(t)}`} aria-current={sideOf(t) === id ? 'page' : undefined}>
				<b>{nameOf(sideOf(t))}</b>{messaging.countNew(t) && sideOf(t) !== id ? <i>{w.talk.isNew(messaging.countNew(t))}</i> : null}<small><Preview letter={t.last} /></small>
			</a>
		))}</aside>
	);
}

function useVisible(): boolean {
	const [isVisible, setVisible] = useState(!document.hidden);
	useLayoutEffect(() => {
		const scheduleRefresh = (): void => { setVisible(!document.hidden); };
		document.addEventListener('visibilitychange', scheduleRefresh);
		return () => { document.removeEventListener('visibilitychange', scheduleRefresh); };
	}, []);
	return isVisible;
}

/** A scrolling pane. It follows new messages while it is scrolled to the end, keeps its position when earlier ones
 * are loaded, and tracks which messages have been visible. */
function Pane({ letters, onTop, children }: { letters: Message[]; onTop: () => void; children: (seen: string[], toEnd: () => void, isAtEnd: boolean) => ComponentChildren }): JSX.Element {
	const pane = useRef<HTMLDivElement>(null), was = useRef({ first: 0, top: 0, end: 0 });
	const [seen, setSeen] = useState<string[]>([]), [isAtEnd, setAtEnd] = useState(false);
	const scheduleRefresh = (): void => {
		const p = pane.current;
		if (!p) return;
		was.current.top = p.scrollTop;
		was.current.end = p.scrollHeight - p.scrollTop - p.clientHeight;
		const isSeen = (line: HTMLElement): boolean => was.current.end < END_PX || (line.offsetTop < p.scrollTop + p.clientHeight && line.offsetTop + line.offsetHeight > p.scrollTop);
		const ids = [...p.querySelectorAll<HTMLElement>('[data-unread]')].filter(isSeen).map((line) => line.dataset.unread ?? '');
		setAtEnd(was.current.end < END_PX);
		setSeen((before) => (before.join() === ids.join() ? before : ids));
	};
	const toEnd = (): void => {
		pane.current?.scrollTo(0, pane.current.scrollHeight);
		was.current.top = pane.current?.scrollTop ?? 0;
	};
	/** A picture makes its line taller after the line was placed. Only scrolling up leaves the end. */
	const stayAtEnd = (): void => { if (was.current.end < END_PX && (pane.current?.scrollTop ?? 0) >= was.current.top) toEnd(); };
	useLayoutEffect(() => {
		const p = pane.current, first = letters[0]?.number ?? 0, start = p?.querySelector('.hit, .fresh');
		if (!p || !first) return;
		if (!was.current.first && start) start.scrollIntoView({ block: start.matches('.hit') ? 'center' : 'start' });
		else if (first !== was.current.first) p.scrollTop = p.scrollHeight - p.clientHeight - was.current.end;
		else if (was.current.end < END_PX) toEnd();
		was.current.first = first;
		scheduleRefresh();
	}, [letters]);
	useLayoutEffect(() => {
		const list = pane.current?.querySelector('ol'), observer = new ResizeObserver(stayAtEnd);
		if (list) observer.observe(list);
		return () => { observer.disconnect(); };
	}, [letters.length > 0]);
	return <div class="pane" ref={pane} tabIndex={0} role="log" onScroll={() => { stayAtEnd(); scheduleRefresh(); if ((pane.current?.scrollTop ?? 1) < 1) onTop(); }}>{children(seen, toEnd, isAtEnd)}</div>;
}

/** The header: the other side, and what happens to a message that is sent now. */
function Head({ id, messaging, status }: { id: Id; messaging: Messaging; status: Status }): JSX.Element {
	const w = useWords(), name = nameOf(id), m = status.members.find((x) => x.peer_id === id), group = messaging.groups.find((g) => g.id === id);
	if (group) {
		const others = group.members.filter((x) => x !== status.node.peer_id).map(nameOf).join(', ');
		return <><h1>{name}</h1><p class="lead">{w.talk.groupOf(others)} <a href={`#/group/${id}`}>{w.talk.change}</a></p></>;
	}
	if (isGroup(id)) return <><h1>{name}</h1><p class="lead">{w.talk.noGroup}</p></>;
	const contact = messaging.contacts.find((x) => x.peer_id === id);
	if (!m && contact) {
		const lead = contact.blocked ? w.talk.blocked : { connected: null, away: w.talk.contactAway, unknown: w.talk.contactUnknown }[contact.status];
		return <><h1>{w.talk.isContact(name)}</h1>{lead ? <p class="lead">{lead}</p> : null}</>;
	}
	if (!m && !messaging.isKnown) return <h1>{name}</h1>;
	if (!m) return <><h1>{status.members.length ? w.talk.isStranger(name) : w.talk.wasContact(name)}</h1><p class="lead">{w.talk.gone}</p></>;
	return (
		<>
			<h1>{m.state === 'self' ? w.isThis(name) : m.state === 'online' ? w.isUp(name) : m.drained_at ? w.isLetGo(name) : w.isAway(name)}</h1>
			{m.state === 'offline' ? <p class="lead">{w.talk.awayLead}</p> : null}
		</>
	);
}

/** `onChange` must drop the earlier pages, which a refresh does not reload. */
function DeleteConversation({ id, messaging, onChange }: { id: Id; messaging: Messaging; onChange: () => void }): JSX.Element {
	const w = useWords(), [step, setStep] = useState<'closed' | 'asking' | 'busy'>('closed'), [note, setNote] = useState('');
	const run = async (): Promise<void> => {
		setStep('busy');
		try {
			const { kept } = await messaging.wire.ask('msg.delete', { ...paramsFor(id), unread: true });
			if (kept) setNote(w.talk.keptMessages(kept));
			else navigate('#/messages');
			onChange();
		} catch (e) {
			setNote(faultText(w, e));
		}
		setStep('closed');
		messaging.refresh();
	};
	return step === 'closed' ? (
		<>
			<button type="button" class="small" onClick={() => { setNote(''); setStep('asking'); }}>{w.talk.deleteAll}</button>
			{note ? <p class="alert warning" role="alert">{note}</p> : null}
		</>
	) : (
		<div class="ask">
			<span>{w.talk.deleteAllQuestion}</span>
			<button type="button" class="go" disabled={step === 'busy'} onClick={() => { void run(); }}>{step === 'busy' ? w.ops.working : w.talk.deleteAllNow}</button>
			<button type="button" disabled={step === 'busy'} onClick={() => { setStep('closed'); }}>{w.ops.cancel}</button>
		</div>
	);
}

/** `at` is the number of a message that a search found, which must be visible. Without it and `opensAtEnd`, the
 * conversation opens at its first unread message. */
export function ConversationPage({ status, id, at, opensAtEnd }: { status: Status; id: Id; at: number; opensAtEnd: boolean }): JSX.Element {
	const w = useWords(), messaging = useMessaging(), isVisible = useVisible();
	const group = messaging?.groups.find((g) => g.id === id);
	const isOpen = !!group || status.members.some((x) => x.peer_id === id) || !!messaging?.contacts.some((x) => x.peer_id === id && !x.blocked);
	// A message to a group is stored once per recipient.
	const question = { ...PAGE, ...paramsFor(id), limit: Math.min(PAGE_MAX, 50 * Math.max(1, (group?.members.length ?? 2) - 1)) };
	const { data, refused } = usePolling('msg.list', 10_000, { ...question, ...(at ? { before: at + 1 + LATER_MAX, limit: PAGE_MAX } : {}) }, messaging?.turn);
	const [held, setHeld] = useState<Held | null>(null), isAsking = useRef(false), fresh = useRef(0), newest = useRef(data);
	useGroupChanges(messaging);
	const unread = held?.letters.filter(isUnread).length ?? 0;

	useEffect(() => {
		if (!data || !messaging) return;
		const show = (more?: MessagePage): void => {
			setHeld((was) => {
				if (was) return withNewest(was, newest.current ?? data);
				const page = withNewest({ letters: [], next: null }, data), next = more ? withEarlier(page, more) : page;
				fresh.current = at || opensAtEnd ? 0 : next.letters.find(isUnread)?.number ?? 0;
				return next;
			});
		};
		newest.current = data;
		learn(data.messages);
		// The conversation opens at its first unread message, which can be on an earlier page.
		if (held || at || opensAtEnd || data.next === null || !data.messages.slice(-1).some(isUnread)) show();
		else void messaging.wire.ask('msg.list', { ...question, before: data.next, limit: PAGE_MAX }).catch(() => undefined).then(show);
	}, [data]);
	useLayoutEffect(() => messaging?.watch((e) => { if (e) setHeld((was) => was && withEvent(was, e)); }), [messaging]);

	const earlier = (): void => {
		const before = held?.next ?? 0;
		if (!messaging || !before || isAsking.current) return;
		isAsking.current = true;
		void messaging.wire.ask('msg.list', { ...question, before }).then((page) => { setHeld((was) => (was?.next === before ? withEarlier(was, page) : was)); }, () => undefined)
			.finally(() => { isAsking.current = false; });
	};
	if (!messaging) return <></>;
	return (
		<div class="talk">
			<OtherConversations messaging={messaging} id={id} />
			<section>
				<div class="head">
					<div><Head id={id} messaging={messaging} status={status} /></div>
					{held?.letters.length ? <DeleteConversation id={id} messaging={messaging} onChange={() => { setHeld((was) => was && { letters: was.letters.slice(-1), next: null }); }} /> : null}
				</div>
				{held ? (
					<Pane letters={held.letters} onTop={earlier}>{(seen, toEnd, isAtEnd) => (
						<>
							{held.next === null ? null : <button type="button" class="small" onClick={earlier}>{w.talk.earlier}</button>}
							{held.letters.length ? <Lines letters={held.letters.map((m) => messaging.files.get(m.number) ?? m)} fresh={fresh.current} hit={at} status={status} /> : <p class="soft">{w.talk.empty}</p>}
							<MarkAsRead messaging={messaging} ids={isVisible ? seen : []} />
							{isVisible && isAtEnd && !at ? <MarkAsViewed messaging={messaging} files={messaging.listArrived(id)} /> : null}
							{isVisible && isAtEnd && !at && held.next ? <MarkEarlierAsRead messaging={messaging} id={id} before={held.next} /> : null}
							{at ? <a class="button small below" href={`#/talk/${id}/end`}>{w.talk.newest}</a>
								: unread > seen.length ? <button type="button" class="small below" onClick={toEnd}>{w.talk.isNew(unread - seen.length)}</button> : null}
						</>
					)}</Pane>
				) : <p class="lead">{refused ? faultText(w, refused) : w.loading}</p>}
				{at || !isOpen ? null : <Write key={id} id={id} messaging={messaging} />}
			</section>
		</div>
	);
}

/** Marks these visible messages as read, which also notifies their sender. */
function MarkAsRead({ messaging, ids }: { messaging: Messaging; ids: string[] }): null {
	useEffect(() => {
		if (ids.length) void messaging.wire.ask('msg.read', { ids }).then(() => { messaging.scheduleRefresh(); }, () => undefined);
	}, [ids.join()]);
	return null;
}

function MarkAsViewed({ messaging, files }: { messaging: Messaging; files: string[] }): null {
	useEffect(() => { if (files.length) messaging.markViewed(files); }, [files.join()]);
	return null;
}

/** Marks a page of the unread messages that are not loaded. The refresh lowers the count, which starts the next one. */
function MarkEarlierAsRead({ messaging, id, before }: { messaging: Messaging; id: Id; before: number }): JSX.Element {
	const count = messaging.talks.find((t) => sideOf(t) === id)?.unread ?? 0;
	const question = { ...paramsFor(id), talk: true, topic: '', unread: true, before, limit: PAGE_MAX, preview: 1 };
	const { data } = usePolling('msg.list', 10_000, count ? question : null, count);
	return <MarkAsRead messaging={messaging} ids={data?.messages.map((m) => m.id) ?? []} />;
}
