// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { StoredSnapshot } from '../../src/rpc/answers';
import { base64, Fault, idOf, instant, keyOf, type KeyPair, keyPairText, newKeyPair, publicKeyText, readKeyPair, readPublicKey, sha256Hex, sign, timeText } from '../../src/crypto/canon';
import { planRevocation, signRevocation } from '../../src/model/revoke';
import { type Bundle, bundleText, checkPushed, type Document, type Snapshot, makeProof, peersOf, prevails, readBundle, readSealed, readSystemKey, readVoid, sealedText, signSnapshot, verifySnapshot } from '../../src/crypto/signed';
import { canonicalJson, descriptionOf, listChanges } from '../../src/crypto/description';
import { seal, unseal } from '../../src/crypto/sealed';

/** The same vectors as those of proto/p2pos: `#define GOLDEN_X "…" "…"`. */
const golden = (name: string): string => {
	const [, strings = ''] = new RegExp(`#define GOLDEN_${name}\\s((?:[\\s\\\\]*"(?:[^"\\\\]|\\\\.)*")+)`).exec(readFileSync('../tests/lib/golden.h', 'utf8')) ?? [];
	return [...strings.matchAll(/"(?:[^"\\]|\\.)*"/g)].map(([text]) => JSON.parse(text) as string).join('');
};
const fault = (reason: string) => (e: unknown): boolean => e instanceof Fault && e.reason === reason && e.message.endsWith('.');
const at = (time: string): bigint => instant(time) ?? 0n;
const systemKey = readPublicKey(golden('SYSTEM_PUB')) ?? new Uint8Array();
const none = { seed: new Uint8Array(), public: new Uint8Array() };
const system: KeyPair = readKeyPair(base64(Uint8Array.of(8, 1, 18, 64, ...new Uint8Array(32).fill(1), ...systemKey))) ?? none;
const NOW = at('2026-03-01T00:00:00Z');
const check = (text: string, change: (list: Record<string, unknown>) => void = () => undefined, now = NOW) => {
	const list = JSON.parse(text) as Record<string, unknown>;
	change(list);
	return verifySnapshot(list, 'prod', systemKey, now);
};

test('times are signed in canonical form', () => {
	const forms = {
		'2026-02-21T19:11:01.500+08:00': '2026-02-21T11:11:01.5Z', '2026-02-21t11:11:01.1234567899z': '2026-02-21T11:11:01.123456789Z',
		'2026-02-20T23:30:00-00:45': '2026-02-21T00:15:00Z', '9999-12-31T23:59:59Z': '9999-12-31T23:59:59Z',
	};
	for (const [text, form] of Object.entries(forms)) assert.equal(timeText(at(text)), form);
	for (const text of ['', '2026-02-30T00:00:00Z', '2026-02-21T24:00:00Z', '2026-02-21T11:11:60Z', '2026-02-21T11:11:01', '2026-02-21T11:11:01+24:00', '0001-01-01T00:00:00Z'])
		assert.equal(instant(text), null, text);
	assert(at('2026-02-21T11:11:01.5Z') > at('2026-02-21T11:11:01Z'));
});

test('keys and ids are those of libp2p', () => {
	const admin = readKeyPair(golden('ADMIN_PRIV'));
	assert(admin);
	assert.equal(idOf(admin.public), golden('ADMIN'));
	assert.equal(keyPairText(admin), golden('ADMIN_PRIV'));
	assert.equal(publicKeyText(keyOf(golden('SYSTEM')) ?? admin.public), golden('SYSTEM_PUB'));
	assert.equal(idOf(keyOf(golden('N1_CID')) ?? admin.public), golden('N1'));
	for (const id of ['', 'not a peer', golden('N1').slice(1), `${golden('N1').slice(0, -1)}0`, 'QmYwAPJzv5CZsnA625s3Xf2nemtYgPpHdWEz79ojWnPkdG']) assert.equal(keyOf(id), null, id);
	// The public key does not match the seed. Signing with it would reveal the private key.
	assert.equal(readKeyPair(base64(Uint8Array.of(8, 1, 18, 64, ...admin.seed, ...systemKey))), null);
	assert.equal(readKeyPair(golden('SYSTEM_PUB')), null);
});

