// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Candidate, Event, Lease, Member, Plan, Service, Status } from '../../src/rpc/answers';
import { updateServers } from '../../src/rpc/known-servers';
import { chooseTicks, DAY, extendSpans, findAxisStart } from '../../src/model/bands';
import { hasPlaceholder, quote } from '../../src/model/commands';
import { sentence } from '../../src/model/daemon-text';
import { keepsQuorum } from '../../src/model/draft';
import { chooseRecent, getSentence, mergeEvents } from '../../src/model/events';
import { listLeases } from '../../src/model/health';
import { learn } from '../../src/model/names';
import { listFlaws, listProofNotes } from '../../src/model/proofs';
import { describeForecast, listRisks } from '../../src/model/risks';
import { filterServers, sortServers } from '../../src/model/servers';
import { describeReason, describeVerdict } from '../../src/model/verdict';
import { languages } from '../../src/i18n/words';

const { en, zh } = languages;
assert(en && zh);

const member = (name: string, more: Partial<Member> = {}): Member => ({ peer_id: name, name, state: 'online', voting: true, tags: {}, drained_at: null, last_seen_at: null, ...more } as Member);
const status = (online: number, more: object = {}): Status =>
	({ node: { state: online > 1 ? 'healthy' : 'degraded' }, cluster: { members: 3, online, quorum: 2, voters: 3, voters_online: online }, members: [], alerts: [], problems: [], forecast: { must_not_fail: [] }, ...more } as unknown as Status);
const service = (name: string, more: Partial<Service> = {}): Service =>
	({ service: name, state: 'running', level: 'ok', holder: 'a', standbys: 1, candidates: [{ peer_id: 'b', online: true, state: 'standby' }], ...more } as Service);

test('the level, text and tolerance are those of the daemon, also for an unknown code', () => {
	const verdict = { level: 'critical', code: 'on_fire', subject: 'db', count: 2, tolerates: 0, text: 'service db is on fire', tolerance_text: 'tolerates no more failures' };
	assert.deepEqual(describeVerdict(en, status(3, { verdict })), { level: 'critical', label: 'Critical.', text: 'Service db is on fire.', tolerance: 'Tolerates no more failures.' });
	assert.deepEqual(describeVerdict(zh, status(3, { verdict })), { level: 'critical', label: '故障。', text: 'Service db is on fire.', tolerance: '不能再容忍故障。' });
	assert.equal(describeVerdict(zh, status(3, { verdict: { ...verdict, code: 'service_failing' } })).text, '服务 db 等 2 个出现故障。');
});

test('the servers that must not fail are grouped and bounded, and unknown is not called unsafe', () => {
	const server = (name: string, reason: string): object => ({ peer_id: name, name, reason, service: 'db', text: reason });
	const servers = [server('u', 'unknown_path'), ...Array.from({ length: 200 }, (_, i) => server(`n${200 - i}`, i < 2 ? 'on_fire' : 'no_standby'))];
	const of = (list: object[]): Status => status(3, { forecast: { must_not_fail: list } });
	assert.deepEqual(describeForecast(en, of(servers)), ['n1, n2, n3 and 195 more must not fail: no_standby.', 'n199 and n200 must not fail: on_fire.', 'Unknown whether u may fail: unknown_path.']);
	assert(describeForecast(zh, of(servers)).includes('n199、n200 不能故障：on_fire。'));
	assert.deepEqual(describeForecast(en, of([...servers, server('c', 'cut_off')])).slice(3), ['1 more server is not safe to lose.']);
	assert.deepEqual(describeForecast(en, status(3)), []);
});

test('each problem is listed once, notes apart, also without a translation', () => {
	const steps = [{ text: 'repair it', command: null }];
	const problem = (code: string, level: string, text: string): object => ({ code, level, text, subject: 'db', remedy: 'repair it', steps, in_verdict: text === 'stated', repeats_remedy: text !== 'stated' });
	const s = status(3, { problems: [problem('no_holder', 'critical', 'stated'), problem('no_standby', 'warning', 'first'), problem('on_fire', 'warning', 'second'), problem('no_tolerance', 'warning', 'no spare'), problem('smoke', 'note', 'third')] });
	assert.deepEqual(listRisks(en, s), { problems: [{ text: 'First.' }, { text: 'Second.' }], notes: [{ text: 'Third.' }], steps });
	assert.deepEqual(listRisks(zh, s).problems.slice(1), [{ text: '服务 db 没有就绪的备用服务器。', detail: 'First.' }, { text: 'Second.' }]);
});

