// SPDX-License-Identifier: Apache-2.0
/** Signs and verifies admin proofs, bundles and snapshots (p2pos.md, section 3.5 and 10). The rules are those
 * of proto/p2pos, because the page trusts no node and signs by itself. The functions are pure: the time is an
 * argument. */
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js';
import type { Id, Time } from '../rpc/answers';
import {
	base64, Fault, type Instant, idOf, instant, isSigned, keyOf, type KeyPair, keyPairText, publicKeyText, readKeyPair, readPublicKey, SECOND, sha256Hex, sign,
	timeText, unbase64, utf8,
} from './canon';
import { type Description, descriptionText } from './description';
import { type Entry, entryOf, isVoter, peerOf } from '../model/roles';

const MEMBERS_MAX = 16_384; // p2posd refuses a larger snapshot
const CLOCK_SLACK = 300n * SECOND; // the allowed clock skew
const BEFORE_MAX = 15; // ancestors that a chain names in addition to the predecessor
export const BUNDLE_ADDRESSES_MAX = 8; // as in p2posctl; more are left out
const BUNDLE = 'p2pos-admin://';

/* ---- reading untrusted JSON ---- */

type Fields = Record<string, unknown>;
const fieldsOf = (of: unknown): Fields | null => (typeof of === 'object' && of !== null && !Array.isArray(of) ? (of as Fields) : null);
const textOf = (of: Fields, name: string): string => {
	const value = of[name];
	return typeof value === 'string' ? value.trim() : '';
};
const CLUSTER_ID = /^[A-Za-z0-9._-]{1,64}$/;

/* ---- admin proofs ---- */

/** The system key's statement that this peer may sign snapshots during a period. The times are in canonical form. */
export interface Proof {
	cluster_id: string;
	peer_id: Id;
	role: string;
	valid_from: Time;
	valid_to: Time;
	sig: string;
}

const proofText = (p: Proof): string => [p.cluster_id, p.peer_id, p.role, p.valid_from, p.valid_to].join('|');

/** Returns whether `at` is before, within or after the validity period of the proof. */
export function periodOf(p: Proof, at: Instant, slack = 0n): 'valid' | 'early' | 'expired' {
	const from = instant(p.valid_from), to = instant(p.valid_to);
	return from === null || at + slack < from ? 'early' : to === null || at - slack > to ? 'expired' : 'valid';
}

/** Parses a proof and checks that it is for this cluster and admin. The caller verifies the signature. */
function readProof(of: unknown, cluster: string, admin: Id, roles = ['admin']): Proof {
	const o = fieldsOf(of);
	if (!o) throw new Fault('proof_missing', 'The admin proof is missing.');
	const from = instant(textOf(o, 'valid_from')), to = instant(textOf(o, 'valid_to'));
	const p: Proof = {
		cluster_id: textOf(o, 'cluster_id'), peer_id: textOf(o, 'peer_id'), role: textOf(o, 'role'),
		valid_from: from === null ? '' : timeText(from), valid_to: to === null ? '' : timeText(to), sig: textOf(o, 'sig'),
	};
	if (!roles.includes(p.role)) throw new Fault('proof_role', 'The proof does not grant the admin role.');
	if (p.cluster_id !== cluster) throw new Fault('proof_cluster', 'The proof is for another cluster.');
	if (p.peer_id !== admin) throw new Fault('proof_peer', 'The proof is for another admin.');
	if (!p.valid_from || !p.valid_to) throw new Fault('proof_window', 'The proof has no validity period.');
	return p;
}

const checkProof = (p: Proof, system: Uint8Array): void => {
	if (!isSigned(proofText(p), p.sig, system)) throw new Fault('proof_signature', 'The proof is not signed by the system key.');
};

export function makeProof(cluster: string, admin: Id, from: Instant, to: Instant, system: KeyPair): Proof {
	const p: Proof = { cluster_id: cluster, peer_id: admin, role: 'admin', valid_from: timeText(from), valid_to: timeText(to), sig: '' };
	return { ...p, sig: sign(proofText(p), system) };
}

/** Parses the system private key from its file. The caller must wipe it after the operation that needs it. */
export function readSystemKey(text: string, system: Uint8Array): KeyPair {
	const key = readKeyPair(text);
	if (!key) throw new Fault('no_key', 'This is not a valid private key. Paste the content of system.key.');
	if (publicKeyText(key.public) === publicKeyText(system)) return key;
	key.seed.fill(0);
	throw new Fault('system_other', 'This is not the current system key of this cluster.');
}

/* ---- admin bundles ---- */

