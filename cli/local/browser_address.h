/* SPDX-License-Identifier: Apache-2.0 */
/* browser_address.h: the secure WebSocket addresses that a node will have, derived from its files before it runs. */
#ifndef P2POS_CLI_LOCAL_BROWSER_ADDRESS_H
#define P2POS_CLI_LOCAL_BROWSER_ADDRESS_H

#include "cli/local/node_paths.h"

/* Appends them to `addresses`, the result of place_reachable(), unless that has one already or the node has no
 * certificate. Prints a note if a configured certificate yields no address. */
void browser_address_append(const struct cli *c, const struct place *p, const struct peer_id *peer, json_t *addresses);

#endif
