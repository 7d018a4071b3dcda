/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/policy/peers.h"

#include <string.h>

enum peers_shortcoming peers_find_shortcoming(const struct policy_peer *c)
{
	if (c->is_last_choice)
		return PEERS_LAST_CHOICE;
	if (c->lacks_resources)
		return PEERS_LACKS_RESOURCES;
	return c->is_hook_behind ? PEERS_HOOK_BEHIND : PEERS_COMPLETE;
}

bool peers_is_before(const struct policy_peer *a, const struct policy_peer *b)
{
	if (!b)
		return true;
	if (peers_find_shortcoming(a) != peers_find_shortcoming(b))
		return peers_find_shortcoming(a) < peers_find_shortcoming(b);
	if (a->has_other_definition != b->has_other_definition)
		return b->has_other_definition;
	if (a->priority != b->priority)
		return a->priority > b->priority;
	return mono_before(a->ready_since, b->ready_since);
}

const struct policy_peer *peers_find_by_id(const struct policy_view *v, const char *id)
{
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (strcmp(c->id, id) == 0)
			return c;
	return NULL;
}

const struct policy_peer *peers_find_by_state(const struct policy_view *v, enum report_state state)
{
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (c->state == state)
			return c;
	return NULL;
}

const struct policy_peer *peers_find_new_standby(const struct policy_view *v, mono_t since)
{
	const struct policy_peer *best = NULL;

	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (c->state == REPORT_STANDBY && mono_before(since, c->ready_since) && peers_is_before(c, best))
			best = c;
	return best;
}

const struct policy_peer *peers_find_best_standby(const struct policy_view *v)
{
	return peers_find_new_standby(v, (mono_t){INT64_MIN});
}

const struct policy_peer *peers_find_best_rank(
	const struct policy_view *v, const struct policy_peer *self, uint64_t token, bool *is_complete)
{
	const struct policy_peer *best = self;

	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++) {
		if (c->state != REPORT_STANDBY)
			continue;
		if (c->rank_token != token)
			*is_complete = false;
		else if (c->rank != best->rank ? c->rank > best->rank : peers_is_before(c, best))
			best = c;
	}
	return best;
}

uint64_t peers_find_election(const struct policy_view *v, bool includes_start)
{
	uint64_t token = 0;

	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if ((c->state == REPORT_ELECTING || (includes_start && c->state == REPORT_STARTING)) &&
			c->token > token)
			token = c->token;
	return token;
}

const char *peers_confirm_successor(const struct policy_view *v, const char *id)
{
	const struct policy_peer *c = peers_find_by_id(v, id);

	if (!id[0])
		return NULL;
	if (!c || c->state != REPORT_STANDBY)
		c = peers_find_best_standby(v);
	return c ? c->id : NULL;
}

bool peers_have_holder(const struct policy_view *v)
{
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (c->is_holder)
			return true;
	return false;
}

bool peers_have_supervisor(const struct policy_view *v)
{
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (c->state != REPORT_STOPPED)
			return true;
	return false;
}

bool peers_lack_order(const struct policy_view *v)
{
	for (const struct policy_peer *c = v->peers; c < v->peers + v->count; c++)
		if (c->lacks_order && c->state != REPORT_STOPPED)
			return true;
	return false;
}
