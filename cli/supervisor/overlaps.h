/* SPDX-License-Identifier: Apache-2.0 */
/* overlaps.h: connects proto/service/network/exclusion.h with the addresses and the reporter of a supervisor. */
#ifndef P2POS_SUPERVISOR_OVERLAPS_H
#define P2POS_SUPERVISOR_OVERLAPS_H

#include "cli/supervisor/reporter.h"
#include "proto/service/network/exclusion.h"

/* The result needs exclusion_free(). */
struct exclusion *overlaps_new(const struct plan *plan, struct policy *policy);
/* Calls exclusion_step(), and returns its result. */
bool overlaps_step(struct exclusion *x, const struct plan *plan, struct reporter *reporter);

#endif
