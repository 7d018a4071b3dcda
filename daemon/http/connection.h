/* SPDX-License-Identifier: Apache-2.0 */
/* connection.h: bytes to and from one client of the HTTP door, as they are or within TLS.
 *
 * Whoever holds it may hand it over with http_conn_start() to somebody else, also from inside a callback. */
#ifndef P2POS_DAEMON_HTTP_CONNECTION_H
#define P2POS_DAEMON_HTTP_CONNECTION_H

#include "daemon/io/flow.h"
#include "proto/tls/web_cert.h"

struct http_conn;

struct http_conn_handler {
	void (*on_data)(void *arg, struct bytes in);
	void (*on_room)(void *arg); /* all that was kept has left; may be NULL */
	void (*on_end)(void *arg);  /* it is over, and still has to be closed */
};

/* With a certificate all of it is TLS. */
struct http_conn *http_conn_new(struct flow *take_flow, struct web_cert *cert);
/* From now on `arg` is told. */
void http_conn_start(struct http_conn *w, const struct http_conn_handler *handler, void *arg);
/* As flow_write(); an error is told by on_end. */
void http_conn_write(struct http_conn *w, struct bytes data);
/* As flow_limit_unread(). */
void http_conn_limit_unread(struct http_conn *w, int bytes);
/* Bytes that the client has not taken. */
size_t http_conn_queued(const struct http_conn *w);
/* Bytes that it has taken so far. */
uint64_t http_conn_bytes_sent(const struct http_conn *w);
void http_conn_pause(struct http_conn *w);
void http_conn_resume(struct http_conn *w);
/* No callback follows. With `linger_ms` what is kept has so long to leave. */
void http_conn_close(struct http_conn *w, int64_t linger_ms);

#endif
