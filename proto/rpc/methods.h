/* SPDX-License-Identifier: Apache-2.0 */
/* methods.h: every method of the control socket, once: name, role, purpose, parameters,
 * errors beyond the general ones (operator.md, "JSON-RPC").
 *
 * The daemon's dispatch, its check of parameters, rpc.describe, rpc.discover and the method
 * reference come from this list. Run `make generated` after a change. Fields are added, never renamed.
 *
 * X(id, "name", role, "purpose", (parameters), (own errors))
 *   role        READER may ask, ADMIN may change
 *   parameters  P(name, TYPE, NEED, "what it means"), NEED is MUST or MAY
 *   result      declared in results_*.c (results.h)
 *   errors      E(id of errors.h) for those a caller should expect; the standard ones, not_ready,
 *               shutting_down, busy and permission_denied are possible everywhere */
#ifndef P2POS_RPC_METHODS_H
#define P2POS_RPC_METHODS_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>

#include "proto/rpc/errors.h"

#define RPC_API 1 /* raised only by a change that breaks clients */

/* How the type of a parameter is checked. */
#define RPC_TYPE_LIST(X)                                                                           \
	X(TEXT, "text", "a string")                                                                \
	X(PEER, "peer", "a peer ID, or a unique prefix of one that this node knows")               \
	X(ADDR, "addr", "a multiaddr")                                                             \
	X(TIME, "time", "an RFC 3339 timestamp")                                                   \
	X(UINT, "uint", "a non-negative integer")                                                  \
	X(INT, "int", "an integer")                                                                \
	X(BOOL, "bool", "true or false")                                                           \
	X(TEXTS, "texts", "an array of strings")                                                   \
	X(OBJECT, "object", "an object")

/* A feature of the daemon serves each of the lists that RPC_CORE_METHODS leaves out. */
#define RPC_METHOD_LIST(X)                                                                         \
	RPC_NODE_METHODS(X) RPC_LEASE_METHODS(X) RPC_SERVICE_METHODS(X) RPC_INVITE_METHODS(X)      \
	RPC_CERT_METHODS(X) RPC_MESSAGE_METHODS(X) RPC_CONFIG_METHODS(X) RPC_HTTP_METHODS(X)       \
	RPC_DIAGNOSE_METHODS(X)
#define RPC_CORE_METHODS(X)                                                                        \
	RPC_NODE_METHODS(X) RPC_INVITE_METHODS(X) RPC_CONFIG_METHODS(X) RPC_DIAGNOSE_METHODS(X)

