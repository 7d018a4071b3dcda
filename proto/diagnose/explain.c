/* SPDX-License-Identifier: Apache-2.0 */
/* explain.c: why things are as they are, in plain words (p2pos.md section 9; features.md N-08).
 *
 * The first line names the cause with its numbers; then each member that counts as offline, with
 * the last evidence of it and the last failed dial; then what would change it. */
#include "proto/diagnose/explain.h"

#include "proto/base/err.h"
#include "proto/base/rfc3339.h"
#include "proto/cluster/inspect.h"
#include "proto/cluster/restore.h"
#include "proto/diagnose/causes.h"
#include "proto/diagnose/problem.h"
#include <stdio.h>
#include <string.h>

#define EXPLAIN_BYTES_MAX   65536 /* more is cut at a line */
#define EXPLAIN_MEMBERS_MAX 32    /* offline members told of one by one; the rest is a number */
#define EXPLAIN_ADDRS_MAX   8
#define EXPLAIN_CONTACT_SEC 90

void explain_deinit(struct explain *e)
{
	buf_deinit(&e->words);
	buf_deinit(&e->lines);
	buf_deinit(&e->notes);
	buf_deinit(&e->remedies);
	buf_deinit(&e->diagnosis);
	buf_deinit(&e->counts);
	buf_deinit(&e->remarks);
}

/* Running over the maximum leaves out lines at the end: there is nothing better to do. */
#define SAY(e, ...) ((void)buf_printf(&(e)->lines, __VA_ARGS__))
/* The same line, indented, and once more among those of its kind. */
#define SAY_AS(e, kind, ...)                                                                       \
	do {                                                                                       \
		SAY(e, "  " __VA_ARGS__);                                                          \
		(void)buf_printf(&(e)->kind, __VA_ARGS__);                                         \
	} while (0)
#define ADVISE(e, ...)  SAY_AS(e, remedies, __VA_ARGS__)
#define RESTATE(e, ...) SAY_AS(e, notes, __VA_ARGS__) /* what the problems say too */
#define NOTE(e, ...)                                                                                                   \
	do {                                                                                                           \
		RESTATE(e, __VA_ARGS__);                                                                               \
		(void)buf_printf(&(e)->remarks, __VA_ARGS__);                                                          \
	} while (0)

/* The first line when nothing more telling was found; else a remark. */
#define HEAD(e, ...)                                                                               \
	do {                                                                                       \
		if ((e)->lines.len == 0) {                                                         \
			SAY(e, "unconfigured: " __VA_ARGS__);                                      \
			(void)buf_printf(&(e)->diagnosis, __VA_ARGS__);                            \
		} else {                                                                           \
			NOTE(e, __VA_ARGS__);                                                      \
		}                                                                                  \
	} while (0)

static void explain_init(struct explain *e)
{
	*e = (struct explain){.words = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.lines = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.notes = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.remedies = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.diagnosis = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.counts = BUF_WITH_MAX(EXPLAIN_BYTES_MAX),
		.remarks = BUF_WITH_MAX(EXPLAIN_BYTES_MAX)};
}

static const char *ago(wall_t then, wall_t now, char *to, size_t size)
{
	int64_t s = wall_diff_ms(now, then) / 1000;

	if (wall_is_zero(then))
		(void)snprintf(to, size, "never");
	else if (s < 0)
		(void)snprintf(to, size, "just now");
	else if (s < 120)
		(void)snprintf(to, size, "%lld s ago", (long long)s);
	else if (s < 7200)
		(void)snprintf(to, size, "%lld min ago", (long long)(s / 60));
	else if (s < 172800)
		(void)snprintf(to, size, "%lld h ago", (long long)(s / 3600));
	else
		(void)snprintf(to, size, "%lld days ago", (long long)(s / 86400));
	return to;
}

