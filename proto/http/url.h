/* SPDX-License-Identifier: Apache-2.0 */
/* url.h: parses URLs of the form https://HOST[:PORT][/PATH[?QUERY]].
 *
 * HOST is a name, an IPv4 address, or an IPv6 address in brackets. Other schemes, user information, fragments, white
 * space and control characters are rejected. */
#ifndef P2POS_HTTP_URL_H
#define P2POS_HTTP_URL_H

#include "proto/base/bytes.h"

#define URL_BYTES_MAX 2048
#define URL_HOST_SIZE 254

struct url {
	char host[URL_HOST_SIZE]; /* without brackets */
	uint8_t family;           /* 4 or 6 if the host is an IP address, otherwise 0 */
	uint8_t ip[16];
	uint16_t port;
	struct bytes authority; /* HOST[:PORT] as written; borrowed */
	struct bytes target;    /* path and query; borrowed, and never empty */
};

/* Returns 0, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. */
int url_parse(struct bytes text, struct url *ret);

#endif
