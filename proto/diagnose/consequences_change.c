/* SPDX-License-Identifier: Apache-2.0 */
/* consequences_change.c: the consequences of a membership change. The blocking ones are added in the order in which
 * member.publish reports them. */
#include <stdlib.h>

#include "proto/base/buf.h"
#include "proto/base/mem.h"
#include "proto/diagnose/consequences.h"
#include "proto/diagnose/tolerance.h"
#include "proto/p2pos/quorum.h"
#include "proto/service/job/job.h"

static int compare_ids(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

/* The caller frees `servers`. New voters connect only after the change, so unknown paths are taken to work. */
static struct node_facts apply_change(const struct next_members *next, const struct node_facts *f)
{
	const struct member_list *list = &next->list;
	struct node_facts after = node_facts_begin_change(f);
	bool *is_member = xcalloc(list->count + 1, sizeof(*is_member));

	for (size_t i = 0; i < after.server_count; i++) {
		struct server_facts *server = &after.servers[i];
		const struct peer_id *entry = NULL;

		if (list->count > 0)
			entry = bsearch(&server->peer, list->peers, list->count, sizeof(*entry), compare_ids);
		server->has_known_paths = true;
		server->votes[ELECTORATE_MEMBERS] = entry && !list->is_non_voting[entry - list->peers];
		if (entry)
			is_member[entry - list->peers] = true;
		else if (!server->is_outsider)
			server->is_online = false;
	}
	for (size_t i = 0; i < list->count; i++) {
		struct server_facts server = {
			.peer = list->peers[i], .has_known_paths = true, .votes[ELECTORATE_MEMBERS] = true};

		if (is_member[i] || list->is_non_voting[i])
			continue;
		server.is_online = next->is_present(next->arg, &server.peer);
		(void)node_facts_add_server(&after, &server);
	}
	after.voter_count[ELECTORATE_MEMBERS] = member_list_voter_count(list) + next->odd_count;
	free(is_member);
	return after;
}

struct change_quorum consequences_predict_quorum(const struct next_members *next, const struct node_facts *f)
{
	struct node_facts after = apply_change(next, f);
	enum presence *presence = forecast_new_presence(&after);
	const struct quorum_forecast q = forecast_quorum(&after, presence);
	const struct change_quorum result = {.voters = after.voter_count[ELECTORATE_MEMBERS],
		.needed = node_facts_quorum(&after, ELECTORATE_MEMBERS),
		.online = q.connected,
		.cut_off = q.online - q.connected,
		.is_kept = q.answer == FORECAST_YES,
		.has_spare = q.answer == FORECAST_YES && tolerance_has_spare_voter(&after)};

	free(presence);
	free(after.servers);
	return result;
}

static bool has_quorum(const struct node_facts *f)
{
	enum presence *presence = forecast_new_presence(f);
	const bool is_kept = forecast_quorum(f, presence).answer != FORECAST_NO;

	free(presence);
	return is_kept;
}

/* Such voters keep the members healthy, so the change is refused only if it would end leases that work now. */
static void predict_unusable_voters(
	struct consequences *list, const struct operation_change *ch, const struct node_facts *f)
{
	struct node_facts after = apply_change(&ch->members, f);

	after.voter_count[ELECTORATE_LEASES] = after.voter_count[ELECTORATE_MEMBERS];
	for (size_t i = 0; i < after.server_count; i++) {
		struct server_facts *server = &after.servers[i];

		server->votes[ELECTORATE_LEASES] = server->votes[ELECTORATE_MEMBERS] && !server->cannot_vote;
	}
	if (has_quorum(f) && !has_quorum(&after))
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_QUORUM, SEVERITY_BLOCKING, NULL,
			"the quorum would depend on a voter that has a full disk or has lost its state");
	free(after.servers);
}

static bool has_quorum_without_drained(const struct node_facts *f)
{
	size_t available = 0;

	for (size_t i = 0; i < f->server_count; i++)
		available +=
			f->servers[i].votes[ELECTORATE_MEMBERS] && f->servers[i].is_online && !f->servers[i].is_drained;
	return quorum_of(available, f->voter_count[ELECTORATE_MEMBERS]).is_reached;
}

