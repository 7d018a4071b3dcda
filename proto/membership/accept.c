/* SPDX-License-Identifier: Apache-2.0 */
/* accept.c: judging snapshots (p2pos.md 3.5; features.md P-057 to P-068).
 *
 * The way of a snapshot is in members.h. Here is decided at each fork: is it newer, may it cost a
 * signature check, does it verify, does its proof still live or do enough others confirm it, may
 * its issuer change the list again already. */
#include "proto/membership/accept_private.h"

#include "proto/base/err.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/membership/described.h"
#include "proto/membership/lost_change.h"
#include "proto/membership/spread.h"
#include "proto/membership/verify_limits.h"
#include "proto/p2pos/evidence.h"
#include "proto/p2pos/exchange.h"

void accept_init(struct accept *a, const struct accept_opts *opts)
{
	*a = (struct accept){.o = *opts};
}

void accept_allow_any_issuer(struct accept *a, bool allow)
{
	a->allows_any_issuer = allow;
}

void accept_check(const struct accept *a)
{
	members_check(a->o.members);
	assert(!a->stored && a->replaced.member_count == 0);
}

static int verify(const struct accept *a, const struct snapshot *s, enum snapshot_source source, wall_t wall,
	enum snapshot_reason *ret_reason)
{
	struct snapshot_rules rules = {.cluster_id = a->o.cluster_id,
		.insecure_accept_any_issuer = a->allows_any_issuer,
		.source = source,
		.now = wall};

	/* The clock may have been corrected since `init`. A refusal would leave no membership that an admin could repair. */
	if (source == SNAPSHOT_LOCAL && !a->o.members->has_held && a->o.members->floor.issued_at.sec == 0)
		rules.source = SNAPSHOT_STORED;
	return key_policy_check_snapshot(members_key_policy(a->o.members), s, rules, ret_reason);
}

/* ---- verdicts ---- */

static void refuse(struct accept *a, uint64_t token, enum snapshot_reason reason)
{
	accept_verdict(a, token, reason, false, snapshot_reason_text(reason));
}

/* Past the bound of R-14: who sent it may come again, and is told when. */
static void refuse_busy(struct accept *a, uint64_t token, int64_t ms)
{
	struct membership_event *e;

	assert(ms > 0);
	if (!token)
		return;
	e = membership_emit(a->o.events, MEMBERSHIP_VERDICT, NULL);
	e->u.verdict = (struct membership_verdict){.token = token, .reason = SNAPSHOT_RATE_LIMITED};
	(void)buf_printf(&e->data, VERIFY_BUSY_TEXT, (long long)(ms + 999) / 1000); /* no maximum */
}

static void reject(struct accept *a, uint64_t token, enum snapshot_source source, const struct membership_conn *from,
	enum snapshot_reason reason)
{
	refuse(a, token, reason);
	if (source == SNAPSHOT_PULLED && from)
		membership_emit_on(a->o.events, MEMBERSHIP_PULL_REFUSED, from->id)->u.reason = reason;
}

/* ---- the stored snapshot ---- */

void accept_load(struct accept *a, const struct snapshot_stamp *floor, struct bytes json, wall_t wall)
{
	struct members *m = a->o.members;
	enum snapshot_reason reason;
	struct snapshot s = {0};
	struct snapshot_stamp stamp;

	assert(!m->has_held);
	members_raise_floor(m, floor);
	if (json.len == 0)
		return;
	if (snapshot_parse(json, &s, &reason) ||
		/* Taken by a version that knew no revocations: in force until a newer one comes. */
		(verify(a, &s, SNAPSHOT_STORED, wall, &reason) && reason != SNAPSHOT_ISSUER_REVOKED)) {
		membership_alert(a->o.events, "stored_snapshot_refused", NULL,
			"the stored membership snapshot was rejected: %s", snapshot_reason_text(reason));
		snapshot_deinit(&s);
		return;
	}
	(void)snapshot_check_chain(&s); /* one that does not hold is gone */
	(void)snapshot_check_description(&s);
	stamp = snapshot_stamp(&s);
	if (snapshot_stamp_cmp(&stamp, &m->floor) < 0) {
		membership_alert(a->o.events, "stored_snapshot_refused", NULL,
			"the stored membership snapshot is older than one that this node has already applied");
		snapshot_deinit(&s);
		return;
	}
	m->held = s;
	m->has_held = true;
	members_find_current_key(m);
	m->held_source = SNAPSHOT_STORED;
	members_raise_floor(m, &stamp);
}

