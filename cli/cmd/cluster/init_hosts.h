/* SPDX-License-Identifier: Apache-2.0 */
/* init_hosts.h: `init --hosts` generates a whole cluster, without a daemon. It writes these files below --out:
 *
 *   servers/NAME.tar.gz   the key, configuration and first snapshot of one server, for `node restore`
 *   admin/                system.key, admin.key and admin.proof, which no server needs
 *   cluster.json          the names, addresses and peer IDs; it contains no secret
 *
 * The directory is filled under a temporary name and then renamed, which fails if the target has any content. It is
 * therefore complete or absent, and no key is ever replaced. A later or concurrent run only compares its list with
 * cluster.json, so the secret files may be moved away. */
#ifndef P2POS_CLI_CMD_INIT_HOSTS_H
#define P2POS_CLI_CMD_INIT_HOSTS_H

#include "cli/cli.h"

/* The caller has validated --cluster and --admin-ttl. Returns the exit code. */
int init_hosts(struct cli *c);

#endif
