/* SPDX-License-Identifier: Apache-2.0 */
/* endpoint.h: parses the addresses that people type, in commands and in the configuration.
 *
 * An endpoint is HOST or HOST:PORT. HOST is an IP address or a DNS name; an IPv6 address needs brackets before a port.
 * The address of a node is an endpoint or a multiaddr, optionally preceded by PEER_ID@.
 *
 * The parsers return NULL, or a static phrase that completes a sentence about the text ("has no valid port ..."). */
#ifndef P2POS_MULTI_ENDPOINT_H
#define P2POS_MULTI_ENDPOINT_H

#include "proto/multi/maddr.h"

#define ENDPOINT_PORT_DEFAULT 4100

struct endpoint {
	struct bytes name;  /* borrowed from the text; empty for an IP address */
	struct maddr_ip ip; /* for a name, only the port is set */
	bool has_port;
};

/* A multiaddr stands for itself. An endpoint stands for QUIC and then TCP, the order in which they are dialled. */
struct endpoint_addrs {
	struct maddr at[2];
	size_t count;
};

/* Checks the characters and lengths of a DNS name, which may end with a dot. */
bool endpoint_is_dns_name(struct bytes text);

/* Both accept port 0, with which a listener gets any free port. */
bool endpoint_parse_port(struct bytes text, uint16_t *ret);
const char *endpoint_parse(struct bytes text, struct endpoint *ret);

/* Converts an endpoint. `default_port` applies if it has no port. */
const char *endpoint_expand(const struct endpoint *e, uint16_t default_port, struct endpoint_addrs *ret);

/* Parses the address of a node. A peer ID is appended to each result. A name without a dot needs a port, because
 * a single word is more often a typing error or the name of a member. */
const char *endpoint_parse_node(struct bytes text, uint16_t default_port, struct endpoint_addrs *ret);

/* The same, for a caller that keeps one multiaddr. An endpoint then stands for TCP, which passes more networks. */
const char *endpoint_parse_single(struct bytes text, struct maddr *ret);

#endif
