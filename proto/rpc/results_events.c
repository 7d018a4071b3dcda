/* SPDX-License-Identifier: Apache-2.0 */
/* The types of the events, in the notation of results.h. */
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_events[] =
TYPE(EventHeader, "The fields of every event.")
	FIELD(subscription, uint, "")
	FIELD(seq, uint,
		"starts at 1 in each subscription; a gap means that the client read too slowly and events were "
		"dropped")
	FIELD(time, Time, "")
	FIELD(type, text, "")
	OPTIONAL(sentence, text, "as in a TimelineEvent")

TYPE(RowFields, "A live event has these fields like its TimelineEvent.")
	ADDED(what, text, "")
	OPTIONAL(subject, text, "")
	OPTIONAL(previous, Id|null, "")
	OPTIONAL(routine, bool, "")

EVENT(state, "The state of this node changed.")
	FIELD(from, State, "")
	FIELD(to, State, "")
	FIELD(reason, text|null, "")
	FIELD(members, uint, "")
	FIELD(online, uint, "")
	FIELD(quorum, uint, "")
	INCLUDE(VoterCounts)

EVENT(member, "")
	INCLUDE(RowFields)
	FIELD(peer_id, Id, "")
	FIELD(state, MemberState, "`online` or `offline`")
	FIELD(reason, text|null, "")

EVENT(membership, "A snapshot was applied or rejected.")
	FIELD(action, text, "`applied` or `rejected`")
	FIELD(source, SnapshotSource, "")
	OPTIONAL(added, [Id], "applied")
	OPTIONAL(removed, [Id], "applied")
	OPTIONAL(issuer_peer_id, Id, "applied")
	OPTIONAL(issued_at, Time, "applied")
	OPTIONAL(members, uint, "applied")
	OPTIONAL(hash, Hash, "applied")
	OPTIONAL(reason, text, "rejected: a code")
	OPTIONAL(peer_id, Id|null, "rejected: the sender")

EVENT(peer, "")
	FIELD(peer_id, Id, "")
	FIELD(action, text, "`connected` or `disconnected`")
	FIELD(transport, Transport, "")
	FIELD(direction, Direction, "")
	FIELD(address, Address, "")
	FIELD(reason, text|null, "")
	FIELD(member, bool, "")

EVENT(alert, "")
	FIELD(alert, text, "a code")
	FIELD(text, text|null, "")
	FIELD(peer_id, Id|null, "")

EVENT(log, "Sent only if requested by type.")
	FIELD(level, LogLevel, "")
	FIELD(module, text, "")
	FIELD(text, text|null, "")

EVENT(pending, "A peer asks to join. Sent again if it presents an invitation.")
	INCLUDE(JoinRequest)

ENUM(LeaseAction,
	"taken lost given refused wanted extended moved no_holder unavailable available vacant vacancy_ended",
	"The actions up to `extended` concern this node. A refusal is reported when its reason changes, and every 10 "
	"s. `moved` and `no_holder` (it expired 2 s ago and has no successor) are sent on every node, but not for the "
	"leases of services and jobs. The last four report that a LeaseProblem or a Vacancy began or ended; "
	"`unavailable` is repeated when its reason changes.")

EVENT(lease, "")
	INCLUDE(RowFields)
	FIELD(lease, text, "empty for `unavailable` and `available`")
	FIELD(action, LeaseAction, "")
	FIELD(token, uint|null, "")
	FIELD(peer_id, Id|null, "the current or next holder")
	FIELD(reason, text|null, "")
	OPTIONAL(reason_code, text|null, "of a LeaseProblem or Vacancy")
	OPTIONAL(from, Id, "`moved`, `no_holder`: the former holder")
	OPTIONAL(cause, text, "`moved`, `no_holder`: `released` or `expired`")
	OPTIONAL(gap_ms, uint, "`moved`, `no_holder`: since the release or the last renewal, to about 100 ms")

