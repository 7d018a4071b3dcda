// SPDX-License-Identifier: Apache-2.0
// `make generated` writes this file from proto/rpc/results_*.c. Do not edit it.

/** A peer ID, in base58btc. */
export type Id = string;

/** RFC 3339 in UTC, truncated to milliseconds except in signed data. */
export type Time = string;

/** A multiaddr. */
export type Address = string;

/** The SHA-256 of a snapshot's signed text, as 64 lower-case hex digits. */
export type Hash = string;

/** The state of a node: not a member, without quorum, or with quorum. */
export type State = 'unconfigured' | 'degraded' | 'healthy';

export type Level = 'ok' | 'warning' | 'critical';

export type NetworkMode = 'public' | 'private';

export type Direction = 'in' | 'out';

export type Transport = 'tcp' | 'quic-v1' | 'ws' | 'wss' | 'relay';

export interface Changed {
	changed: boolean;
}

/** A peer that did not respond, or refused. */
export interface Failure {
	peer_id: Id;
	/** a code such as `not_connected`, `timeout`, `unsupported`, `refused` or `protocol` */
	reason: string;
	error: string | null;
	name?: string;
}

export interface PeerRef {
	peer_id: Id;
	name?: string;
}

/** The origin of an operation, as reported by the node on which it was requested. */
export interface Authorship {
	/** a Unix user, `uid N`, or `admin NAME` */
	author: string;
	/** the parameter `reason` of the request */
	author_reason?: string;
	/** that node */
	peer_id: Id;
	name?: string;
}

export interface NodeSummary {
	peer_id: Id;
	name: string | null;
	drained_at: Time | null;
	state: State;
	state_since: Time;
	state_reason: string | null;
	version: string;
	uptime_s: number;
	network_mode: NetworkMode;
	/** the announced addresses */
	listen: Address[];
	peer_name?: string;
}

export interface AdminProof {
	peer_id: Id;
	valid_to: Time;
	days_left: number;
	/** its admin can sign no further change */
	revoked?: boolean;
	name?: string;
}

/** `quorum` refers to these counts. */
export interface VoterCounts {
	/** the voting members */
	voters: number;
	voters_online: number;
}

/** Without a snapshot, the counts are 0. */
export interface ClusterSummary {
	id: string;
	members: number;
	online: number;
	/** online members with only indirect evidence */
	relayed: number;
	/** the age of the oldest such evidence */
	relayed_age_ms: number;
	quorum: number;
	/** the voting members */
	voters: number;
	voters_online: number;
	snapshot: SnapshotInfo | null;
	/** the proof of the current snapshot */
	admin_proof: AdminProof | null;
}

/** The certificate of the secure WebSocket listener. */
export interface Wss {
	port: number;
	names: string[];
	valid_to: Time | null;
	days_left: number | null;
	fault: string | null;
}

export interface HolePunches {
	ok: number;
	failed: number;
}

export interface Relay {
	/** this node acts as a relay */
	serves: boolean;
	reservations: number;
	reservations_max: number;
	circuits: number;
	/** requests refused because of a limit */
	refused: number;
	/** connections closed because of a limit */
	cut: number;
	/** relayed traffic */
	bytes: number;
	/** the relays that this node uses */
	places: PeerRef[];
	holepunch: HolePunches;
}

/** Whether external peers can dial: `public` if at least one address works, `private` if none does. */
export type Reach = 'public' | 'private' | 'unknown';

export interface ReachedAddress {
	address: Address;
	state: Reach;
	/** the address belongs to a NAT router */
	router: boolean;
	/** the member that tested it last */
	checked_by: Id | null;
	checked_at: Time | null;
	checked_by_name?: string;
}

/** The AutoNAT requests of other nodes. */
export interface AutonatChecks {
	served: number;
	refused: number;
}

export interface MappedPort {
	port: number;
	/** `udp` or `tcp` */
	transport: string;
	/** the external address */
	address: Address | null;
	error: string | null;
}

export interface PortMapping {
	/** `PCP`, `NAT-PMP` or `UPnP` */
	protocol: string | null;
	/** the router does not respond */
	silent: boolean;
	ports: MappedPort[];
}

export interface Reachability {
	state: Reach;
	addresses: ReachedAddress[];
	checks: AutonatChecks;
	/** null if none was requested */
	mapping: PortMapping | null;
}

export interface Alert {
	/** a code */
	type: string;
	text: string;
	since: Time | null;
	/** the lease, job or network */
	subject?: string;
	/** this occurrence needs no action, so its problem is a note */
	informational?: boolean;
}

/** A note does not change the verdict. */
export type ProblemLevel = 'critical' | 'warning' | 'note';

/** One part of a remedy. */
export interface Step {
	/** what to do, or the purpose of the command */
	text: string;
	command: string | null;
}

export interface Problem {
	/** one of the problems */
	code: string;
	level: ProblemLevel;
	/** the service, lease, job, network or member */
	subject: string | null;
	text: string;
	remedy: string | null;
	/** if it lasts, this node records it for the notification `problem` */
	notifies: boolean;
	/** it needs an operator, and follows neither from another problem nor from planned work */
	actionable: boolean;
	/** the parts of `remedy` */
	steps?: Step[];
	/** it is the most likely cause, with which the explanation of node.explain opens */
	is_cause?: boolean;
	/** the text of the verdict states it */
	in_verdict?: boolean;
	/** the `reason` of its service stands for it */
	in_service?: boolean;
	/** its remedy is among the `remedies` of node.explain */
	in_remedies?: boolean;
	/** an earlier problem has the same remedy */
	repeats_remedy?: boolean;
}

/** The first of the problems that applies. Later releases may add codes. */
export type VerdictCode = 'unconfigured' | 'no_quorum' | 'leases_unavailable' | 'no_holder' | 'service_failing' | 'commits_blocked' | 'no_candidate' | 'service_down' | 'service_stuck' | 'lease_vacant' | 'holder_unknown' | 'holder_unreachable' | 'without_quorum' | 'service_starting' | 'tiebreaker_silent' | 'service_unfenced' | 'no_standby' | 'service_stopped' | 'service_paused' | 'definitions_differ' | 'copy_problem' | 'hook_failed' | 'job_failed' | 'network_down' | 'lease_lost_repeatedly' | 'lease_network_slow' | 'no_tolerance' | 'hook_pending' | 'identity_conflict' | 'disk_full' | 'storage_failed' | 'no_descriptors' | 'membership_outdated' | 'member_outdated' | 'equivocation' | 'change_lost' | 'member_invalid' | 'insecure_accept_any_issuer' | 'system_key_missing' | 'system_key_old' | 'admin_proof_expired' | 'admin_proof_ends' | 'certificate' | 'clock_skew' | 'message_queue_full' | 'candidate_broken' | 'voter_unusable' | 'approver_needs_key' | 'approver_needs_proof' | 'approver_needs_signature' | 'approver_down' | 'member_behind' | 'voters_stalled' | 'leave_stalled' | 'command_stalled' | 'command_expired' | 'file_stalled' | 'certificate_stalled' | 'issuer_revoked' | 'invitation_closed' | 'invitation_expiring' | 'notify_hook_failing' | 'service_unreachable' | 'last_choice' | 'precondition_unmet' | 'disk_unusable' | 'database_replaced' | 'restart_would_fail' | 'not_enabled' | 'member_cannot_restart' | 'restored_alone' | 'listen_differs' | 'cluster_differs' | 'records_outdated' | 'announce_outdated' | 'service_degraded' | 'unknown_alert' | 'service_unconfirmed' | 'tolerance_unknown' | 'message_history_full' | 'job_overdue' | 'message_failed' | 'member_too_old' | 'tag_not_granted' | 'description_unsigned' | 'ok';

/** Whether the services are running, and whether another server may fail. */
export interface Verdict {
	level: Level;
	code: VerdictCode;
	/** the first service, lease, job or network to which the code applies */
	subject: string | null;
	/** the number of those */
	count: number;
	/** all services */
	services: number;
	/** services in an outage */
	down: number;
	/** services that run by their tiebreaker */
	without_quorum: number;
	/** how many servers may fail, whichever they are, without the loss of quorum or of a service; see Forecast */
	tolerates: number;
	/** the code in English */
	text: string;
	/** `tolerates` in English; it also names a lease without a standby */
	tolerance_text: string | null;
}

/** With the last two, the evidence for a prediction is missing. */
export type ForecastReason = 'loses_quorum' | 'splits_quorum' | 'no_standby' | 'cut_off' | 'commits_blocked' | 'no_promotion' | 'loses_resources' | 'unknown_path' | 'unknown_copies';

/** An online server whose failure alone would end the quorum or a running service. */
export interface EssentialServer {
	peer_id: Id;
	name: string | null;
	/** the first, if there are several */
	reason: ForecastReason;
	/** null if it concerns the quorum */
	service: string | null;
	/** the reason in English */
	text: string;
	peer_name?: string;
}

/** What would still work after further failures, as far as this node can see. */
export interface Forecast {
	/** there is evidence of a quorum, and of every service that is not stopped */
	serves: boolean;
	/**
	 * how many servers may fail, whichever they are; 0 unless `serves`. Two voters whose services all have a tiebreaker
	 * tolerate one, although the quorum does not
	 */
	tolerates: number;
	/** the same for the quorum alone */
	quorum_tolerates: number;
	must_not_fail: EssentialServer[];
}

/** Only the `current` key is in effect. */
export type SystemKeyState = 'old' | 'current' | 'new';

export interface SystemKey {
	public_key: string;
	state: SystemKeyState;
	/** this node's configuration lists it */
	local: boolean;
	/** the members that list it; Go members are not counted */
	count: number;
	/** the names of the first 8 of them */
	trusted_by: string;
}

export interface Trust {
	/** at most 16, those of this node first */
	system_keys: SystemKey[];
	/** a revocation has yet to be signed with the current key */
	old_revocations: boolean;
}

/** The outbound proxy. */
export interface Proxy {
	url: string;
	/** `proxy.hide_addresses` is in effect */
	hides_addresses: boolean;
	/** connections through the proxy */
	proxied: number;
	/** other connections, except relayed ones */
	direct: number;
}