static void say_dial(struct explain *e, const struct core_member *m, wall_t wall)
{
	char addr[MADDR_TEXT_MAX + 1], when[40];

	if (m->dial_err)
		SAY(e, "    last dial: %s failed at %s %s: %s (%u in a row)\n",
			maddr_text(&m->dial_addr, addr), core_stage_name(m->dial_stage),
			ago(m->dial_at, wall, when, sizeof(when)), err_text(m->dial_err),
			m->dial_failures);
	if (m->addr_count == 0)
		SAY(e,
			"    no address is known for it: add one to init_connections or DNS, or wait for it to "
			"connect\n");
	else if (m->dialling)
		SAY(e, "    a dial is in progress\n");
	else if (m->dial_in_ms >= 0)
		SAY(e, "    next dial in %.1f s, %zu address%s known\n",
			(double)m->dial_in_ms / 1000.0, m->addr_count,
			m->addr_count == 1 ? "" : "es");
}

static void say_offline(struct explain *e, const struct core_member *m, wall_t wall)
{
	char when[40], at[RFC3339_SIZE];

	if (peer_id_is_none(&m->peer)) {
		ADVISE(e, "%s is not a valid peer ID and can never be online; remove it from the membership\n",
			m->text);
		return;
	}
	if (!wall_is_zero(m->drained_at)) {
		SAY(e, "  %s is offline: drained by an operator since %s\n", m->text,
			rfc3339_text(m->drained_at, at));
		return;
	}
	SAY(e, "  %s is offline: %s; last seen %s\n", m->text, cause_describe_loss(m->loss, m->why),
		ago(m->last_seen, wall, when, sizeof(when)));
	say_dial(e, m, wall);
}

static void say_offline_members(const struct core *c, wall_t wall, mono_t now, struct explain *e)
{
	struct core_member m;
	size_t offline = 0;

	for (size_t i = 0; core_next_member(c, &i, CORE_PICK_VOTERS, wall, now, &m);)
		if (!m.online && !m.is_non_voting && ++offline <= EXPLAIN_MEMBERS_MAX)
			say_offline(e, &m, wall);
	if (offline > EXPLAIN_MEMBERS_MAX)
		SAY(e, "  … and %zu more are offline\n", offline - EXPLAIN_MEMBERS_MAX);
}

/* ---- unconfigured ---- */

static void say_sources(const struct core *c, const struct addrs *seeds, wall_t wall, mono_t now,
	struct explain *e)
{
	struct core_peer p;
	size_t peers = 0;

	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p)) {
		const struct addr *failed = addrs_last_failure(p.addrs);
		char id[PEER_ID_TEXT_SIZE], addr[MADDR_TEXT_MAX + 1], when[40];
		struct maddr a;

		if (p.is_self || (p.conn.klass == CORE_REFUSED && !p.addrs->count) || ++peers > EXPLAIN_ADDRS_MAX)
			continue;
		if (p.conn.klass != CORE_REFUSED)
			NOTE(e, "connected to %s\n", core_display_name(c, p.id, id));
		if (p.conn.klass != CORE_REFUSED || !failed)
			continue;
		addr_copy(failed, &a);
		NOTE(e, "%s failed at %s %s: %s\n", maddr_text(&a, addr),
			core_stage_name((enum core_stage)failed->stage),
			ago(failed->tried, wall, when, sizeof(when)), err_text(failed->err));
	}
	for (size_t i = 0; i < seeds->count && i < EXPLAIN_ADDRS_MAX; i++) {
		const struct addr *a = seeds->list[i];
		char addr[MADDR_TEXT_MAX + 1], when[40];
		struct maddr ma;

		if (!a->err)
			continue;
		addr_copy(a, &ma);
		NOTE(e, "%s failed at %s %s: %s\n", maddr_text(&ma, addr),
			core_stage_name((enum core_stage)a->stage),
			ago(a->tried, wall, when, sizeof(when)), err_text(a->err));
	}
	if (peers == 0 && seeds->count == 0)
		ADVISE(e,
			"no address of any other node is known; retry discovery: p2posctl bootstrap run\n");
}

