/* SPDX-License-Identifier: Apache-2.0 */
/* timeline_filter.h: decides whether an event is about a node or a service, for the store and for merged timelines. */
#ifndef P2POS_DIAGNOSE_TIMELINE_FILTER_H
#define P2POS_DIAGNOSE_TIMELINE_FILTER_H

#include "proto/p2pos/history.h"

bool timeline_filter_is_set(const struct history_filter *f);

/* `what` and `reason` are those of a presence event, and empty for the other kinds. `peer` is the member concerned,
 * the issuer of a snapshot, or the node whose state has changed. */
bool timeline_filter_passes(const struct history_filter *f, const char *what, const char *peer, const char *reason);

#endif
