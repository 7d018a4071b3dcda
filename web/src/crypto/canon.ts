// SPDX-License-Identifier: Apache-2.0
/** The canonical encodings of keys, peer IDs, times and signatures in signed text (p2pos.md, section 2). */
import { ed25519 } from '@noble/curves/ed25519.js';
import { bytesToHex, hexToBytes } from '@noble/hashes/utils.js';
import { sha256 } from '@noble/hashes/sha2.js';
import type { Id, Time } from '../rpc/answers';

/** An error in reading or signing. Pages show their own text for `reason` if they have one. `detail` is the node's
 * message. */
export class Fault extends Error {
	constructor(readonly reason: string, message: string, readonly detail = '') {
		super(message);
	}
}

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
export const sha256Hex = (text: string): string => bytesToHex(sha256(utf8(text)));

export const base64 = (bytes: Uint8Array): string => btoa(String.fromCharCode(...bytes));
/** Decodes base64, ignoring white space. Returns null if the text is invalid. */
export function unbase64(text: string): Uint8Array | null {
	try {
		return Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
	} catch {
		return null;
	}
}

/* A libp2p key is a protobuf of its type and its bytes. A peer ID is the identity multihash of the public key. */
const PUBLIC_HEAD = [8, 1, 18, 32], PRIVATE_HEAD = [8, 1, 18, 64], OLD_PRIVATE_HEAD = [8, 1, 18, 96];
const ID_HEAD = 0x002408011220n, ID = /^1[1-9A-HJ-NP-Za-km-z]{51}$/;
const CID_HEAD = 0x0172002408011220n, CID = /^k[0-9a-z]{61}$/;
const BASE58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz', BASE36 = '0123456789abcdefghijklmnopqrstuvwxyz';
const number = (digits: string, base: string): bigint => Array.from(digits).reduce((n, c) => n * BigInt(base.length) + BigInt(base.indexOf(c)), 0n);

const startsWith = (bytes: Uint8Array, head: number[]): boolean => head.every((b, i) => bytes[i] === b);

/** Returns the Ed25519 key in a peer ID (12D3KooW… or the CID form k51…), or null if it has none. */
export function keyOf(id: string): Uint8Array | null {
	const n = ID.test(id) ? number(id, BASE58) : CID.test(id) ? number(id.slice(1), BASE36) : 0n;
	if (n >> 256n !== (id.startsWith('k') ? CID_HEAD : ID_HEAD)) return null;
	return hexToBytes(BigInt.asUintN(256, n).toString(16).padStart(64, '0'));
}

export function idOf(key: Uint8Array): Id {
	let n = (ID_HEAD << 256n) | BigInt(`0x${bytesToHex(key)}`), id = '';
	for (; n; n /= 58n) id = (BASE58[Number(n % 58n)] ?? '') + id;
	return `1${id}`; // base58 for the leading zero byte
}

export function readPublicKey(text: string): Uint8Array | null {
	const key = unbase64(text);
	return key?.length === 36 && startsWith(key, PUBLIC_HEAD) ? key.slice(4) : null;
}
export const publicKeyText = (key: Uint8Array): string => base64(Uint8Array.of(...PUBLIC_HEAD, ...key));

/** A private key. Its owner must wipe it after use. */
export interface KeyPair {
	seed: Uint8Array;
	public: Uint8Array;
}

export function newKeyPair(): KeyPair {
	const seed = crypto.getRandomValues(new Uint8Array(32));
	return { seed, public: ed25519.getPublicKey(seed) };
}

export function readKeyPair(text: string): KeyPair | null {
	const key = unbase64(text);
	try {
		if (!key || !(key.length === 68 && startsWith(key, PRIVATE_HEAD)) && !(key.length === 100 && startsWith(key, OLD_PRIVATE_HEAD))) return null;
		const seed = key.slice(4, 36), own = ed25519.getPublicKey(seed);
		// Signing with a public key that does not match the seed would reveal the private key.
		for (let at = 36; at < key.length; at += 32) if (!startsWith(key.subarray(at), [...own])) return null;
		return { seed, public: own };
	} finally {
		key?.fill(0);
	}
}
export const keyPairText = (pair: KeyPair): string => base64(Uint8Array.of(...PRIVATE_HEAD, ...pair.seed, ...pair.public));

export const sign = (text: string, pair: KeyPair): string => base64(ed25519.sign(utf8(text), pair.seed));
export function isSigned(text: string, sig: string, by: Uint8Array): boolean {
	const bytes = unbase64(sig);
	try {
		return bytes?.length === 64 && ed25519.verify(bytes, utf8(text), by, { zip215: false });
	} catch {
		return false; // `by` is not a point on the curve
	}
}

/** Nanoseconds since 1970. Snapshots are ordered by this time. */
export type Instant = bigint;
export const SECOND = 1_000_000_000n;
export const now = (): Instant => BigInt(Date.now()) * 1_000_000n;

const RFC3339 = /^(\d{4}-\d\d-\d\d)[Tt](\d\d:\d\d:\d\d)(?:\.(\d+))?(?:[Zz]|([+-])(\d\d):(\d\d))$/;

/** Parses an RFC 3339 time since 1970. Returns null for any other text. */
export function instant(text: string): Instant | null {
	const [, day = '', time = '', fraction = '', sign = '+', hours = '0', minutes = '0'] = RFC3339.exec(text) ?? [];
	const ms = Date.parse(`${day}T${time}Z`);
	// Date would accept 31 February as a day in March.
	if (Number.isNaN(ms) || new Date(ms).toISOString().slice(0, 19) !== `${day}T${time}` || Number(hours) > 23 || Number(minutes) > 59) return null;
	const away = (Number(hours) * 60 + Number(minutes)) * (sign === '-' ? 60 : -60);
	const at = (BigInt(ms / 1000) + BigInt(away)) * SECOND + BigInt(fraction.slice(0, 9).padEnd(9, '0'));
	return at < 0n ? null : at;
}

export function timeText(at: Instant): Time {
	const fraction = String(at % SECOND).padStart(9, '0').replace(/0+$/, '');
	return `${new Date(Number(at / SECOND) * 1000).toISOString().slice(0, 19)}${fraction && `.${fraction}`}Z`;
}
