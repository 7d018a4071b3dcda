/* SPDX-License-Identifier: Apache-2.0 */
/* methods.h: every method of the control socket, once: name, role, purpose, parameters, fields
 * of the result, errors beyond the general ones (operator.md, "JSON-RPC").
 *
 * The daemon's dispatch, its check of parameters and rpc.describe come from this list; README.md
 * beside it tells the shape of each result. A test compares the two, and another one compares
 * the answers with the fields promised here. Fields are added, never renamed.
 *
 * X(id, "name", role, "purpose", (parameters), "fields of the result", (own errors))
 *   role        READER may ask, ADMIN may change
 *   parameters  P(name, TYPE, NEED, "what it means"), NEED is MUST or MAY
 *   fields      words; `name[]` is an array, `name{}` an object or null, a trailing `?` may be absent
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
	X(PEER, "peer", "a peer id, or an unambiguous beginning of one that this node knows")      \
	X(ADDR, "addr", "a multiaddr")                                                             \
	X(TIME, "time", "an RFC 3339 time")                                                        \
	X(UINT, "uint", "an integer from 0 on")                                                    \
	X(BOOL, "bool", "true or false")                                                           \
	X(TEXTS, "texts", "an array of strings")                                                   \
	X(OBJECT, "object", "an object")

#define RPC_METHOD_LIST(X)                                                                         \
	X(RPC_HELLO, "rpc.hello", READER, "who is there, and what this client may do",             \
		(P(version, TEXT, MAY, "the client's own version, for the daemon's log")),         \
		"server version api role pid ready", ())                                           \
	X(RPC_LIST, "rpc.list", READER, "all methods", (), "methods[]", ())                        \
	X(RPC_DESCRIBE, "rpc.describe", READER, "one method in full",                              \
		(P(method, TEXT, MUST, "its name")), "name role about params[] result errors[]",   \
		(E(NOT_FOUND)))                                                                    \
	X(NODE_STATUS, "node.status", READER, "this node and the cluster at a glance", (),         \
		"generated_at complete node{} cluster{} wss{} autotls{} relay{} reachability{} update{} members[] pending alerts[]", ()) \
	X(NODE_HEALTH, "node.health", READER, "the state in one line", (),                         \
		"state healthy members online quorum since reason", ())                            \
	X(NODE_ID, "node.id", READER, "the identity of this node",                                 \
		(P(share, BOOL, MAY, "with what somebody outside needs to make it a contact")),    \
		"peer_id peer_id_cid public_key cluster_id cluster_fingerprint name address? address_at? fingerprint? words?", ()) \
	X(NODE_ADDRESSES, "node.addresses", READER, "where this node listens, and is seen", (),    \
		"listen[] announce[] observed[] network_mode", ())                                 \
	X(NODE_JOIN_STRING, "node.join_string", READER,                                            \
		"the string with which other servers join, with today's addresses", (),            \
		"join left_out[] only_here", (E(UNCONFIGURED)))                                              \
	X(NODE_STOP, "node.stop", ADMIN, "stop this node in good order",                           \
		(P(force, BOOL, MAY, "also when systemd runs it")), "stopping", (E(UNSUPPORTED)))  \
	X(NODE_RESTARTING, "node.restarting", ADMIN,                                               \
		"tell the members that this node is about to restart: they do not miss it for a few seconds", \
		(), "members told", (E(BUSY)))                                                     \
	X(NODE_DRAIN, "node.drain", ADMIN,                                                         \
		"this node is to go down: it gives its leases away, takes none, and is not missed",   \
		(), "changed drained_at members told", (E(BUSY)))                                  \
	X(NODE_UNDRAIN, "node.undrain", ADMIN, "this node takes part again",                       \
		(), "changed drained_at members told", (E(BUSY)))                                  \
	X(NODE_EXPLAIN, "node.explain", READER, "why the state is what it is, and what would change it", \
		(P(peer, PEER, MAY, "why this member counts as it does")),                         \
		"state since reason cause finding findings[] rule lines[] notes[] remedies[] members online quorum missing[] peer{}?",      \
		(E(NOT_FOUND)))                                                                    \
	X(STATUS_LOCAL, "status.local", READER, "this node's record of each member", (),           \
		"generated_at peers[]", (E(UNCONFIGURED)))                                         \
	X(STATUS_CLUSTER, "status.cluster", READER, "the records of all connected members, merged", (), \
		"generated_at complete peers[] failed[]", (E(UNCONFIGURED)))                       \
	X(STATUS_NODES, "status.nodes", READER, "what each member says of itself, and of its history", \
		(P(since, TIME, MAY, "events not older than this")                                 \
		 P(until, TIME, MAY, "events not newer than this")                                 \
		 P(limit, UINT, MAY, "of each member the newest so many events, up to 1000; none if left out") \
		 P(links, BOOL, MAY, "and to which members it is connected itself")),              \
		"generated_at complete nodes[]", ())                                               \
	X(MEMBER_LIST, "member.list", READER, "the members and what is known of each", (),         \
		"members[] snapshot{} online quorum cut_off_by_restart", ())                       \
	X(MEMBER_GET, "member.get", READER, "one member in full",                                  \
		(P(peer, PEER, MUST, "the member")), "member{}", (E(NOT_FOUND)))                   \
	X(MEMBER_HISTORY, "member.history", READER, "the accepted snapshots, newest first",        \
		(P(limit, UINT, MAY, "how many, 1 to 64; 64 if left out")), "snapshots[] lost[]",  \
		(E(STORAGE)))                                                                      \
	X(MEMBER_PENDING, "member.pending", READER, "peers that knocked and are no members; members that ask to be put out", (), \
		"pending[] leaving[]", ())                                                                 \
	X(MEMBER_LEAVE, "member.leave", ADMIN, "ask the admins to put this node out",               \
		(P(cancel, BOOL, MAY, "it stays after all")), "changed leaving", (E(UNCONFIGURED)))  \
	X(MEMBER_EXPORT, "member.export", READER, "a signed snapshot as it was received",          \
		(P(hash, TEXT, MAY, "an earlier one, by its hash or an unambiguous beginning of it; " \
				    "the current one if left out")),                               \
		"snapshot{} hash", (E(UNCONFIGURED) E(NOT_FOUND) E(STORAGE)))                      \
	X(MEMBER_EVIDENCE, "member.evidence", READER,                                              \
		"two valid snapshots for one instant, as a file that proves itself",               \
		(P(hash, TEXT, MAY, "of one of the two, or an unambiguous beginning of it; the "   \
				    "newest pair if left out")),                                   \
		"evidence{} issued_at", (E(NOT_FOUND) E(STORAGE)))                                 \
	X(MEMBER_PLAN, "member.plan", READER, "an unsigned draft and the effect it would have",    \
		(P(add, TEXTS, MAY, "peer ids to let in")                                          \
		 P(remove, TEXTS, MAY, "peer ids to put out")                                      \
		 P(set, TEXTS, MAY, "exactly these members; not with add or remove")               \
		 P(rollback, TEXT, MAY, "the members of an earlier snapshot, by hash; not with others")), \
		"draft{} changed added[] removed[] members{} quorum{} online{} state_after warnings[]", \
		(E(UNCONFIGURED) E(SNAPSHOT_REJECTED) E(NOT_FOUND) E(STORAGE)))                    \
	X(MEMBER_PUBLISH, "member.publish", ADMIN, "take a signed snapshot and spread it",         \
		(P(snapshot, OBJECT, MUST, "the signed snapshot (p2pos.md 3.5)")                   \
		 P(force, BOOL, MAY, "also without quorum, and when it would lock someone out")    \
		 P(expect_hash, TEXT, MAY, "refuse unless this is the hash of the current snapshot")), \
		"changed applied snapshot{} pushed[] failed[] warnings[]",                         \
		(E(UNCONFIGURED) E(NO_QUORUM) E(ADMIN_PROOF_INVALID) E(SNAPSHOT_STALE)             \
		 E(SNAPSHOT_REJECTED) E(WOULD_LOCK_OUT) E(LEASES_AT_RISK) E(STORAGE)))                               \
	X(MEMBER_VERIFY, "member.verify", READER, "would this snapshot be taken? nothing is changed", \
		(P(snapshot, OBJECT, MUST, "the signed snapshot")),                                \
		"valid newer detail message snapshot{}", ())                                       \
	X(MEMBER_ACCEPT_NAME, "member.accept_name", ADMIN,                                         \
		"this name is that member's from now on, whoever bore it before",                  \
		(P(name, TEXT, MUST, "the name") P(peer, PEER, MUST, "a member that calls itself so")), \
		"changed name peer_id", (E(NOT_FOUND)))                                            \
	X(MEMBER_SYNC, "member.sync", ADMIN, "ask connected members for a newer snapshot now", (), \
		"changed asked failed[] snapshot{}", (E(NOT_CONNECTED)))                           \
	X(PEER_LIST, "peer.list", READER, "the open connections", (), "peers[]", ())               \
	X(PEER_GET, "peer.get", READER, "one connected peer in full",                              \
		(P(peer, PEER, MUST, "the peer")), "peer{}", (E(NOT_CONNECTED)))                   \
	X(PEER_CONNECT, "peer.connect", ADMIN, "open a connection",                                \
		(P(address, ADDR, MUST, "where; with /p2p/ID only that peer is accepted")          \
		 P(timeout_ms, UINT, MAY, "100 to 120000; 15000 if left out")),                    \
		"changed peer{}", (E(DIAL_FAILED) E(PEER_ID_MISMATCH) E(TIMEOUT)))                 \
	X(PEER_DISCONNECT, "peer.disconnect", ADMIN, "close the connection to a peer",             \
		(P(peer, PEER, MUST, "the peer")), "changed", ())                                  \
	X(PEER_PING, "peer.ping", ADMIN, "measure the round trip",                                 \
		(P(peer, PEER, MUST, "a connected peer")                                           \
		 P(count, UINT, MAY, "1 to 100; 5 if left out")                                    \
		 P(interval_ms, UINT, MAY, "from one to the next, 0 to 10000; 1000 if left out")   \
		 P(timeout_ms, UINT, MAY, "an answer that takes longer counts as lost, 100 to 10000; 10000 if left out")),            \
		"peer_id sent received rtt_ms{} samples[]",                                        \
		(E(NOT_CONNECTED) E(PROTOCOL_UNSUPPORTED)))                                        \
	X(PEER_PERF, "peer.perf", ADMIN, "measure how fast bytes go to a peer and come back",       \
		(P(peer, PEER, MAY, "a connected peer; this or address")                           \
		 P(address, ADDR, MAY, "where; dialled unless its /p2p/ID is connected")           \
		 P(up, UINT, MAY, "bytes to send, up to 68719476736; 16777216 if left out")        \
		 P(down, UINT, MAY, "bytes to get back, likewise")                                 \
		 P(streams, UINT, MAY, "that share them at once, 1 to 8; 1 if left out")),         \
		"peer_id streams up_bytes up_s down_bytes down_s transport security",                      \
		(E(NOT_CONNECTED) E(DIAL_FAILED) E(PEER_ID_MISMATCH) E(PROTOCOL_UNSUPPORTED) E(TIMEOUT))) \
	X(PEER_IDENTIFY, "peer.identify", ADMIN, "ask a peer who it is and what it speaks",        \
		(P(peer, PEER, MUST, "a connected peer")                                           \
		 P(timeout_ms, UINT, MAY, "100 to 60000; 10000 if left out")),                     \
		"peer_id agent_version protocol_version listen_addresses[] observed_address protocols[]", \
		(E(NOT_CONNECTED) E(PROTOCOL_UNSUPPORTED) E(TIMEOUT)))                             \
	X(PEER_TRACE, "peer.trace", ADMIN, "dial and show each step with its time or its error",   \
		(P(address, ADDR, MUST, "where")                                                   \
		 P(timeout_ms, UINT, MAY, "100 to 120000; 15000 if left out")),                    \
		"ok peer_id steps[]", ())                                                          \
	X(BOOTSTRAP_LIST, "bootstrap.list", READER, "where this node looks for its cluster", (),   \
		"entries[] addresses[] complete need", ())                                         \
	X(BOOTSTRAP_ADD, "bootstrap.add", ADMIN, "look there too, beside the configuration's init_connections", \
		(P(address, TEXT, MUST, "a multiaddr or a DNS name")), "changed address", (E(UNSUPPORTED))) \
	X(BOOTSTRAP_DISABLE, "bootstrap.disable", ADMIN, "do not look any more where bootstrap.add said", \
		(P(address, TEXT, MUST, "as it was added")), "changed address", (E(NOT_FOUND) E(UNSUPPORTED))) \
	X(BOOTSTRAP_RESOLVE, "bootstrap.resolve", READER, "what the names resolve to now",         \
		(P(name, TEXT, MAY, "a DNS name; those of the configuration if left out")),        \
		"names[]", (E(NOT_FOUND) E(TIMEOUT)))                                              \
	X(BOOTSTRAP_RUN, "bootstrap.run", ADMIN, "ask and dial the bootstrap list now", (),        \
		"started entries", ())                                                             \
	X(LEASE_LIST, "lease.list", READER, "the leases that somebody holds or waits for", (),      \
		"leases[]", ())                                                                    \
	X(LEASE_GET, "lease.get", READER, "one lease as this node knows it",                       \
		(P(lease, TEXT, MUST, "its name")),                                                \
		"lease holder since token here reason left_ms hard_ms fresh_ms waiting[] yes answers members needed promise", ()) \
	X(LEASE_TAKE, "lease.take", ADMIN,                                                         \
		"wait for a lease, and hold it until lease.leave or the end of this connection; events tell", \
		(P(lease, TEXT, MUST, "its name")                                                  \
		 P(term_ms, UINT, MAY, "5000 to 300000; 10000 if left out")                        \
		 P(margin_ms, UINT, MAY, "that what runs under it needs to end; at most half of the term, and 5000; 3000 if left out") \
		 P(prefer, BOOL, MAY, "this node comes first")                                     \
		 P(token, UINT, MAY, "it was held under this one when the daemon restarted")       \
		 P(promise, TEXT, MAY, "of lease.get of then")),                                   \
		"changed", (E(BUSY)))                                                              \
	X(LEASE_LEAVE, "lease.leave", ADMIN, "give a lease back that this connection has, or wait no longer", \
		(P(lease, TEXT, MUST, "its name")                                                  \
		 P(peer, PEER, MAY, "who is to have it next; who waited longest if left out")),    \
		"changed", (E(NOT_FOUND)))                                                         \
	X(LEASE_MOVE, "lease.move", ADMIN, "ask the holder, on whatever node, to give a lease away", \
		(P(lease, TEXT, MUST, "its name")                                                  \
		 P(peer, PEER, MAY, "who is to have it next, and waits for it")),                  \
		"asked", (E(NOT_FOUND) E(NOT_CONNECTED)))                                          \
	X(INVITE_MAKE, "invite.make", ADMIN,                                                       \
		"a join string with a one-time secret: who joins by it is shown as pending with it", \
		(P(ttl_s, UINT, MAY, "how long it holds, 1 to 2592000; 86400 if left out")          \
		 P(uses, UINT, MAY, "for how many nodes, 1 to 64; 1 if left out")                  \
		 P(tags, TEXT, MAY, "what they are to be, as role=db,zone=fra1")                   \
		 P(instead, TEXT, MAY, "the id of one to be revoked, which gives what is left out")), \
		"invite{} join left_out[]", (E(UNCONFIGURED) E(NOT_FOUND)))                         \
	X(INVITE_LIST, "invite.list", READER, "the invitations that this node knows", (), "invites[]", ()) \
	X(INVITE_REVOKE, "invite.revoke", ADMIN, "let nobody come by an invitation any more",      \
		(P(id, TEXT, MUST, "of the invitation, or an unambiguous beginning of it")),       \
		"changed invite{}", (E(NOT_FOUND)))                                                \
	X(INVITE_STATUS, "invite.status", READER,                                                  \
		"the invitation by which this node asks to be let in, and what members say of it", (), \
		"id state text peer_id met", ())                                                   \
	X(AUTOTLS_STATUS, "autotls.status", READER, "the certificate that this node gets by itself, and each step to it", (), \
		"state domain port steps[] not_after renew_at next_try_at failures last_error", ())   \
	X(AUTOTLS_DNS, "autotls.dns", READER, "what the names of this node resolve to", (),        \
		"ok checks[]", (E(UNSUPPORTED) E(BUSY)))                                           \
	X(AUTOTLS_TEST, "autotls.test", ADMIN, "do those answer whom a certificate takes? nothing is ordered", (), \
		"ok checks[]", (E(UNSUPPORTED) E(BUSY)))                                           \
	X(AUTOTLS_RENEW, "autotls.renew", ADMIN, "get a certificate now", (),                      \
		"state domain port steps[] not_after renew_at next_try_at failures last_error",       \
		(E(AUTOTLS_FAILED) E(UNSUPPORTED) E(BUSY)))                                        \
	X(MSG_SEND, "msg.send", ADMIN,                                                             \
		"a message to other nodes, also to those that are away; the answer comes when it is on this node's disk", \
		(P(to, TEXTS, MUST, "names, ids, tags (role=db), groups (%ops), @all, @online")    \
		 P(body, TEXT, MAY, "at most 1 MiB; this or body_base64")                          \
		 P(body_base64, TEXT, MAY, "what is no text")                                      \
		 P(topic, TEXT, MAY, "1 to 64 of a-z 0-9 . _ -: for programs that wait for it")    \
		 P(type, TEXT, MAY, "its media type; text/plain if left out")                      \
		 P(life_s, UINT, MAY, "given up when not delivered by then, 60 to 2592000; 604800 if left out") \
		 P(in_reply_to, TEXT, MAY, "the id of a message")                                  \
		 P(receipt, BOOL, MAY, "be told when it is read")                                  \
		 P(lazy, BOOL, MAY, "it may be written within a second; more a second, but the last second can be lost")), \
		"messages[] failed[]", (E(NOT_FOUND) E(QUEUE_FULL) E(STORAGE)))                    \
	X(MSG_RECEIVERS, "msg.receivers", READER, "who would get a message",                        \
		(P(to, TEXTS, MUST, "as of msg.send")),                                            \
		"from peers[] group", (E(NOT_FOUND)))                                                    \
	X(MSG_SUBMIT, "msg.submit", ADMIN, "messages that an admin signed elsewhere",               \
		(P(messages, TEXTS, MUST, "each as messages.proto has it, in base64")),             \
		"messages[] failed[]", (E(QUEUE_FULL) E(STORAGE)))                                 \
	X(MSG_LIST, "msg.list", ADMIN, "messages that came and went, newest first",                \
		(P(peer, PEER, MAY, "with this node alone")                                        \
		 P(group, TEXT, MAY, "that went to this group alone")                              \
		 P(topic, TEXT, MAY, "of this topic alone")                                        \
		 P(text, TEXT, MAY, "that have this in their body")                                \
		 P(since, TIME, MAY, "made since then")                                            \
		 P(dead, BOOL, MAY, "that were given up")                                          \
		 P(talk, BOOL, MAY, "of people alone: without a topic, and files")                 \
		 P(before, UINT, MAY, "older than the one of this number")                         \
		 P(limit, UINT, MAY, "1 to 500; 50 if left out")                                   \
		 P(preview, UINT, MAY, "so many bytes of each body, 1 to 2000; 200 if left out")), \
		"messages[] next", (E(STORAGE)))                                                   \
	X(MSG_TALKS, "msg.talks", ADMIN,                                                           \
		"with whom people have exchanged messages or files: members, contacts and groups, newest first", \
		(P(before, UINT, MAY, "older than the one of this number")), "talks[] next", (E(STORAGE))) \
	X(MSG_GET, "msg.get", ADMIN, "one message in full",                                        \
		(P(id, TEXT, MUST, "its id, or its number on this node")), "message{}", (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_TAKE, "msg.take", ADMIN,                                                             \
		"the oldest that nobody has read; they come again unless msg.read follows within 30 s on this connection", \
		(P(topic, TEXT, MAY, "of this topic; of none if left out")                         \
		 P(limit, UINT, MAY, "1 to 100; 1 if left out")                                    \
		 P(wait_ms, UINT, MAY, "for one to come, up to 50000; 0 if left out")              \
		 P(from, TEXTS, MAY, "of these nodes alone, or signed by one of the \"admins\"; others are logged and done with") \
		 P(hold, BOOL, MAY, "they come again when this connection ends, not after 30 s")), \
		"messages[]", (E(STORAGE)))                                                        \
	X(MSG_READ, "msg.read", ADMIN, "they were read: a sender who asked for it is told",        \
		(P(ids, TEXTS, MUST, "their ids, or numbers on this node")), "changed", (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_QUEUE, "msg.queue", READER, "what waits for whom, and whose messages wait to be read", (), \
		"peers[]", (E(STORAGE)))                                                           \
	X(MSG_RETRY, "msg.retry", ADMIN, "send again what was given up",                           \
		(P(ids, TEXTS, MUST, "their ids, or numbers on this node")), "changed", (E(NOT_FOUND) E(STORAGE))) \
	X(MSG_DROP, "msg.drop", ADMIN, "forget what was given up",                                 \
		(P(ids, TEXTS, MUST, "their ids, or numbers on this node")), "changed", (E(NOT_FOUND) E(STORAGE))) \
	X(CONTACT_ADD, "contact.add", ADMIN,                                                       \
		"somebody outside the cluster who may send messages to this node, and get some",   \
		(P(address, TEXT, MUST, "ADDR/p2p/ID or ID@ADDR")                                  \
		 P(name, TEXT, MAY, "for people; its first key is the one that counts")            \
		 P(notes, TEXT, MAY, "at most 1000 bytes")),                                       \
		"contact{} changed self", (E(QUEUE_FULL) E(PEER_ID_MISMATCH) E(STORAGE)))               \
	X(CONTACT_LIST, "contact.list", ADMIN, "the contacts, by name",                           \
		(P(from, UINT, MAY, "so many are left out")                                        \
		 P(limit, UINT, MAY, "1 to 500; 500 if left out")),                                \
		"contacts[] next", ())                                                             \
	X(CONTACT_FIND, "contact.find", ADMIN, "those with a text in their name, address, id or notes", \
		(P(text, TEXT, MUST, "upper and lower case are one")                               \
		 P(from, UINT, MAY, "as `next` of the last answer said")                           \
		 P(limit, UINT, MAY, "1 to 500; 100 if left out")),                                \
		"contacts[] next", ())                                                             \
	X(CONTACT_SHOW, "contact.show", ADMIN, "one contact",                                     \
		(P(contact, TEXT, MUST, "its name or id")), "contact{}", (E(NOT_FOUND)))           \
	X(CONTACT_BLOCK, "contact.block", ADMIN, "let it connect no more, and send it nothing",    \
		(P(contact, TEXT, MUST, "its name or id")), "contact{} changed", (E(NOT_FOUND) E(STORAGE))) \
	X(CONTACT_UNBLOCK, "contact.unblock", ADMIN, "take messages of it again",                  \
		(P(contact, TEXT, MUST, "its name or id")), "contact{} changed", (E(NOT_FOUND) E(STORAGE))) \
	X(CONTACT_VERIFY, "contact.verify", ADMIN, "its fingerprint was compared, here and there", \
		(P(contact, TEXT, MUST, "its name or id")                                          \
		 P(address, TEXT, MAY, "with another key, which takes the place of the one so far")), \
		"contact{} changed", (E(NOT_FOUND) E(STORAGE)))                                    \
	X(CONTACT_REMOVE, "contact.remove", ADMIN, "it is a stranger again",                       \
		(P(contact, TEXT, MUST, "its name or id")                                          \
		 P(purge, BOOL, MAY, "forget also which key its name belongs to")),                \
		"changed", (E(NOT_FOUND) E(STORAGE)))                                              \
	X(GROUP_LIST, "group.list", READER, "the groups of which this node is a member", (), "groups[]", ()) \
	X(GROUP_CREATE, "group.create", ADMIN, "make a group of this node and others, to whom a message goes as %NAME", \
		(P(name, TEXT, MUST, "1 to 64 of a-z 0-9 . _ -")                                   \
		 P(to, TEXTS, MUST, "names, ids, tags (role=db), @all")),                          \
		"changed group{}", (E(NOT_FOUND) E(STORAGE) E(BUSY)))                              \
	X(GROUP_ADD, "group.add", ADMIN, "take nodes into a group that this one made",             \
		(P(group, TEXT, MUST, "its name or id") P(to, TEXTS, MUST, "names, ids, tags (role=db), @all")), \
		"changed group{}", (E(NOT_FOUND) E(STORAGE)))                                      \
	X(GROUP_REMOVE, "group.remove", ADMIN, "take nodes out of a group that this one made",     \
		(P(group, TEXT, MUST, "its name or id") P(to, TEXTS, MUST, "names, ids, tags (role=db)")), \
		"changed group{}", (E(NOT_FOUND) E(STORAGE)))                                      \
	X(GROUP_LEAVE, "group.leave", ADMIN, "leave a group; one that this node made ends",        \
		(P(group, TEXT, MUST, "its name or id")), "changed", (E(NOT_FOUND) E(STORAGE)))    \
	X(FILE_NEW, "file.new", ADMIN,                                                             \
		"an open file comes with the answer (SCM_RIGHTS), to be filled with the bytes and the list of their hashes", \
		(P(size, UINT, MUST, "of the file, without the list")), "upload", (E(STORAGE)))    \
	X(FILE_SEND, "file.send", ADMIN, "offer it to nodes; they fetch it when they can, and a receipt says that they have it", \
		(P(upload, TEXT, MUST, "as file.new said")                                         \
		 P(name, TEXT, MUST, "that it has there")                                          \
		 P(to, TEXTS, MUST, "names, ids, tags (role=db), @online, @all")                   \
		 P(life_s, UINT, MAY, "from 60 to 2592000; 604800 if left out")),                  \
		"messages[] failed[]", (E(STORAGE) E(QUEUE_FULL) E(NOT_FOUND)))                    \
	X(FILE_CODE, "file.code", ADMIN, "keep it for whoever is told the code that comes back",    \
		(P(upload, TEXT, MUST, "as file.new said")                                         \
		 P(name, TEXT, MUST, "that it has there")                                          \
		 P(life_s, UINT, MAY, "from 60 to 2592000; 86400 if left out")),                   \
		"code expires_at", (E(STORAGE) E(QUEUE_FULL) E(NOT_FOUND)))                        \
	X(FILE_GET, "file.get", ADMIN, "take the file of a code",                                  \
		(P(code, TEXT, MUST, "as file.code made it")),                                     \
		"changed id peer_id root name size reached", (E(NOT_FOUND) E(NOT_CONNECTED) E(STORAGE) E(BUSY))) \
	X(FILE_LIST, "file.list", ADMIN, "files that came and went, newest first",                 \
		(P(peer, PEER, MAY, "with this node alone")                                        \
		 P(before, UINT, MAY, "older than the one of this number")                         \
		 P(limit, UINT, MAY, "messages to look through, 1 to 500; 500 if left out")),      \
		"messages[] next", (E(STORAGE)))                                                   \
	X(FILE_ACCEPT, "file.accept", ADMIN, "take a file that was offered to this node, whatever file.accept says", \
		(P(id, TEXT, MUST, "of the offer, or its number on this node")),                   \
		"changed id peer_id root name size reached", (E(NOT_FOUND) E(STORAGE) E(BUSY)))    \
	X(FILE_CANCEL, "file.cancel", ADMIN,                                                       \
		"end an offer of this node for all who do not have the file yet, or one that was made to it; the others are told", \
		(P(id, TEXT, MUST, "of the offer, its number on this node, or a code of this node")), "changed peers[]", (E(NOT_FOUND))) \
	X(CONFIG_GET, "config.get", READER, "the configuration as its file has it, secrets hidden", \
		(P(key, TEXT, MAY, "one key, as heartbeat.interval; all if left out")),            \
		"file file_id key value", (E(NOT_FOUND) E(CONFIG_INVALID)))                                \
	X(CONFIG_EFFECTIVE, "config.effective", READER, "the configuration in force, defaults included", \
		(P(key, TEXT, MAY, "one key; all if left out")), "file file_id key value", (E(NOT_FOUND))) \
	X(CONFIG_SCHEMA, "config.schema", READER, "the JSON schema of the configuration", (),      \
		"schema{}", ())                                                                    \
	X(CONFIG_CHECK, "config.check", READER, "check a configuration, change nothing",           \
		(P(text, TEXT, MAY, "its text; the file of this node if left out")),               \
		"valid errors[] warnings[]", (E(NOT_FOUND)))                                       \
	X(CONFIG_SET, "config.set", ADMIN, "change one key of the file, and read it",               \
		(P(key, TEXT, MUST, "dotted, as log.level")                                        \
		 P(value, TEXT, MUST, "JSON; what is not JSON is taken as a string")),             \
		"changed applied[] needs_restart[] warnings[]",                                    \
		(E(CONFIG_INVALID) E(NOT_FOUND) E(STORAGE)))                                       \
	X(CONFIG_APPLY, "config.apply", ADMIN, "replace the file, and read it",                    \
		(P(text, TEXT, MUST, "the whole of the new file")),                                \
		"changed applied[] needs_restart[] warnings[]", (E(CONFIG_INVALID) E(STORAGE)))    \
	X(CONFIG_RELOAD, "config.reload", ADMIN, "read the file again and apply what can be applied", (), \
		"changed applied[] needs_restart[] warnings[]", (E(CONFIG_INVALID)))               \
	X(LOG_GET_LEVEL, "log.get_level", READER, "the log level, and that of each module", (),    \
		"level modules[]", ())                                                             \
	X(LOG_SET_LEVEL, "log.set_level", ADMIN, "change the log level until the next start",      \
		(P(level, TEXT, MUST, "error, warn, info or debug")                         \
		 P(module, TEXT, MAY, "of this module alone")),                                    \
		"changed level modules[]", ())                                                     \
	X(LOG_TAIL, "log.tail", READER, "the newest lines of the log",                             \
		(P(lines, UINT, MAY, "how many, 1 to 256; 20 if left out")), "lines[]", ())        \
	X(EVENTS_SUBSCRIBE, "events.subscribe", READER, "be told what happens, as it happens",     \
		(P(types, TEXTS, MAY, "state, member, membership, peer, alert, log, pending; "     \
				      "all but log and file.progress if left out")),                                 \
		"subscription types[]", (E(BUSY)))                                                 \
	X(EVENTS_UNSUBSCRIBE, "events.unsubscribe", READER, "end a subscription",                  \
		(P(subscription, UINT, MUST, "its number")), "changed", ())                        \
	X(ASSIST_GET, "assist.get", ADMIN, "the addresses of a member that carry data now, best first", \
		(P(peer, PEER, MAY, "which member; this node if left out")),                       \
		"peer_id paths[] relays[] keep_alive_s reconnect{} unsupported[]", (E(NOT_FOUND) E(BUSY))) \
	X(HTTP_TOKEN_CREATE, "http.token_create", ADMIN, "a token with which programs may ask over HTTP", \
		(P(name, TEXT, MAY, "1 to 40 of A-Z a-z 0-9 . _ -; made up if left out")             \
		 P(scopes, TEXTS, MAY, "what it is good for: events, assist, relay; events if left out") \
		 P(ttl_s, UINT, MAY, "how long it holds, up to 366 days; 30 days if left out")),      \
		"token{} secret url", (E(BUSY)))                                                   \
	X(HTTP_TOKEN_LIST, "http.token_list", ADMIN, "the tokens that there are, without their secrets", (), \
		"tokens[] url", ())                                                                \
	X(HTTP_TOKEN_REVOKE, "http.token_revoke", ADMIN, "let nobody in with a token any more",    \
		(P(name, TEXT, MUST, "of the token")), "changed name", (E(NOT_FOUND)))             \
	X(METRICS_GET, "metrics.get", READER, "all metrics as Prometheus text", (),               \
		"text content_type", ())                                                           \
	X(TIMELINE_GET, "timeline.get", READER, "state, presence and snapshot events in order",    \
		(P(since, TIME, MAY, "not older than this")                                        \
		 P(until, TIME, MAY, "not newer than this")                                        \
		 P(limit, UINT, MAY, "the newest so many, 1 to 1000; 200 if left out")),         \
		"events[] complete", (E(STORAGE)))                                                 \
	X(DB_CHECK, "db.check", ADMIN, "check the database", (), "ok problems[]", (E(STORAGE)))    \
	X(DB_BACKUP, "db.backup", ADMIN, "a consistent copy of the database",                      \
		(P(path, TEXT, MAY, "absolute, as the node sees it, of a file that does not exist yet; " \
				    "if left out the open file comes with the answer (SCM_RIGHTS)")), \
		"changed path bytes", (E(STORAGE)))                                                \
	X(DB_COMPACT, "db.compact", ADMIN, "give unused space of the database back", (),          \
		"changed bytes_before bytes_after", (E(STORAGE)))                                  \
	X(DEBUG_MEMORY, "debug.memory", ADMIN, "what is in use of each bound", (),                 \
		"resident_bytes limits[] each[]", ())                                                     \
	X(DEBUG_STREAMS, "debug.streams", ADMIN, "the open streams", (), "streams[]", ())          \
	X(DEBUG_TIMERS, "debug.timers", ADMIN, "what the node will do next, and when", (),         \
		"timers[]", ())

enum rpc_method_id {
#define X(id, name, role, about, params, result, errors) METHOD_##id,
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
	const char *result;             /* fields, as above */
	const int *errors;              /* codes; ends with 0 */
};

/* The method of a name, or NULL. */
const struct rpc_method *rpc_method_find(const char *name);

/* All methods in the order of the list; NULL past the end. */
const struct rpc_method *rpc_method_at(unsigned index);

/* May the page of the Web Admin ask it? Questions alone, and none about configuration, keys, files or log. Both of
 * its doors let these through: `p2posctl web`, and /p2pos/ask/1.0.0 (p2pos.md 3.10). */
bool rpc_method_is_for_pages(const struct rpc_method *m);
/* These, too, by `p2posctl web` alone, for whoever may: messages and files between members. */
bool rpc_method_is_for_talk(const struct rpc_method *m);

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

/* Checks that `result` has the fields that the method promises, and no others; for tests.
 * False with the first offending field's name in `ret_fault->param`. */
bool rpc_result_check(const struct rpc_method *m, json_t *result, struct rpc_params_fault *ret_fault);

#endif
