/* SPDX-License-Identifier: Apache-2.0 */
/* http.h: the HTTP door: what happens, for programs and pages that speak HTTP and no libp2p (docs/http.md).
 *
 * Off unless http.listen says where. On loopback it speaks plain HTTP; elsewhere TLS, with the certificate of secure
 * WebSocket, and without one nobody is served. Whoever asks has a token of this node, or proves to be a member, a contact
 * or an admin. Each request has a connection of its own. */
#ifndef P2POS_DAEMON_HTTP_HTTP_H
#define P2POS_DAEMON_HTTP_HTTP_H

#include "config/config.h"
#include "daemon/io/uv_loop.h"
#include "daemon/store/store.h"
#include "proto/http/probe.h"
#include "proto/http/tokens.h"
#include "proto/keys/key.h"
#include "proto/rpc/events.h"

#define HTTP_PENDING_MAX        64    /* clients whose request is not answered yet; more are hung up on … */
#define HTTP_PENDING_PER_IP_MAX 8     /* … and more from one address */
#define HTTP_REQUEST_MS            10000 /* for a request to be there; then it is hung up on */
#define HTTP_READERS_MAX       1024  /* who read events; the next one is told 503 */
#define HTTP_RELAY_PEERS_MAX        2112  /* who has come to meet somebody: two for each meeting, and some without a word yet */
#define HTTP_STALLED_MS          600000 /* a reader that takes nothing for so long is hung up on */

struct http;

struct http_opts {
	struct loop *loop;               /* all borrowed, outlive the door */
	struct store *store;             /* keeps the tokens */
	struct rng *rng;
	const struct key_pair *identity; /* proven to peers that ask */
	const struct config *config;     /* in force when it is built */
	const struct store_start *start; /* the tokens there were; during http_new() */
	void *arg;
	/* Returns the scopes (bits of enum token_scope) that a peer has without a token; 0 for an unknown peer. */
	unsigned (*get_peer_scopes)(void *arg, const struct peer_id *peer);
	/* Of secure WebSocket, borrowed; NULL: there is none. */
	struct web_cert *(*cert)(void *arg);
	/* Somebody wants log lines: http_publish_event() is to be told of them. */
	void (*want_log)(void *arg);
	/* The addresses of a peer that carry data, as assist.get has it; `wishes` is an object. 0, and on_done is told once, later;
	 * or P2P_ERR_NOT_FOUND, _INVALID, _DENIED, _FULL, _EXISTS. */
	int (*assist)(void *arg, const json_t *params, const struct peer_id *client, const struct maddr_ip *from,
		void (*on_done)(void *arg, json_t *take_result), void *done_arg);
	/* Counts what is counted on demand, before metrics are printed. */
	void (*measure)(void *arg);
	/* Answers a health check of a load balancer. */
	bool (*passes)(void *arg, const struct probe *p);
};

struct http *http_new(const struct http_opts *opts);
/* Opens the door where the configuration says so. The errors of tcp_listen(). */
int http_open(struct http *h);
/* NULL is fine. */
void http_free(struct http *h);

/* Where it listens; NULL while it is closed. */
const struct maddr_ip *http_at(const struct http *h);
/* metrics.listen names the same address: they are served by the door. */
bool http_has_metrics(const struct config *c);

/* --- events --- */

/* Is anybody to hear of these? */
bool http_wants_event(const struct http *h, enum event_type type);
void http_publish_event(struct http *h, enum event_type type, json_t *take_event);

/* --- tokens --- */

/* As tokens_create(); it is stored, and what is over makes room. */
int http_token_create(struct http *h, struct token *token, char ret_secret[TOKEN_SECRET_SIZE]);
bool http_token_revoke(struct http *h, const char *name);
const struct tokens *http_tokens(const struct http *h);

#endif