ENUM(ServiceAction,
	"changed started moved no_holder paused resumed stopped restarted reload down up no_standby discarded",
	"`changed` follows every change of the Service. `no_holder` is sent after 2 s. `down` and `up` mark the "
	"beginning and the end of an Outage.")

EVENT(service, "Sent on every node. `moved` has the fields of a Failover.")
	INCLUDE(RowFields)
	FIELD(service, text, "")
	FIELD(action, ServiceAction, "")
	OPTIONAL(token, uint|null, "the fencing token; for `down` and `up`, the number of the outage")
	OPTIONAL(peer_id, Id|null, "`down`, `up`, `no_standby`: the last or current holder")
	OPTIONAL(to, Id, "`started`, `moved`")
	OPTIONAL(to_name, text|null, "")
	OPTIONAL(from, Id|null, "")
	OPTIONAL(from_name, text|null, "")
	OPTIONAL(cause, Cause, "")
	OPTIONAL(reason, text|null, "`moved`, `no_holder`, `down`")
	OPTIONAL(gap_ms, uint|null, "")

EVENT(problem, "A [problem](problems.md) has lasted or ended. The fields are those of its TimelineEvent.")
	FIELD(at, Time, "")
	FIELD(kind, TimelineKind, "")
	FIELD(what, text, "`problem` or `problem_ended`")
	FIELD(peer_id, Id, "this node")
	FIELD(cause, text, "the code")
	OPTIONAL(subject, text, "")
	FIELD(text, text, "")
	FIELD(reason, text, "the last three in one string")
	FIELD(address, Address|null, "always null")
	FIELD(rtt_ms, real|null, "always null")

EVENT(job, "A run of a job is over. Sent on every voter.")
	FIELD(subject, text, "the job")
	FIELD(token, uint, "the start of the run, in Unix milliseconds")
	FIELD(peer_id, Id, "")
	FIELD(outcome, JobOutcome, "")
	FIELD(exit_code, uint|null, "")
	FIELD(duration_ms, uint|null, "")
	ADDED(what, text, "`job_run`")
	OPTIONAL(routine, bool, "")

EVENT(drain, "A member, possibly this node, was drained or undrained.")
	INCLUDE(RowFields)
	FIELD(peer_id, Id, "")
	FIELD(state, text, "`drained` or `undrained`")

EVENT(metadata, "The name or tags of a member, possibly this node, changed or became known.")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(tags, {text}, "")

EVENT(name_conflict, "A member uses a name that another member used within 30 days. Reported once per node.")
	FIELD(name, text, "")
	FIELD(old, Id, "")
	FIELD(new, Id, "")

TYPE(MessageNotice, "")
	FIELD(id, text, "")
	FIELD(peer_id, Id, "")
	FIELD(topic, text|null, "")
	FIELD(in_reply_to, text|null, "")
	FIELD(reason, text|null, "a code")

EVENT(msg.received, "A message arrived.")
	INCLUDE(MessageNotice)

EVENT(msg.delivered, "The recipient has stored a sent message.")
	INCLUDE(MessageNotice)

EVENT(msg.read, "A sent message was read.")
	INCLUDE(MessageNotice)

EVENT(msg.dead, "A sent message is undeliverable.")
	INCLUDE(MessageNotice)

EVENT(file.progress, "Sent at most five times per second, and only if requested by type.")
	FIELD(id, text|null, "")
	FIELD(direction, Direction, "")
	FIELD(peer_id, Id, "")
	FIELD(root, text, "")
	FIELD(bytes, uint, "sent or received")
	FIELD(there, uint, "the recipient's total from all sources")

EVENT(file.done, "A file was received completely, or was rejected.")
	FIELD(id, text|null, "")
	FIELD(peer_id, Id, "")
	FIELD(name, text, "")
	FIELD(size, uint, "")
	FIELD(path, text|null, "")
	FIELD(reason, text|null, "")

EVENT(reachability, "The reachability of an address changed.")
	INCLUDE(ReachedAddress)
;
/* clang-format on */
