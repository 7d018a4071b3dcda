/* SPDX-License-Identifier: Apache-2.0 */
/* flowtables.h: extends the fence to the devices of the server's flowtables, whose packets skip the inet hooks.
 *
 * The netdev tables (ruleset.h) exist only on a server that has a flowtable, so no other server pays for their hooks.
 * They name no device that the flowtables do not name, because a saved ruleset fails to load if a device is missing.
 *
 * These functions may wait for the lock of the ruleset. A gap is a constant text that says why offloaded connections
 * can pass the fence. It is NULL if they cannot. */
#ifndef P2POS_SUPERVISOR_ADDRESS_FLOWTABLES_H
#define P2POS_SUPERVISOR_ADDRESS_FLOWTABLES_H

#include "cli/supervisor/resource/address/copies.h"

/* False if that cannot be read. */
bool flowtables_are_absent(struct mnl_socket *s);

/* Returns the gap that flowtables_cover() would leave, and changes nothing. */
const char *flowtables_find_gap(void);

/* Creates the netdev copies if they are needed, and attaches those that their owner may change to the current devices. Returns
 * the gap. */
const char *flowtables_cover(struct mnl_socket *s, struct copies *c);

#endif
