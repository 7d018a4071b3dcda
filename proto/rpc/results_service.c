/* SPDX-License-Identifier: Apache-2.0 */
/* The types of leases and services, in the notation of results.h. */
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_service[] =
ENUM(LeaseState, "none waiting held ending", "")
ENUM(Supervision, "cgroup subreaper", "")

TYPE(Lease, "")
	FIELD(lease, text, "")
	FIELD(service, bool, "it belongs to a service")
	FIELD(last_holder, Id|null, "of a lease that expired without a successor")
	FIELD(vacant_since, Time|null, "the last renewal of such a lease")
	FIELD(holder, Id|null, "")
	FIELD(since, Time|null, "")
	FIELD(token, uint|null, "the fencing token")
	FIELD(here, LeaseState, "its state on this node")
	FIELD(pinned, bool, "on the holder: an operator moved the lease here")
	FIELD(reason, text|null, "why this node is waiting")
	FIELD(reason_code, text|null, "a stable code for `reason`")
	FIELD(supervision, Supervision|null, "how this node's client stops its work")
	FIELD(left_ms, uint, "time until it expires unless renewed; on the holder, until the work must stop")
	FIELD(hard_ms, uint, "on the holder, time until another node may start")
	OPTIONAL(term_ms, uint, "on the holder, the term that it asks for at the moment")
	FIELD(fresh_ms, uint, "time until this node may vote for a new holder")
	FIELD(waiting, [Id], "")
	FIELD(yes, uint, "votes for this node")
	FIELD(answers, uint, "all responses")
	FIELD(members, uint, "")
	FIELD(needed, uint, "")
	FIELD(promise, text|null, "for `lease.take` after a restart of the daemon")

ENUM(VoterPhase, "agreed changing legacy recovering blocked", "The state of the voter set.")

TYPE(Voter, "")
	FIELD(peer_id, Id, "")
	FIELD(online, bool, "")
	OPTIONAL(slow_fsync_ms, uint, "while it reports a [slow disk](../guides/troubleshooting.md#a-disk-is-slow)")

TYPE(LeaseProblem, "Why this node can get no lease. It also raises the alert `leases_unavailable`.")
	FIELD(reason_code, text, "see the [codes and delays](../guides/troubleshooting.md#leases-are-unavailable)")
	FIELD(reason, text, "")
	FIELD(fix, text|null, "")
	FIELD(since, Time, "")

TYPE(Vacancy,
	"A wanted lease without a known holder. It also raises the alert `lease_vacant`; vacancies beyond the eighth "
	"share one alert.")
	FIELD(lease, text, "")
	FIELD(reason_code, text, "`expired` if it expired without a successor, whether it is wanted or not")
	FIELD(reason, text, "")
	FIELD(since, Time, "")

TYPE(LeaseStatus, "")
	FIELD(used, bool, "this node has seen a lease, or has a `problem`")
	FIELD(phase, VoterPhase, "")
	FIELD(phase_text, text, "")
	FIELD(voters, [Voter], "without an agreed set, the members")
	FIELD(quorum, uint, "")
	FIELD(old_node, Id|null, "always null")
	FIELD(disk_failed, bool, "this node's last write as a voter failed")
	FIELD(problem, LeaseProblem|null, "")
	FIELD(without_holder, [Vacancy], "")
	FIELD(without_standby, [text], "the held leases for which no other node waits, except those of services and jobs")

RESULT(lease.list, "")
	FIELD(leases, [Lease], "")
	FIELD(lease_status, LeaseStatus|null, "")

RESULT(lease.get,
	"With `wait_ms`, the holder gets the response when the lease has been renewed or lost since its last call.")
	INCLUDE(Lease)
	FIELD(mine, bool, "this connection is the client of the lease on this node")
	FIELD(waited_ms, uint, "how long the response was held back")
	FIELD(unconfirmed, bool, "true for a [resumed lease](lease-rules.md) until its client passes `confirm`")
	OPTIONAL(stopping, bool, "true while the daemon shuts down")
	OPTIONAL(removed, bool, "true if this node has a membership that does not list it")

