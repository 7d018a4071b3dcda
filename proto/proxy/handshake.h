/* SPDX-License-Identifier: Apache-2.0 */
/* handshake.h: asks a proxy for a TCP tunnel, with HTTP CONNECT (RFC 9110 section 9.3.6, Basic authentication) or
 * SOCKS5 (RFC 1928 and RFC 1929).
 *
 * The caller sends what is in `out`, and reads at most proxy_handshake_wants() bytes at a time. It therefore never
 * reads the first bytes of the tunnel. Of the proxy's response only a status code is kept, so none of its text can
 * reach a log or a terminal. The caller enforces the deadline. */
#ifndef P2POS_PROXY_HANDSHAKE_H
#define P2POS_PROXY_HANDSHAKE_H

#include "proto/base/buf.h"
#include "proto/proxy/settings.h"

#define PROXY_RESPONSE_BYTES_MAX 8192 /* a longer response is PROXY_MALFORMED */
#define PROXY_RESULT_TEXT_SIZE   96

enum proxy_outcome {
	PROXY_PENDING,
	PROXY_OPEN, /* the tunnel is established */
	/* Failures of the proxy itself, which affect every destination. */
	PROXY_UNRESOLVED,
	PROXY_DOWN,
	PROXY_SILENT, /* no response to a message that it can answer without contacting the destination */
	PROXY_MALFORMED,
	PROXY_NEEDS_CREDENTIALS,
	PROXY_WRONG_CREDENTIALS,
	/* Failures for one destination, the most specific first. */
	PROXY_FORBIDDEN,
	PROXY_TARGET_FAILED,
	PROXY_CLOSED,    /* closed without a response, as OpenSSH does if it cannot connect */
	PROXY_NO_DATA,   /* the tunnel stayed empty; Shadowsocks reports success before it connects */
	PROXY_TIMED_OUT, /* the proxy hangs, or still waits for the destination */
};

struct proxy_result {
	enum proxy_outcome outcome;
	uint16_t http_status; /* 0 if there is none */
	uint8_t socks_reply;  /* 0 if there is none */
};

enum proxy_step {
	PROXY_STEP_HTTP_STATUS,
	PROXY_STEP_HTTP_FIELDS,
	PROXY_STEP_SOCKS_METHOD,
	PROXY_STEP_SOCKS_AUTH,
	PROXY_STEP_SOCKS_REPLY,
	PROXY_STEP_SOCKS_ADDRESS,
};

struct proxy_handshake {
	struct buf out; /* to be sent; the caller empties it */
	struct proxy_result result;
	/* private */
	enum proxy_step step;
	struct proxy_target target;
	struct proxy_credentials credentials;
	uint8_t head[13]; /* the start of the current message */
	size_t head_len;
	size_t received;     /* in total */
	size_t address_left; /* bytes of the SOCKS reply that are still to be skipped */
	bool is_line_empty;  /* the current HTTP line has nothing but CR so far */
};

/* Copies its arguments. `kind` must not be PROXY_NONE. */
void proxy_handshake_init(struct proxy_handshake *h, enum proxy_kind kind, const struct proxy_target *target,
	const struct proxy_credentials *credentials);
/* Wipes the credentials. Accepts a zeroed struct. */
void proxy_handshake_deinit(struct proxy_handshake *h);

/* The number of bytes that certainly belong to the proxy's response. It is 0 only when the handshake has ended. */
size_t proxy_handshake_wants(const struct proxy_handshake *h);
/* Processes bytes until the handshake ends, and returns how many it consumed. */
size_t proxy_handshake_recv(struct proxy_handshake *h, struct bytes in);
/* Each ends a pending handshake: the proxy closed the connection, or the deadline passed. */
void proxy_handshake_eof(struct proxy_handshake *h);
void proxy_handshake_expire(struct proxy_handshake *h);

/* Whether the outcome is a failure that affects every destination. */
bool proxy_outcome_is_general(enum proxy_outcome outcome);
/* A static sentence without a full stop, such as "the proxy rejects the credentials". */
const char *proxy_outcome_text(enum proxy_outcome outcome);
/* The same, followed by the status code if there is one. Returns `to`. */
char *proxy_format_result(const struct proxy_result *r, char to[PROXY_RESULT_TEXT_SIZE]);

#endif