/* ---- two for one instant ---- */

static void tell_conflict(struct accept *a, const struct snapshot *one, const struct snapshot *other)
{
	const struct snapshot *loser = snapshot_cmp(one, other) < 0 ? one : other;
	char id[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];
	struct membership_event *e;

	if (!members_conflict_is_new(a->o.members, loser->hash))
		return;
	e = membership_emit(a->o.events, MEMBERSHIP_EQUIVOCATION, &loser->issuer);
	if (evidence_print(&e->data, one, other))
		buf_reset(&e->data); /* two lists of a megabyte each: the alert has to do */
	membership_alert(a->o.events, "equivocation", &loser->issuer,
		"two valid snapshots have the same issue time %s, one of them signed by %s; all nodes choose the same "
		"one",
		rfc3339_text(loser->issued_at, at), peer_id_text(&loser->issuer, id));
}

/* ---- while others are asked ---- */

bool accept_needs_sources(const struct accept *a)
{
	const struct members *m = a->o.members;

	return !m->storing && !m->waiting && (m->late || (m->join && !m->has_held));
}

void accept_review(struct accept *a, const struct snapshot_sources *sources, bool time_is_up, mono_t now)
{
	struct judged *j;

	assert(accept_needs_sources(a));
	j = authority_take(a->o.members, sources, time_is_up, now);
	if (j)
		accept_commit(a, j, now);
}

/* Keeps the newer of the two in the slot. They were pulled: nobody waits for a verdict. */
static bool keep(const struct members *m, struct judged **slot, struct judged *j)
{
	assert(j->token_count == 0 && (!*slot || snapshot_cmp(&(*slot)->s, &j->s) != 0));
	if (*slot && authority_prefers(m, &(*slot)->s, &j->s)) {
		judged_free(j);
		return false;
	}
	judged_free(*slot);
	*slot = j;
	return true;
}

/* ---- one arrives ---- */

static bool is_member(const struct membership_conn *l)
{
	return l && l->role == MEMBERSHIP_ROLE_MEMBER;
}

/* Lists of guests cost time before anything is known of them. 0, or the milliseconds after which to come again. */
static int64_t unread_ms(const struct membership_conn *from, size_t bytes, mono_t now)
{
	if (!from || (from->role != MEMBERSHIP_ROLE_GUEST && from->role != MEMBERSHIP_ROLE_CONTACT))
		return 0;
	return verify_take_read(from->verify, bytes, now);
}

static void blame(struct accept *a, const struct membership_conn *from, enum snapshot_reason reason, mono_t now)
{
	if (!from || (reason != SNAPSHOT_SIGNATURE && reason != SNAPSHOT_PROOF_SIGNATURE &&
			     reason != SNAPSHOT_RESET))
		return;
	verify_note_forged(from->verify, now);
	membership_alert(a->o.events, "bad_signature", from->peer,
		"the peer sent a snapshot that failed verification: %s", snapshot_reason_text(reason));
}

static int64_t current_reset_number(const struct accept *a)
{
	const struct members *m = a->o.members;

	return m->has_held ? m->held.reset.number : 0;
}

/* Returns whether this future-dated snapshot was rejected before, and a reset has been applied since. Its holder may
 * push it again until the reset arrives there, and `explain` must not ask for a second recovery because of that. */
