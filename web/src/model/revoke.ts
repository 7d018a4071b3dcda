// SPDX-License-Identifier: Apache-2.0
/** Plans and signs the revocation of an admin key, as `p2posctl admin revoke` does (reliability.md, R-16). The
 * functions are pure. */
import { bytesToHex } from '@noble/hashes/utils.js';
import type { StoredSnapshot, Id } from '../rpc/answers';
import { Fault, type Instant, instant, keyOf, type KeyPair } from '../crypto/canon';
import { FORMERLY, type Snapshot, readVoid, REVOKED, signReset, STANDING } from '../crypto/signed';

const PIECES_MAX = 60, REVOKED_MAX = 8; // the capacity of a reset
const KEYS_MAX = 1024; // the revoked keys of a cluster

const at = (l: StoredSnapshot): Instant => instant(l.issued_at) ?? 0n;

export interface Revocation {
	/** The snapshot that is current after the revocation. */
	stands: StoredSnapshot;
	/** The admin's snapshots that become void. */
	falls: StoredSnapshot[];
	/** Other admins have built on this admin's snapshots, so those changes remain. */
	hasSuccessors: boolean;
	/** The revoked admins, ending with the most recent. Empty if the node knows only those in its current reset. */
	known: Id[];
}

/** `lists` are the snapshots that the node has accepted. Those that `admin` signed at or after `since` become void. */
export function planRevocation(admin: Id, since: Instant, held: Snapshot, lists: StoredSnapshot[], known: Id[] = []): Revocation {
	const said = readVoid(held.document.reset);
	const good = lists.filter((l) => !l.revoked && !said.lists.includes(l.hash.slice(0, 16)) && (!said.revoked.includes(l.issuer_peer_id) || said.standing.includes(l.hash.slice(32))));
	const isAffected = (l: StoredSnapshot): boolean => l.issuer_peer_id === admin && at(l) >= since;
	const [stands] = good.filter((l) => !isAffected(l)).sort((a, b) => (at(a) < at(b) ? 1 : -1)), affected = good.filter(isAffected);
	if (!stands) throw new Fault('none_left', 'No valid snapshot would remain. Have another admin sign the membership first, or keep a snapshot of this admin.');
	const falls = affected.filter((l) => at(l) >= at(stands));
	return { stands, falls, hasSuccessors: falls.length < affected.length, known };
}

/** Returns the remaining snapshot with a reset that revokes the admin. */
export function signRevocation(admin: Id, { falls, known }: Revocation, stands: Snapshot, held: Snapshot, system: KeyPair): Snapshot {
	const last = held.document.reset, said = readVoid(last), limit = known.length ? KEYS_MAX : REVOKED_MAX;
	const all = [...(known.length ? known : said.revoked).filter((id) => id !== admin), admin], revoked = all.slice(-REVOKED_MAX);
	if (all.length > limit) throw new Fault('revoked_many', `${limit} admins are revoked already, as many as can be.`);
	const until = instant(last?.until ?? ''), isRunning = until !== null && until > stands.at;
	const lists = [...new Set([...falls.map((l) => l.hash.slice(0, 16)), ...(isRunning ? said.lists : [])])];
	// This reset may replace the only one from which an audit can learn the former key.
	const former = said.former ? FORMERLY + bytesToHex(said.former) : '';
	const admins = STANDING + stands.hash.slice(32) + former + revoked.map((id) => REVOKED + bytesToHex(keyOf(id) ?? new Uint8Array())).join('');
	return signReset(stands, { number: (last?.number ?? 0) + 1, until: isRunning ? until : stands.at, digits: (admins + lists.join('')).slice(0, PIECES_MAX * 16) }, system);
}
