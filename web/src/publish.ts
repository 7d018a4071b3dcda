// SPDX-License-Identifier: Apache-2.0
/** A signed change, from the list that it starts from to the proof that it took. A node is believed nothing that the system key does not vouch for. */
import type { Id } from './answers';
import { Fault, type KeyPair, now } from './canon';
import { type Admin, type Door, Refused } from './door';
import { type Revocation, signRevocation } from './revoke';
import { type List, readVoid, verifyList } from './signed';

/** The list in force at the node, or one that it remembers. */
export async function readList(door: Door, admin: Admin, hash?: string): Promise<List> {
	const { snapshot } = await door.ask('member.export', hash ? { hash } : {});
	const list = verifyList(snapshot, admin.proof.cluster_id, admin.system, now());
	if (hash && list.hash !== hash) throw new Fault('mismatch', 'The node returned a different snapshot than the one requested.');
	return list;
}

/** The current list, or null on a node that has none yet. */
export async function readCurrent(door: Door, admin: Admin): Promise<List | null> {
	try {
		return await readList(door, admin);
	} catch (e) {
		if (e instanceof Refused && e.reason === 'unconfigured') return null;
		throw e;
	}
}

/** Somebody else was faster: his list is in force, and nothing of it was undone. */
export class Overtaken extends Error {
	constructor(readonly by: List) {
		super('The membership has changed.');
	}
}

/** Publishes `members` in the place of `base`, or as the first list. The list, as read again from the node that took it. */
export async function publish(door: Door, admin: Admin, base: List | null, members: Id[]): Promise<List> {
	await admin.compare?.();
	const held = base ? await readList(door, admin) : await readCurrent(door, admin);
	if (held && held.hash !== base?.hash) throw new Overtaken(held);
	const next = admin.sign(members, held);
	await admin.push(next);
	const after = await readList(door, admin);
	if (after.hash === held?.hash) throw new Fault('lost', 'The node reported that it accepted the snapshot, but still has the previous one.');
	if (after.hash !== next.hash) throw new Overtaken(after);
	return after;
}

/** Ends an admin's word: the list that stands is in force, with the system key's word beside it. */
export async function revoke(door: Door, admin: Admin, id: Id, of: { plan: Revocation; held: List; stands: List }, system: KeyPair): Promise<void> {
	await admin.compare?.();
	const list = signRevocation(id, of.plan, of.stands, of.held, system);
	await admin.push(list);
	if (!readVoid((await readList(door, admin)).document.reset).revoked.includes(id)) throw new Fault('lost', 'The node reported that it accepted the snapshot, but still has the previous one.');
}
