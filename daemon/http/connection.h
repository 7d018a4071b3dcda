/* SPDX-License-Identifier: Apache-2.0 */
/* connection.h: the byte stream to one HTTP client, with or without TLS.
 *
 * Input, including the TLS handshake, is processed within the budget of a turn (daemon/io/budget.h).
 * The owner may hand the connection to a new owner with http_conn_start(), or close it, even from inside a callback. */
#ifndef P2POS_DAEMON_HTTP_CONNECTION_H
#define P2POS_DAEMON_HTTP_CONNECTION_H

#include "daemon/io/flow.h"
#include "proto/tls/web_cert.h"

struct http_conn;

struct http_conn_handler {
	void (*on_data)(void *arg, struct bytes in);
	void (*on_room)(void *arg); /* the write queue has drained; may be NULL */
	void (*on_end)(void *arg);  /* the connection has ended; the owner must still close it */
};

/* Uses TLS unless `cert` is NULL. */
struct http_conn *http_conn_new(struct loop *loop, struct flow *take_flow, struct web_cert *cert);
/* Starts reading, or replaces the handler. */
void http_conn_start(struct http_conn *w, const struct http_conn_handler *handler, void *arg);
/* Like flow_write(). An error is reported through on_end. */
void http_conn_write(struct http_conn *w, struct bytes data);
/* Like flow_limit_unread(). */
void http_conn_limit_unread(struct http_conn *w, int bytes);
/* Returns the number of queued bytes that the kernel has not accepted yet. */
size_t http_conn_queued(const struct http_conn *w);
/* Returns the number of bytes that the kernel has accepted so far. */
uint64_t http_conn_bytes_sent(const struct http_conn *w);
void http_conn_pause(struct http_conn *w);
void http_conn_resume(struct http_conn *w);
/* Closes and frees the connection. No callback follows. Queued data gets `linger_ms` to be sent. */
void http_conn_close(struct http_conn *w, int64_t linger_ms);

#endif