#define RPC_NODE_METHODS(X)                                                                        \
	X(RPC_HELLO, "rpc.hello", READER, "Show the server's version and this client's role",      \
		(P(version, TEXT, MAY, "the client's version, to find outdated supervisors")          \
		 P(user, TEXT, MAY, "from root only: the user behind sudo, who is then the author of operations") \
		 P(script, UINT, MAY, "the process ID of the script that runs this client, whose drain, pause or stop then lasts") \
		 P(process, UINT, MAY, "the process ID that the script has given to this client")), ()) \
	X(RPC_LIST, "rpc.list", READER, "List all methods", (), ())                                \
	X(RPC_DESCRIBE, "rpc.describe", READER, "Describe a method: its role, parameters, result and errors", \
		(P(method, TEXT, MUST, "the method name")),                                        \
		(E(NOT_FOUND)))                                                                    \
	X(RPC_DISCOVER, "rpc.discover", READER, "Describe the whole API as an OpenRPC document", (),  \
		(E(UNSUPPORTED)))                                                                  \
	X(NODE_STATUS, "node.status", READER, "Show a summary of this node and the cluster", (), ()) \
	X(NODE_HEALTH, "node.health", READER, "Show the health state and the quorum", (), ())      \
	X(NODE_ID, "node.id", READER, "Show this node's identity",                                 \
		(P(share, BOOL, MAY,                                                               \
			"include the address and fingerprint that a non-member needs to add this node as a contact")), ()) \
	X(NODE_ADDRESSES, "node.addresses", READER, "List this node's listen, announced and observed addresses", (), ()) \
	X(NODE_JOIN_STRING, "node.join_string", READER,                                            \
		"Create a join string with this node's current addresses", (), (E(UNCONFIGURED)))  \
	X(NODE_STOP, "node.stop", ADMIN, "Shut this node down cleanly",                            \
		(P(force, BOOL, MAY, "stop even if systemd manages the node")), (E(UNSUPPORTED)))  \
	X(NODE_RESTARTING, "node.restarting", ADMIN,                                               \
		"Announce a restart, so that the members allow a short grace period before they mark this node " \
		"offline",                                                                         \
		(), (E(BUSY)))                                                                     \
	X(NODE_DRAIN, "node.drain", ADMIN,                                                         \
		"Drain this node for maintenance: release its leases, acquire no new ones, and announce that it may " \
		"go offline",                                                                      \
		(P(safe, BOOL, MAY, "wait until a drain is safe, and then until its work runs on other nodes") \
		 P(timeout_ms, UINT, MAY, "with safe: undo the drain after this time; default: no limit") \
		 P(background, BOOL, MAY,                                                          \
			"with safe: return at once, and report through node.check; the default timeout is 5 minutes") \
		 P(permanent, BOOL, MAY, "with safe: the node will be removed, so do not check quorum") \
		 P(borrow, BOOL, MAY, "do not become a user of an existing drain, as the caller will not undrain") \
		 P(force, BOOL, MAY,                                                               \
			"drain even if a service goes down; with safe, only one that has no other candidate")), \
		(E(BUSY) E(TIMEOUT) E(OUTAGE)))                                                    \
	X(NODE_CHECK, "node.check", READER, "Predict what an operation would interrupt or put at risk", \
		(P(operation, TEXT, MUST, "drain, stop, upgrade, move, release or publish")        \
		 P(service, TEXT, MAY, "the service to move or stop")                              \
		 P(force, BOOL, MAY, "accept that a service without another candidate goes down")  \
		 P(lease, TEXT, MAY, "the lease to release")                                       \
		 P(peer, PEER, MAY, "the target of the move or release")                           \
		 P(members, TEXTS, MAY, "all members after the change to publish, as a draft lists them")), \
		(E(NOT_FOUND)))                                                                    \
	X(NODE_UNDRAIN, "node.undrain", ADMIN, "Return a drained node to service",                 \
		(P(force, BOOL, MAY, "also end the drain of another user")), (E(BUSY)))            \
	X(NODE_RESERVE_RESTART, "node.reserve_restart", ADMIN, "Keep the other nodes from restarting until this one has stopped", \
		(P(upgrade, BOOL, MAY, "also end it when p2posd has restarted") \
		 P(local, BOOL, MAY, "take no lease, and only keep new jobs and commands off this node") \
		 P(hold_ms, UINT, MAY, "the length of the turn, at most 5 minutes; `upgrade` then does not end it") \
		 P(cancel, BOOL, MAY, "end the reservation")), (E(BUSY) E(TIMEOUT)))  \
	X(NODE_CONFIRM, "node.confirm", ADMIN, "Confirm that a restored node is still the only voter", \
		(), (E(UNSUPPORTED)))                                                               \
	X(NODE_EXPLAIN, "node.explain", READER, "Explain the current state and what would change it", \
		(P(peer, PEER, MAY, "explain the state of this member instead")),                  \
		(E(NOT_FOUND)))                                                                    \
	X(STATUS_LOCAL, "status.local", READER, "Show this node's record of each member", (), (E(UNCONFIGURED))) \
	X(STATUS_CLUSTER, "status.cluster", READER, "Merge the records of all connected members", (), (E(UNCONFIGURED))) \
	X(STATUS_NODES, "status.nodes", READER, "Collect each member's own status and event history", \
		(P(since, TIME, MAY, "only events at or after this time")                          \
		 P(until, TIME, MAY, "only events at or before this time")                         \
		 P(limit, UINT, MAY, "number of most recent events per member, up to 1000; default: none") \
		 P(links, BOOL, MAY, "include each member's direct connections")                   \
		 P(peer, PEER, MAY, "as for timeline.get, plus clock jumps and, without service, starts; older members ignore it") \
		 P(service, TEXT, MAY, "as for timeline.get, plus clock jumps; older members ignore it") \
		 P(max_routine, UINT, MAY, "as for timeline.get")), (E(NOT_FOUND)))                \
	X(MEMBER_LIST, "member.list", READER, "List the members and their status",                 \
		(P(max_age_ms, UINT, MAY, "on a non-voting member: ask the voters if its list is older")), ()) \
	X(MEMBER_GET, "member.get", READER, "Show the details of a member",                        \
		(P(peer, PEER, MUST, "the member")), (E(NOT_FOUND)))                               \
	X(MEMBER_HISTORY, "member.history", READER, "List the accepted snapshots, newest first",   \
		(P(limit, UINT, MAY, "number of snapshots, 1 to 800; default: 64")                 \
		 P(all, BOOL, MAY, "list every stored snapshot")                                   \
		 P(admins, BOOL, MAY, "also list the known admins")),                              \
		(E(STORAGE)))                                                                      \
	X(MEMBER_PENDING, "member.pending", READER, "List pending join requests and leave requests", (), ()) \
	X(MEMBER_REJECT, "member.reject", ADMIN, "Reject a pending join request on this node",     \
		(P(peer, PEER, MUST, "the peer that asks to join")), (E(NOT_FOUND)))               \
	X(MEMBER_LEAVE, "member.leave", ADMIN, "Ask the admins to remove this node from the cluster", \
		(P(cancel, BOOL, MAY, "withdraw the request")                                      \
		 P(check, BOOL, MAY, "only report the state of the request")), (E(UNCONFIGURED)))  \
	X(MEMBER_EXPORT, "member.export", READER, "Export a signed snapshot exactly as it was received", \
		(P(hash, TEXT, MAY,                                                                \
			"hash or unique hash prefix of an earlier snapshot; default: the current snapshot")), (E(UNCONFIGURED) E(NOT_FOUND) E(STORAGE))) \
	X(CLUSTER_EXPORT, "cluster.export", READER, "Export the cluster description as a file to edit", (), (E(UNCONFIGURED))) \
	X(MEMBER_EVIDENCE, "member.evidence", READER,                                              \
		"Export two conflicting snapshots with the same issue time as verifiable evidence", \
		(P(hash, TEXT, MAY, "hash or unique hash prefix of either snapshot; default: the newest pair")), (E(NOT_FOUND) E(STORAGE))) \
	X(MEMBER_PLAN, "member.plan", READER, "Create an unsigned draft of a membership change and show its effect", \
		(P(add, TEXTS, MAY, "peer IDs to add")                                             \
		 P(remove, TEXTS, MAY, "peer IDs to remove")                                       \
		 P(set, TEXTS, MAY, "the complete new membership; cannot be combined with add or remove") \
		 P(rollback, TEXT, MAY,                                                            \
		   "hash of an earlier snapshot whose members to restore; cannot be combined with other " \
		   "parameters")                                                                   \
		 P(add_non_voting, TEXTS, MAY, "peer IDs to add as non-voting members")            \
		 P(promote, TEXTS, MAY, "members that become voters")                              \
		 P(demote, TEXTS, MAY, "members that become non-voting")                           \
		 P(only_non_voting, BOOL, MAY, "with remove: keep the voters")                     \
		 P(offline_for_ms, UINT, MAY, "with remove: keep members that have not been offline this long") \
		 P(description, OBJECT, MAY, "the complete new description, as from cluster.export") \
		 P(overwrite, BOOL, MAY, "ignore that its `revision` is outdated")                 \
		 P(tag, TEXT, MAY, "a member or a selector whose tags to change")                  \
		 P(set_tags, TEXTS, MAY, "with tag: KEY=VALUE to grant")                           \
		 P(remove_tags, TEXTS, MAY, "with tag: KEY or KEY=VALUE to withdraw, or to deny")  \
		 P(added_tags, OBJECT, MAY, "the tags of added members by peer ID; default: those of their invitations") \
		 P(hand_over, BOOL, MAY, "the one added member gets the name, tags and services of the one removed") \
		 P(snapshot, OBJECT, MAY, "a signed snapshot whose effect to show; other parameters are ignored")), \
		(E(UNCONFIGURED) E(ADMIN_PROOF_INVALID) E(SNAPSHOT_STALE) E(SNAPSHOT_REJECTED) E(NOT_FOUND) E(STORAGE))) \
	X(MEMBER_PUBLISH, "member.publish", ADMIN, "Apply a signed snapshot and distribute it to the members", \
		(P(snapshot, OBJECT, MUST, "the signed snapshot (p2pos.md 3.5)")                   \
		 P(force, BOOL, MAY, "publish even without quorum, or if the change would lock a member out") \
		 P(expect_hash, TEXT, MAY, "fail unless the current snapshot has this hash")),     \
		(E(UNCONFIGURED) E(NO_QUORUM) E(ADMIN_PROOF_INVALID) E(SNAPSHOT_STALE)             \
		 E(SNAPSHOT_REJECTED) E(WOULD_LOCK_OUT) E(LEASES_AT_RISK) E(UNCONFIRMED) E(STORAGE))) \
	X(MEMBER_ADD_REVOCATIONS, "member.add_revocations", ADMIN,                                 \
		"Add and store revocations that the current system key has signed",                \
		(P(resets, TEXTS, MUST, "up to 256 signed resets, each as JSON text (p2pos.md 3.5)")), \
		(E(SNAPSHOT_REJECTED) E(STORAGE)))                                                 \
	X(MEMBER_CONFIRM, "member.confirm", ADMIN, "Have a quorum confirm that this node's snapshot is current", \
		(P(expect_hash, TEXT, MAY, "fail unless the current snapshot has this hash")),     \
		(E(UNCONFIGURED) E(SNAPSHOT_STALE) E(UNCONFIRMED)))                                \
	X(MEMBER_VERIFY, "member.verify", READER, "Check whether a snapshot would be accepted, without applying it", \
		(P(snapshot, OBJECT, MUST, "the signed snapshot")), ())                            \
	X(MEMBER_ACCEPT_NAME, "member.accept_name", ADMIN,                                         \
		"Assign a name to a member, even if another member used it before",                \
		(P(name, TEXT, MUST, "the name") P(peer, PEER, MUST, "a member that announces this name")), (E(NOT_FOUND))) \
	X(MEMBER_SYNC, "member.sync", ADMIN, "Ask the connected members for a newer snapshot now", (), (E(NOT_CONNECTED))) \
	X(PEER_LIST, "peer.list", READER, "List the open connections", (), ())                     \
	X(PEER_GET, "peer.get", READER, "Show the details of a connected peer",                    \
		(P(peer, PEER, MUST, "the peer")), (E(NOT_CONNECTED)))                             \
	X(PEER_CONNECT, "peer.connect", ADMIN, "Open a connection",                                \
		(P(address, ADDR, MUST, "the address to dial; with /p2p/ID, only that peer is accepted") \
		 P(timeout_ms, UINT, MAY, "100 to 120000; default: 15000")), (E(DIAL_FAILED) E(PEER_ID_MISMATCH) E(TIMEOUT))) \
	X(PEER_DISCONNECT, "peer.disconnect", ADMIN, "Close the connection to a peer",             \
		(P(peer, PEER, MUST, "the peer")), ())                                             \
	X(PEER_PING, "peer.ping", ADMIN, "Measure the round-trip time to a peer",                  \
		(P(peer, PEER, MUST, "a connected peer, or an online member")                      \
		 P(count, UINT, MAY, "number of pings, 1 to 100; default: 5")                      \
		 P(interval_ms, UINT, MAY, "time between pings, 0 to 10000; default: 1000")        \
		 P(timeout_ms, UINT, MAY, "time after which a ping counts as lost, 100 to 10000; default: 10000")), \
		(E(NOT_CONNECTED) E(PROTOCOL_UNSUPPORTED)))                                        \
	X(PEER_PERF, "peer.perf", ADMIN, "Measure upload and download throughput to a peer",       \
		(P(peer, PEER, MAY, "a connected peer; specify either peer or address")            \
		 P(address, ADDR, MAY, "the address to dial, unless its /p2p/ID is already connected") \
		 P(up, UINT, MAY, "bytes to upload, up to 68719476736; default: 16777216")         \
		 P(down, UINT, MAY, "bytes to download, up to 68719476736; default: 16777216")     \
		 P(streams, UINT, MAY, "number of parallel streams, 1 to 8; default: 1")),         \
		(E(NOT_CONNECTED) E(DIAL_FAILED) E(PEER_ID_MISMATCH) E(PROTOCOL_UNSUPPORTED) E(TIMEOUT))) \
	X(PEER_IDENTIFY, "peer.identify", ADMIN, "Query a peer's identity, addresses and protocols", \
		(P(peer, PEER, MUST, "a connected peer")                                           \
		 P(timeout_ms, UINT, MAY, "100 to 60000; default: 10000")),                        \
		(E(NOT_CONNECTED) E(PROTOCOL_UNSUPPORTED) E(TIMEOUT)))                             \
	X(PEER_TRACE, "peer.trace", ADMIN, "Dial an address and show the duration or error of each step", \
		(P(address, ADDR, MUST, "the address to dial")                                     \
		 P(timeout_ms, UINT, MAY, "100 to 120000; default: 15000")), ())                   \
	X(BOOTSTRAP_LIST, "bootstrap.list", READER, "List the bootstrap addresses", (), ())        \
	X(BOOTSTRAP_ADD, "bootstrap.add", ADMIN, "Add a bootstrap address in addition to init_connections", \
		(P(address, TEXT, MUST, "a multiaddr or a DNS name")), (E(UNSUPPORTED)))           \
	X(BOOTSTRAP_DISABLE, "bootstrap.disable", ADMIN, "Stop using an address that was added with bootstrap.add", \
		(P(address, TEXT, MUST,                                                            \
			"the address, as it was added")), (E(NOT_FOUND) E(UNSUPPORTED)))           \
	X(BOOTSTRAP_RESOLVE, "bootstrap.resolve", READER, "Resolve the bootstrap DNS names now",   \
		(P(name, TEXT, MAY, "a DNS name; default: the configured names")), (E(NOT_FOUND) E(TIMEOUT))) \
	X(BOOTSTRAP_RECORDS, "bootstrap.records", READER, "List the DNS records to publish for the current members", \
		(P(name, TEXT, MAY, "a domain; default: the first DNS name among the bootstrap entries")), \
		(E(NOT_FOUND) E(UNCONFIGURED)))                                                    \
	X(BOOTSTRAP_RUN, "bootstrap.run", ADMIN, "Resolve and dial the bootstrap addresses now", (), ())

