/* SPDX-License-Identifier: Apache-2.0 */
/* suspend.h: keeps a restored node from voting in a voter set that the cluster may have replaced. */
#ifndef P2POS_LEASE_SUSPEND_H
#define P2POS_LEASE_SUSPEND_H

#include "proto/lease/leases.h"

/* A suspended node has lost its voter state (L-10), and recovers it only afterwards. Returns whether the call has
 * changed anything. */
bool leases_suspend(struct leases *l, bool is_suspended, wall_t wall, mono_t now);

#endif
