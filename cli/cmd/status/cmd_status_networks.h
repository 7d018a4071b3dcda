/* SPDX-License-Identifier: Apache-2.0 */
/* cmd_status_networks.h: the lines of `status` about redundant networks. */
#ifndef P2POS_CLI_STATUS_NETWORKS_H
#define P2POS_CLI_STATUS_NETWORKS_H

#include "cli/cmd.h"

/* Prints one line per network, with the state of its path to each member. Prints nothing if there are no paths. */
void status_print_networks(struct cli *c, const json_t *members);

#endif
