// SPDX-License-Identifier: Apache-2.0
/** Sorts and filters the member list. Pure. */
import type { Member } from '../rpc/answers';
import { displayName } from './names';

const collator = new Intl.Collator('en', { numeric: true });

/** Natural order: web2 comes before web10. */
export const compareText = (a: string, b: string): number => collator.compare(a, b);

/** A voter that is offline, and neither drained nor restarting. */
export const isMissed = (m: Member): boolean => m.voting && m.state === 'offline' && !m.drained_at && !m.restarting;

const urgency = (m: Member): number => (m.voting ? 3 : 0) + (m.drained_at || m.restarting ? 1 : m.state === 'offline' ? 2 : 0);

/** Voters first. Within each role, offline servers come first, then those in maintenance, then the others. */
export const sortServers = (members: Member[]): Member[] => [...members].sort((a, b) => urgency(b) - urgency(a) || compareText(displayName(a), displayName(b)));

const listPairs = (tags: Member['tags'] = {}): string[] => Object.entries(tags).map(([key, value]) => `${key}=${value}`);
/** The tags that an admin has granted. */
export const tagsOf = (m: Member): string[] => listPairs(m.tags);
export const claimsOf = (m: Member): string[] => listPairs(m.claimed_tags);

/** Each tag with its number of servers, the most common first. */
export function countTags(members: Member[]): [tag: string, servers: number][] {
	const counts = new Map<string, number>();
	for (const tag of members.flatMap(tagsOf)) counts.set(tag, (counts.get(tag) ?? 0) + 1);
	return [...counts].sort(([a, m], [b, n]) => n - m || compareText(a, b));
}

/** The servers that have all of `tags`, and that match every word of `query` in their name, address, tags or version, or at an end of their ID. */
export function filterServers(members: Member[], query: string, tags: string[]): Member[] {
	const words = query.split(/\s+/).filter(Boolean);
	return members.filter((m) => {
		const own = tagsOf(m), text = [m.name, m.address?.split('/')[2], m.version, ...own].join(' ').toLowerCase();
		// Short words occur in many IDs by chance.
		const matches = (word: string): boolean => text.includes(word.toLowerCase()) || (word.length >= 6 && (m.peer_id.startsWith(word) || m.peer_id.endsWith(word)));
		return tags.every((tag) => own.includes(tag)) && words.every(matches);
	});
}

/** "/ip4/192.0.2.7/udp/4100/quic-v1" as "192.0.2.7:4100". */
export function endpoint(address: string | null): string {
	const [, kind, host = '', , port = ''] = (address ?? '').split('/');
	return host ? (kind === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`) : '';
}