export interface Status {
	generated_at: Time;
	/** always true */
	complete: boolean;
	node: NodeSummary;
	cluster: ClusterSummary;
	/** null if no certificate is configured or in use */
	wss: Wss | null;
	autotls: Autotls | null;
	relay: Relay | null;
	reachability: Reachability | null;
	/** reserved; always null */
	update: Record<string, unknown> | null;
	/** this node first, then by peer ID; empty without a snapshot */
	members: Member[];
	/** join requests */
	pending: number;
	alerts: Alert[];
	lease_status: LeaseStatus | null;
	/** jobs whose last run failed or has no result; the first 8 have an alert */
	failed_jobs: string[];
	trust: Trust;
	proxy: Proxy | null;
	forecast: Forecast;
	/** the most serious first; includes the alerts, and the findings of `node.explain` */
	problems: Problem[];
	verdict: Verdict;
}

export interface ObservedAddress {
	address: Address;
	/** how many peers reported it */
	peers: number;
	/** the host does not have this address (NAT) */
	translated: boolean;
}

export interface Drained {
	changed: boolean;
	drained_at: Time | null;
	/** connected members */
	members: number;
	/** those that acknowledged the change */
	told: number;
}

export type Severity = 'info' | 'warning' | 'blocking';

export interface Consequence {
	/** a code */
	type: string;
	severity: Severity;
	/** the name of a service or lease */
	subject: string | null;
	/** in English */
	text: string;
}

export type DrainState = 'running' | 'done' | 'failed';

export interface DrainProgress {
	state: DrainState;
	/** `check`, `restart_lease`, `announce`, `leases`, `services`, `done` or `failed` */
	step: string;
	reason: string;
}

export interface Check {
	operation: string;
	/** no consequence is blocking */
	safe: boolean;
	/** the first blocking consequence, or why the operation is safe */
	reason: string;
	/** the blocking ones first */
	consequences: Consequence[];
	/** the current or last safe drain of this node */
	drain: DrainProgress | null;
	/** for a stop or an upgrade: hold the lease `restart`, or another may stop too */
	takes_turn?: boolean;
}

export type EvidenceKind = 'direct' | 'relayed';

/** What this node knows of a member that may be offline. */
export interface Away {
	peer_id: Id;
	voting: boolean;
	/** the code of its newest evidence, or of the event that ended it */
	why: string | null;
	evidence: EvidenceKind | null;
	since: Time | null;
	last_seen_at: Time | null;
	drained_at: Time | null;
	connected: boolean;
	suspected: boolean;
	/** members that confirm the suspicion */
	witnesses: number;
	addresses: number;
	dialling: boolean;
	dial_failures: number;
	dial_error: string | null;
	dial_address: Address | null;
	dial_at: Time | null;
	next_dial_in_s: number | null;
	name?: string;
}

export type PeerState = 'self' | 'online' | 'offline' | 'guest' | 'unknown';

/** Here, `why` is the first of the lines. */
export interface ExplainedPeer {
	peer_id: Id;
	voting: boolean;
	/** the code of its newest evidence, or of the event that ended it */
	why: string | null;
	evidence: EvidenceKind | null;
	since: Time | null;
	last_seen_at: Time | null;
	drained_at: Time | null;
	connected: boolean;
	suspected: boolean;
	/** members that confirm the suspicion */
	witnesses: number;
	addresses: number;
	dialling: boolean;
	dial_failures: number;
	dial_error: string | null;
	dial_address: Address | null;
	dial_at: Time | null;
	next_dial_in_s: number | null;
	state: PeerState;
	/** a code */
	cause: string;
	lines: string[];
	name?: string;
}

export interface Explanation {
	state: State;
	since: Time;
	/** the first line */
	reason: string | null;
	/** the part of that line which states the most likely cause */
	diagnosis?: string | null;
	/** the part which counts the online voters; null on an unconfigured node */
	counts?: string | null;
	/** the reason code of the state */
	cause: string;
	/** the first of the findings; the first line describes it */
	finding: string | null;
	/** the underlying problems and risks */
	findings: string[];
	rule: string;
	/** the whole explanation */
	lines: string[];
	/** alerts and other remarks */
	notes: string[];
	/** the notes that are not among the `problems` of node.status */
	remarks?: string[];
	/** the lines that suggest a fix */
	remedies: string[];
	/** the parts of the remedies */
	steps?: Step[];
	/** the remedy that only counts the voters which must come online */
	outlook?: string | null;
	/** one for each service whose level is not ok */
	service_problems: string[];
	members: number;
	online: number;
	quorum: number;
	/** the voting members */
	voters: number;
	voters_online: number;
	/** the offline members, voters first */
	missing: Away[];
	/** only with the parameter `peer` */
	peer?: ExplainedPeer;
}

/** `own` means that `wss.cert` is set, so no certificate is requested. */
export type AutotlsState = 'off' | 'own' | 'waiting' | 'asking' | 'ok' | 'failed';

export interface AutotlsStep {
	/** `reachability`, `order`, `registration` or `certificate` */
	name: string;
	/** `-`, `waiting`, `running`, `ok` or `failed` */
	state: string;
	text: string | null;
}

export interface Autotls {
	state: AutotlsState;
	domain: string | null;
	port: number;
	steps: AutotlsStep[];
	not_after: Time | null;
	renew_at: Time | null;
	next_try_at: Time | null;
	/** consecutive failures */
	failures: number;
	/** of the last attempt; persists across restarts */
	last_error: string | null;
}

export interface AutotlsCheck {
	/** a code */
	name: string;
	subject: string | null;
	ok: boolean;
	answer: string | null;
}

export interface AutotlsChecks {
	ok: boolean;
	checks: AutotlsCheck[];
}

export interface ConfigValue {
	file: string;
	/** its device and inode, so that a client in another mount namespace can check that it sees the same file */
	file_id: string | null;
	key: string | null;
	/** a secret is shown as `(set)`, or as an empty string if it is unset */
	value: unknown;
}

export interface ConfigFault {
	/** a JSON pointer */
	pointer: string;
	message: string;
	line: number | null;
	column: number | null;
}

export interface ConfigChange {
	changed: boolean;
	/** keys */
	applied: string[];
	/** keys */
	needs_restart: string[];
	warnings: ConfigFault[];
}

export type TokenScope = 'events' | 'assist' | 'relay';

export interface HttpToken {
	name: string;
	scopes: TokenScope[];
	/** `valid`, or `over` once it has expired */
	state: string;
	made_at: Time;
	until: Time;
	/** reset by a restart */
	used_at: Time | null;
}

export type SnapshotSource = 'push' | 'sync' | 'local' | 'stored';

export interface SnapshotInfo {
	issued_at: Time;
	issuer_peer_id: Id;
	members: number;
	hash: Hash;
	source: SnapshotSource | null;
	issuer_name?: string;
}

export interface StoredSnapshot {
	issued_at: Time;
	issuer_peer_id: Id;
	members: number;
	hash: Hash;
	source: SnapshotSource | null;
	accepted_at: Time;
	current: boolean;
	/** the revocation of its issuer has invalidated it */
	revoked: boolean;
	issuer_name?: string;
}

export type MemberState = 'self' | 'online' | 'offline';

/** See redundant networks. */
export type PathState = 'up' | 'down' | 'unverified';

/** One of several networks between this node and a member. */
export interface NetworkPath {
	/** this node's subnet, such as `10.0.1.0/24` */
	network: string;
	/** on this node */
	interface: string;
	/** of the member */
	address: Address;
	state: PathState;
	since: Time | null;
	/** this node sends on it */
	active: boolean;
	preferred: boolean;
	/** null unless it is up */
	rtt_ms: number | null;
}

export interface Member {
	peer_id: Id;
	name: string | null;
	state: MemberState;
	/** it counts for the quorum */
	voting: boolean;
	last_seen_at: Time | null;
	rtt_ms: number | null;
	/** null without a connection */
	transport: Transport | null;
	/** as in `Connection` */
	proxied: boolean;
	/** that of the connection, or the last known one */
	address: Address | null;
	/** the relay; null for a direct connection */
	relay_peer_id: Id | null;
	/** of the last dial */
	error: string | null;
	version: string | null;
	/** those that an admin has granted */
	tags: Record<string, string>;
	/** from its `node.tags`, and neither granted nor denied */
	claimed_tags?: Record<string, string>;
	drained_at: Time | null;
	/** the users who rely on the drain */
	drained_by?: Authorship[];
	/** it has announced a restart */
	restarting: boolean;
	/** empty unless the connection has several */
	paths: NetworkPath[];
	/** one IP address of the member itself; only in `member.list` and `member.get` */
	ip?: string | null;
	peer_name?: string;
	relay_name?: string;
}

export interface Evidence {
	kind: EvidenceKind;
	at: Time;
}

export interface MemberDetails {
	peer_id: Id;
	name: string | null;
	state: MemberState;
	/** it counts for the quorum */
	voting: boolean;
	last_seen_at: Time | null;
	rtt_ms: number | null;
	/** null without a connection */
	transport: Transport | null;
	/** as in `Connection` */
	proxied: boolean;
	/** that of the connection, or the last known one */
	address: Address | null;
	/** the relay; null for a direct connection */
	relay_peer_id: Id | null;
	/** of the last dial */
	error: string | null;
	version: string | null;
	/** those that an admin has granted */
	tags: Record<string, string>;
	/** from its `node.tags`, and neither granted nor denied */
	claimed_tags?: Record<string, string>;
	drained_at: Time | null;
	/** the users who rely on the drain */
	drained_by?: Authorship[];
	/** it has announced a restart */
	restarting: boolean;
	/** empty unless the connection has several */
	paths: NetworkPath[];
	/** one IP address of the member itself; only in `member.list` and `member.get` */
	ip?: string | null;
	/** a code */
	why: string | null;
	since: Time | null;
	evidence: Evidence | null;
	addresses: Address[];
	connected: boolean;
	has_snapshot: boolean;
	has_other_snapshot: boolean;
	skew_ms: number | null;
	peer_name?: string;
	relay_name?: string;
}

