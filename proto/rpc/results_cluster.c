/* SPDX-License-Identifier: Apache-2.0 */
/* The types of the membership, invitations and peers, in the notation of results.h. */
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_cluster[] =
ENUM(SnapshotSource, "push sync local stored", "")

TYPE(SnapshotInfo, "")
	FIELD(issued_at, Time, "")
	FIELD(issuer_peer_id, Id, "")
	FIELD(members, uint, "")
	FIELD(hash, Hash, "")
	FIELD(source, SnapshotSource|null, "")

TYPE(StoredSnapshot, "")
	INCLUDE(SnapshotInfo)
	FIELD(accepted_at, Time, "")
	FIELD(current, bool, "")
	FIELD(revoked, bool, "the revocation of its issuer has invalidated it")

ENUM(MemberState, "self online offline", "")

ENUM(PathState, "up down unverified", "See [redundant networks](../guides/networks.md#status).")

TYPE(NetworkPath, "One of several networks between this node and a member.")
	FIELD(network, text, "this node's subnet, such as `10.0.1.0/24`")
	FIELD(interface, text, "on this node")
	FIELD(address, Address, "of the member")
	FIELD(state, PathState, "")
	FIELD(since, Time|null, "")
	FIELD(active, bool, "this node sends on it")
	FIELD(preferred, bool, "")
	FIELD(rtt_ms, real|null, "null unless it is up")

TYPE(Member, "")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(state, MemberState, "")
	FIELD(voting, bool, "it counts for the quorum")
	FIELD(last_seen_at, Time|null, "")
	FIELD(rtt_ms, real|null, "")
	FIELD(transport, Transport|null, "null without a connection")
	FIELD(proxied, bool, "as in `Connection`")
	FIELD(address, Address|null, "that of the connection, or the last known one")
	FIELD(relay_peer_id, Id|null, "the relay; null for a direct connection")
	FIELD(error, text|null, "of the last dial")
	FIELD(version, text|null, "")
	FIELD(tags, {text}, "those that an admin has granted")
	OPTIONAL(claimed_tags, {text}, "from its `node.tags`, and neither granted nor denied")
	FIELD(drained_at, Time|null, "")
	OPTIONAL(drained_by, [Authorship], "the users who rely on the drain")
	FIELD(restarting, bool, "it has announced a restart")
	FIELD(paths, [NetworkPath], "empty unless the connection has several")
	OPTIONAL(ip, text|null, "one IP address of the member itself; only in `member.list` and `member.get`")

TYPE(Evidence, "")
	FIELD(kind, EvidenceKind, "")
	FIELD(at, Time, "")

TYPE(MemberDetails, "")
	INCLUDE(Member)
	FIELD(why, text|null, "a code")
	FIELD(since, Time|null, "")
	FIELD(evidence, Evidence|null, "")
	FIELD(addresses, [Address], "")
	FIELD(connected, bool, "")
	FIELD(has_snapshot, bool, "")
	FIELD(has_other_snapshot, bool, "")
	FIELD(skew_ms, int|null, "")

TYPE(StatusRecord, "")
	FIELD(peer_id, Id, "")
	FIELD(last_remote_addr, text, "")
	FIELD(last_seen_at, Time|null, "")
	FIELD(reachability, text, "`online` or `offline`")
	FIELD(observed_by, Id, "")

RESULT(status.local, "")
	FIELD(generated_at, Time, "")
	FIELD(peers, [StatusRecord], "")

RESULT(status.cluster, "Takes up to 15 s.")
	FIELD(generated_at, Time, "")
	FIELD(complete, bool, "")
	FIELD(peers, [StatusRecord], "")
	FIELD(failed, [Failure], "")

TYPE(SnapshotStamp, "")
	FIELD(issued_at, Time, "")
	FIELD(hash, Hash, "")

TYPE(MemberProblem, "A member's first problem with one code, as in its own node.status.")
	FIELD(code, text, "")
	FIELD(level, text, "`critical`, `warning` or `note`")
	FIELD(text, text, "")
	FIELD(remedy, text|null, "to be carried out on that member")
	FIELD(count, uint, "its problems with this code")

