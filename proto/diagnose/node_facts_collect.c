/* SPDX-License-Identifier: Apache-2.0 */
/* node_facts_collect.c: reads the facts from the modules of a running node. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/diagnose/node_facts.h"

static int compare_servers(const void *a, const void *b)
{
	return peer_id_cmp(&((const struct server_facts *)a)->peer, &((const struct server_facts *)b)->peer);
}

static size_t count_members(const struct node_facts *f)
{
	size_t count = f->server_count;

	while (count > 0 && f->servers[count - 1].is_outsider)
		count--;
	return count;
}

static size_t find_member(const struct node_facts *f, const struct peer_id *peer)
{
	const struct server_facts key = {.peer = *peer}, *found;

	if (f->server_count == 0)
		return NO_SERVER;
	found = bsearch(&key, f->servers, count_members(f), sizeof(key), compare_servers);
	return found ? (size_t)(found - f->servers) : NO_SERVER;
}

/* A relay outside the cluster can fail like any member. */
static size_t find_or_add_relay(struct node_facts *f, const struct peer_id *peer)
{
	const size_t member = find_member(f, peer), member_count = count_members(f);

	if (member != NO_SERVER)
		return member;
	for (size_t i = member_count; i < f->server_count; i++)
		if (peer_id_eq(&f->servers[i].peer, peer))
			return i;
	if (f->server_count - member_count == NODE_FACTS_OUTSIDERS_MAX)
		return NO_SERVER;
	return node_facts_add_server(f, &(struct server_facts){.peer = *peer, .is_online = true, .is_outsider = true});
}

/* A snapshot may name a peer twice. Both entries raise the quorum, but the peer has one vote. */
static void sort_servers(struct node_facts *f)
{
	size_t kept = 1;

	if (f->server_count == 0)
		return;
	qsort(f->servers, f->server_count, sizeof(*f->servers), compare_servers);
	for (size_t i = 1; i < f->server_count; i++)
		if (compare_servers(&f->servers[i], &f->servers[kept - 1]) != 0)
			f->servers[kept++] = f->servers[i];
	f->server_count = kept;
}

static void add_member(const struct node_sources *from, const struct core_member *m, struct node_facts *f)
{
	struct server_facts server = {.peer = m->peer,
		.is_self = m->self,
		.is_online = m->self || m->online,
		.is_restarting = m->is_restarting,
		.is_drained = !wall_is_zero(m->drained_at),
		.votes[ELECTORATE_MEMBERS] = !m->is_non_voting};

	if (!peer_id_is_none(&m->peer)) {
		server.name = core_name(from->core, &m->peer);
		server.has_known_paths = core_knows_paths(from->core, &m->peer, from->now);
	}
	(void)node_facts_add_server(f, &server);
}

struct involved {
	struct peer_id *peers; /* with repetitions */
	size_t count;
};

static void involve(struct involved *x, const struct peer_id *peers, size_t count)
{
	x->peers = xrealloc(x->peers, (x->count + count + 1) * sizeof(*peers));
	memcpy(x->peers + x->count, peers, count * sizeof(*peers));
	x->count += count;
}

static void involve_gap(void *arg, const struct core_gap *gap)
{
	involve(arg, gap->ends, 2);
	involve(arg, gap->relays, gap->relay_count);
}

static void visit_gaps(const struct node_sources *from, core_gap_fn *visit, void *arg)
{
	core_visit_gaps(from->core, from->now, visit, arg);
	for (size_t i = 0; i < from->circuit_count; i++)
		core_visit_circuit(from->core, from->circuits[i].ends, visit, arg);
}