export interface StatusRecord {
	peer_id: Id;
	last_remote_addr: string;
	last_seen_at: Time | null;
	/** `online` or `offline` */
	reachability: string;
	observed_by: Id;
	name?: string;
	observed_by_name?: string;
}

export interface SnapshotStamp {
	issued_at: Time;
	hash: Hash;
}

/** A member's first problem with one code, as in its own node.status. */
export interface MemberProblem {
	code: string;
	/** `critical`, `warning` or `note` */
	level: string;
	text: string;
	/** to be carried out on that member */
	remedy: string | null;
	/** its problems with this code */
	count: number;
}

/** A member's own report. If the member did not respond, it has only what this node knows. */
export interface NodeReport {
	peer_id: Id;
	name: string | null;
	seen: MemberState;
	last_seen_at: Time | null;
	/** why it did not respond, such as `not_connected`, `unsupported` or `timeout` */
	error: string | null;
	state: State | null;
	state_since: Time | null;
	state_reason: string | null;
	version: string | null;
	uptime_s: number | null;
	snapshot: SnapshotStamp | null;
	/** its clock offset; without a response, estimated to one second from heartbeats */
	clock_ahead_ms: number | null;
	/** the uncertainty of that offset */
	clock_within_ms: number | null;
	protocol: number | null;
	data_format: number | null;
	/** without `limit` and `links`: at most 16, most serious first; absent if it does not report them */
	problems?: MemberProblem[];
	/** with `links`: round-trip times in ms to at most 128 members, by peer ID; null if it does not report them */
	links?: Record<string, number | null> | null;
	/** with `limit`: oldest first, with exact times */
	events?: TimelineEvent[];
	/** with `limit`: no event was omitted */
	complete?: boolean;
	peer_name?: string;
}

/** A snapshot that a node has begun to publish. */
export interface ReservedSnapshot {
	issued_at: Time;
	hash: string;
	/** the number of its reset */
	reset: number;
}

/** An admin whose proof a member has seen in use. */
export interface KnownAdmin {
	peer_id: Id;
	valid_to: Time;
	/** `valid`, `expiring`, `expired`, `not_yet_valid`, `untrusted` or `revoked` */
	state: string;
	/** `admin`, or `approver` if it can only add and remove non-voting members */
	role: string;
	name?: string;
}

export interface JoinRequest {
	peer_id: Id;
	/** as the node states it */
	name: string | null;
	/** as seen by the member that it connected to */
	address: Address | null;
	first_seen_at: Time;
	last_seen_at: Time;
	tries: number;
	invitation: string | null;
	tags: string | null;
	online: boolean;
	/** false if its invitation is for non-voting members */
	voting: boolean;
	peer_name?: string;
}

export interface LeaveRequest {
	peer_id: Id;
	/** the invitation that admitted the member */
	invite_id?: string;
	name?: string;
}

export type Handover = 'required' | 'optional' | 'done';

export interface Equivocation {
	/** always `equivocation` */
	evidence: string;
	/** the two signed documents, the winning one first */
	snapshots: (Record<string, unknown>)[];
}

export interface BeforeAfter {
	before: number;
	after: number;
}

export interface OnlineChange {
	now: number;
	/** members of the draft that are online, connected or pending */
	after: number;
}

export interface Warning {
	/** a code */
	type: string;
	/** in a plan; `blocking` if the change has to be forced */
	severity?: Severity;
	/** in a plan: the name of a service or lease */
	subject?: string | null;
	text: string;
}

export interface DescriptionChange {
	/** `add` or `remove` */
	action: string;
	/** `name`, `tag`, `denial` (of a claimed tag), `admin`, `candidate`, or `services` for the first file */
	kind: string;
	/** the member or admin */
	peer_id?: Id;
	/** of a `candidate` */
	service?: string;
	value: string;
	/** it only signs what the nodes already use */
	in_effect?: boolean;
	name?: string;
}

export interface Plan {
	/** the document of proto/p2pos/draft.h, ready for `member diff` and `member sign` */
	draft: Record<string, unknown>;
	changed: boolean;
	added: Id[];
	removed: Id[];
	/** not removed despite `offline_for_ms`, because a service of theirs is down */
	kept?: Id[];
	/** those of `added` that will not vote */
	added_non_voting: Id[];
	promoted: Id[];
	demoted: Id[];
	members: BeforeAfter;
	voters: BeforeAfter;
	quorum: BeforeAfter;
	online: OnlineChange;
	voters_online: OnlineChange;
	state_after: State;
	warnings: Warning[];
	/** if the cluster has or gets a description */
	description_changes?: DescriptionChange[];
	/** likewise; that of `cluster.export` after the change */
	revision?: string;
	/** likewise; the tags of `added`, by peer ID */
	added_tags?: Record<string, unknown>;
	added_names?: (string | null)[];
	removed_names?: (string | null)[];
	kept_names?: (string | null)[];
	added_non_voting_names?: (string | null)[];
	promoted_names?: (string | null)[];
	demoted_names?: (string | null)[];
}

export interface Push {
	peer_id: Id;
	applied: boolean;
	name?: string;
}

export interface Publication {
	/** false if the snapshot is already current; nothing is pushed then */
	changed: boolean;
	/** this node has committed the snapshot to disk */
	applied: boolean;
	/**
	 * a quorum has confirmed it; false only with `force`, where changes cannot be ordered, or for a revocation or a
	 * recovery, which `member.confirm` completes
	 */
	confirmed: boolean;
	unconfirmed_because: string | null;
	snapshot: SnapshotInfo;
	/** the members that responded within 10 s */
	pushed: Push[];
	/** the others, except online non-neighbours; an offline member fetches the snapshot when it returns */
	failed: Failure[];
	/** none when forced */
	warnings: Warning[];
}

/** As SnapshotInfo, for a document that may be incomplete. */
export interface UnverifiedSnapshot {
	issued_at: Time | null;
	issuer_peer_id: Id | null;
	members: number;
	hash: Hash;
	/** always null */
	source: SnapshotSource | null;
	issuer_name?: string;
}

export type InviteState = 'open' | 'used_up' | 'expired' | 'revoked';

export interface Invite {
	id: string;
	state: InviteState;
	made_at: Time;
	until: Time;
	uses: number;
	/** the number of approved nodes */
	used: number;
	tags: string | null;
	/** the role of the nodes that it admits */
	voting: boolean;
	made_by: Id;
	/** nodes that have asked to join with it */
	pending: Id[];
	/** the approved nodes */
	admitted: Id[];
	/** those of them that are members now */
	members: Id[];
	made_by_name?: string;
	pending_names?: (string | null)[];
	admitted_names?: (string | null)[];
	members_names?: (string | null)[];
}

export type Security = 'noise' | 'tls';

export interface Connection {
	peer_id: Id;
	transport: Transport;
	security: Security;
	muxer: string;
	direction: Direction;
	/** this node dialled it through its proxy; false for a relayed connection */
	proxied: boolean;
	address: Address;
	relay_peer_id: Id | null;
	since: Time;
	rtt_ms: number | null;
	/** the highest round-trip time of each 5 s, for up to 5 min; null where none was measured */
	rtt_recent_ms: (number | null)[];
	streams: number;
	bytes_in: number;
	bytes_out: number;
	member: boolean;
	name?: string;
	relay_name?: string;
}

export interface PeerDetails {
	peer_id: Id;
	transport: Transport;
	security: Security;
	muxer: string;
	direction: Direction;
	/** this node dialled it through its proxy; false for a relayed connection */
	proxied: boolean;
	address: Address;
	relay_peer_id: Id | null;
	since: Time;
	rtt_ms: number | null;
	/** the highest round-trip time of each 5 s, for up to 5 min; null where none was measured */
	rtt_recent_ms: (number | null)[];
	streams: number;
	bytes_in: number;
	bytes_out: number;
	member: boolean;
	agent_version: string | null;
	protocols: string[];
	listen_addresses: Address[];
	guest: boolean;
	admin_session: boolean;
	contact: boolean;
	name?: string;
	relay_name?: string;
}

export interface RoundTrips {
	min: number;
	avg: number;
	max: number;
}

export type DialStep = 'resolve' | 'connect' | 'security' | 'muxer' | 'admit' | 'identify';

export interface TraceStep {
	step: DialStep;
	address: Address | null;
	ok: boolean;
	ms: number;
	detail: string | null;
	error: string | null;
}

export interface BootstrapEntry {
	/** `dns` or `multiaddr` */
	type: string;
	address: string;
	resolved: Address[];
	asked_at: Time | null;
	error: string | null;
	/** `config` or `added` */
	source: string;
	disabled: boolean;
}

/** `seen` is an earlier connection, and `record` is signed by the peer. */
export type AddressSource = 'seen' | 'config' | 'record' | 'identify' | 'dns' | 'hint' | 'mdns';

export interface KnownAddress {
	peer_id: Id;
	address: Address;
	source: AddressSource;
	last_success: Time | null;
	/** null after a later success */
	last_failure: Time | null;
	error: string | null;
	name?: string;
}

export interface BootstrapChange {
	changed: boolean;
	address: string;
}

export interface DnsRecord {
	text: string | null;
	address: Address | null;
	error: string | null;
	/** `not_member`, or `stale_address` if the member has another one; null on a non-member */
	mismatch: string | null;
}

export interface ResolvedName {
	name: string;
	/** no TXT record has an address, so the name was looked up as a host */
	host_only: boolean;
	/** with `host_only`: why the TXT lookup failed, so that records may exist */
	txt_error?: string | null;
	records: DnsRecord[];
	addresses: Address[];
	error: string | null;
	/** the error of DNS over HTTPS */
	doh_error: string | null;
}

export interface MeasuredPath {
	transport: Transport;
	address: Address;
	priority: number;
	rtt_ms: number | null;
	tries: number;
	answered: number;
	measured_at: Time;
}

export interface Reservation {
	peer_id: Id;
	until: Time;
	name?: string;
}

/** The recommended backoff. */
export interface Reconnect {
	/** 1000 */
	first_ms: number;
	/** 60000 */
	max_ms: number;
}

export type LeaseState = 'none' | 'waiting' | 'held' | 'ending';

