/* SPDX-License-Identifier: Apache-2.0 */
/* Every constant whose comment names a rule must have a row in this file; tests/lint/bounds.py checks that. The
 * suffixes _bytes, _ms and _s of the names are units. */
#include "daemon/api/diagnose/bounds.h"

#include "daemon/lease/api/lease_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/metrics_http.h"
#include "daemon/control/server.h"
#include "daemon/discover/dns.h"
#include "daemon/http/feature.h"
#include "daemon/io/uv_udp.h"
#include "daemon/net/ask.h"
#include "daemon/net/buckets.h"
#include "daemon/net/slots.h"
#include "daemon/sys/log.h"
#include "daemon/sys/notify.h"
#include "proto/http/http1.h"
#include "proto/keys/peer_record.h"
#include "proto/membership/members.h"
#include "proto/membership/verify_limits.h"
#include "proto/mesh/addrs.h"
#include "proto/mesh/sources.h"
#include "proto/messages/contact_invite.h"
#include "proto/multi/dnsaddr.h"
#include "proto/noise/noise.h"
#include "proto/p2pos/heartbeat.h"
#include "proto/p2pos/history.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/reset.h"
#include "proto/quic/quic.h"
#include "proto/tls/cert.h"
#include "proto/tls/web.h"
#include "proto/ws/frame.h"
#include "proto/yamux/churn.h"
#include "proto/yamux/frame.h"

