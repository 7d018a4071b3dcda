// SPDX-License-Identifier: Apache-2.0
/** Who may sign the list. Proofs are issued offline, so an admin who has never signed or connected is unknown to the cluster. */
import type { StoredSnapshot, Id } from './answers';
import { type Document, type Proof, readVoid } from './signed';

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

const DAY = 86_400_000;
/** Returns the whole days until a proof expires. The result is negative after it has expired. */
export const daysLeft = (p: Pick<Proof, 'valid_to'>, now: number): number => Math.floor((Date.parse(p.valid_to) - now) / DAY);
