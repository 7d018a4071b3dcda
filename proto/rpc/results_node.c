/* SPDX-License-Identifier: Apache-2.0 */
/* The types of this node, its state and its configuration, in the notation of results.h. */
#include "proto/diagnose/problem_list.h"
#include "proto/rpc/results.h"

/* clang-format off */
const char rpc_results_node[] =
STRING(Id, "A peer ID, in base58btc.")
STRING(Time, "RFC 3339 in UTC, truncated to milliseconds except in signed data.")
STRING(Address, "A multiaddr.")
STRING(Hash, "The SHA-256 of a snapshot's signed text, as 64 lower-case hex digits.")

ENUM(State, "unconfigured degraded healthy", "The state of a node: not a member, without quorum, or with quorum.")
ENUM(Level, "ok warning critical", "")
ENUM(NetworkMode, "public private", "")
ENUM(Direction, "in out", "")
ENUM(Transport, "tcp quic-v1 ws wss relay", "")

TYPE(Changed, "")
	FIELD(changed, bool, "")

TYPE(Failure, "A peer that did not respond, or refused.")
	FIELD(peer_id, Id, "")
	FIELD(reason, text, "a code such as `not_connected`, `timeout`, `unsupported`, `refused` or `protocol`")
	FIELD(error, text|null, "")

TYPE(PeerRef, "")
	FIELD(peer_id, Id, "")

TYPE(Authorship, "The origin of an operation, as reported by the node on which it was requested.")
	FIELD(author, text, "a Unix user, `uid N`, or `admin NAME`")
	OPTIONAL(author_reason, text, "the parameter `reason` of the request")
	FIELD(peer_id, Id, "that node")

TYPE(NodeSummary, "")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(drained_at, Time|null, "")
	FIELD(state, State, "")
	FIELD(state_since, Time, "")
	FIELD(state_reason, text|null, "")
	FIELD(version, text, "")
	FIELD(uptime_s, uint, "")
	FIELD(network_mode, NetworkMode, "")
	FIELD(listen, [Address], "the announced addresses")

TYPE(AdminProof, "")
	FIELD(peer_id, Id, "")
	FIELD(valid_to, Time, "")
	FIELD(days_left, int, "")
	ADDED(revoked, bool, "its admin can sign no further change")

TYPE(VoterCounts, "`quorum` refers to these counts.")
	FIELD(voters, uint, "the voting members")
	FIELD(voters_online, uint, "")

TYPE(ClusterSummary, "Without a snapshot, the counts are 0.")
	FIELD(id, text, "")
	FIELD(members, uint, "")
	FIELD(online, uint, "")
	FIELD(relayed, uint, "online members with only indirect evidence")
	FIELD(relayed_age_ms, uint, "the age of the oldest such evidence")
	FIELD(quorum, uint, "")
	INCLUDE(VoterCounts)
	FIELD(snapshot, SnapshotInfo|null, "")
	FIELD(admin_proof, AdminProof|null, "the proof of the current snapshot")

TYPE(Wss, "The certificate of the secure WebSocket listener.")
	FIELD(port, uint, "")
	FIELD(names, [text], "")
	FIELD(valid_to, Time|null, "")
	FIELD(days_left, int|null, "")
	FIELD(fault, text|null, "")

TYPE(HolePunches, "")
	FIELD(ok, uint, "")
	FIELD(failed, uint, "")

TYPE(Relay, "")
	FIELD(serves, bool, "this node acts as a relay")
	FIELD(reservations, uint, "")
	FIELD(reservations_max, uint, "")
	FIELD(circuits, uint, "")
	FIELD(refused, uint, "requests refused because of a limit")
	FIELD(cut, uint, "connections closed because of a limit")
	FIELD(bytes, uint, "relayed traffic")
	FIELD(places, [PeerRef], "the relays that this node uses")
	FIELD(holepunch, HolePunches, "")

ENUM(Reach,
	"public private unknown",
	"Whether external peers can dial: `public` if at least one address works, `private` if none does.")

TYPE(ReachedAddress, "")
	FIELD(address, Address, "")
	FIELD(state, Reach, "")
	FIELD(router, bool, "the address belongs to a NAT router")
	FIELD(checked_by, Id|null, "the member that tested it last")
	FIELD(checked_at, Time|null, "")

TYPE(AutonatChecks, "The AutoNAT requests of other nodes.")
	FIELD(served, uint, "")
	FIELD(refused, uint, "")