test('a bundle is read as a token and as plain JSON, and written as it was', () => {
	for (const text of [golden('BUNDLE'), ` ${golden('BUNDLE').replace(/.{76}/g, '$&\n')}\n`, atob(golden('BUNDLE').slice('p2pos-admin://'.length))]) {
		const b = readBundle(text);
		assert.deepEqual([b.cluster, b.bootstrap, b.admin, b.proof.valid_to], ['prod', 'init.example.org', golden('ADMIN'), '2027-01-01T00:00:00Z']);
		assert.deepEqual(b.system, systemKey);
		assert.equal(bundleText(b), golden('BUNDLE'));
	}
	assert.equal(readBundle(golden('BUNDLE_OLD')).system, null);
});

test('each bundle error has a clear message', () => {
	const plain = JSON.parse(atob(golden('BUNDLE').slice('p2pos-admin://'.length))) as Record<string, unknown> & { admin_proof: object };
	const wrong: [string, string | Record<string, unknown>][] = [
		['bundle_form', ''], ['bundle_form', golden('JOIN')], ['bundle_cut', golden('BUNDLE').slice(0, -40)], ['bundle_cut', '{"v":1'], ['bundle_version', '{"v":3}'],
		['bundle_form', { v: '1' }], ['bundle_cluster', { cluster_id: 'a|b' }], ['bundle_key', { admin_priv: golden('SYSTEM_PUB') }], ['bundle_key', { admin_priv: 7 }],
		['bundle_system', { system_pubkey: 'x' }], ['proof_missing', { admin_proof: null }], ['proof_cluster', { cluster_id: 'other' }],
		['proof_peer', { admin_priv: keyPairText(system) }], ['proof_role', { admin_proof: { ...plain.admin_proof, role: 'reader' } }],
		['proof_signature', { admin_proof: { ...plain.admin_proof, valid_to: '2028-01-01T00:00:00Z' } }], ['proof_window', { admin_proof: { ...plain.admin_proof, valid_to: 'soon' } }],
	];
	for (const [reason, change] of wrong) assert.throws(() => readBundle(typeof change === 'string' ? change : JSON.stringify({ ...plain, ...change })), fault(reason), reason);
});

test('a passphrase opens a bundle, and no other one does', async () => {
	const closed = readSealed(golden('BUNDLE_V2'));
	assert(closed);
	assert.equal(sealedText(closed), golden('BUNDLE_V2'));
	assert.equal(bundleText(readBundle(await unseal(closed, golden('PASSPHRASE')) ?? '')), golden('BUNDLE'));
	assert.equal(await unseal(closed, `${golden('PASSPHRASE')} `), null);
	assert.equal(await unseal(await seal('{}', 'eight of them'), 'eight of them'), '{}');
	assert.equal(readSealed(golden('BUNDLE')), null);
	for (const part of ['salt', 'nonce', 'sealed'])
		assert.throws(() => readSealed(JSON.stringify({ ...JSON.parse(atob(golden('BUNDLE_V2').slice('p2pos-admin://'.length))) as object, [part]: 'AAAA' })), fault('bundle_cut'), part);
});

test('a snapshot is verified as nodes verify it', () => {
	const list = check(golden('SNAPSHOT'));
	assert.equal(list.hash, golden('HASH'));
	assert.equal(JSON.stringify(list.document), golden('SNAPSHOT'));
	assert.equal(check(golden('SNAPSHOT_LOOSE')).hash, golden('HASH_LOOSE'));
	const odd = check(golden('SNAPSHOT_ODD'));
	assert.equal(odd.hash, golden('HASH_ODD'));
	assert.deepEqual(peersOf(odd), [golden('N1')]);
});