export type Supervision = 'cgroup' | 'subreaper';

export interface Lease {
	lease: string;
	/** it belongs to a service */
	service: boolean;
	/** of a lease that expired without a successor */
	last_holder: Id | null;
	/** the last renewal of such a lease */
	vacant_since: Time | null;
	holder: Id | null;
	since: Time | null;
	/** the fencing token */
	token: number | null;
	/** its state on this node */
	here: LeaseState;
	/** on the holder: an operator moved the lease here */
	pinned: boolean;
	/** why this node is waiting */
	reason: string | null;
	/** a stable code for `reason` */
	reason_code: string | null;
	/** how this node's client stops its work */
	supervision: Supervision | null;
	/** time until it expires unless renewed; on the holder, until the work must stop */
	left_ms: number;
	/** on the holder, time until another node may start */
	hard_ms: number;
	/** on the holder, the term that it asks for at the moment */
	term_ms?: number;
	/** time until this node may vote for a new holder */
	fresh_ms: number;
	waiting: Id[];
	/** votes for this node */
	yes: number;
	/** all responses */
	answers: number;
	members: number;
	needed: number;
	/** for `lease.take` after a restart of the daemon */
	promise: string | null;
	last_holder_name?: string;
	holder_name?: string;
	waiting_names?: (string | null)[];
}

/** The state of the voter set. */
export type VoterPhase = 'agreed' | 'changing' | 'legacy' | 'recovering' | 'blocked';

export interface Voter {
	peer_id: Id;
	online: boolean;
	/** while it reports a slow disk */
	slow_fsync_ms?: number;
	name?: string;
}

/** Why this node can get no lease. It also raises the alert `leases_unavailable`. */
export interface LeaseProblem {
	/** see the codes and delays */
	reason_code: string;
	reason: string;
	fix: string | null;
	since: Time;
}

/**
 * A wanted lease without a known holder. It also raises the alert `lease_vacant`; vacancies beyond the eighth share one
 * alert.
 */
export interface Vacancy {
	lease: string;
	/** `expired` if it expired without a successor, whether it is wanted or not */
	reason_code: string;
	reason: string;
	since: Time;
}

export interface LeaseStatus {
	/** this node has seen a lease, or has a `problem` */
	used: boolean;
	phase: VoterPhase;
	phase_text: string;
	/** without an agreed set, the members */
	voters: Voter[];
	quorum: number;
	/** always null */
	old_node: Id | null;
	/** this node's last write as a voter failed */
	disk_failed: boolean;
	problem: LeaseProblem | null;
	without_holder: Vacancy[];
	/** the held leases for which no other node waits, except those of services and jobs */
	without_standby: string[];
	old_node_name?: string;
}

export interface StoredValue {
	lease: string;
	value: string | null;
	/** the fencing token of its writer */
	token: number | null;
}

export type PostgresRole = 'primary' | 'standby' | 'stopped' | 'unavailable' | 'rebuilding';

export interface PostgresProblem {
	/** see PostgreSQL copies */
	code: string;
	/** in English; it follows the node's name */
	text: string;
	/** in English */
	fix?: string;
}

/** `force` includes `adopt`. */
export type PostgresLossCause = 'rewind' | 'force';

/** The last commits that a copy has given up. */
export interface PostgresLoss {
	time: Time;
	cause: PostgresLossCause;
	/** at least this many; null if they could not be counted */
	commits: number | null;
	/** after `force`, a lower limit */
	wal_bytes: number | null;
	/** in English; it follows the node's name */
	text: string;
}

/** A candidate's PostgreSQL data directory. */
export interface PostgresCopy {
	role: PostgresRole;
	timeline: number | null;
	lag_bytes: number | null;
	synchronous: boolean;
	/** the primary has logical replication slots that a failover loses */
	local_slots: boolean;
	settings: Record<string, number>;
	problems: PostgresProblem[];
	/** for a day */
	discarded?: PostgresLoss;
}

/** An offline candidate is `stopped`. */
export type CandidateState = 'stopped' | 'standby' | 'not_ready' | 'backoff' | 'electing' | 'starting' | 'running' | 'failing' | 'stopping' | 'stuck';

export interface FailedStart {
	at: Time | null;
	/** in English */
	reason: string;
}

/**
 * A `service_port` is probed at the virtual IP while the node runs the service, and a `standby_port` at the node's own
 * address in that network.
 */
export type ProofKind = 'validation' | 'start' | 'hook' | 'route' | 'service_port' | 'standby_port';

/** With `unknown`, the observers disagree, or none is left. */
export type ProofResult = 'proven' | 'failed' | 'unknown' | 'untested';

/** The result of one test of a candidate. */
export interface Proof {
	kind: ProofKind;
	result: ProofResult;
	/** the virtual IP */
	address?: string;
	port?: number;
	/** since when a port has this result; for a start, when it failed or last ran */
	at?: Time;
	/** in English */
	reason?: string;
}

/** A node that can run a service. */
export interface Candidate {
	peer_id: Id;
	name: string | null;
	self: boolean;
	/**
	 * the IP address of this node's last direct connection to it; for an unconnected non-voting member, one that it
	 * advertises
	 */
	address: string | null;
	/** its stable address; null for this node */
	ip: string | null;
	online: boolean;
	state: CandidateState;
	reason: string | null;
	priority: number;
	term_ms: number;
	ready_ms: number;
	token: number | null;
	rank: number | null;
	rank_token: number | null;
	definition: string | null;
	summary: string | null;
	details: Record<string, string>;
	/** what is left of its backoff, by its clock and this node's; 0 without one */
	backoff_ms: number;
	/** the last order that it has seen; null if it ignores orders */
	order: number | null;
	/** a hash of the settings that it cannot reload */
	reload_key: string | null;
	drained: boolean;
	/** null for a stopped candidate */
	postgres: PostgresCopy | null;
	/** the resources of the running service that its definition lacks, in English */
	lacks: string | null;
	/** a hash of each resource, if the summary is cut */
	resources?: string;
	/** its node reports the following fields */
	has_evidence: boolean;
	/** it takes over only if no other standby can, and does not count as ready */
	last_choice: boolean;
	/** no other node has run the service since this one */
	ran_last?: boolean;
	/** when the service last ran there with its present definition */
	last_ran_at?: Time;
	/** until a start there succeeds, or `service.clear` is called there */
	failed_start?: FailedStart;
	/** why clients may not reach it, in English */
	unreachable?: string;
	/** why it would not run the service after a restart, in English */
	restart_error?: string;
	/** a violated precondition that does no harm, in English */
	warning?: string;
	proofs?: Proof[];
	peer_name?: string;
}

/** A candidate on another node that defines an address of this node's candidate. */
export interface Overlap {
	service: string;
	/** its name, or else its ID */
	node: string;
	/** as in Candidate */
	address: string | null;
	/** the hashes of the addresses that both define */
	resources: string;
	/** as it last reported */
	state: CandidateState;
	token: number | null;
	/** null until it has announced its addresses */
	announcement: number | null;
	contested: boolean;
	online: boolean;
	/** the lease under which it reported is not known to have ended */
	current: boolean;
}

/** Why a holder stopped serving. */
export type Cause = 'moved' | 'drained' | 'check_failed' | 'resource_failed' | 'failback' | 'outranked' | 'stopped' | 'lease_lost' | 'stalled' | 'crashed' | 'outage' | 'offline' | 'unknown';

export interface Failover {
	time: Time;
	token: number | null;
	from: Id | null;
	from_name: string | null;
	to: Id;
	to_name: string | null;
	cause: Cause;
	reason: string;
	/** how long the service did not run, from the first failed check */
	gap_ms: number | null;
}

/** Clients have had no service for at least 10 s. An operator's stop is not an outage. */
export interface Outage {
	since: Time;
	down_ms: number;
	cause: Cause;
	/** in English */
	reason: string;
	/** failed starts since it began */
	attempts: number;
}

export type ServiceState = 'running' | 'starting' | 'failing' | 'no_holder' | 'stopped';

/** Whether other members can connect to the holder. With `unanswered`, its ports are untested or unknown. */
export type ProbeResult = 'off' | 'pending' | 'reached' | 'unreachable' | 'unanswered';

export interface Service {
	service: string;
	state: ServiceState;
	/** `critical` during an outage, whatever the state */
	level: Level;
	/** why the level is not ok, in English */
	reason: string | null;
	holder: Id | null;
	holder_name: string | null;
	/** its stable address */
	holder_ip?: string | null;
	token: number | null;
	since: Time | null;
	paused: boolean;
	/** while it is paused */
	paused_by?: Authorship[];
	/** while it is stopped */
	stopped_by?: Authorship[];
	definitions_differ: boolean;
	/** the ready ones */
	standbys: number;
	summary: string | null;
	/** its tiebreaker decides; `token` is null, and so is `holder` if this node does not reach it */
	without_quorum: boolean;
	/** the last order is a stop */
	stopped: boolean;
	/** the number of the last stop, start or restart */
	order: number;
	/** the token of the holder that this order restarts */
	restart_token: number | null;
	/** this node may have missed an order */
	catching_up: boolean;
	candidates: Candidate[];
	/** the last 10, newest first */
	failovers: Failover[];
	outage: Outage | null;
	/** this node's `announcement` once a majority has confirmed it, and otherwise 0 */
	announced: number;
	probe: ProbeResult;
	/** a bit for each port in the holder's `proofs` that is not untested */
	probe_answered: number;
	/** a bit for each that the holder answers at its own address */
	probe_direct: number;
	/** if another service defines one of its addresses; at most 257, and not in lists */
	overlaps?: Overlap[];
}

export interface ServiceChange {
	changed: boolean;
	service: Service;
}

export type MessageState = 'pending' | 'held' | 'delivered' | 'read' | 'dead';

export type CommandState = 'waiting' | 'running' | 'interrupted' | 'retrying' | 'done' | 'failed' | 'rejected' | 'withdrawn' | 'stopping' | 'stopped';

/** The state of a command on its recipient. */
export interface CommandStatus {
	state: CommandState;
	/** how often a handler was started */
	attempts: number;
}