TYPE(NodeReport, "A member's own report. If the member did not respond, it has only what this node knows.")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(seen, MemberState, "")
	FIELD(last_seen_at, Time|null, "")
	FIELD(error, text|null, "why it did not respond, such as `not_connected`, `unsupported` or `timeout`")
	FIELD(state, State|null, "")
	FIELD(state_since, Time|null, "")
	FIELD(state_reason, text|null, "")
	FIELD(version, text|null, "")
	FIELD(uptime_s, uint|null, "")
	FIELD(snapshot, SnapshotStamp|null, "")
	FIELD(clock_ahead_ms, real|null,
		"its clock offset; without a response, estimated to one second from heartbeats")
	FIELD(clock_within_ms, real|null, "the uncertainty of that offset")
	FIELD(protocol, uint|null, "")
	FIELD(data_format, uint|null, "")
	OPTIONAL(problems, [MemberProblem],
		"without `limit` and `links`: at most 16, most serious first; absent if it does not report them")
	OPTIONAL(links, {real|null}|null,
		"with `links`: round-trip times in ms to at most 128 members, by peer ID; null if it does not report "
		"them")
	OPTIONAL(events, [TimelineEvent], "with `limit`: oldest first, with exact times")
	OPTIONAL(complete, bool, "with `limit`: no event was omitted")

RESULT(status.nodes, "Takes up to 8 s, and returns at most 8,192 events in total.")
	FIELD(generated_at, Time, "")
	FIELD(complete, bool, "false if a member did not respond or events were omitted")
	FIELD(nodes, [NodeReport], "this node first")

RESULT(member.list, "")
	FIELD(members, [Member], "")
	FIELD(snapshot, SnapshotInfo|null, "")
	FIELD(online, uint, "")
	FIELD(quorum, uint, "")
	FIELD(cut_off_by_restart, uint,
		"online members that would be cut off from the others if this node and all drained members "
		"stopped")
	INCLUDE(VoterCounts)
	OPTIONAL(current, bool,
		"only on a non-voting member of a star: `max_age_ms` was given, and the list is complete and no older; "
		"if not, repeat the request")

RESULT(member.get, "")
	FIELD(member, MemberDetails, "")

TYPE(ReservedSnapshot, "A snapshot that a node has begun to publish.")
	FIELD(issued_at, Time, "")
	FIELD(hash, text, "")
	FIELD(reset, uint, "the number of its reset")

TYPE(KnownAdmin, "An admin whose proof a member has seen in use.")
	FIELD(peer_id, Id, "")
	FIELD(valid_to, Time, "")
	FIELD(state, text, "`valid`, `expiring`, `expired`, `not_yet_valid`, `untrusted` or `revoked`")
	FIELD(role, text, "`admin`, or `approver` if it can only add and remove non-voting members")

RESULT(member.history, "")
	FIELD(snapshots, [StoredSnapshot], "")
	FIELD(lost, [StoredSnapshot],
		"those whose change was [overwritten by a concurrent one](../guides/membership.md#two-admins)")
	ADDED(former_names, {text}, "the last names of removed members, by peer ID")
	FIELD(revoked_admins, [Id], "every revoked admin key, ending with the most recent")
	FIELD(admins, [KnownAdmin]|null, "null unless requested")
	FIELD(dated_ahead, ReservedSnapshot|null,
		"one that needs `member recover`, as of the last `member.publish` or `member.confirm` here")

TYPE(JoinRequest, "")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "as the node states it")
	FIELD(address, Address|null, "as seen by the member that it connected to")
	FIELD(first_seen_at, Time, "")
	FIELD(last_seen_at, Time, "")
	FIELD(tries, uint, "")
	FIELD(invitation, text|null, "")
	FIELD(tags, text|null, "")
	FIELD(online, bool, "")
	FIELD(voting, bool, "false if its invitation is for non-voting members")

