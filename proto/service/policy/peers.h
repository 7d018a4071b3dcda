/* SPDX-License-Identifier: Apache-2.0 */
/* peers.h: queries on one candidate's view of the others. Used by the policy. Results point into the view. */
#ifndef P2POS_SERVICE_PEERS_H
#define P2POS_SERVICE_PEERS_H

#include "proto/service/policy/policy.h"

/* Why a standby comes after the others, whatever its priority. The worst comes last. */
enum peers_shortcoming { PEERS_COMPLETE, PEERS_HOOK_BEHIND, PEERS_LACKS_RESOURCES, PEERS_LAST_CHOICE };
enum peers_shortcoming peers_find_shortcoming(const struct policy_peer *c);

/* Orders by shortcoming, definition, priority, and then the time spent waiting. Every peer comes before NULL. */
bool peers_is_before(const struct policy_peer *a, const struct policy_peer *b);

/* Each returns NULL if there is no such peer. */
const struct policy_peer *peers_find_by_id(const struct policy_view *v, const char *id);
const struct policy_peer *peers_find_by_state(const struct policy_view *v, enum report_state state);
const struct policy_peer *peers_find_best_standby(const struct policy_view *v);
/* The best of the standbys that became ready after `since`. */
const struct policy_peer *peers_find_new_standby(const struct policy_view *v, mono_t since);
/* The winner of the election `token`, which may be `self`. Clears `is_complete` if a standby has not answered. */
const struct policy_peer *peers_find_best_rank(
	const struct policy_view *v, const struct policy_peer *self, uint64_t token, bool *is_complete);
/* The fencing token of the newest election that another candidate holds; 0 if there is none. */
uint64_t peers_find_election(const struct policy_view *v, bool includes_start);
/* A stop can take long. Returns `id` if that is still a standby, or else the best one. NULL for none, or an empty `id`.
 */
const char *peers_confirm_successor(const struct policy_view *v, const char *id);
/* Does another candidate have the lease? */
bool peers_have_holder(const struct policy_view *v);
bool peers_have_supervisor(const struct policy_view *v);
/* Has a candidate not seen the last order yet? */
bool peers_lack_order(const struct policy_view *v);

#endif
