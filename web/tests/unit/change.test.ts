// SPDX-License-Identifier: Apache-2.0
import assert from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { adminsOf, canSign, daysLeft, judgeAdmin } from '../../src/model/admins';
import type { Answers, StoredSnapshot, Method, Params } from '../../src/rpc/answers';
import { Fault, idOf, keyOf, type KeyPair, newKeyPair, now, SECOND } from '../../src/crypto/canon';
import { type Admin, type Backend, Refused } from '../../src/rpc/backend';
import { applied, commandFor, difference, draftLink, isEmpty, majority, readDraft, toggled } from '../../src/model/draft';
import { ConcurrentChange, publish, type Published, readSnapshot } from '../../src/model/publish';
import { readPast } from '../../src/crypto/key-history';
import { FORMERLY, type Snapshot, makeProof, signReset, signSnapshot } from '../../src/crypto/signed';
import { faultText, languages } from '../../src/i18n/words';

const [a = '', b = '', c = '', d = ''] = Array.from({ length: 4 }, () => idOf(newKeyPair().public)).sort();

test('a draft is encoded in the URL', () => {
	const draft = readDraft(['change', `+${a}`, `-${b}`, `+${a}`, 'nonsense']);
	assert.deepEqual(draft, { add: [a], remove: [b] });
	assert.equal(draftLink(draft, 'members'), `#/members/+${a}/-${b}`);
	assert.deepEqual(toggled(toggled(draft, 'remove', c), 'remove', b), { add: [a], remove: [c] });
	assert.deepEqual([readDraft(['approve', a]), readDraft(['remove', a])], [{ add: [a], remove: [] }, { add: [], remove: [a] }]);
	assert(isEmpty(readDraft(['members'])) && !isEmpty(readDraft(['back', 'ff'])));
});

test('a draft describes changes, not the resulting membership', () => {
	assert.deepEqual(applied([a, b], { add: [c, a], remove: [b, d] }, []), [a, c]);
	assert.deepEqual(applied([a, b], { add: [], remove: [], back: 'ff' }, [c]), [c]);
	assert.deepEqual(difference([a, b], [b, c]), { added: [c], removed: [a] });
	assert.deepEqual([0, 1, 2, 3, 4, 5].map(majority), [0, 1, 2, 2, 3, 3]);
});

test('each change has its command', () => {
	const change = (add: string[], remove: string[]): string => commandFor({ add, remove }, [a]).replace(/ --admin-key.*/, '');
	assert.equal(change([a], []), `p2posctl member approve ${a.slice(0, 20)}`);
	assert.equal(change([a, b], []), `p2posctl member add ${a} ${b}`);
	assert.equal(change([], [a, b]), `p2posctl member remove ${a.slice(0, 20)} ${b.slice(0, 20)}`);
	assert.match(change([a], [b]), new RegExp(`^p2posctl member plan --add ${a} --remove ${b} > draft.json && `));
	assert.equal(commandFor({ add: [], remove: [], back: 'f'.repeat(64) }, []), `p2posctl member rollback ${'f'.repeat(12)} --admin-key @admin.key`);
	assert.equal(commandFor({ add: [], remove: [], back: 'ff' }, [], true), 'p2posctl member rollback ff --admin-key @admin.key --force');
});

/** A fake node that has a snapshot, and an admin that is connected to it. */
function cluster(): { backend: Backend; admin: Admin; held: () => Snapshot; others: (members: string[]) => Snapshot } {
	const system = newKeyPair(), key = newKeyPair(), id = idOf(key.public);
	const proof = makeProof('demo', id, now() - SECOND, now() + 3600n * SECOND, system);
	const sign = (members: string[], base: Snapshot | null): Snapshot => signSnapshot(members, base, { key, proof }, now());
	let held = sign([a, b], null);
	const push = (list: Snapshot): Promise<void> => {
		held = list;
		return Promise.resolve();
	};
	return {
		admin: { id, proof, system: system.public, sign, push, submit: (list) => push(list).then(() => true), isRenewed: false, renew: () => undefined, file: () => Promise.resolve('') }, held: () => held, others: (members) => (held = sign(members, held)),
		backend: { ask: <M extends Method>() => Promise.resolve({ snapshot: held.document, hash: held.hash } as Answers[M]) },
	};
}

