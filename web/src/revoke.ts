// SPDX-License-Identifier: Apache-2.0
/** The end of an admin's word before his proof ends: what `p2posctl admin revoke` plans and signs (docs/reliability.md, R-16). Pure. */
import { bytesToHex } from '@noble/hashes/utils.js';
import type { HeldList, Id } from './answers';
import { Fault, type Instant, instant, keyOf, type KeyPair } from './canon';
import { type List, readVoid, REVOKED, signReset, STANDING } from './signed';

const PIECES_MAX = 60, REVOKED_MAX = 8; // what a reset has room for

const at = (l: HeldList): Instant => instant(l.issued_at) ?? 0n;

export interface Revocation {
	/** The list that is in force then, whoever signed it. */
	stands: HeldList;
	/** His lists that count no more. */
	falls: HeldList[];
	/** Others signed lists over his: what he changed stays in them. */
	hasHeirs: boolean;
}

/** `lists` are those that the node has accepted; of his, those as of `since` fall. */
export function planRevocation(admin: Id, since: Instant, held: List, lists: HeldList[]): Revocation {
	const said = readVoid(held.document.reset);
	const good = lists.filter((l) => !said.lists.includes(l.hash.slice(0, 16)) && (!said.revoked.includes(l.issuer_peer_id) || said.standing.includes(l.hash.slice(32))));
	const isHis = (l: HeldList): boolean => l.issuer_peer_id === admin && at(l) >= since;
	const [stands] = good.filter((l) => !isHis(l)).sort((a, b) => (at(a) < at(b) ? 1 : -1)), his = good.filter(isHis);
	if (!stands) throw new Fault('none_left', 'No valid snapshot would remain. Have another admin sign the membership first, or keep a snapshot of this admin.');
	const falls = his.filter((l) => at(l) >= at(stands));
	return { stands, falls, hasHeirs: falls.length < his.length };
}

/** The list that stands, with the system key's word beside it. */
export function signRevocation(admin: Id, { falls }: Revocation, stands: List, held: List, system: KeyPair): List {
	const last = held.document.reset, said = readVoid(last), revoked = [...new Set([...said.revoked, admin])];
	if (revoked.length > REVOKED_MAX) throw new Fault('revoked_many', `${REVOKED_MAX} admins are revoked already, as many as can be.`);
	const until = instant(last?.until ?? ''), isRunning = until !== null && until > stands.at;
	const lists = [...new Set([...falls.map((l) => l.hash.slice(0, 16)), ...(isRunning ? said.lists : [])])];
	const admins = STANDING + stands.hash.slice(32) + revoked.map((id) => REVOKED + bytesToHex(keyOf(id) ?? new Uint8Array())).join('');
	return signReset(stands, { number: (last?.number ?? 0) + 1, until: isRunning ? until : stands.at, digits: (admins + lists.join('')).slice(0, PIECES_MAX * 16) }, system);
}
