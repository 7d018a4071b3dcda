/* SPDX-License-Identifier: Apache-2.0 */
/* portmap.h: asks the local router to forward our ports (features.md P-033).
 *
 * PCP is tried first, then NAT-PMP, then UPnP. If the router answers none of them, we back off. A granted mapping is
 * only a claim: the router may not forward the port, may be behind another NAT, or may lose the mapping. A mapped
 * address is therefore only a candidate for the reachability check (dialable.h). */
#ifndef P2POS_PORTMAP_PORTMAP_H
#define P2POS_PORTMAP_PORTMAP_H

#include "proto/base/clock.h"
#include "proto/portmap/wire.h"

#define PORTMAP_PORTS_MAX 8 /* further ports are not forwarded */
/* Requested lifetime. A mapping is renewed after half of the granted lifetime, which also detects a router that has
 * lost it. */
#define PORTMAP_SECONDS        1200
#define PORTMAP_SECONDS_MIN    120    /* a shorter lifetime counts as this one when scheduling the renewal */
#define PORTMAP_ADDRESS_MS 30000 /* NAT-PMP: an external address older than this is requested again before a renewal */
#define PORTMAP_SECRET_BYTES   32
#define PORTMAP_FIRST_MS       250    /* first response timeout; doubles with each retry */
#define PORTMAP_TRIES          5      /* nearly eight seconds in total */
#define PORTMAP_BACKOFF_MS     60000  /* delay after no response, as the router may be starting; doubles each time */
#define PORTMAP_BACKOFF_MS_MAX 900000 /* upper limit of that delay, and the delay after a refusal */

struct portmap_port {
	bool is_udp;
	uint16_t inside;
	struct maddr_ip outside; /* the granted mapping; family 0 if there is none */
	const char *refusal;     /* static reason, or NULL */
	mono_t until;            /* expiry of the mapping */
	unsigned tries;          /* unanswered requests */
	mono_t next;             /* time of the next request or renewal */
};

struct portmap {
	uint8_t secret[PORTMAP_SECRET_BYTES];
	struct maddr_ip router, client; /* family 0 if there is no router */
	enum portmap_protocol protocol;
	bool has_answered;   /* the router supports `protocol` */
	bool is_silent;      /* the router answered none of the protocols */
	unsigned silences;   /* consecutive rounds without a response */
	struct maddr_ip ip;  /* the router's external address, from NAT-PMP */
	mono_t ip_at;        /* when the router reported it */
	uint32_t epoch;
	mono_t epoch_at;
	struct portmap_port ports[PORTMAP_PORTS_MAX];
	size_t count;
};

/* PCP nonces are derived from `secret`, which must be the same after a restart: a router lets only the original nonce
 * renew or delete a mapping (RFC 6887, 11.3). */
void portmap_init(struct portmap *p, const uint8_t secret[PORTMAP_SECRET_BYTES]);

/* Sets the router and our address on its network. A change discards all mappings and starts again. */
void portmap_set_router(struct portmap *p, const struct maddr_ip *router, const struct maddr_ip *client, mono_t now);
/* Replaces the set of ports to forward. Ports that remain keep their state. */
void portmap_set_ports(struct portmap *p, const struct portmap_port *ports, size_t count, mono_t now);
/* Requests every mapping that was ever granted again, because the router may have restarted or changed its address. */
void portmap_renew(struct portmap *p, mono_t now);

/* Replaces the contents of `out` with the next datagram for the router. Returns false if none is due. */
bool portmap_send(struct portmap *p, struct buf *out, mono_t now);
/* Handles a datagram from the router. Returns true if a port's mapping or refusal has changed. */
bool portmap_recv(struct portmap *p, struct bytes in, mono_t now);
/* Handles an ICMP port unreachable error from the router by switching to UPnP. Anyone can forge that error, but it only
 * makes the fallback happen sooner. */
void portmap_on_port_unreachable(struct portmap *p, mono_t now);
mono_t portmap_deadline(const struct portmap *p);

/* The caller performs UPnP requests, because they need a library and are slow. */
struct portmap_upnp_port {
	bool is_udp;
	uint16_t inside, outside;
	const char *refusal; /* static reason, or NULL */
};
/* Returns the number of ports to request over UPnP now. Unless it is 0, the caller must later call
 * portmap_finish_upnp(). */
size_t portmap_begin_upnp(struct portmap *p, struct portmap_upnp_port ret[PORTMAP_PORTS_MAX], mono_t now);
/* Handles the UPnP result, and returns true if a mapping or refusal has changed. `ip` is the router's external address,
 * or has family 0 if no UPnP router responded. */
bool portmap_finish_upnp(
	struct portmap *p, const struct maddr_ip *ip, const struct portmap_upnp_port *ports, size_t count, mono_t now);

/* Returns the external address of the mapping, or MADDR_NONE if there is none. */
struct maddr portmap_addr(const struct portmap_port *port);
/* Returns a static reason why the port is not reachable through the router. Returns NULL if the mapping looks usable or
 * the router has not responded yet. */
const char *portmap_get_problem(const struct portmap_port *port);

/* Writes the datagram that deletes the mapping of port `i`. Returns false if there is no mapping, or if UPnP is in
 * use. */
bool portmap_put_delete(const struct portmap *p, size_t i, struct buf *out);

#endif