test('an invalid snapshot is refused', () => {
	const refused: [string, (list: Record<string, unknown>) => void, bigint?][] = [
		['signature', (l) => { (l.members as string[]).pop(); }], ['signature', (l) => { l.issued_at = '2026-02-21T11:11:01.509Z'; }], ['signature', (l) => { l.sig = ''; }],
		['malformed', (l) => { l.members = 'all'; }], ['members_empty', (l) => { l.members = [' ']; }], ['member_invalid', (l) => { l.members = ['a,b']; }], ['member_invalid', (l) => { l.members = [7]; }],
		['cluster_mismatch', (l) => { l.cluster_id = 'other'; }], ['issuer_key', (l) => { l.issuer_peer_id = ''; }], ['issued_at_missing', (l) => { l.issued_at = null; }],
		['proof_missing', (l) => { Reflect.deleteProperty(l, 'admin_proof'); }], ['proof_peer', (l) => { l.issuer_peer_id = golden('N1'); }],
		['proof_window', (l) => { l.issued_at = '2025-12-31T00:00:00Z'; }], ['future', () => undefined, at('2026-02-21T11:06:01Z')],
	];
	for (const [reason, change, now] of refused) assert.throws(() => check(golden('SNAPSHOT'), change, now), fault(reason), reason);
	assert.throws(() => verifySnapshot(JSON.parse(golden('SNAPSHOT')), 'prod', keyOf(golden('N1')) ?? systemKey, NOW), fault('proof_signature'));
	assert.throws(() => verifySnapshot(null, 'prod', systemKey, NOW), fault('malformed'));
});

test('snapshots are ordered as nodes order them', () => {
	const list = check(golden('SNAPSHOT')), reset = { number: 1, from: '', until: '', void: [], sig: '' };
	const after: Snapshot[] = [{ ...list, at: list.at + 1n, hash: 'f' }, { ...list, hash: '0' }, { ...list, at: 0n, document: { ...list.document, reset } }];
	for (const other of after) assert.deepEqual([prevails(other, list), prevails(list, other), prevails(other, other)], [true, false, false]);
});

test('a chain that the issuer did not sign is dropped, and the snapshot stays valid', () => {
	const chain = JSON.parse(golden('CHAIN')) as { before: string };
	assert.deepEqual(check(golden('SNAPSHOT'), (l) => { l.chain = chain; }).document.chain, chain);
	for (const wrong of [{ ...chain, before: chain.before.slice(16) }, { ...chain, prev: '' }, 'chain', null])
		assert.equal(check(golden('SNAPSHOT'), (l) => { l.chain = wrong; }).document.chain, undefined);
});

test('the page signs the same snapshot as p2posctl', () => {
	const admin: Bundle = readBundle(golden('BUNDLE')), members = ['N3', 'N1', 'N2', 'N1'].map(golden);
	const first = signSnapshot(members, null, admin, at('2026-02-21T11:11:01.508Z'));
	assert.equal(JSON.stringify(first.document), `${golden('SNAPSHOT').slice(0, -1)},"chain":${golden('CHAIN_FIRST')}}`);

	const base = check(golden('SNAPSHOT'), (l) => { l.chain = JSON.parse(golden('CHAIN')); });
	const next = signSnapshot(members.slice(1), base, admin, NOW);
	assert.deepEqual(verifySnapshot(JSON.parse(JSON.stringify(next.document)), 'prod', systemKey, NOW), next);
	assert.equal(next.document.chain?.prev, golden('HASH'));
	assert.equal(next.document.chain.before, `${'0'.repeat(16)}b0b1b2b3b4b5b6b7c0c1c2c3c4c5c6c7`);
	// The issue time is later than the predecessor's, even if the clock is slightly behind.
	assert.equal(signSnapshot(members, base, admin, base.at - 1n).at, base.at + 1n);
});

test('a snapshot that every node would reject is not signed', () => {
	const admin = readBundle(golden('BUNDLE')), members = [golden('N1')], base = check(golden('SNAPSHOT'));
	assert.throws(() => signSnapshot([], base, admin, NOW), fault('members_empty'));
	assert.throws(() => signSnapshot(['not a peer'], base, admin, NOW), fault('member_invalid'));
	assert.throws(() => signSnapshot([golden('N1_CID')], base, admin, NOW), fault('member_invalid'));
	assert.throws(() => signSnapshot(members, base, admin, base.at - 301_000_000_000n), fault('clock'));
	assert.throws(() => signSnapshot(members, base, admin, at('2027-01-01T00:00:01Z')), fault('proof_expired'));
	assert.throws(() => signSnapshot(members, null, admin, at('2025-01-01T00:00:00Z')), fault('proof_early'));
});

