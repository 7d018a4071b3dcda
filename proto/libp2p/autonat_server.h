/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_server.h: the server of AutoNAT: what it dials for others, and what it does not (nat.md).
 *
 * A server that dials wherever it is told scans ports and floods others for whoever asks. So:
 *
 *   - only public IP addresses that are not the server's own, over a transport that it speaks: nothing private, no
 *     loopback, no names, also where the whole cluster lives on such a network;
 *   - an address at another IP than the one the asker comes from costs it AUTONAT_DATA_MIN bytes or more, which is
 *     more than the dial sends; version 1, which has no such rule, never gets one dialled;
 *   - so many a minute, of one asker and of all.
 *
 * Who may ask at all is the owner's business. */
#ifndef P2POS_LIBP2P_AUTONAT_SERVER_H
#define P2POS_LIBP2P_AUTONAT_SERVER_H

#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/libp2p/autonat.h"
#include "proto/libp2p/framed.h"

#define AUTONAT_WINDOW_MS       60000
#define AUTONAT_REQUESTS_MAX      60 /* questions in that time; the next is AUTONAT_REJECTED … */
#define AUTONAT_PEER_REQUESTS_MAX     12 /* …so it is for one asker, however many others ask */
#define AUTONAT_CHUNK_MIN     100 /* bytes in a message of data but for the last; smaller ones would hold the stream
                                   * open for as long as one likes: P2P_ERR_PROTOCOL */

/* What this server can dial. */
struct autonat_capabilities {
	bool tcp, quic;
	bool ip4, ip6;               /* has a way there */
	const struct maddr_ip *own;  /* never dialled; ports do not matter */
	size_t own_count;
};

/* The first of `addrs` that may be dialled; `count` when there is none. */
size_t autonat_choose(const struct maddr *addrs, size_t count, const struct autonat_capabilities *means);
/* Is the address at the IP that the asker comes from? */
bool autonat_is_client_ip(const struct maddr *addr, const struct maddr_ip *asker);

/* The last questions, of everybody. Zero is empty. */
struct autonat_limiter {
	struct autonat_request_record {
		struct peer_id by;
		mono_t at;
	} last[AUTONAT_REQUESTS_MAX];
	unsigned next;
};
/* Counts a question. False: it is one too many. */
bool autonat_limiter_admit(struct autonat_limiter *p, const struct peer_id *by, mono_t now);

/* One question of version 2. */
struct autonat_server {
	struct framed in;
	struct maddr_ip asker; /* where it comes from */
	enum autonat_serving {
		AUTONAT_AWAITING_REQUEST,
		AUTONAT_AWAITING_DATA, /* data are on their way */
		AUTONAT_DIALING,   /* the owner dials `addr`, tells `nonce` there, and calls autonat_server_end() */
		AUTONAT_ENDED,   /* all is said: end the stream */
	} phase;
	struct maddr addr;
	uint32_t place;     /* of it in the question */
	uint64_t nonce;
	uint64_t owed;      /* bytes of data still to come */
};

void autonat_server_init(struct autonat_server *s, const struct maddr_ip *asker);
void autonat_server_deinit(struct autonat_server *s);

/* What arrived; answers are appended to `out`. Look at `phase` afterwards. `is_allowed`: the pace permits it.
 * An error: reset the stream. */
int autonat_server_recv(struct autonat_server *s, struct bytes in, const struct autonat_capabilities *means, bool is_allowed,
	struct rng *rng, struct buf *out);

/* How the dial went. */
int autonat_server_end(struct autonat_server *s, enum autonat_dial result, struct buf *out);

#endif
