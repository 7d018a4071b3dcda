/* SPDX-License-Identifier: Apache-2.0 */
/* reply.h: an incremental parser for one HTTP response (RFC 9112 section 6).
 *
 * The body is delimited by Content-Length, by chunked encoding, or by the end of the connection. An ambiguous response
 * is rejected, such as one with two lengths, or with both a length and chunked encoding. Interim responses (1xx) are
 * skipped. */
#ifndef P2POS_HTTP_REPLY_H
#define P2POS_HTTP_REPLY_H

#include "proto/base/buf.h"
#include "proto/http/http1.h"

#define REPLY_INTERIM_MAX    8    /* more interim responses cause P2P_ERR_PROTOCOL */
#define REPLY_LINE_BYTES_MAX 1024 /* a longer chunk size or trailer line causes P2P_ERR_TOO_LARGE */

enum reply_state {
	REPLY_HEAD,
	REPLY_LENGTH,   /* `left` bytes of the body remain */
	REPLY_TO_END,   /* the body ends when the server closes the connection */
	REPLY_SIZE,     /* the size line before a chunk */
	REPLY_CHUNK,    /* `left` bytes of the chunk remain */
	REPLY_GAP,      /* the CR LF after a chunk */
	REPLY_TRAILER,  /* trailer fields, which are ignored */
	REPLY_WHOLE,
};

struct reply {
	enum reply_state state;
	bool has_no_body;       /* the request was HEAD, so the length headers do not apply */
	struct http1_head head; /* valid after REPLY_HEAD; borrows from `text` */
	struct buf text, line, body;
	size_t left;
	unsigned interims, trailers;
};

/* A body of more than `body_max` bytes causes P2P_ERR_TOO_LARGE. */
void reply_init(struct reply *r, bool is_head_asked, size_t body_max);
void reply_deinit(struct reply *r);

/* Consumes input. Bytes after a complete response are ignored. The errors P2P_ERR_PROTOCOL, P2P_ERR_TOO_LARGE and
 * P2P_ERR_UNSUPPORTED are final. */
int reply_recv(struct reply *r, struct bytes in);

/* Signals the end of the input. Returns P2P_ERR_TRUNCATED if the response is incomplete. */
int reply_end(struct reply *r);

#endif
