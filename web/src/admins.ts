// SPDX-License-Identifier: Apache-2.0
/** Who may sign the list. Proofs are issued offline, so an admin who has never signed or connected is unknown to the cluster. */
import type { HeldList, Id } from './answers';
import { type Document, type Proof, readVoid } from './signed';

export interface AdminLine {
	id: Id;
	/** His lists, newest first. */
	lists: HeldList[];
	isInForce: boolean;
	isRevoked: boolean;
}

/** The admins that were created in this page since it was loaded. No server knows them yet. */
export const createdAdmins = new Map<Id, Proof>();

/** The admin of the list in force first, who is revoked last. `others` are known in another way than from `lists`. */
export function adminsOf(lists: HeldList[], held: Document, others: Id[]): AdminLine[] {
	const { revoked } = readVoid(held.reset), ids = new Set([held.issuer_peer_id, ...others, ...lists.map((l) => l.issuer_peer_id), ...revoked]);
	return [...ids].map((id) => ({
		id, lists: lists.filter((l) => l.issuer_peer_id === id), isInForce: id === held.issuer_peer_id, isRevoked: revoked.includes(id),
	})).sort((a, b) => Number(a.isRevoked) - Number(b.isRevoked));
}

const DAY = 86_400_000;
/** Whole days that a proof still holds; below 0 it has ended. */
export const daysLeft = (p: Pick<Proof, 'valid_to'>, now: number): number => Math.floor((Date.parse(p.valid_to) - now) / DAY);
