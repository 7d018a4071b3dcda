/* SPDX-License-Identifier: Apache-2.0 */
/* The types of the API itself, logs, the timeline and the database, in the notation of results.h. */
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_diagnose[] =
ENUM(Role, "reader admin", "")

RESULT(rpc.hello,
	"While the node is starting, only `rpc.*`, `node.stop`, `log.*`, `events.*` and the methods that read the "
	"configuration are available.")
	FIELD(server, text, "always `p2posd`")
	FIELD(version, text, "")
	FIELD(api, uint, "always 1")
	FIELD(role, Role, "")
	FIELD(pid, uint, "")
	FIELD(ready, bool, "")
	FIELD(protocol, uint, "")
	FIELD(data_format, uint, "")
	FIELD(commit, text, "")
	FIELD(libraries, {text}, "the version that each library reports at run time, by name, such as `gnutls`")

TYPE(MethodSummary, "")
	FIELD(name, text, "")
	FIELD(role, Role, "")
	FIELD(about, text, "")

RESULT(rpc.list, "")
	FIELD(methods, [MethodSummary], "")

TYPE(Parameter, "")
	FIELD(name, text, "")
	FIELD(type, text, "")
	FIELD(must, bool, "it is required")
	FIELD(about, text, "")

TYPE(ErrorSummary, "")
	FIELD(code, int, "")
	FIELD(reason, text, "")
	FIELD(about, text, "")

RESULT(rpc.describe, "")
	INCLUDE(MethodSummary)
	FIELD(params, [Parameter], "")
	FIELD(result, text,
		"the field names; `[]` marks an array, `{}` an object or null, and `?` a field that may be absent")
	FIELD(errors, [ErrorSummary], "")

RESULT(rpc.discover,
	"The result is an [OpenRPC](https://spec.open-rpc.org) document of about 200 KB. In a batch, the call fails "
	"with `unsupported`.")
	FIELD(openrpc, text, "")
	FIELD(info, object, "")
	FIELD(methods, [object], "")
	FIELD(components, object, "`x-events` has the schema of each type of event")

ENUM(LogLevel, "error warn info debug", "")

TYPE(ModuleLevel, "")
	FIELD(module, text, "")
	FIELD(level, LogLevel, "")
	OPTIONAL(until, Time, "when the level ends")

TYPE(LogLevels, "")
	FIELD(level, LogLevel, "")
	OPTIONAL(until, Time, "")
	FIELD(modules, [ModuleLevel], "")

RESULT_IS(log.get_level, LogLevels, "")

RESULT(log.set_level, "")
	FIELD(changed, bool, "")
	INCLUDE(LogLevels)

TYPE(LogLine, "")
	FIELD(time, Time, "")
	FIELD(level, LogLevel, "")
	FIELD(module, text, "")
	FIELD(text, text|null, "")

RESULT(log.tail, "The daemon keeps the newest 256 lines, each truncated to 1 KiB.")
	FIELD(lines, [LogLine], "oldest first")

RESULT(events.subscribe, "A client may have 8 subscriptions.")
	FIELD(subscription, uint, "")
	FIELD(types, [text], "")

RESULT_IS(events.unsubscribe, Changed, "")

RESULT(metrics.get, "")
	FIELD(text, text, "")
	FIELD(content_type, text, "")

ENUM(TimelineKind, "state presence snapshot", "")
ENUM(JobOutcome, "succeeded failed unknown", "")

