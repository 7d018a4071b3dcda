/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/change_check.h"

#include <assert.h>
#include <stdlib.h>

bool change_is_present(const struct change_node *node)
{
	int64_t valid_sec = node->is_connected_elsewhere ? CHANGE_JOIN_REPORT_SEC : CHANGE_JOIN_GAP_SEC;

	if (node->is_member)
		return node->is_online;
	return node->is_connected || (node->has_join_request && node->join_request_age_sec <= valid_sec);
}

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

static bool is_listed(const struct change_facts *f, const struct peer_id *peer)
{
	return f->peer_count && bsearch(peer, f->peers, f->peer_count, sizeof(*f->peers), compare_ids);
}

static void check_first_snapshot(const struct change_facts *f, struct change_effect *e)
{
	for (size_t i = 0; i < f->known_count; i++) {
		if (is_listed(f, &f->known[i]))
			continue;
		if (e->omitted_count == 0)
			e->first_omitted = f->known[i];
		e->omitted_count++;
	}
	e->is_isolated = e->outcome == CHANGE_QUORUM && f->known_count == 0 && f->has_seeds;
	e->replaces_cluster = f->is_guest;
}

struct change_effect change_predict_effect(const struct change_facts *f)
{
	struct change_effect e = {.members = f->entry_count, .quorum = f->quorum};
	bool has_self = is_listed(f, &f->self), has_quorum = f->quorum.is_kept;

	assert(f->peer_count <= f->entry_count);
	e.outcome = !has_self ? CHANGE_NOT_MEMBER : has_quorum ? CHANGE_QUORUM : CHANGE_NO_QUORUM;
	e.tolerates_no_failure = e.outcome == CHANGE_QUORUM && !f->quorum.has_spare;
	if (f->skew_ms > CHANGE_SKEW_MAX_MS || f->skew_ms < -CHANGE_SKEW_MAX_MS)
		e.skew_ms = f->skew_ms;
	if (!f->current) {
		check_first_snapshot(f, &e);
		return e;
	}
	e.removes_self = !has_self && snapshot_has_member(f->current, &f->self);
	e.removes_issuer = snapshot_has_member(f->current, &f->current->issuer) && !is_listed(f, &f->current->issuer);
	e.loses_quorum = !has_quorum;
	return e;
}

enum change_lockout change_find_lockout(const struct change_effect *e)
{
	if (e->removes_self)
		return CHANGE_LOCKOUT_SELF;
	if (e->removes_issuer)
		return CHANGE_LOCKOUT_ISSUER;
	if (e->loses_quorum)
		return CHANGE_LOCKOUT_QUORUM;
	if (e->omitted_count > 0 || e->is_isolated || e->replaces_cluster)
		return CHANGE_LOCKOUT_OTHERS;
	return CHANGE_LOCKOUT_NONE;
}