/* Only a plan is blocked by an outage. A signed snapshot is published, as for a compromised server. */
static enum consequence_severity rate_outage(const struct operation_change *ch)
{
	return ch->is_plan ? SEVERITY_BLOCKING : SEVERITY_WARNING;
}

/* A drained voter has been told that it may stop at any time. */
static void predict_drained_voters(
	struct consequences *list, const struct operation_change *ch, const struct node_facts *f)
{
	struct node_facts after = apply_change(&ch->members, f);

	if (has_quorum_without_drained(f) && !has_quorum_without_drained(&after))
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, rate_outage(ch), NULL,
			"the quorum would depend on a drained voter, which may stop at any time");
	free(after.servers);
}

static struct service_forecast forecast_present(const struct node_facts *f, const struct service_facts *s)
{
	enum presence *presence = forecast_new_presence(f);
	const struct service_forecast outcome = forecast_service(f, presence, s);

	free(presence);
	return outcome;
}

static bool needs_offline_candidates(const struct node_facts *f, const struct service_facts *s)
{
	if (s->is_stopped) /* no standby shows that it could start the service again */
		return s->has_copies || s->live_count == 0;
	if (s->is_down)
		return true;
	return forecast_present(f, s).answer != FORECAST_YES;
}

bool consequences_is_awaited(const struct node_facts *f, const struct peer_id *peer)
{
	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *s = &f->services[i];

		for (size_t k = 0; k < s->candidate_count; k++) {
			if (!peer_id_eq(&f->servers[s->candidates[k].server].peer, peer))
				continue;
			if (needs_offline_candidates(f, s))
				return true;
		}
	}
	return false;
}

static bool removes_all_candidates(
	const struct operation_change *ch, const struct node_facts *f, const struct service_facts *s)
{
	for (size_t i = 0; i < s->candidate_count; i++)
		if (member_list_has(&ch->members.list, &f->servers[s->candidates[i].server].peer))
			return false;
	return s->candidate_count > 0;
}

/* A removed holder cannot give its lease back, so the service would be down for a whole term. */
static bool removes_live_holder(
	const struct operation_change *ch, const struct node_facts *f, const struct service_facts *s)
{
	for (size_t i = 0; i < s->candidate_count; i++) {
		const struct peer_id *peer = &f->servers[s->candidates[i].server].peer;

		if (!s->candidates[i].is_holder || s->candidates[i].state != REPORT_RUNNING)
			continue;
		return !member_list_has(&ch->members.list, peer) && ch->members.is_present(ch->members.arg, peer);
	}
	return false;
}

static void predict_services(struct consequences *list, const struct operation_change *ch, const struct node_facts *f)
{
	struct node_facts after = apply_change(&ch->members, f);

	for (size_t i = 0; i < f->service_count; i++) {
		const struct service_facts *s = &f->services[i];
		const struct service_forecast outcome = forecast_present(&after, s), present = forecast_present(f, s);
		const bool is_up = !s->is_stopped && (present.answer != FORECAST_NO || s->starting_count > 0);

		if (removes_all_candidates(ch, f, s))
			consequences_add(list, CONSEQUENCE_SERVICE_STOPS, is_up ? rate_outage(ch) : SEVERITY_WARNING, s->name,
				"service '%s' would have no server left to run on", s->name);
		else if (!s->is_stopped && outcome.answer < present.answer)
			consequences_add_outage(list, rate_outage(ch), s, &outcome);
		else if (ch->is_plan && removes_live_holder(ch, f, s))
			consequences_add(list, CONSEQUENCE_SERVICE_MOVES, SEVERITY_BLOCKING, s->name,
				"service '%s' would be down until its lease expires; move it first: p2posctl service move %s",
				s->name, s->name);
	}
	free(after.servers);
}