TYPE(TimelineEvent, "Its kind decides which fields it has.")
	FIELD(at, Time, "")
	FIELD(kind, TimelineKind, "")
	ADDED(sentence, text, "what happened, in English and with names; the wording may change")
	OPTIONAL(from, State, "state")
	OPTIONAL(to, State, "state")
	OPTIONAL(online, uint, "state: the voters online")
	OPTIONAL(members, uint, "state: the voters; snapshot: all members")
	OPTIONAL(reason, text|null, "state, presence")
	OPTIONAL(peer_id, Id|null, "presence")
	OPTIONAL(what, text, "presence: [what happened](rpc-methods.md#presence-events)")
	OPTIONAL(address, Address|null, "presence")
	OPTIONAL(rtt_ms, real|null, "presence")
	OPTIONAL(seq, uint, "presence: orders the events independently of the clock")
	OPTIONAL(down_ms, uint, "`started` after an unclean shutdown: the time since the last stored sign of life")
	OPTIONAL(subject, text, "the name of the service, lease or job")
	OPTIONAL(method, text, "`operation`, `operation_failed`: such as `service.stop`; `subject` is its object")
	OPTIONAL(forced, bool, "likewise: it had the parameter `force`")
	OPTIONAL(author, text, "as in [Authorship](#authorship)")
	OPTIONAL(author_reason, text, "likewise")
	OPTIONAL(commits, uint|null, "`service_discarded`: as in [PostgresLoss](#postgresloss)")
	OPTIONAL(wal_bytes, uint|null, "likewise")
	OPTIONAL(token, uint|null, "")
	OPTIONAL(previous, Id|null, "the former holder")
	OPTIONAL(cause, text|null, "")
	OPTIONAL(gap_ms, uint|null, "")
	OPTIONAL(text, text, "`problem`, `problem_ended`, `holder_failed`")
	OPTIONAL(outcome, JobOutcome, "`job_run`")
	OPTIONAL(exit_code, uint|null, "`job_run`")
	OPTIONAL(duration_ms, uint|null, "`job_run`")
	OPTIONAL(routine, bool, "true for a successful job run, and for a lease that was acquired, released or refused")
	OPTIONAL(action, text, "snapshot")
	OPTIONAL(issued_at, Time|null, "snapshot")
	OPTIONAL(issuer_peer_id, Id|null, "snapshot")
	OPTIONAL(hash, Hash, "snapshot")
	OPTIONAL(source, text|null, "snapshot")

RESULT(timeline.get, "")
	FIELD(events, [TimelineEvent], "oldest first")
	FIELD(complete, bool, "false if `limit` excluded older events")

RESULT(notify.claim, "`events --notify` calls it. The daemon keeps the claims of 32 hooks in memory.")
	FIELD(changed, bool, "")

TYPE(NodeClaims, "")
	FIELD(peer_id, Id, "")
	FIELD(clock_ahead_ms, int, "")
	FIELD(claims, object, "`{KEY: {TIME: STATE}}`; the states are `waiting`, `sending` and `sent`")
	FIELD(voting, bool, "false for a non-voting member, which lets a voter send first")
	FIELD(receipts, object|null, "only for this node: what other members have reported as sent, in the same form")

RESULT(notify.claims, "")
	FIELD(nodes, [NodeClaims], "this node, and the members of a release with claims that respond within 8 s")

RESULT(db.check, "")
	FIELD(ok, bool, "")
	FIELD(problems, [text], "")

RESULT(db.backup,
	"Without `path`, the descriptor arrives before the response. `contacts` excludes `path`, and gives a "
	"`messages.db` with only the contacts and groups. `saved` ends the note `backup_outdated`.")
	FIELD(changed, bool, "always true")
	FIELD(path, text|null, "")
	FIELD(bytes, uint|null, "")

RESULT(db.compact, "The sizes include the WAL and the side files.")
	FIELD(changed, bool, "")
	FIELD(bytes_before, uint, "")
	FIELD(bytes_after, uint, "")

TYPE(Limit, "")
	FIELD(rule, text, "refers to [reliability.md 2.4](../internals/reliability.md#24-rules)")
	FIELD(name, text, "")
	FIELD(max, uint, "")
	FIELD(past, text, "what happens beyond `max`")

TYPE(UsedLimit, "")
	INCLUDE(Limit)
	FIELD(used, uint, "")

RESULT(debug.memory, "")
	FIELD(resident_bytes, uint|null, "")
	FIELD(limits, [UsedLimit], "")
	FIELD(each, [Limit], "the per-connection, per-request and time limits")

TYPE(Stream, "")
	FIELD(peer_id, Id|null, "")
	FIELD(protocol, text|null, "")
	FIELD(direction, Direction, "")
	FIELD(since, Time|null, "")

RESULT(debug.streams, "")
	FIELD(streams, [Stream], "")

TYPE(Timer, "")
	FIELD(name, text, "")
	FIELD(due_in_ms, int|null, "")
	FIELD(about, text|null, "")

RESULT(debug.timers, "")
	FIELD(timers, [Timer], "")
;
/* clang-format on */