static bool is_recovered_from(const struct accept *a, const struct snapshot *s, enum snapshot_reason why)
{
	if (why != SNAPSHOT_FUTURE)
		return false;
	if (a->refused.why != SNAPSHOT_FUTURE)
		return false;
	if (wall_cmp(a->refused.issued_at, s->issued_at) != 0)
		return false;
	return a->refused.reset_number < current_reset_number(a);
}

static bool has_later_key(const struct members *m, const struct snapshot *s, enum snapshot_reason why)
{
	return why == SNAPSHOT_PROOF_SIGNATURE && snapshot_is_later_generation(s, &m->held);
}

/* For the explanation: why others' lists are of no use here. */
static void note_refused(
	struct accept *a, const struct snapshot *s, enum snapshot_reason why, wall_t wall)
{
	if (is_recovered_from(a, s, why))
		return;
	a->refused = (struct accept_rejection){.why = why,
		.at = wall,
		.reset_number = current_reset_number(a),
		.has_later_key = has_later_key(a->o.members, s, why),
		.issued_at = s->issued_at,
		.proof_from = s->proof.valid_from,
		.proof_to = s->proof.valid_to};
	(void)text_copy(
		a->refused.cluster_id, sizeof(a->refused.cluster_id), bytes_str(s->cluster_id));
}

/* The date is checked first, so the signatures have not been verified yet. */
static void note_premature(struct accept *a, struct snapshot *s, wall_t wall)
{
	struct members *m = a->o.members;

	if (!m->has_held || premature_covers(&m->premature, s, &m->held))
		return;
	if (wall_cmp(wall_add_sec(wall, SNAPSHOT_FUTURE_SEC), m->held.issued_at) < 0) /* this clock may be behind */
		return;
	if (verify(a, s, SNAPSHOT_STORED, wall, NULL) == 0 && snapshot_check_chain(s))
		premature_add(&m->premature, s, &m->held, a->o.events);
}

static int check(struct accept *a, struct snapshot *s, enum snapshot_source source,
	const struct membership_conn *from, wall_t wall, mono_t now, enum snapshot_reason *ret_reason)
{
	int err = verify(a, s, source, wall, ret_reason);

	if (!err)
		return 0;
	note_refused(a, s, *ret_reason, wall);
	if (is_member(from) && has_later_key(a->o.members, s, *ret_reason))
		a->o.members->lacks_key = true;
	else
		blame(a, from, *ret_reason, now);
	if (is_member(from) && *ret_reason == SNAPSHOT_PROOF_EXPIRED) { /* R-13 applies only to a pulled snapshot */
		spread_queue_pull(a->o.spread, from);
		spread_pulls(a->o.spread, now);
	}
	if (*ret_reason == SNAPSHOT_FUTURE) {
		char at[RFC3339_SIZE];

		note_premature(a, s, wall);
		membership_alert(a->o.events, "snapshot_from_future", &s->issuer,
			"a snapshot is dated %s, more than 5 minutes ahead of this node's clock",
			rfc3339_text(s->issued_at, at));
	}
	return err;
}

/* True when it was dealt with without looking at its signatures. */
static bool is_known(struct accept *a, const struct snapshot *s, uint64_t token)
{
	struct members *m = a->o.members;
	struct snapshot_stamp stamp = snapshot_stamp(s);

	switch (members_place(m, &stamp)) {
	case MEMBERS_IS_HELD: accept_verdict(a, token, SNAPSHOT_OK, true, NULL); return true;
	case MEMBERS_IS_STORING:
		if (!judged_add_token(m->storing, token))
			refuse(a, token, SNAPSHOT_RATE_LIMITED);
		return true;
	case MEMBERS_IS_WAITING:
		if (!judged_add_token(m->waiting, token))
			refuse(a, token, SNAPSHOT_RATE_LIMITED);
		return true;
	case MEMBERS_STALE:
		if (members_conflict(m, s) || lost_change_is_new(a->o.lost, s))
			return false; /* it lost a tie, or its change: that has to be proven and told */
		refuse(a, token, members_refuses(m, s) ? SNAPSHOT_ISSUER_REVOKED : SNAPSHOT_STALE);
		return true;
	case MEMBERS_NEWER: break;
	}
	return false;
}