TYPE(MappedPort, "")
	FIELD(port, uint, "")
	FIELD(transport, text, "`udp` or `tcp`")
	FIELD(address, Address|null, "the external address")
	FIELD(error, text|null, "")

TYPE(PortMapping, "")
	FIELD(protocol, text|null, "`PCP`, `NAT-PMP` or `UPnP`")
	FIELD(silent, bool, "the router does not respond")
	FIELD(ports, [MappedPort], "")

TYPE(Reachability, "")
	FIELD(state, Reach, "")
	FIELD(addresses, [ReachedAddress], "")
	FIELD(checks, AutonatChecks, "")
	FIELD(mapping, PortMapping|null, "null if none was requested")

TYPE(Alert, "")
	FIELD(type, text, "a code")
	FIELD(text, text, "")
	FIELD(since, Time|null, "")
	OPTIONAL(subject, text, "the lease, job or network")
	OPTIONAL(informational, bool, "this occurrence needs no action, so its problem is a note")

ENUM(ProblemLevel, "critical warning note", "A note does not change the verdict.")

TYPE(Step, "One part of a remedy.")
	FIELD(text, text, "what to do, or the purpose of the command")
	FIELD(command, text|null, "")

TYPE(Problem, "")
	FIELD(code, text, "one of the [problems](problems.md)")
	FIELD(level, ProblemLevel, "")
	FIELD(subject, text|null, "the service, lease, job, network or member")
	FIELD(text, text, "")
	FIELD(remedy, text|null, "")
	FIELD(notifies, bool, "if it lasts, this node records it for the notification `problem`")
	FIELD(actionable, bool, "it needs an operator, and follows neither from another problem nor from planned work")
	ADDED(steps, [Step], "the parts of `remedy`")
	ADDED(is_cause, bool, "it is the most likely cause, with which the explanation of node.explain opens")
	ADDED(in_verdict, bool, "the text of the verdict states it")
	ADDED(in_service, bool, "the `reason` of its service stands for it")
	ADDED(in_remedies, bool, "its remedy is among the `remedies` of node.explain")
	ADDED(repeats_remedy, bool, "an earlier problem has the same remedy")

ENUM(VerdictCode, PROBLEM_VERDICT_CODES "ok",
	"The first of the [problems](problems.md) that applies. Later releases may add codes.")

TYPE(Verdict, "Whether the services are running, and whether another server may fail.")
	FIELD(level, Level, "")
	FIELD(code, VerdictCode, "")
	FIELD(subject, text|null, "the first service, lease, job or network to which the code applies")
	FIELD(count, uint, "the number of those")
	FIELD(services, uint, "all services")
	FIELD(down, uint, "services in an outage")
	FIELD(without_quorum, uint, "services that run by their tiebreaker")
	FIELD(tolerates, uint,
		"how many servers may fail, whichever they are, without the loss of quorum or of a service; see Forecast")
	FIELD(text, text, "the code in English")
	FIELD(tolerance_text, text|null, "`tolerates` in English; it also names a lease without a standby")

ENUM(ForecastReason,
	"loses_quorum splits_quorum no_standby cut_off commits_blocked no_promotion loses_resources unknown_path "
	"unknown_copies",
	"With the last two, the evidence for a prediction is missing.")

TYPE(EssentialServer, "An online server whose failure alone would end the quorum or a running service.")
	FIELD(peer_id, Id, "")
	FIELD(name, text|null, "")
	FIELD(reason, ForecastReason, "the first, if there are several")
	FIELD(service, text|null, "null if it concerns the quorum")
	FIELD(text, text, "the reason in English")

TYPE(Forecast, "What would still work after further failures, as far as this node can see.")
	FIELD(serves, bool, "there is evidence of a quorum, and of every service that is not stopped")
	FIELD(tolerates, uint,
		"how many servers may fail, whichever they are; 0 unless `serves`. Two voters whose services all have a "
		"tiebreaker tolerate one, although the quorum does not")
	FIELD(quorum_tolerates, uint, "the same for the quorum alone")
	FIELD(must_not_fail, [EssentialServer], "")

ENUM(SystemKeyState, "old current new", "Only the `current` key is in effect.")

TYPE(SystemKey, "")
	FIELD(public_key, text, "")
	FIELD(state, SystemKeyState, "")
	FIELD(local, bool, "this node's configuration lists it")
	FIELD(count, uint, "the members that list it; Go members are not counted")
	FIELD(trusted_by, text, "the names of the first 8 of them")