export interface Bundle {
	cluster: string;
	/** The address of the cluster: a multiaddr, a name or "". */
	bootstrap: string;
	/** Further members to try. */
	addresses?: string[];
	admin: Id;
	key: KeyPair;
	proof: Proof;
	/** The system public key. Old bundles lack it, and nothing can be verified without it. */
	system: Uint8Array | null;
}

/** A passphrase-protected bundle. sealed.ts decrypts it. */
export interface Sealed {
	salt: Uint8Array;
	nonce: Uint8Array;
	box: Uint8Array;
}

/** Decodes `p2pos-admin://…` or plain JSON. Throws a Fault that describes the error. */
function readToken(text: string): Fields {
	const trimmed = text.trim();
	const bytes = trimmed.startsWith(BUNDLE) ? unbase64(trimmed.slice(BUNDLE.length)) : trimmed.startsWith('{') ? utf8(trimmed) : null;
	if (!bytes) throw new Fault('bundle_form', `This is not an admin bundle: a bundle starts with ${BUNDLE}.`);
	let o: Fields | null = null;
	try {
		o = fieldsOf(JSON.parse(new TextDecoder().decode(bytes)));
	} catch { /* reported below */ } finally {
		bytes.fill(0);
	}
	if (!o) throw new Fault('bundle_cut', 'The bundle is incomplete or corrupt. Copy the whole bundle again.');
	return o;
}
const tokenText = (json: string): string => BUNDLE + base64(utf8(json));

/** Returns null for a bundle that needs no passphrase, or that has another version. */
export function readSealed(text: string): Sealed | null {
	const o = readToken(text);
	if (o.v !== 2) return null;
	const [salt, nonce, box] = ['salt', 'nonce', 'sealed'].map((name) => unbase64(textOf(o, name)));
	if (salt?.length !== 16 || nonce?.length !== 24 || !box || box.length < 16) throw new Fault('bundle_cut', 'The bundle is incomplete or corrupt. Copy the whole bundle again.');
	return { salt, nonce, box };
}
export const sealedText = (s: Sealed): string => tokenText(JSON.stringify({ v: 2, salt: base64(s.salt), nonce: base64(s.nonce), sealed: base64(s.box) }));

/** Parses an unencrypted bundle. The caller must wipe its key when it is no longer needed. */
export function readBundle(text: string): Bundle {
	const o = readToken(text);
	if (typeof o.v === 'number' && o.v > 1) throw new Fault('bundle_version', 'The bundle has a newer format than this page supports.');
	if (o.v !== 1) throw new Fault('bundle_form', 'This is not an admin bundle: its version is missing.');
	const cluster = textOf(o, 'cluster_id'), bootstrap = textOf(o, 'bootstrap'), systemText = textOf(o, 'system_pubkey');
	if (!CLUSTER_ID.test(cluster)) throw new Fault('bundle_cluster', 'The bundle has no valid cluster ID.');
	const system = readPublicKey(systemText);
	if (systemText && !system) throw new Fault('bundle_system', 'The system key in the bundle cannot be read.');
	const key = readKeyPair(textOf(o, 'admin_priv'));
	if (!key) throw new Fault('bundle_key', 'The bundle contains no valid admin key.');
	try {
		const admin = idOf(key.public), proof = readProof(o.admin_proof, cluster, admin);
		if (system) checkProof(proof, system);
		const addresses = (Array.isArray(o.addresses) ? o.addresses : []).filter((a) => typeof a === 'string').slice(0, BUNDLE_ADDRESSES_MAX);
		return { cluster, bootstrap, admin, key, proof, system, ...(addresses.length ? { addresses } : {}) };
	} catch (e) {
		key.seed.fill(0);
		throw e;
	}
}

/** The plain JSON of a bundle, which is what a passphrase encrypts. */
export const bundleJson = (b: Bundle): string => JSON.stringify({
	v: 1, cluster_id: b.cluster, bootstrap: b.bootstrap, admin_priv: keyPairText(b.key), admin_proof: b.proof,
	...(b.system ? { system_pubkey: publicKeyText(b.system) } : {}),
	...(b.addresses?.length ? { addresses: b.addresses } : {}),
});
export const bundleText = (b: Bundle): string => tokenText(bundleJson(b));

/* ---- the chain and the reset that accompany a snapshot ---- */

/** The hash of a snapshot's predecessor, and the hash prefixes of earlier ancestors, in hex. */
export interface Chain {
	prev: string;
	before: string;
	sig: string;
}

const chainText = (cluster: string, hash: string, c: Chain): string => `p2pos/chain|${cluster}|${hash}|${c.prev}|${c.before}`;

