/* SPDX-License-Identifier: Apache-2.0 */
/* host.h: validates the Host header. This prevents DNS rebinding, in which a web page reaches the server through a
 * name that the attacker controls. */
#ifndef P2POS_DAEMON_HTTP_HOST_H
#define P2POS_DAEMON_HTTP_HOST_H

#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"
#include "proto/tls/web_cert.h"

/* Returns true if `host` is the listening address `at`, "localhost" for a loopback address, or any IP address for a
 * wildcard address. Other names are accepted only if they are in `cert`, which may be NULL. */
bool host_is_own(const struct maddr_ip *at, const struct web_cert *cert, struct bytes host);

/* True if `host` is `name`, in any letter case, followed by the port of `at`. An empty name matches nothing. */
bool host_is_named(const struct maddr_ip *at, const char *name, struct bytes host);

#endif