#define RPC_LEASE_METHODS(X)                                                                                           \
	X(LEASE_LIST, "lease.list", READER, "List the leases that are held, wanted or have lost their holder", (), ()) \
	X(LEASE_GET, "lease.get", READER, "Show one lease as this node sees it; counts as progress of its client", \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(wait_ms, UINT, MAY, "for its holder: wait this long for a renewal or a loss; at most 30000") \
		 P(confirm, BOOL, MAY, "for its holder: the last reply's deadlines have replaced all earlier ones")), ()) \
	X(LEASE_RENEWAL, "lease.renewal", READER,                                                  \
		"Wait for the next renewal of this connection's lease, and show its deadlines; counts as progress", \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(wait_ms, UINT, MUST, "the longest wait; at most 30000")), ())                   \
	X(LEASE_TAKE, "lease.take", ADMIN,                                                         \
		"Wait for a lease and hold it until lease.leave or the end of this connection; events report changes", \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(term_ms, UINT, MAY, "300 to 300000; default: 10000")                            \
		 P(margin_ms, UINT, MAY, "time to stop the work before expiry; at most half the term and 5000; default: 3000") \
		 P(adaptive, BOOL, MAY, "raise a shorter term to 3000 while the network is slow")  \
		 P(prefer, BOOL, MAY, "take precedence over nodes without it")                     \
		 P(priority, UINT, MAY, "0 to 1000; the highest waiting node gets the lease next") \
		 P(token, UINT, MAY, "to resume after a daemon restart: the token from lease.get") \
		 P(promise, TEXT, MAY, "to resume after a daemon restart: the promise from lease.get") \
		 P(progress_ms, UINT, MAY, "renew only while this connection calls lease.get this often; 100 to 300000") \
		 P(supervision, TEXT, MAY, "subreaper, or cgroup with descriptors of cgroup.kill and cgroup.events")), (E(BUSY) E(UNSUPPORTED))) \
	X(LEASE_LEAVE, "lease.leave", ADMIN, "Release a lease of this connection, or stop waiting for it", \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(peer, PEER, MAY, "the next holder; default: the node that has waited longest")  \
		 P(finished, BOOL, MAY, "the work has succeeded, so a drain needs no further successor") \
		 P(stuck, BOOL, MAY, "the work could not be killed: keep the lease and raise an alert")), (E(NOT_FOUND))) \
	X(LEASE_MOVE, "lease.move", ADMIN, "Ask the holder, on any node, to release a lease",      \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(peer, PEER, MAY, "the next holder, which must be waiting for the lease")), (E(NOT_FOUND) E(NOT_CONNECTED))) \
	X(LEASE_VALUE, "lease.value", READER, "Read the value that is stored with a lease, from a quorum", \
		(P(lease, TEXT, MUST, "the lease name")), (E(BUSY) E(NOT_READY) E(NO_QUORUM) E(UNSUPPORTED) E(STORAGE))) \
	X(LEASE_VALUES, "lease.values", READER, "List this node's copies of the stored values, which may be outdated", \
		(), ())                                                                            \
	X(LEASE_STORE, "lease.store", ADMIN, "On the holder's node: store a value with the lease, on a quorum", \
		(P(lease, TEXT, MUST, "the lease name")                                            \
		 P(value, TEXT, MAY, "at most 1024 bytes; without it, the value is deleted")       \
		 P(token, UINT, MAY, "refuse unless the lease is held under this fencing token")), (E(BUSY) E(NOT_READY) E(NO_QUORUM) E(UNSUPPORTED) E(STORAGE) E(NOT_FOUND) E(TIMEOUT))) \
	X(LEASE_DISMISS, "lease.dismiss", ADMIN, "Stop listing a lease that expired without a successor, on all nodes", \
		(P(lease, TEXT, MUST, "the lease name")), ())