static const struct {
	const char *rule, *name;
	uint64_t max;
	const char *past;
} per_item_limits[] = {
	{"R-10", "cluster_id_bytes", CLUSTER_ID_MAX, "refused"},
	{"R-13", "first_list_ms", MEMBERS_JOIN_MS, "partial results are used"},
	{"R-14", "lists_of_issuer", MEMBERS_APPLY_BURST, "the newest is deferred"},
	{"R-14", "next_list_ms", MEMBERS_APPLY_MS, "the newest is deferred"},
	{"R-14", "signatures_of_source", VERIFY_SOURCE_BURST, "asked to retry later"},
	{"R-14", "next_signature_ms", VERIFY_SOURCE_MS, "asked to retry later"},
	{"R-14", "signatures_of_all", VERIFY_ALL_BURST, "asked to retry later"},
	{"R-14", "next_of_all_ms", VERIFY_ALL_MS, "asked to retry later"},
	{"R-14", "forged_of_connection", VERIFY_FORGED_BURST, "asked to retry later"},
	{"R-14", "next_forged_ms", VERIFY_FORGED_MS, "asked to retry later"},
	{"R-14", "read_of_guest_kib", VERIFY_READ_KIB, "asked to retry later"},
	{"R-14", "next_kib_ms", VERIFY_READ_MS, "asked to retry later"},
	{"R-15", "heartbeat_off_s", HEARTBEAT_WINDOW_SEC, "ignored"},
	{"R-16", "revoked_admins", REVOKED_KEYS_MAX, "further ones refused"},
	{"R-17", "older_twin_ms", CHOICE_WAIT_MS, "the new connection is kept"},
	{"R-18", "sources_asked", MEMBERS_JOIN_FROM, "others wait"},
	{"R-20", "unproven_of_source", SLOTS_PER_SOURCE_MAX, "closed immediately"},
	{"R-20", "unproven_crowd", SLOTS_EARLY_DROP, "closed at random"},
	{"R-21", "proof_ms", CONN_READY_MS_MAX, "closed"},
	{"R-21", "first_byte_ms", CONN_FIRST_BYTE_MS, "closed"},
	{"R-21", "layer_ms", CONN_STEP_MS_MAX, "closed"},
	{"R-22", "kept_for_members", SLOTS_RESERVED, "members share other slots"},
	{"R-22", "member_seen_s", SOURCES_KNOWN_SEC, "treated as any source"},
	{"R-23", "connects_of_source", BUCKETS_SOURCE_BURST, "closed immediately"},
	{"R-23", "next_connect_ms", BUCKETS_SOURCE_MS, "closed immediately"},
	{"R-23", "connects_of_ipv6_48", BUCKETS_WIDE_BURST, "closed immediately"},
	{"R-23", "next_of_ipv6_48_ms", BUCKETS_WIDE_MS, "closed immediately"},
	{"R-23", "connects_of_loopback", BUCKETS_LOOPBACK_BURST, "closed immediately"},
	{"R-23", "next_of_loopback_ms", BUCKETS_LOOPBACK_MS, "closed immediately"},
	{"R-23", "connects_of_all", BUCKETS_WORLD_BURST, "closed immediately"},
	{"R-23", "connects_a_second", BUCKETS_WORLD_PER_SEC, "closed immediately"},
	{"R-24", "unproven_bytes", CONN_UNPROVEN_BYTES_MAX, "closed"},
	{"R-24", "tls_hello_bytes", WEB_HELLO_BYTES_MAX, "closed"},
	{"R-25", "unread_from_bytes", SWARM_MEMORY_SOFT, "reading the largest pauses"},
	{"R-25", "guest_ms", CORE_GUEST_MS, "closed"},
	{"R-25", "guest_yields_ms", CORE_GUEST_YIELD_MS, "evicted for another guest"},
	{"R-25", "probation_ms", CORE_PROBATION_MS, "closed"},
	{"R-25", "guest_streams", DRIVE_GUEST_STREAMS, "reset"},
	{"R-25", "contact_streams", DRIVE_CONTACT_STREAMS, "reset"},
	{"R-25", "member_streams", DRIVE_MEMBER_STREAMS, "reset"},
	{"R-25", "streams_of_protocol", DRIVE_PROTOCOL_STREAMS, "reset"},
	{"R-26", "frame_bytes", YAMUX_BODY_BYTES_MAX, "closed"},
	{"R-27", "opens", YAMUX_OPENS_BURST, "closed and blocked"},
	{"R-27", "opens_a_second", YAMUX_OPENS_PER_SEC, "closed and blocked"},
	{"R-27", "resets_of_200", YAMUX_OPENS_RESET_MAX, "closed and blocked"},
	{"R-27", "pings", YAMUX_PINGS_BURST, "closed and blocked"},
	{"R-27", "pings_a_second", YAMUX_PINGS_PER_SEC, "closed and blocked"},
	{"R-27", "idle_window_updates", YAMUX_UPDATES_BURST, "closed and blocked"},
	{"R-27", "kept_out_ms", LISTEN_CHURN_MS, "unblocked"},
	{"R-28", "handshake_bytes", NOISE_HANDSHAKE_BYTES_MAX, "closed"},
	{"R-28", "extension_bytes", NOISE_EXTENSIONS_MAX, "closed"},
	{"R-28", "empty_messages", NOISE_EMPTY_IN_A_ROW_MAX, "closed"},
	{"R-30", "unsent_to_guest_bytes", DRIVE_GUEST_BYTES, "further data refused"},
	{"R-30", "unsent_bytes", DRIVE_MEMBER_BYTES, "further data refused"},
	{"R-30", "unread_by_peer_ms", SWARM_STALL_MS, "closed"},
	{"R-31", "heartbeat_bytes", HEARTBEAT_BYTES_MAX, "refused"},
	{"R-31", "snapshot_bytes", SNAPSHOT_BYTES_MAX, "refused"},
	{"R-31", "snapshot_values", SNAPSHOT_VALUES_MAX, "refused"},
	{"R-31", "status_bytes", STATUS_BYTES_MAX, "refused"},
	{"R-31", "json_levels", JSON_DEPTH_MAX, "refused"},
	{"R-31", "text_bytes", JSON_TEXT_MAX, "refused"},
	{"R-31", "error_text_bytes", JSON_ERROR_MAX, "cut"},
	{"R-32", "question_ms", ASK_REQUEST_MS, "reset"},
	{"R-33", "web_head_bytes", HTTP1_HEAD_BYTES_MAX, "closed"},
	{"R-33", "web_head_lines", HTTP1_FIELDS_MAX, "closed"},
	{"R-33", "web_frame_bytes", WS_FRAME_BYTES_MAX, "closed"},
	{"R-33", "web_frames_of_message", WS_FRAGMENTS_MAX, "closed"},
	{"R-34", "public_key_bytes", KEY_PUBLIC_PB_MAX, "refused"},
	{"R-36", "record_bytes", PEER_RECORD_BYTES_MAX, "refused"},
	{"R-36", "record_addresses", PEER_RECORD_ADDRS_MAX, "omitted"},
	{"R-37", "status_age_ms", DRIVE_STATUS_KEEP_MS, "collected again"},
	{"R-38", "failed_address_ms", ADDR_REST_MS_MIN, "retried with backoff"},
	{"R-38", "failing_address_ms", ADDR_REST_MS_MAX, "retried"},
	{"R-38", "addresses_of_dial", CORE_DIAL_ADDRS_MAX, "wait for the next dial"},
	{"R-39", "same_log_line_ms", LOG_FLOOD_WINDOW_MS, "logged again, with a count"},
	{"R-39", "stranger_text_bytes", LOG_VALUE_BYTES_MAX, "cut"},
	{"R-41", "unproven_for_retry", LISTEN_RETRY_FROM, "QUIC validates the address"},
	{"R-41", "retry_token_ms", QUIC_TOKEN_MS, "refused"},
	{"R-41", "answers_a_second", QUIC_ANSWERS_PER_SEC, "no response"},
	{"R-42", "quic_window_bytes", QUIC_CONN_WINDOW_BYTES, "closed"},
	{"R-42", "stream_window_bytes", QUIC_WINDOW_BYTES, "closed"},
	{"R-42", "quic_first_streams", QUIC_STREAMS_FIRST, "closed"},
	{"R-42", "connection_ids", QUIC_CIDS_MAX, "closed"},
	{"R-42", "quic_waste_in_10s_bytes", QUIC_WASTE_BYTES, "closed and blocked"},
	{"R-42", "quic_library_bytes", QUIC_LIBRARY_BYTES, "closed and blocked"},
	{"R-42", "quic_library_stream_bytes", QUIC_LIBRARY_STREAM_BYTES, "closed and blocked"},
	{"R-43", "datagram_floor_bytes", QUIC_PAYLOAD_BYTES_MIN, "never reduced"},
	{"R-43", "large_ones_lost", QUIC_MTU_LOST_MAX, "small datagrams for a while"},
	{"R-44", "datagrams_a_turn", UDP_DATAGRAMS_PER_TURN, "deferred to the next turn"},
	{"R-44", "turn_us", UDP_NS_PER_TURN / 1000, "deferred to the next turn"},
	{"R-45", "certificate_bytes", TLS_CERT_BYTES_MAX, "closed"},
	{"R-46", "dns_ms", RESOLVE_MS, "partial results are used"},
	{"R-46", "dns_questions", DNSADDR_LOOKUPS_MAX, "omitted"},
	{"R-46", "dns_addresses", DNSADDR_RECORDS_MAX, "omitted"},
	{"R-46", "dns_levels", DNSADDR_DEPTH_MAX, "omitted"},
	{"R-52", "disk_free_from_bytes", STORE_FREE_MIN, "below: history is pruned"},
	{"R-52", "disk_used_bytes", STORE_OWN_MAX, "history is pruned"},
	{"R-52", "disk_reserve_bytes", STORE_RESERVE_BYTES, "released for a snapshot"},
	{"R-60", "calls_of_client", CLIENT_CALLS_MAX, "busy error"},
	{"R-60", "queued_for_job", CONTROL_JOB_QUEUED_MAX, "busy error"},
	{"R-60", "line_ms", CLIENT_LINE_MS, "closed"},
	{"R-60", "line_bytes", RPC_LINE_BYTES_MAX, "closed"},
	{"R-60", "unread_by_client_bytes", CLIENT_BACKLOG_BYTES_MAX, "closed"},
	{"R-61", "metrics_clients", METRICS_HTTP_CLIENTS_MAX, "closed"},
	{"R-61", "metrics_ms", METRICS_HTTP_MS, "closed"},
	{"R-64", "late_turn_ms", NOTIFY_LATE_MS, "no watchdog notification"},
	{"R-64", "slow_commit_ms", NOTIFY_COMMIT_MS, "no watchdog notification"},
	{"R-69", "contact_invitations", CONTACT_INVITES_MAX, "refused"},
	{"R-69", "contact_requests", CONTACT_REQUESTS_MAX, "busy answer"},
	{"R-69", "requests_at_once", CONTACT_REQUESTS_BURST, "busy answer"},
	{"R-69", "next_request_ms", CONTACT_REQUEST_MS, "busy answer"},
	{"R-69", "contact_request_bytes", CONTACT_REQUEST_BYTES, "reset"},
};

