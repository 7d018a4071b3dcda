/* SPDX-License-Identifier: Apache-2.0 */
/* host.h: is a Host field one of our own names? A page that reaches us under another one has tricked a browser (DNS
 * rebinding). */
#ifndef P2POS_DAEMON_HTTP_HOST_H
#define P2POS_DAEMON_HTTP_HOST_H

#include "proto/base/bytes.h"
#include "proto/multi/maddr.h"
#include "proto/tls/web_cert.h"

/* The address that a server listens on, or localhost for a loopback one; any address where it listens on all of them.
 * With a certificate (may be NULL) also its names; else never a name. */
bool host_is_own(const struct maddr_ip *at, const struct web_cert *cert, struct bytes host);

/* True if `host` is `name`, in any letter case, followed by the port of `at`. An empty name matches nothing. */
bool host_is_named(const struct maddr_ip *at, const char *name, struct bytes host);

#endif
