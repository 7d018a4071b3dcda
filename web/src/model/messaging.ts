// SPDX-License-Identifier: Apache-2.0
/** Tracks the node's message and file events while the page is open, and uploads files to the node. */
import { useContext, useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { Answers, Contact, Group, Id, Message, MessagingEvent, Conversation } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';
import { type Backend, Refused } from '../rpc/backend';
import { learn } from './names';
import { FILE_TOPIC, PIECE_BYTES } from './conversation';

const REST_MS = 250; // the minimum time between two refreshes
const COST_SHARE = 10; // pause for this many times the response time, to limit the load on the node
const PIECES_MAX = 3; // concurrent pieces of an upload; a browser opens six connections per host
const RETRY_MS = 2000; // the retry delay after a failed request
const POLL_MS = 15_000; // the refresh interval without events
const GROUPS_MS = 2000; // the polling interval for groups
const RECENT_MS = 2000; // a transfer counts as active for this long after its last progress event

/** The requests that only `p2posctl web` provides. */
export interface Wire extends Pick<Backend, 'ask'> {
	/** Waits for events after number `last`. The first call, with null, returns immediately. */
	news(last: number | null): Promise<{ last: number; events: MessagingEvent[] }>;
	piece(which: string, bytes: Blob): Promise<void>;
	/** Returns a link to the file of that offer, valid for a minute, and whether its content is a raster image. */
	link(offer: number): Promise<{ path: string; image: boolean }>;
}

/** A file that the browser is uploading to the node. */
export interface Upload {
	file: File;
	/** A peer ID or a group ID. */
	to: Id;
	done: number;
	/** The error that stopped the upload. */
	fault: Refused | null;
	/** The recipients that did not get a file that the others got. */
	leftOut: Answers['file.send']['failed'];
}

/** Only group IDs contain a hyphen. The control socket expects them with the prefix %. */
export const isGroup = (id: Id): boolean => id.includes('-');
export const selectorFor = (id: Id): string => (isGroup(id) ? `%${id}` : id);
/** Returns the other side of a conversation: a server or a group. */
export const sideOf = (t: Pick<Conversation, 'group' | 'peer_id'>): Id => t.group ?? t.peer_id;

/** Messages with a topic are for programs, except for file offers and reports of a stalled file. Events about sent messages have no topic. */
const isForPeople = (e: MessagingEvent): boolean => e.type !== 'file.progress' && (!e.topic || e.topic === FILE_TOPIC || e.topic === 'p2pos.outcome');

type Watcher = (news: MessagingEvent | null) => void;

export class Messaging {
	talks: Conversation[] = [];
	groups: Group[] = [];
	contacts: Contact[] = [];
	/** The file offers that wait to be accepted on this node, by message ID. */
	asking = new Map<string, Answers['file.list']['messages'][number]>();
	/** The newest files, by number. They also update the earlier pages of a conversation, which are loaded only once. */
	files = new Map<number, Message>();
	/** The text in the message field of each conversation. */
	readonly drafts = new Map<Id, string>();
	/** The texts that the node has not stored yet, oldest first. */
	readonly outbox = new Map<Id, string[]>();
	/** The error of the last refresh, if it failed. */
	refused: Refused | null = null;
	/** The first refresh has finished. */
	isKnown = false;
	/** Incremented on each refresh, which makes the pages request their messages again. */
	turn = 0;
	uploads: Upload[] = [];
	readonly #progress = new Map<string, { bytes: number; at: number; nodeTime: number }>();
	readonly #watchers = new Set<Watcher>();
	readonly #arrived = new Set<string>(); // the IDs of the files that were received, and not viewed yet
	#shownTurn = 0;
	#timer = 0;
	#rest = REST_MS;
	#isDirty = false; // something has changed since the last refresh began
	#isSending = false;

	constructor(readonly wire: Wire) {
		void this.#listen();
		window.addEventListener('beforeunload', (e) => {
			if (this.uploads.some((u) => !u.fault) || this.outbox.size || [...this.drafts.values()].some((text) => text.trim())) e.preventDefault();
		});
	}

	/** The unread messages of a conversation, and its files that have arrived while the page was open. */
	countNew(talk: Conversation): number {
		return talk.unread + this.listArrived(sideOf(talk)).length;
	}

	listArrived(side: Id): string[] {
		return this.#arrived.size ? [...this.files.values()].filter((m) => m.direction === 'in' && this.#arrived.has(m.id) && sideOf(m) === side).map((m) => m.id) : [];
	}

	markViewed(files: string[]): void {
		for (const id of files) this.#arrived.delete(id);
		this.#notify(null);
	}

	/** Sends the draft after the earlier texts to `to`. If one fails, it returns to the draft with those behind it.
	 * `onResult` gets the outcome of each. */
	async sendDraft(to: Id, onResult: (leftOut: Upload['leftOut'], fault?: unknown) => void): Promise<void> {
		const queue = this.outbox.get(to) ?? [];
		this.outbox.set(to, queue);
		queue.push(this.drafts.get(to) ?? '');
		this.drafts.delete(to);
		this.#notify(null);
		if (queue.length > 1) return;
		try {
			for (let body; (body = queue[0]) !== undefined; queue.shift()) {
				const { failed } = await this.wire.ask('msg.send', { to: [selectorFor(to)], body, receipt: true });
				onResult(failed);
				this.refresh();
			}
		} catch (e) {
			this.drafts.set(to, [...queue, this.drafts.get(to)].filter(Boolean).join('\n'));
			onResult([], e);
		}
		this.outbox.delete(to);
		this.#notify(null);
	}

	/** Calls `watcher` with each event, and with null when any other state changes. Returns a function that
	 * unsubscribes. */
	watch(watcher: Watcher): () => void {
		this.#watchers.add(watcher);
		return () => { this.#watchers.delete(watcher); };
	}

	/** Returns the bytes of a file that have been transferred. Returns null if no progress was seen, or, with
	 * `isLately`, none recently. */
	bytes(direction: 'in' | 'out', peer: Id, root: string, isLately: boolean): number | null {
		const coming = this.#progress.get(`${direction} ${peer} ${root}`);
		return coming && (!isLately || Date.now() - coming.at < RECENT_MS) ? coming.bytes : null;
	}

	/** Refreshes immediately, after the user has changed something. */
	refresh(): void {
		void this.#reload();
	}

	/** Schedules a rate-limited refresh. */
	scheduleRefresh(): void {
		this.#isDirty = true;
		if (this.#timer) return;
		this.#timer = window.setTimeout(() => {
			const began = Date.now();
			void this.#reload().then(() => {
				this.#timer = 0;
				this.#rest = Math.min(Math.max(REST_MS, (Date.now() - began) * COST_SHARE), RETRY_MS);
				if (this.#isDirty) this.scheduleRefresh();
			});
			this.#isDirty = false;
		}, this.#rest);
	}

	send(files: Iterable<File>, to: Id): void {
		this.uploads = [...this.uploads, ...[...files].map((file) => ({ file, to, done: 0, fault: null, leftOut: [] }))];
		this.#notify(null);
		void this.#sendAll();
	}

	/** Cancels an upload, or dismisses one that has failed. */
	forget(upload: Upload): void {
		this.uploads = this.uploads.filter((u) => u !== upload);
		this.#notify(null);
	}

	#notify(news: MessagingEvent | null): void {
		for (const watcher of [...this.#watchers]) watcher(news);
	}

	async #reload(): Promise<void> {
		const turn = ++this.turn;
		this.#notify(null);
		try {
			const talks: Conversation[] = [];
			for (let before: number | null = 0; before !== null; ) {
				const page: { talks: Conversation[]; next: number | null } = await this.wire.ask('msg.talks', { before });
				talks.push(...page.talks);
				before = page.next;
			}
			const { groups } = await this.wire.ask('group.list'), { contacts } = await this.wire.ask('contact.list');
			const { messages: files } = await this.wire.ask('file.list');
			if (turn < this.#shownTurn) return; // a later refresh has overtaken this one
			this.#shownTurn = turn;
			this.groups = groups;
			this.contacts = contacts;
			this.files = new Map(files.map((m) => [m.number, m]));
			this.#dropFinishedProgress(files);
			this.asking = new Map(files.filter((m) => m.direction === 'in' && m.file.state === 'offered').map((m) => [m.id, m]));
			this.talks = talks;
			this.refused = null;
			learn(talks.map((t) => ({ peer_id: sideOf(t), name: t.former_name ? `%${t.former_name}` : null })));
			learn(talks.map((t) => t.last));
			learn(groups.flatMap((g) => g.members.map((peer_id, i) => ({ peer_id, name: g.members_names?.[i] ?? null }))));
			learn(this.contacts);
			learn(this.groups.map((g) => ({ peer_id: g.id, name: `%${g.name}` })));
		} catch (e) {
			this.refused = e instanceof Refused ? e : new Refused('unknown', String(e));
		}
		this.isKnown = true;
		this.#notify(null);
	}

	/** Progress events name a file by its hash, so those of a finished offer would count for the next offer of that file. */
	#dropFinishedProgress(files: Answers['file.list']['messages']): void {
		for (const m of files.filter((x) => x.file.state === 'there' || x.file.state === 'ended')) {
			const key = `${m.direction} ${m.peer_id} ${m.file.root}`;
			if ((this.#progress.get(key)?.nodeTime ?? Infinity) <= Date.parse(m.changed_at) + RECENT_MS) this.#progress.delete(key);
		}
	}

	async #listen(): Promise<never> {
		let last: number | null = null, looked = 0;
		for (;;) {
			try {
				const { last: now, events }: Awaited<ReturnType<Wire['news']>> = await this.wire.news(last);
				for (const e of events) this.#onEvent(e);
				if (last === null || Date.now() - looked > POLL_MS || events.some(isForPeople)) {
					looked = Date.now();
					this.scheduleRefresh();
				}
				last = now;
			} catch {
				await new Promise((resolve) => { setTimeout(resolve, RETRY_MS); });
			}
		}
	}

	#onEvent(e: MessagingEvent): void {
		if (e.type === 'file.progress') this.#progress.set(`${e.direction ?? ''} ${e.peer_id ?? ''} ${e.root ?? ''}`, { bytes: e.bytes ?? 0, at: Date.now(), nodeTime: Date.parse(e.time ?? '') });
		if (e.type === 'file.done' && e.id && !e.reason) this.#arrived.add(e.id);
		this.#notify(e);
	}

	/** Uploads one file at a time, because `p2posctl web` keeps only one open. */
	async #sendAll(): Promise<void> {
		if (this.#isSending) return;
		this.#isSending = true;
		for (let u; (u = this.uploads.find((x) => !x.fault)); ) {
			try {
				await this.#sendOne(u);
				await this.#reload();
				this.forget(u); // from here on, its message shows the progress
			} catch (e) {
				u.fault = e instanceof Refused ? e : new Refused('unknown', String(e));
			}
			this.scheduleRefresh();
			this.#notify(null);
		}
		this.#isSending = false;
	}

	async #sendOne(u: Upload): Promise<void> {
		const { upload } = await this.wire.ask('file.new', { size: u.file.size });
		let next = 0, told = 0;
		const bring = async (): Promise<void> => {
			for (let i; (i = next++) * PIECE_BYTES < u.file.size && this.uploads.includes(u); ) {
				const piece = u.file.slice(i * PIECE_BYTES, (i + 1) * PIECE_BYTES);
				await this.wire.piece(`${upload}/${i}`, piece);
				u.done += piece.size;
				if (Date.now() - told < REST_MS) continue;
				told = Date.now();
				this.#notify(null);
			}
		};
		await Promise.all(Array.from({ length: PIECES_MAX }, bring));
		if (!this.uploads.includes(u)) return; // cancelled; `p2posctl web` discards the partial file after a while
		const { failed } = await this.wire.ask('file.send', { upload, name: u.file.name, to: [selectorFor(u.to)] });
		u.leftOut = failed;
		if (failed[0]) throw new Refused(failed[0].reason, failed[0].reason);
	}
}

/** Returns null if the backend does not support messages. Renders the component again after each change. */
export function useMessaging(): Messaging | null {
	const messaging = useContext(BackendContext)?.messaging ?? null;
	const [, redraw] = useState(0);
	useLayoutEffect(() => messaging?.watch(() => { redraw((n) => n + 1); }), [messaging]);
	return messaging;
}

/** Refreshes when a page opens, and when a group changes, which produces no event. */
export function useGroupChanges(messaging: Messaging | null): void {
	const groups = usePolling('group.list', GROUPS_MS).data?.groups.map((g) => `${g.id} ${g.number}`).join();
	useEffect(() => { messaging?.scheduleRefresh(); }, [messaging, groups]);
}
