/* SPDX-License-Identifier: Apache-2.0 */
/* http_private.h: the door, as the files of this folder share it. */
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

/* Who asks. */
struct principal {
	char name[PEER_ID_TEXT_SIZE]; /* of the token, or the peer id */
	unsigned scopes;              /* bits of enum token_scope */
	struct peer_id peer;          /* none: a token */
};

struct http {
	struct http_opts o;
	struct http_server *server; /* NULL while it is closed */
	struct maddr_ip at;
	bool is_tls;
	struct tokens tokens;
	struct peer_check peers;
	struct feed feed;
	struct list readers;           /* struct reader.node */
	unsigned reader_count;
	struct turn_end send_events;
	struct list assist_calls;           /* struct assist_call.node */
	struct relay_sessions sessions;
	struct list relay_peers;            /* struct relay_peer.node: who has come to meet somebody */
	unsigned relay_peer_count;
	struct timer session_timer;            /* nobody came */
	struct bucket failed_joins;         /* wrong words */
	mono_t quota_start;                    /* bytes are counted since then */
	uint64_t quota_bytes;            /* between those who meet */
	mono_t wanted_until[EVENT_TYPE_COUNT]; /* what comes in numbers is kept while somebody reads it, and a while after */
};

/* router.c: a connection until its request is judged. */
/* May it still, who was let in some time ago? */
bool principal_has_scope(const struct http *h, const struct principal *w, enum token_scope scope);
enum http_input_result router_handle_input(void *http, const struct http_input *in);

/* An answer: what stands between the status and the body. */
struct reply {
	unsigned status;
	const char *type;   /* of the body; NULL: JSON */
	struct bytes fields; /* further ones, each with its CR LF */
	bool is_stream;    /* the body follows, until the connection ends */
	bool is_head;       /* only the head was asked for */
};
/* Appends the head of an answer, with `length` bytes to come. */
void reply_put_head(struct buf *out, const struct reply *r, size_t length);
/* Answers and closes. */
void reply_send(struct http_conn *take_conn, const struct reply *r, struct bytes body);
/* {"error":{"reason","message","hint"}}; `hint` may be NULL. */
void reply_send_error(struct http_conn *take_conn, unsigned status, struct bytes fields, const char *reason, const char *message,
	const char *hint);

/* A request that may be carried out. */
struct api_call {
	struct http *http;
	const struct request *request;
	struct bytes raw;     /* all that came */
	struct bytes fields;  /* for the head of the answer */
	struct principal principal;
	struct maddr_ip from;
};

/* assist_endpoint.c: whose answer takes a moment. */
void assist_handle_request(const struct api_call *call, struct http_conn *take_conn);
void assist_calls_close(struct http *h);

/* The body of a request, an empty object where there is none; NULL when it is no object. */
json_t *request_parse_json(const struct request *r);

/* relay_endpoint.c: clients that meet here. */
void relay_handle_create(const struct api_call *call, struct http_conn *take_conn);
void relay_handle_connect(const struct api_call *call, struct http_conn *take_conn);
void relay_expire_sessions(void *http, mono_t now);
void relay_peers_close(struct http *h);
void relay_peers_drop_revoked(struct http *h); /* as readers_drop_revoked() */

/* event_stream.c: who reads events. */
void reader_handle_request(const struct api_call *call, struct http_conn *take_conn);
void readers_close(struct http *h);
/* Those go who may not read any more. */
void readers_drop_revoked(struct http *h);
void readers_send_events(void *http);

#endif
