/* SPDX-License-Identifier: Apache-2.0 */
/* inside.h: the door, as the files of this folder share it. */
#ifndef P2POS_DAEMON_HTTP_INSIDE_H
#define P2POS_DAEMON_HTTP_INSIDE_H

#include <jansson.h>

#include "daemon/http/http.h"
#include "daemon/http/wire.h"
#include "daemon/io/uv_tcp.h"
#include "proto/base/bucket.h"
#include "proto/http/relay_sessions.h"
#include "proto/http/mode.h"
#include "proto/http/peer_check.h"
#include "proto/rpc/feed.h"

#define HTTP_LINGER_MS 2000 /* for an answer to leave */

/* Who asks. */
struct who {
	char name[PEER_ID_TEXT_SIZE]; /* of the token, or the peer id */
	unsigned scopes;              /* bits of enum token_scope */
	struct peer_id peer;          /* none: a token */
};

struct http {
	struct http_opts o;
	struct tcp_listener *listener; /* NULL while it is closed */
	struct maddr_ip at;
	bool is_tls;
	struct tokens tokens;
	struct peer_check peers;
	struct list askers;            /* struct asker.node */
	unsigned asker_count;
	struct feed feed;
	struct list readers;           /* struct reader.node */
	unsigned reader_count;
	struct turn_end pump;
	struct list waiters;           /* struct waiter.node */
	struct relay_sessions meetings;
	struct list guests;            /* struct guest.node: who has come to meet somebody */
	unsigned guest_count;
	struct timer sweep;            /* nobody came */
	struct bucket guesses;         /* wrong words */
	mono_t day;                    /* bytes are counted since then */
	uint64_t day_bytes;            /* between those who meet */
	mono_t wanted_until[EVENT_TYPE_COUNT]; /* what comes in numbers is kept while somebody reads it, and a while after */
};

/* asker.c: a connection until its request is judged. */
/* May it still, who was let in some time ago? */
bool who_may(const struct http *h, const struct who *w, enum token_scope scope);
extern const struct tcp_listen_handler http_door;
void askers_close(struct http *h);

/* An answer: what stands between the status and the body. */
struct reply {
	unsigned status;
	const char *type;   /* of the body; NULL: JSON */
	struct bytes fields; /* further ones, each with its CR LF */
	bool is_endless;    /* the body follows, until the connection ends */
	bool is_head;       /* only the head was asked for */
};
/* Appends the head of an answer, with `length` bytes to come. */
void reply_put_head(struct buf *out, const struct reply *r, size_t length);
/* Answers and closes. */
void reply_send(struct wire *take_wire, const struct reply *r, struct bytes body);
/* {"error":{"reason","message","hint"}}; `hint` may be NULL. */
void reply_refuse(struct wire *take_wire, unsigned status, struct bytes fields, const char *reason, const char *message,
	const char *hint);

/* A request that may be carried out. */
struct asked {
	struct http *http;
	const struct request *request;
	struct bytes raw;     /* all that came */
	struct bytes fields;  /* for the head of the answer */
	struct who who;
	struct maddr_ip from;
};

/* waiter.c: whose answer takes a moment. */
void waiter_open(const struct asked *a, struct wire *take_wire);
void waiters_close(struct http *h);

/* The body of a request, an empty object where there is none; NULL when it is no object. */
json_t *request_object(const struct request *r);

/* meet.c: clients that meet here. */
void meet_make(const struct asked *a, struct wire *take_wire);
void meet_open(const struct asked *a, struct wire *take_wire);
void meet_sweep(void *http, mono_t now);
void meet_close(struct http *h);
void meet_review(struct http *h); /* as readers_review() */

/* reader.c: who reads events. */
void reader_open(const struct asked *a, struct wire *take_wire);
void readers_close(struct http *h);
/* Those go who may not read any more. */
void readers_review(struct http *h);
void readers_pump(void *http);

#endif