/* A member closes the connection of a guest after a minute, so a recent dial counts until the next one fails. */
static bool has_working_address(const struct addrs *addrs, wall_t wall)
{
	for (size_t i = 0; i < addrs->count; i++)
		if (addrs->list[i]->failures == 0 && wall.sec - addrs->list[i]->worked < EXPLAIN_CONTACT_SEC)
			return true;
	return false;
}

static bool reaches_a_peer(const struct core *c, const struct addrs *seeds, wall_t wall, mono_t now)
{
	struct core_peer p;

	for (bool more = core_peer_first(c, now, &p); more; more = core_peer_next(c, now, &p)) {
		if (p.is_self || p.conn.is_silent)
			continue;
		if (p.conn.klass != CORE_REFUSED || has_working_address(p.addrs, wall))
			return true;
	}
	return has_working_address(seeds, wall);
}

static void explain_unconfigured(
	const struct core *c, const struct core_view *v, wall_t wall, mono_t now, struct explain *e)
{
	char id[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];
	struct core_details d;

	core_inspect(c, now, &d);
	if (!d.has_system_key && !d.accepts_any_issuer) {
		e->cause = "no_system_pubkey";
		HEAD(e, "system_pubkey is not set, so this node cannot verify membership snapshots\n");
		ADVISE(e, "set it from the join string of any member: p2posctl join STRING\n");
		return;
	}
	if (!v->snapshot) {
		bool lost = v->floor.issued_at.sec != 0, is_reached = reaches_a_peer(c, d.seeds, wall, now);

		e->cause = lost ? "list_lost" : "no_snapshot";
		if (lost)
			HEAD(e,
				"the membership snapshot was lost; this node accepts only a snapshot issued at %s or "
				"later\n",
				rfc3339_text(v->floor.issued_at, at));
		else if (is_reached)
			HEAD(e, "this node has no membership snapshot yet\n");
		if (!is_reached)
			HEAD(e, "this node reaches no member, and has no membership snapshot yet\n");
		if (d.has_unconfirmed_snapshot)
			NOTE(e,
				"a snapshot with an expired admin proof was received; it is accepted only if at "
				"least 2 sources provide it\n");
		say_sources(c, d.seeds, wall, now, e);
		if (is_reached)
			ADVISE(e,
				"to approve this node, run on a member: p2posctl member approve %s --admin-key "
				"@admin.key\n",
				peer_id_text(&v->self, id));
		else if (e->remedies.len == 0)
			ADVISE(e, "check that p2posd runs on a member, and that no firewall blocks its port for TCP "
				  "and UDP\n");
		return;
	}
	e->cause = v->was_removed ? "removed" : "not_a_member";
	HEAD(e, "the snapshot issued at %s has %zu members, and this node is not one of them\n",
		rfc3339_text(v->snapshot->issued_at, at), v->members);
	if (v->was_removed)
		NOTE(e, "%s\n", v->reason);
	ADVISE(e, "to add this node, run on a member: p2posctl member add %s --admin-key @admin.key\n",
		peer_id_text(&v->self, id));
}

/* ---- configured ---- */

static const char *name_voter(const struct core_view *v)
{
	return v->voters < v->members ? "voter" : "member";
}

static void say_doubts(const struct core_view *v, wall_t wall, struct explain *e)
{
	if (v->self_doubt)
		RESTATE(e,
			"this node suspects a local problem (%s) and waits longer before it declares a member dead\n",
			v->self_doubt_why);
	if (v->single_source)
		RESTATE(e, "only one source has provided this snapshot so far\n");
	if (wall_cmp(wall, v->snapshot->issued_at) < 0)
		NOTE(e, "the snapshot's issue time is ahead of this node's clock\n");
}

/* "silence:12D3…" with the name of whom it is about. */
static const char *reason_called(const struct core *c, const struct core_view *v, char *to, size_t size)
{
	const char *colon = strrchr(v->reason, ':');
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id about;

	if (!colon || peer_id_parse(bytes_str(colon + 1), &about))
		return v->reason;
	(void)snprintf(to, size, "%.*s:%s", (int)(colon - v->reason), v->reason, core_display_name(c, &about, id));
	return to;
}

