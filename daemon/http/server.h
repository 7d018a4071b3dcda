/* SPDX-License-Identifier: Apache-2.0 */
/* server.h: the daemon's HTTP server. The HTTP API and the metrics listener each run one instance.
 *
 * The server accepts connections within its limits, buffers their input and enforces the deadline for the request.
 * A connection is "pending" during that time, and belongs to the server. The handler parses the input. When the request
 * is complete, the handler takes over the connection, because a response may be delayed or be an endless stream.
 * Each connection carries one request. */
#ifndef P2POS_DAEMON_HTTP_SERVER_H
#define P2POS_DAEMON_HTTP_SERVER_H

#include "daemon/http/connection.h"
#include "proto/multi/maddr.h"

#define HTTP_LINGER_MS 2000 /* for a response to reach the client; then the connection is closed */

/* Borrowed for the call of the handler. */
struct http_input {
	struct http_conn *conn;
	const struct maddr_ip *from;
	struct bytes data; /* everything received so far, up to request_bytes_max */
	bool is_truncated; /* the last read did not fit */
};

enum http_input_result {
	/* The handler is called again when more data arrives. */
	HTTP_INPUT_INCOMPLETE,
	/* The handler owns the connection. It has closed it, or has called http_conn_start() with its own callbacks. */
	HTTP_INPUT_TAKEN,
	/* The handler has written an error response. The client may still be sending, and an immediate close could
	 * replace the response with a TCP reset. The server discards input for HTTP_LINGER_MS and closes then. */
	HTTP_INPUT_REJECTED,
};

struct http_server_opts {
	struct loop *loop;           /* borrowed */
	unsigned pending_max;        /* further connections are closed at once */
	unsigned pending_per_ip_max; /* the same, for one client address */
	int64_t request_ms;          /* from accept to the complete request; then the connection is closed */
	size_t request_bytes_max;    /* further input is dropped */
	/* NULL for plain HTTP. Otherwise the server uses TLS, and accepts no connection while this returns NULL. */
	struct web_cert *(*get_cert)(void *arg);
	/* The handler. It must not close the server. */
	enum http_input_result (*on_input)(void *arg, const struct http_input *in);
	void *arg;
};

struct http_server;

/* Returns the errors of tcp_listen(). */
int http_server_open(const struct http_server_opts *opts, const struct maddr_ip *addr, struct http_server **ret);
/* Closes the listener and all pending connections. No callback follows. Connections that the handler has taken are not
 * affected. Accepts NULL. */
void http_server_close(struct http_server *s);

/* Returns the bound address, which has the actual port if port 0 was requested. */
void http_server_get_addr(const struct http_server *s, struct maddr_ip *ret);

#endif
