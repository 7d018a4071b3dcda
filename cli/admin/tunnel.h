/* SPDX-License-Identifier: Apache-2.0 */
/* tunnel.h: lets the connections that p2posctl opens itself use the proxy of the local node. */
#ifndef P2POS_CLI_ADMIN_TUNNEL_H
#define P2POS_CLI_ADMIN_TUNNEL_H

#include "cli/cli.h"
#include "proto/proxy/settings.h"

struct tunnel_config {
	struct proxy_settings settings;
	struct proxy_credentials credentials; /* the caller wipes it */
};

/* Reads the proxy from the local node's configuration. There is none if this user cannot read such a file. Returns
 * NULL, or a static sentence if the file names a proxy that cannot be used; the caller must not connect then. */
const char *tunnel_load_config(const struct cli *c, struct tunnel_config *ret);

/* Asks the proxy at the non-blocking socket `fd` for a tunnel, until the time `until_ms` of cli_clock_ms(). Returns
 * NULL, or the failure as a static sentence. */
const char *tunnel_open(int fd, const struct tunnel_config *config, const struct proxy_target *to, int64_t until_ms);

#endif
