// SPDX-License-Identifier: Apache-2.0
/** The conversation model: pure functions that turn the node's messages and files into displayed lines. */
import type { Message, MessagePage, MessagingEvent } from '../rpc/answers';

export const FILE_TOPIC = 'p2pos.file';
export const PIECE_BYTES = 256 * 1024;
export const FILE_BYTES_MAX = 32768 * PIECE_BYTES;
const NAME_BYTES_MAX = 200; // of a file
const TEXT_BYTES_MAX = 256 * 1024; // of an escaped message; p2posctl web accepts requests of 320 KiB

const bytesOf = (text: string): number => new TextEncoder().encode(text).length;

/** Replaces control and bidirectional characters with their code points, as p2posctl does. */
export function plain(text: string): string {
	return text.replace(/\r\n/g, '\n').replace(/[\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g,
		(c) => `<${c.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}>`);
}

const LINK = /\bhttps?:\/\/[^\s<>"`\\\p{C}\u2018-\u201f\u2026\u3000-\u303f\uff00-\uff65]+/giu;
const LINK_LENGTH_MAX = 2000; // a longer address stays text
const LINKS_MAX = 200; // in one message; the rest stays text

/** Removes the punctuation of the surrounding sentence. A bracket stays if the address has opened it. */
function trimLink(link: string): string {
	const last = link.slice(-1), opening = { ')': '(', ']': '[' }[last];
	const isOutside = opening ? link.split(last).length > link.split(opening).length : ".,;:!?'*".includes(last);
	return isOutside ? trimLink(link.slice(0, -1)) : link;
}

/** A user name can pose as the host, as in https://bank.example@evil.example. */
function isSafeLink(link: string): boolean {
	try {
		const url = new URL(link);
		return !url.username && !url.password;
	} catch {
		return false;
	}
}

/** Splits a text so that the odd parts are its http and https links. With `isCut`, one at the end may be incomplete. */
export function splitLinks(text: string, isCut: boolean): string[] {
	const parts = [];
	let end = 0;
	for (const { 0: found, index } of [...text.matchAll(LINK)].slice(0, LINKS_MAX)) {
		if (found.length > LINK_LENGTH_MAX || (isCut && index + found.length === text.length)) continue;
		const link = trimLink(found);
		if (!isSafeLink(link)) continue;
		parts.push(text.slice(end, index), link);
		end = index + link.length;
	}
	return [...parts, text.slice(end)];
}

/** Like plain(), but keeps the directional marks, which text in Arabic or Hebrew needs and which cannot reverse letters. */
export const prose = (text: string): string => text.split(/([\u061c\u200e\u200f])/).map((part, i) => (i % 2 ? part : plain(part))).join('');

export const isTooLong = (text: string): boolean => bytesOf(JSON.stringify(text)) > TEXT_BYTES_MAX;
/** Whether the preview contains the whole message. */
export const isWhole = (m: Message): boolean => m.preview !== null && bytesOf(m.preview) >= m.size;
/** Checks a file name early. The node would refuse an invalid one only after the whole upload. */
export const isSafeName = (name: string): boolean => /^[^./\0-\x1f\x7f][^/\0-\x1f\x7f]*$/.test(name) && bytesOf(name) <= NAME_BYTES_MAX;

/** Formats a size like `p2posctl file list`, for example 34.2 MB. */
export function amount(bytes: number): string {
	const units = ['B', 'kB', 'MB', 'GB'];
	let n = bytes, i = 0;
	for (; n >= 1000 && i < 3; i++) n /= 1000;
	return `${i === 0 || n >= 100 ? n.toFixed(0) : n.toFixed(1)} ${units[i] ?? ''}`;
}

export interface Offer {
	root: string;
	size: number;
	name: string;
}

/** Returns the file that a message offers, if any. */
export function offerOf(m: Message): Offer | null {
	return m.file ? { root: m.file.root, size: m.file.size, name: plain(m.file.name).replaceAll('\n', '<0A>') } : null;
}

/** The loaded part of a conversation, oldest first. */
export interface Held {
	letters: Message[];
	/** The cursor for earlier messages, or null if there are none. */
	next: number | null;
}

/** Merges in the newest page. Older messages are dropped unless they overlap it, so that no gap is hidden. */
export function withNewest(held: Held, page: MessagePage): Held {
	const letters = [...page.messages].reverse(), first = letters[0], last = held.letters.at(-1);
	const before = page.next !== null && first && last && last.number >= first.number ? held.letters.filter((m) => m.number < first.number) : [];
	return { letters: [...before, ...letters], next: before.length ? held.next : page.next };
}

export function withEarlier(held: Held, page: MessagePage): Held {
	const first = held.letters[0]?.number ?? Infinity;
	return { letters: [...page.messages.filter((m) => m.number < first).reverse(), ...held.letters], next: page.next };
}

const STATES: Partial<Record<MessagingEvent['type'], Message['state']>> = { 'msg.delivered': 'delivered', 'msg.read': 'read', 'msg.dead': 'dead' };

/** Applies an event to the state of a sent message. */
export function withEvent(held: Held, e: MessagingEvent): Held {
	const state = STATES[e.type];
	if (!state || !held.letters.some((m) => m.id === e.id)) return held;
	return { ...held, letters: held.letters.map((m) => (m.id === e.id && m.direction === 'out' ? { ...m, state, reason: e.reason ?? null } : m)) };
}

export interface Line {
	letter: Message;
	/** For a message sent to a group, one copy per recipient. */
	copies: Message[];
	offer: Offer | null;
	/** Whether the day, or the sender, differs from that of the previous line. */
	day: boolean;
	turn: boolean;
}

const dayOf = (time: string): string => new Date(time).toDateString();

/** Builds the displayed lines. The reply that ends an offer is not one: the node reports it as the state of the file. */
export function linesOf(letters: Message[]): Line[] {
	const copies = new Map<string, Message[]>();
	for (const m of letters) {
		if (m.topic === FILE_TOPIC && m.in_reply_to) continue;
		const key = m.direction === 'in' ? String(m.number) : m.group ? m.id.slice(0, -2) : m.id; // the IDs of a group message differ in the last byte
		copies.set(key, [...(copies.get(key) ?? []), m]);
	}
	let above: Message | null = null;
	return [...copies.values()].flatMap((of) => {
		const [letter] = of;
		if (!letter) return [];
		const day = !above || dayOf(above.created_at) !== dayOf(letter.created_at);
		const turn = day || above?.direction !== letter.direction || (letter.direction === 'in' && above.peer_id !== letter.peer_id);
		above = letter;
		return { letter, copies: of, offer: offerOf(letter), day, turn };
	});
}

/** The displayed state of a message or file. `held`: a mailbox node stores it for the recipient. */
export type DeliveryState = 'waits' | 'held' | 'goes' | 'delivered' | 'read' | 'dead' | 'offered' | 'fetched' | 'there' | 'comes' | 'stalled' | 'asks' | 'here' | 'ended' | 'new' | 'seen';

const RECEIVED_FILES = { offered: 'asks', waits: 'comes', moves: 'comes', there: 'here', ended: 'ended' } as const;
const SENT_FILES = { offered: 'offered', waits: null, moves: 'fetched', there: 'there', ended: 'ended' } as const;

/** Chooses the label for the state that the node reports. */
export function deliveryStateOf(m: Message, isReached: boolean): DeliveryState {
	if (m.state === 'dead') return 'dead';
	if (m.file?.stalled) return 'stalled';
	const ofFile = m.file && (m.direction === 'in' ? RECEIVED_FILES : SENT_FILES)[m.file.state];
	if (ofFile) return ofFile;
	if (m.direction === 'in') return m.state === 'read' ? 'seen' : 'new';
	return m.state !== 'pending' ? m.state : isReached ? 'goes' : 'waits';
}

const DELIVERY_STATES: DeliveryState[] = ['read', 'there', 'delivered', 'fetched', 'offered', 'goes', 'held', 'waits', 'stalled', 'ended', 'dead'];

/** Groups the copies of a group message by state, best first. */
export function deliveryStatesOf(line: Line, stateOf: (m: Message) => DeliveryState): [DeliveryState, Message[]][] {
	const all = line.copies.map((letter) => [stateOf(letter), letter] as const);
	return DELIVERY_STATES.map((fate): [DeliveryState, Message[]] => [fate, all.filter(([of]) => of === fate).map(([, m]) => m)]).filter(([, of]) => of.length);
}

/** Finds `part` in `text`, and returns the context before it, the match, and the context after it. */
export function around(text: string, part: string): [string, string, string] {
	const at = text.toLowerCase().indexOf(part.toLowerCase());
	if (at < 0) return [text.slice(0, 160), '', ''];
	const from = at < 60 ? 0 : at - 40;
	return [(from ? '… ' : '') + text.slice(from, at), text.slice(at, at + part.length), text.slice(at + part.length, at + part.length + 120)];
}
