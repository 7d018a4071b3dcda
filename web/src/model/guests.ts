// SPDX-License-Identifier: Apache-2.0
/** The peers that are connected to the queried server without being members. */
import { useContext, useEffect, useState } from 'preact/hooks';
import type { Guest } from '../rpc/answers';
import { BackendContext, usePolling } from '../rpc/polling';

const GUESTS_MAX = 32; // each costs a request; further ones are left out

export function useGuests(): Guest[] {
	const backend = useContext(BackendContext), [guests, setGuests] = useState<Guest[]>([]);
	const peers = usePolling('peer.list', 3000).data?.peers;
	useEffect(() => {
		const fetchAll = async (): Promise<void> => {
			const found: Guest[] = [];
			for (const { peer_id: peer } of (peers ?? []).filter((p) => !p.member).slice(0, GUESTS_MAX)) {
				const answer = await backend?.ask('peer.get', { peer }).catch(() => null); // it may have disconnected
				if (answer) found.push(answer.peer);
			}
			setGuests(found);
		};
		void fetchAll();
	}, [backend, peers]);
	return guests;
}