export interface MessageHeader {
	id: string;
	/** the sequence number on this node */
	number: number;
	direction: Direction;
	peer_id: Id;
	state: MessageState;
	topic: string | null;
	/** the media type */
	type: string;
	created_at: Time;
	expires_at: Time;
	changed_at: Time;
	size: number;
	tries: number;
	in_reply_to: string | null;
	/** the code of why it is dead */
	reason: string | null;
	/** the ID of the group to which it was sent */
	group: string | null;
	/** when this node learned of the delivery */
	delivered_at: Time | null;
	/** when this node learned that it was read */
	read_at: Time | null;
	/** `receiver_full` while the recipient's queue is full */
	delayed?: string;
	/** it has expired by the recipient's clock, but had not by this node's */
	clocks_differ?: boolean;
	/** the ID of the message with its handler's last reply or report */
	result_id?: string;
	/** for a message with a topic; on the sender, as the recipient last reported it */
	command?: CommandStatus;
	name?: string;
}

/**
 * `offered`: not yet accepted or started. `waits`: queued, or the peer is offline. `moves`: in progress. `there`:
 * complete.
 */
export type TransferState = 'offered' | 'waits' | 'moves' | 'there' | 'ended';

export interface Transfer {
	name: string;
	size: number;
	state: TransferState;
	/** bytes transferred */
	there: number;
	reason: string | null;
	/** `file`, `executable` or `directory` */
	kind: string;
	/** the name in the recipient's inbox, if known */
	stored_as: string | null;
	/** the hash of the content */
	root: string;
	/** why the download has failed for now; on the sender, the first cause that was reported */
	stalled?: string;
	/** the offer has several files; `file.list` has an entry for each, also beyond `limit` */
	pack?: boolean;
}

export interface ListedMessage {
	id: string;
	/** the sequence number on this node */
	number: number;
	direction: Direction;
	peer_id: Id;
	state: MessageState;
	topic: string | null;
	/** the media type */
	type: string;
	created_at: Time;
	expires_at: Time;
	changed_at: Time;
	size: number;
	tries: number;
	in_reply_to: string | null;
	/** the code of why it is dead */
	reason: string | null;
	/** the ID of the group to which it was sent */
	group: string | null;
	/** when this node learned of the delivery */
	delivered_at: Time | null;
	/** when this node learned that it was read */
	read_at: Time | null;
	/** `receiver_full` while the recipient's queue is full */
	delayed?: string;
	/** it has expired by the recipient's clock, but had not by this node's */
	clocks_differ?: boolean;
	/** the ID of the message with its handler's last reply or report */
	result_id?: string;
	/** for a message with a topic; on the sender, as the recipient last reported it */
	command?: CommandStatus;
	/** the beginning of the body; null if that is not text */
	preview: string | null;
	/** it has a signature, which may be invalid; `msg.get` verifies it */
	signed?: boolean;
	/** for a command that was sent with a file */
	file_name?: string;
	/** for a file offer; only `file.list` sets `stored_as` */
	file?: Transfer;
	name?: string;
}

export interface WholeMessage {
	id: string;
	/** the sequence number on this node */
	number: number;
	direction: Direction;
	peer_id: Id;
	state: MessageState;
	topic: string | null;
	/** the media type */
	type: string;
	created_at: Time;
	expires_at: Time;
	changed_at: Time;
	size: number;
	tries: number;
	in_reply_to: string | null;
	/** the code of why it is dead */
	reason: string | null;
	/** the ID of the group to which it was sent */
	group: string | null;
	/** when this node learned of the delivery */
	delivered_at: Time | null;
	/** when this node learned that it was read */
	read_at: Time | null;
	/** `receiver_full` while the recipient's queue is full */
	delayed?: string;
	/** it has expired by the recipient's clock, but had not by this node's */
	clocks_differ?: boolean;
	/** the ID of the message with its handler's last reply or report */
	result_id?: string;
	/** for a message with a topic; on the sender, as the recipient last reported it */
	command?: CommandStatus;
	body?: string;
	/** instead of `body`, for binary data */
	body_base64?: string;
	/** in a failure report: the handler's standard output, unless the body has exactly that */
	stdout_base64?: string;
	/** in a handler's result: its standard error */
	stderr_base64?: string;
	/** the signer, if it is a currently valid admin */
	signed_by: Id | null;
	/** in `msg.take` with `defer_start` and a limit of 1: the message as it was signed */
	signed_base64?: string;
	/** in `msg.take` without `defer_start`: it follows a newer command */
	late?: boolean;
	name?: string;
	signed_by_name?: string;
}

export interface SentMessage {
	id: string;
	peer_id: Id;
	name?: string;
}

export interface UnsentMessage {
	peer_id: Id;
	/** a code such as `queue_full`, `storage`, `blocked` or `not_a_contact` */
	reason: string;
	name?: string;
}

export interface Sent {
	messages: SentMessage[];
	failed: UnsentMessage[];
}

export interface Receiver {
	peer_id: Id;
	online: boolean;
	participant: boolean;
	/** it is connected and does not offer the message protocol */
	messaging_off: boolean;
	/** it is a connected member that accepts `pack` of `file.send` */
	takes_packs?: boolean;
	name?: string;
}

export interface MessagePage {
	messages: ListedMessage[];
	/** the `before` of the next page */
	next: number | null;
}

/** The messages with one group or one peer. */
export interface Conversation {
	peer_id: Id;
	group: string | null;
	unread: number;
	last: ListedMessage;
	/** the name of the group, if this node has left it */
	former_name?: string;
	name?: string;
}

/**
 * `pending`: it has not arrived, and no attempt is counted. `done`: the transfer has ended; check the content.
 * `unknown`: it was not offered.
 */
export type AttachmentState = 'pending' | 'done' | 'unknown' | 'ambiguous';

/** The file that a message refers to. */
export interface Attachment {
	state: AttachmentState;
	name: string;
	root: string;
	size: number;
	/** `file`, `executable` or `directory` */
	kind: string;
	/** a path */
	inbox: string | null;
}

export interface PeerQueue {
	peer_id: Id;
	/** above `mesh.full_limit`, also true for an online member that is being dialled */
	reached: boolean;
	/** it is connected and libp2p identify has not finished, so `reached` may be about to become true */
	identifying: boolean;
	online: boolean;
	/** it is connected and does not offer the message protocol */
	messaging_off: boolean;
	receiver_full: boolean;
	waiting: number;
	waiting_bytes: number;
	unread: number;
	unread_bytes: number;
	name?: string;
}

export type WithdrawalOutcome = 'withdrawn' | 'stopped' | 'finished' | 'started' | 'stopping' | 'offline' | 'no_answer' | 'may_arrive' | 'storage';

export interface Withdrawal {
	id: string;
	peer_id: Id;
	/** the command is not running and will not run; without `stop`, it also has never run */
	ok: boolean;
	outcome: WithdrawalOutcome;
	text: string;
	/** mailbox nodes that may still deliver a copy */
	unconfirmed: PeerRef[];
	command?: CommandStatus;
	name?: string;
}

/** `unknown`: there is no connection, and the node dials the contact only while a message is waiting. */
export type ContactStatus = 'connected' | 'away' | 'unknown';

/** A node outside the cluster with which this node exchanges messages. */
export interface Contact {
	peer_id: Id;
	name: string | null;
	address: Address | null;
	status: ContactStatus;
	last_seen_at: Time | null;
	/** when the key was added */
	added_at: Time | null;
	notes: string | null;
	blocked: boolean;
	/** the peer is not a contact, and is listed only because of a block */
	block_only: boolean;
	/** a user has compared the fingerprints */
	verified: boolean;
	fingerprint: string;
	/** the fingerprint as words */
	words: string;
	/** of the last dial */
	error: string | null;
	transport: Transport | null;
	/** its response to a contact request */
	answer: string | null;
	learned_addresses: Address[];
	peer_name?: string;
}

export interface ContactChange {
	contact: Contact;
	changed: boolean;
}

export interface ContactPage {
	/** by name */
	contacts: Contact[];
	/** the `from` of the next page */
	next: number | null;
}

export interface ContactRequest {
	peer_id: Id;
	claimed_name: string | null;
	received_at: Time;
	fingerprint: string;
	words: string;
	name?: string;
}

export interface Group {
	id: string;
	name: string;
	creator: Id;
	number: number;
	members: Id[];
	/** those that are neither cluster members nor contacts of this node */
	strangers: Id[];
	/** those of them that exchange no messages with this node */
	left_out: Id[];
	creator_name?: string;
	members_names?: (string | null)[];
	strangers_names?: (string | null)[];
	left_out_names?: (string | null)[];
}

export interface GroupChange {
	/** always true */
	changed: boolean;
	group: Group;
}

/** The event `file.done` follows. */
export interface Download {
	/** always true */
	changed: boolean;
	id: string;
	peer_id: Id;
	root: string;
	name: string;
	size: number;
	reached: boolean;
	/** if the offer has several files; each has its own event */
	files?: number;
	peer_name?: string;
}

export interface FileOffer {
	id: string;
	/** the sequence number on this node */
	number: number;
	direction: Direction;
	peer_id: Id;
	state: MessageState;
	topic: string | null;
	/** the media type */
	type: string;
	created_at: Time;
	expires_at: Time;
	changed_at: Time;
	size: number;
	tries: number;
	in_reply_to: string | null;
	/** the code of why it is dead */
	reason: string | null;
	/** the ID of the group to which it was sent */
	group: string | null;
	/** when this node learned of the delivery */
	delivered_at: Time | null;
	/** when this node learned that it was read */
	read_at: Time | null;
	/** `receiver_full` while the recipient's queue is full */
	delayed?: string;
	/** it has expired by the recipient's clock, but had not by this node's */
	clocks_differ?: boolean;
	/** the ID of the message with its handler's last reply or report */
	result_id?: string;
	/** for a message with a topic; on the sender, as the recipient last reported it */
	command?: CommandStatus;
	preview: string | null;
	signed?: boolean;
	file: Transfer;
	name?: string;
}

export type Role = 'reader' | 'admin';

export interface MethodSummary {
	name: string;
	role: Role;
	about: string;
}

