/* SPDX-License-Identifier: Apache-2.0 */
/* departure.h: collects the node's view of relays and leases for the checks of proto/membership/departure.h. */
#ifndef P2POS_CONTROL_DEPARTURE_H
#define P2POS_CONTROL_DEPARTURE_H

#include <jansson.h>

#include "daemon/control/face.h"

#define DEPARTURE_LEASES_NAMED 4 /* in the warning of a plan; further leases are only counted */

/* Counts the online members that would be cut off from the rest if this node and all drained members stopped. */
size_t departure_cut_off_by_restart(const struct control_node *n);

/* Counts them for the case that the membership becomes `sorted`, which is in the order of peer_id_cmp(). */
size_t departure_cut_off_by_change(const struct control_node *n, const struct peer_id *sorted, size_t count);

/* Appends a `removes_lease_holder` warning if a member that is missing from `peers` holds a lease. */
void departure_warn_of_holders(const struct control_node *n, const struct peer_id *peers, size_t count,
	json_t *warnings);

#endif
