// SPDX-License-Identifier: Apache-2.0
/** A planned membership change. It is encoded in the URL, so that the browser's Back button undoes it.
 * "#/change/+ID/-ID" adds one member and removes another, and "#/back/HASH" rolls back to an earlier snapshot. */
import type { Id, Plan } from '../rpc/answers';
import { quote } from './commands';
import { type Entry, entryOf, peerOf } from './roles';

export interface Draft {
	add: Id[];
	remove: Id[];
	/** The hash of the snapshot to roll back to. If it is set, `add` and `remove` are empty. */
	back?: string;
	/** A promotion or demotion, which is likewise a change of its own. */
	role?: { id: Id; voting: boolean };
	/** Likewise, the tags to grant to one member, and those to withdraw or deny. */
	tags?: { id: Id; set: string[]; remove: string[] };
}
export const NO_DRAFT: Draft = { add: [], remove: [] };

export function readDraft(route: string[]): Draft {
	const [at, id = ''] = route;
	if (at === 'approve') return { add: [id], remove: [] };
	if (at === 'remove') return { add: [], remove: [id] };
	if (at === 'back') return { add: [], remove: [], back: id };
	if (at === 'promote' || at === 'demote') return { add: [], remove: [], role: { id, voting: at === 'promote' } };
	const those = (sign: string): Id[] => [...new Set(route.slice(1).filter((x) => x.startsWith(sign)).map((x) => x.slice(1)))];
	if (at === 'tag') return { add: [], remove: [], tags: { id, set: those('+'), remove: those('-') } };
	return { add: those('+'), remove: those('-') };
}

/** Returns the URL of a page with this draft. */
export const draftLink = (d: Draft, page = 'change'): string => ['#', page, ...d.add.map((id) => `+${id}`), ...d.remove.map((id) => `-${id}`)].join('/');
export const tagLink = (id: Id, sign: '+' | '-', tags: string[]): string => ['#/tag', id, ...tags.map((tag) => sign + encodeURIComponent(tag))].join('/');
export const isEmpty = (d: Draft): boolean => !d.back && !d.role && !d.tags && !d.add.length && !d.remove.length;

/** Adds the addition or removal of a peer to the draft, or undoes it if the draft already contains it. */
export function toggled(d: Draft, what: 'add' | 'remove', id: Id): Draft {
	const those = d[what];
	return { ...d, [what]: those.includes(id) ? those.filter((x) => x !== id) : [...those, id] };
}

/** Returns the members after the change. For a rollback, these are `wanted`, the members of the earlier snapshot.
 * `nonVoting` are the added peers whose invitation gives them no vote. */
export function applied(members: Entry[], d: Draft, wanted: Entry[], nonVoting: Id[] = []): Entry[] {
	if (d.back) return wanted;
	const entries = new Map(members.map((e) => [peerOf(e), e]));
	for (const id of d.add) if (!entries.has(id)) entries.set(id, entryOf(id, !nonVoting.includes(id)));
	for (const id of d.remove) entries.delete(id);
	if (d.role && entries.has(d.role.id)) entries.set(d.role.id, entryOf(d.role.id, d.role.voting));
	return [...entries.values()];
}

export const majority = (members: number): number => (members ? Math.floor(members / 2) + 1 : 0);

export interface Difference {
	added: Id[];
	removed: Id[];
}
export function difference(from: Entry[], to: Entry[]): Difference {
	const before = new Set(from.map(peerOf)), after = new Set(to.map(peerOf));
	return { added: [...after].filter((id) => !before.has(id)), removed: [...before].filter((id) => !after.has(id)) };
}

/** The state alone does not say so on a server that removes itself. */
export const keepsQuorum = (p: Plan): boolean => p.state_after !== 'degraded' && !p.warnings.some((x) => x.type === 'would_lock_out_quorum');

/** Does the page ask for a typed confirmation? */
export const needsConfirmation = (p: Plan): boolean => !keepsQuorum(p) || p.warnings.some((x) => x.type !== 'no_spare');

/** The refusals of member.publish that the warnings of a plan announce. */
export const listRefusals = (p: Plan): string[] => p.warnings.flatMap(({ type }) => (type.startsWith('would_lock_out_') ? 'would_lock_out' : type.startsWith('leases_') ? 'leases_at_risk' : []));

/** A prefix that is long enough to identify a peer, as p2posctl prints it. */
const head = (id: Id): string => quote(id.slice(0, 20));
const KEY = '--admin-key @admin.key';

/** Returns the equivalent p2posctl command. `asking` are the peers with a pending join request. */
export function commandFor(d: Draft, asking: Id[], force = false): string {
	const flag = force ? ' --force' : '', add = d.add.map(quote);
	if (d.back) return `p2posctl member rollback ${quote(d.back.slice(0, 12))} ${KEY}${flag}`;
	if (d.role) return `p2posctl member role ${d.role.voting ? 'voting' : 'non-voting'} ${head(d.role.id)} ${KEY}${flag}`;
	if (d.tags) return ['p2posctl member tag', head(d.tags.id), ...d.tags.set.map(quote), ...d.tags.remove.map((tag) => `--remove ${quote(tag)}`), KEY + flag].join(' ');
	if (!add.length) return `p2posctl member remove ${d.remove.map(head).join(' ')} ${KEY}${flag}`;
	if (!d.remove.length) return `p2posctl member ${d.add.every((id) => asking.includes(id)) ? `approve ${d.add.map(head).join(' ')}` : `add ${add.join(' ')}`} ${KEY}${flag}`;
	const changes = [...add.map((id) => `--add ${id}`), ...d.remove.map((id) => `--remove ${quote(id)}`)].join(' ');
	return `p2posctl member plan ${changes} > draft.json && p2posctl member sign draft.json ${KEY} > signed.json && p2posctl member publish @signed.json${flag}`;
}