export interface Parameter {
	name: string;
	type: string;
	/** it is required */
	must: boolean;
	about: string;
}

export interface ErrorSummary {
	code: number;
	reason: string;
	about: string;
}

export type LogLevel = 'error' | 'warn' | 'info' | 'debug';

export interface ModuleLevel {
	module: string;
	level: LogLevel;
	/** when the level ends */
	until?: Time;
}

export interface LogLevels {
	level: LogLevel;
	until?: Time;
	modules: ModuleLevel[];
}

export interface LogLine {
	time: Time;
	level: LogLevel;
	module: string;
	text: string | null;
}

export type TimelineKind = 'state' | 'presence' | 'snapshot';

export type JobOutcome = 'succeeded' | 'failed' | 'unknown';

/** Its kind decides which fields it has. */
export interface TimelineEvent {
	at: Time;
	kind: TimelineKind;
	/** what happened, in English and with names; the wording may change */
	sentence?: string;
	/** state */
	from?: State;
	/** state */
	to?: State;
	/** state: the voters online */
	online?: number;
	/** state: the voters; snapshot: all members */
	members?: number;
	/** state, presence */
	reason?: string | null;
	/** presence */
	peer_id?: Id | null;
	/** presence: what happened */
	what?: string;
	/** presence */
	address?: Address | null;
	/** presence */
	rtt_ms?: number | null;
	/** presence: orders the events independently of the clock */
	seq?: number;
	/** `started` after an unclean shutdown: the time since the last stored sign of life */
	down_ms?: number;
	/** the name of the service, lease or job */
	subject?: string;
	/** `operation`, `operation_failed`: such as `service.stop`; `subject` is its object */
	method?: string;
	/** likewise: it had the parameter `force` */
	forced?: boolean;
	/** as in Authorship */
	author?: string;
	/** likewise */
	author_reason?: string;
	/** `service_discarded`: as in PostgresLoss */
	commits?: number | null;
	/** likewise */
	wal_bytes?: number | null;
	token?: number | null;
	/** the former holder */
	previous?: Id | null;
	cause?: string | null;
	gap_ms?: number | null;
	/** `problem`, `problem_ended`, `holder_failed` */
	text?: string;
	/** `job_run` */
	outcome?: JobOutcome;
	/** `job_run` */
	exit_code?: number | null;
	/** `job_run` */
	duration_ms?: number | null;
	/** true for a successful job run, and for a lease that was acquired, released or refused */
	routine?: boolean;
	/** snapshot */
	action?: string;
	/** snapshot */
	issued_at?: Time | null;
	/** snapshot */
	issuer_peer_id?: Id | null;
	/** snapshot */
	hash?: Hash;
	/** snapshot */
	source?: string | null;
	name?: string;
	previous_name?: string;
	issuer_name?: string;
}

export interface NodeClaims {
	peer_id: Id;
	clock_ahead_ms: number;
	/** `{KEY: {TIME: STATE}}`; the states are `waiting`, `sending` and `sent` */
	claims: Record<string, unknown>;
	/** false for a non-voting member, which lets a voter send first */
	voting: boolean;
	/** only for this node: what other members have reported as sent, in the same form */
	receipts: Record<string, unknown> | null;
	name?: string;
}

export interface Limit {
	/** refers to reliability.md 2.4 */
	rule: string;
	name: string;
	max: number;
	/** what happens beyond `max` */
	past: string;
}

export interface UsedLimit {
	/** refers to reliability.md 2.4 */
	rule: string;
	name: string;
	max: number;
	/** what happens beyond `max` */
	past: string;
	used: number;
}

export interface Stream {
	peer_id: Id | null;
	protocol: string | null;
	direction: Direction;
	since: Time | null;
	name?: string;
}

export interface Timer {
	name: string;
	due_in_ms: number | null;
	about: string | null;
}

/** The fields of every event. */
export interface EventHeader {
	subscription: number;
	/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
	seq: number;
	time: Time;
	type: string;
	/** as in a TimelineEvent */
	sentence?: string;
}

/** A live event has these fields like its TimelineEvent. */
export interface RowFields {
	what?: string;
	subject?: string;
	previous?: Id | null;
	routine?: boolean;
	previous_name?: string;
}

/**
 * The actions up to `extended` concern this node. A refusal is reported when its reason changes, and every 10 s.
 * `moved` and `no_holder` (it expired 2 s ago and has no successor) are sent on every node, but not for the leases of
 * services and jobs. The last four report that a LeaseProblem or a Vacancy began or ended; `unavailable` is repeated
 * when its reason changes.
 */
export type LeaseAction = 'taken' | 'lost' | 'given' | 'refused' | 'wanted' | 'extended' | 'moved' | 'no_holder' | 'unavailable' | 'available' | 'vacant' | 'vacancy_ended';

/**
 * `changed` follows every change of the Service. `no_holder` is sent after 2 s. `down` and `up` mark the beginning and
 * the end of an Outage.
 */
export type ServiceAction = 'changed' | 'started' | 'moved' | 'no_holder' | 'paused' | 'resumed' | 'stopped' | 'restarted' | 'reload' | 'down' | 'up' | 'no_standby' | 'discarded';

export interface MessageNotice {
	id: string;
	peer_id: Id;
	topic: string | null;
	in_reply_to: string | null;
	/** a code */
	reason: string | null;
	name?: string;
}