static void explain_configured(
	const struct core *c, const struct core_view *v, wall_t wall, mono_t now, struct explain *e)
{
	e->cause = v->state == CORE_HEALTHY ? "quorum" : "too_few_online";
	say_doubts(v, wall, e);
	say_offline_members(c, wall, now, e);
	if (v->voters < v->members)
		NOTE(e, "%zu of %zu non-voting members are online; they do not count for the quorum\n",
			v->online - v->voters_online, v->members - v->voters);
	if (v->outdated != CORE_UP_TO_DATE) { /* its counts are those of the old membership */
		if (v->state == CORE_DEGRADED)
			e->cause = "membership_outdated";
		return;
	}
	if (core_is_unconfirmed(c) && v->voters_online >= v->needed) {
		e->cause = "restored";
		NOTE(e, RESTORE_TEXT "\n");
		if (core_is_restored_alone(c))
			ADVISE(e, "%s\n", problem_get(PROBLEM_RESTORED_ALONE)->remedy);
		else
			ADVISE(e, "wait: it asks the peers that it can find, which takes 10 to 30 seconds\n");
	} else if (v->state == CORE_DEGRADED) {
		e->has_outlook = true;
		ADVISE(e, "the node becomes healthy when %zu more %s%s online\n", v->needed - v->voters_online,
			name_voter(v), v->needed - v->voters_online == 1 ? " is" : "s are");
	}
}

/* The state, the most telling finding and the counts. An unconfigured node without a finding leaves it to HEAD. */
static void say_first_line(const struct core *c, const struct core_view *v, const struct findings *f,
	wall_t wall, struct explain *e)
{
	char when[40], why[CORE_REASON_SIZE];

	if (f->count)
		(void)buf_put_str(&e->diagnosis, f->list[0].text);
	if (v->state != CORE_UNCONFIGURED)
		(void)buf_printf(&e->counts, "%zu of %zu %ss are online, quorum is %zu; last state change %s (%s)",
			v->voters_online, v->voters, name_voter(v), v->needed,
			ago(v->state_since, wall, when, sizeof(when)), reason_called(c, v, why, sizeof(why)));
	if (f->count || e->counts.len)
		SAY(e, "%s: %s%s%s\n", core_state_name(v->state), buf_cstr(&e->diagnosis),
			f->count && e->counts.len ? "; " : "", buf_cstr(&e->counts));
}

void core_explain(const struct core *c, const struct findings *f, wall_t wall, mono_t now, struct explain *ret)
{
	struct core_view v;

	explain_init(ret);
	core_view(c, wall, now, &v);
	say_first_line(c, &v, f, wall, ret);
	for (size_t i = 0; i < f->count; i++) {
		(void)buf_printf(&ret->words, "%s\n", f->list[i].cause);
		if (i > 0)
			RESTATE(ret, "%s\n", f->list[i].text);
		if (f->list[i].remedy[0])
			ADVISE(ret, "%s\n", f->list[i].remedy);
	}
	if (v.state == CORE_UNCONFIGURED)
		explain_unconfigured(c, &v, wall, now, ret);
	else
		explain_configured(c, &v, wall, now, ret);
	ret->finding = f->count ? f->list[0].cause : NULL;
}

/* ---- one peer ---- */

static void say_addrs(
	const struct core *c, const struct peer_id *peer, wall_t wall, struct explain *e)
{
	struct core_addr a;

	for (size_t i = 0; i < EXPLAIN_ADDRS_MAX && core_addr_at(c, peer, i, &a); i++) {
		char text[MADDR_TEXT_MAX + 1], when[40];

		if (a.err)
			SAY(e, "  %s (%s): failed %s: %s\n", maddr_text(&a.addr, text),
				core_addr_from_name(a.from), ago(a.tried, wall, when, sizeof(when)),
				err_text(a.err));
		else
			SAY(e, "  %s (%s)\n", maddr_text(&a.addr, text),
				core_addr_from_name(a.from));
	}
}

