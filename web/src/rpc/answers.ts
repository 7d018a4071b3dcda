// SPDX-License-Identifier: Apache-2.0
/** The types of RPC results under the names that the pages use. rpc-types.ts is generated from the daemon's tables. */
import type { Id, NodeReport, Results } from './rpc-types';
import type { Document } from '../crypto/signed';

export type {
	Away, Candidate, Contact, Conversation, Explanation, Group, Id, JoinRequest as Pending, Lease, Level, ListedMessage as Message, Member, MessagePage,
	PeerDetails as Guest, Plan, PostgresCopy, Sent, Service, Status, Step, StoredSnapshot, Time, TimelineEvent as Event, Verdict, Warning,
} from './rpc-types';

export type Params = Record<string, string | number | boolean | string[]>;

/** The part of a member's report that the page can also fill in from the queried server's own status. */
export type Node = Pick<NodeReport, 'peer_id' | 'error' | 'uptime_s' | 'snapshot' | 'clock_ahead_ms' | 'links' | 'events' | 'complete'>;

/** A message or file event from the control socket. After `subscribed`, earlier events may have been missed. */
export interface MessagingEvent {
	type: 'subscribed' | 'msg.received' | 'msg.delivered' | 'msg.read' | 'msg.dead' | 'file.progress' | 'file.done';
	time?: string;
	id?: string;
	peer_id?: Id;
	topic?: string | null;
	reason?: string | null;
	direction?: 'in' | 'out';
	root?: string;
	bytes?: number;
}

/** The RPC types treat a signed snapshot as any object. */
export interface Answers extends Omit<Results, 'member.export'> {
	'member.export': Omit<Results['member.export'], 'snapshot'> & { snapshot: Document };
}
export type Method = keyof Answers;