/** The result of each method. */
export interface Results {
	'rpc.hello': {
		/** always `p2posd` */
		server: string;
		version: string;
		/** always 1 */
		api: number;
		role: Role;
		pid: number;
		ready: boolean;
		protocol: number;
		data_format: number;
		commit: string;
		/** the version that each library reports at run time, by name, such as `gnutls` */
		libraries: Record<string, string>;
	};
	'rpc.list': {
		methods: MethodSummary[];
	};
	'rpc.describe': {
		name: string;
		role: Role;
		about: string;
		params: Parameter[];
		/** the field names; `[]` marks an array, `{}` an object or null, and `?` a field that may be absent */
		result: string;
		errors: ErrorSummary[];
	};
	'rpc.discover': {
		openrpc: string;
		info: Record<string, unknown>;
		methods: (Record<string, unknown>)[];
		/** `x-events` has the schema of each type of event */
		components: Record<string, unknown>;
	};
	'node.status': Status;
	'node.health': {
		state: State;
		healthy: boolean;
		members: number;
		online: number;
		quorum: number;
		/** the voting members */
		voters: number;
		voters_online: number;
		since: Time;
		reason: string | null;
	};
	'node.id': {
		peer_id: Id;
		peer_id_cid: string;
		/** the libp2p protobuf form, in base64 */
		public_key: string;
		cluster_id: string;
		/** the fingerprint of the system key */
		cluster_fingerprint: string | null;
		name: string | null;
		address?: Address | null;
		/** the same as ID@ADDR */
		address_at?: string | null;
		/** why the address does not work from other networks */
		only_here?: string | null;
		fingerprint?: string;
		/** the fingerprint as words */
		words?: string;
		peer_name?: string;
	};
	'node.addresses': {
		listen: Address[];
		announce: Address[];
		observed: ObservedAddress[];
		/** addresses of the `announce` key that evidently no longer lead to this node */
		stale_announce: Address[];
		network_mode: NetworkMode;
	};
	'node.join_string': {
		join: string;
		left_out: Address[];
		/**
		 * set if it works only on the local network: `router_asked` (a port mapping is pending) or `no_public_address`
		 */
		only_here: string | null;
	};
	'node.stop': {
		/** always true */
		stopping: boolean;
		warnings: Warning[];
	};
	'node.restarting': {
		/** connected members that support the announcement */
		members: number;
		/** those that received it */
		told: number;
	};
	'node.drain': {
		changed: boolean;
		drained_at: Time | null;
		/** connected members */
		members: number;
		/** those that acknowledged the change */
		told: number;
		warnings: Warning[];
		/** only with `safe`; false only with `background` */
		safe_to_stop?: boolean;
		/** only with `safe`: why the node is safe to stop, or what the drain waits for */
		reason?: string;
	};
	'node.check': Check;
	'node.undrain': Drained;
	'node.reserve_restart': {
		left_ms: number;
	};
	'node.confirm': {
		/** always true */
		confirmed: boolean;
	};
	'node.explain': Explanation;
	'status.local': {
		generated_at: Time;
		peers: StatusRecord[];
	};
	'status.cluster': {
		generated_at: Time;
		complete: boolean;
		peers: StatusRecord[];
		failed: Failure[];
	};
	'status.nodes': {
		generated_at: Time;
		/** false if a member did not respond or events were omitted */
		complete: boolean;
		/** this node first */
		nodes: NodeReport[];
	};
	'member.list': {
		members: Member[];
		snapshot: SnapshotInfo | null;
		online: number;
		quorum: number;
		/** online members that would be cut off from the others if this node and all drained members stopped */
		cut_off_by_restart: number;
		/** the voting members */
		voters: number;
		voters_online: number;
		/**
		 * only on a non-voting member of a star: `max_age_ms` was given, and the list is complete and no older; if not,
		 * repeat the request
		 */
		current?: boolean;
	};
	'member.get': {
		member: MemberDetails;
	};
	'member.history': {
		snapshots: StoredSnapshot[];
		/** those whose change was overwritten by a concurrent one */
		lost: StoredSnapshot[];
		/** the last names of removed members, by peer ID */
		former_names?: Record<string, string>;
		/** every revoked admin key, ending with the most recent */
		revoked_admins: Id[];
		/** null unless requested */
		admins: KnownAdmin[] | null;
		/** one that needs `member recover`, as of the last `member.publish` or `member.confirm` here */
		dated_ahead: ReservedSnapshot | null;
		revoked_admins_names?: (string | null)[];
	};
	'member.pending': {
		/** newest first; at most 256 with an invitation and 64 without */
		pending: JoinRequest[];
		/** members that have asked to be removed */
		leaving: LeaveRequest[];
		/** requests of former members without a new invitation */
		removed: JoinRequest[];
	};
	'member.reject': PeerRef;
	'member.leave': {
		changed: boolean;
		leaving: boolean;
		removed: boolean;
		/** of its votes, once it is removed */
		handover: Handover | null;
	};
	'member.export': {
		/** the signed document of p2pos.md 3.5 */
		snapshot: Record<string, unknown>;
		hash: Hash;
	};
	'cluster.export': {
		/** see description.schema.json */
		description: Record<string, unknown>;
		/** its tags that are not granted yet; only before the first `cluster apply` */
		claimed: DescriptionChange[];
	};
	'member.evidence': {
		evidence: Equivocation;
		issued_at: Time;
	};
	'member.plan': Plan;
	'member.publish': Publication;
	'member.add_revocations': Changed;
	'member.confirm': Publication;
	'member.verify': {
		/** the snapshot would be accepted if it is also newer */
		valid: boolean;
		newer: boolean;
		/** the code of the failed check */
		detail: string | null;
		message: string | null;
		/** null if it cannot be parsed */
		snapshot: UnverifiedSnapshot | null;
	};
	'member.accept_name': {
		changed: boolean;
		name: string;
		peer_id: Id;
		peer_name?: string;
	};
	'member.sync': {
		changed: boolean;
		asked: number;
		failed: Failure[];
		snapshot: SnapshotInfo | null;
	};
	'peer.list': {
		peers: Connection[];
	};
	'peer.get': {
		peer: PeerDetails;
	};
	'peer.connect': {
		changed: boolean;
		peer: Connection;
	};
	'peer.disconnect': Changed;
	'peer.ping': {
		peer_id: Id;
		sent: number;
		received: number;
		rtt_ms: RoundTrips | null;
		/** null for a lost ping */
		samples: (number | null)[];
		name?: string;
	};
	'peer.perf': {
		peer_id: Id;
		streams: number;
		up_bytes: number;
		up_s: number;
		down_bytes: number;
		down_s: number;
		transport: Transport;
		security: Security;
		name?: string;
	};
	'peer.identify': {
		peer_id: Id;
		agent_version: string | null;
		protocol_version: string | null;
		listen_addresses: Address[];
		observed_address: Address | null;
		protocols: string[];
		name?: string;
	};
	'peer.trace': {
		ok: boolean;
		peer_id: Id | null;
		steps: TraceStep[];
		name?: string;
	};
	'bootstrap.list': {
		entries: BootstrapEntry[];
		/** up to 256, of members and bootstrap peers; best first for each peer */
		addresses: KnownAddress[];
		/** false if there are more addresses */
		complete: boolean;
		/** what the node is still searching for */
		need: string | null;
	};
	'bootstrap.add': BootstrapChange;
	'bootstrap.disable': BootstrapChange;
	'bootstrap.resolve': {
		names: ResolvedName[];
	};
	'bootstrap.records': {
		name: string;
		/** lines of a zone file; together they fit into a DNS answer of 512 bytes */
		records: string[];
	};
	'bootstrap.run': {
		/** always true */
		started: boolean;
		entries: number;
	};
	'lease.list': {
		leases: Lease[];
		lease_status: LeaseStatus | null;
	};
	'lease.get': {
		lease: string;
		/** it belongs to a service */
		service: boolean;
		/** of a lease that expired without a successor */
		last_holder: Id | null;
		/** the last renewal of such a lease */
		vacant_since: Time | null;
		holder: Id | null;
		since: Time | null;
		/** the fencing token */
		token: number | null;
		/** its state on this node */
		here: LeaseState;
		/** on the holder: an operator moved the lease here */
		pinned: boolean;
		/** why this node is waiting */
		reason: string | null;
		/** a stable code for `reason` */
		reason_code: string | null;
		/** how this node's client stops its work */
		supervision: Supervision | null;
		/** time until it expires unless renewed; on the holder, until the work must stop */
		left_ms: number;
		/** on the holder, time until another node may start */
		hard_ms: number;
		/** on the holder, the term that it asks for at the moment */
		term_ms?: number;
		/** time until this node may vote for a new holder */
		fresh_ms: number;
		waiting: Id[];
		/** votes for this node */
		yes: number;
		/** all responses */
		answers: number;
		members: number;
		needed: number;
		/** for `lease.take` after a restart of the daemon */
		promise: string | null;
		/** this connection is the client of the lease on this node */
		mine: boolean;
		/** how long the response was held back */
		waited_ms: number;
		/** true for a resumed lease until its client passes `confirm` */
		unconfirmed: boolean;
		/** true while the daemon shuts down */
		stopping?: boolean;
		/** true if this node has a membership that does not list it */
		removed?: boolean;
		last_holder_name?: string;
		holder_name?: string;
		waiting_names?: (string | null)[];
	};
	'lease.renewal': {
		/** null unless this connection holds the lease; then call `lease.get` */
		token: number | null;
		left_ms: number;
		hard_ms: number;
		waited_ms: number;
		pinned: boolean;
		promise: string | null;
	};
	'lease.take': Changed;
	'lease.leave': Changed;
	'lease.move': {
		/** always true */
		asked: boolean;
		/** the next holder; null for the node that has waited longest */
		peer_id: Id | null;
		/** for a service, the reasons why `service.move` would refuse */
		warnings: Warning[];
		name?: string;
	};
	'lease.value': StoredValue;
	'lease.values': {
		values: StoredValue[];
		/** false until a new or restored node has copied the values of the others */
		copied?: boolean;
	};
	'lease.store': {
		lease: string;
		token: number;
	};
	'lease.dismiss': Changed;
	'service.list': {
		/** by name */
		services: Service[];
	};
	'service.get': Service;
	'service.report': Service;
	'service.evidence': Changed;
	'service.clear': ServiceChange;
	'service.move': {
		changed: boolean;
		service: Service;
		warnings?: Warning[];
	};
	'service.pause': ServiceChange;
	'service.resume': ServiceChange;
	'service.stop': {
		changed: boolean;
		service: Service;
		warnings: Warning[];
	};
	'service.start': ServiceChange;
	'service.restart': ServiceChange;
	'service.reload': Service;
	'service.note_change': {
		/** always true */
		recorded: boolean;
	};
	'service.forget': Changed;
	'invite.make': {
		invite: Invite;
		/** contains a secret that the node does not store */
		join: string;
		left_out: Address[];
	};
	'invite.list': {
		/** at most 512, including those that expired within the last week or have `members` */
		invites: Invite[];
		/** the node is catching up, and every `pending` is empty */
		syncing: boolean;
	};
	'invite.revoke': {
		changed: boolean;
		invite: Invite;
	};
	'invite.watch': {
		changed: boolean;
		/** the code of the problem that keeps the approver from signing */
		problem: string | null;
		/** `invitation_closed` or `invitation_expiring` */
		alert: Alert | null;
	};
	'invite.status': {
		/** its invitation */
		id: string | null;
		/**
		 * a member's response: `taken`, `expired`, `used_up`, `revoked`, `foreign`, `forged`, `clock`, `system_key` or
		 * `crowded`; null if none has responded
		 */
		state: string | null;
		text: string | null;
		/** that member */
		peer_id: Id | null;
		/** connected peers */
		met: number;
		name?: string;
	};
	'autotls.status': Autotls;
	'autotls.dns': AutotlsChecks;
	'autotls.test': AutotlsChecks;
	'autotls.renew': Autotls;
	'msg.send': Sent;
	'msg.receivers': {
		from: Id;
		peers: Receiver[];
		/** nodes of a group that get no message; `msg.send` and `file.send` report them in `failed` */
		left_out: UnsentMessage[];
		/** the group's ID, if `to` names exactly one group */
		group: string | null;
		from_name?: string;
	};
	'msg.submit': Sent;
	'msg.list': MessagePage;
	'msg.talks': {
		talks: Conversation[];
		/** the `before` of the next page */
		next: number | null;
	};
	'msg.get': {
		message: WholeMessage;
	};
	'msg.take': {
		/** the oldest that no client is processing; empty on timeout */
		messages: WholeMessage[];
		/** `quorum`, if the next command is signed and waits for it */
		waits_for?: string;
	};
	'msg.read': Changed;
	'msg.start': {
		/** counts from 1 and survives restarts; 0 if the command must not start yet */
		attempt: number;
		/** if `attempt` is 0: `quorum`, `clock`, `file`, or the offline `sender` of the file */
		waits_for?: string;
		/** a newer command has already started */
		late?: boolean;
		file: Attachment | null;
	};
	'msg.finish': Changed;
	'msg.refresh': {
		/** recipients that did not report a state */
		unconfirmed: PeerRef[];
		/** the IDs of the commands for whose topic the recipient has no handler */
		unhandled: string[];
	};
	'msg.queue': {
		peers: PeerQueue[];
	};
	'msg.retry': Changed;
	'msg.cancel': {
		/** false if the recipient had already withdrawn the command */
		changed: boolean;
		id: string;
		peer_id: Id;
		may_have_arrived: boolean;
		/** mailbox nodes that may still have a copy */
		unconfirmed: PeerRef[];
		/** if the command has reached its recipient */
		command?: CommandStatus;
		name?: string;
	};
	'msg.withdraw': {
		recipients: Withdrawal[];
	};
	'msg.drop': Changed;
	'msg.delete': {
		/** the number of deleted messages */
		deleted: number;
		/** those that stay: undelivered or unread, or files that a transfer or a command needs */
		kept: number;
	};
	'contact.add': {
		contact: Contact;
		changed: boolean;
		/** the address that the contact must add for this node */
		self: Address | null;
	};
	'contact.invite': {
		invitation: string;
		own_name: string;
		expires_at: Time;
		/** as in `node.id` */
		only_here: string | null;
	};
	'contact.revoke': Changed;
	'contact.requests': {
		requests: ContactRequest[];
		open_until: Time | null;
		unused_invitations: number;
	};
	'contact.accept': {
		contact: Contact;
		changed: boolean;
		/** `from` was an invitation */
		invited: boolean;
		/** the inviter's relay, if this node lacks one; the method does not change `relay.via` */
		relay: Address | null;
	};
	'contact.list': ContactPage;
	'contact.find': ContactPage;
	'contact.show': {
		contact: Contact;
	};
	'contact.block': ContactChange;
	'contact.unblock': ContactChange;
	'contact.rename': ContactChange;
	'contact.verify': ContactChange;
	'contact.remove': Changed;
	'group.list': {
		groups: Group[];
	};
	'group.create': GroupChange;
	'group.add': GroupChange;
	'group.remove': GroupChange;
	'group.leave': Changed;
	'file.new': {
		upload: string;
		/** `file.reserve` in bytes */
		reserve: number;
	};
	'file.send': Sent;
	'file.code': {
		code: string;
		expires_at: Time;
	};
	'file.get': Download;
	'file.list': {
		messages: FileOffer[];
		/** the directory for received files */
		inbox: string;
		/** the directory that has the copies of sent pictures */
		spool: string;
		/** the `before` of the next page */
		next: number | null;
	};
	'file.accept': Download;
	'file.cancel': {
		/** always true */
		changed: boolean;
		/** the recipients or the sender of the offer */
		peers: PeerRef[];
	};
	'config.get': ConfigValue;
	'config.effective': ConfigValue;
	'config.schema': {
		schema: Record<string, unknown>;
	};
	'config.check': {
		valid: boolean;
		errors: ConfigFault[];
		warnings: ConfigFault[];
	};
	'config.set': ConfigChange;
	'config.apply': ConfigChange;
	'config.reload': ConfigChange;
	'log.get_level': LogLevels;
	'log.set_level': {
		changed: boolean;
		level: LogLevel;
		until?: Time;
		modules: ModuleLevel[];
	};
	'log.tail': {
		/** oldest first */
		lines: LogLine[];
	};
	'events.subscribe': {
		subscription: number;
		types: string[];
	};
	'events.unsubscribe': Changed;
	'assist.get': {
		peer_id: Id;
		/** the addresses that responded to a probe, best first */
		paths: MeasuredPath[];
		/** the paths of this node's connection to the member, including failed ones */
		networks: NetworkPath[];
		/** this node's reservations */
		relays: Reservation[];
		/** 30 */
		keep_alive_s: number;
		reconnect: Reconnect;
		unsupported: string[];
		name?: string;
	};
	'http.token_create': {
		token: HttpToken;
		/** the node does not store it */
		secret: string;
		/** null if the HTTP API is disabled */
		url: string | null;
	};
	'http.token_list': {
		/** at most 256 */
		tokens: HttpToken[];
		url: string | null;
	};
	'http.token_revoke': {
		/** always true */
		changed: boolean;
		name: string;
	};
	'metrics.get': {
		text: string;
		content_type: string;
	};
	'timeline.get': {
		/** oldest first */
		events: TimelineEvent[];
		/** false if `limit` excluded older events */
		complete: boolean;
	};
	'notify.claim': {
		changed: boolean;
	};
	'notify.claims': {
		/** this node, and the members of a release with claims that respond within 8 s */
		nodes: NodeClaims[];
	};
	'db.check': {
		ok: boolean;
		problems: string[];
	};
	'db.backup': {
		/** always true */
		changed: boolean;
		path: string | null;
		bytes: number | null;
	};
	'db.compact': {
		changed: boolean;
		bytes_before: number;
		bytes_after: number;
	};
	'debug.memory': {
		resident_bytes: number | null;
		limits: UsedLimit[];
		/** the per-connection, per-request and time limits */
		each: Limit[];
	};
	'debug.streams': {
		streams: Stream[];
	};
	'debug.timers': {
		timers: Timer[];
	};
}

