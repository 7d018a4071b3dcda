/* SPDX-License-Identifier: Apache-2.0 */
/* broker.h: tells a registration broker what the TXT record of a peer shall say (websocket.md 3.2).
 *
 * The broker wants to know which peer asks, and dials it before it answers, so the answer takes as long as that
 * does. Used like acme.h, with two states. */
#ifndef P2POS_AUTOTLS_BROKER_H
#define P2POS_AUTOTLS_BROKER_H

#include "proto/autotls/peer_auth.h"
#include "proto/autotls/https.h"
#include "proto/http/url.h"
#include "proto/multi/maddr.h"

#define BROKER_ADDRS_MAX        16   /* further ones are not told */
#define BROKER_COOKIE_BYTES_MAX 2048 /* by which it finds the machine that knows us; larger ones are left out */

struct broker_opts {
	const char *url; /* of the broker: https://registration.libp2p.direct */
	const struct key_pair *identity;
	struct rng *rng;
	const char *token; /* of a private broker; "" = none */
	const char *value; /* what the record shall say */
	const struct maddr *addrs; /* where the broker finds this peer */
	size_t addr_count;
};

enum broker_state { BROKER_REQUESTING, BROKER_DONE, BROKER_FAILED };

struct broker {
	struct broker_opts o; /* borrowed, with all that it points to */
	enum broker_state state;
	char url[URL_BYTES_MAX + 1], host[URL_HOST_SIZE + 8];
	struct peer_auth auth;
	struct buf cookies;
	char why[HTTPS_ERROR_SIZE];
	int64_t retry_after;
};

/* BROKER_FAILED at once when the URL is none. */
void broker_init(struct broker *b, const struct broker_opts *opts);
void broker_deinit(struct broker *b);

/* What is to be asked now; `ret` is as HTTPS_REQUEST_INIT. */
void broker_build_request(struct broker *b, struct https_request *ret);
void broker_handle_response(struct broker *b, const struct https_response *answer);

#endif
