/* SPDX-License-Identifier: Apache-2.0 */
/* accept.c: judging snapshots (p2pos.md 3.5; features.md P-057 to P-068).
 *
 * The way of a snapshot is in members.h. Here is decided at each fork: is it newer, may it cost a
 * signature check, does it verify, does its proof still live or do enough others confirm it, may
 * its issuer change the list again already. */
#include "proto/cluster/core_parts.h"

#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/evidence.h"
#include "proto/p2pos/exchange.h"
#include <stdio.h>

#define SOURCES_WANTED      2
#define JOIN_ANSWERS_ENOUGH 3

#define STORE_FAILED "not stored: the database failed"

void accept_verdict(struct core *c, uint64_t token, enum snapshot_reason reason, bool unchanged,
	const char *error)
{
	struct news *n;

	if (!token)
		return;
	n = news_add(c, CORE_VERDICT);
	n->d.u.verdict = (struct core_verdict){.token = token,
		.applied = !error,
		.unchanged = unchanged,
		.reason = reason,
		.error = error ? error : ""};
	n->d.why = snapshot_reason_name(reason);
}

static void refuse(struct core *c, uint64_t token, enum snapshot_reason reason)
{
	accept_verdict(c, token, reason, false, snapshot_reason_text(reason));
}

/* Past the bound of R-14: who sent it may come again, and is told when. */
static void refuse_busy(struct core *c, uint64_t token, int64_t ms)
{
	struct news *n;

	assert(ms > 0);
	if (!token)
		return;
	n = news_add(c, CORE_VERDICT);
	(void)buf_printf(&n->bytes, VERIFY_BUSY_TEXT, (long long)(ms + 999) / 1000); /* no maximum */
	n->d.u.verdict = (struct core_verdict){
		.token = token, .reason = SNAPSHOT_RATE_LIMITED, .error = buf_cstr(&n->bytes)};
	n->d.why = snapshot_reason_name(SNAPSHOT_RATE_LIMITED);
}

void accept_pull_refused(struct core *c, const struct link *from, enum snapshot_reason reason)
{
	struct news *n = news_link(c, CORE_PULL_REFUSED, from, snapshot_reason_name(reason));

	n->d.u.reason = reason;
}

/* Answers everyone who asked about it, and forgets it. */
static void answer_all(
	struct core *c, struct judged *j, enum snapshot_reason reason, const char *error)
{
	for (size_t i = 0; j && i < j->token_count; i++)
		accept_verdict(c, j->tokens[i], reason, i > 0 && !error, error);
	judged_free(j);
}

/* ---- into force ---- */

static void begin_store(struct core *c, struct judged *j)
{
	struct members *m = &c->members;
	struct snapshot_stamp stamp = snapshot_stamp(&j->s);
	struct news *n;

	assert(!m->storing);
	/* Whatever way it took: nothing gets to the disk that is not above all before it. */
	assert(members_place(m, &stamp) == MEMBERS_NEWER);
	m->storing = j;
	n = news_add(c, CORE_STORE_SNAPSHOT);
	n->d.peer = j->from;
	n->d.u.store = (struct core_store){
		.token = ++m->store_token, .snapshot = &j->s, .source = j->source};
}