test('problems with the same words are all listed, and a translation keeps the facts', () => {
	const problems = ['a1', 'b1', 'b1'].map((name) => ({ code: 'voter_unusable', level: 'warning', subject: name, text: `${name} has a full disk` }));
	const facts = ['a1 has a full disk.', 'b1 has a full disk.', 'b1 has a full disk.'];
	assert.deepEqual(listRisks(en, status(3, { problems })).problems.map((x) => x.text), facts);
	assert.deepEqual(listRisks(zh, status(3, { problems })).problems.map((x) => x.detail), facts);
});

test('the translated tolerance tells the quorum from a service', () => {
	const verdict = { level: 'warning', code: 'no_standby', tolerates: 0, text: 'x', tolerance_text: 'x' };
	const describe = (serves: boolean, spare: number): string =>
		describeVerdict(zh, status(3, { verdict, forecast: { serves, quorum_tolerates: spare, must_not_fail: [{ reason: 'no_standby', service: 'db' }] } })).tolerance;
	assert.deepEqual([describe(true, 1), describe(false, 1), describe(true, 0)], ['法定人数还可容忍 1 个故障，但服务 db 不能容忍故障。', '法定人数还可容忍 1 个故障。', '不能再容忍故障。']);
});

test('what a new server learns late is not a new event', () => {
	const at = (second: number, what: string, peer_id: string, token = 7): Event => ({ at: new Date(second * 1000).toISOString(), kind: 'presence', what, peer_id, subject: 'db', token });
	const merged = mergeEvents([
		{ peer_id: 'a', clock_ahead_ms: 0, events: [at(100, 'service_restarted', 'a'), at(900, 'service_restarted', 'a', 8)] },
		{ peer_id: 'b', clock_ahead_ms: 0, events: [at(500, 'service_restarted', 'a')] },
		{ peer_id: 'c', clock_ahead_ms: 0, events: [at(600, 'started', 'c'), at(601, 'service_paused', 'a'), at(604, 'service_no_holder', 'a'), at(605, 'service_stopped', 'c')] },
	], []);
	assert.deepEqual(merged.map((e) => `${e.time / 1000} ${e.what ?? ''}`), ['100 service_restarted', '600 started', '605 service_stopped', '900 service_restarted']);
});

test('a member keeps its address while it is offline or active, and loses it when it is removed', () => {
	const at = (n: number): string => `/ip4/192.0.2.${n}/tcp/4100`;
	const known = updateServers([], [member('a', { state: 'self' }), member('b', { address: at(2) }), member('c', { address: at(3) })], 'a', `${at(1)}/ws`);
	const next = updateServers(known, [member('a', { state: 'offline', address: null }), member('b', { state: 'self' })], 'b', `${at(2)}/ws/p2p/b`);
	assert.deepEqual(next, [{ id: 'b', address: `${at(2)}/ws/p2p/b`, isOnline: true }, { id: 'a', address: `${at(1)}/ws/p2p/a`, isOnline: false }]);
});

test('a failed proof is one warning, and the other results are notes', () => {
	const at = new Date(0).toISOString();
	const c = { failed_start: { at, reason: 'exit 1' }, unreachable: 'port 80', proofs: [
		{ kind: 'start', result: 'failed', at, reason: 'exit 1' }, { kind: 'standby_port', result: 'failed', address: 'fd00::1', port: 80, at, reason: 'no reply' },
		{ kind: 'hook', result: 'failed' }, { kind: 'validation', result: 'proven', at }, { kind: 'route', result: 'unknown', address: '192.0.2.1' }, { kind: 'service_port', result: 'untested', port: 443 },
	] } as unknown as Candidate;
	assert.deepEqual(listFlaws(en, c, 5000).map((x) => `${x.label}: ${x.reason}`),
		['Start failed 5 s ago: exit 1', 'May be unreachable for clients: standby port [fd00::1]:80 failed 5 s ago: no reply', 'Needs attention: hook failed']);
	assert.deepEqual(listProofNotes(en, c), ['Proven: validation', 'Unknown: route 192.0.2.1', 'Untested: holder port 443']);
	assert.deepEqual(listProofNotes(zh, c), ['已验证：配置校验', '结果不明：路由 192.0.2.1', '未测试：持有者端口 443']);
	assert.deepEqual(listFlaws(en, { unreachable: 'port 80' } as Candidate, 0), [{ label: 'May be unreachable for clients', reason: 'port 80' }]);
});