static void explain_member(
	const struct core_member *m, const char *id, wall_t wall, struct explain *e)
{
	char when[40], seen[40], addr[MADDR_TEXT_MAX + 1], at[RFC3339_SIZE];

	if (m->self) {
		e->cause = "self";
		SAY(e, "%s is this node\n", id);
		return;
	}
	if (!m->online && !wall_is_zero(m->drained_at)) {
		e->cause = "drained";
		SAY(e, "%s is offline: drained by an operator since %s; last seen %s\n", id,
			rfc3339_text(m->drained_at, at), ago(m->last_seen, wall, seen, sizeof(seen)));
		return;
	}
	if (!wall_is_zero(m->drained_at))
		SAY(e,
			"%s has been drained by an operator since %s: it acquires no leases and may shut down at any "
			"time\n", id,
			rfc3339_text(m->drained_at, at));
	e->cause = m->online ? (m->conn ? "online" : "online_relayed") : m->why;
	if (!m->online)
		SAY(e, "%s is offline: %s; last seen %s\n", id, cause_describe_loss(m->loss, m->why),
			ago(m->last_seen, wall, seen, sizeof(seen)));
	else if (m->conn)
		SAY(e, "%s is online: came online %s, connected at %s, last seen %s (%s)\n", id,
			ago(m->since, wall, when, sizeof(when)), maddr_text(&m->addr, addr),
			ago(m->last_seen, wall, seen, sizeof(seen)), m->why);
	else
		SAY(e,
			"%s is online indirectly: another member heard from it %s, but this "
			"node has no connection to it\n",
			id, ago(m->last_seen, wall, seen, sizeof(seen)));
	if (m->suspected)
		SAY(e, "  it is suspected because it does not respond; %zu other member%s this\n",
			m->witnesses, m->witnesses == 1 ? " confirms" : "s confirm");
	if (!m->conn)
		say_dial(e, m, wall);
	if (m->has_skew && (m->skew_ms > 2000 || m->skew_ms < -2000))
		SAY(e, "  its clock is %.1f s %s this node's\n",
			(double)(m->skew_ms < 0 ? -m->skew_ms : m->skew_ms) / 1000.0,
			m->skew_ms < 0 ? "behind" : "ahead of");
}

void core_explain_peer(const struct core *c, const struct peer_id *peer, wall_t wall, mono_t now,
	struct explain *ret)
{
	struct core_peer p;
	bool is_known = core_peer_get(c, peer, now, &p);
	struct join_request request;
	struct core_member m;
	const char *name = core_name(c, peer);
	char id[PEER_ID_TEXT_SIZE], called[PEER_ID_TEXT_SIZE + NODE_NAME_SIZE + 8];

	explain_init(ret);
	peer_id_text(peer, id);
	(void)snprintf(called, sizeof(called), name ? "%s (%s)" : "%s", name ? name : id, id);
	if (core_member_get(c, peer, wall, now, &m)) {
		explain_member(&m, called, wall, ret);
	} else if (is_known && p.conn.klass != CORE_REFUSED) {
		ret->cause = core_class_name(p.conn.klass);
		SAY(ret, "%s is not a member; it is connected as %s\n", id, ret->cause);
	} else {
		ret->cause = "not_a_member";
		SAY(ret, "%s is not a member of the cluster\n", id);
	}
	for (size_t i = 0; core_pending_at(c, i, &request); i++)
		if (peer_id_eq(&request.peer, peer) && join_request_is_of_removed(&request))
			SAY(ret, "  it was removed from the cluster, and has connected since\n");
		else if (peer_id_eq(&request.peer, peer))
			SAY(ret,
				"  it requested to join %u time%s; to approve it: p2posctl member approve %s "
				"--admin-key @admin.key\n",
				request.tries, request.tries == 1 ? "" : "s", id);
	if (is_known && p.close_detail[0])
		SAY(ret, "  its last connection ended with: %s\n", p.close_detail);
	say_addrs(c, peer, wall, ret);
}
