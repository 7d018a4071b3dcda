/* SPDX-License-Identifier: Apache-2.0 */
/* mdns.h: peers on the same network segment, by multicast DNS: packets, and when to send them
 * (docs/p2pos.md section 5).
 *
 * Nothing in a packet is proven: an address out of one is a hint, and who is there shows in the
 * handshake. Questions are answered to the group only, never to an address, so nobody can have
 * answers sent to a third one. */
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
#define MDNS_PACKET_MAX     9000 /* a larger one is ignored */
#define MDNS_OWN_PACKET_MAX 1232 /* fits any link that has IPv6; addresses beyond are not told */
#define MDNS_RECORDS_MAX    64   /* of a packet; one with more is ignored */
#define MDNS_FOUND_MAX      64   /* addresses taken out of a packet; further ones are dropped */
#define MDNS_PEER_ADDRS_MAX 16   /* of one peer in it, likewise */
#define MDNS_TTL_SEC        120
#define MDNS_LABEL_BYTES    32   /* of our own name, which is new at each start and tells nothing */
#define MDNS_NOTE_PREFIX    "p2pos=" /* a text beside the addresses, for our own kind */
#define MDNS_NOTE_MAX       (255 - (sizeof(MDNS_NOTE_PREFIX) - 1))

/* ---- packets ---- */

struct mdns_found {
	struct peer_id peer;
	struct maddr addr; /* without /p2p; one that can be dialled on this segment */
	bool is_gone;      /* the peer says that it leaves */
};

struct mdns_packet {
	bool asks;         /* a question that our answer belongs to */
	size_t found_count;
	struct mdns_found found[MDNS_FOUND_MAX];
	struct bytes note; /* behind MDNS_NOTE_PREFIX; borrowed from the packet; BYTES_NONE: none */
};

/* `label`: our own name; NULL when we have none. What is about other services gives an empty result.
 * P2P_ERR_INVALID, P2P_ERR_TRUNCATED, P2P_ERR_TOO_LARGE: ignore the packet. */
int mdns_parse(struct bytes in, const char *label, struct mdns_packet *ret);

/* Who is there? */
int mdns_encode_query(struct buf *out);

struct mdns_self {
	const char *label;
	const struct peer_id *peer;
	const struct maddr *addrs; /* without /p2p */
	size_t addr_count;
	const char *note;          /* NULL: none; at most MDNS_NOTE_MAX bytes */
	const struct maddr_ip *host; /* also as the records of a host, without which go-libp2p passes over all that we say;
				      * NULL: without */
	uint32_t ttl_sec;          /* 0: we leave */
};
/* Our answer. P2P_ERR_NOT_FOUND when no address fits or there is none. */
int mdns_encode_response(struct buf *out, const struct mdns_self *self);

/* `to` has MDNS_LABEL_BYTES + 1 bytes. */
void mdns_new_label(struct rng *rng, char *to);

/* ---- when ----
 *
 * One of these for each interface and family. It asks at once, then after 1 s, 3 s, 9 s … up to 5 min,
 * and answers 20 to 120 ms after a question, at most once a second. */
struct mdns_schedule {
	mono_t ask_at, answer_at, answered; /* answer_at: MONO_NEVER when nobody asked */
	int64_t wait_ms;
};

void mdns_schedule_init(struct mdns_schedule *p, mono_t now);
/* Somebody asked. */
void mdns_schedule_response(struct mdns_schedule *p, struct rng *rng, mono_t now);
/* Is it time? True counts as done. */
bool mdns_take_due_query(struct mdns_schedule *p, struct rng *rng, mono_t now);
bool mdns_take_due_response(struct mdns_schedule *p, mono_t now);
mono_t mdns_schedule_deadline(const struct mdns_schedule *p);

#endif