static void add_row(json_t *list, const char *rule, const char *name, uint64_t used, uint64_t max, const char *past)
{
	json_array_append_new(list, json_pack("{s:s, s:s, s:I, s:I, s:s}", "rule", rule, "name", name, "used",
					    (json_int_t)used, "max", (json_int_t)max, "past", past));
}

static size_t count_streams(const struct control_node *n)
{
	struct stream_line line;
	size_t iter = 0, count = 0;

	while (n->streams && streams_list(n->streams, &iter, &line))
		count++;
	return count;
}

static void add_net(const struct control_node *n, json_t *list)
{
	struct swarm_stats swarm = {0};
	struct dialer_stats dialer = {0};
	struct core_view view;

	swarm_stats(n->swarm, &swarm);
	dialer_stats(n->dialer, &dialer);
	core_view(n->core, loop_wall(n->loop), loop_now(n->loop), &view);
	add_row(list, "R-20", "unproven", n->listener ? listener_unproven(n->listener) : 0, SLOTS_MAX,
		"closed immediately");
	add_row(list, "R-22", "member_sources", view.sources, SOURCES_KNOWN_MAX, "the oldest is evicted");
	add_row(list, "R-23", "connecting_sources", n->listener ? listener_sources(n->listener) : 0, BUCKETS_MAX,
		"idle evicted, or rate shared");
	add_row(list, "R-25", "connections", swarm.conns, n->config->limits.connections, "non-members are closed");
	add_row(list, "R-25", "connection_memory_bytes", swarm.memory, SWARM_MEMORY_HARD, "guests, then largest closed");
	add_row(list, "R-25", "streams", count_streams(n), STREAMS_MAX, "reset");
	add_row(list, "R-25", "guests", view.guests[GUEST_REGULAR], n->config->limits.guests, "an idle one is evicted");
	add_row(list, "R-25", "guests_on_probation", view.guests[GUEST_ON_PROBATION], CORE_PROBATION_MAX,
		"the oldest is evicted");
	add_row(list, "R-25", "invited_guests", view.guests[GUEST_INVITED], CORE_INVITED_MAX, "treated as uninvited");
	add_row(list, "R-25", "admin_sessions", view.conns_admin, CORE_ADMINS_MAX, "remains a guest");
	add_row(list, "R-25", "contacts", view.conns_contact, CORE_CONTACTS_MAX, "the oldest is evicted");
	add_row(list, "R-29", "pending", view.requests_uninvited, JOIN_REQUESTS_MAX, "the oldest is evicted");
	add_row(list, "R-29", "pending_invited", view.requests_invited, JOIN_INVITED_MAX, "refused");
	add_row(list, "R-29", "known_peers", view.strangers, CORE_STRANGERS_MAX, "a disconnected one is evicted");
	add_row(list, "R-29", "members", view.members, MEMBERS_MAX, "the snapshot is rejected");
	add_row(list, "R-38", "dials", dialer.dialling, DIAL_DIALS_MAX, "refused");
	add_row(list, "R-38", "dials_of_members", view.dials, CORE_DIALS_MAX, "wait");
}