/* Who signs and who passes on may not know of resets: puts the one in force beside a list that comes
 * without, where it cannot be one of those that were ahead. Its issuer would not hand in an old one;
 * from others it must be dated later than all that the reset is about. */
static void accept_reset(const struct accept *a, struct snapshot *s, enum snapshot_source source,
	const struct membership_conn *from)
{
	const struct members *m = a->o.members;
	const struct snapshot *newest = m->storing ? &m->storing->s : &m->held;
	const struct reset *r = &newest->reset;
	bool by_issuer = source == SNAPSHOT_LOCAL ||
		(source == SNAPSHOT_PUSHED && from && peer_id_eq(from->peer, &s->issuer));

	if (s->reset.number || !r->number || wall_cmp(s->issued_at, r->from) < 0 || key_policy_reset_rejects(r, s))
		return;
	/* With the reset, a member that has missed the new system key would seem ahead, and be sent nothing. */
	if (is_member(from) && reset_generation(r->number) > 0 && key_policy_refuses_proof(members_key_policy(m), s))
		return;
	if (by_issuer || wall_cmp(s->issued_at, r->until) > 0 ||
		memcmp(s->hash, newest->hash, sizeof(s->hash)) == 0)
		(void)snapshot_put_reset(s, r); /* without room for it, it is an old one */
}

/* Verified and pulled: straight on, or to be confirmed by others first. */
static void take_pulled(struct accept *a, struct judged *j, wall_t wall, mono_t now)
{
	struct members *m = a->o.members;
	bool late = authority_needs_voters(m, &j->s, wall);

	if (!late && m->has_held) {
		accept_commit(a, j, now);
		return;
	}
	if (!keep(m, late ? &m->late : &m->join, j))
		return;
	if (!m->has_held) {
		membership_advance_timer(a->o.events, MEMBERSHIP_TIMER_JOIN, mono_add_ms(now, MEMBERS_JOIN_MS));
		return;
	}
	if (authority_distrusts_date(m, &j->s)) /* two of those could replace each other without end */
		return;
	/* Who else has it? */
	membership_advance_timer(a->o.events, MEMBERSHIP_TIMER_SYNC, now);
}

/* Replaces `s` by this node's own snapshot with the reset of `s`, if that one survives the reset. */
static void keep_held(const struct accept *a, struct snapshot *s, wall_t wall)
{
	const struct members *m = a->o.members;
	const struct snapshot *ours = &m->held;
	const struct reset *r = &s->reset;
	struct snapshot same;

	if (m->storing && authority_survives_reset(m, &m->storing->s, s, wall))
		ours = &m->storing->s;
	if (!m->has_held || !authority_survives_reset(m, ours, s, wall) || snapshot_parse(buf_bytes(&ours->raw), &same, NULL))
		return;
	if (snapshot_put_reset(&same, r)) { /* no room for it */
		snapshot_deinit(&same);
		return;
	}
	snapshot_deinit(s);
	*s = same;
}

/* A revocation counts whatever becomes of the snapshot that carries it. Returns 0, or the wait that R-14 requires. */
static int64_t learn_revocations(
	struct accept *a, const struct snapshot *s, const struct membership_conn *pusher, mono_t now)
{
	struct revoked_keys *set = &a->o.members->revoked;
	struct trust_anchor anchor = {.cluster_id = a->o.cluster_id};
	int64_t busy;

	if (!revoked_keys_lacks(set, &s->reset))
		return 0;
	busy = pusher ? verify_take_check(a->o.verify, pusher->verify, pusher->remote, now) : 0;
	if (busy)
		return busy;
	anchor.system = members_select_system_key(a->o.members, s);
	if (revoked_keys_merge(set, &s->reset, &anchor) && pusher)
		verify_note_forged(pusher->verify, now);
	accept_drop_revoked(a);
	return 0;
}

