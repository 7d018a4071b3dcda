// SPDX-License-Identifier: Apache-2.0
/** Who may sign the list. Proofs are issued offline, so an admin who has never used one is unknown to the cluster. */
import type { StoredSnapshot, Id } from '../rpc/answers';
import type { KnownAdmin } from '../rpc/rpc-types';
import { type Document, type Proof, readVoid } from '../crypto/signed';

export interface AdminLine {
	id: Id;
	/** The snapshots that this admin has signed, newest first. */
	lists: StoredSnapshot[];
	isCurrent: boolean;
	isRevoked: boolean;
}

/** The admins that were created in this page since it was loaded. No server knows them yet. */
export const createdAdmins = new Map<Id, Proof>();

/** Lists the admins, with the signer of the current snapshot first and revoked admins last. `others` are known from
 * another source than `lists`. */
export function adminsOf(lists: StoredSnapshot[], held: Document, others: Id[], knownRevoked: Id[] = []): AdminLine[] {
	const revoked = [...knownRevoked, ...readVoid(held.reset).revoked];
	const ids = new Set([held.issuer_peer_id, ...others, ...lists.map((l) => l.issuer_peer_id), ...revoked]);
	return [...ids].map((id) => ({
		id, lists: lists.filter((l) => l.issuer_peer_id === id), isCurrent: id === held.issuer_peer_id, isRevoked: revoked.includes(id),
	})).sort((a, b) => Number(a.isRevoked) - Number(b.isRevoked));
}

export type Validity = Pick<KnownAdmin, 'state' | 'valid_to'>;

/** A state from a later release does not count. */
export const canSign = (v: Validity): boolean => v.state === 'valid' || v.state === 'expiring';

function judgeProof({ valid_from, valid_to }: Proof, now: number): Validity {
	if (now > Date.parse(valid_to)) return { state: 'expired', valid_to };
	return { state: now < Date.parse(valid_from) ? 'not_yet_valid' : 'valid', valid_to };
}

/** `recorded` is from the daemon's admin record. `proof` is one that the page has, which may not have been used yet. */
export function judgeAdmin(isRevoked: boolean, recorded: Validity | undefined, proof: Proof | undefined, now: number): Validity {
	if (isRevoked || recorded?.state === 'revoked') return { state: 'revoked', valid_to: '' };
	const own = proof && judgeProof(proof, now);
	if (!recorded) return own ?? { state: 'unknown', valid_to: '' };
	if (!own || !canSign(own)) return recorded;
	return Date.parse(own.valid_to) > Date.parse(recorded.valid_to) ? own : recorded;
}

const DAY = 86_400_000;
/** Returns the whole days until a proof expires. The result is negative after it has expired. */
export const daysLeft = (p: Pick<Proof, 'valid_to'>, now: number): number => Math.floor((Date.parse(p.valid_to) - now) / DAY);
