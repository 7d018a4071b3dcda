/* SPDX-License-Identifier: Apache-2.0 */
/* publish_sim.h: member.publish without force, and member.confirm on a node of lease_sim.h. It collects the facts as
 * the daemon does, and leaves the decisions to proto/. */
#ifndef P2POS_TESTS_LIB_PUBLISH_SIM_H
#define P2POS_TESTS_LIB_PUBLISH_SIM_H

#include "tests/lib/change_sim.h"

/* Returns the static reason for a refusal, or NULL if `p` has started. `next` is borrowed until the change is done. */
const char *sim_call_publish(struct lease_sim *s, unsigned node, struct sim_publisher *p, const struct snapshot *next);
/* The node must have a snapshot. */
void sim_call_confirm(struct lease_sim *s, unsigned node, struct sim_publisher *p);

#endif
