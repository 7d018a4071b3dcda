// SPDX-License-Identifier: Apache-2.0
/** The peers that are connected to the queried server without being members. */
import { useContext, useEffect, useState } from 'preact/hooks';
import type { Guest } from './answers';
import { DoorContext, useAsk } from './ask';

const GUESTS_MAX = 32; // each costs a request; further ones are left out

export function useGuests(): Guest[] {
	const door = useContext(DoorContext), [guests, setGuests] = useState<Guest[]>([]);
	const peers = useAsk('peer.list', 3000).data?.peers;
	useEffect(() => {
		const fetchAll = async (): Promise<void> => {
			const found: Guest[] = [];
			for (const { peer_id: peer } of (peers ?? []).filter((p) => !p.member).slice(0, GUESTS_MAX)) {
				const answer = await door?.ask('peer.get', { peer }).catch(() => null); // it may have disconnected
				if (answer) found.push(answer.peer);
			}
			setGuests(found);
		};
		void fetchAll();
	}, [door, peers]);
	return guests;
}