test('the daemon decides whether a change keeps quorum, whatever the counts are', () => {
	const plan = (state: string, ...types: string[]): Plan => ({ state_after: state, online: { after: 2 }, quorum: { after: 2 }, warnings: types.map((type) => ({ type })) } as unknown as Plan);
	assert.deepEqual([plan('healthy'), plan('degraded'), plan('unconfigured'), plan('unconfigured', 'would_lock_out_quorum')].map(keepsQuorum), [true, false, true, false]);
});

test('an outdated server does not ask for more online members', () => {
	const verdict = { level: 'critical', code: 'no_quorum', tolerates: 0, text: 'x', tolerance_text: '1 more server must come online' };
	const all = status(3, { verdict, node: { state: 'degraded', state_reason: 'membership_outdated' } });
	const few = status(1, { verdict, alerts: [{ type: 'membership_outdated' }] });
	for (const w of [en, zh]) {
		for (const v of [all, few].map((s) => describeVerdict(w, s))) assert.deepEqual([v.level, v.label, v.tolerance], ['critical', w.ops.outdated, w.ops.outdatedLead]);
		assert.match(describeVerdict(w, status(1, { verdict })).tolerance, /1/);
	}
});

test('a daemon without a verdict is never shown as healthy', () => {
	assert.deepEqual([3, 1].map((online) => describeVerdict(en, status(online))).map((v) => [v.level, v.label, v.tolerance]), [['none', 'Too old.', ''], ['none', 'Too old.', '']]);
});

test('a reason that has no translation stays in English', () => {
	const describe = (more: Partial<Service>): string[] => [en, zh].map((w) => describeReason(w, status(3), service('db', { reason: 'x', ...more })));
	assert.deepEqual([describe({ paused: true }), describe({})], [['x', '已暂停'], ['x', 'x']]);
});

test('a sentence keeps the case of a name, and adds nothing to a command', () => {
	learn([{ peer_id: 'id', name: 'alpha' }]);
	assert.deepEqual(['the lease is free', 'alpha is down', 'p2posd is stopping', 'run: p2posctl status'].map(sentence), ['The lease is free.', 'alpha is down.', 'p2posd is stopping.', 'Run: p2posctl status']);
});

test('the first start after all servers have crashed ends a total outage', () => {
	const own = (peer_id: string, what: string, time: number): Event => ({ at: new Date(time).toISOString(), kind: 'presence', peer_id, what });
	const nodes = ['a', 'b'].map((id, i) => ({ peer_id: id, clock_ahead_ms: 0, events: [{ ...own(id, 'started', 9001 + i), down_ms: 9001 }] }));
	assert.deepEqual([3, 4].map((members) => mergeEvents(nodes, [], members).flatMap((e) => e.outage ?? [])), [[{ servers: 2, ms: 9000 }], []]);
});

test('leases without a holder come first, and those of services are left out', () => {
	const lease = (name: string, holder: string | null, last_holder: string | null = null): Lease => ({ lease: name, holder, last_holder, since: null, token: 1, waiting: [] } as unknown as Lease);
	const blocked = status(3, { lease_status: { without_holder: [{ lease: 'report', reason_code: 'disk' }] } });
	assert.deepEqual(listLeases([lease('audit', 'a'), lease('backup', null, 'a'), lease('db', 'a')], [service('db')], blocked).map((l) => [l.name, l.vacancy]),
		[['backup', 'expired'], ['report', 'disk'], ['audit', null]]);
});

test('servers are sorted by problem and then naturally, and match all words and tags', () => {
	const all = [member('web10', { tags: { role: 'db' } }), member('web2'), member('web30', { drained_at: 'x' }), member('web40', { state: 'offline', tags: { role: 'db' } })];
	assert.deepEqual(sortServers(all).map((m) => m.name), ['web40', 'web30', 'web2', 'web10']);
	assert.deepEqual(filterServers(all, 'WEB 1', ['role=db']).map((m) => m.name), ['web10']);
});