TYPE(Trust, "")
	FIELD(system_keys, [SystemKey], "at most 16, those of this node first")
	FIELD(old_revocations, bool, "a revocation has yet to be signed with the current key")

TYPE(Proxy, "The [outbound proxy](../guides/proxy.md).")
	FIELD(url, text, "")
	FIELD(hides_addresses, bool, "`proxy.hide_addresses` is in effect")
	FIELD(proxied, uint, "connections through the proxy")
	FIELD(direct, uint, "other connections, except relayed ones")

TYPE(Status, "")
	FIELD(generated_at, Time, "")
	FIELD(complete, bool, "always true")
	FIELD(node, NodeSummary, "")
	FIELD(cluster, ClusterSummary, "")
	FIELD(wss, Wss|null, "null if no certificate is configured or in use")
	FIELD(autotls, Autotls|null, "")
	FIELD(relay, Relay|null, "")
	FIELD(reachability, Reachability|null, "")
	FIELD(update, object|null, "reserved; always null")
	FIELD(members, [Member], "this node first, then by peer ID; empty without a snapshot")
	FIELD(pending, uint, "join requests")
	FIELD(alerts, [Alert], "")
	FIELD(lease_status, LeaseStatus|null, "")
	FIELD(failed_jobs, [text], "jobs whose last run failed or has no result; the first 8 have an alert")
	FIELD(trust, Trust, "")
	FIELD(proxy, Proxy|null, "")
	FIELD(forecast, Forecast, "")
	FIELD(problems, [Problem], "the most serious first; includes the alerts, and the findings of `node.explain`")
	FIELD(verdict, Verdict, "")

RESULT_IS(node.status, Status, "")

RESULT(node.health, "")
	FIELD(state, State, "")
	FIELD(healthy, bool, "")
	FIELD(members, uint, "")
	FIELD(online, uint, "")
	FIELD(quorum, uint, "")
	INCLUDE(VoterCounts)
	FIELD(since, Time, "")
	FIELD(reason, text|null, "")

RESULT(node.id, "With `share`, it adds what another node needs to add this one as a contact.")
	FIELD(peer_id, Id, "")
	FIELD(peer_id_cid, text, "")
	FIELD(public_key, text, "the libp2p protobuf form, in base64")
	FIELD(cluster_id, text, "")
	FIELD(cluster_fingerprint, text|null, "the fingerprint of the system key")
	FIELD(name, text|null, "")
	OPTIONAL(address, Address|null, "")
	OPTIONAL(address_at, text|null, "the same as ID@ADDR")
	OPTIONAL(only_here, text|null,
		"[why the address does not work from other networks](../guides/contacts.md#troubleshooting)")
	OPTIONAL(fingerprint, text, "")
	OPTIONAL(words, text, "the fingerprint as words")

TYPE(ObservedAddress, "")
	FIELD(address, Address, "")
	FIELD(peers, uint, "how many peers reported it")
	FIELD(translated, bool, "the host does not have this address (NAT)")

RESULT(node.addresses, "")
	FIELD(listen, [Address], "")
	FIELD(announce, [Address], "")
	FIELD(observed, [ObservedAddress], "")
	FIELD(stale_announce, [Address], "addresses of the `announce` key that evidently no longer lead to this node")
	FIELD(network_mode, NetworkMode, "")

RESULT(node.join_string,
	"The string has at most 16 addresses: first those at which members reach this node, last those of up to four "
	"other members. Fails with `unconfigured` on a non-member.")
	FIELD(join, text, "")
	FIELD(left_out, [Address], "")
	FIELD(only_here, text|null,
		"set if it works only on the local network: `router_asked` (a port mapping is pending) or "
		"`no_public_address`")

RESULT(node.stop,
	"The daemon exits after the response. Under systemd, fails with `unsupported` and the stop command as "
	"the hint, unless `force` is set.")
	FIELD(stopping, bool, "always true")
	FIELD(warnings, [Warning], "")

RESULT(node.restarting, "Takes up to 2 s. The unit calls this before a restart; it does not stop the daemon.")
	FIELD(members, uint, "connected members that support the announcement")
	FIELD(told, uint, "those that received it")

TYPE(Drained, "")
	FIELD(changed, bool, "")
	FIELD(drained_at, Time|null, "")
	FIELD(members, uint, "connected members")
	FIELD(told, uint, "those that acknowledged the change")

