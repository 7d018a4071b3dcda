// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Message } from '../../src/rpc/answers';
import type { TransferState } from '../../src/rpc/rpc-types';
import { amount, around, deliveryStateOf, deliveryStatesOf, type Held, isSafeName, isTooLong, isWhole, linesOf, offerOf, plain, prose, splitLinks, withEarlier, withNewest, withEvent } from '../../src/model/conversation';

const T = Date.parse('2026-11-20T12:00:00Z'), ROOT = '0123456789abcdef'.repeat(4);
const letter = (number: number, more: Partial<Message> = {}): Message => ({
	id: `0197c5a4-6f21-7c3e-9b0a-5d1e8f3a${String(number).padStart(4, '0')}`, number, direction: 'out', peer_id: 'web2', state: 'delivered', topic: null, created_at: new Date(T + number * 1000).toISOString(),
	expires_at: new Date(T + 86_400_000).toISOString(), changed_at: new Date(T).toISOString(), size: 4, tries: 0, in_reply_to: null, reason: null, group: null, preview: 'text', ...more,
} as Message);
const file = (state: TransferState, more: Partial<Message> = {}): Message =>
	letter(1, { topic: 'p2pos.file', file: { name: 'a b.tar', size: 5_000_000, root: ROOT, state, there: 0, reason: null, kind: 'file', stored_as: null }, ...more });
const page = (from: number, to: number, next: number | null): { messages: Message[]; next: number | null } =>
	({ messages: Array.from({ length: from - to + 1 }, (_, i) => letter(from - i)), next });
const numbers = (held: Held): string => `${held.letters.map((m) => m.number).join(' ')} | ${held.next}`;
const none: Held = { letters: [], next: null };

test('control characters are escaped, and line breaks are kept', () => {
	assert.equal(plain('a\u202eb\u0007\r\n\tc <b>你好</b>'), 'a<202E>b<07>\n\tc <b>你好</b>');
	assert.deepEqual([plain, prose].map((show) => show('a\u200f\u202e')), ['a<200F><202E>', 'a\u200f<202E>']);
});

test('pages are joined, and a gap is never hidden', () => {
	let held = withNewest(none, page(50, 41, 41));
	held = withEarlier(held, page(40, 31, 31));
	assert.equal(numbers(held), '31 32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 | 31');
	assert.equal(numbers(withNewest(held, page(52, 43, 43))).slice(0, 5), '31 32');
	assert.equal(numbers(withNewest(held, page(70, 61, 61))), '61 62 63 64 65 66 67 68 69 70 | 61');
	assert.equal(numbers(withNewest(held, page(3, 1, null))), '1 2 3 | null');
	assert.equal(numbers(withEarlier(withNewest(none, page(5, 4, 4)), page(4, 2, null))), '2 3 4 5 | null');
});

test('an event updates only the sent message that it names', () => {
	const own = letter(1, { state: 'pending' }), same = letter(1, { number: 2, direction: 'in' });
	const held = withEvent({ letters: [own, same], next: null }, { type: 'msg.dead', id: own.id, reason: 'expired' });
	assert.deepEqual(held.letters.map((m) => [m.state, m.reason]), [['dead', 'expired'], ['delivered', null]]);
	assert.equal(withEvent(held, { type: 'msg.received', id: own.id }), held);
});

test('the reply that ends an offer is no line', () => {
	const offer = file('ended'), no = letter(2, { topic: 'p2pos.file', direction: 'in', in_reply_to: offer.id, preview: 'no room' });
	assert.deepEqual(offerOf(offer), { root: ROOT, size: 5_000_000, name: 'a b.tar' });
	assert.deepEqual([linesOf([offer, no]).length, linesOf([no]).length], [1, 0]);
	assert.equal(offerOf(letter(3, { topic: 'p2pos.file', preview: 'nonsense' })), null);
});

test('each message and file has a displayed state', () => {
	const fate = (m: Message, isReached = true): string => deliveryStateOf(m, isReached);
	assert.equal(fate(letter(1, { state: 'pending' })), 'goes');
	assert.equal(fate(letter(1, { state: 'pending' }), false), 'waits');
	assert.equal(fate(letter(1, { state: 'held' }), false), 'held');
	assert.equal(fate(file('waits', { state: 'pending' })), 'goes');
	assert.equal(fate(file('offered')), 'offered');
	assert.equal(fate(file('there', { state: 'read' })), 'there');
	assert.equal(fate(file('ended', { state: 'read' })), 'ended');
	assert.equal(fate(file('ended', { state: 'read', direction: 'in' })), 'ended');
	assert.equal(fate(file('moves', { direction: 'in' })), 'comes');
	assert.equal(fate(letter(1, { state: 'dead' })), 'dead');
});

test('a group message is shown once', () => {
	const ours = ['a', 'b', 'c'].map((peer_id, i) => letter(i, { id: `0197c5a4-6f21-7c3e-9b0a-5d1e8f3a2b0${i}`, group: 'g', peer_id, state: i ? 'delivered' : 'pending' }));
	const theirs = ['a', 'b'].map((peer_id, i) => letter(10 + i, { group: 'g', direction: 'in', peer_id }));
	const lines = linesOf([...ours, ...theirs]), [first] = lines;
	assert.deepEqual(lines.map((x) => [x.copies.length, x.turn]), [[3, true], [1, true], [1, true]]);
	assert.ok(first);
	assert.deepEqual(deliveryStatesOf(first, (m) => deliveryStateOf(m, false)).map(([fate, of]) => `${of.length} ${fate}`), ['2 delivered', '1 waits']);
});

test('the helper functions handle their edge cases', () => {
	assert.deepEqual(['a b', '.a', 'a/b', '', 'a\n', 'ä'.repeat(100), 'ä'.repeat(101)].map(isSafeName), [true, false, false, false, false, true, false]);
	assert.deepEqual([0, 999, 1000, 34_210_000, 8_589_934_592].map(amount), ['0 B', '999 B', '1.0 kB', '34.2 MB', '8.6 GB']);
	assert.deepEqual([isTooLong('"'.repeat(131_071)), isTooLong('"'.repeat(131_072))], [false, true]);
	assert.deepEqual([isWhole(letter(1, { size: 4 })), isWhole(letter(1, { size: 5 }))], [true, false]);
	assert.deepEqual(around('The backup is DONE now', 'done'), ['The backup is ', 'DONE', ' now']);
	assert.equal(around(`${'x'.repeat(100)}done`, 'done')[0], `… ${'x'.repeat(40)}`);
});

void test('only complete http and https addresses become links', () => {
	const cases = {
		'see https://a.example/x?y=1#z, or HTTP://[::1]:80.': ['https://a.example/x?y=1#z', 'HTTP://[::1]:80'],
		'(https://a.example/C_(language)).': ['https://a.example/C_(language)'],
		'请看https://a.example/海边。好吗': ['https://a.example/海边'],
		'<a href="http://a.example">': ['http://a.example'],
		'javascript:alert(1) data:text/html,x file:///etc www.a.example xhttp://a.example': [],
		'https://bank.example@evil.example http://... http://[': [],
		[`http://a.example/${'x'.repeat(2000)}`]: [],
	};
	for (const [text, links] of Object.entries(cases)) {
		assert.deepEqual(splitLinks(text, false).filter((_, i) => i % 2), links);
		assert.equal(splitLinks(text, false).join(''), text);
	}
	assert.deepEqual(splitLinks('http://a.example http://b.ex', true), ['', 'http://a.example', ' http://b.ex']);
	assert.equal(splitLinks('http://a.example '.repeat(201), false).length, 401);
});
