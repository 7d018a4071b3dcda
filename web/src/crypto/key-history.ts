// SPDX-License-Identifier: Apache-2.0
/** Verifies past snapshots across replacements of the system key, as proto/trust/key_history.c does. A former key may
 * be stolen, so it verifies only the ancestors of a snapshot under the current key. */
import type { Admin, Backend } from '../rpc/backend';
import { Fault, now } from './canon';
import { isUnderOtherKey, readSnapshot } from '../model/publish';
import { type Document, readVoid, verifySnapshot } from './signed';

const ANCESTORS_MAX = 800; // a node stores no more; a longer search fails

interface Verified {
	document: Document;
	/** The system key that verifies it. */
	key: Uint8Array;
}

/** What was verified since the bundle was opened. Searches start at `head`, which was current at the first one. */
interface Cache {
	head?: Document;
	byHash: Map<string, Verified>;
}
const caches = new WeakMap<Admin, Cache>();

const download = async (backend: Backend, hash: string): Promise<unknown> => (await backend.ask('member.export', { hash })).snapshot;

/** Returns null if the proof of the snapshot is not signed by `key`. */
function verifyUnder(key: Uint8Array | null, admin: Admin, hash: string, raw: unknown): Verified | null {
	if (!key) return null;
	try {
		const snapshot = verifySnapshot(raw, admin.proof.cluster_id, key, now());
		if (snapshot.hash !== hash) throw new Fault('mismatch', 'The node returned a different snapshot than the one requested.');
		return { document: snapshot.document, key };
	} catch (e) {
		if (isUnderOtherKey(e)) return null;
		throw e;
	}
}

async function verifyAncestor(backend: Backend, admin: Admin, cache: Cache, hash: string, raw: unknown): Promise<Verified> {
	cache.head ??= (await readSnapshot(backend, admin)).document;
	let child: Verified = { document: cache.head, key: admin.system }, former: Uint8Array | null = null;
	for (let i = 0; i < ANCESTORS_MAX; i++) {
		const prev = child.document.chain?.prev;
		if (!prev) break;
		former = readVoid(child.document.reset).former ?? former;
		let parent: Verified | null = cache.byHash.get(prev) ?? null;
		if (!parent) {
			const unverified = prev === hash ? raw : await download(backend, prev);
			parent = verifyUnder(child.key, admin, prev, unverified) ?? verifyUnder(former, admin, prev, unverified);
		}
		if (!parent) break;
		if (prev === hash) return parent;
		cache.byHash.set(prev, parent);
		child = parent;
	}
	throw new Fault('unlinked', 'This snapshot cannot be verified: it has another system key, and the current snapshot is not linked to it.');
}

/** Fetches and verifies a stored snapshot. The result is not a Snapshot, so that nothing can be signed on top of it. */
export async function readPast(backend: Backend, admin: Admin, hash: string): Promise<Document> {
	const cache = caches.get(admin) ?? { byHash: new Map<string, Verified>() };
	caches.set(admin, cache);
	const known = cache.byHash.get(hash);
	if (known) return known.document;
	if (cache.byHash.size > ANCESTORS_MAX) cache.byHash.clear();
	const raw = await download(backend, hash);
	const found = verifyUnder(admin.system, admin, hash, raw) ?? await verifyAncestor(backend, admin, cache, hash, raw);
	cache.byHash.set(hash, found);
	return found.document;
}