RESULT(lease.renewal, "A cheaper form of `lease.get` with `wait_ms`. The fields have the same meaning.")
	FIELD(token, uint|null, "null unless this connection holds the lease; then call `lease.get`")
	FIELD(left_ms, uint, "")
	FIELD(hard_ms, uint, "")
	FIELD(waited_ms, uint, "")
	FIELD(pinned, bool, "")
	FIELD(promise, text|null, "")

RESULT_IS(lease.take, Changed,
	"Events of type `lease` report the outcome. If the connection closes without `lease.leave`, the lease "
	"expires. `busy` has `data.free_in_ms` if another client on this node has the lease, or `data.limit` if the "
	"node has too many leases; also `data.queue_limit` if too many clients are queued. See [the lease "
	"API](lease-rules.md#the-lease-api).")
RESULT_IS(lease.leave, Changed,
	"`changed` is false if this connection did not have the lease. `stuck` raises the alert `lease_stuck`.")

RESULT(lease.move, "")
	FIELD(asked, bool, "always true")
	FIELD(peer_id, Id|null, "the next holder; null for the node that has waited longest")
	FIELD(warnings, [Warning], "for a service, the reasons why `service.move` would refuse")

TYPE(StoredValue, "")
	FIELD(lease, text, "")
	FIELD(value, text|null, "")
	FIELD(token, uint|null, "the fencing token of its writer")

RESULT_IS(lease.value, StoredValue,
	"Fails with `no_quorum` after 5 s, and with `not_ready` without an agreed voter set.")

RESULT(lease.values, "")
	FIELD(values, [StoredValue], "")
	OPTIONAL(copied, bool, "false until a new or restored node has copied the values of the others")

RESULT(lease.store,
	"Responds once a quorum has the value on disk. Fails with `not_found` unless this node holds the lease. After "
	"`timeout`, the outcome is unknown; after any other error, nothing has changed.")
	FIELD(lease, text, "")
	FIELD(token, uint, "")

RESULT_IS(lease.dismiss, Changed, "Applies to a lease that has a `last_holder`.")

ENUM(PostgresRole, "primary standby stopped unavailable rebuilding", "")

TYPE(PostgresProblem, "")
	FIELD(code, text, "see [PostgreSQL copies](../guides/postgresql-copies.md)")
	FIELD(text, text, "in English; it follows the node's name")
	OPTIONAL(fix, text, "in English")

ENUM(PostgresLossCause, "rewind force", "`force` includes `adopt`.")

TYPE(PostgresLoss, "The last commits that a copy has given up.")
	FIELD(time, Time, "")
	FIELD(cause, PostgresLossCause, "")
	FIELD(commits, uint|null, "at least this many; null if they could not be counted")
	FIELD(wal_bytes, uint|null, "after `force`, a lower limit")
	FIELD(text, text, "in English; it follows the node's name")

TYPE(PostgresCopy, "A candidate's PostgreSQL data directory.")
	FIELD(role, PostgresRole, "")
	FIELD(timeline, uint|null, "")
	FIELD(lag_bytes, uint|null, "")
	FIELD(synchronous, bool, "")
	FIELD(local_slots, bool, "the primary has logical replication slots that a failover loses")
	FIELD(settings, {uint}, "")
	FIELD(problems, [PostgresProblem], "")
	OPTIONAL(discarded, PostgresLoss, "for a day")

ENUM(CandidateState,
	"stopped standby not_ready backoff electing starting running failing stopping stuck",
	"An offline candidate is `stopped`.")

TYPE(FailedStart, "")
	FIELD(at, Time|null, "")
	FIELD(reason, text, "in English")

ENUM(ProofKind, "validation start hook route service_port standby_port",
	"A `service_port` is probed at the virtual IP while the node runs the service, and a `standby_port` at the node's "
	"own address in that network.")

ENUM(ProofResult, "proven failed unknown untested", "With `unknown`, the observers disagree, or none is left.")