static int compare_peers(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

/* Nothing depends on the other non-voting members, of which there may be thousands. */
static void add_involved_non_voters(const struct node_sources *from, struct node_facts *f)
{
	const struct registry *r = from->registry;
	struct involved x = {0};
	struct registry_candidate c;
	struct core_member m;

	visit_gaps(from, involve_gap, &x);
	if (from->leases)
		involve(&x, from->leases->voters->ids, from->leases->voters->count);
	for (const char *name = r ? registry_after(r, "") : NULL; name; name = registry_after(r, name))
		for (size_t i = 0; registry_candidate_at(r, name, i, from->now, &c); i++)
			involve(&x, &c.peer, 1);
	if (x.count > 0)
		qsort(x.peers, x.count, sizeof(*x.peers), compare_peers);
	for (size_t i = 0; i < x.count; i++) {
		if (i > 0 && peer_id_eq(&x.peers[i], &x.peers[i - 1]))
			continue;
		if (core_member_get(from->core, &x.peers[i], from->wall, from->now, &m) && m.is_non_voting && !m.self)
			add_member(from, &m, f);
	}
	free(x.peers);
}

static void collect_members(const struct node_sources *from, struct node_facts *f)
{
	const struct snapshot *held = core_snapshot(from->core);
	struct core_member m;

	if (from->needs_all_members) {
		for (size_t i = 0; core_member_at(from->core, i, from->wall, from->now, &m); i++)
			add_member(from, &m, f);
	} else {
		for (size_t i = 0; core_next_member(from->core, &i, CORE_PICK_VOTERS, from->wall, from->now, &m);)
			add_member(from, &m, f);
		add_involved_non_voters(from, f);
		f->has_roles |= held && held->non_voting_count > 0;
	}
	sort_servers(f);
}

/* A voter that is no longer a member counts as offline, because it may be shut down at any time. */
static void collect_lease_voters(const struct core *core, const struct voter_set *voters, struct node_facts *f)
{
	size_t common = 0;

	for (size_t i = 0; i < voters->count; i++) {
		const size_t server = find_member(f, &voters->ids[i]);
		struct metadata meta;

		if (server == NO_SERVER)
			continue;
		f->servers[server].cannot_vote = core_metadata(core, &voters->ids[i], &meta) && meta.cannot_vote;
		if (f->servers[server].cannot_vote)
			continue;
		f->servers[server].votes[ELECTORATE_LEASES] = true;
		common += f->servers[server].votes[ELECTORATE_MEMBERS];
	}
	if (common != voters->count || common != f->voter_count[ELECTORATE_MEMBERS])
		f->voter_count[ELECTORATE_LEASES] = voters->count;
}

static void collect_gap(void *arg, const struct core_gap *gap)
{
	struct node_facts *f = arg;
	struct gap_facts known = {.other = find_member(f, &gap->ends[1])};
	const size_t server = find_member(f, &gap->ends[0]);

	if (server == NO_SERVER || known.other == NO_SERVER || server == known.other)
		return;
	for (size_t i = 0; i < gap->relay_count; i++) {
		const size_t relay = find_or_add_relay(f, &gap->relays[i]);

		if (relay != NO_SERVER)
			known.relays[known.relay_count++] = relay;
	}
	node_facts_add_gap(f, server, &known);
}

/* A holder that has a quorum sends no renewals to the voters that it does not reach. They, and the non-voting members
 * that copy their leases, know it only by its report. That suffices here, as it does for outages. */
static bool is_distant_holder(
	const struct registry_view *v, const struct registry_candidate *c, const struct server_facts *server)
{
	if (v->state != REGISTRY_STATE_NO_HOLDER)
		return false;
	if (c->is_self || !c->is_online)
		return false;
	if (c->report->state != REPORT_RUNNING)
		return false;
	if (c->report->token <= c->report->cause_token) /* its supervisor has stalled */
		return false;
	return server_facts_lacks_connection(server);
}

static void collect_service(const struct node_sources *from, const struct registry_view *v, struct node_facts *f)
{
	struct service_facts *s = node_facts_add_service(f, v->name);
	struct registry_candidate c;

	s->state = v->state;
	s->is_paused = v->is_paused;
	s->is_stopped = v->is_stopped;
	s->is_without_quorum = v->is_without_quorum;
	s->working = working_read_facts(from->registry, v, from->now);
	s->is_down = v->outage.is_down;
	s->problem = v->problem;
	for (size_t i = 0; registry_candidate_at(from->registry, v->name, i, from->now, &c); i++) {
		struct candidate_facts x = {.server = find_member(f, &c.peer),
			.is_holder = peer_id_eq(&c.peer, &v->holder),
			.has_tiebreaker = candidate_facts_show_tiebreaker(c.report->details),
			.misses_tiebreaker = json_object_get(c.report->details, REPORT_TIEBREAKER_SILENT_KEY) != NULL,
			.has_rank = c.report->has_rank,
			.is_hook_behind = report_read_hook(c.report->details, c.state) != REPORT_HOOK_CURRENT,
			.is_last_choice = c.is_last_choice,
			.start_error = c.report->evidence.cannot_start ? c.report->evidence.restart_error : NULL,
			.state = c.state,
			.reported = c.report->state};

		if (x.server == NO_SERVER) /* it has been removed */
			continue;
		/* A move waits for such a hook, so it loses nothing, but does not happen while that fails. */
		if (json_object_get(c.report->details, REPORT_ROLE_KEY)) {
			x.is_hook_behind = false;
			if (c.state == REPORT_STANDBY &&
				report_read_hook(c.report->details, c.state) == REPORT_HOOK_FAILED)
				x.state = REPORT_NOT_READY;
		}
		if (is_distant_holder(v, &c, &f->servers[x.server])) {
			x.is_holder = true;
			x.state = REPORT_RUNNING;
		}
		if (!candidate_facts_is_standby(&x) || !registry_find_loss(from->registry, v->name, &c.peer, x.loss))
			x.loss[0] = '\0';
		x.has_copy = registry_read_copy(v, &c, &x.copy);
		if (x.has_copy && registry_is_silent(&c)) /* the status of its copy is outdated too */
			x.copy = (struct pg_status){.role = PG_STATUS_UNAVAILABLE};
		s->has_silent_supervisor |= c.is_online && registry_is_silent(&c);
		if (c.is_self && c.state != REPORT_STOPPED && c.report->evidence.restart_error[0])
			s->restart_error = c.report->evidence.restart_error;
		node_facts_add_candidate(f, s, &x);
	}
	for (size_t i = 0; s->has_copies && i < s->candidate_count; i++)
		(void)peer_id_text(&f->servers[s->candidates[i].server].peer, s->candidates[i].peer_id);
}

struct node_facts node_facts_collect(const struct node_sources *from)
{
	const struct registry *r = from->registry;
	struct node_facts f = {0};
	struct registry_view v;

	collect_members(from, &f);
	if (from->leases)
		collect_lease_voters(from->core, from->leases->voters, &f);
	visit_gaps(from, collect_gap, &f);
	for (const char *name = r ? registry_after(r, "") : NULL; name; name = registry_after(r, name))
		if (registry_get(r, name, from->now, &v))
			collect_service(from, &v, &f);
	return f;
}