/* An agreed voter counts as a source of a superseded snapshot, even if the current one has removed it. */
static bool may_vouch(const struct members *m, const struct snapshot *s, const struct membership_conn *from)
{
	if (is_member(from))
		return true;
	return from && authority_is_superseded(m, s) && members_is_agreed_voter(m, from->peer);
}

/* Returns whether no number of voters could make up for a revocation. */
static bool is_beyond_confirmation(const struct members *m, const struct snapshot *s)
{
	return authority_is_revoked(m, s) && !authority_may_predate_revocation(m, s);
}

/* Returns why the verified snapshot cannot be taken from this source, or SNAPSHOT_OK. */
static enum snapshot_reason check_authority(
	struct accept *a, const struct snapshot *s, enum snapshot_source source, wall_t wall)
{
	const struct members *m = a->o.members;
	enum snapshot_reason refusal = members_refuses(m, s) ? SNAPSHOT_ISSUER_REVOKED : SNAPSHOT_BASIS;

	if (authority_is_revoked(m, s)) {
		if (is_beyond_confirmation(m, s))
			return refusal;
	} else if (authority_is_superseded(m, s)) {
		refusal = SNAPSHOT_STALE;
		lost_change_report(a->o.lost, &m->held, s);
	} else if (!authority_doubts_basis(m, s, wall)) {
		return SNAPSHOT_OK;
	}
	return source == SNAPSHOT_PULLED ? SNAPSHOT_OK : refusal; /* take_pulled() asks for confirmation */
}

/* Lets a snapshot that check_authority() has refused wait for the voters, by pulling it. A peer refuses the pulls of a
 * node that it has removed, so its push then counts as the response. May take over `s`. */
static void seek_confirmation(
	struct accept *a, struct snapshot *s, const struct membership_conn *from, wall_t wall, mono_t now)
{
	const struct members *m = a->o.members;

	if (is_beyond_confirmation(m, s))
		return;
	if (!may_vouch(m, s, from))
		return;
	spread_queue_pull(a->o.spread, from);
	spread_pulls(a->o.spread, now);
	if (spread_is_listed(a->o.spread, s))
		return;
	if (m->late && snapshot_cmp(&m->late->s, s) == 0)
		return;
	take_pulled(a, judged_new(s, SNAPSHOT_PULLED, from->peer, 0), wall, now);
}

