/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/node_facts.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

void node_facts_deinit(struct node_facts *f)
{
	for (size_t i = 0; i < f->server_count; i++)
		free(f->servers[i].gaps);
	for (size_t i = 0; i < f->service_count; i++)
		free(f->services[i].candidates);
	free(f->servers);
	free(f->services);
	free(f->leases);
	*f = (struct node_facts){0};
}

#define PUT(out, value) (void)buf_put(out, bytes_of(&(value), sizeof(value)))

void node_facts_print_key(const struct node_facts *f, struct buf *out)
{
	(void)buf_printf(
		out, "%zu %zu %zu %d", f->server_count, f->voter_count[0], f->voter_count[1], f->is_non_voting);
	for (size_t i = 0; i < f->server_count; i++) {
		const struct server_facts *s = &f->servers[i];
		const size_t row[] = {s->is_self, s->is_online, s->is_drained, s->votes[0], s->votes[1],
			s->has_known_paths, s->gap_count};

		PUT(out, row);
		for (size_t k = 0; k < s->gap_count; k++)
			PUT(out, s->gaps[k]);
	}
	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *s = &f->services[i];

		(void)buf_printf(out, ";%d %d %d %zu", s->state, s->is_stopped, s->is_down, s->candidate_count);
		for (size_t k = 0; k < s->candidate_count; k++) {
			const struct candidate_facts *c = &s->candidates[k];
			const size_t row[] = {
				c->server, c->is_holder, c->has_tiebreaker, c->state, c->has_rank, c->loss[0] != '\0', c->is_last_choice};
			struct pg_status copy = c->copy;
			char text[PG_STATUS_SIZE] = "";

			PUT(out, row);
			copy.lag = 0; /* it changes all the time, and the forecast does not read it */
			if (c->has_copy)
				pg_status_encode(&copy, text);
			(void)buf_printf(out, "%s,%s", c->peer_id, text);
		}
	}
}

size_t node_facts_add_server(struct node_facts *f, const struct server_facts *server)
{
	if (f->server_count == f->server_capacity) {
		f->server_capacity = 2 * f->server_capacity + 8;
		f->servers = xrealloc(f->servers, f->server_capacity * sizeof(*server));
	}
	f->servers[f->server_count] = *server;
	for (enum electorate e = 0; e < ELECTORATE_COUNT; e++)
		f->voter_count[e] += server->votes[e];
	f->has_roles |= !server->votes[ELECTORATE_MEMBERS] && !server->is_outsider;
	if (server->is_self) {
		f->is_drained = server->is_drained;
		f->is_non_voting = !server->votes[ELECTORATE_MEMBERS];
	}
	return f->server_count++;
}

/* Sources may know different relays. One that knows none has seen the connection fail, and that counts most. */
static void merge_gap(struct gap_facts *known, const struct gap_facts *gap)
{
	if (known->relay_count == 0 || gap->relay_count == 0) {
		known->relay_count = 0;
		return;
	}
	for (size_t i = 0; i < gap->relay_count && known->relay_count < CORE_GAP_RELAYS_MAX; i++) {
		bool is_new = true;

		for (size_t k = 0; k < known->relay_count; k++)
			is_new &= known->relays[k] != gap->relays[i];
		if (is_new)
			known->relays[known->relay_count++] = gap->relays[i];
	}
}

static void append_gap(struct server_facts *server, size_t other, const struct gap_facts *gap)
{
	for (size_t i = 0; i < server->gap_count; i++) {
		if (server->gaps[i].other != other)
			continue;
		merge_gap(&server->gaps[i], gap);
		return;
	}
	server->gaps = xrealloc(server->gaps, (server->gap_count + 1) * sizeof(*gap));
	server->gaps[server->gap_count] = *gap;
	server->gaps[server->gap_count++].other = other;
}

void node_facts_add_gap(struct node_facts *f, size_t server, const struct gap_facts *gap)
{
	assert(server < f->server_count && gap->other < f->server_count);
	assert(server != gap->other);
	append_gap(&f->servers[server], gap->other, gap);
	append_gap(&f->servers[gap->other], server, gap);
	for (size_t i = 0; i < gap->relay_count; i++)
		f->servers[gap->relays[i]].is_relay = true;
}

size_t node_facts_find_self(const struct node_facts *f)
{
	for (size_t i = 0; i < f->server_count; i++)
		if (f->servers[i].is_self)
			return i;
	return NO_SERVER;
}

size_t node_facts_quorum(const struct node_facts *f, enum electorate e)
{
	return f->voter_count[e] > 0 ? members_quorum(f->voter_count[e]) : 1;
}

struct node_facts node_facts_begin_change(const struct node_facts *f)
{
	struct node_facts next = *f;

	next.server_capacity = f->server_count + 1;
	next.servers = xcalloc(next.server_capacity, sizeof(*next.servers));
	next.voter_count[ELECTORATE_LEASES] = 0;
	for (size_t i = 0; i < f->server_count; i++) {
		next.servers[i] = f->servers[i];
		next.servers[i].votes[ELECTORATE_LEASES] = false;
	}
	return next;
}

