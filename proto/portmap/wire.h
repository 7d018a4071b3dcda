/* SPDX-License-Identifier: Apache-2.0 */
/* wire.h: the messages of PCP (RFC 6887, MAP only) and its predecessor NAT-PMP (RFC 6886). Both use UDP port 5351 of
 * the router, with one datagram per request or response. */
#ifndef P2POS_PORTMAP_WIRE_H
#define P2POS_PORTMAP_WIRE_H

#include "proto/base/buf.h"
#include "proto/multi/maddr.h"

#define PORTMAP_ROUTER_PORT 5351
#define PORTMAP_NONCE_BYTES 12
#define PORTMAP_BYTES_MAX   1100 /* the PCP maximum; a longer datagram is invalid */

enum portmap_protocol { PORTMAP_PCP, PORTMAP_NAT_PMP, PORTMAP_UPNP /* see daemon/io/upnp.h */ };
/* Returns "PCP", "NAT-PMP" or "UPnP". */
const char *portmap_protocol_name(enum portmap_protocol p);

/* A request to forward the router's port `outside` to our port `inside`. */
struct portmap_request {
	bool is_udp;
	uint16_t inside;                    /* our port */
	uint16_t outside;                   /* the preferred or current external port */
	uint32_t seconds;                   /* lifetime; 0 deletes the mapping */
	struct maddr_ip client;             /* our address; PCP compares it with the source address */
	uint8_t nonce[PORTMAP_NONCE_BYTES]; /* PCP: required to change the mapping later */
};
/* Encodes a mapping request. `out` must be empty. */
void portmap_put(struct buf *out, enum portmap_protocol p, const struct portmap_request *r);
/* Encodes a request for the external address, which is a separate request in NAT-PMP. */
void portmap_put_address(struct buf *out);

struct portmap_answer {
	enum portmap_protocol protocol;
	bool is_address;       /* a response to portmap_put_address(), with only `ip` */
	const char *refusal;   /* static reason; NULL on success */
	bool is_other_version; /* the router supports only the older protocol */
	bool is_udp;
	uint16_t inside, outside;
	uint32_t seconds;
	uint32_t epoch;        /* seconds since the router last lost its mappings */
	struct maddr_ip ip;    /* the external address; family 0 if not included */
	uint8_t nonce[PORTMAP_NONCE_BYTES];
};
/* Returns 0 or P2P_ERR_INVALID. */
int portmap_read(struct bytes in, struct portmap_answer *ret);

#endif
