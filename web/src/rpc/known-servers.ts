// SPDX-License-Identifier: Apache-2.0
/** The members to which the page can fail over. Pure. */
import { isOutgoing } from './addresses';
import type { Id, Member } from './answers';

const SERVERS_MAX = 16; // further members are not dialled

export interface KnownServer {
	id: Id;
	/** It ends with the peer ID. */
	address: string;
	isOnline: boolean;
}

/** Follows the members of a status, online voters first. A member keeps its last address while none is reported, as
 * for the active server itself, which the page reached at `activeAddress`. */
export function updateServers(known: KnownServer[], members: Member[], active: Id, activeAddress: string): KnownServer[] {
	const rank = (m: Member): number => 2 * Number(m.state !== 'offline') + Number(m.voting);
	return [...members].sort((a, b) => rank(b) - rank(a)).flatMap((m) => {
		const reported = m.peer_id === active ? activeAddress.split('/p2p/')[0] : m.address;
		const address = reported && !isOutgoing(reported) ? `${reported}/p2p/${m.peer_id}` : known.find((s) => s.id === m.peer_id)?.address;
		return address ? { id: m.peer_id, address, isOnline: m.state !== 'offline' } : [];
	}).slice(0, SERVERS_MAX);
}