/** Returns null if the chain is missing or not signed by the issuer. The snapshot is valid without it. */
function readChain(of: unknown, cluster: string, hash: string, issuer: Uint8Array): Chain | null {
	const o = fieldsOf(of);
	if (!o) return null;
	const c: Chain = { prev: textOf(o, 'prev').toLowerCase(), before: textOf(o, 'before').toLowerCase(), sig: textOf(o, 'sig') };
	const isFormed = /^([0-9a-f]{64})?$/.test(c.prev) && /^([0-9a-f]{16}){0,15}$/.test(c.before) && (c.prev || !c.before);
	return isFormed && isSigned(chainText(cluster, hash, c), c.sig, issuer) ? c : null;
}

/** The system key's statement that snapshots are void: those named in `void`, and those of revoked admins. */
export interface Reset {
	number: number;
	from: Time;
	until: Time;
	void: string[];
	sig: string;
}

/** Each system key has its own range of reset numbers. */
export const generationOf = (d: Document): number => Math.floor((d.reset?.number ?? 0) / 1_000_000);

/** Splits hex digits into strings of the length that p2posctl writes. */
const chunks = (digits: string): string[] => digits.match(/.{1,240}/g) ?? [];
const resetText = (cluster: string, r: Reset): string => `p2pos/reset|${cluster}|${r.number}|${r.from}|${r.until}|${r.void.join('')}`;

function readReset(of: unknown, cluster: string, system: Uint8Array): Reset | null {
	if (of === undefined || of === null) return null;
	const o = fieldsOf(of), number = o?.number, from = instant(o ? textOf(o, 'from') : ''), until = instant(o ? textOf(o, 'until') : '');
	const digits = Array.isArray(o?.void) ? o.void.map(String).join('').toLowerCase() : '-';
	if (!o || typeof number !== 'number' || !Number.isSafeInteger(number) || number < 1 || from === null || until === null || !/^([0-9a-f]{16}){0,60}$/.test(digits))
		throw new Fault('field_invalid', 'The snapshot contains a malformed reset.');
	const r: Reset = { number, from: timeText(from), until: timeText(until), void: chunks(digits), sig: textOf(o, 'sig') };
	if (!isSigned(resetText(cluster, r), r.sig, system)) throw new Fault('reset_signature', 'The snapshot contains a reset that is not signed by the system key.');
	return r;
}

/** Markers in `void`. REVOKED precedes an admin's key, and STANDING the second half of the hash of the snapshot that
 * remains valid. */
export const REVOKED = bytesToHex(utf8('revoked!')), STANDING = bytesToHex(utf8('standing'));
/** Precedes the public system key before the one that signs the reset. */
export const FORMERLY = bytesToHex(utf8('formerly'));

/** Decodes `void` in groups of 16 digits. A marker without room for its payload is read as a snapshot hash. */
export function readVoid(r: Reset | null | undefined): { lists: string[]; revoked: Id[]; standing: string[]; former: Uint8Array | null } {
	const digits = r?.void.join('') ?? '', found = { lists: [] as string[], revoked: [] as Id[], standing: [] as string[], former: null as Uint8Array | null };
	for (let at = 0; at < digits.length;) {
		const mark = digits.slice(at, at + 16), rest = digits.slice(at + 16);
		if (mark === REVOKED && rest.length >= 64) {
			found.revoked.push(idOf(hexToBytes(rest.slice(0, 64))));
			at += 80;
		} else if (mark === FORMERLY && rest.length >= 64) {
			found.former ??= hexToBytes(rest.slice(0, 64));
			at += 80;
		} else if (mark === STANDING && rest.length >= 32) {
			found.standing.push(rest.slice(0, 32));
			at += 48;
		} else {
			found.lists.push(mark);
			at += 16;
		}
	}
	return found;
}

/* ---- snapshots ---- */

/** The wire format of a snapshot. The field order and spelling match p2posctl, so that both produce the same text. */
export interface Document {
	cluster_id: string;
	issued_at: Time;
	issuer_peer_id: Id;
	members: Entry[];
	admin_proof: Proof;
	sig: string;
	/** Under an approver's proof: the last snapshot of a full admin, which has the same voters. */
	basis?: Document;
	reset?: Reset;
	chain?: Chain;
	description?: { body: Description; sig: string };
	/** Unsigned: the description that the node uses because the snapshot lacks one. */
	kept?: Description;
}

/** A snapshot that has been verified, or signed by this page. No other code creates one. */
export interface Snapshot {
	document: Document;
	at: Instant;
	/** SHA-256 of its signed text, in hex. */
	hash: string;
}