RESULT(node.drain,
	"Without `safe`, drains at once, and waits for the services that move, unless `force`. With it, runs the "
	"[safe drain](rpc-methods.md#the-safe-drain). The drained state persists across restarts.")
	INCLUDE(Drained)
	FIELD(warnings, [Warning], "")
	OPTIONAL(safe_to_stop, bool, "only with `safe`; false only with `background`")
	OPTIONAL(reason, text, "only with `safe`: why the node is safe to stop, or what the drain waits for")

RESULT(node.reserve_restart,
	"Waits up to 15 s for the lease `restart`, and holds it for 2 minutes. A repetition in the first 3 minutes renews that. A stop of "
	"p2posd without `node.restarting` ends it, and so do `node.drain` and `node.undrain` by the same user.")
	FIELD(left_ms, uint, "")

RESULT(node.confirm,
	"Lets a restored sole voter grant leases. If voters were added after the backup, a lease can have two holders. Fails "
	"with `unsupported` if the node has other voters, or has seen a newer membership.")
	FIELD(confirmed, bool, "always true")

RESULT_IS(node.undrain, Drained, "Takes up to 3 s.")

ENUM(Severity, "info warning blocking", "")

TYPE(Consequence, "")
	FIELD(type, text, "a [code](rpc-methods.md#warnings)")
	FIELD(severity, Severity, "")
	FIELD(subject, text|null, "the name of a service or lease")
	FIELD(text, text, "in English")

ENUM(DrainState, "running done failed", "")

TYPE(DrainProgress, "")
	FIELD(state, DrainState, "")
	FIELD(step, text, "`check`, `restart_lease`, `announce`, `leases`, `services`, `done` or `failed`")
	FIELD(reason, text, "")

TYPE(Check, "")
	FIELD(operation, text, "")
	FIELD(safe, bool, "no consequence is blocking")
	FIELD(reason, text, "the first blocking consequence, or why the operation is safe")
	FIELD(consequences, [Consequence], "the blocking ones first")
	FIELD(drain, DrainProgress|null, "the current or last safe drain of this node")
	OPTIONAL(takes_turn, bool, "for a stop or an upgrade: hold the lease `restart`, or another may stop too")

RESULT_IS(node.check, Check, "")

ENUM(EvidenceKind, "direct relayed", "")

TYPE(Away, "What this node knows of a member that may be offline.")
	FIELD(peer_id, Id, "")
	FIELD(voting, bool, "")
	FIELD(why, text|null, "the code of its newest evidence, or of the event that ended it")
	FIELD(evidence, EvidenceKind|null, "")
	FIELD(since, Time|null, "")
	FIELD(last_seen_at, Time|null, "")
	FIELD(drained_at, Time|null, "")
	FIELD(connected, bool, "")
	FIELD(suspected, bool, "")
	FIELD(witnesses, uint, "members that confirm the suspicion")
	FIELD(addresses, uint, "")
	FIELD(dialling, bool, "")
	FIELD(dial_failures, uint, "")
	FIELD(dial_error, text|null, "")
	FIELD(dial_address, Address|null, "")
	FIELD(dial_at, Time|null, "")
	FIELD(next_dial_in_s, uint|null, "")

ENUM(PeerState, "self online offline guest unknown", "")

TYPE(ExplainedPeer, "Here, `why` is the first of the lines.")
	INCLUDE(Away)
	FIELD(state, PeerState, "")
	FIELD(cause, text, "a code")
	FIELD(lines, [text], "")

TYPE(Explanation, "")
	FIELD(state, State, "")
	FIELD(since, Time, "")
	FIELD(reason, text|null, "the first line")
	ADDED(diagnosis, text|null, "the part of that line which states the most likely cause")
	ADDED(counts, text|null, "the part which counts the online voters; null on an unconfigured node")
	FIELD(cause, text, "the reason code of the state")
	FIELD(finding, text|null, "the first of the findings; the first line describes it")
	FIELD(findings, [text], "the underlying [problems and risks](rpc-methods.md#findings)")
	FIELD(rule, text, "")
	FIELD(lines, [text], "the whole explanation")
	FIELD(notes, [text], "alerts and other remarks")
	ADDED(remarks, [text], "the notes that are not among the `problems` of node.status")
	FIELD(remedies, [text], "the lines that suggest a fix")
	ADDED(steps, [Step], "the parts of the remedies")
	ADDED(outlook, text|null, "the remedy that only counts the voters which must come online")
	FIELD(service_problems, [text], "one for each service whose level is not ok")
	FIELD(members, uint, "")
	FIELD(online, uint, "")
	FIELD(quorum, uint, "")
	INCLUDE(VoterCounts)
	FIELD(missing, [Away], "the offline members, voters first")
	OPTIONAL(peer, ExplainedPeer, "only with the parameter `peer`")