json_t *bounds_list_global(const struct control *c)
{
	const struct control_node *n = c->node;
	uint64_t readers = (uint64_t)metric_value(M_HTTP_READERS, NULL, 0);
	struct store_figures store;
	json_t *list = json_array();

	add_net(n, list);
	store_figures(n->store, &store);
	add_row(list, "R-53", "store_queue", store.queued, STORE_QUEUE_MAX, "observations are dropped");
	add_row(list, "R-60", "control_clients", server_count_clients(c, CLIENT_ADMIN), CONTROL_ADMINS_MAX,
		"busy error");
	add_row(list, "R-60", "control_readers", server_count_clients(c, CLIENT_READER), CONTROL_READERS_MAX,
		"busy error");
	add_row(list, "R-60", "queued_for_leases", lease_clients_count_queued(c, NULL), CONTROL_QUEUED_MAX,
		"busy error");
	add_row(list, "R-60", "control_backlog_bytes", server_backlog(c), CONTROL_BACKLOG_BYTES_MAX, "the largest is closed");
	add_row(list, "R-65", "http_readers", readers, HTTP_READERS_MAX, "told 503");
	add_row(list, "R-65", "http_tokens", http_of(n) ? http_tokens(http_of(n))->count : 0, TOKENS_MAX, "refused");
	return list;
}

json_t *bounds_list_per_item(void)
{
	json_t *list = json_array();

	for (size_t i = 0; i < sizeof(per_item_limits) / sizeof(per_item_limits[0]); i++)
		json_array_append_new(list, json_pack("{s:s, s:s, s:I, s:s}", "rule", per_item_limits[i].rule, "name", per_item_limits[i].name,
						    "max", (json_int_t)per_item_limits[i].max, "past", per_item_limits[i].past));
	return list;
}
