/* SPDX-License-Identifier: Apache-2.0 */
/* http_private.h: the state of the HTTP API and the functions that its files share. */
#ifndef P2POS_DAEMON_HTTP_HTTP_PRIVATE_H
#define P2POS_DAEMON_HTTP_HTTP_PRIVATE_H

#include <jansson.h>

#include "daemon/http/http.h"
#include "daemon/http/server.h"
#include "proto/base/bucket.h"
#include "proto/http/mode.h"
#include "proto/http/peer_check.h"
#include "proto/http/relay_sessions.h"
#include "proto/rpc/feed.h"

/* An authenticated client. */
struct principal {
	char name[PEER_ID_TEXT_SIZE]; /* the name of the token, or the peer ID */
	unsigned scopes;              /* bits of enum token_scope */
	struct peer_id peer;          /* unset if the client used a token */
};

struct http {
	struct http_opts o;
	struct http_server *server; /* NULL while not listening */
	struct maddr_ip at;
	struct host_names *names; /* NULL unless this listener serves the metrics */
	bool is_tls;
	struct tokens tokens;
	struct peer_check peers;
	struct feed feed;
	struct list readers; /* struct reader.node */
	unsigned reader_count;
	struct turn_end send_events;
	struct list assist_calls; /* struct assist_call.node */
	struct relay_sessions sessions;
	struct list relay_peers; /* struct relay_peer.node */
	unsigned relay_peer_count;
	struct timer session_timer; /* ends sessions that a client did not join in time */
	struct bucket failed_joins; /* rate limit for invalid session tokens */
	mono_t quota_start;         /* start of the day to which http.relay_limit applies */
	uint64_t quota_bytes;       /* bytes relayed since then */
	/* High-volume event types are recorded only until this time, which their readers keep extending. */
	mono_t wanted_until[EVENT_TYPE_COUNT];
};

/* --- router.c --- */

/* Returns true if a client that was authorized for `scope` still is. Long-lived connections check this periodically. */
bool principal_has_scope(const struct http *h, const struct principal *w, enum token_scope scope);
enum http_input_result router_handle_input(void *http, const struct http_input *in);

/* --- reply.c --- */

/* The head of a response. */
struct reply {
	unsigned status;
	const char *type;    /* Content-Type; NULL for JSON */
	struct bytes fields; /* additional header fields, each ending in CR LF */
	bool is_stream;      /* no Content-Length: the body ends when the connection closes */
	bool is_head;        /* the request was HEAD, so no body is sent */
};
/* Appends the head for a body of `length` bytes. */
void reply_put_head(struct buf *out, const struct reply *r, size_t length);
/* Sends a response and closes the connection. */
void reply_send(struct http_conn *take_conn, const struct reply *r, struct bytes body);
/* Like reply_send(), with the body {"error":{"reason","message","hint"}}. `hint` may be NULL. */
void reply_send_error(struct http_conn *take_conn, unsigned status, struct bytes fields, const char *reason,
	const char *message, const char *hint);

/* An authorized request, borrowed for the call of its endpoint. */
struct api_call {
	struct http *http;
	const struct request *request;
	struct bytes raw;    /* the request as it was received */
	struct bytes fields; /* header fields that the response must include */
	struct principal principal;
	struct maddr_ip from;
};

/* --- assist_endpoint.c --- */

void assist_handle_request(const struct api_call *call, struct http_conn *take_conn);
void assist_calls_close(struct http *h);

/* Parses the body as JSON. Returns an empty object if there is no body, and NULL if it is invalid. */
json_t *request_parse_json(const struct request *r);

/* --- relay_endpoint.c --- */

void relay_handle_create(const struct api_call *call, struct http_conn *take_conn);
void relay_handle_connect(const struct api_call *call, struct http_conn *take_conn);
void relay_expire_sessions(void *http, mono_t now);
void relay_peers_close(struct http *h);
void relay_peers_drop_revoked(struct http *h); /* like readers_drop_revoked() */

/* --- event_stream.c --- */

void reader_handle_request(const struct api_call *call, struct http_conn *take_conn);
void readers_close(struct http *h);
/* Disconnects the readers that are no longer authorized. */
void readers_drop_revoked(struct http *h);
void readers_send_events(void *http);

#endif