TYPE(LeaveRequest, "")
	FIELD(peer_id, Id, "")
	OPTIONAL(invite_id, text, "the invitation that admitted the member")

RESULT(member.pending, "")
	FIELD(pending, [JoinRequest], "newest first; at most 256 with an invitation and 64 without")
	FIELD(leaving, [LeaveRequest], "members that have asked to be removed")
	FIELD(removed, [JoinRequest], "requests of former members without a new invitation")

RESULT_IS(member.reject, PeerRef,
	"This node ignores the peer's join requests until it restarts. It remembers 256 rejections.")

ENUM(Handover, "required optional done", "")

RESULT(member.leave,
	"The node stays a member until an admin removes it. Fails with `unconfigured` on a node that was never a "
	"member.")
	FIELD(changed, bool, "")
	FIELD(leaving, bool, "")
	FIELD(removed, bool, "")
	FIELD(handover, Handover|null, "of its votes, once it is removed")

RESULT(member.export, "")
	FIELD(snapshot, object, "the signed document of p2pos.md 3.5")
	FIELD(hash, Hash, "")

TYPE(Equivocation, "")
	FIELD(evidence, text, "always `equivocation`")
	FIELD(snapshots, [object], "the two signed documents, the winning one first")

RESULT(member.evidence, "Fails with `not_found` if there is no evidence.")
	FIELD(evidence, Equivocation, "")
	FIELD(issued_at, Time, "")

TYPE(BeforeAfter, "")
	FIELD(before, uint, "")
	FIELD(after, uint, "")

TYPE(OnlineChange, "")
	FIELD(now, uint, "")
	FIELD(after, uint, "members of the draft that are online, connected or pending")

TYPE(Warning, "")
	FIELD(type, text, "a [code](rpc-methods.md#warnings)")
	OPTIONAL(severity, Severity, "in a plan; `blocking` if the change has to be forced")
	OPTIONAL(subject, text|null, "in a plan: the name of a service or lease")
	FIELD(text, text, "")

TYPE(DescriptionChange, "")
	FIELD(action, text, "`add` or `remove`")
	FIELD(kind, text, "`name`, `tag`, `denial` (of a claimed tag), `admin`, `candidate`, or `services` for the first file")
	OPTIONAL(peer_id, Id, "the member or admin")
	OPTIONAL(service, text, "of a `candidate`")
	FIELD(value, text, "")
	OPTIONAL(in_effect, bool, "it only signs what the nodes already use")

RESULT(cluster.export, "")
	FIELD(description, object, "see description.schema.json")
	FIELD(claimed, [DescriptionChange], "its tags that are not granted yet; only before the first `cluster apply`")

TYPE(Plan, "")
	FIELD(draft, object, "the document of proto/p2pos/draft.h, ready for `member diff` and `member sign`")
	FIELD(changed, bool, "")
	FIELD(added, [Id], "")
	FIELD(removed, [Id], "")
	OPTIONAL(kept, [Id], "not removed despite `offline_for_ms`, because a service of theirs is down")
	FIELD(added_non_voting, [Id], "those of `added` that will not vote")
	FIELD(promoted, [Id], "")
	FIELD(demoted, [Id], "")
	FIELD(members, BeforeAfter, "")
	FIELD(voters, BeforeAfter, "")
	FIELD(quorum, BeforeAfter, "")
	FIELD(online, OnlineChange, "")
	FIELD(voters_online, OnlineChange, "")
	FIELD(state_after, State, "")
	FIELD(warnings, [Warning], "")
	OPTIONAL(description_changes, [DescriptionChange], "if the cluster has or gets a description")
	OPTIONAL(revision, text, "likewise; that of `cluster.export` after the change")
	OPTIONAL(added_tags, object, "likewise; the tags of `added`, by peer ID")

