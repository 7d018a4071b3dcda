/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/node.h"

#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"

/* ---- members ---- */

static struct view_member read_member(const struct view_reader *r)
{
	const char *state = view_read_text(r, "state", VIEW_REQUIRED);
	struct view_member m = {0};

	m.peer_id = view_read_text(r, "peer_id", VIEW_NULLABLE);
	if (!m.peer_id) /* a snapshot may list a member with an empty id */
		m.peer_id = "";
	m.name = view_read_text(r, "name", VIEW_NULLABLE);
	m.version = view_read_text(r, "version", VIEW_NULLABLE);
	m.is_self = view_is_same(state, "self");
	m.is_online = m.is_self || view_is_same(state, "online");
	m.is_offline = view_is_same(state, "offline");
	m.is_drained = view_read_text(r, "drained_at", VIEW_NULLABLE) != NULL;
	m.is_restarting = view_read_flag(r, "restarting", VIEW_REQUIRED);
	m.is_non_voting = view_has_value(r, "voting") && !view_read_flag(r, "voting", VIEW_REQUIRED);
	return m;
}

int view_decode_member_details(const json_t *reply, struct view_member_details *ret, struct view_error *ret_error)
{
	struct view_reader outer = view_open(reply, ret_error);
	struct view_reader r = view_open_field(&outer, "member", VIEW_REQUIRED);
	struct view_member_details d = {.member = read_member(&r)};

	d.has_snapshot = view_read_flag(&r, "has_snapshot", VIEW_REQUIRED);
	d.has_other_snapshot = view_read_flag(&r, "has_other_snapshot", VIEW_REQUIRED);
	d.has_skew = view_has_value(&r, "skew_ms");
	d.skew_ms = view_read_number(&r, "skew_ms", VIEW_NULLABLE);
	if (view_check(&r))
		return P2P_ERR_PROTOCOL;
	d.json = json_incref((json_t *)reply);
	*ret = d;
	return 0;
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

static struct view_members read_members(const struct view_reader *r)
{
	struct view_members list = {.count = view_read_count(r, "members", VIEW_REQUIRED)};

	list.json = json_incref(json_object_get(r->object, "members"));
	list.at = xcalloc(list.count + 1, sizeof(*list.at));
	for (size_t i = 0; i < list.count; i++) {
		struct view_reader item = view_open_item(r, "members", i);

		list.at[i] = read_member(&item);
	}
	return list;
}

int view_decode_members(const json_t *reply, struct view_members *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	struct view_members list = read_members(&r);

	if (view_check(&r)) {
		view_members_deinit(&list);
		return P2P_ERR_PROTOCOL;
	}
	*ret = list;
	return 0;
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

static enum view_node_state parse_state(const char *name)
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
	h.state = parse_state(h.state_name);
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

static struct view_lease_status read_lease_status(const struct view_reader *status)
{
	struct view_reader r = view_open_field(status, "lease_status", VIEW_OPTIONAL);
	struct view_reader problem = view_open_field(&r, "problem", VIEW_NULLABLE);
	struct view_lease_status s = {0};

	s.is_used = view_read_flag(&r, "used", VIEW_REQUIRED);
	s.quorum = view_read_number(&r, "quorum", VIEW_REQUIRED);
	s.problem = view_read_text(&problem, "reason", VIEW_REQUIRED);
	s.voter_count = (int64_t)view_read_count(&r, "voters", VIEW_REQUIRED);
	for (size_t i = 0; i < (size_t)s.voter_count; i++) {
		struct view_reader voter = view_open_item(&r, "voters", i);

		s.online_voter_count += view_read_flag(&voter, "online", VIEW_REQUIRED);
	}
	s.without_standby = json_string_value(json_array_get(json_object_get(r.object, "without_standby"), 0));
	s.vacant_count = view_read_count(&r, "without_holder", VIEW_REQUIRED);
	s.vacant = (const char **)xcalloc(s.vacant_count + 1, sizeof(*s.vacant));
	for (size_t i = 0; i < s.vacant_count; i++) {
		struct view_reader vacancy = view_open_item(&r, "without_holder", i);

		s.vacant[i] = view_read_text(&vacancy, "lease", VIEW_REQUIRED);
	}
	return s;
}

static struct view_verdict read_verdict(const struct view_reader *status)
{
	struct view_reader r = view_open_field(status, "verdict", VIEW_OPTIONAL);
	struct view_verdict v = {0};

	if (!r.object)
		return v;
	v.code = view_read_text(&r, "code", VIEW_REQUIRED);
	v.level = view_parse_level(view_read_text(&r, "level", VIEW_REQUIRED));
	return v;
}

static void read_failed_networks(const struct view_reader *status, struct view_status *s)
{
	for (size_t i = 0; i < s->members.count; i++) {
		struct view_reader member = view_open_item(status, "members", i);
		size_t count = view_read_count(&member, "paths", VIEW_OPTIONAL);

		if (s->members.at[i].is_non_voting && s->members.at[i].is_offline)
			continue;
		for (size_t k = 0; k < count && s->failed_network_count < VIEW_FAILED_NETWORKS_MAX; k++) {
			struct view_reader path = view_open_item(&member, "paths", k);
			const char *network = view_read_text(&path, "network", VIEW_REQUIRED);
			bool is_new = view_is_same(view_read_text(&path, "state", VIEW_REQUIRED), "down");

			for (size_t known = 0; known < s->failed_network_count; known++)
				is_new &= !view_is_same(s->failed_networks[known], network);
			if (is_new)
				s->failed_networks[s->failed_network_count++] = network;
		}
	}
}

int view_decode_status(const json_t *reply, struct view_status *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	struct view_reader node = view_open_field(&r, "node", VIEW_REQUIRED);
	struct view_reader cluster = view_open_field(&r, "cluster", VIEW_REQUIRED);
	struct view_reader forecast = view_open_field(&r, "forecast", VIEW_OPTIONAL);
	struct view_status s = {0};

	s.peer_id = view_read_text(&node, "peer_id", VIEW_REQUIRED);
	s.state = parse_state(view_read_text(&node, "state", VIEW_REQUIRED));
	s.is_drained = view_read_text(&node, "drained_at", VIEW_NULLABLE) != NULL;
	s.is_in_no_cluster = view_is_same(view_read_text(&node, "state_reason", VIEW_NULLABLE), "no_system_pubkey");
	s.is_outdated = view_is_same(view_read_text(&node, "state_reason", VIEW_NULLABLE), "membership_outdated");
	s.member_count = view_read_number(&cluster, "members", VIEW_REQUIRED);
	s.online_count = view_read_number(&cluster, "online", VIEW_REQUIRED);
	s.quorum = view_read_number(&cluster, "quorum", VIEW_REQUIRED);
	s.has_snapshot = view_open_field(&cluster, "snapshot", VIEW_OPTIONAL).object != NULL;
	s.voter_count = s.member_count;
	s.online_voter_count = s.online_count;
	if (view_has_value(&cluster, "voters")) {
		s.voter_count = view_read_number(&cluster, "voters", VIEW_REQUIRED);
		s.online_voter_count = view_read_number(&cluster, "voters_online", VIEW_REQUIRED);
	}
	s.members = read_members(&r);

	s.leases = read_lease_status(&r);
	s.failed_job_count = view_read_count(&r, "failed_jobs", VIEW_OPTIONAL);
	s.failed_jobs = (const char **)xcalloc(s.failed_job_count + 1, sizeof(*s.failed_jobs));
	for (size_t i = 0; i < s.failed_job_count; i++)
		s.failed_jobs[i] = view_read_text_item(&r, "failed_jobs", i);
	read_failed_networks(&r, &s);
	s.alerts = view_read_alerts(&r);
	s.forecast = view_read_forecast(&forecast);
	s.verdict = read_verdict(&r);
	s.trust = view_open_field(&r, "trust", VIEW_OPTIONAL).object;
	if (view_check(&r)) {
		view_status_deinit(&s);
		return P2P_ERR_PROTOCOL;
	}
	s.json = json_incref((json_t *)reply);
	*ret = s;
	return 0;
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
