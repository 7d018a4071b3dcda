// SPDX-License-Identifier: Apache-2.0
/** Passphrase-protected bundles (p2pos.md, section 10), with the costs of proto/p2pos/passphrase_box.c. This code is
 * embedded together with js-libp2p (stack.ts). */
import { xchacha20poly1305 } from '@noble/ciphers/chacha.js';
import { argon2idAsync } from '@noble/hashes/argon2.js';
import { utf8 } from './canon';
import type { Sealed } from './signed';

/** Each guess costs three passes over 64 MiB. */
const COSTS = { t: 3, m: 64 * 1024, p: 1, dkLen: 32 };
const PASSPHRASE_MAX = 1024; // bytes

/** Returns null if the passphrase is wrong or the bundle was modified. The two cases cannot be distinguished. */
export async function unseal(s: Sealed, passphrase: string): Promise<string | null> {
	const words = utf8(passphrase);
	if (words.length > PASSPHRASE_MAX) return null;
	const key = await argon2idAsync(words, s.salt, COSTS);
	try {
		return new TextDecoder().decode(xchacha20poly1305(key, s.nonce).decrypt(s.box));
	} catch {
		return null;
	} finally {
		key.fill(0);
		words.fill(0);
	}
}

/** Encrypts the plain JSON of a bundle. */
export async function seal(text: string, passphrase: string): Promise<Sealed> {
	const salt = crypto.getRandomValues(new Uint8Array(16)), nonce = crypto.getRandomValues(new Uint8Array(24)), words = utf8(passphrase);
	const key = await argon2idAsync(words, salt, COSTS);
	const box = xchacha20poly1305(key, nonce).encrypt(utf8(text));
	key.fill(0);
	words.fill(0);
	return { salt, nonce, box };
}
