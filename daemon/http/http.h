/* SPDX-License-Identifier: Apache-2.0 */
/* http.h: the HTTP API, which serves events, address lookups and relay sessions to clients that do not use libp2p
 * (docs/reference/http.md).
 *
 * It is disabled unless http.listen is set. On loopback it uses plain HTTP. On any other address it uses TLS with
 * the certificate for secure WebSocket, and accepts no client while there is no certificate. A client presents a
 * token of this node, or proves with its peer key that it is a member, a contact or an admin. Each connection
 * carries one request. */
#ifndef P2POS_DAEMON_HTTP_HTTP_H
#define P2POS_DAEMON_HTTP_HTTP_H

#include "config/config.h"
#include "daemon/io/uv_loop.h"
#include "daemon/store/store.h"
#include "proto/http/probe.h"
#include "proto/http/tokens.h"
#include "proto/keys/key.h"
#include "proto/rpc/events.h"

#define HTTP_PENDING_MAX        64    /* connections without a complete request; further ones are closed */
#define HTTP_PENDING_PER_IP_MAX 8     /* the same, for one client address */
#define HTTP_REQUEST_MS         10000 /* for the request to arrive; then the connection is closed */
#define HTTP_READERS_MAX        1024  /* event streams; further requests get status 503 */
/* Two per relay session, plus some that have not joined; beyond: status 503. */
#define HTTP_RELAY_PEERS_MAX 2112
#define HTTP_STALLED_MS      600000 /* a reader that accepts no data for this long is disconnected */

struct http;

struct http_opts {
	struct loop *loop;   /* all pointers are borrowed and must outlive the API */
	struct store *store; /* stores the tokens */
	struct rng *rng;
	const struct key_pair *identity; /* authenticates this node to peers */
	const struct config *config;     /* the configuration of the node */
	const struct store_start *start; /* has the stored tokens; read only during http_new() */
	void *arg;
	/* Returns the scopes (bits of enum token_scope) that a peer has without a token; 0 for an unknown peer. */
	unsigned (*get_peer_scopes)(void *arg, const struct peer_id *peer);
	/* Returns the borrowed certificate for secure WebSocket, or NULL if there is none. */
	struct web_cert *(*cert)(void *arg);
	/* A client has subscribed to log events, so they must be passed to http_publish_event() from now on. */
	void (*want_log)(void *arg);
	/* Finds the working addresses of a peer, like the method assist.get. `params` is a JSON object. Returns 0
	 * and calls on_done once, later, or returns P2P_ERR_NOT_FOUND, _INVALID, _DENIED, _FULL or _EXISTS. */
	int (*assist)(void *arg, const json_t *params, const struct peer_id *client, const struct maddr_ip *from,
		void (*on_done)(void *arg, json_t *take_result), void *done_arg);
	/* Updates the metrics that are computed on demand. Called before the metrics are printed. */
	void (*measure)(void *arg);
	/* Answers a health check of a load balancer. */
	bool (*passes)(void *arg, const struct probe *p);
};

struct http *http_new(const struct http_opts *opts);
/* Starts listening if http.listen is set. Returns the errors of tcp_listen(). */
int http_open(struct http *h);
/* Closes the listener and all connections. Accepts NULL. */
void http_free(struct http *h);

/* Returns the bound address, or NULL if the API is not listening. */
const struct maddr_ip *http_at(const struct http *h);
/* Returns true if metrics.listen equals http.listen. The API then serves the metrics as well. */
bool http_has_metrics(const struct config *c);

/* --- events --- */

/* Returns true if events of this type should be passed to http_publish_event(). Accepts a NULL `h`. */
bool http_wants_event(const struct http *h, enum event_type type);
void http_publish_event(struct http *h, enum event_type type, json_t *take_event);

/* --- tokens --- */

/* Like tokens_create(), but first removes the tokens that have expired at `earliest`, and stores the new one. */
int http_token_create(struct http *h, struct token *token, wall_t earliest, char ret_secret[TOKEN_SECRET_SIZE]);
bool http_token_revoke(struct http *h, const char *name);
const struct tokens *http_tokens(const struct http *h);

#endif
