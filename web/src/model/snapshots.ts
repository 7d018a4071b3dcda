// SPDX-License-Identifier: Apache-2.0
/** Fetches complete snapshots. With an admin bundle, they are verified with the system key. */
import { useContext, useEffect, useMemo, useState } from 'preact/hooks';
import type { Answers } from '../rpc/answers';
import { BackendContext, type Polled, usePolling } from '../rpc/polling';
import { now } from '../crypto/canon';
import { readPast } from '../crypto/key-history';
import { type Document, verifySnapshot } from '../crypto/signed';

/** Returns the current snapshot, including its reset. */
export function useCurrentSnapshot(): Document | null {
	const admin = useContext(BackendContext)?.admin, data = usePolling('member.export', 5000).data;
	return useMemo(() => {
		if (!data || !admin) return data?.snapshot ?? null;
		try {
			return verifySnapshot(data.snapshot, admin.proof.cluster_id, admin.system, now()).document;
		} catch {
			return null; // the backend reports the error and switches to another node
		}
	}, [data, admin]);
}

/** Lists every stored snapshot and the admin record. At their limits that is under 1 MB, which fits into a response
 * over libp2p but is polled rarely. */
export function useFullHistory(withAdmins: boolean, turn: string): Polled<Answers['member.history']> {
	return usePolling('member.history', 15_000, { all: true, admins: withAdmins }, turn);
}

/** Fetches earlier snapshots by hash, one at a time. The value is null if the node no longer has that snapshot. */
export function useDocuments(hashes: string[]): Map<string, Document | null> {
	const backend = useContext(BackendContext);
	const [known, setKnown] = useState(new Map<string, Document | null>());
	const next = hashes.find((hash) => !known.has(hash));
	useEffect(() => {
		if (!next || !backend) return;
		const take = (d: Document | null): void => { setKnown((was) => new Map(was).set(next, d)); };
		const read = async (): Promise<Document> => (backend.admin ? readPast(backend, backend.admin, next) : (await backend.ask('member.export', { hash: next })).snapshot);
		read().then(take, () => { take(null); });
	}, [backend, next]);
	return known;
}
