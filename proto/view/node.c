/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/node.h"

#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/view/node.inc"

/* ---- members ---- */

static void derive_member(const struct view_reader *r, struct view_member *m)
{
	m->peer_id = view_read_text(r, "peer_id", VIEW_NULLABLE);
	if (!m->peer_id) /* a snapshot may list a member with an empty id */
		m->peer_id = "";
	m->is_online |= m->is_self;
}

void view_member_details_deinit(struct view_member_details *d)
{
	json_decref(d->json);
	*d = (struct view_member_details){0};
}

const char *view_find_member_address(const struct view_member_details *d, size_t i)
{
	return json_string_value(json_array_get(json_object_get(json_object_get(d->json, "member"), "addresses"), i));
}

void view_members_deinit(struct view_members *list)
{
	free(list->at);
	json_decref(list->json);
	*list = (struct view_members){0};
}

const struct view_member *view_find_member(const struct view_members *list, const char *peer_id)
{
	for (size_t i = 0; i < list->count; i++)
		if (view_is_same(list->at[i].peer_id, peer_id))
			return &list->at[i];
	return NULL;
}

/* ---- the node ---- */

enum view_node_state view_parse_node_state(const char *name)
{
	if (view_is_same(name, "healthy"))
		return VIEW_NODE_HEALTHY;
	if (view_is_same(name, "unconfigured"))
		return VIEW_NODE_UNCONFIGURED;
	return VIEW_NODE_DEGRADED;
}

static int decode_health(const json_t *object, const char *state_key, struct view_health *ret, struct view_error *error)
{
	struct view_reader r = view_open(object, error);
	struct view_health h = {0};

	h.state_name = view_read_text(&r, state_key, VIEW_REQUIRED);
	h.state = view_parse_node_state(h.state_name);
	h.reason = view_read_text(&r, "reason", VIEW_NULLABLE);
	h.member_count = view_read_number(&r, "members", VIEW_REQUIRED);
	h.online_count = view_read_number(&r, "online", VIEW_REQUIRED);
	return VIEW_FINISH(&r, ret, h);
}

int view_decode_health(const json_t *reply, struct view_health *ret, struct view_error *ret_error)
{
	return decode_health(reply, "state", ret, ret_error);
}

int view_decode_state_event(const json_t *event, struct view_health *ret, struct view_error *ret_error)
{
	return decode_health(event, "to", ret, ret_error);
}

static void derive_lease_status(const struct view_reader *r, struct view_lease_status *s)
{
	for (size_t i = 0; i < (size_t)s->voter_count; i++) {
		struct view_reader voter = view_open_item(r, "voters", i);

		s->online_voter_count += view_read_flag(&voter, "online", VIEW_REQUIRED);
	}
	s->without_standby = json_string_value(json_array_get(json_object_get(r->object, "without_standby"), 0));
	s->vacant = (const char **)xcalloc(s->vacant_count + 1, sizeof(*s->vacant));
	for (size_t i = 0; i < s->vacant_count; i++) {
		struct view_reader vacancy = view_open_item(r, "without_holder", i);

		s->vacant[i] = view_read_text(&vacancy, "lease", VIEW_REQUIRED);
	}
}

void view_status_deinit(struct view_status *s)
{
	view_members_deinit(&s->members);
	free((void *)s->leases.vacant);
	free((void *)s->failed_jobs);
	view_alerts_deinit(&s->alerts);
	view_forecast_deinit(&s->forecast);
	json_decref(s->json);
	*s = (struct view_status){0};
}