static enum accept_result accept_offer(struct accept *a, struct snapshot *take_s, enum snapshot_source source,
	const struct membership_conn *from, uint64_t token, bool needs_reservation, wall_t wall, mono_t now)
{
	struct members *m = a->o.members;
	enum accept_result result = ACCEPT_READ;
	const struct snapshot *rival;
	struct snapshot_stamp stamp = snapshot_stamp(take_s);
	enum snapshot_reason reason;
	struct judged *j;
	int64_t busy;

	if (wall_is_zero(take_s->issued_at)) { /* without a time it has no place in the order, and would seem stale */
		reject(a, token, source, from, SNAPSHOT_ISSUED_AT_MISSING);
		goto out;
	}
	if (!from || is_member(from))
		lost_change_learn_chain(a->o.lost, take_s, now);
	if (!from || is_member(from) || source == SNAPSHOT_PULLED)
		described_learn(m, a->o.events, take_s, from, wall);
	busy = learn_revocations(a, take_s, source == SNAPSHOT_PUSHED ? from : NULL, now);
	if (!busy && is_known(a, take_s, token))
		goto out;
	if (source == SNAPSHOT_PULLED && m->late && snapshot_cmp(&m->late->s, take_s) == 0)
		goto out; /* one more that has it; accept_review() counts */
	if (source == SNAPSHOT_PULLED && m->join && snapshot_cmp(&m->join->s, take_s) == 0)
		goto out;
	if (!busy && source == SNAPSHOT_PUSHED && from)
		busy = verify_take_check(a->o.verify, from->verify, from->remote, now);
	if (busy) {
		refuse_busy(a, token, busy);
		if (is_member(from)) { /* at our own pace instead */
			spread_queue_pull(a->o.spread, from);
			spread_pulls(a->o.spread, now);
		}
		goto out;
	}
	if (check(a, take_s, source, from, wall, now, &reason)) {
		reject(a, token, source, from, reason);
		if (from && spread_left_out(a->o.spread, from, take_s))
			result = ACCEPT_EXCLUDES_US;
		goto out;
	}
	if (!snapshot_check_chain(take_s) && from)
		verify_note_forged(from->verify, now);
	if (!described_check(m, take_s, from, wall) && from)
		verify_note_forged(from->verify, now);
	rival = members_conflict(m, take_s);
	if (rival)
		tell_conflict(a, take_s, rival);
	if (members_place(m, &stamp) != MEMBERS_NEWER) {
		if (m->has_held && !rival)
			lost_change_report(a->o.lost, &m->held, take_s);
		refuse(a, token, SNAPSHOT_STALE);
		goto out;
	}
	if (source == SNAPSHOT_PUSHED && from && key_policy_shows_admin(members_key_policy(m), take_s, from->peer))
		membership_emit_on(a->o.events, MEMBERSHIP_SENDER_IS_ADMIN, from->id)->u.since = now;
	keep_held(a, take_s, wall);
	/* Only now, because a newer reset is adopted even from a revoked admin's snapshot. */
	reason = check_authority(a, take_s, source, wall);
	if (reason != SNAPSHOT_OK) {
		if (from && spread_left_out(a->o.spread, from, take_s))
			note_refused(a, take_s, reason, wall);
		reject(a, token, source, from, reason);
		seek_confirmation(a, take_s, from, wall, now);
		goto out;
	}
	if (needs_reservation) { /* the owner submits it to the voters */
		reject(a, token, source, from, SNAPSHOT_UNCONFIRMED);
		goto out;
	}
	j = judged_new(take_s, source, from ? from->peer : NULL, token);
	if (source == SNAPSHOT_PULLED) {
		take_pulled(a, j, wall, now);
	} else {
		m->single_source = false;
		accept_commit(a, j, now);
	}
out:
	snapshot_deinit(take_s);
	*take_s = (struct snapshot){0};
	return result;
}

/* A guest showed an old list: was it a member? Then it is owed the one in force. */
static void claim(struct accept *a, const struct membership_conn *from, const struct snapshot *s, wall_t wall)
{
	const struct members *m = a->o.members;
	struct membership_conn former = *from;

	if (from->role != MEMBERSHIP_ROLE_GUEST || from->was_member || !m->has_held || snapshot_cmp(s, &m->held) >= 0 ||
		!snapshot_has_member(s, from->peer) || !verify_take_claim(from->verify) ||
		verify(a, s, SNAPSHOT_STORED, wall, NULL))
		return;
	(void)membership_emit_on(a->o.events, MEMBERSHIP_SENDER_WAS_MEMBER, from->id);
	former.was_member = true;
	spread_offer(a->o.spread, &former);
}

