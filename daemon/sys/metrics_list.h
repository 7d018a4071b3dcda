/* SPDX-License-Identifier: Apache-2.0 */
/* metrics_list.h: every metric once: its name, kind, labels and sentence (operator.md "Metrics").
 *
 * Names are without "_total" (added to counters when printed). Base units; label words from the
 * lists at the end of this file, or from metrics_set_words(). */
#ifndef P2POS_SYS_METRICS_LIST_H
#define P2POS_SYS_METRICS_LIST_H

/* X(id, name, kind, first label, second label, third label, help) */
#define METRICS_LIST(X)                                                                            \
	X(BUILD_INFO, "p2pos_build_info", GAUGE, VERSION, REVISION, NONE,                          \
		"Always 1; version and revision are labels")                                       \
	X(NODE_STATE, "p2pos_node_state", GAUGE, STATE, NONE, NONE,                                \
		"1 for the node's current state, otherwise 0")                                     \
	X(NODE_STATE_CHANGES, "p2pos_node_state_changes", COUNTER, FROM, TO, NONE,                 \
		"State changes")                                                                   \
	X(MEMBERS, "p2pos_members", GAUGE, NONE, NONE, NONE, "Members in the current snapshot")    \
	X(MEMBERS_ONLINE, "p2pos_members_online", GAUGE, NONE, NONE, NONE,                         \
		"Members online, including this node")                                             \
	X(MEMBERS_DRAINED, "p2pos_members_drained", GAUGE, NONE, NONE, NONE,                       \
		"Members that are offline after being drained")                                    \
	X(VOTING_MEMBERS, "p2pos_voting_members", GAUGE, NONE, NONE, NONE,                         \
		"Members that count for the quorum")                                               \
	X(VOTING_ONLINE, "p2pos_voting_members_online", GAUGE, NONE, NONE, NONE,                   \
		"Voting members online")                                                           \
	X(VOTING_DRAINED, "p2pos_voting_members_drained", GAUGE, NONE, NONE, NONE,                 \
		"Voting members that are offline after being drained")                             \
	X(STATUS_TIME, "p2pos_status_timestamp_seconds", GAUGE, NONE, NONE, NONE,                  \
		"When these metrics were computed")                                                \
	X(TOLERATED_FAILURES, "p2pos_tolerated_failures", GAUGE, NONE, NONE, NONE,                 \
		"Servers that may fail without the loss of quorum or of a service")                \
	X(NODE_VOTING, "p2pos_node_voting", GAUGE, NONE, NONE, NONE,                               \
		"1 if this node is a voting member")                                               \
	X(MEMBERS_PENDING, "p2pos_members_pending", GAUGE, NONE, NONE, NONE,                       \
		"Pending join requests")                                                           \
	X(MEMBERSHIP_ISSUED, "p2pos_membership_issued_timestamp_seconds", GAUGE, NONE, NONE, NONE, \
		"Issue time of the current snapshot")                                              \
	X(SNAPSHOTS, "p2pos_membership_snapshots", COUNTER, SOURCE, SNAP_RESULT, NONE,             \
		"Snapshots processed, by source and result")                                       \
	X(SNAPSHOT_REJECTS, "p2pos_membership_rejects", COUNTER, REJECT, NONE, NONE,               \
		"Snapshots rejected, by reason")                                                   \
	X(PROOF_EXPIRY, "p2pos_admin_proof_expiry_timestamp_seconds", GAUGE, NONE, NONE, NONE,     \
		"Expiry time of the current snapshot's admin proof")                               \
	X(PROOFS_EXPIRING, "p2pos_admin_proofs_expiring", GAUGE, NONE, NONE, NONE,                 \
		"Admin proofs that expire soon, other than that of the current snapshot")          \
	X(HEARTBEATS_SENT, "p2pos_heartbeats_sent", COUNTER, SENT, NONE, NONE, "Heartbeats sent")  \
	X(HEARTBEATS_RECEIVED, "p2pos_heartbeats_received", COUNTER, HB_RESULT, NONE, NONE,        \
		"Heartbeats received")                                                             \
	X(CONNECTIONS, "p2pos_connections", GAUGE, DIRECTION, TRANSPORT, NONE, "Open connections") \
	X(CONNECTIONS_OPENED, "p2pos_connections_opened", COUNTER, DIRECTION, TRANSPORT, NONE,     \
		"Connections established")                                                         \
	X(CONNECTIONS_CLOSED, "p2pos_connections_closed", COUNTER, CONN_REASON, NONE, NONE,        \
		"Connections closed, by reason")                                                   \
	X(DIALS, "p2pos_dials", COUNTER, TRANSPORT, TRIED, NONE, "Addresses dialled")              \
	X(PEERS_REJECTED, "p2pos_peers_rejected", COUNTER, CONN_REASON, NONE, NONE,                \
		"Peers rejected, by reason")                                                       \
	X(HANDSHAKE, "p2pos_handshake_duration_seconds", HISTOGRAM, TRANSPORT, NONE, NONE,         \
		"Time from the first byte to an established connection")                           \
	X(STREAMS, "p2pos_streams", GAUGE, DIRECTION, NONE, NONE, "Open streams")                  \
	X(STREAMS_OPENED, "p2pos_streams_opened", COUNTER, PROTOCOL, DIRECTION, RESULT,            \
		"Streams opened")                                                                  \
	X(NETWORK_BYTES, "p2pos_network_bytes", COUNTER, TRANSPORT, DIRECTION, NONE,               \
		"Bytes sent and received")                                                         \
	X(QUIC_LOST, "p2pos_quic_packets_lost", COUNTER, NONE, NONE, NONE, "QUIC packets lost")    \
	X(UDP_BUFFER, "p2pos_udp_receive_buffer_bytes", GAUGE, NONE, NONE, NONE,                   \
		"UDP receive buffer size granted by the kernel")                                   \
	X(UDP_ERRORS, "p2pos_udp_receive_errors", COUNTER, NONE, NONE, NONE,                       \
		"UDP datagrams that were not QUIC or matched no connection")                       \
	X(PING_RTT, "p2pos_ping_rtt_seconds", HISTOGRAM, NONE, NONE, NONE, "Ping round-trip time") \
	X(PATHS, "p2pos_paths", GAUGE, PATH_STATE, NONE, NONE,                                     \
		"Network paths to the members that have more than one, by state")                  \
	X(PATH_SWITCHES, "p2pos_path_switches", COUNTER, NONE, NONE, NONE,                         \
		"Moves of the traffic to a member from one network to another")                    \
	X(RELAY_RESERVATIONS, "p2pos_relay_reservations", GAUGE, NONE, NONE, NONE,                 \
		"Relay reservations in use")                                                       \
	X(HOLEPUNCH, "p2pos_holepunch", COUNTER, TRIED, NONE, NONE, "Hole punching attempts")      \
	X(NAT_REACHABILITY, "p2pos_nat_reachability", GAUGE, REACH, NONE, NONE,                    \
		"1 for the detected reachability, otherwise 0")                                    \
	X(DNS_LOOKUPS, "p2pos_dns_lookups", COUNTER, RESOLVER, TRIED, NONE, "DNS lookups")         \
	X(DNS_DURATION, "p2pos_dns_lookup_duration_seconds", HISTOGRAM, NONE, NONE, NONE,          \
		"DNS lookup duration")                                                             \
	X(AUTOTLS_EXPIRY, "p2pos_autotls_certificate_expiry_timestamp_seconds", GAUGE, NONE, NONE, \
		NONE, "Expiry time of the certificate")                                            \
	X(CERTIFICATE_EXPIRING, "p2pos_certificate_expiring", GAUGE, NONE, NONE, NONE,             \
		"1 if the secure WebSocket certificate expires soon or has expired")               \
	X(AUTOTLS_ATTEMPTS, "p2pos_autotls_attempts", COUNTER, STEP, TRIED, NONE,                  \
		"AutoTLS attempts, by step and result")                                            \
	X(RPC_REQUESTS, "p2pos_rpc_requests", COUNTER, METHOD, TRIED, NONE, "RPC requests on the control socket") \
	X(RPC_DURATION, "p2pos_rpc_request_duration_seconds", HISTOGRAM, METHOD, NONE, NONE,       \
		"RPC request duration")                                                            \
	X(DB_WRITE, "p2pos_db_write_duration_seconds", HISTOGRAM, NONE, NONE, NONE,                \
		"Duration of database transactions")                                               \
	X(DB_FSYNC, "p2pos_db_fsync_duration_seconds", HISTOGRAM, NONE, NONE, NONE,                \
		"Synchronous commits, for which a new lease holder waits")                         \
	X(DB_ERRORS, "p2pos_db_errors", COUNTER, DB_REASON, NONE, NONE, "Failed database operations") \
	X(DB_SIZE, "p2pos_db_size_bytes", GAUGE, NONE, NONE, NONE, "Size of the database files")   \
	X(UPDATE_AVAILABLE, "p2pos_update_available", GAUGE, NONE, NONE, NONE,                     \
		"1 if a newer version is available")                                               \
	X(UPDATE_CHECK, "p2pos_update_last_check_timestamp_seconds", GAUGE, NONE, NONE, NONE,      \
		"Time of the last valid manifest from the release site")                           \
	X(LEASES_HELD, "p2pos_leases_held", GAUGE, NONE, NONE, NONE, "Leases that this node holds") \
	X(LEASES_WAITED, "p2pos_leases_waited", GAUGE, NONE, NONE, NONE,                           \
		"Leases that this node waits for")                                                 \
	X(LEASES_AVAILABLE, "p2pos_leases_available", GAUGE, NONE, NONE, NONE,                     \
		"0 if the cluster uses leases and this node cannot get any, otherwise 1")          \
	X(LEASES_WITHOUT_HOLDER, "p2pos_leases_without_holder", GAUGE, NONE, NONE, NONE,           \
		"Leases that are wanted and have no holder known to this node")                    \
	X(LEASES_TAKEN, "p2pos_leases_taken", COUNTER, NONE, NONE, NONE,                           \
		"Leases acquired by this node")                                                    \
	X(LEASES_LOST, "p2pos_leases_lost", COUNTER, NONE, NONE, NONE,                             \
		"Leases that expired because no quorum renewed them")                              \
	X(MESSAGE_QUEUES_FULL, "p2pos_message_queues_full", GAUGE, NONE, NONE, NONE,               \
		"Message queues on this node that have reached a limit")                           \
	X(HTTP_REQUESTS, "p2pos_http_requests", COUNTER, HTTP_RESULT, NONE, NONE,                  \
		"HTTP API requests answered")                                                      \
	X(HTTP_READERS, "p2pos_http_readers", GAUGE, NONE, NONE, NONE,                             \
		"Clients reading events over HTTP")                                                \
	X(HTTP_SESSIONS, "p2pos_http_sessions", GAUGE, NONE, NONE, NONE,                           \
		"Open relay sessions between HTTP clients")                                        \
	X(HTTP_RELAYED, "p2pos_http_relayed_bytes", COUNTER, NONE, NONE, NONE,                     \
		"Bytes relayed between HTTP clients")                                              \
	X(LOOP_LAG, "p2pos_event_loop_lag_seconds", HISTOGRAM, NONE, NONE, NONE,                   \
		"Delay of event loop timers")                                                      \
	X(LOG_MESSAGES, "p2pos_log_messages", COUNTER, LEVEL, NONE, NONE, "Log lines written")     \
	X(LOG_SUPPRESSED, "p2pos_log_suppressed", COUNTER, NONE, NONE, NONE,                       \
		"Log lines suppressed by rate limiting")                                           \
	X(LOG_LOST, "p2pos_log_lost", COUNTER, NONE, NONE, NONE,                                   \
		"Log lines dropped because the output did not accept them")                        \
	X(CPU, "process_cpu_seconds", COUNTER, NONE, NONE, NONE, "User and system CPU time")       \
	X(RSS, "process_resident_memory_bytes", GAUGE, NONE, NONE, NONE, "Resident memory")        \
	X(FDS, "process_open_fds", GAUGE, NONE, NONE, NONE, "Open file descriptors")               \
	X(FDS_MAX, "process_max_fds", GAUGE, NONE, NONE, NONE, "Maximum number of open file descriptors") \
	X(START, "process_start_time_seconds", GAUGE, NONE, NONE, NONE, "Start time of the process")