RESULT_IS(member.plan, Plan,
	"Without parameters, the draft has the current members. Without a snapshot, it has no base, and `add` or "
	"`set` creates the first one. An invalid peer ID causes `snapshot_rejected` with `data.detail` "
	"`member_invalid` and `data.index`. The signer must set `issued_at` later than `base_issued_at`.")

TYPE(Push, "")
	FIELD(peer_id, Id, "")
	FIELD(applied, bool, "")

TYPE(Publication, "")
	FIELD(changed, bool, "false if the snapshot is already current; nothing is pushed then")
	FIELD(applied, bool, "this node has committed the snapshot to disk")
	FIELD(confirmed, bool,
		"a quorum has [confirmed](../guides/membership.md#concurrent-changes) it; false only with `force`, "
		"where changes cannot be ordered, or for a revocation or a recovery, which `member.confirm` completes")
	FIELD(unconfirmed_because, text|null, "")
	FIELD(snapshot, SnapshotInfo, "")
	FIELD(pushed, [Push], "the members that responded within 10 s")
	FIELD(failed, [Failure], "the others, except online non-neighbours; an offline member fetches the snapshot when it returns")
	FIELD(warnings, [Warning], "none when forced")

RESULT_IS(member.publish, Publication,
	"With both `force` and `expect_hash`, the change is still ordered while there is a quorum. See also the "
	"[refusals](rpc-methods.md#refusals-of-a-membership-change).")
RESULT_IS(member.add_revocations, Changed, "")

RESULT_IS(member.confirm, Publication, "As `member.publish`, for the current snapshot.")

TYPE(UnverifiedSnapshot, "As SnapshotInfo, for a document that may be incomplete.")
	FIELD(issued_at, Time|null, "")
	FIELD(issuer_peer_id, Id|null, "")
	FIELD(members, uint, "")
	FIELD(hash, Hash, "")
	FIELD(source, SnapshotSource|null, "always null")

RESULT(member.verify, "")
	FIELD(valid, bool, "the snapshot would be accepted if it is also newer")
	FIELD(newer, bool, "")
	FIELD(detail, text|null, "the code of the failed check")
	FIELD(message, text|null, "")
	FIELD(snapshot, UnverifiedSnapshot|null, "null if it cannot be parsed")

RESULT(member.accept_name, "Applies to this node only.")
	FIELD(changed, bool, "")
	FIELD(name, text, "")
	FIELD(peer_id, Id, "")

RESULT(member.sync, "")
	FIELD(changed, bool, "")
	FIELD(asked, uint, "")
	FIELD(failed, [Failure], "")
	FIELD(snapshot, SnapshotInfo|null, "")

ENUM(InviteState, "open used_up expired revoked", "")

TYPE(Invite, "")
	FIELD(id, text, "")
	FIELD(state, InviteState, "")
	FIELD(made_at, Time, "")
	FIELD(until, Time, "")
	FIELD(uses, uint, "")
	FIELD(used, uint, "the number of approved nodes")
	FIELD(tags, text|null, "")
	FIELD(voting, bool, "the role of the nodes that it admits")
	FIELD(made_by, Id, "")
	FIELD(pending, [Id], "nodes that have asked to join with it")
	FIELD(admitted, [Id], "the approved nodes")
	FIELD(members, [Id], "those of them that are members now")

RESULT(invite.make, "")
	FIELD(invite, Invite, "")
	FIELD(join, text, "contains a secret that the node does not store")
	FIELD(left_out, [Address], "")

RESULT(invite.list, "")
	FIELD(invites, [Invite], "at most 512, including those that expired within the last week or have `members`")
	FIELD(syncing, bool,
		"the node is [catching up](../internals/p2pos.md#38-invitations), and every `pending` is empty")

RESULT(invite.revoke, "Responds when a quorum has the revocation, also after `invite.make` with `instead`.")
	FIELD(changed, bool, "")
	FIELD(invite, Invite, "")

RESULT(invite.watch, "The node reports `approver_down` after 30 s without `working`, also after a restart.")
	FIELD(changed, bool, "")
	FIELD(problem, text|null, "the code of the problem that keeps the approver from signing")
	FIELD(alert, Alert|null, "`invitation_closed` or `invitation_expiring`")

