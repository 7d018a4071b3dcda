/* SPDX-License-Identifier: Apache-2.0 */
/* mdns.h: discovers peers on the local network with multicast DNS. It contains the packet codec and the send schedule
 * (docs/internals/p2pos.md section 5).
 *
 * Packets are not authenticated. An address is only a hint, and the handshake verifies the peer. Responses go only to
 * the multicast group, so an attacker cannot reflect them to a third party. */
#ifndef P2POS_LIBP2P_MDNS_H
#define P2POS_LIBP2P_MDNS_H

#include "proto/base/buf.h"
#include "proto/base/clock.h"
#include "proto/base/rng.h"
#include "proto/multi/maddr.h"

#define MDNS_PORT           5353
#define MDNS_GROUP_4        "224.0.0.251"
#define MDNS_GROUP_6        "ff02::fb"
#define MDNS_HOPS           255
#define MDNS_PACKET_MAX     9000 /* a larger packet is ignored */
#define MDNS_OWN_PACKET_MAX 1232 /* fits on any IPv6 link; further addresses are omitted */
#define MDNS_RECORDS_MAX    64   /* a packet with more records is ignored */
#define MDNS_FOUND_MAX      64   /* addresses per packet; further ones are dropped */
#define MDNS_PEER_ADDRS_MAX 16   /* addresses per peer in a packet; further ones are dropped */
#define MDNS_TTL_SEC        120
#define MDNS_LABEL_BYTES    32   /* our instance name: random at each start, so it reveals nothing */
#define MDNS_NOTE_PREFIX    "p2pos=" /* an extra TXT string for other p2pos nodes */
#define MDNS_NOTE_MAX       (255 - (sizeof(MDNS_NOTE_PREFIX) - 1))

/* ---- packets ---- */

struct mdns_found {
	struct peer_id peer;
	struct maddr addr; /* without /p2p; dialable on this network */
	bool is_gone;      /* the peer announces that it is leaving */
};

struct mdns_packet {
	bool asks;         /* it is a query that we should answer */
	size_t found_count;
	struct mdns_found found[MDNS_FOUND_MAX];
	struct bytes note; /* the text after MDNS_NOTE_PREFIX, borrowed from the packet; or BYTES_NONE */
};

/* Parses a packet. `label` is our instance name, or NULL. A packet about other services gives an empty result. On
 * P2P_ERR_INVALID, P2P_ERR_TRUNCATED or P2P_ERR_TOO_LARGE, ignore the packet. */
int mdns_parse(struct bytes in, const char *label, struct mdns_packet *ret);

/* Appends the query for libp2p peers. */
int mdns_encode_query(struct buf *out);

struct mdns_self {
	const char *label;
	const struct peer_id *peer;
	const struct maddr *addrs; /* without /p2p */
	size_t addr_count;
	const char *note;          /* at most MDNS_NOTE_MAX bytes; may be NULL */
	/* Adds SRV and address records, without which go-libp2p ignores the response; may be NULL. */
	const struct maddr_ip *host;
	uint32_t ttl_sec;          /* 0 announces that we are leaving */
};
/* Appends our response. Returns P2P_ERR_NOT_FOUND if there is no usable address or none fits. */
int mdns_encode_response(struct buf *out, const struct mdns_self *self);

/* Generates a random instance name. `to` has MDNS_LABEL_BYTES + 1 bytes. */
void mdns_new_label(struct rng *rng, char *to);

/* ---- schedule ----
 *
 * There is one schedule per interface and address family. It sends a query immediately, and then at intervals of 1 s, 3
 * s, 9 s and so on, up to 5 min. It responds 20 to 120 ms after a query, at most once per second. */
struct mdns_schedule {
	mono_t ask_at, answer_at, answered; /* answer_at is MONO_NEVER if no response is pending */
	int64_t wait_ms;
};

void mdns_schedule_init(struct mdns_schedule *p, mono_t now);
/* Schedules a response because a query has arrived. */
void mdns_schedule_response(struct mdns_schedule *p, struct rng *rng, mono_t now);
/* These return whether a query or response is due. If so, it counts as sent. */
bool mdns_take_due_query(struct mdns_schedule *p, struct rng *rng, mono_t now);
bool mdns_take_due_response(struct mdns_schedule *p, mono_t now);
mono_t mdns_schedule_deadline(const struct mdns_schedule *p);

#endif