TYPE(Proof, "The result of one [test of a candidate](../guides/standbys.md#what-is-proven).")
	FIELD(kind, ProofKind, "")
	FIELD(result, ProofResult, "")
	OPTIONAL(address, text, "the virtual IP")
	OPTIONAL(port, uint, "")
	OPTIONAL(at, Time, "since when a port has this result; for a start, when it failed or last ran")
	OPTIONAL(reason, text, "in English")

TYPE(Candidate, "A node that can run a service.")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(self, bool, "")
	FIELD(address, text|null, "the IP address of this node's last direct connection to it; for an unconnected non-voting "
		"member, one that it advertises")
	FIELD(ip, text|null, "its [stable address](../guides/networks.md#the-address-of-the-holder); null for this node")
	FIELD(online, bool, "")
	FIELD(state, CandidateState, "")
	FIELD(reason, text|null, "")
	FIELD(priority, uint, "")
	FIELD(term_ms, uint, "")
	FIELD(ready_ms, uint, "")
	FIELD(token, uint|null, "")
	FIELD(rank, int|null, "")
	FIELD(rank_token, uint|null, "")
	FIELD(definition, text|null, "")
	FIELD(summary, text|null, "")
	FIELD(details, {text}, "")
	FIELD(backoff_ms, uint, "what is left of its backoff, by its clock and this node's; 0 without one")
	FIELD(order, uint|null, "the last order that it has seen; null if it ignores orders")
	FIELD(reload_key, text|null, "a hash of the settings that it cannot reload")
	FIELD(drained, bool, "")
	FIELD(postgres, PostgresCopy|null, "null for a stopped candidate")
	FIELD(lacks, text|null, "the resources of the running service that its definition lacks, in English")
	OPTIONAL(resources, text, "a hash of each resource, if the summary is cut")
	FIELD(has_evidence, bool, "its node reports the following fields")
	FIELD(last_choice, bool, "it takes over only if no other standby can, and does not count as ready")
	OPTIONAL(ran_last, bool, "no other node has run the service since this one")
	OPTIONAL(last_ran_at, Time, "when the service last ran there with its present definition")
	OPTIONAL(failed_start, FailedStart, "until a start there succeeds, or `service.clear` is called there")
	OPTIONAL(unreachable, text, "why clients may not reach it, in English")
	OPTIONAL(restart_error, text, "why it would not run the service after a restart, in English")
	OPTIONAL(warning, text, "a violated precondition that does no harm, in English")
	OPTIONAL(proofs, [Proof], "")

TYPE(Overlap, "A candidate on another node that defines an address of this node's candidate.")
	FIELD(service, text, "")
	FIELD(node, text, "its name, or else its ID")
	FIELD(address, text|null, "as in Candidate")
	FIELD(resources, text, "the hashes of the addresses that both define")
	FIELD(state, CandidateState, "as it last reported")
	FIELD(token, uint|null, "")
	FIELD(announcement, uint|null, "null until it has announced its addresses")
	FIELD(contested, bool, "")
	FIELD(online, bool, "")
	FIELD(current, bool, "the lease under which it reported is not known to have ended")

ENUM(Cause,
	"moved drained check_failed resource_failed failback outranked stopped lease_lost stalled crashed outage "
	"offline unknown",
	"Why a holder stopped serving.")

TYPE(Failover, "")
	FIELD(time, Time, "")
	FIELD(token, uint|null, "")
	FIELD(from, Id|null, "")
	FIELD(from_name, text|null, "")
	FIELD(to, Id, "")
	FIELD(to_name, text|null, "")
	FIELD(cause, Cause, "")
	FIELD(reason, text, "")
	FIELD(gap_ms, uint|null, "how long the service did not run, from the first failed check")

TYPE(Outage, "Clients have had no service for at least 10 s. An operator's stop is not an outage.")
	FIELD(since, Time, "")
	FIELD(down_ms, uint, "")
	FIELD(cause, Cause, "")
	FIELD(reason, text, "in English")
	FIELD(attempts, uint, "failed starts since it began")