test('revocation matches p2posctl and voids the snapshots of the revoked admin', () => {
	// Created with p2posctl: a snapshot from the stolen key, its replacement from `admin revoke`, and a successor from
	// `member remove`.
	const v = JSON.parse(readFileSync('tests/unit/revoked.json', 'utf8')) as
		Record<'system_pubkey' | 'system_priv' | 'thief' | 'admin_priv', string> & Record<'evil' | 'stands' | 'next', Document> & { history: StoredSnapshot[] };
	const pub = readPublicKey(v.system_pubkey) ?? systemKey, key = readKeyPair(v.system_priv) ?? none, now = at(v.next.issued_at);
	const check = (d: unknown): Snapshot => verifySnapshot(d, 'demo', pub, now), { reset, ...before } = v.stands;
	const evil = check(v.evil), stands = check(v.stands), since = at(v.evil.issued_at);
	const plan = planRevocation(v.thief, since, evil, v.history);
	assert.deepEqual([plan.stands.hash, plan.falls.map((l) => l.hash), plan.hasSuccessors], [stands.hash, [evil.hash], false]);
	assert.equal(JSON.stringify(signRevocation(v.thief, plan, check(before), evil, key).document), JSON.stringify(v.stands));
	// Another admin had already built on the first snapshot of the stolen key.
	assert.equal(planRevocation(v.thief, 0n, evil, v.history).hasSuccessors, true);
	assert.throws(() => planRevocation(v.thief, 0n, evil, v.history.slice(0, 1)), fault('none_left'));
	assert.equal(planRevocation(v.thief, 0n, stands, v.history).falls.length, 0); // they are already void

	assert.deepEqual([readVoid(reset).revoked, readVoid(reset).standing], [[v.thief], [stands.hash.slice(32)]]);
	assert.throws(() => check({ ...v.evil, reset }), fault('reset'));
	assert.throws(() => check({ ...v.next, reset: { ...reset, void: [] } }), fault('reset_signature'));
	// Without a start time, the last snapshot of the revoked key remains valid, and all its others become void.
	const late = signRevocation(v.thief, planRevocation(v.thief, now, evil, v.history), evil, evil, key);
	assert.equal(check(late.document).hash, evil.hash);
	const older = signRevocation(v.thief, { ...plan, falls: [] }, check(before), evil, key).document.reset;
	assert.throws(() => check({ ...v.evil, reset: older }), fault('reset'));

	const admin = { key: readKeyPair(v.admin_priv) ?? none, proof: v.next.admin_proof };
	assert.equal(JSON.stringify(signSnapshot(v.next.members, stands, admin, now).document), JSON.stringify(v.next));
	const his = { key: system, proof: makeProof('demo', idOf(system.public), at('2026-01-01T00:00:00Z'), at('2027-01-01T00:00:00Z'), system) };
	const known = Array.from({ length: 1024 }, (_, i) => idOf(Uint8Array.of(i >> 8, i & 255, ...new Uint8Array(30))));
	const last = signRevocation(v.thief, { ...plan, known: known.slice(1) }, stands, stands, key);
	assert.deepEqual(readVoid(last.document.reset).revoked, [...known.slice(-7), v.thief]);
	assert.throws(() => signRevocation(v.thief, { ...plan, known }, stands, stands, key), fault('revoked_many'));
	const again = signRevocation(idOf(system.public), { ...plan, falls: [] }, stands, stands, key);
	assert.deepEqual(readVoid(again.document.reset).revoked, [v.thief, idOf(system.public)]);
	assert.throws(() => signSnapshot(v.next.members, again, his, now), fault('issuer_revoked'));
});

test('a push succeeds only if the node confirms it', () => {
	checkPushed('{"applied":true,"result":"unchanged"}\n');
	for (const answer of ['', '{}', 'null', '{"applied":"true"}', '{"applied":false}']) assert.throws(() => { checkPushed(answer); }, fault('not_applied'), answer);
	assert.throws(() => { checkPushed('{"applied":false,"error":"stale issued_at"}'); }, (e) => fault('refused')(e) && (e as Fault).detail === 'stale issued_at');
});

