/* SPDX-License-Identifier: Apache-2.0 */
/* clocks.h: whether this node's wall clock may be wrong. proto/liveness/clock_trust.h says how to use the answer. */
#ifndef P2POS_CLUSTER_CLOCKS_H
#define P2POS_CLUSTER_CLOCKS_H

#include "proto/liveness/clock_trust.h"

struct core;

struct clock_range core_assess_clock(const struct core *c, wall_t wall, mono_t now);
/* Returns the time to store for the next start, which passes it to core_load_clock() before core_load(). */
wall_t core_get_clock_reference(const struct core *c, wall_t wall, mono_t now);
void core_load_clock(struct core *c, wall_t stored, mono_t now);
/* Returns the later of `latest` and the members' median, as Unix time, or 0 if none of their clocks is known. Even
 * a node that has booted with the time of its shutdown therefore takes no correct date for one in the future. */
int64_t core_get_cluster_ms(const struct core *c, wall_t wall, mono_t now);

#endif