test('an event that several servers recorded appears once, and a repeated one twice', () => {
	const at = (second: number, what: string, peer_id: string, more: Partial<Event> = {}): Event => ({ at: new Date(second * 1000).toISOString(), kind: 'presence', what, peer_id, ...more });
	const moved = { subject: 'backup', token: 2, previous: 'c' };
	const merged = mergeEvents([
		{ peer_id: 'a', clock_ahead_ms: 0, events: [at(100, 'down', 'c'), at(101, 'lease_taken', 'a', { reason: 'backup' }), at(101, 'lease_moved', 'a', moved), at(111, 'up', 'c'), at(120, 'down', 'c')] },
		{ peer_id: 'b', clock_ahead_ms: 500_000, events: [at(601, 'down', 'c'), at(602, 'lease_moved', 'a', moved)] },
		{ peer_id: 'c', clock_ahead_ms: 0, events: [at(110, 'started', 'c'), at(111, 'up', 'a')] },
	], []);
	assert.deepEqual(merged.map((e) => `${e.time / 1000} ${e.what ?? ''} ${e.by.join('')}`), ['100 down ab', '101 lease_moved ab', '110 started ca', '120 down a']);
});

test('a clean restart reads the same whichever server records it first', () => {
	const at = (ms: number, what: string): Event => ({ at: new Date(ms).toISOString(), kind: 'presence', what, peer_id: 'b' });
	for (const lead of [-5, 5]) {
		const merged = mergeEvents([
			{ peer_id: 'a', clock_ahead_ms: 0, events: [at(1000 + lead, 'down'), at(3000 + lead, 'up')] },
			{ peer_id: 'b', clock_ahead_ms: 0, events: [at(1000, 'stopped'), at(3000, 'started')] },
		], []);
		assert.deepEqual(merged.map((e) => e.what), ['stopped', 'started']);
	}
});

test('an event shows the sentence of the daemon, or else its codes', () => {
	const event = { at: '', kind: 'presence' as const, what: 'service_paused', subject: 'db', peer_id: 'a', time: 0, by: ['a'] };
	assert.equal(getSentence({ ...event, sentence: 'db was paused' }), 'db was paused');
	assert.equal(getSentence(event), 'a: service_paused (db)');
	assert.equal(getSentence({ at: '', kind: 'state', to: 'degraded', time: 0, by: ['b'] }), 'b: state degraded');
});

test('routine events fill the free lines and a quarter of all, and push out nothing else', () => {
	const choose = (letters: string): string => chooseRecent(letters.split('').map((letter) => ({ letter, routine: letter === '.' })), 8).map((e) => e.letter).join('');
	assert.deepEqual(['..........AB', '....ABCDEFGHI', 'ABCDEFGHI', 'A.B'].map(choose), ['......AB', '..ABCDEF', 'ABCDEFGH', 'A.B']);
});

test('the axis fits the data, and a band ends with the current status', () => {
	const now = 2 * DAY, since = (ms: number): number => now - findAxisStart([[], [{ from: now - ms, to: now, up: true }]], now);
	assert.deepEqual([5000, 600_000, 2 * DAY].map(since), [60_000, 600_000, DAY]);
	assert.deepEqual(chooseTicks(17 * 60_000).map((ms) => ms / 60_000), [0, 5, 10, 15]);
	assert.deepEqual(extendSpans(member('a', { state: 'offline' }), [{ from: 0, to: 5, up: true }], 9), [{ from: 0, to: 5, up: true }, { from: 5, to: 9, up: false }]);
});

test('words are quoted for the shell, and templates are recognized', () => {
	assert.deepEqual(['role=db', "a'; b"].map(quote), ['role=db', "'a'\\''; b'"]);
	assert.deepEqual(['p2posctl admin trust add KEY', 'p2posctl join STRING', 'ip link set dev IF mtu 1280', 'p2posctl member add 12D3KooWAB', 'p2posctl invite --tag zone=EU', 'p2posctl service pause DB'].map(hasPlaceholder), [true, true, true, false, false, false]);
});
