/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_server.h: the AutoNAT server and its dial policy (nat-protocol.md).
 *
 * A server that dials any requested address could be abused for port scans and amplification attacks. Therefore:
 *
 *   - It dials only public IP addresses that are not its own, over a transport that it supports. It never dials
 *     private or loopback addresses or DNS names, even if the whole cluster is on such a network.
 *   - For an address at an IP other than the client's, the client must first send at least AUTONAT_DATA_MIN bytes,
 *     which is more than the dial sends. Version 1 has no such mechanism, so it never gets such an address dialled.
 *   - Requests are rate-limited per client and in total.
 *
 * The caller decides which peers may send requests. */
#ifndef P2POS_LIBP2P_AUTONAT_SERVER_H
#define P2POS_LIBP2P_AUTONAT_SERVER_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/libp2p/autonat.h"
#include "proto/libp2p/framed.h"

#define AUTONAT_WINDOW_MS         60000
#define AUTONAT_REQUESTS_MAX      60 /* per window, in total; further requests get AUTONAT_REJECTED */
#define AUTONAT_PEER_REQUESTS_MAX 12 /* the same limit for each client */
/* Minimum payload of each DATA message except the last. Smaller chunks could keep the stream open indefinitely, so they
 * cause P2P_ERR_PROTOCOL. */
#define AUTONAT_CHUNK_MIN 100

/* What this server can dial. */
struct autonat_capabilities {
	bool tcp, quic;
	bool ip4, ip6;               /* the server has a route for this family */
	const struct maddr_ip *own;  /* the server's addresses, never dialled on any port */
	size_t own_count;
};

/* Returns the index of the first address that may be dialled, or `count` if there is none. */
size_t autonat_choose(const struct maddr *addrs, size_t count, const struct autonat_capabilities *caps);
/* Returns whether `addr` has the IP address from which the client connected. */
bool autonat_is_client_ip(const struct maddr *addr, const struct maddr_ip *client);

/* The most recent requests of all clients. A zeroed struct is empty. */
struct autonat_limiter {
	struct autonat_request_record {
		struct peer_id by;
		mono_t at;
	} last[AUTONAT_REQUESTS_MAX];
	unsigned next;
};
/* Counts a request. Returns false if it exceeds a rate limit. */
bool autonat_limiter_admit(struct autonat_limiter *p, const struct peer_id *by, mono_t now);

/* The state of one version 2 request. */
struct autonat_server {
	struct framed in;
	struct maddr_ip client; /* the client's source address */
	enum autonat_serving {
		AUTONAT_AWAITING_REQUEST,
		AUTONAT_AWAITING_DATA, /* the client is sending dial data */
		AUTONAT_DIALING,   /* the caller dials `addr`, sends `nonce`, and calls autonat_server_end() */
		AUTONAT_ENDED,   /* the response is written; close the stream */
	} phase;
	struct maddr addr;
	uint32_t addr_index;     /* index of `addr` in the request */
	uint64_t nonce;
	uint64_t owed;      /* bytes of dial data still expected */
};

void autonat_server_init(struct autonat_server *s, const struct maddr_ip *client);
void autonat_server_deinit(struct autonat_server *s);

/* Handles input and appends responses to `out`. Check `phase` afterwards. `is_allowed` is the rate limiter's decision.
 * On an error, the caller resets the stream. */
int autonat_server_recv(struct autonat_server *s, struct bytes in, const struct autonat_capabilities *caps,
	bool is_allowed, struct rng *rng, struct buf *out);

/* Appends the response with the result of the dial. */
int autonat_server_end(struct autonat_server *s, enum autonat_dial result, struct buf *out);

#endif