#define RPC_SERVICE_METHODS(X)                                                                     \
	X(SERVICE_LIST, "service.list", READER, "List the services of the cluster", (), ())        \
	X(SERVICE_GET, "service.get", READER, "Show a service with its candidates and recent failovers", \
		(P(service, TEXT, MUST, "the service name")                                        \
		 P(as_candidate, BOOL, MAY, "fail with `permission_denied` if this node may not run it")), (E(NOT_FOUND))) \
	X(SERVICE_REPORT, "service.report", ADMIN,                                                 \
		"Report the state of a service on this node; the report lasts until the end of this connection", \
		(P(service, TEXT, MUST, "the service name")                                        \
		 P(state, TEXT, MUST, "standby, not_ready, backoff, electing, starting, running, failing, stopping, " \
			"stuck or stopped")                                                        \
		 P(reason, TEXT, MAY, "why it is in this state")                                   \
		 P(definition, TEXT, MAY, "a hash of the settings that must be equal on all nodes") \
		 P(summary, TEXT, MAY, "the service in one line")                                  \
		 P(priority, UINT, MAY, "0 to 1000; default: 0")                                   \
		 P(term_ms, UINT, MAY, "the term of its lease")                                    \
		 P(token, UINT, MAY, "the fencing token, while this node has the lease")           \
		 P(rank, INT, MAY, "this node's rank in an election; the highest wins")            \
		 P(rank_token, UINT, MAY, "the fencing token of the election that rank answers")   \
		 P(cause, TEXT, MAY, "why this node gave up the lease: moved, drained, check_failed, " \
			"resource_failed, failback, outranked, stopped or lease_lost")             \
		 P(cause_token, UINT, MAY, "the fencing token of the lease that it gave up")       \
		 P(order, UINT, MAY, "the last order of the service that this supervisor has seen") \
		 P(reload_key, TEXT, MAY, "a hash of the settings that it cannot reload")          \
		 P(details, OBJECT, MAY, "up to 8 strings for the other candidates, such as a port")  \
		 P(resources, TEXT, MAY, "a hash of each resource, if the summary is cut")         \
		 P(announcement, UINT, MAY, "a new number asks a majority to confirm this report") \
		 P(contested, BOOL, MAY, "it knows that another service defines one of its addresses") \
		 P(conflict, BOOL, MAY, "that keeps it from running the service")), (E(BUSY))) \
	X(SERVICE_EVIDENCE, "service.evidence", ADMIN, "Report a supervisor's validation, and the ports to probe", \
		(P(service, TEXT, MUST, "the service name")                                        \
		 P(evidence, OBJECT, MUST, "as in a record of the service registry")), (E(NOT_FOUND))) \
	X(SERVICE_CLEAR, "service.clear", ADMIN, "Forget the failures of a service on this node", \
		(P(service, TEXT, MUST, "the service name")), (E(NOT_FOUND)))                      \
	X(SERVICE_MOVE, "service.move", ADMIN, "Move a service to another node and wait until it works there", \
		(P(service, TEXT, MUST, "the service name")                                        \
		 P(peer, PEER, MAY, "a ready standby; default: the next one")), (E(NOT_FOUND) E(NOT_CONNECTED) E(BUSY) E(TIMEOUT))) \
	X(SERVICE_PAUSE, "service.pause", ADMIN, "Suspend the holder's checks and the voluntary moves of a service", \
		(P(service, TEXT, MUST, "the service name")), (E(UNCONFIGURED) E(NOT_FOUND)))       \
	X(SERVICE_RESUME, "service.resume", ADMIN, "Resume a paused service",                      \
		(P(service, TEXT, MUST, "the service name") P(force, BOOL, MAY, "also end the pause of another user")), \
		(E(BUSY) E(UNCONFIGURED) E(NOT_FOUND)))       \
	X(SERVICE_STOP, "service.stop", ADMIN, "Stop a service on all nodes, and keep it stopped", \
		(P(service, TEXT, MUST, "the service name")), (E(UNCONFIGURED) E(NOT_FOUND) E(TIMEOUT))) \
	X(SERVICE_START, "service.start", ADMIN, "Start a stopped service and wait until it works", \
		(P(service, TEXT, MUST, "the service name") P(force, BOOL, MAY, "also end the stop of another user")), \
		(E(BUSY) E(UNCONFIGURED) E(NOT_FOUND) E(TIMEOUT))) \
	X(SERVICE_RESTART, "service.restart", ADMIN, "Restart a service on its holder and wait until it works", \
		(P(service, TEXT, MUST, "the service name") P(force, BOOL, MAY, "also if another user has paused or stopped it")), \
		(E(BUSY) E(UNCONFIGURED) E(NOT_FOUND) E(TIMEOUT))) \
	X(SERVICE_RELOAD, "service.reload", ADMIN, "Ask this node's supervisor to read its service file again", \
		(P(service, TEXT, MUST, "the service name")), (E(NOT_FOUND)))                      \
	X(SERVICE_NOTE_CHANGE, "service.note_change", ADMIN,                                       \
		"Record in the timeline that the client has changed this node's definition of a service", \
		(P(service, TEXT, MUST, "the service name") P(action, TEXT, MUST, "add, set or remove")), ()) \
	X(SERVICE_FORGET, "service.forget", ADMIN, "Remove a stopped or offline candidate from a service", \
		(P(service, TEXT, MUST, "the service name")                                        \
		 P(peer, PEER, MAY, "the candidate; default: this node")), (E(NOT_FOUND) E(BUSY)))