RESULT(invite.status, "For an unconfigured node.")
	FIELD(id, text|null, "its invitation")
	FIELD(state, text|null,
		"a member's response: `taken`, `expired`, `used_up`, `revoked`, `foreign`, `forged`, `clock`, "
		"`system_key` or `crowded`; null if none has responded")
	FIELD(text, text|null, "")
	FIELD(peer_id, Id|null, "that member")
	FIELD(met, uint, "connected peers")

ENUM(Security, "noise tls", "")

TYPE(Connection, "")
	FIELD(peer_id, Id, "")
	FIELD(transport, Transport, "")
	FIELD(security, Security, "")
	FIELD(muxer, text, "")
	FIELD(direction, Direction, "")
	FIELD(proxied, bool, "this node dialled it through its proxy; false for a relayed connection")
	FIELD(address, Address, "")
	FIELD(relay_peer_id, Id|null, "")
	FIELD(since, Time, "")
	FIELD(rtt_ms, real|null, "")
	FIELD(rtt_recent_ms, [real|null],
		"the highest round-trip time of each 5 s, for up to 5 min; null where none was measured")
	FIELD(streams, uint, "")
	FIELD(bytes_in, uint, "")
	FIELD(bytes_out, uint, "")
	FIELD(member, bool, "")

TYPE(PeerDetails, "")
	INCLUDE(Connection)
	FIELD(agent_version, text|null, "")
	FIELD(protocols, [text], "")
	FIELD(listen_addresses, [Address], "")
	FIELD(guest, bool, "")
	FIELD(admin_session, bool, "")
	FIELD(contact, bool, "")

RESULT(peer.list, "")
	FIELD(peers, [Connection], "")

RESULT(peer.get, "")
	FIELD(peer, PeerDetails, "")

RESULT(peer.connect, "`dial_failed` has `data.attempts`, each with `address`, `stage` and `error`.")
	FIELD(changed, bool, "")
	FIELD(peer, Connection, "")

RESULT_IS(peer.disconnect, Changed,
	"`changed` is false if there was no connection. The node redials a member automatically.")

TYPE(RoundTrips, "")
	FIELD(min, real, "")
	FIELD(avg, real, "")
	FIELD(max, real, "")

RESULT(peer.ping, "Sends a `progress` notification for each ping.")
	FIELD(peer_id, Id, "")
	FIELD(sent, uint, "")
	FIELD(received, uint, "")
	FIELD(rtt_ms, RoundTrips|null, "")
	FIELD(samples, [real|null], "null for a lost ping")

RESULT(peer.perf,
	"Uses `/perf/1.0.0`, upload first, and is cancelled if the client disconnects. Fails with "
	"`protocol_unsupported` if the peer refuses, and with `busy` while a measurement is running.")
	FIELD(peer_id, Id, "")
	FIELD(streams, uint, "")
	FIELD(up_bytes, uint, "")
	FIELD(up_s, real, "")
	FIELD(down_bytes, uint, "")
	FIELD(down_s, real, "")
	FIELD(transport, Transport, "")
	FIELD(security, Security, "")

RESULT(peer.identify, "")
	FIELD(peer_id, Id, "")
	FIELD(agent_version, text|null, "")
	FIELD(protocol_version, text|null, "")
	FIELD(listen_addresses, [Address], "")
	FIELD(observed_address, Address|null, "")
	FIELD(protocols, [text], "")

ENUM(DialStep, "resolve connect security muxer admit identify", "")

TYPE(TraceStep, "")
	FIELD(step, DialStep, "")
	FIELD(address, Address|null, "")
	FIELD(ok, bool, "")
	FIELD(ms, real, "")
	FIELD(detail, text|null, "")
	FIELD(error, text|null, "")

RESULT(peer.trace,
	"Sends a `progress` notification first. Dials even if the peer is connected; one of the two connections is "
	"then closed.")
	FIELD(ok, bool, "")
	FIELD(peer_id, Id|null, "")
	FIELD(steps, [TraceStep], "")

