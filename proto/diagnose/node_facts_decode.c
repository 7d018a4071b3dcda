/* SPDX-License-Identifier: Apache-2.0 */
/* node_facts_decode.c: reads the facts from the replies of a daemon that is too old to make a forecast. */
#include "proto/diagnose/node_facts.h"

void node_facts_decode_members(struct node_facts *f, const struct view_members *members, size_t cut_off)
{
	size_t self;

	for (size_t i = 0; i < members->count; i++) {
		const struct view_member *m = &members->at[i];
		struct server_facts server = {.is_self = m->is_self,
			.is_online = m->is_online,
			.is_restarting = m->is_restarting,
			.is_drained = m->is_drained,
			.has_known_paths = m->is_self,
			.votes[ELECTORATE_MEMBERS] = !m->is_non_voting};

		if (!m->peer_id || peer_id_parse(bytes_str(m->peer_id), &server.peer) != 0)
			server.peer = PEER_ID_NONE;
		(void)node_facts_add_server(f, &server);
	}
	/* The daemon does not say which members need it as their relay, and for the quorum any will do. */
	self = node_facts_find_self(f);
	if (self == NO_SERVER)
		return;
	for (size_t i = 0; i < f->server_count && cut_off > 0; i++) {
		if (i == self || !server_facts_is_dependable(&f->servers[i]))
			continue;
		cut_off--;
		for (size_t k = 0; k < f->server_count; k++)
			if (k != i && k != self)
				node_facts_add_gap(
					f, i, &(struct gap_facts){.other = k, .relays = {self}, .relay_count = 1});
	}
}

static size_t find_server(const struct node_facts *f, const char *peer_id)
{
	struct peer_id peer;

	if (peer_id_parse(bytes_str(peer_id), &peer) != 0)
		return NO_SERVER;
	for (size_t i = 0; i < f->server_count; i++)
		if (peer_id_eq(&f->servers[i].peer, &peer))
			return i;
	return NO_SERVER;
}

void node_facts_decode_service(struct node_facts *f, const struct view_service *v)
{
	struct service_facts *s = node_facts_add_service(f, v->name);

	s->state = v->state;
	s->is_paused = v->is_paused;
	s->is_stopped = v->is_stopped;
	s->is_without_quorum = v->is_without_quorum;
	s->is_down = v->outage.is_down;
	view_each_candidate (v, c) {
		struct candidate_facts x = {.server = find_server(f, c->peer_id),
			.is_holder = c->is_holder,
			.has_tiebreaker = candidate_facts_show_tiebreaker(c->details),
			.state = c->state,
			.reported = c->state};

		if (x.server == NO_SERVER)
			continue;
		(void)peer_id_text(&f->servers[x.server].peer, x.peer_id);
		x.has_copy =
			c->state != REPORT_STOPPED && pg_status_decode(view_find_detail(c, PG_STATUS_KEY), &x.copy);
		node_facts_add_candidate(f, s, &x);
	}
}