/** The parameters of each type of event. */
export interface Events {
	/** The state of this node changed. */
	state: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		from: State;
		to: State;
		reason: string | null;
		members: number;
		online: number;
		quorum: number;
		/** the voting members */
		voters: number;
		voters_online: number;
	};
	member: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		what?: string;
		subject?: string;
		previous?: Id | null;
		routine?: boolean;
		peer_id: Id;
		/** `online` or `offline` */
		state: MemberState;
		reason: string | null;
		previous_name?: string;
		name?: string;
	};
	/** A snapshot was applied or rejected. */
	membership: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		/** `applied` or `rejected` */
		action: string;
		source: SnapshotSource;
		/** applied */
		added?: Id[];
		/** applied */
		removed?: Id[];
		/** applied */
		issuer_peer_id?: Id;
		/** applied */
		issued_at?: Time;
		/** applied */
		members?: number;
		/** applied */
		hash?: Hash;
		/** rejected: a code */
		reason?: string;
		/** rejected: the sender */
		peer_id?: Id | null;
		added_names?: (string | null)[];
		removed_names?: (string | null)[];
		issuer_name?: string;
		name?: string;
	};
	peer: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		peer_id: Id;
		/** `connected` or `disconnected` */
		action: string;
		transport: Transport;
		direction: Direction;
		address: Address;
		reason: string | null;
		member: boolean;
		name?: string;
	};
	alert: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		/** a code */
		alert: string;
		text: string | null;
		peer_id: Id | null;
		name?: string;
	};
	/** Sent only if requested by type. */
	log: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		level: LogLevel;
		module: string;
		text: string | null;
	};
	/** A peer asks to join. Sent again if it presents an invitation. */
	pending: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		peer_id: Id;
		/** as the node states it */
		name: string | null;
		/** as seen by the member that it connected to */
		address: Address | null;
		first_seen_at: Time;
		last_seen_at: Time;
		tries: number;
		invitation: string | null;
		tags: string | null;
		online: boolean;
		/** false if its invitation is for non-voting members */
		voting: boolean;
		peer_name?: string;
	};
	lease: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		what?: string;
		subject?: string;
		previous?: Id | null;
		routine?: boolean;
		/** empty for `unavailable` and `available` */
		lease: string;
		action: LeaseAction;
		token: number | null;
		/** the current or next holder */
		peer_id: Id | null;
		reason: string | null;
		/** of a LeaseProblem or Vacancy */
		reason_code?: string | null;
		/** `moved`, `no_holder`: the former holder */
		from?: Id;
		/** `moved`, `no_holder`: `released` or `expired` */
		cause?: string;
		/** `moved`, `no_holder`: since the release or the last renewal, to about 100 ms */
		gap_ms?: number;
		previous_name?: string;
		name?: string;
		from_name?: string;
	};
	/** Sent on every node. `moved` has the fields of a Failover. */
	service: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		what?: string;
		subject?: string;
		previous?: Id | null;
		routine?: boolean;
		service: string;
		action: ServiceAction;
		/** the fencing token; for `down` and `up`, the number of the outage */
		token?: number | null;
		/** `down`, `up`, `no_standby`: the last or current holder */
		peer_id?: Id | null;
		/** `started`, `moved` */
		to?: Id;
		to_name?: string | null;
		from?: Id | null;
		from_name?: string | null;
		cause?: Cause;
		/** `moved`, `no_holder`, `down` */
		reason?: string | null;
		gap_ms?: number | null;
		previous_name?: string;
		name?: string;
	};
	/** A problem has lasted or ended. The fields are those of its TimelineEvent. */
	problem: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		at: Time;
		kind: TimelineKind;
		/** `problem` or `problem_ended` */
		what: string;
		/** this node */
		peer_id: Id;
		/** the code */
		cause: string;
		subject?: string;
		text: string;
		/** the last three in one string */
		reason: string;
		/** always null */
		address: Address | null;
		/** always null */
		rtt_ms: number | null;
		name?: string;
	};
	/** A run of a job is over. Sent on every voter. */
	job: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		/** the job */
		subject: string;
		/** the start of the run, in Unix milliseconds */
		token: number;
		peer_id: Id;
		outcome: JobOutcome;
		exit_code: number | null;
		duration_ms: number | null;
		/** `job_run` */
		what?: string;
		routine?: boolean;
		name?: string;
	};
	/** A member, possibly this node, was drained or undrained. */
	drain: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		what?: string;
		subject?: string;
		previous?: Id | null;
		routine?: boolean;
		peer_id: Id;
		/** `drained` or `undrained` */
		state: string;
		previous_name?: string;
		name?: string;
	};
	/** The name or tags of a member, possibly this node, changed or became known. */
	metadata: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		peer_id: Id;
		name: string | null;
		tags: Record<string, string>;
		peer_name?: string;
	};
	/** A member uses a name that another member used within 30 days. Reported once per node. */
	name_conflict: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		name: string;
		old: Id;
		new: Id;
		old_name?: string;
		new_name?: string;
	};
	/** A message arrived. */
	'msg.received': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string;
		peer_id: Id;
		topic: string | null;
		in_reply_to: string | null;
		/** a code */
		reason: string | null;
		name?: string;
	};
	/** The recipient has stored a sent message. */
	'msg.delivered': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string;
		peer_id: Id;
		topic: string | null;
		in_reply_to: string | null;
		/** a code */
		reason: string | null;
		name?: string;
	};
	/** A sent message was read. */
	'msg.read': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string;
		peer_id: Id;
		topic: string | null;
		in_reply_to: string | null;
		/** a code */
		reason: string | null;
		name?: string;
	};
	/** A sent message is undeliverable. */
	'msg.dead': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string;
		peer_id: Id;
		topic: string | null;
		in_reply_to: string | null;
		/** a code */
		reason: string | null;
		name?: string;
	};
	/** Sent at most five times per second, and only if requested by type. */
	'file.progress': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string | null;
		direction: Direction;
		peer_id: Id;
		root: string;
		/** sent or received */
		bytes: number;
		/** the recipient's total from all sources */
		there: number;
		name?: string;
	};
	/** A file was received completely, or was rejected. */
	'file.done': {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		id: string | null;
		peer_id: Id;
		name: string;
		size: number;
		path: string | null;
		reason: string | null;
		peer_name?: string;
	};
	/** The reachability of an address changed. */
	reachability: {
		subscription: number;
		/** starts at 1 in each subscription; a gap means that the client read too slowly and events were dropped */
		seq: number;
		time: Time;
		type: string;
		/** as in a TimelineEvent */
		sentence?: string;
		address: Address;
		state: Reach;
		/** the address belongs to a NAT router */
		router: boolean;
		/** the member that tested it last */
		checked_by: Id | null;
		checked_at: Time | null;
		checked_by_name?: string;
	};
}
