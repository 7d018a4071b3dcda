// SPDX-License-Identifier: Apache-2.0
/** Publishes a signed change and confirms that it was applied. Every snapshot from a node is verified with the
 * system key. */
import type { Id } from '../rpc/answers';
import { Fault, type Instant, type KeyPair, now } from '../crypto/canon';
import { descriptionOf } from '../crypto/description';
import { type Admin, type Backend, Refused } from '../rpc/backend';
import { planRevocation, type Revocation, signRevocation } from './revoke';
import { type Snapshot, readVoid, verifySnapshot } from '../crypto/signed';

/** Fetches and verifies the node's current snapshot, or the stored one with this hash. */
export async function readSnapshot(backend: Backend, admin: Admin, hash?: string): Promise<Snapshot> {
	const { snapshot } = await backend.ask('member.export', hash ? { hash } : {});
	const list = verifySnapshot(snapshot, admin.proof.cluster_id, admin.system, now());
	if (hash && list.hash !== hash) throw new Fault('mismatch', 'The node returned a different snapshot than the one requested.');
	return list;
}

export const isUnderOtherKey = (e: unknown): boolean => e instanceof Fault && e.reason === 'proof_signature';

/** Returns the current snapshot, or null on a node that has none yet. */
export async function readCurrent(backend: Backend, admin: Admin): Promise<Snapshot | null> {
	try {
		return await readSnapshot(backend, admin);
	} catch (e) {
		if (e instanceof Refused && e.reason === 'unconfigured') return null;
		throw e;
	}
}

/** Another admin published first. That snapshot is current, and none of its changes were undone. */
export class ConcurrentChange extends Error {
	constructor(readonly by: Snapshot) {
		super('The membership has changed.');
	}
}

/** The refusals of member.publish that p2posctl overrides with --force. */
const OVERRIDABLE = ['no_quorum', 'unconfigured', 'would_lock_out', 'leases_at_risk'];

export const isOverridable = (e: Refused): boolean => OVERRIDABLE.includes(e.reason);

/** Returns whether a quorum confirmed the change. A push is unchecked, so it only follows a refusal in `accepted`. */
async function send(backend: Backend, admin: Admin, next: Snapshot, base: Snapshot | null, accepted: string[]): Promise<boolean> {
	try {
		return await admin.submit(next, base);
	} catch (e) {
		if (!(e instanceof Refused)) throw e;
		if (!isOverridable(e)) {
			if ((await readCurrent(backend, admin))?.hash === base?.hash) throw e;
			return false; // the node has applied this change or a concurrent one
		}
		if (!accepted.includes(e.reason)) throw e;
	}
	await admin.push(next);
	return false;
}

export interface Published {
	list: Snapshot;
	/** A concurrent change may still replace it. */
	isUnconfirmed: boolean;
}

/** Publishes `members` as the successor of `base`, or as the first snapshot. Returns the snapshot as read back from
 * the node. `accepted` are the reasons for a refusal that the user has seen and chosen to override. The
 * description stays as it is unless another is given. */
export async function publish(backend: Backend, admin: Admin, base: Snapshot | null, members: Id[], accepted: string[] = [], description = descriptionOf(base?.document)): Promise<Published> {
	await admin.compare?.();
	const held = base ? await readSnapshot(backend, admin) : await readCurrent(backend, admin);
	if (held && held.hash !== base?.hash) throw new ConcurrentChange(held);
	const next = admin.sign(members, held, description);
	const isConfirmed = await send(backend, admin, next, held, accepted);
	const after = await readSnapshot(backend, admin);
	if (after.hash === held?.hash) throw new Fault('lost', 'The node reported that it accepted the snapshot, but still has the previous one.');
	if (after.hash !== next.hash) throw new ConcurrentChange(after);
	return { list: after, isUnconfirmed: held !== null && !isConfirmed };
}

export interface PreparedRevocation {
	plan: Revocation;
	held: Snapshot;
	stands: Snapshot;
}

/** Selects the remaining snapshot among all stored ones. It must verify under the current system key. */
export async function prepareRevocation(backend: Backend, admin: Admin, id: Id, since: Instant): Promise<PreparedRevocation> {
	const held = await readSnapshot(backend, admin);
	const history = await backend.ask('member.history', { all: true });
	const plan = planRevocation(id, since, held, history.snapshots, history.revoked_admins);
	try {
		return { plan, held, stands: await readSnapshot(backend, admin, plan.stands.hash) };
	} catch (e) {
		if (!isUnderOtherKey(e)) throw e;
		throw new Fault('former_key', 'This would invalidate every snapshot since the system key was replaced. Have another admin sign the membership first, or invalidate fewer snapshots.');
	}
}

/** Revokes an admin key by publishing the remaining snapshot with a reset from the system key. */
export async function revoke(backend: Backend, admin: Admin, id: Id, of: PreparedRevocation, system: KeyPair): Promise<void> {
	await admin.compare?.();
	const list = signRevocation(id, of.plan, of.stands, of.held, system);
	await admin.push(list);
	if (!readVoid((await readSnapshot(backend, admin)).document.reset).revoked.includes(id)) throw new Fault('lost', 'The node reported that it accepted the snapshot, but still has the previous one.');
}