test('a change is published on top of the current snapshot and read back', async () => {
	const { backend, admin, held } = cluster(), base = await readSnapshot(backend, admin), { list: after, isUnconfirmed } = await publish(backend, admin, base, [a, b, c]);
	assert(!isUnconfirmed);
	assert.deepEqual(after, held());
	assert.deepEqual(after.document.members, [a, b, c]);
	assert.equal(after.document.chain?.prev, base.hash);
});

test('a concurrent change is not overwritten', async () => {
	const { backend, admin, held, others } = cluster(), base = await readSnapshot(backend, admin), theirs = others([a, b, d]);
	await assert.rejects(publish(backend, admin, base, [a, b, c]), (e) => e instanceof ConcurrentChange && e.by.hash === theirs.hash);
	assert.equal(held(), theirs);
});

test('a refused change is pushed only if the user has accepted that refusal', async () => {
	const { backend, admin, held, others } = cluster(), base = held();
	const attempt = (reason: string, meanwhile?: (list: Snapshot) => unknown, accepted: string[] = []): Promise<Published> => publish(backend, {
		...admin,
		submit: (list) => {
			meanwhile?.(list);
			return Promise.reject(new Refused(reason, ''));
		},
	}, held(), [a, b, c], accepted);
	await assert.rejects(attempt('unconfirmed'), Refused);
	await assert.rejects(attempt('permission_denied', undefined, ['permission_denied']), Refused);
	assert.equal(held(), base);
	await assert.rejects(attempt('snapshot_stale', () => others([a, d])), ConcurrentChange);
	assert(!held().document.members.includes(c));
	assert((await attempt('unconfirmed', (list) => admin.push(list))).isUnconfirmed);
	for (const reason of ['no_quorum', 'would_lock_out', 'leases_at_risk']) {
		const before = held();
		await assert.rejects(attempt(reason, undefined, ['unconfigured']), Refused);
		assert.equal(held(), before);
		assert.deepEqual(await attempt(reason, undefined, [reason]), { list: held(), isUnconfirmed: true });
		assert.notEqual(held(), before);
	}
});

test('a parameter that the server does not know is reported as an older release', () => {
	const unknown = new Refused('invalid_params', 'force: unknown parameter; node.drain takes safe, timeout_ms, background, permanent');
	for (const w of Object.values(languages)) {
		assert.equal(faultText(w, unknown), w.olderServer);
		assert.match(faultText(w, new Refused('invalid_params', 'force: must be true or false')), /must be true or false/);
	}
});

test('a node that confirms a push but has another snapshot is not trusted', async () => {
	const { backend, admin } = cluster(), base = await readSnapshot(backend, admin);
	await assert.rejects(publish(backend, { ...admin, submit: () => Promise.resolve(true) }, base, [a, b, c]), (e) => e instanceof Fault && e.reason === 'lost');
	await assert.rejects(readSnapshot(backend, admin, 'f'.repeat(64)), (e) => e instanceof Fault && e.reason === 'mismatch');
	await assert.rejects(readSnapshot(backend, { ...admin, system: newKeyPair().public }), (e) => e instanceof Fault && e.reason === 'proof_signature');
});

