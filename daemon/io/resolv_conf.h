/* SPDX-License-Identifier: Apache-2.0 */
/* resolv_conf.h: the resolver settings of the C library, for the cases in which c-ares does not follow them. */
#ifndef P2POS_IO_RESOLV_CONF_H
#define P2POS_IO_RESOLV_CONF_H

#include <sys/stat.h>

#include "daemon/io/dns.h"

#define RESOLV_DOMAINS_MAX 6 /* the C library reports no more; only c-ares searches the others */

struct resolv_conf {
	char domains[RESOLV_DOMAINS_MAX][DNS_NAME_MAX + 1]; /* the search list, without trailing dots and the root */
	unsigned domain_count;
	int timeout_ms;   /* for one query to one server */
	struct stat file; /* zero if there is no resolv.conf */
};

/* Falls back to the defaults if the settings cannot be read. */
void resolv_conf_read(struct resolv_conf *ret);
/* Whether resolv.conf was edited, replaced, created or removed since `conf` was read. */
bool resolv_conf_has_changed(const struct resolv_conf *conf);

#endif
