// SPDX-License-Identifier: Apache-2.0
/** Voting and non-voting members. Pure. */
import type { Id, Status } from '../rpc/answers';

/** A member as a snapshot lists it: its peer ID, with a prefix if it does not vote. */
export type Entry = string;
const NON_VOTING = 'novote:';

export const isVoter = (entry: Entry): boolean => !entry.startsWith(NON_VOTING);
export const peerOf = (entry: Entry): Id => (isVoter(entry) ? entry : entry.slice(NON_VOTING.length));
export const entryOf = (id: Id, voting = true): Entry => (voting ? id : NON_VOTING + id);

export interface RoleChanges {
	added_non_voting: Id[];
	promoted: Id[];
	demoted: Id[];
}

export function compareRoles(from: Entry[], to: Entry[]): RoleChanges {
	const before = new Map(from.map((e) => [peerOf(e), isVoter(e)]));
	const select = (was: boolean | undefined, is: boolean): Id[] => to.filter((e) => isVoter(e) === is && before.get(peerOf(e)) === was).map(peerOf);
	return { added_non_voting: select(undefined, false), promoted: select(false, true), demoted: select(true, false) };
}

/** The counts that the quorum refers to. */
export const countVoters = ({ cluster }: Status): { voters: number; online: number } => ({ voters: cluster.voters, online: cluster.voters_online });
export const hasRoles = (status: Status): boolean => countVoters(status).voters < status.cluster.members;
