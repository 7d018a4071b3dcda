/* SPDX-License-Identifier: Apache-2.0 */
/* departure.h: collects the node's view of relays for the checks of proto/membership/departure.h. */
#ifndef P2POS_CONTROL_DEPARTURE_H
#define P2POS_CONTROL_DEPARTURE_H

#include "daemon/control/face.h"

/* Counts the online voters that would be cut off from the rest if this node and all drained members stopped. */
size_t departure_cut_off_by_restart(const struct control_node *n);

/* Counts them for the case that the membership becomes `after`. */
size_t departure_cut_off_by_change(const struct control_node *n, const struct member_list *after);

#endif
