/* SPDX-License-Identifier: Apache-2.0 */
/* broker.h: asks a registration broker to publish a peer's ACME challenge as a TXT record (websocket.md 3.2).
 *
 * The broker authenticates the peer and dials it back before it responds, so the response can be slow. The API is used
 * like that of acme.h. */
#ifndef P2POS_AUTOTLS_BROKER_H
#define P2POS_AUTOTLS_BROKER_H

#include "proto/autotls/peer_auth.h"
#include "proto/autotls/https.h"
#include "proto/http/url.h"
#include "proto/multi/maddr.h"

#define BROKER_ADDRS_MAX        16   /* further addresses are omitted */
#define BROKER_COOKIE_BYTES_MAX 2048 /* total size of the broker's cookies; those that do not fit are dropped */

struct broker_opts {
	const char *url; /* such as https://registration.libp2p.direct */
	const struct key_pair *identity;
	struct rng *rng;
	const char *token; /* access token of a private broker, or "" */
	const char *value; /* the content of the TXT record */
	const struct maddr *addrs; /* addresses at which the broker can dial this peer */
	size_t addr_count;
};

enum broker_state { BROKER_REQUESTING, BROKER_DONE, BROKER_FAILED };

struct broker {
	struct broker_opts o; /* everything that it points to is borrowed */
	enum broker_state state;
	char url[URL_BYTES_MAX + 1], host[URL_HOST_SIZE + 8];
	struct peer_auth auth;
	struct buf cookies;
	char why[HTTPS_ERROR_SIZE];
	int64_t retry_after;
};

/* The state is BROKER_FAILED immediately if the URL is invalid. */
void broker_init(struct broker *b, const struct broker_opts *opts);
void broker_deinit(struct broker *b);

/* Builds the next request. `ret` must be initialized with HTTPS_REQUEST_INIT. */
void broker_build_request(struct broker *b, struct https_request *ret);
void broker_handle_response(struct broker *b, const struct https_response *response);

#endif