static void predict_turn(struct consequences *list, const struct operation_change *ch, const struct node_facts *f)
{
	const size_t turn = node_facts_find_turn(f);
	enum presence *now, *next;
	struct node_facts after;
	const char *name;

	if (turn == NO_SERVER || !member_list_has(&ch->members.list, &f->servers[turn].peer))
		return;
	name = node_facts_find_lease(f, LEASE_RESTART)->holder_name;
	after = apply_change(&ch->members, f);
	now = forecast_new_presence(f);
	next = forecast_new_presence(&after);
	now[turn] = next[turn] = PRESENCE_STOPS;
	if (forecast_quorum(f, now).answer != FORECAST_NO && forecast_quorum(&after, next).answer == FORECAST_NO)
		consequences_add(list, CONSEQUENCE_LOSES_QUORUM, rate_outage(ch), NULL,
			"the quorum would depend on %s, which " CONSEQUENCES_TURN_TEXT, name);
	for (const struct service_facts *s = f->services; s < f->services + f->service_count; s++)
		if (!s->is_stopped && forecast_service(&after, next, s).answer < forecast_service(f, now, s).answer)
			consequences_add(list, CONSEQUENCE_NO_STANDBY, rate_outage(ch), s->name,
				"service '%s' would depend on %s, which " CONSEQUENCES_TURN_TEXT, s->name, name);
	free(now);
	free(next);
	free(after.servers);
}

static void predict_lockouts(struct consequences *list, const struct change_effect *e)
{
	char id[PEER_ID_TEXT_SIZE];

	if (e->omitted_count)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_OTHERS, SEVERITY_BLOCKING, NULL,
			"this node has no snapshot, and the change omits %zu known node%s (%s): it would replace any "
			"membership that they have",
			e->omitted_count, e->omitted_count == 1 ? "" : "s", peer_id_text(&e->first_omitted, id));
	else if (e->replaces_cluster)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_OTHERS, SEVERITY_BLOCKING, NULL,
			"this node is waiting to join a cluster: the change would replace that cluster's membership");
	if (e->is_isolated)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_OTHERS, SEVERITY_BLOCKING, NULL,
			"this node has no snapshot and has not contacted any other node yet: the change would "
			"replace any membership that other nodes have");
	if (e->removes_self)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_SELF, SEVERITY_BLOCKING, NULL,
			"this node would no longer be a member");
	if (e->removes_issuer)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_ISSUER, SEVERITY_BLOCKING, NULL,
			"the issuer of the current snapshot would no longer be a member");
	if (e->loses_quorum)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_QUORUM, SEVERITY_BLOCKING, NULL,
			"only %zu of %zu %s would be online, and %zu are needed", e->quorum.online, e->quorum.voters,
			e->quorum.voters < e->members ? "voters" : "members", e->quorum.needed);
}

static void predict_lease_risks(struct consequences *list, const struct operation_change *ch)
{
	bool is_refused = lease_change_find_refusal(&ch->lease_risks, ch->uses_leases) != LEASE_REFUSAL_NONE;
	enum consequence_severity severity = is_refused ? SEVERITY_BLOCKING : SEVERITY_WARNING;

	if (ch->lease_risks.is_spreading)
		consequences_add(list, CONSEQUENCE_LEASES_SPREADING, severity, NULL,
			"the previous change has not reached a majority yet: until then, two nodes could hold one "
			"lease");
	if (ch->lease_risks.splits_majority)
		consequences_add(list, CONSEQUENCE_LEASES_MAJORITIES, severity, NULL,
			"too many members change at once: until all have the snapshot, two nodes could hold one lease");
	if (ch->lease_risks.needs_reset && ch->uses_leases)
		consequences_add(list, CONSEQUENCE_LEASES_RESET, SEVERITY_WARNING, NULL,
			"no quorum of the lease voters is online: --force resets them, and two nodes could hold one "
			"lease if the offline members are still running; jobs and service stops that only they know of "
			"are forgotten");
}

static bool removes_holder(const struct operation_change *ch, const struct lease_facts *l)
{
	if (peer_id_is_none(&l->holder))
		return false;
	return !member_list_has(&ch->members.list, &l->holder);
}

