// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Event, Node } from '../../src/rpc/answers';
import { bands } from '../../src/model/bands';
import { matrix } from '../../src/model/links';
import { learn } from '../../src/model/names';
import { ms, parts } from '../../src/model/time';
import { named } from '../../src/model/daemon-text';

const T = Date.parse('2026-11-20T00:00:00Z');
const presence = (minute: number, peer_id: string, what: string): Event => ({ at: new Date(T + minute * 60_000).toISOString(), kind: 'presence', peer_id, what });
const node = (peer_id: string, events: Event[], more: Partial<Node> = {}): Node =>
	({ peer_id, error: null, uptime_s: 100_000, snapshot: null, clock_ahead_ms: 0, links: {}, events, ...more });
/** "10-20+" means online from minute 10 to minute 20, and "20-30-" offline from 20 to 30. */
const told = (nodes: Node[], of: string): string =>
	(bands(nodes, T, T + 60 * 60_000).get(of) ?? []).map((s) => `${(s.from - T) / 60_000}-${(s.to - T) / 60_000}${s.up ? '+' : '-'}`).join(' ');

test('a member is offline between its down and up events', () => {
	assert.equal(told([node('a', [presence(10, 'b', 'down'), presence(20, 'b', 'up')])], 'b'), '0-10+ 10-20- 20-60+');
});

test('a member that any node sees is online', () => {
	const cutOff = node('a', [presence(10, 'b', 'down'), presence(30, 'b', 'up')]);
	assert.equal(told([cutOff, node('c', [], { links: { b: 1 } })], 'b'), '0-60+');
	assert.equal(told([cutOff, node('c', [presence(20, 'b', 'down'), presence(25, 'b', 'up')])], 'b'), '0-20+ 20-25- 25-60+');
});

test('a running member that no node reached is offline', () => {
	assert.equal(told([node('a', [presence(10, 'b', 'down'), presence(20, 'b', 'up')]), node('b', [])], 'b'), '0-10+ 10-20- 20-60+');
	assert.equal(told([node('b', [])], 'b'), '0-60+');
});

test('the state is unknown before a member was first seen and while no node ran', () => {
	assert.equal(told([node('a', [presence(10, 'b', 'up')])], 'b'), '10-60+');
	assert.equal(told([node('a', [presence(5, 'a', 'started'), presence(6, 'b', 'up'), presence(7, 'b', 'down')], { uptime_s: 55 * 60 })], 'b'), '6-7+ 7-60-');
	const restarted = node('a', [presence(5, 'b', 'up'), presence(10, 'a', 'stopped'), presence(20, 'a', 'started'), presence(21, 'b', 'up')], { uptime_s: 40 * 60 });
	assert.equal(told([restarted], 'b'), '5-10+ 21-60+');
	assert.equal(told([restarted], 'a'), '0-10+ 10-20- 20-60+');
});

test('all members are offline during a total power cut', () => {
	const cut = (id: string, other: string): Node =>
		node(id, [presence(1, id, 'started'), presence(1, other, 'up'), { ...presence(20, id, 'started'), down_ms: 600_000 }, presence(20, other, 'up')]);
	assert.equal(told([cut('a', 'b'), cut('b', 'a')], 'a'), '1-10+ 10-20- 20-60+');
});

test('clock offsets are corrected, and unresponsive members are ignored', () => {
	assert.equal(told([node('a', [presence(10, 'b', 'up')], { clock_ahead_ms: 300_000 })], 'b'), '5-60+');
	assert.equal(told([node('b', [], { error: 'not_connected', uptime_s: null })], 'b'), '');
});

test('the matrix has a row per responding member and a column per member', () => {
	const m = matrix([node('a', [], { links: { b: 0.2 } }), node('b', [], { links: { a: null } }), node('c', [], { links: null })], ['a', 'b', 'c'], 9);
	assert.deepEqual(m, { columns: ['a', 'b', 'c'], rows: [{ id: 'a', cells: [null, 0.2, false] }, { id: 'b', cells: [true, null, false] }], left: 0 });
});

test('of many servers only those with a missing connection are drawn', () => {
	const ids = Array.from({ length: 50 }, (_, i) => `n${i}`);
	const all = (without?: string): Record<string, number> => Object.fromEntries(ids.filter((id) => id !== without).map((id) => [id, 1]));
	const whole = ids.map((id) => node(id, [], { links: all() }));
	assert.deepEqual(matrix(whole, ids, 32), { columns: [], rows: [], left: 50 });
	whole[9] = node('n9', [], { error: 'not_connected', links: null });
	assert.deepEqual(matrix(whole, ids, 32).columns, []);
	whole[3] = node('n3', [], { links: all('n7') });
	assert.deepEqual(matrix(whole, ids, 32).columns, ['n3', 'n7']);
});

test('durations are rounded to at most two units', () => {
	const say = (s: number): string => parts(s * 1000).map((p) => p.join(' ')).join(' ');
	assert.deepEqual([0, 59, 60, 179, 3600, 7800, 86400, 90000, 86460].map(say), ['0 s', '59 s', '1 min', '2 min', '1 h', '2 h 10 min', '1 d', '1 d 1 h', '1 d']);
	assert.deepEqual([0.213, 8.14, 36.7, 171.4].map(ms), ['0.21', '8.1', '37', '171']);
});

test('a peer ID is replaced by its name, without repeating it', () => {
	const id = '12D3KooWCs3fgeX2Bv8V7x7yQJq3J1gkZixxUBfZc16v6TRPkUg1';
	assert.equal(named(id), '12D3KooWCs3f..6TRPkUg1');
	learn([{ peer_id: id, name: 'nyc1-a' }]);
	assert.equal(named(`${id} is offline`), 'nyc1-a is offline');
	assert.equal(named(`at nyc1-a (${id}): gone`), 'at nyc1-a: gone');
});
