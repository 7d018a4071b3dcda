// SPDX-License-Identifier: Apache-2.0
/** Maps peer IDs to names. A name is remembered while the page is open, even if the nodes forget it. */
import type { Id } from '../rpc/answers';

interface Named {
	peer_id: Id;
	name?: string | null;
}
const known = new Map<Id, string>();

/** Abbreviates a peer ID as the tables of p2posctl do. */
export const short = (id: Id): string => `${id.slice(0, 12)}..${id.slice(-8)}`;
export const displayName = (who: Named): string => who.name ?? short(who.peer_id);
export const nameOf = (id: Id): string => known.get(id) ?? short(id);
export const isKnownName = (word: string): boolean => [...known.values()].includes(word);

export function learn(peers: Named[]): void {
	for (const p of peers) if (p.name) known.set(p.peer_id, p.name);
}
