/* SPDX-License-Identifier: Apache-2.0 */
/* facts.h: what a client collects to check or drain a node whose daemon has no node.check.
 * README.md has the rules of all decoders. The results borrow from the reply. */
#ifndef P2POS_VIEW_FACTS_H
#define P2POS_VIEW_FACTS_H

#include "proto/view/reader.h"

/* From the reply to rpc.list. */
int view_decode_method(const json_t *reply, const char *name, bool *ret_is_found, struct view_error *ret_error);
/* From the reply to member.list: the members that a restart of this node cuts off. The earliest releases give 0. */
size_t view_read_cut_off(const json_t *reply);
/* The entries of lease.list, for view_decode_lease(). */
int view_decode_lease_list(const json_t *reply, const json_t **ret, struct view_error *ret_error);
/* Of such an entry; may be NULL. */
const char *view_read_holder_name(const json_t *lease);

/* An entry of status.nodes. */
struct view_timeline {
	const json_t *events; /* may be NULL */
	bool is_remote;
	double clock_ahead_ms, clock_within_ms;
};

/* Returns false beyond the last entry. */
bool view_find_timeline(const json_t *reply, size_t i, struct view_timeline *ret);

#endif
