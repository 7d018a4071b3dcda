// SPDX-License-Identifier: Apache-2.0
/** The types of RPC results, limited to the fields that the pages use. proto/rpc/README.md has all fields. */

import type { Document } from './signed';

export type Id = string;
export type Time = string;
export type Params = Record<string, string | number | boolean | string[]>;
export type State = 'unconfigured' | 'degraded' | 'healthy';

export interface SnapshotInfo {
	issued_at: Time;
	issuer_peer_id: Id;
	members: number;
	hash: string;
	source: string | null;
}

export interface Member {
	peer_id: Id;
	name: string | null;
	state: 'self' | 'online' | 'offline';
	last_seen_at: Time | null;
	rtt_ms: number | null;
	transport: string | null;
	address: string | null;
	relay_peer_id?: Id | null; // the relay through which it is connected
	error: string | null;
	version: string | null;
	tags: Record<string, string>;
	drained_at: Time | null;
	restarting: boolean;
}

export interface Alert {
	type: string;
	text: string;
	since: Time | null;
}

export interface Verdict {
	level: Level;
	code: string;
	subject: string | null;
	count: number;
	services: number;
	without_quorum: number;
	tolerates: number;
	text: string;
	tolerance_text: string | null;
}

export interface Status {
	generated_at: Time;
	node: { peer_id: Id; name: string | null; state: State; state_since: Time; version: string; uptime_s: number };
	cluster: {
		id: string;
		members: number;
		online: number;
		quorum: number;
		snapshot: SnapshotInfo | null;
		admin_proof: { peer_id: Id; valid_to: Time; days_left: number } | null;
	};
	members: Member[];
	pending: number;
	alerts: Alert[];
	/** Absent on older releases, as the next two. */
	failed_jobs?: string[];
	verdict?: Verdict;
	lease_status?: { used: boolean; voters?: { online: boolean }[]; quorum?: number; problem: { reason_code: string } | null; without_holder: { lease: string; reason_code: string; since: Time }[] } | null;
}

export interface Away {
	peer_id: Id;
	name?: string;
	why: string;
	last_seen_at: Time | null;
	drained_at: Time | null;
}

export interface Explanation {
	state: State;
	cause: string;
	finding: string | null;
	findings: string[];
	rule: string;
	lines: string[];
	notes: string[];
	remedies: string[];
	missing: Away[];
	peer?: { peer_id: Id; cause: string; lines: string[] };
}

export interface Lease {
	lease: string;
	holder: Id | null;
	holder_name?: string;
	since: Time | null;
	token: number | null;
	waiting: Id[];
	/** Of a lease that expired without a successor. */
	last_holder?: Id | null;
}

export type Level = 'ok' | 'warning' | 'critical';

/** A candidate's PostgreSQL data directory. */
export interface PostgresCopy {
	role: string;
	timeline: number | null;
	lag_bytes: number | null;
	synchronous: boolean;
	settings: Record<string, number>;
	/** The text is in English. */
	problems: { code: string; text: string }[];
}

/** A server that can run a service. */
export interface Candidate {
	peer_id: Id;
	name: string | null;
	online: boolean;
	state: string;
	reason: string | null;
	priority: number;
	summary: string | null;
	/** Earlier releases leave it out. */
	postgres?: PostgresCopy | null;
}

export interface Failover {
	time: Time;
	token: number;
	from: Id | null;
	from_name?: string | null;
	to: Id;
	to_name?: string | null;
	cause: string | null;
	gap_ms: number | null;
}

/** Clients have had no service for a while, whatever the attempts and holders. */
export interface Outage {
	since: Time;
	down_ms: number;
	cause: string;
	reason: string;
	attempts: number;
}

export interface Service {
	service: string;
	state: 'running' | 'starting' | 'failing' | 'no_holder' | 'stopped';
	level: Level;
	/** In English. */
	reason: string | null;
	holder: Id | null;
	holder_name?: string | null;
	since: Time | null;
	outage?: Outage | null;
	paused: boolean;
	/** Missing on a server that cannot stop services. */
	stopped?: boolean;
	definitions_differ: boolean;
	/** Its tiebreaker decides. Earlier releases leave it out. */
	without_quorum?: boolean;
	standbys: number;
	summary: string | null;
	candidates: Candidate[];
	/** Newest first. */
	failovers: Failover[];
}

export interface Event {
	at: Time;
	kind: 'state' | 'presence' | 'snapshot';
	peer_id?: Id | null;
	name?: string;
	what?: string;
	reason?: string | null;
	address?: string | null;
	from?: State;
	to?: State;
	hash?: string;
	issuer_peer_id?: Id | null;
	/** Of the events of a service or lease: its name, and the holder before `peer_id`. */
	subject?: string | null;
	token?: number | null;
	previous?: Id | null;
	cause?: string | null;
	gap_ms?: number | null;
	/** Of a start after a power cut or crash: the time since the last sign of life. */
	down_ms?: number;
	/** Of a run of a job; null if it has no result. */
	exit_code?: number | null;
	routine?: boolean;
	action?: string;
	members?: number;
}