enum metric {
#define X(id, name, kind, l1, l2, l3, help) M_##id,
	METRICS_LIST(X)
#undef X
	METRIC_COUNT
};

/* One gauge for each member, with the label peer_id; only if metrics.per_member is true. */
#define METRIC_MEMBER_SEEN_NAME "p2pos_member_last_seen_timestamp_seconds"
#define METRIC_MEMBER_SEEN_HELP "Time when a member was last seen"

/* X(id, label name, words); words end up as a list with "other" behind, "" = given at run time.
 * METRIC_WORDS_… are in metrics_words.h, P2POS_REVISION in revision.h, which the Makefile makes: only
 * metrics.c needs them. */
#define METRIC_LABEL_LIST(X)                                                                       \
	X(VERSION, "version", P2POS_VERSION)                                                       \
	X(REVISION, "revision", P2POS_REVISION)                                                    \
	X(STATE, "state", "unconfigured degraded healthy")                                         \
	X(FROM, "from", "unconfigured degraded healthy")                                           \
	X(TO, "to", "unconfigured degraded healthy")                                               \
	X(SOURCE, "source", "push sync local")                                                     \
	X(SNAP_RESULT, "result", "applied unchanged stale rejected")                               \
	X(REJECT, "reason", METRIC_WORDS_SNAPSHOT)                                                 \
	X(RESULT, "result", "ok failed timeout refused unsupported cancelled")                     \
	X(HTTP_RESULT, "result", "ok refused failed")                                              \
	X(TRIED, "result", "ok failed timeout")                                                    \
	X(SENT, "result", "ok failed unsupported")                                                 \
	X(HB_RESULT, "result", METRIC_WORDS_HEARTBEAT)                                             \
	X(DIRECTION, "direction", "in out")                                                        \
	X(TRANSPORT, "transport", "tcp quic-v1 ws wss relay")                                            \
	X(CONN_REASON, "reason", METRIC_WORDS_CONN)                                                \
	X(PROTOCOL, "protocol", METRIC_WORDS_PROTOCOL)                                             \
	X(REACH, "state", "public private unknown")                                                \
	X(PATH_STATE, "state", "up down unverified")                                               \
	X(RESOLVER, "resolver", "system servers doh")                                              \
	X(STEP, "step", "reachability registration order certificate")                             \
	X(METHOD, "method", "")                                                                    \
	X(DB_REASON, "reason", "busy full io corrupt dropped")                                     \
	X(LEVEL, "level", "error warn info debug")

enum metric_label {
	METRIC_LABEL_NONE,
#define X(id, name, words) METRIC_LABEL_##id,
	METRIC_LABEL_LIST(X)
#undef X
	METRIC_LABEL_COUNT
};

#endif