ENUM(ServiceState, "running starting failing no_holder stopped", "")

ENUM(ProbeResult, "off pending reached unreachable unanswered",
	"Whether other members can connect to the holder. With `unanswered`, its ports are untested or unknown.")

TYPE(Service, "")
	FIELD(service, text, "")
	FIELD(state, ServiceState, "")
	FIELD(level, Level, "`critical` during an outage, whatever the state")
	FIELD(reason, text|null, "why the level is not ok, in English")
	FIELD(holder, Id|null, "")
	FIELD(holder_name, text|null, "")
	ADDED(holder_ip, text|null, "its [stable address](../guides/networks.md#the-address-of-the-holder)")
	FIELD(token, uint|null, "")
	FIELD(since, Time|null, "")
	FIELD(paused, bool, "")
	OPTIONAL(paused_by, [Authorship], "while it is paused")
	OPTIONAL(stopped_by, [Authorship], "while it is stopped")
	FIELD(definitions_differ, bool, "")
	FIELD(standbys, uint, "the ready ones")
	FIELD(summary, text|null, "")
	FIELD(without_quorum, bool,
		"its tiebreaker decides; `token` is null, and so is `holder` if this node does not reach it")
	FIELD(stopped, bool, "the last order is a stop")
	FIELD(order, uint, "the number of the last stop, start or restart")
	FIELD(restart_token, uint|null, "the token of the holder that this order restarts")
	FIELD(catching_up, bool, "this node may have missed an order")
	FIELD(candidates, [Candidate], "")
	FIELD(failovers, [Failover], "the last 10, newest first")
	FIELD(outage, Outage|null, "")
	FIELD(announced, uint, "this node's `announcement` once a majority has confirmed it, and otherwise 0")
	FIELD(probe, ProbeResult, "")
	FIELD(probe_answered, uint, "a bit for each port in the holder's `proofs` that is not untested")
	FIELD(probe_direct, uint, "a bit for each that the holder answers at its own address")
	OPTIONAL(overlaps, [Overlap], "if another service defines one of its addresses; at most 257, and not in lists")

TYPE(ServiceChange, "")
	FIELD(changed, bool, "")
	FIELD(service, Service, "")

RESULT(service.list, "")
	FIELD(services, [Service], "by name")

RESULT_IS(service.get, Service, "")
RESULT_IS(service.report, Service,
	"The candidate becomes `stopped` when the connection ends. Fails with `busy` if another connection reports "
	"for the name, or with `data.limit` beyond 64 services or 32 candidates.")

RESULT_IS(service.evidence, Changed,
	"After the first call, a standby is not ready once 15 s pass without another. Fails with `not_found` unless "
	"this connection reports for the service.")
RESULT_IS(service.clear, ServiceChange, "")

RESULT(service.move,
	"Fails with `not_found` and the reason if the move is refused or fails, and with `timeout` after 5 minutes.")
	INCLUDE(ServiceChange)
	OPTIONAL(warnings, [Warning], "")

RESULT_IS(service.pause, ServiceChange, "")
RESULT_IS(service.resume, ServiceChange, "")
RESULT(service.stop, "Responds once the service has stopped. The errors are as for `service.move`.")
	INCLUDE(ServiceChange)
	FIELD(warnings, [Warning], "")

RESULT_IS(service.start, ServiceChange, "The errors are as for `service.move`.")
RESULT_IS(service.restart, ServiceChange, "Starts a stopped service. The errors are as for `service.move`.")
RESULT_IS(service.reload, Service, "Sends the event `service` with the action `reload`, on this node only.")
RESULT(service.note_change, "")
	FIELD(recorded, bool, "always true")
RESULT_IS(service.forget, Changed,
	"Fails with `busy` while the candidate's supervisor runs. The service disappears with its last candidate. "
	"If it has not run since its candidates were removed from the cluster, only a call without `peer` ends it.")
;
/* clang-format on */