static void note_sender_has(struct accept *a, const struct membership_conn *from, const struct snapshot *s)
{
	struct snapshot_stamp stamp = snapshot_stamp(s);

	if (!from)
		return;
	spread_knows(a->o.spread, from, &stamp);
	(void)spread_left_out(a->o.spread, from, s); /* the owner waits a moment before it acts on that */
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

enum accept_result accept_pushed(struct accept *a, uint64_t token, enum snapshot_source source,
	const struct membership_conn *from, struct bytes json, wall_t wall, mono_t now)
{
	const struct snapshot *known = by_text(a->o.members, json);
	struct snapshot s = {0};
	enum snapshot_reason reason;
	bool needs_reservation = false;
	int64_t busy;

	assert(!from || from->remote);
	if (known) {
		note_sender_has(a, from, known);
		(void)is_known(a, known, token); /* it is */
		return ACCEPT_UNREAD;
	}
	busy = unread_ms(from, json.len, now);
	if (busy) {
		refuse_busy(a, token, busy);
		return ACCEPT_UNREAD;
	}
	if (snapshot_parse(json, &s, &reason)) {
		refuse(a, token, reason);
		return ACCEPT_UNREAD;
	}
	accept_reset(a, &s, source, from);
	note_sender_has(a, from, &s);
	if (from) {
		claim(a, from, &s, wall);
		needs_reservation = authority_needs_reservation(
			a->o.members, &s, from, bytes_starts(json, bytes_str(AUTHORITY_ORDERED_PREFIX)));
	}
	return accept_offer(a, &s, source, from, token, needs_reservation, wall, now);
}

/* Nearly every answer carries the list that is in force here, as its text shows: a megabyte need
 * not be parsed to see that. Who hides our text in another place only says that it has it. */
static bool is_ours(const struct accept *a, struct bytes json)
{
	const struct buf *raw = &a->o.members->held.raw;

	return a->o.members->has_held && raw->len > 0 && json.len >= raw->len &&
	       memmem(json.at, json.len, raw->data, raw->len) != NULL;
}

/* A second source agrees with what only one had said. */
static void confirm(struct accept *a, const struct membership_conn *l)
{
	if (!a->o.members->single_source || peer_id_eq(l->peer, &a->o.members->held_from))
		return;
	a->o.members->single_source = false;
	(void)membership_emit(a->o.events, MEMBERSHIP_CONFIRMED, NULL);
}

enum accept_result accept_pulled(
	struct accept *a, const struct membership_conn *from, struct bytes json, wall_t wall, mono_t now)
{
	const struct members *m = a->o.members;
	enum accept_result result = ACCEPT_UNREAD;
	struct pull_answer answer = {0};
	enum snapshot_reason reason;

	if (is_ours(a, json)) {
		note_sender_has(a, from, &m->held);
		confirm(a, from);
	} else if (pull_answer_parse(json, &answer, &reason)) {
		reject(a, 0, SNAPSHOT_PULLED, from, reason);
	} else if (answer.has_snapshot) {
		accept_reset(a, &answer.snapshot, SNAPSHOT_PULLED, from);
		note_sender_has(a, from, &answer.snapshot);
		if (m->has_held && snapshot_cmp(&answer.snapshot, &m->held) == 0)
			confirm(a, from);
		result = accept_offer(a, &answer.snapshot, SNAPSHOT_PULLED, from, 0, false, wall, now);
	} else {
		/* A member whose pull was refused before its approval does not pull again on this connection. */
		spread_offer(a->o.spread, from);
		if (spread_note_empty(a->o.spread, from)) /* it may have started over in another cluster */
			result = ACCEPT_EXCLUDES_US;
	}
	pull_answer_deinit(&answer);
	return result;
}

/* ---- queries ---- */

static int check_admin(const struct accept *a, const struct admin_proof *proof, const struct peer_id *peer, wall_t wall,
	bool accepts_limited, enum admin_proof_reason *ret_reason)
{
	const struct admin_claim claim = {
		.proof = proof, .peer = peer, .cluster_id = a->o.cluster_id, .accepts_limited = accepts_limited};

	return key_policy_check_admin(members_key_policy(a->o.members), &claim, wall, ret_reason);
}

int accept_check_proof(const struct accept *a, const struct admin_proof *proof, const struct peer_id *peer, wall_t wall,
	enum admin_proof_reason *ret_reason)
{
	return check_admin(a, proof, peer, wall, false, ret_reason);
}

enum admin_proof_reason accept_describe_proof(const struct accept *a, const struct admin_proof *proof, wall_t wall)
{
	enum admin_proof_reason reason;

	(void)check_admin(a, proof, &proof->peer, wall, true, &reason);
	return reason;
}

const struct accept_rejection *accept_last_rejection(const struct accept *a)
{
	return &a->refused;
}
