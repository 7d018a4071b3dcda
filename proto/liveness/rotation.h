/* SPDX-License-Identifier: Apache-2.0 */
/* rotation.h: the round-robin order of probes, which all nodes derive from the wall clock.
 *
 * The connected members form a ring. In each turn, every node addresses the member that is the same number of positions
 * after it. Each member is therefore probed by exactly one other per turn, whatever the size of the cluster. Random
 * choices would leave a third of the members unprobed in any turn. If clocks or rings differ, each node still probes all
 * of its ring in order. */
#ifndef P2POS_LIVENESS_ROTATION_H
#define P2POS_LIVENESS_ROTATION_H

#include <stddef.h>

#include "proto/base/clock.h"

struct rotation {
	size_t self, members; /* this node's position, and the length of the ring */
	unsigned turns_per_second;
};

/* The position of one of `count` members for the turn that is running at `wall`. They are spread evenly over the other
 * members, and differ if there are at least `count` of those. There must be two or more members. */
size_t rotation_target(const struct rotation *r, size_t nth, size_t count, wall_t wall);

/* The time until this node acts in the next turn. The nodes divide each turn evenly between them. */
int64_t rotation_delay_ns(const struct rotation *r, wall_t wall);

#endif