export interface Node {
	peer_id: Id;
	error: string | null;
	uptime_s: number | null;
	snapshot: { issued_at: Time; hash: string } | null;
	clock_ahead_ms: number | null;
	links?: Record<Id, number | null> | null;
	events?: Event[];
	complete?: boolean;
}

export interface Pending {
	peer_id: Id;
	name: string | null;
	address: string | null;
	first_seen_at: Time;
	last_seen_at: Time;
	invitation: string | null;
	tags: string | null;
}

export interface Guest {
	peer_id: Id;
	name?: string | null;
	admin_session: boolean;
	agent_version: string | null;
}

export interface Plan {
	changed: boolean;
	added: Id[];
	removed: Id[];
	members: { before: number; after: number };
	quorum: { before: number; after: number };
	online: { now: number; after: number };
	state_after: State;
	warnings: { type: string; text: string }[];
}

export interface Warning {
	type: string;
	text: string;
}

export interface Consequence extends Warning {
	severity: 'info' | 'warning' | 'blocking';
	subject: string | null;
}

export interface StoredSnapshot extends SnapshotInfo {
	accepted_at: Time;
	current: boolean;
}

/** A message. In lists, it has only the beginning of its body. */
export interface Message {
	id: string;
	number: number;
	direction: 'in' | 'out';
	peer_id: Id;
	state: 'pending' | 'held' | 'delivered' | 'read' | 'dead';
	topic: string | null;
	created_at: Time;
	expires_at: Time;
	changed_at: Time;
	size: number;
	tries: number;
	in_reply_to: string | null;
	reason: string | null;
	/** The group to which it was sent. */
	group: string | null;
	/** Null if the body is not text. */
	preview: string | null;
}

export interface MessagePage {
	messages: Message[];
	next: number | null;
}

/** A conversation with a group or with one other server. */
export interface Conversation {
	peer_id: Id;
	name?: string;
	group: string | null;
	unread: number;
	last: Message;
}

/** A peer outside the cluster with which this node exchanges messages. */
export interface Contact {
	peer_id: Id;
	name: string | null;
	/** `unknown`: there is no connection, and the node dials this contact only while a message is waiting. */
	status: 'connected' | 'away' | 'unknown';
	blocked: boolean;
}

export interface Group {
	id: string;
	name: string;
	creator: Id;
	members: Id[];
}

/** A message or file event from the control socket. After `subscribed`, earlier events may have been missed. */
export interface MessagingEvent {
	type: 'subscribed' | 'msg.received' | 'msg.delivered' | 'msg.read' | 'msg.dead' | 'file.progress' | 'file.done';
	id?: string;
	peer_id?: Id;
	topic?: string | null;
	reason?: string | null;
	direction?: 'in' | 'out';
	root?: string;
	bytes?: number;
}

export interface Sent {
	messages: { id: string; peer_id: Id }[];
	failed: { peer_id: Id; reason: string }[];
}

export interface Answers {
	'rpc.hello': { role: 'reader' | 'admin' };
	'service.list': { services: Service[] };
	'service.move': object;
	'service.stop': object;
	'service.start': object;
	'service.restart': object;
	'service.pause': object;
	'service.resume': object;
	'lease.move': object;
	'lease.dismiss': object;
	'node.drain': { warnings?: Warning[] };
	'node.check': { safe: boolean; reason: string; consequences: Consequence[]; drain: { state: 'running' | 'done' | 'failed'; step: string; reason: string } | null };
	'node.undrain': object;
	'member.reject': object;
	'member.get': { member: { addresses: string[] } };
	'peer.list': { peers: { peer_id: Id; member: boolean }[] };
	'peer.get': { peer: Guest };
	'invite.make': { invite: { id: string; made_at: Time; until: Time }; join: string };
	'node.status': Status;
	'node.explain': Explanation;
	'status.nodes': { complete: boolean; nodes: Node[] };
	'lease.list': { leases: Lease[] };
	'timeline.get': { events: Event[]; complete: boolean };
	'member.pending': { pending: Pending[]; leaving: { peer_id: Id }[] };
	'member.history': { snapshots: StoredSnapshot[]; lost: StoredSnapshot[] };
	'member.export': { snapshot: Document; hash: string };
	'member.plan': Plan;
	'msg.list': MessagePage;
	'msg.talks': { talks: Conversation[]; next: number | null };
	'group.list': { groups: Group[] };
	'group.create': { group: Group };
	'group.add': { group: Group };
	'group.remove': { group: Group };
	'group.leave': { changed: boolean };
	'msg.get': { message: Omit<Message, 'preview'> & { type: string; body?: string; body_base64?: string; signed_by: Id | null } };
	'msg.queue': { peers: { peer_id: Id; reached: boolean; waiting: number }[] };
	'msg.send': Sent;
	'msg.read': { changed: boolean };
	'msg.retry': { changed: boolean };
	'msg.drop': { changed: boolean };
	'file.new': { upload: string };
	'file.send': Sent;
	/** An incoming file in the state `offered` waits to be accepted on this node. */
	'file.list': { messages: (Message & { file: { state: 'offered' | 'waits' | 'moves' | 'there' | 'ended' } })[]; next: number | null };
	'file.accept': { changed: boolean };
	'file.cancel': { changed: boolean };
	'contact.list': { contacts: Contact[]; next: number | null };
}
export type Method = keyof Answers;