/** Returns a peer ID in the canonical form that new snapshots use, or null if it is invalid. */
export function canonical(id: string): Id | null {
	const key = keyOf(id);
	return key && idOf(key);
}

function canonicalEntry(entry: Entry): Entry | null {
	const id = canonical(peerOf(entry));
	return id && entryOf(id, isVoter(entry));
}

/** Returns the members that a successor can contain: the valid peer IDs, each once, with their roles. */
export const peersOf = (list: Pick<Snapshot, 'document'> | null): Entry[] => [...new Set(list?.document.members.map(canonicalEntry))].filter((e) => e !== null);

const snapshotText = (d: Document): string => [d.cluster_id, d.issued_at, d.issuer_peer_id, d.members.join(','), ...d.basis ? [sha256Hex(snapshotText(d.basis))] : []].join('|');

/** Whether the system key has declared this snapshot void. */
function isVoid(d: Document, at: Instant, hash: string): boolean {
	const { lists, revoked, standing } = readVoid(d.reset);
	if (d.reset && (at < (instant(d.reset.from) ?? 0n) || lists.includes(hash.slice(0, 16)))) return true;
	return revoked.includes(d.issuer_peer_id) && !standing.includes(hash.slice(32));
}

/** An approver could otherwise bring back former voters. */
const hasOlderBasis = ({ basis }: Document, other: Document): boolean => basis !== undefined && (instant(basis.issued_at) ?? 0n) < (instant((other.basis ?? other).issued_at) ?? 0n);

/** The total order of snapshots that all nodes use: whether `a` wins when both are known. */
export function prevails(a: Snapshot, b: Snapshot): boolean {
	const resets = (a.document.reset?.number ?? 0) - (b.document.reset?.number ?? 0);
	if (resets) return resets > 0;
	if (hasOlderBasis(a.document, b.document)) return false;
	if (hasOlderBasis(b.document, a.document)) return true;
	return a.at !== b.at ? a.at > b.at : a.hash < b.hash;
}

function readBasis(of: unknown, d: Document, at: Instant, system: Uint8Array, now: Instant): Document {
	const o = fieldsOf(of), listVoters = (x: Document): string => x.members.filter(isVoter).join();
	// Without a basis of its own, it verifies only under a full proof.
	const basis = o && verifySnapshot({ ...o, basis: null, reset: null, chain: null, kept: null }, d.cluster_id, system, now);
	if (!basis || basis.at >= at || listVoters(basis.document) !== listVoters(d)) throw new Fault('proof_limited', 'An approver key cannot change the voting members.');
	return basis.document;
}

/** Like a chain, a description that the issuer has not signed is dropped, and the snapshot stays valid. */
function readDescription(o: Fields, d: Document, hash: string, issuer: Uint8Array): void {
	const signed = fieldsOf(o.description) ?? {}, body = fieldsOf(signed.body), sig = textOf(signed, 'sig'), kept = fieldsOf(o.kept);
	if (body && isSigned(descriptionText(d, hash, body), sig, issuer)) d.description = { body, sig };
	if (kept && !(d.description && (d.basis ?? d).description)) d.kept = kept;
}

/** Throws a Fault unless the snapshot verifies under the system key. Use periodOf() to check whether its proof is
 * still valid now. */