test('the system key makes the proof that p2posctl would make', () => {
	assert.deepEqual(readSystemKey(keyPairText(system), systemKey), system);
	assert.throws(() => readSystemKey(golden('ADMIN_PRIV'), systemKey), fault('system_other'));
	assert.throws(() => readSystemKey(golden('SYSTEM_PUB'), systemKey), fault('no_key'));
	assert.equal(JSON.stringify(makeProof('prod', golden('ADMIN'), at('2026-01-01T00:00:00Z'), at('2027-01-01T00:00:00Z'), system)), golden('PROOF'));
});

test('an approver signs only the voters that a full admin has signed', () => {
	const key = newKeyPair(), id = idOf(key.public), worker = idOf(newKeyPair().public);
	const proof = makeProof('prod', id, NOW, NOW + 9n, system), full = signSnapshot([id], null, { key, proof }, NOW);
	const admin_proof = { ...proof, role: 'approver', sig: sign(['prod', id, 'approver', proof.valid_from, proof.valid_to].join('|'), system) };
	const approve = (members: string[], basis: Snapshot | null, time = NOW + 5n): Snapshot => {
		const text = ['prod', timeText(time), id, members.sort().join(), ...basis ? [basis.hash] : []].join('|');
		const found = verifySnapshot({ ...full.document, issued_at: timeText(time), members, admin_proof, sig: sign(text, key), basis: basis?.document }, 'prod', systemKey, NOW);
		assert.equal(found.hash, sha256Hex(text));
		return found;
	};
	const limited = approve([id, `novote:${worker}`], full), later = signSnapshot([worker], full, { key, proof }, NOW);
	assert.deepEqual(peersOf(limited), [id, `novote:${worker}`]);
	assert.throws(() => approve([id, worker], full), fault('proof_limited'));
	assert.throws(() => approve([id], null), fault('proof_limited'));
	assert.throws(() => approve([id], limited, NOW + 6n), fault('proof_limited'));
	assert.deepEqual([prevails(limited, full), prevails(limited, later), prevails(later, limited)], [true, false, true]);
	assert.throws(() => readBundle(bundleText({ cluster: 'prod', bootstrap: '', admin: id, key, proof: admin_proof, system: systemKey })), fault('proof_role'));
});

test('a description is hashed with its keys in byte order', () => {
	const body = JSON.parse('{"b":[1,"\\u001f\\\\u001f"],"9":null,"10":{},"\\ud83d\\ude00":1,"\\uff5e":2,"__proto__":true}') as unknown;
	assert.equal(canonicalJson(body), '{"10":{},"9":null,"__proto__":true,"b":[1,"\\u001F\\\\u001f"],"\uff5e":2,"\u{1f600}":1}');
});

test('only a description that the issuer has signed counts as granted', () => {
	const key = newKeyPair(), id = idOf(key.public), admin = { key, proof: makeProof('prod', id, NOW, NOW + 9n, system) };
	const tagged = (role: string) => ({ members: { [id]: { tags: { role } } } });
	const { document } = signSnapshot([id], null, admin, NOW, tagged('web'));
	const read = (more: object): Document => verifySnapshot({ ...document, ...more }, 'prod', systemKey, NOW).document;
	const changes = (base: Document, next: Record<string, unknown>): string[] => listChanges(base, next).map((c) => `${c.action} ${c.value}`);
	assert.deepEqual(read({ kept: tagged('db') }), document);
	assert.equal(descriptionOf(read({ description: { ...document.description, body: tagged('db') } })), null);
	assert.deepEqual(changes(document, { ...tagged('web'), serial: 7 }), []);
	assert.deepEqual(changes(document, { ...tagged('db'), jobs: [] }), ['remove role=web', 'add role=db', 'add jobs: []']);
	const kept = read({ description: null, kept: tagged('db') });
	assert.deepEqual([changes(kept, tagged('db')), changes(kept, {})], [['add role=db'], ['remove role=db']]);
});
