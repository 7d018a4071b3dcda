/* SPDX-License-Identifier: Apache-2.0 */
/* host.h: the addresses of the host of a network check.
 *
 * getaddrinfo() blocks, so it runs in a child process. Its answer is used until a newer one arrives, so an outage of
 * the name server does not fail a check that has already worked. */
#ifndef P2POS_SUPERVISOR_CHECK_HOST_H
#define P2POS_SUPERVISOR_CHECK_HOST_H

#include <netinet/in.h>

#include "cli/process/child.h"
#include "cli/supervisor/resource/resource.h"
#include "proto/http/url.h"

#define CHECK_HOST_ADDRESSES_MAX 8 /* further ones are ignored */

union check_address {
	struct sockaddr any;
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
};

/* Returns the length of the result, or 0 if `ip` is no IP address. */
socklen_t check_address_parse(const char *ip, uint16_t port, union check_address *ret);

struct check_host {
	char name[URL_HOST_SIZE];
	uint16_t port;
	union check_address addresses[CHECK_HOST_ADDRESSES_MAX];
	unsigned count;
	bool is_fixed; /* an IP address or localhost */
	int64_t looked_up_at;
	struct child lookup;
};

void check_host_init(struct check_host *h, const struct url *u);
/* Starts a lookup if one is due, which is sooner after a failed check. */
void check_host_refresh(struct check_host *h, bool has_failed, int64_t timeout_ms);
/* Takes the result of a lookup that has finished. */
void check_host_step(struct check_host *h);

#endif