static void predict_removed_holders(struct consequences *list, const struct operation_change *ch,
	const struct node_facts *f)
{
	struct buf text = BUF_INIT; /* has no maximum, so printing cannot fail */
	size_t found = 0;

	for (size_t i = 0; i < f->lease_count; i++) {
		const struct lease_facts *l = &f->leases[i];

		if (!removes_holder(ch, l))
			continue;
		/* The lease of a dead server is known until it expires. */
		if (job_name_of(l->name) && ch->members.is_present(ch->members.arg, &l->holder))
			consequences_add(list, CONSEQUENCE_JOB_RUNNING, rate_outage(ch), l->name,
				"job '%s' is still running on %s", job_name_of(l->name), l->holder_name);
		if (++found <= CONSEQUENCES_HOLDERS_NAMED)
			(void)buf_printf(&text, "%s%s holds %s '%s'", found > 1 ? ", " : "", l->holder_name,
				node_facts_find_service(f, l->name) ? "service" : "lease", l->name);
	}
	if (found > CONSEQUENCES_HOLDERS_NAMED)
		(void)buf_printf(&text, " (and %zu more)", found - CONSEQUENCES_HOLDERS_NAMED);
	if (found > 0)
		consequences_add(list, CONSEQUENCE_REMOVES_LEASE_HOLDER, SEVERITY_WARNING, NULL,
			"%s. Removing a holder interrupts its work%s%s", buf_cstr(&text), ch->is_plan ? ". " : "",
			ch->is_plan ? "To hand over first, run on the holder: p2posctl node drain --wait" : "");
	buf_deinit(&text);
}

void consequences_predict_change(struct consequences *list, const struct operation_change *ch,
	const struct node_facts *f)
{
	const struct change_effect *e = &ch->effect;

	if (ch->lacks_quorum)
		consequences_add(list, CONSEQUENCE_NO_QUORUM, SEVERITY_BLOCKING, NULL,
			"this node has no quorum, so the other members could make a conflicting change");
	if (change_find_lockout(e) != CHANGE_LOCKOUT_NONE)
		predict_lockouts(list, e);
	if (e->quorum.is_kept && ch->lease_risks.lacks_handover)
		consequences_add(list, CONSEQUENCE_LOCKS_OUT_QUORUM, SEVERITY_BLOCKING, NULL,
			"all voters would be new servers, which cannot take over the leases from removed ones: add "
			"them first, and remove the old voters in a second change");
	if (e->quorum.is_kept && f->voter_count[ELECTORATE_LEASES] > 0)
		predict_unusable_voters(list, ch, f);
	if (e->quorum.is_kept)
		predict_drained_voters(list, ch, f);
	if (e->quorum.is_kept)
		predict_turn(list, ch, f);
	if (e->quorum.cut_off)
		consequences_add(list, CONSEQUENCE_REMOVES_ONLY_RELAY, SEVERITY_WARNING, NULL,
			"%zu member%s would be cut off from the others, with no relay between them", e->quorum.cut_off,
			e->quorum.cut_off == 1 ? "" : "s");
	if (e->skew_ms)
		consequences_add(list, CONSEQUENCE_CLOCK_SKEW, SEVERITY_WARNING, NULL,
			"this node's clock is %.1f s %s the other members", (double)llabs(e->skew_ms) / 1000.0,
			e->skew_ms < 0 ? "behind" : "ahead of");
	predict_lease_risks(list, ch);
	if (e->tolerates_no_failure)
		consequences_add(list, CONSEQUENCE_NO_SPARE, SEVERITY_WARNING, NULL,
			"the cluster would tolerate no failure: losing one more %s would lose quorum",
			e->quorum.voters < e->members ? "voter" : "member");
	predict_removed_holders(list, ch, f);
	if (e->quorum.is_kept && f->service_count > 0)
		predict_services(list, ch, f);
	if (ch->revoked_invitations)
		consequences_add(list, CONSEQUENCE_REVOKES_INVITATIONS, SEVERITY_WARNING, NULL,
			"removing a member revokes the invitations that it issued: %zu %s still open",
			ch->revoked_invitations, ch->revoked_invitations == 1 ? "is" : "are");
}