RESULT_IS(node.explain, Explanation, "")

ENUM(AutotlsState,
	"off own waiting asking ok failed",
	"`own` means that `wss.cert` is set, so no certificate is requested.")

TYPE(AutotlsStep, "")
	FIELD(name, text, "`reachability`, `order`, `registration` or `certificate`")
	FIELD(state, text, "`-`, `waiting`, `running`, `ok` or `failed`")
	FIELD(text, text|null, "")

TYPE(Autotls, "")
	FIELD(state, AutotlsState, "")
	FIELD(domain, text|null, "")
	FIELD(port, uint, "")
	FIELD(steps, [AutotlsStep], "")
	FIELD(not_after, Time|null, "")
	FIELD(renew_at, Time|null, "")
	FIELD(next_try_at, Time|null, "")
	FIELD(failures, uint, "consecutive failures")
	FIELD(last_error, text|null, "of the last attempt; persists across restarts")

TYPE(AutotlsCheck, "")
	FIELD(name, text, "a code")
	FIELD(subject, text|null, "")
	FIELD(ok, bool, "")
	FIELD(answer, text|null, "")

TYPE(AutotlsChecks, "")
	FIELD(ok, bool, "")
	FIELD(checks, [AutotlsCheck], "")

RESULT_IS(autotls.status, Autotls, "")
RESULT_IS(autotls.dns, AutotlsChecks,
	"Checks the name server and each name of this node. Fails with `unsupported` if AutoTLS is not in use, and "
	"with `busy` while a check is running.")
RESULT_IS(autotls.test, AutotlsChecks, "As `autotls.dns`, and also checks the address, the CA and the broker.")
RESULT_IS(autotls.renew, Autotls,
	"Responds when the certificate is issued. `autotls_failed` has `data.step` and `data.detail`; the other "
	"errors are as for `autotls.dns`.")

TYPE(ConfigValue, "")
	FIELD(file, text, "")
	FIELD(file_id, text|null,
		"its device and inode, so that a client in another mount namespace can check that it sees the same "
		"file")
	FIELD(key, text|null, "")
	FIELD(value, any, "a secret is shown as `(set)`, or as an empty string if it is unset")

TYPE(ConfigFault, "")
	FIELD(pointer, text, "a JSON pointer")
	FIELD(message, text, "")
	FIELD(line, uint|null, "")
	FIELD(column, uint|null, "")

TYPE(ConfigChange, "")
	FIELD(changed, bool, "")
	FIELD(applied, [text], "keys")
	FIELD(needs_restart, [text], "keys")
	FIELD(warnings, [ConfigFault], "")

RESULT_IS(config.get, ConfigValue, "")
RESULT_IS(config.effective, ConfigValue, "")

RESULT(config.schema, "")
	FIELD(schema, object, "")

RESULT(config.check, "")
	FIELD(valid, bool, "")
	FIELD(errors, [ConfigFault], "")
	FIELD(warnings, [ConfigFault], "")

RESULT_IS(config.set, ConfigChange,
	"Restores the file if the result is invalid. Fails with `permission_denied` if the daemon cannot write the "
	"file.")
RESULT_IS(config.apply, ConfigChange, "As `config.set`, with the whole file.")
RESULT_IS(config.reload, ConfigChange,
	"After `config_invalid`, nothing has changed, and `data.errors` is a list of ConfigFault.")

ENUM(TokenScope, "events assist relay", "")

TYPE(HttpToken, "")
	FIELD(name, text, "")
	FIELD(scopes, [TokenScope], "")
	FIELD(state, text, "`valid`, or `over` once it has expired")
	FIELD(made_at, Time, "")
	FIELD(until, Time, "")
	FIELD(used_at, Time|null, "reset by a restart")

RESULT(http.token_create, "")
	FIELD(token, HttpToken, "")
	FIELD(secret, text, "the node does not store it")
	FIELD(url, text|null, "null if the HTTP API is disabled")

RESULT(http.token_list, "")
	FIELD(tokens, [HttpToken], "at most 256")
	FIELD(url, text|null, "")

RESULT(http.token_revoke, "")
	FIELD(changed, bool, "always true")
	FIELD(name, text, "")
;
/* clang-format on */