/* Accepted: to the disk now, or as soon as the disk and the issuer's rate allow. */
static void commit(struct core *c, struct judged *j, mono_t now)
{
	struct members *m = &c->members;

	if (!m->storing && !m->waiting && members_may_apply(m, &j->s.issuer, now)) {
		begin_store(c, j);
		return;
	}
	if (m->waiting) {
		lost_change_check(&c->lost, &j->s, &m->waiting->s, now);
		news_from_membership(c);
		answer_all(c, m->waiting, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	}
	m->waiting = j;
	core_arm_by(c, TIMER_APPLY, mono_max(now, members_apply_at(m, &j->s.issuer)));
}

void accept_next(struct core *c, mono_t now)
{
	struct members *m = &c->members;
	struct judged *j = m->waiting;

	if (!j || m->storing)
		return;
	if (!members_may_apply(m, &j->s.issuer, now)) {
		core_arm(c, TIMER_APPLY, members_apply_at(m, &j->s.issuer));
		return;
	}
	m->waiting = NULL;
	begin_store(c, j);
}

/* A list is in force: what was gathered while there was none, or is not above it, has no business any
 * more. */
static void drop_outdated(struct core *c)
{
	struct members *m = &c->members;
	struct snapshot_stamp late = {0};

	assert(m->has_held);
	answer_all(c, m->join, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	m->join = NULL;
	if (m->late)
		late = snapshot_stamp(&m->late->s);
	if (!m->late || members_place(m, &late) == MEMBERS_NEWER)
		return;
	answer_all(c, m->late, SNAPSHOT_STALE, snapshot_reason_text(SNAPSHOT_STALE));
	m->late = NULL;
}

void core_stored(struct core *c, uint64_t token, bool ok, wall_t wall, mono_t now)
{
	struct members *m = &c->members;
	struct snapshot old = {0};
	struct judged *j;

	if (!m->storing || token != m->store_token)
		return;
	if (!ok) {
		j = m->storing;
		m->storing = NULL;
		news_alert(c, "storage_failed", NULL,
			"a new membership snapshot could not be stored and was not applied");
		answer_all(c, j, SNAPSHOT_OK, STORE_FAILED);
	} else {
		j = members_commit(m, &old, wall);
		drop_outdated(c);
		apply_held(c, &old, wall, now);
		lost_change_check(&c->lost, &m->held, &old, now);
		news_from_membership(c);
		snapshot_deinit(&m->before);
		buf_deinit(&old.raw);
		m->before = old;
		answer_all(c, j, SNAPSHOT_OK, NULL);
	}
	accept_next(c, now);
	core_settle(c, wall, now);
}

/* ---- two for one instant ---- */

static void tell_conflict(struct core *c, const struct snapshot *one, const struct snapshot *other)
{
	const struct snapshot *loser = snapshot_cmp(one, other) < 0 ? one : other;
	char id[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];
	struct news *n;

	if (!members_conflict_is_new(&c->members, loser->hash))
		return;
	n = news_add(c, CORE_EQUIVOCATION);
	n->d.peer = loser->issuer;
	if (evidence_print(&n->bytes, one, other))
		buf_reset(&n->bytes); /* two lists of a megabyte each: the alert has to do */
	news_alert(c, "equivocation", &loser->issuer,
		"two valid snapshots have the same issue time %s, one of them signed by %s; all nodes choose the same "
		"one",
		rfc3339_text(loser->issued_at, at), peer_id_text(&loser->issuer, id));
}

/* ---- while others are asked ---- */

struct sources_count {
	size_t answered; /* conns that answered a pull, with whatever */
	size_t with_list;
	size_t agreeing; /* …with exactly that one */
	size_t open;     /* still expected to answer */
};

static struct sources_count count_sources(
	const struct core *c, const struct snapshot_stamp *s, mono_t now)
{
	struct sources_count n = {.open = c->dial_count};

	for (const struct link *l = c->links; l; l = l->hh.next) {
		struct spread_status t = spread_status(&l->spread);

		if (l->closing)
			continue;
		n.open += t.is_pulling || t.is_pull_queued ||
			  (!l->identified && mono_since_ms(now, l->up) < MEMBERS_JOIN_MS);
		n.answered += t.has_answered_pull;
		n.with_list += t.has_answered_pull && t.has;
		n.agreeing += t.has && snapshot_stamp_cmp(t.has, s) == 0;
	}
	return n;
}

/* How many sources there could be at all. Without a list nobody is kept who has neither conn nor address. */
static size_t sources_known(const struct core *c)
{
	size_t n = c->seeds.count;

	for (const struct peer *p = c->peers; p; p = p->hh.next)
		n += !p->is_self;
	return n;
}

/* No list is held: the newest of what several sources gave, once they had their time. */
static void review_join(struct core *c, bool time_is_up, mono_t now)
{
	struct members *m = &c->members;
	struct judged *best = m->join;
	struct snapshot_stamp s;
	struct sources_count n;

	if (m->late) {
		s = snapshot_stamp(&m->late->s);
		n = count_sources(c, &s, now);
		if (time_is_up && n.agreeing == n.with_list &&
			n.agreeing >= (sources_known(c) < SOURCES_WANTED ? 1 : SOURCES_WANTED) &&
			(!best || snapshot_cmp(&m->late->s, &best->s) > 0)) {
			best = m->late;
			m->late = NULL;
		}
	}
	if (!best)
		return;
	s = snapshot_stamp(&best->s);
	n = count_sources(c, &s, now);
	if (!time_is_up && n.open > 0 && n.with_list < JOIN_ANSWERS_ENOUGH)
		return;
	if (best == m->join)
		m->join = NULL;
	m->single_source = n.agreeing < SOURCES_WANTED;
	commit(c, best, now);
}

/* A list is held: more than half of its connected members must serve the new one. */
static void review_late(struct core *c, mono_t now)
{
	struct members *m = &c->members;
	size_t connected = c->class_count[CORE_MEMBER], agreeing = 0;
	size_t least = m->held.member_count <= 2 ? 1 : 2;
	struct snapshot_stamp s;
	struct judged *j = m->late;

	if (!j)
		return;
	s = snapshot_stamp(&j->s);
	for (const struct list *n = c->by_heard.next; n != &c->by_heard; n = n->next) {
		struct spread_status t = spread_status(&list_entry(n, struct link, order)->spread);

		agreeing += t.has && snapshot_stamp_cmp(t.has, &s) == 0;
	}
	if (2 * agreeing <= connected || agreeing < least)
		return;
	m->late = NULL;
	commit(c, j, now);
}

void accept_review(struct core *c, bool time_is_up, wall_t wall, mono_t now)
{
	(void)wall;
	if (c->members.storing || c->members.waiting)
		return;
	if (c->members.has_held)
		review_late(c, now);
	else
		review_join(c, time_is_up, now);
}

/* Keeps the newer of the two in the slot. They were pulled: nobody waits for a verdict. */
static bool keep(struct judged **slot, struct judged *j)
{
	assert(j->token_count == 0 && (!*slot || snapshot_cmp(&(*slot)->s, &j->s) != 0));
	if (*slot && snapshot_cmp(&(*slot)->s, &j->s) > 0) {
		judged_free(j);
		return false;
	}
	judged_free(*slot);
	*slot = j;
	return true;
}

/* ---- one arrives ---- */

/* May a signature that `from` sent be checked? 0, or the milliseconds after which to come again. */
static int64_t busy_ms(struct core *c, const struct link *from, mono_t now)
{
	struct maddr remote = place_get(from->remote);

	return verify_take_check(&c->verify, &from->verify, &remote, now);
}

/* Lists of guests cost time before anything is known of them. 0, or the milliseconds after which to come again. */
static int64_t unread_ms(struct link *from, size_t bytes, mono_t now)
{
	if (!from || (from->klass != CORE_GUEST && from->klass != CORE_CONTACT))
		return 0;
	return verify_take_read(&from->verify, bytes, now);
}

static void blame(struct core *c, struct link *from, enum snapshot_reason reason, mono_t now)
{
	if (!from || (reason != SNAPSHOT_SIGNATURE && reason != SNAPSHOT_PROOF_SIGNATURE &&
			     reason != SNAPSHOT_RESET))
		return;
	verify_note_forged(&from->verify, now);
	news_alert(c, "bad_signature", &from->peer->id, "the peer sent a snapshot that failed verification: %s",
		snapshot_reason_text(reason));
}

/* For the explanation: why others' lists are of no use here. */
static void note_refused(
	struct core *c, const struct snapshot *s, enum snapshot_reason why, wall_t wall)
{
	c->refused = (struct core_rejection){.why = why,
		.at = wall,
		.issued_at = s->issued_at,
		.proof_from = s->proof.valid_from,
		.proof_to = s->proof.valid_to};
	(void)text_copy(
		c->refused.cluster_id, sizeof(c->refused.cluster_id), bytes_str(s->cluster_id));
}

static int check(struct core *c, const struct snapshot *s, enum snapshot_source source,
	struct link *from, wall_t wall, mono_t now, enum snapshot_reason *ret_reason)
{
	struct snapshot_rules rules = {.cluster_id = c->cluster_id,
		.system = c->has_system ? &c->system : NULL,
		.insecure_accept_any_issuer = c->insecure,
		.source = source,
		.now = wall};
	int err = snapshot_check(s, &rules, ret_reason);

	if (!err)
		return 0;
	note_refused(c, s, *ret_reason, wall);
	blame(c, from, *ret_reason, now);
	if (*ret_reason == SNAPSHOT_FUTURE) {
		char at[RFC3339_SIZE];

		news_alert(c, "snapshot_from_future", &s->issuer,
			"a snapshot is dated %s, more than 5 minutes ahead of this node's clock",
			rfc3339_text(s->issued_at, at));
	}
	return err;
}

/* True when it was dealt with without looking at its signatures. */
static bool is_known(struct core *c, const struct snapshot *s, uint64_t token)
{
	struct members *m = &c->members;
	struct snapshot_stamp stamp = snapshot_stamp(s);

	switch (members_place(m, &stamp)) {
	case MEMBERS_IS_HELD: accept_verdict(c, token, SNAPSHOT_OK, true, NULL); return true;
	case MEMBERS_IS_STORING:
		if (!judged_add_token(m->storing, token))
			refuse(c, token, SNAPSHOT_RATE_LIMITED);
		return true;
	case MEMBERS_IS_WAITING:
		if (!judged_add_token(m->waiting, token))
			refuse(c, token, SNAPSHOT_RATE_LIMITED);
		return true;
	case MEMBERS_STALE:
		if (members_conflict(m, s) || lost_change_is_new(&c->lost, s))
			return false; /* it lost a tie, or its change: that has to be proven and told */
		refuse(c, token, m->has_held && reset_refuses(&m->held.reset, &s->issuer, s->hash)
					 ? SNAPSHOT_ISSUER_REVOKED
					 : SNAPSHOT_STALE);
		return true;
	case MEMBERS_NEWER: break;
	}
	return false;
}

void accept_reset(const struct core *c, struct snapshot *s, enum snapshot_source source,
	const struct link *from)
{
	const struct members *m = &c->members;
	const struct snapshot *newest = m->storing ? &m->storing->s : &m->held;
	const struct reset *r = &newest->reset;
	bool by_issuer = source == SNAPSHOT_LOCAL ||
		(source == SNAPSHOT_PUSHED && from && peer_id_eq(&from->peer->id, &s->issuer));

	if (s->reset.number || !r->number || wall_cmp(s->issued_at, r->from) < 0 ||
		reset_is_void(r, s->hash) || reset_refuses(r, &s->issuer, s->hash))
		return;
	if (by_issuer || wall_cmp(s->issued_at, r->until) > 0 ||
		memcmp(s->hash, newest->hash, sizeof(s->hash)) == 0)
		(void)snapshot_put_reset(s, r); /* without room for it, it is an old one */
}

static bool is_late(const struct core *c, const struct snapshot *s, wall_t wall)
{
	return c->has_system && snapshot_proof_now(s, wall) != ADMIN_PROOF_OK;
}

/* Verified and pulled: straight on, or to be confirmed by others first. */
static void take_pulled(struct core *c, struct judged *j, wall_t wall, mono_t now)
{
	struct members *m = &c->members;
	bool late = is_late(c, &j->s, wall);

	if (!late && m->has_held) {
		commit(c, j, now);
		return;
	}
	if (!keep(late ? &m->late : &m->join, j))
		return;
	if (!m->has_held) {
		core_arm_by(c, TIMER_JOIN, mono_add_ms(now, MEMBERS_JOIN_MS));
		return;
	}
	/* Who else has it? */
	core_arm_by(c, TIMER_SYNC, now);
}

/* Was the reset beside `s` made without knowledge of the list in force, which is of the same count and later,
 * by a date that has come? Then that goes on, and the reset stands beside it. */
static void keep_held(const struct core *c, struct snapshot *s, wall_t wall)
{
	const struct snapshot *held = &c->members.held;
	const struct reset *r = &s->reset;
	struct snapshot same;

	if (!c->members.has_held || r->number <= held->reset.number || reset_is_void(r, held->hash) ||
		reset_refuses(r, &held->issuer, held->hash) || wall_cmp(held->issued_at, r->until) <= 0 ||
		wall_cmp(held->issued_at, s->issued_at) <= 0 ||
		wall_cmp(held->issued_at, wall_add_sec(wall, SNAPSHOT_FUTURE_SEC)) > 0 ||
		is_late(c, held, wall) || snapshot_parse(buf_bytes(&held->raw), &same, NULL))
		return;
	if (snapshot_put_reset(&same, r)) { /* no room for it */
		snapshot_deinit(&same);
		return;
	}
	snapshot_deinit(s);
	*s = same;
}

void accept_offer(struct core *c, struct snapshot *take_s, enum snapshot_source source,
	struct link *from, uint64_t token, wall_t wall, mono_t now)
{
	struct members *m = &c->members;
	const struct membership_conn conn = from ? describe_link(from) : (struct membership_conn){0};
	const struct snapshot *rival;
	struct snapshot_stamp stamp = snapshot_stamp(take_s);
	enum snapshot_reason reason;
	struct judged *j;
	int64_t busy;

	if (!from || link_is_member(from))
		lost_change_learn_chain(&c->lost, take_s, now);
	news_from_membership(c);
	if (is_known(c, take_s, token))
		goto out;
	if (source == SNAPSHOT_PULLED && m->late && snapshot_cmp(&m->late->s, take_s) == 0)
		goto out; /* one more that has it; accept_review() counts */
	if (source == SNAPSHOT_PULLED && m->join && snapshot_cmp(&m->join->s, take_s) == 0)
		goto out;
	busy = source == SNAPSHOT_PUSHED && from ? busy_ms(c, from, now) : 0;
	if (busy) {
		refuse_busy(c, token, busy);
		if (link_is_member(from)) { /* at our own pace instead */
			spread_queue_pull(&c->spread, &conn);
			snapshots_start_pulls(c, now);
		}
		goto out;
	}
	if (check(c, take_s, source, from, wall, now, &reason)) {
		refuse(c, token, reason);
		if (source == SNAPSHOT_PULLED && from)
			accept_pull_refused(c, from, reason);
		if (from && spread_left_out(&c->spread, &conn, take_s))
			mark_excluding(c, from, wall, now);
		goto out;
	}
	if (!snapshot_check_chain(take_s) && from)
		verify_note_forged(&from->verify, now);
	rival = members_conflict(m, take_s);
	if (rival)
		tell_conflict(c, take_s, rival);
	if (members_place(m, &stamp) != MEMBERS_NEWER) {
		if (m->has_held && !rival)
			lost_change_report(&c->lost, &m->held, take_s);
		news_from_membership(c);
		refuse(c, token, SNAPSHOT_STALE);
		goto out;
	}
	if (source == SNAPSHOT_PUSHED && from && peer_id_eq(&from->peer->id, &take_s->issuer))
		(void)gate_admin(c, from, now); /* when there is room for one */
	keep_held(c, take_s, wall);
	j = judged_new(take_s, source, from ? &from->peer->id : NULL, token);
	if (source == SNAPSHOT_PULLED) {
		take_pulled(c, j, wall, now);
	} else {
		m->single_source = false;
		commit(c, j, now);
	}
out:
	snapshot_deinit(take_s);
	*take_s = (struct snapshot){0};
}

static void knows(struct core *c, struct link *l, const struct snapshot_stamp *stamp)
{
	struct membership_conn conn = describe_link(l);

	spread_knows(&c->spread, &conn, stamp);
	news_from_membership(c);
}

/* A guest showed an old list: was it a member? Then it is owed the one in force. */
static void claim(struct core *c, struct link *l, const struct snapshot *s, wall_t wall)
{
	struct snapshot_rules rules = {.cluster_id = c->cluster_id,
		.system = c->has_system ? &c->system : NULL,
		.insecure_accept_any_issuer = c->insecure,
		.source = SNAPSHOT_STORED,
		.now = wall};
	enum snapshot_reason reason;
	struct membership_conn conn;

	if (l->klass != CORE_GUEST || l->peer->was_member || l->claimed || !c->members.has_held ||
		snapshot_cmp(s, &c->members.held) >= 0 || !snapshot_has_member(s, &l->peer->id))
		return;
	l->claimed = true; /* a guest may cost us one look at signatures */
	if (snapshot_check(s, &rules, &reason))
		return;
	l->peer->was_member = true;
	conn = describe_link(l);
	spread_offer(&c->spread, &conn);
	news_from_membership(c);
}

/* In a mesh everyone pushes a new list to everyone: after the first time its text is enough to
 * know it by. The snapshot in force or on its way to the disk that has just this text, or NULL. */
static const struct snapshot *by_text(const struct members *m, struct bytes json)
{
	json = text_trim(json);
	if (m->has_held && bytes_eq(json, text_trim(buf_bytes(&m->held.raw))))
		return &m->held;
	if (m->storing && bytes_eq(json, text_trim(buf_bytes(&m->storing->s.raw))))
		return &m->storing->s;
	return NULL;
}

void core_snapshot_in(struct core *c, uint64_t token, enum snapshot_source source, uint64_t conn,
	struct bytes json, wall_t wall, mono_t now)
{
	struct link *from = conn ? link_find(c, conn) : NULL;
	const struct snapshot *known = by_text(&c->members, json);
	struct snapshot s = {0};
	enum snapshot_reason reason;
	struct snapshot_stamp stamp;
	int64_t busy;

	if (known) {
		stamp = snapshot_stamp(known);
		if (from)
			knows(c, from, &stamp);
		(void)is_known(c, known, token); /* it is */
		core_settle(c, wall, now);
		return;
	}
	busy = unread_ms(from, json.len, now);
	if (busy) {
		refuse_busy(c, token, busy);
		core_settle(c, wall, now);
		return;
	}
	if (snapshot_parse(json, &s, &reason)) {
		refuse(c, token, reason);
		core_settle(c, wall, now);
		return;
	}
	accept_reset(c, &s, source, from);
	stamp = snapshot_stamp(&s);
	if (from) {
		knows(c, from, &stamp);
		claim(c, from, &s, wall);
	}
	accept_offer(c, &s, source, from, token, wall, now);
	accept_review(c, false, wall, now);
	core_settle(c, wall, now);
}

/* Nearly every answer carries the list that is in force here, as its text shows: a megabyte need
 * not be parsed to see that. Who hides our text in another place only says that it has it. */
static bool is_ours(const struct core *c, struct bytes json)
{
	const struct buf *raw = &c->members.held.raw;

	return c->members.has_held && raw->len > 0 && json.len >= raw->len &&
	       memmem(json.at, json.len, raw->data, raw->len) != NULL;
}

/* A second source agrees with what only one had said. */
static void confirm(struct core *c, const struct link *l)
{
	if (!c->members.single_source || peer_id_eq(&l->peer->id, &c->members.held_from))
		return;
	c->members.single_source = false;
	c->state_dirty = true;
}

void accept_pulled(struct core *c, struct link *l, struct bytes json, wall_t wall, mono_t now)
{
	struct pull_answer a = {0};
	struct snapshot_stamp stamp;
	enum snapshot_reason reason;

	if (is_ours(c, json)) {
		stamp = snapshot_stamp(&c->members.held);
		knows(c, l, &stamp);
		confirm(c, l);
		return;
	}
	if (pull_answer_parse(json, &a, &reason)) {
		accept_pull_refused(c, l, reason);
		return;
	}
	if (!a.has_snapshot) {
		pull_answer_deinit(&a);
		return;
	}
	accept_reset(c, &a.snapshot, SNAPSHOT_PULLED, l);
	stamp = snapshot_stamp(&a.snapshot);
	knows(c, l, &stamp);
	if (c->members.has_held && snapshot_cmp(&a.snapshot, &c->members.held) == 0)
		confirm(c, l);
	accept_offer(c, &a.snapshot, SNAPSHOT_PULLED, l, 0, wall, now);
	pull_answer_deinit(&a);
}
