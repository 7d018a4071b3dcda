/* SPDX-License-Identifier: Apache-2.0 */
/* portmap.h: has the router before this machine forward our ports (features.md P-033).
 *
 * PCP is tried first, then NAT-PMP, then UPnP; a router that answers none is left alone for a while. What a router promises is a
 * claim: it may forward to nowhere, be behind another router itself, or forget. So an address from here is only worth
 * asking others about (dialable.h); who has reached us there is the proof. */
#ifndef P2POS_PORTMAP_PORTMAP_H
#define P2POS_PORTMAP_PORTMAP_H

#include "proto/base/clock.h"
#include "proto/portmap/wire.h"

#define PORTMAP_PORTS_MAX  8       /* further ones are not forwarded */
#define PORTMAP_SECONDS    1200    /* asked for; renewed at half of what the router gives, which also tells one that forgot */
#define PORTMAP_SECONDS_MIN 120    /* a router that gives less is asked no oftener than that */
#define PORTMAP_ADDRESS_MS 30000   /* NAT-PMP: an external address older than this is requested again before a renewal */
#define PORTMAP_SECRET_BYTES 32
#define PORTMAP_FIRST_MS   250     /* for an answer; then twice as long, and so on … */
#define PORTMAP_TRIES      5       /* …nearly eight seconds in all */
#define PORTMAP_BACKOFF_MS   60000   /* a router that does not answer may be starting: asked again after that, twice as long … */
#define PORTMAP_BACKOFF_MS_MAX    900000  /* …each time, up to this; at once after so long where it refuses */

struct portmap_port {
	bool is_udp;
	uint16_t inside;
	struct maddr_ip outside; /* what the router promises; family 0: nothing */
	const char *refusal;     /* static; NULL: none */
	mono_t until;            /* the promise holds */
	unsigned tries;          /* unanswered */
	mono_t next;             /* to be asked for, again or anew */
};

struct portmap {
	uint8_t secret[PORTMAP_SECRET_BYTES];
	struct maddr_ip router, client; /* family 0: there is none */
	enum portmap_protocol protocol;
	bool has_answered;   /* the router speaks it */
	bool is_silent;      /* it speaks none */
	unsigned silences;   /* in a row */
	struct maddr_ip ip;  /* of the router outside, by NAT-PMP */
	mono_t ip_at;        /* when the router reported it */
	uint32_t epoch;
	mono_t epoch_at;
	struct portmap_port ports[PORTMAP_PORTS_MAX];
	size_t count;
};

/* PCP nonces are derived from `secret`, which must be the same after a restart: a router lets only the original nonce
 * renew or delete a mapping (RFC 6887, 11.3). */
void portmap_init(struct portmap *p, const uint8_t secret[PORTMAP_SECRET_BYTES]);

/* Whom to ask, and who we are to it; another router begins anew. */
void portmap_set_router(struct portmap *p, const struct maddr_ip *router, const struct maddr_ip *client, mono_t now);
/* These ports are to be forwarded; of those that stay everything stays known. */
void portmap_set_ports(struct portmap *p, const struct portmap_port *ports, size_t count, mono_t now);

/* The next datagram for the router into `out`, which is emptied; false: none for now. */
bool portmap_send(struct portmap *p, struct buf *out, mono_t now);
/* What came from the router. True when something else holds for a port. */
bool portmap_recv(struct portmap *p, struct bytes in, mono_t now);
/* Its machine says that nothing listens there: there is UPnP left. Anybody can forge that, and hastens no more than that. */
void portmap_on_port_unreachable(struct portmap *p, mono_t now);
mono_t portmap_deadline(const struct portmap *p);

/* UPnP, which takes a library and its time, is carried out by the owner. */
struct portmap_upnp_port {
	bool is_udp;
	uint16_t inside, outside;
	const char *refusal; /* static; NULL: none */
};
/* The ports that it has to be asked for now; 0: none. portmap_finish_upnp() has to follow. */
size_t portmap_begin_upnp(struct portmap *p, struct portmap_upnp_port ret[PORTMAP_PORTS_MAX], mono_t now);
/* What came of it, as portmap_recv(). `ip` is the router's outside; family 0: nobody speaks it. */
bool portmap_finish_upnp(struct portmap *p, const struct maddr_ip *ip, const struct portmap_upnp_port *ports, size_t count, mono_t now);

/* Where others come to that port if the router keeps its word; MADDR_NONE: it gives none. */
struct maddr portmap_addr(const struct portmap_port *port);
/* Why nobody comes in there from outside; static. NULL: the router says that they do, or has not answered yet. */
const char *portmap_get_problem(const struct portmap_port *port);

/* The datagram that gives up port `i`; false when the router promises nothing for it, or by UPnP. */
bool portmap_put_delete(const struct portmap *p, size_t i, struct buf *out);

#endif