bool server_facts_lacks_connection(const struct server_facts *server)
{
	for (size_t i = 0; i < server->gap_count; i++)
		if (server->gaps[i].relay_count == 0)
			return true;
	return false;
}

size_t node_facts_find_turn(const struct node_facts *f)
{
	const struct lease_facts *turn = node_facts_find_lease(f, LEASE_RESTART);

	for (size_t i = 0; turn && turn->holder_token && i < f->server_count; i++)
		if (f->servers[i].is_online && peer_id_eq(&f->servers[i].peer, &turn->holder))
			return i;
	return NO_SERVER;
}

bool server_facts_is_dependable(const struct server_facts *server)
{
	return server->is_online && !server->is_restarting && !server->is_drained;
}

struct service_facts *node_facts_add_service(struct node_facts *f, const char *name)
{
	struct service_facts *s;

	f->services = xrealloc(f->services, (f->service_count + 1) * sizeof(*s));
	s = &f->services[f->service_count++];
	*s = (struct service_facts){0};
	(void)text_copy(s->name, sizeof(s->name), bytes_str(name));
	return s;
}

struct lease_facts *node_facts_add_lease(struct node_facts *f, const char *name)
{
	struct lease_facts *l;

	f->leases = xrealloc(f->leases, (f->lease_count + 1) * sizeof(*l));
	l = &f->leases[f->lease_count++];
	*l = (struct lease_facts){.here = LEASES_NOT_WANTED, .holder = PEER_ID_NONE};
	(void)text_copy(l->name, sizeof(l->name), bytes_str(name));
	return l;
}

const struct service_facts *node_facts_find_service(const struct node_facts *f, const char *name)
{
	for (size_t i = 0; i < f->service_count; i++)
		if (strcmp(f->services[i].name, name) == 0)
			return &f->services[i];
	return NULL;
}

const struct lease_facts *node_facts_find_lease(const struct node_facts *f, const char *name)
{
	for (size_t i = 0; i < f->lease_count; i++)
		if (strcmp(f->leases[i].name, name) == 0)
			return &f->leases[i];
	return NULL;
}

bool candidate_facts_show_tiebreaker(const json_t *details)
{
	return json_object_get(details, REPORT_TIEBREAKER_KEY) &&
	       !json_object_get(details, REPORT_TIEBREAKER_SILENT_KEY);
}

static bool has_won_lease(enum report_state state)
{
	return state == REPORT_ELECTING || state == REPORT_STARTING || state == REPORT_RUNNING;
}

bool candidate_facts_is_standby(const struct candidate_facts *c)
{
	return c->state == REPORT_STANDBY && !c->is_holder;
}

const struct candidate_facts *service_facts_find_running(const struct service_facts *s)
{
	for (size_t i = 0; i < s->candidate_count; i++)
		if (s->candidates[i].is_holder && s->candidates[i].state == REPORT_RUNNING)
			return &s->candidates[i];
	return NULL;
}

static void copy_name(const struct server_facts *server, char to[PEER_ID_TEXT_SIZE])
{
	if (server->name)
		(void)text_copy(to, PEER_ID_TEXT_SIZE, bytes_str(server->name));
	else
		(void)peer_id_text(&server->peer, to);
}

void node_facts_add_candidate(const struct node_facts *f, struct service_facts *s, const struct candidate_facts *c)
{
	const bool is_standby = candidate_facts_is_standby(c);
	const struct server_facts *server;

	assert(c->server < f->server_count);
	server = &f->servers[c->server];
	s->candidates = xrealloc(s->candidates, (s->candidate_count + 1) * sizeof(*c));
	s->candidates[s->candidate_count++] = *c;
	s->has_copies |= c->has_copy;
	s->standby_count += is_standby;
	s->has_ranks |= c->has_rank;
	if (is_standby && c->loss[0]) {
		s->lacking_count++;
		copy_name(server, s->lacking_name);
		(void)text_copy(s->loss, sizeof(s->loss), bytes_str(c->loss));
	} else if (is_standby && c->is_hook_behind) {
		s->hook_behind_count++;
		copy_name(server, s->hook_behind_name);
	}
	if (is_standby && c->is_last_choice) {
		s->last_choice_count++;
		copy_name(server, s->last_choice_name);
	}
	if (server->is_self) {
		s->is_candidate = true;
		s->is_holder = c->is_holder;
		s->is_standby = is_standby;
	}
	if (c->state == REPORT_STOPPED)
		return;
	s->live_count++;
	s->tiebreaker_count += c->has_tiebreaker;
	if (!server->is_self)
		s->starting_count += has_won_lease(c->reported);
}

bool lease_facts_is_held_here(const struct lease_facts *l)
{
	return l->here == LEASES_HELD || l->here == LEASES_ENDING;
}