export function verifySnapshot(of: unknown, cluster: string, system: Uint8Array, now: Instant): Snapshot {
	const o = fieldsOf(of);
	if (!o || !Array.isArray(o.members)) throw new Fault('malformed', 'The response of the node is not a valid snapshot.');
	const at = instant(textOf(o, 'issued_at')), issuerKey = keyOf(textOf(o, 'issuer_peer_id'));
	const members = [...new Set(o.members.map((m) => (typeof m === 'string' ? m.trim() : '|')).filter(Boolean))].sort();
	if (at === null) throw new Fault('issued_at_missing', 'The snapshot has no issue time.');
	if (!issuerKey) throw new Fault('issuer_key', 'The snapshot has no valid issuer.');
	const issuer = idOf(issuerKey);
	if (!members.length || members.length > MEMBERS_MAX) throw new Fault('members_empty', `The snapshot has an invalid number of members: ${members.length}.`);
	// These characters would make the signed text ambiguous.
	if (members.some((m) => /[,|\x00-\x1f\x7f]/.test(m))) throw new Fault('member_invalid', 'The snapshot contains an invalid member.');
	if (textOf(o, 'cluster_id') !== cluster) throw new Fault('cluster_mismatch', 'The snapshot is for another cluster.');
	if (at > now + CLOCK_SLACK) throw new Fault('future', 'The snapshot is dated in the future. Check the clocks of this computer and of the signing host.');

	const d: Document = {
		cluster_id: cluster, issued_at: timeText(at), issuer_peer_id: issuer, members,
		admin_proof: readProof(o.admin_proof, cluster, issuer, ['admin', 'approver']), sig: textOf(o, 'sig'),
	};
	if (d.admin_proof.role !== 'admin') d.basis = readBasis(o.basis, d, at, system, now);
	if (periodOf(d.admin_proof, at) !== 'valid') throw new Fault('proof_window', 'The snapshot was signed outside the validity period of its admin proof.');
	if (!isSigned(snapshotText(d), d.sig, issuerKey)) throw new Fault('signature', 'The signature of the snapshot is invalid.');
	checkProof(d.admin_proof, system);
	const hash = sha256Hex(snapshotText(d)), reset = readReset(o.reset, cluster, system), chain = readChain(o.chain, cluster, hash, issuerKey);
	if (reset) d.reset = reset;
	if (chain) d.chain = chain;
	readDescription(o, d, hash, issuerKey);
	if (isVoid(d, at, hash)) throw new Fault('reset', 'The snapshot was invalidated with the system key.');
	return { document: d, at, hash };
}

/** Signs the successor of `base`, as `p2posctl member sign` does. `base` is null for the first snapshot of a
 * cluster. */
export function signSnapshot(members: Entry[], base: Snapshot | null, admin: { key: KeyPair; proof: Proof }, now: Instant, description: Description | null = null): Snapshot {
	const { key, proof } = admin, issuer = idOf(key.public), cluster = proof.cluster_id;
	if (base && base.at > now + CLOCK_SLACK) throw new Fault('clock', 'The clock of this computer is behind: the current snapshot has a later issue time.');
	const at = base && base.at >= now ? base.at + 1n : now;
	const period = periodOf(proof, at);
	if (period === 'early') throw new Fault('proof_early', 'The admin proof is not valid yet.');
	if (period === 'expired') throw new Fault('proof_expired', 'The admin proof has expired. Renew it on the Admins page.');
	if (readVoid(base?.document.reset).revoked.includes(issuer)) throw new Fault('issuer_revoked', 'This admin has been revoked, so every node would reject the snapshot.');
	const sorted = [...new Set(members)].sort();
	if (!sorted.length || sorted.length > MEMBERS_MAX) throw new Fault('members_empty', `A snapshot cannot have ${sorted.length} members.`);
	if (sorted.some((m) => canonicalEntry(m) !== m)) throw new Fault('member_invalid', 'A member is not a valid peer ID.');

	const d: Document = { cluster_id: cluster, issued_at: timeText(at), issuer_peer_id: issuer, members: sorted, admin_proof: proof, sig: '' };
	d.sig = sign(snapshotText(d), key);
	const hash = sha256Hex(snapshotText(d)), last = base?.document.chain;
	const before = last?.prev ? (last.prev.slice(0, 16) + last.before).slice(0, BEFORE_MAX * 16) : '';
	const chain: Chain = { prev: base?.hash ?? '', before, sig: '' };
	chain.sig = sign(chainText(cluster, hash, chain), key);
	if (base?.document.reset) d.reset = base.document.reset;
	d.chain = chain;
	if (description) d.description = { body: description, sig: sign(descriptionText(d, hash, description), key) };
	return { document: d, at, hash };
}

/** Attaches a reset, signed with the system key, to the snapshot that remains valid. */
export function signReset(list: Snapshot, say: { number: number; until: Instant; digits: string }, system: KeyPair): Snapshot {
	const { chain, ...d } = list.document;
	const reset: Reset = { number: say.number, from: timeText(list.at), until: timeText(say.until), void: chunks(say.digits), sig: '' };
	reset.sig = sign(resetText(d.cluster_id, reset), system);
	return { ...list, document: { ...d, reset, ...(chain ? { chain } : {}) } };
}

/** Checks the response to a push. Throws unless the node explicitly confirms that it has stored and applied the
 * snapshot. */
export function checkPushed(answer: string): void {
	let o: Fields | null = null;
	try {
		o = fieldsOf(JSON.parse(answer));
	} catch { /* reported below */ }
	if (o?.applied === true) return;
	const error = o ? textOf(o, 'error') : '';
	throw error ? new Fault('refused', `The node rejected the snapshot: ${error}.`, error) : new Fault('not_applied', 'The node did not confirm that it applied the snapshot.');
}