test('the admins are derived from the signed snapshots', () => {
	const list = (issuer_peer_id: string, hash: string): StoredSnapshot => ({ issued_at: '', issuer_peer_id, members: 1, hash, source: null, accepted_at: '', current: false, revoked: false });
	const { document } = cluster().held(), mark = Buffer.from('revoked!').toString('hex'), key = Buffer.from(keyOf(b) ?? []).toString('hex');
	const held = { ...document, issuer_peer_id: a, reset: { number: 1, from: '', until: '', void: [mark + key], sig: '' } };
	assert.deepEqual(adminsOf([list(b, '3'), list(a, '2'), list(a, '1')], held, [c]).map((x) => [x.id, x.lists.map((l) => l.hash).join(), x.isCurrent, x.isRevoked]),
		[[a, '2,1', true, false], [c, '', false, false], [b, '3', false, true]]);
	assert.deepEqual(['2026-03-01T00:00:00Z', '2026-03-01T23:59:59Z', '2026-03-03T00:00:01Z'].map((at) => daysLeft({ ...document.admin_proof, valid_to: '2026-03-03T00:00:00Z' }, Date.parse(at))), [2, 1, -1]);
});

test('only an admin with a valid and trusted proof can sign', () => {
	const { proof } = cluster().admin, { valid_to } = proof, at = Date.now();
	const states = ['valid', 'expiring', 'expired', 'not_yet_valid', 'untrusted', 'revoked', 'later_release'];
	for (const own of [undefined, proof]) assert.deepEqual(states.filter((state) => canSign(judgeAdmin(false, { state, valid_to }, own, at))), ['valid', 'expiring']);
	assert.deepEqual([at - 1e7, at, at + 1e7].map((t) => judgeAdmin(false, undefined, proof, t).state), ['not_yet_valid', 'valid', 'expired']);
	assert.equal(judgeAdmin(false, undefined, undefined, at).state, 'unknown');
	const expired = { state: 'expired', valid_to: '2020-01-01T00:00:00Z' };
	assert.deepEqual([false, true].map((isRevoked) => judgeAdmin(isRevoked, expired, proof, at).state), ['valid', 'revoked']);
});

test('a former system key verifies only the ancestors of the current snapshot', async () => {
	const key = newKeyPair(), oldest = newKeyPair(), old = newKeyPair(), current = newKeyPair(), stored: Snapshot[] = [];
	const sign = (members: string[], base: Snapshot | null, system: KeyPair, former?: KeyPair): Snapshot => {
		let s = signSnapshot(members, base, { key, proof: makeProof('demo', idOf(key.public), now() - SECOND, now() + 3600n * SECOND, system) }, now());
		if (former) s = signReset(s, { number: stored.length * 1e6, until: s.at, digits: FORMERLY + Buffer.from(former.public).toString('hex') }, system);
		stored.unshift(s);
		return s;
	};
	const first = sign([a], null, oldest), second = sign([a], first, old, oldest), third = sign([a, b], second, old), branch = sign([d], third, old);
	sign([c], sign([a, b], third, current, old), current);
	const admin = { ...cluster().admin, system: current.public };
	const backend: Backend = { ask: <M extends Method>(_: M, p?: Params) => Promise.resolve({ snapshot: (stored.find((s) => s.hash === p?.hash) ?? stored[0])?.document } as Answers[M]) };
	for (const s of [second, first, third]) {
		assert.deepEqual(await readPast(backend, admin, s.hash), s.document);
		await assert.rejects(readSnapshot(backend, admin, s.hash), { reason: 'proof_signature' });
	}
	await assert.rejects(readPast(backend, admin, branch.hash), { reason: 'unlinked' });
	await assert.rejects(readPast(backend, admin, 'f'.repeat(64)), { reason: 'mismatch' });
});

test('each fault has a sentence in Chinese', () => {
	const source = readdirSync('src', { recursive: true, encoding: 'utf8' }).filter((name) => /\.ts$/.test(name)).map((name) => readFileSync(`src/${name}`, 'utf8')).join('');
	const reasons = new Set([...source.matchAll(/new Fault\('(\w+)'/g)].map(([, reason = '']) => reason));
	assert(reasons.size > 20);
	assert.deepEqual([...reasons].sort(), Object.keys(languages.zh?.faults ?? {}).sort());
});
