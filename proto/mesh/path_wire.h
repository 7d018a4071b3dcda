/* SPDX-License-Identifier: Apache-2.0 */
/* path_wire.h: the messages with which two members find and check their paths (p2pos.md, "Paths").
 *
 * An *offer* lists a node's addresses. It travels on the QUIC connection, and carries the key for the probes.
 * A *probe* is a UDP datagram to the QUIC port, outside the connection. Its answer has the same size. */
#ifndef P2POS_MESH_PATH_WIRE_H
#define P2POS_MESH_PATH_WIRE_H

#include "proto/base/buf.h"
#include "proto/base/jsonscan.h"
#include "proto/multi/maddr.h"

#define PATH_ADDRESSES_MAX 16 /* of one node; a longer offer is invalid */
#define PATH_KEY_BYTES     32
#define PATH_PROBE_BYTES   41
#define PATH_OFFER_LIMITS  {4096, 256, 256}

struct path_address {
	struct maddr_ip ip; /* with the QUIC port */
	uint8_t interface;  /* the same number for all addresses of one interface; below PATH_ADDRESSES_MAX */
	bool has_worked;    /* it has been part of a redundant connection */
	bool is_preferred;
};

struct path_offer {
	uint64_t session;            /* names the connection in probes to the sender; not 0 */
	uint64_t seq;                /* an offer replaces those with lower numbers */
	uint8_t key[PATH_KEY_BYTES]; /* authenticates probes to the sender */
	size_t count;
	struct path_address addresses[PATH_ADDRESSES_MAX];
};

/* Returns 0, or P2P_ERR_TOO_LARGE if `out` is full. */
int path_offer_print(struct buf *out, const struct path_offer *offer);
/* Returns 0, P2P_ERR_INVALID, or an error of message_load(). */
int path_offer_parse(struct bytes json, struct path_offer *ret);

enum path_probe_kind {
	PATH_PROBE_REQUEST,
	PATH_PROBE_URGENT, /* a request whose sender is missing acknowledgements; the receiver checks its paths too */
	PATH_PROBE_ANSWER,
};

struct path_probe {
	enum path_probe_kind kind;
	uint64_t session; /* from the receiver's offer */
	uint64_t stamp;   /* grows with each round of requests; an answer repeats it */
};

/* `key` is from the receiver's offer. */
void path_probe_seal(const struct path_probe *probe, const uint8_t key[PATH_KEY_BYTES], uint8_t to[PATH_PROBE_BYTES]);
/* Returns false if the datagram is not a probe. The result is untrusted until path_probe_is_authentic() agrees. */
bool path_probe_parse(struct bytes datagram, struct path_probe *ret);
bool path_probe_is_authentic(struct bytes datagram, const uint8_t key[PATH_KEY_BYTES]);

#endif