TYPE(BootstrapEntry, "")
	FIELD(type, text, "`dns` or `multiaddr`")
	FIELD(address, text, "")
	FIELD(resolved, [Address], "")
	FIELD(asked_at, Time|null, "")
	FIELD(error, text|null, "")
	FIELD(source, text, "`config` or `added`")
	FIELD(disabled, bool, "")

ENUM(AddressSource,
	"seen config record identify dns hint mdns",
	"`seen` is an earlier connection, and `record` is signed by the peer.")

TYPE(KnownAddress, "")
	FIELD(peer_id, Id, "")
	FIELD(address, Address, "")
	FIELD(source, AddressSource, "")
	FIELD(last_success, Time|null, "")
	FIELD(last_failure, Time|null, "null after a later success")
	FIELD(error, text|null, "")

RESULT(bootstrap.list, "")
	FIELD(entries, [BootstrapEntry], "")
	FIELD(addresses, [KnownAddress], "up to 256, of members and bootstrap peers; best first for each peer")
	FIELD(complete, bool, "false if there are more addresses")
	FIELD(need, text|null, "what the node is still searching for")

TYPE(BootstrapChange, "")
	FIELD(changed, bool, "")
	FIELD(address, text, "")

RESULT_IS(bootstrap.add, BootstrapChange,
	"The entry persists across restarts. Fails with `unsupported` if 32 entries have been added.")
RESULT_IS(bootstrap.disable, BootstrapChange,
	"Fails with `not_found` if the entry was not added, and with `unsupported` if it is in the configuration "
	"file.")

TYPE(DnsRecord, "")
	FIELD(text, text|null, "")
	FIELD(address, Address|null, "")
	FIELD(error, text|null, "")
	FIELD(mismatch, text|null,
		"`not_member`, or `stale_address` if the member has another one; null on a non-member")

TYPE(ResolvedName, "")
	FIELD(name, text, "")
	FIELD(host_only, bool, "no TXT record has an address, so the name was looked up as a host")
	ADDED(txt_error, text|null, "with `host_only`: why the TXT lookup failed, so that records may exist")
	FIELD(records, [DnsRecord], "")
	FIELD(addresses, [Address], "")
	FIELD(error, text|null, "")
	FIELD(doh_error, text|null, "the error of DNS over HTTPS")

RESULT(bootstrap.resolve, "")
	FIELD(names, [ResolvedName], "")

RESULT(bootstrap.records,
	"Fails with `unconfigured` on a non-member, and with `not_found` if there is no name or no direct address.")
	FIELD(name, text, "")
	FIELD(records, [text], "lines of a zone file; together they fit into a DNS answer of 512 bytes")

RESULT(bootstrap.run, "")
	FIELD(started, bool, "always true")
	FIELD(entries, uint, "")

TYPE(MeasuredPath, "")
	FIELD(transport, Transport, "")
	FIELD(address, Address, "")
	FIELD(priority, uint, "")
	FIELD(rtt_ms, real|null, "")
	FIELD(tries, uint, "")
	FIELD(answered, uint, "")
	FIELD(measured_at, Time, "")

TYPE(Reservation, "")
	FIELD(peer_id, Id, "")
	FIELD(until, Time, "")

TYPE(Reconnect, "The recommended backoff.")
	FIELD(first_ms, uint, "1000")
	FIELD(max_ms, uint, "60000")

RESULT(assist.get, "")
	FIELD(peer_id, Id, "")
	FIELD(paths, [MeasuredPath], "the addresses that responded to a probe, best first")
	FIELD(networks, [NetworkPath], "the paths of this node's connection to the member, including failed ones")
	FIELD(relays, [Reservation], "this node's reservations")
	FIELD(keep_alive_s, uint, "30")
	FIELD(reconnect, Reconnect, "")
	FIELD(unsupported, [text], "")
;
/* clang-format on */