#define RPC_INVITE_METHODS(X)                                                                      \
	X(INVITE_MAKE, "invite.make", ADMIN,                                                       \
		"Create an invitation: a join string with a secret that identifies the resulting join request", \
		(P(ttl_s, UINT, MAY, "validity period, 1 to 63072000; default: 86400")             \
		 P(uses, UINT, MAY, "number of nodes that can use it, 1 to 1000; default: 1")      \
		 P(tags, TEXT, MAY, "tags for the invited nodes, such as role=db,zone=fra1")       \
		 P(instead, TEXT, MAY,                                                             \
		   "ID of an invitation to revoke and replace; it supplies the omitted parameters") \
		 P(non_voting, BOOL, MAY, "the invited nodes become non-voting members")),         \
		(E(UNCONFIGURED) E(NOT_FOUND) E(SNAPSHOT_REJECTED)))                               \
	X(INVITE_LIST, "invite.list", READER, "List the invitations that this node knows", (), ()) \
	X(INVITE_REVOKE, "invite.revoke", ADMIN, "Revoke an invitation",                           \
		(P(id, TEXT, MUST, "the invitation ID, or a unique prefix of it")), (E(NOT_FOUND) E(UNCONFIRMED))) \
	X(INVITE_WATCH, "invite.watch", ADMIN, "Tell this node to expect an approver for an invitation", \
		(P(id, TEXT, MUST, "the invitation ID, or a unique prefix of it")                  \
		 P(proof, OBJECT, MAY, "the admin proof with which the approver signs")            \
		 P(working, BOOL, MAY, "report that the approver works")                           \
		 P(retire, BOOL, MAY, "stop expecting the approver")), (E(NOT_FOUND)))             \
	X(INVITE_STATUS, "invite.status", READER,                                                  \
		"Show the invitation that this node uses to join, and the members' response", (), ())

#define RPC_CERT_METHODS(X)                                                                        \
	X(AUTOTLS_STATUS, "autotls.status", READER,                                                \
		"Show the state of the AutoTLS certificate and of each step to obtain it", (), ()) \
	X(AUTOTLS_DNS, "autotls.dns", READER, "Check what this node's AutoTLS names resolve to", (), (E(UNSUPPORTED) E(BUSY))) \
	X(AUTOTLS_TEST, "autotls.test", ADMIN,                                                     \
		"Check that the CA and the broker are reachable, without ordering a certificate", (), (E(UNSUPPORTED) E(BUSY))) \
	X(AUTOTLS_RENEW, "autotls.renew", ADMIN, "Order a certificate now", (),                    \
		(E(AUTOTLS_FAILED) E(UNSUPPORTED) E(BUSY)))

