/* SPDX-License-Identifier: Apache-2.0 */
/* host_names.h: the names of this machine, under which its metrics may be scraped.
 *
 * These are the host name with and without its domain, the full name that /etc/hosts lists beside it, and the host name
 * in the first search domain of /etc/resolv.conf. Only exact names from local files count: anyone can register
 * HOSTNAME.example.com and use it for DNS rebinding, and a name server's answer can be forged. */
#ifndef P2POS_DAEMON_HTTP_HOST_NAMES_H
#define P2POS_DAEMON_HTTP_HOST_NAMES_H

#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"

#define HOST_NAMES_MAX 8 /* further names are ignored */
#define HOST_NAME_SIZE 256

struct host_name_list {
	size_t count;
	char names[HOST_NAMES_MAX][HOST_NAME_SIZE];
};
/* Derives the names from the host name and the contents of the two files. */
void host_names_derive(const char *host_name, struct bytes hosts, struct bytes resolv_conf, struct host_name_list *ret);

struct host_names;

/* Reads the files, so it is only for the start of the daemon. */
struct host_names *host_names_new(struct loop *l);
/* Accepts NULL. */
void host_names_free(struct host_names *h);
/* Whether the Host header `host` is one of the names with the port of `at`. If it is not, the files are read again in
 * the background, so that a later request finds a name that has been added. */
bool host_names_match(struct host_names *h, const struct maddr_ip *at, struct bytes host);

#endif