#define RPC_MESSAGE_METHODS(X)                                                                     \
	X(MSG_SEND, "msg.send", ADMIN,                                                             \
		"Send a message to other nodes, including offline ones; returns once the message is stored on this " \
		"node",                                                                            \
		(P(to, TEXTS, MUST, "names, peer IDs, tags (role=db), groups (%ops), @all or @online") \
		 P(body, TEXT, MAY, "the text, at most 1 MiB; specify either body or body_base64") \
		 P(body_base64, TEXT, MAY, "a binary body, in base64")                             \
		 P(topic, TEXT, MAY, "topic that programs can wait for, 1 to 64 characters from a-z 0-9 . _ -") \
		 P(type, TEXT, MAY, "the media type; default: text/plain")                         \
		 P(life_s, UINT, MAY, "time until an undelivered message expires, 60 to 2592000; default: 604800") \
		 P(in_reply_to, TEXT, MAY, "ID of the message that this one answers")              \
		 P(receipt, BOOL, MAY, "request a read receipt")                                   \
		 P(lazy, BOOL, MAY,                                                                \
		   "allow up to a second before the write to disk; faster, but a crash can lose the last " \
		   "second")), (E(NOT_FOUND) E(QUEUE_FULL) E(STORAGE)))                            \
	X(MSG_RECEIVERS, "msg.receivers", READER, "List the recipients that a message would have", \
		(P(to, TEXTS, MUST, "recipients, as for msg.send")), (E(NOT_FOUND)))               \
	X(MSG_SUBMIT, "msg.submit", ADMIN, "Send messages that an admin signed elsewhere",         \
		(P(messages, TEXTS, MUST, "base64, each in the format of messages.proto")), (E(QUEUE_FULL) E(STORAGE))) \
	X(MSG_LIST, "msg.list", ADMIN, "List sent and received messages, newest first",            \
		(P(peer, PEER, MAY, "only those exchanged with this node")                         \
		 P(group, TEXT, MAY, "only messages sent to this group")                           \
		 P(topic, TEXT, MAY, "only messages with this topic")                              \
		 P(text, TEXT, MAY, "only messages whose body contains this text")                 \
		 P(since, TIME, MAY, "only messages created since this time")                      \
		 P(dead, BOOL, MAY, "only messages whose delivery failed permanently")             \
		 P(unread, BOOL, MAY, "only received messages that are unread")                    \
		 P(talk, BOOL, MAY, "only conversations: messages without a topic, and files")     \
		 P(before, UINT, MAY, "only entries older than the one with this number")          \
		 P(limit, UINT, MAY, "1 to 500; default: 50")                                      \
		 P(preview, UINT, MAY, "bytes of each body to include, 1 to 2000; default: 200")), (E(STORAGE))) \
	X(MSG_TALKS, "msg.talks", ADMIN,                                                           \
		"List conversations with members, contacts and groups, newest first",              \
		(P(before, UINT, MAY,                                                              \
			"only entries older than the one with this number")), (E(STORAGE)))        \
	X(MSG_GET, "msg.get", ADMIN, "Show a complete message",                                    \
		(P(id, TEXT, MUST,                                                                 \
			"the message ID, or its number on this node")), (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_TAKE, "msg.take", ADMIN,                                                             \
		"Fetch the oldest unread messages; they are redelivered unless this connection calls msg.read " \
		"within 30 s",                                                                     \
		(P(topic, TEXT, MAY, "only this topic; default: messages without a topic")         \
		 P(limit, UINT, MAY, "1 to 100; default: 1")                                       \
		 P(wait_ms, UINT, MAY, "time to wait for a message, up to 50000; default: 0")      \
		 P(from, TEXTS, MAY,                                                               \
		   "only from these nodes, or signed by one of the \"admins\"; other messages are logged and " \
		   "marked as read")                                                               \
		 P(hold, BOOL, MAY, "redeliver when this connection closes instead of after 30 s") \
		 P(without_quorum, BOOL, MAY, "as in msg.start, for \"admins\" without defer_start") \
		 P(postpone, TEXTS, MAY, "skip these peer IDs, and give back the messages taken from them") \
		 P(defer_start, BOOL, MAY,                                                         \
		   "leave commands `waiting`; the client must call msg.start before it acts on one")), (E(STORAGE))) \
	X(MSG_READ, "msg.read", ADMIN, "Mark messages as read, and send the read receipts that were requested", \
		(P(ids, TEXTS, MUST,                                                               \
			"the message IDs, or their numbers on this node")), (E(NOT_FOUND) E(STORAGE) E(UNSUPPORTED))) \
	X(MSG_START, "msg.start", ADMIN,                                                           \
		"Mark a message as running, count the attempt, and find the file that it refers to", \
		(P(number, UINT, MUST, "the number of an unread message on this node")             \
		 P(late, TEXT, MAY, "for a late command: run, reject or by-name; default: reject") \
		 P(without_quorum, BOOL, MAY, "start a signed command although a revocation may be missing")), \
		(E(NOT_FOUND) E(STORAGE))) \
	X(MSG_FINISH, "msg.finish", ADMIN,                                                         \
		"Report the result of a handler to the sender, and mark the message as read or dead", \
		(P(number, UINT, MUST, "the number of an unread message on this node")             \
		 P(exit_code, UINT, MUST, "0 for success, or 1 to 255")                            \
		 P(output_base64, TEXT, MAY, "the handler's output, at most 1 MiB, in base64")     \
		 P(stderr_base64, TEXT, MAY, "its standard error, at most 64 KiB, in base64")      \
		 P(retry, BOOL, MAY, "after a failure, leave the message unread for another attempt")), (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_REFRESH, "msg.refresh", ADMIN, "Ask the recipients of sent commands for their current states", \
		(P(ids, TEXTS, MUST, "1 to 500 message IDs, or their numbers on this node")), ())  \
	X(MSG_QUEUE, "msg.queue", READER, "Show the outgoing queue and the unread messages for each peer", (), (E(STORAGE))) \
	X(MSG_RETRY, "msg.retry", ADMIN, "Resend messages whose delivery failed",                  \
		(P(ids, TEXTS, MUST,                                                               \
			"the message IDs, or their numbers on this node")),                        \
		(E(NOT_FOUND) E(UNSUPPORTED) E(STORAGE)))                                          \
	X(MSG_CANCEL, "msg.cancel", ADMIN, "Withdraw a queued message, or a command that has not started", \
		(P(id, TEXT, MUST, "the message ID, or its number on this node")), (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_WITHDRAW, "msg.withdraw", ADMIN, "Withdraw or stop a sent message, with a result for each recipient", \
		(P(id, TEXT, MUST, "the message ID, or its number on this node")                   \
		 P(all, BOOL, MAY, "include the other recipients to which the same call sent it")  \
		 P(stop, BOOL, MAY, "also end a command that has started")), (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_DROP, "msg.drop", ADMIN, "Delete messages whose delivery failed",                    \
		(P(ids, TEXTS, MUST,                                                               \
			"the message IDs, or their numbers on this node")), (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_DELETE, "msg.delete", ADMIN, "Delete a conversation from this node",                 \
		(P(peer, PEER, MAY, "the conversation with this node")                             \
		 P(group, TEXT, MAY, "or the conversation of this group")                          \
		 P(until, TIME, MAY, "only messages that were sent or received before this time")  \
		 P(unread, BOOL, MAY, "also delete unread messages, without a read receipt")),     \
		(E(NOT_FOUND) E(STORAGE)))                                                         \
	X(CONTACT_ADD, "contact.add", ADMIN,                                                       \
		"Add a contact: a node outside the cluster that can exchange messages with this one", \
		(P(address, TEXT, MUST, "ADDR/p2p/ID, ID@ADDR or ID")                              \
		 P(name, TEXT, MAY, "display name; it is bound to the first key that uses it")     \
		 P(own_name, TEXT, MAY, "the name that this node proposes; default: its node name") \
		 P(notes, TEXT, MAY, "at most 1000 bytes")), (E(QUEUE_FULL) E(PEER_ID_MISMATCH) E(STORAGE))) \
	X(CONTACT_INVITE, "contact.invite", ADMIN, "Create an invitation to become a contact",     \
		(P(own_name, TEXT, MAY, "the name that this node proposes; default: its node name") \
		 P(valid_ms, UINT, MAY, "1 second to 30 days; default: 1 day")), (E(NOT_FOUND) E(QUEUE_FULL) E(STORAGE))) \
	X(CONTACT_REVOKE, "contact.revoke", ADMIN, "Revoke all invitations and stop taking contact requests", \
		(), (E(STORAGE)))                                                                  \
	X(CONTACT_REQUESTS, "contact.requests", ADMIN, "List the waiting contact requests", (), ()) \
	X(CONTACT_ACCEPT, "contact.accept", ADMIN, "Accept an invitation or a contact request",    \
		(P(from, TEXT, MUST, "the invitation, or the peer ID of the request")              \
		 P(name, TEXT, MAY, "display name; default: the name that the other node proposes") \
		 P(own_name, TEXT, MAY, "the name that this node proposes; default: its node name")), \
		(E(NOT_FOUND) E(QUEUE_FULL) E(PEER_ID_MISMATCH) E(STORAGE)))                       \
	X(CONTACT_LIST, "contact.list", ADMIN, "List the contacts by name",                        \
		(P(from, UINT, MAY, "number of contacts to skip")                                  \
		 P(limit, UINT, MAY, "1 to 500; default: 500")), ())                               \
	X(CONTACT_FIND, "contact.find", ADMIN, "Search the contacts by name, address, peer ID or notes", \
		(P(text, TEXT, MUST, "the text to find, case-insensitive")                         \
		 P(from, UINT, MAY, "the value of `next` in the previous response")                \
		 P(limit, UINT, MAY, "1 to 500; default: 100")), ())                               \
	X(CONTACT_SHOW, "contact.show", ADMIN, "Show a contact",                                   \
		(P(contact, TEXT, MUST, "the name or ID")), (E(NOT_FOUND)))                        \
	X(CONTACT_BLOCK, "contact.block", ADMIN, "Block a contact: refuse its connections and send it nothing", \
		(P(contact, TEXT, MUST, "the name or ID")), (E(NOT_FOUND) E(STORAGE)))             \
	X(CONTACT_UNBLOCK, "contact.unblock", ADMIN, "Unblock a contact",                          \
		(P(contact, TEXT, MUST, "the name or ID")), (E(NOT_FOUND) E(STORAGE)))             \
	X(CONTACT_RENAME, "contact.rename", ADMIN, "Change the name of a contact on this node",    \
		(P(contact, TEXT, MUST, "the name or ID") P(name, TEXT, MUST, "the new name")), (E(NOT_FOUND) E(STORAGE))) \
	X(CONTACT_VERIFY, "contact.verify", ADMIN, "Mark a contact's fingerprint as verified",     \
		(P(contact, TEXT, MUST, "the name or ID")                                          \
		 P(address, TEXT, MAY, "an address with a new key, which replaces the current key")), (E(NOT_FOUND) E(STORAGE))) \
	X(CONTACT_REMOVE, "contact.remove", ADMIN, "Remove a contact",                             \
		(P(contact, TEXT, MUST, "the name or ID")                                          \
		 P(purge, BOOL, MAY, "also forget which key the name is bound to")), (E(NOT_FOUND) E(STORAGE))) \
	X(GROUP_LIST, "group.list", READER, "List the groups that this node belongs to", (), ())   \
	X(GROUP_CREATE, "group.create", ADMIN, "Create a group of this node and others; messages address it as %NAME", \
		(P(name, TEXT, MUST, "1 to 63 bytes of letters in any script, digits and . _ -")   \
		 P(to, TEXTS, MUST, "names, peer IDs, tags (role=db) or @all")), (E(NOT_FOUND) E(STORAGE) E(BUSY))) \
	X(GROUP_ADD, "group.add", ADMIN, "Add nodes to a group that this node created",            \
		(P(group, TEXT, MUST, "the name or ID") P(to, TEXTS, MUST,                         \
			"names, peer IDs, tags (role=db) or @all")), (E(NOT_FOUND) E(STORAGE)))    \
	X(GROUP_REMOVE, "group.remove", ADMIN, "Remove nodes from a group that this node created", \
		(P(group, TEXT, MUST, "the name or ID") P(to, TEXTS, MUST, "names, peer IDs or tags (role=db)")), (E(NOT_FOUND) E(STORAGE))) \
	X(GROUP_LEAVE, "group.leave", ADMIN, "Leave a group; this deletes the group if this node created it", \
		(P(group, TEXT, MUST, "the name or ID")), (E(NOT_FOUND) E(STORAGE)))               \
	X(FILE_NEW, "file.new", ADMIN,                                                             \
		"Start an upload; returns a file descriptor (SCM_RIGHTS) to fill with the content and its hash list", \
		(P(size, UINT, MUST, "file size in bytes, excluding the hash list")), (E(STORAGE))) \
	X(FILE_SEND, "file.send", ADMIN,                                                           \
		"Offer an uploaded file to other nodes; each downloads it when it can and returns a receipt", \
		(P(upload, TEXT, MUST, "the upload ID from file.new")                              \
		 P(name, TEXT, MUST, "the file name for the recipient")                            \
		 P(to, TEXTS, MUST, "names, peer IDs, tags (role=db), @online or @all")            \
		 P(kind, TEXT, MAY, "file, executable or directory; default: file")                \
		 P(mtime_s, UINT, MAY, "modification time in seconds since 1970")                  \
		 P(mtime_ns, UINT, MAY, "nanoseconds to add to mtime_s, up to 999999999")          \
		 P(mode, UINT, MAY, "permission bits of the source, which no copy exceeds")        \
		 P(pack, TEXT, MAY, "if the upload joins several files, a line for each (files.proto)") \
		 P(life_s, UINT, MAY, "time until the offer expires, 60 to 2592000; default: 604800")), (E(STORAGE) E(QUEUE_FULL) E(NOT_FOUND))) \
	X(FILE_CODE, "file.code", ADMIN, "Create a code with which another node can download an uploaded file", \
		(P(upload, TEXT, MUST, "the upload ID from file.new")                              \
		 P(name, TEXT, MUST, "the file name for the recipient")                            \
		 P(kind, TEXT, MAY, "file, executable or directory; default: file")                \
		 P(mtime_s, UINT, MAY, "modification time in seconds since 1970")                  \
		 P(mtime_ns, UINT, MAY, "nanoseconds to add to mtime_s, up to 999999999")          \
		 P(mode, UINT, MAY, "permission bits of the source, which no copy exceeds")        \
		 P(life_s, UINT, MAY, "time until the code expires, 60 to 2592000; default: 86400")), (E(STORAGE) E(QUEUE_FULL) E(NOT_FOUND))) \
	X(FILE_GET, "file.get", ADMIN, "Download a file by its code",                              \
		(P(code, TEXT, MUST, "the code from file.code")), (E(NOT_FOUND) E(NOT_CONNECTED) E(STORAGE) E(BUSY))) \
	X(FILE_LIST, "file.list", ADMIN, "List sent and received files, newest first",             \
		(P(peer, PEER, MAY, "only those exchanged with this node")                         \
		 P(before, UINT, MAY, "only entries older than the one with this number")          \
		 P(limit, UINT, MAY, "number of messages to search, 1 to 500; default: 500")), (E(STORAGE))) \
	X(FILE_ACCEPT, "file.accept", ADMIN,                                                       \
		"Accept a file offered to this node, regardless of the file.accept setting",       \
		(P(id, TEXT, MUST, "the offer ID, or its number on this node")), (E(NOT_FOUND) E(STORAGE) E(BUSY))) \
	X(FILE_CANCEL, "file.cancel", ADMIN,                                                       \
		"Cancel an unfinished outgoing or incoming file offer, and notify the other nodes", \
		(P(id, TEXT, MUST,                                                                 \
			"the offer ID, its number on this node, or a code that "                   \
			"this node created")), (E(NOT_FOUND)))

#define RPC_CONFIG_METHODS(X)                                                                      \
	X(CONFIG_GET, "config.get", READER, "Show the configuration file, with secrets hidden",    \
		(P(key, TEXT, MAY, "a key, such as heartbeat.interval; default: all keys")), (E(NOT_FOUND) E(CONFIG_INVALID))) \
	X(CONFIG_EFFECTIVE, "config.effective", READER, "Show the effective configuration, including defaults", \
		(P(key, TEXT, MAY, "a key; default: all keys")), (E(NOT_FOUND)))                   \
	X(CONFIG_SCHEMA, "config.schema", READER, "Show the JSON schema of the configuration", (), ()) \
	X(CONFIG_CHECK, "config.check", READER, "Validate a configuration without applying it",    \
		(P(text, TEXT, MAY, "the configuration text; default: this node's file")), (E(NOT_FOUND))) \
	X(CONFIG_SET, "config.set", ADMIN, "Change one key in the configuration file and reload it", \
		(P(key, TEXT, MUST, "a dotted key, such as log.level")                             \
		 P(value, TEXT, MUST, "a JSON value; other text is treated as a string")           \
		 P(expect, TEXT, MAY, "fail with busy unless the key is in effect with exactly this string")), \
		(E(CONFIG_INVALID) E(NOT_FOUND) E(STORAGE)))                                       \
	X(CONFIG_APPLY, "config.apply", ADMIN, "Replace the configuration file and reload it",     \
		(P(text, TEXT, MUST, "the complete content of the new file")), (E(CONFIG_INVALID) E(STORAGE))) \
	X(CONFIG_RELOAD, "config.reload", ADMIN,                                                   \
		"Reload the configuration file and apply the changes that need no restart", (), (E(CONFIG_INVALID))) \
	X(LOG_GET_LEVEL, "log.get_level", READER, "Show the log level, globally and for each module", (), ()) \
	X(LOG_SET_LEVEL, "log.set_level", ADMIN, "Change the log level until the next restart",    \
		(P(level, TEXT, MUST, "error, warn, info or debug")                                \
		 P(module, TEXT, MAY, "change only this module")                                   \
		 P(ttl_ms, UINT, MAY, "restore the last unlimited level after this time, at most 7 days")), ()) \
	X(LOG_TAIL, "log.tail", READER, "Show the most recent log lines",                          \
		(P(lines, UINT, MAY, "number of lines, 1 to 256; default: 20")), ())               \
	X(EVENTS_SUBSCRIBE, "events.subscribe", READER, "Subscribe to events",                     \
		(P(types, TEXTS, MAY,                                                              \
			"state, member, membership, peer, alert, log, pending; default: all except log and " \
			"file.progress")                                                           \
			P(lease, TEXT, MAY, "leave out the events of other leases and services")), (E(BUSY))) \
	X(EVENTS_UNSUBSCRIBE, "events.unsubscribe", READER, "Cancel a subscription",               \
		(P(subscription, UINT, MUST, "the subscription number")), ())                      \
	X(ASSIST_GET, "assist.get", ADMIN, "List the working addresses of a member, best first",   \
		(P(peer, PEER, MAY, "the member; default: this node")), (E(NOT_FOUND) E(BUSY)))

#define RPC_HTTP_METHODS(X)                                                                        \
	X(HTTP_TOKEN_CREATE, "http.token_create", ADMIN, "Create an access token for the HTTP API", \
		(P(name, TEXT, MAY, "1 to 40 characters from A-Z a-z 0-9 . _ -; default: a generated name") \
		 P(scopes, TEXTS, MAY, "any of events, assist, relay; default: events")            \
		 P(ttl_s, UINT, MAY, "validity period, up to 366 days; default: 30 days")), (E(BUSY))) \
	X(HTTP_TOKEN_LIST, "http.token_list", ADMIN, "List the HTTP tokens, without their secrets", (), ()) \
	X(HTTP_TOKEN_REVOKE, "http.token_revoke", ADMIN, "Revoke an HTTP token",                   \
		(P(name, TEXT, MUST, "the token name")), (E(NOT_FOUND)))

#define RPC_DIAGNOSE_METHODS(X)                                                                    \
	X(METRICS_GET, "metrics.get", READER, "Show all metrics in the Prometheus text format", (), ()) \
	X(TIMELINE_GET, "timeline.get", READER, "List state, presence and snapshot events in chronological order", \
		(P(since, TIME, MAY, "only events at or after this time")                          \
		 P(until, TIME, MAY, "only events at or before this time")                         \
		 P(limit, UINT, MAY, "number of most recent events, 1 to 1000; default: 200")     \
		 P(peer, PEER, MAY, "only events about this node; the limit counts the matches")   \
		 P(service, TEXT, MAY, "only events about this service, lease or job; likewise")   \
		 P(max_routine, UINT, MAY, "omit routine events before the newest N records, 0 to 1000")), \
		(E(STORAGE) E(NOT_FOUND)))                                                         \
	X(NOTIFY_CLAIM, "notify.claim", ADMIN, "Publish which incidents a notification hook is sending or has sent", \
		(P(hook, TEXT, MUST, "identifies the hook on all members; 1 to 64 letters and digits") \
		 P(claims, OBJECT, MUST, "up to 512 states, by the key and the time of the incident") \
		 P(failing, BOOL, MAY, "the hook keeps failing; repeat that within three minutes")), ()) \
	X(NOTIFY_CLAIMS, "notify.claims", READER, "Collect the claims of a notification hook from all members", \
		(P(hook, TEXT, MUST, "as for notify.claim")), ())                                  \
	X(DB_CHECK, "db.check", ADMIN, "Check the integrity of the database", (), (E(STORAGE)))    \
	X(DB_BACKUP, "db.backup", ADMIN, "Create a consistent backup of the database",             \
		(P(path, TEXT, MAY,                                                                \
			"absolute path of a new file, as the daemon sees it; if omitted, the response carries a " \
			"file descriptor (SCM_RIGHTS)")                                            \
			P(contacts, BOOL, MAY, "copy the contacts and groups of messages.db instead") \
			P(saved, BOOL, MAY, "copy nothing, but record that the client has just saved a backup")), (E(STORAGE))) \
	X(DB_COMPACT, "db.compact", ADMIN, "Reclaim unused space in the database", (), (E(STORAGE))) \
	X(DEBUG_MEMORY, "debug.memory", ADMIN, "Show resource usage and limits", (), ())           \
	X(DEBUG_STREAMS, "debug.streams", ADMIN, "List the open streams", (), ())                  \
	X(DEBUG_TIMERS, "debug.timers", ADMIN, "List the scheduled timers", (), ())

enum rpc_method_id {
#define X(id, name, role, about, params, errors) METHOD_##id,
	RPC_METHOD_LIST(X)
#undef X
	METHOD_COUNT
};

enum rpc_role {
	RPC_ROLE_NONE, /* may not even connect */
	RPC_ROLE_READER,
	RPC_ROLE_ADMIN,
};

enum rpc_type {
#define X(id, name, about) RPC_TYPE_##id,
	RPC_TYPE_LIST(X)
#undef X
};

struct rpc_param {
	const char *name;
	enum rpc_type type;
	bool must; /* may not be left out */
	const char *about;
};

struct rpc_method {
	enum rpc_method_id id;
	const char *name;
	enum rpc_role role; /* the least one that may call it */
	const char *about;
	const struct rpc_param *params; /* ends with a NULL name */
	const int *errors;              /* codes; ends with 0 */
};

/* The method of a name, or NULL. */
const struct rpc_method *rpc_method_find(const char *name);

/* All methods in the order of the list; NULL past the end. */
const struct rpc_method *rpc_method_at(unsigned index);

/* May the page of the Web Admin ask it? Questions alone, and none about configuration, keys, files or log. Both of
 * its doors let these through: `p2posctl web`, and /p2pos/ask/1.0.0 (p2pos.md 3.10). */
bool rpc_method_is_for_pages(const struct rpc_method *m);
/* Operations that the page may request with the admin role or an admin proof: moving, pausing, draining, inviting and
 * rejecting. The read-only address refuses them. */
bool rpc_method_is_for_operators(const struct rpc_method *m);
/* Only the page of `p2posctl web` may call these: messages, files, contacts and bootstrap entries. */
bool rpc_method_is_for_local_page(const struct rpc_method *m);

/* Does it change the node or the cluster on behalf of an operator? The daemon records such a call with its author, and
 * accepts the further parameter `reason`. */
bool rpc_method_is_operation(const struct rpc_method *m);

/* "reader" or "admin"; "none" for nobody. */
const char *rpc_role_name(enum rpc_role role);

/* "text", "peer", … and what that means in words. */
const char *rpc_type_name(enum rpc_type type);
const char *rpc_type_about(enum rpc_type type);

/* The known method whose name is nearest to a mistyped one, or NULL when none is near. */
const char *rpc_method_nearest(const char *name);

/* What is wrong with the parameters of a call. */
struct rpc_params_fault {
	char param[64];    /* the parameter, cut if it is long; "" when it is about all of them */
	char message[192]; /* a sentence for the caller */
};

/* Checks `params` (NULL = none given) against the method: an object, nothing unknown, nothing
 * missing, each of its type. Peer ids, addresses and times are checked for being strings only;
 * what they say is the handler's business. An explicit null counts as left out.
 * P2P_ERR_INVALID with `ret_fault` written. */
int rpc_params_check(const struct rpc_method *m, const json_t *params,
		     struct rpc_params_fault *ret_fault);

#endif
