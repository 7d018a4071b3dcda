/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/cluster/restore.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>

#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/cluster/core_parts.h"
#include "proto/membership/authority.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/quorum.h"

#define REVIEW_MS 250    /* while the node is unconfirmed, or a round is in progress */
#define WATCH_MS  600000 /* between two rounds of a confirmed node */
#define HOUR_MS   3600000

/* ---- the state ---- */

static void store_note(struct core *c, const char *key, const char *value)
{
	struct news *n = news_add(c, CORE_STORE_NOTE);

	n->d.peer = c->self;
	n->d.text = key;
	(void)buf_put_str(&n->bytes, value); /* no maximum */
}

/* Covers the voters and the revocations. Never 0. */
static uint64_t digest_trust(const struct core *c)
{
	const struct snapshot *s = &c->members.held;
	uint8_t hash[crypto_hash_sha256_BYTES];
	crypto_hash_sha256_state state;
	uint64_t digest = 0;

	crypto_hash_sha256_init(&state);
	for (size_t i = 0; i < s->member_count; i++)
		if (!s->members[i].is_non_voting)
			crypto_hash_sha256_update(
				&state, (const uint8_t *)s->members[i].text, strlen(s->members[i].text) + 1);
	crypto_hash_sha256_final(&state, hash);
	for (size_t i = 0; i < sizeof(digest); i++)
		digest = digest << 8 | (uint8_t)(hash[i] ^ c->members.revoked.digest.at[i]);
	return digest | 1;
}

static void set_saved_voters(struct core *c, uint64_t digest)
{
	char text[2 * sizeof(digest) + 1];

	c->restore.saved_voters = digest;
	c->restore.has_backup_of_stored = false;
	(void)snprintf(text, sizeof(text), "%016" PRIx64, digest);
	store_note(c, RESTORE_BACKUP_NOTE, text);
}

/* 20270104-2200 stored "current" or "outdated". */
static void load_saved_voters(struct restore *r, struct bytes value)
{
	char text[2 * sizeof(r->saved_voters) + 1] = "";

	(void)text_copy(text, sizeof(text), value);
	r->has_backup_of_stored |= strcmp(text, "current") == 0;
	r->saved_voters = number_first_unsigned(text, 16) | 1;
}

static void enter_state(struct core *c, enum restore_state state, mono_t now)
{
	struct restore *r = &c->restore;

	if (r->state == RESTORE_UNCONFIRMED)
		r->watch_until = mono_add_ms(now, HOUR_MS);
	r->state = state;
	(void)snprintf(r->note, sizeof(r->note), "%d %lld %lld %d %d %lld", (int)state, (long long)r->newer.reset,
		(long long)r->newer.issued_at.sec, (int)r->newer.issued_at.nsec, (int)r->witness,
		(long long)r->claimed_reset);
	store_note(c, RESTORE_NOTE, state == RESTORE_NONE ? "" : r->note);
	core_arm(c, TIMER_RESTORE, now);
	state_invalidate(c);
}

void restore_load(struct core *c, const struct core_note *note, mono_t now)
{
	struct restore *r = &c->restore;
	const char *at = r->note;

	if (strcmp(note->key, RESTORE_BACKUP_NOTE) == 0)
		load_saved_voters(r, note->value);
	if (r->state != RESTORE_NONE) /* the note is from an earlier restore */
		return;
	if (strcmp(note->key, RESTORE_NOTE) != 0 || note->value.len == 0)
		return;
	(void)text_copy(r->note, sizeof(r->note), note->value);
	r->state = number_next(&at) == RESTORE_WATCHING ? RESTORE_WATCHING : RESTORE_UNCONFIRMED;
	r->newer.reset = number_next(&at);
	r->newer.issued_at.sec = number_next(&at);
	r->newer.issued_at.nsec = (int32_t)number_next(&at);
	r->witness = (enum restore_witness)number_next(&at);
	r->claimed_reset = number_next(&at);
	r->claimed_at = now;
	if (r->witness == RESTORE_WITNESS_NONE) /* 20270104-2200 watched without one */
		r->state = RESTORE_UNCONFIRMED;
}

struct bytes core_begin_restore(struct core *c, enum restore_state state, mono_t now)
{
	assert(state != RESTORE_NONE && !c->members.has_held);
	if (state == RESTORE_UNCONFIRMED) {
		c->restore.witness = RESTORE_WITNESS_NONE;
		c->restore.has_backup_of_stored = true; /* its note is about an earlier backup */
	}
	enter_state(c, state, now);
	return bytes_str(c->restore.note);
}

void core_end_restore(struct core *c, wall_t wall, mono_t now)
{
	if (c->restore.state != RESTORE_NONE)
		enter_state(c, RESTORE_NONE, now);
	core_settle(c, wall, now);
}

bool core_is_unconfirmed(const struct core *c)
{
	return c->restore.state == RESTORE_UNCONFIRMED;
}

void core_note_backup(struct core *c, enum restore_backup_step step)
{
	struct restore *r = &c->restore;

	if (step == RESTORE_BACKUP_BEGUN)
		r->copied_voters = c->members.has_held ? digest_trust(c) : 0;
	if (r->copied_voters == 0)
		return;
	/* A backup that went into a pipe may never be reported as saved, and must be found outdated all the same. */
	if (step == RESTORE_BACKUP_SAVED || r->saved_voters == 0)
		set_saved_voters(c, r->copied_voters);
}

bool core_is_backup_outdated(const struct core *c)
{
	if (c->restore.saved_voters == 0 || !c->members.has_held)
		return false;
	return c->restore.saved_voters != digest_trust(c);
}

/* ---- newer snapshots ---- */

static bool is_voter(const struct peer *p)
{
	return p->is_member && !p->is_non_voting;
}

static bool is_sole_voter(const struct core *c)
{
	return is_voter(c->me) && snapshot_voter_count(&c->members.held) == 1;
}

bool core_is_restored_alone(const struct core *c)
{
	return core_is_unconfirmed(c) && c->restore.witness == RESTORE_WITNESS_NONE && is_sole_voter(c);
}

static bool lacks_newer(const struct core *c)
{
	return authority_is_later(c->restore.newer, snapshot_stamp(&c->members.held));
}

static bool lacks_claimed_key(const struct core *c)
{
	return c->restore.claimed_reset > c->members.held.reset.number;
}

enum core_outdated restore_find_outdated(const struct core *c)
{
	if (c->restore.state == RESTORE_NONE)
		return CORE_UP_TO_DATE;
	if (core_is_storing_snapshot(c))
		return CORE_UP_TO_DATE;
	if (lacks_claimed_key(c))
		return CORE_OUTDATED_KEY;
	if (!lacks_newer(c))
		return CORE_UP_TO_DATE;
	return c->restore.newer.issued_at.sec == 0 ? CORE_OUTDATED_KEY : CORE_OUTDATED_PROOF;
}

bool core_confirm_sole_voter(struct core *c, mono_t now)
{
	if (!is_sole_voter(c))
		return false;
	if (c->restore.state == RESTORE_NONE)
		return true;
	if (lacks_newer(c))
		return false;
	c->restore.witness = RESTORE_WITNESS_OPERATOR;
	c->restore.claimed_reset = 0;
	enter_state(c, c->restore.state, now);
	return true;
}

static enum authority_sender classify_sender(const struct peer *p)
{
	if (p->is_member)
		return AUTHORITY_MEMBER;
	return p->is_bootstrap ? AUTHORITY_BOOTSTRAP : AUTHORITY_NON_MEMBER;
}

static bool may_have_newer(const struct core *c, const struct link *l)
{
	const struct snapshot_stamp *theirs = spread_status(&l->spread).has;

	if (c->restore.state == RESTORE_NONE)
		return false;
	if (c->restore.state == RESTORE_WATCHING && is_voter(l->peer)) /* it withholds its own vote */
		return false;
	if (!(l->speaks & CORE_SPEAKS_HEARTBEAT)) /* an admin's draft is in effect nowhere */
		return false;
	if (l->has_made_false_claim)
		return false;
	if (!theirs || !authority_is_later(*theirs, snapshot_stamp(&c->members.held)))
		return false;
	return authority_is_later(*theirs, c->restore.newer);
}

static void note_claimed_key(struct core *c, int64_t reset, mono_t now)
{
	if (c->restore.witness == RESTORE_WITNESS_OPERATOR)
		return;
	c->restore.claimed_at = now;
	if (c->restore.claimed_reset == reset)
		return;
	c->restore.claimed_reset = reset;
	enter_state(c, c->restore.state, now);
}

void restore_note_snapshot(struct core *c, struct link *l, enum snapshot_source source, struct bytes json, mono_t now)
{
	struct snapshot_stamp shown = {0};
	struct pull_answer answer = {0};
	enum snapshot_reason reason;

	if (!may_have_newer(c, l))
		return;
	if (source != SNAPSHOT_PULLED)
		answer.has_snapshot = snapshot_parse(json, &answer.snapshot, &reason) == 0;
	else
		(void)pull_answer_parse(json, &answer, &reason);
	if (answer.has_snapshot)
		shown = authority_weigh_claim(&c->members, c->cluster_id, &answer.snapshot, classify_sender(l->peer));
	pull_answer_deinit(&answer);
	l->has_made_false_claim = !authority_is_later(shown, c->restore.newer);
	if (l->has_made_false_claim)
		return;
	if (shown.issued_at.sec == 0 && l->peer->is_member && !is_voter(l->peer)) {
		l->has_made_false_claim = true; /* once in a round is enough */
		note_claimed_key(c, shown.reset, now);
		return;
	}
	if (shown.reset >= c->restore.claimed_reset) /* better evidence replaces the claim */
		c->restore.claimed_reset = 0;
	c->restore.newer = shown;
	enter_state(c, c->restore.state, now);
}

/* Has the current snapshot come from the cluster as this node knew it? */
static bool is_ordinary_change(const struct members *m, const struct snapshot *old, wall_t wall)
{
	if (m->held_source == SNAPSHOT_LOCAL)
		return true;
	if (snapshot_is_voter(old, &m->held_from))
		return true;
	if (wall_diff_ms(wall, m->held.issued_at) > WATCH_MS)
		return false;
	return peer_id_eq(&m->held_from, &m->held.issuer) || snapshot_has_member(old, &m->held_from);
}

void restore_note_change(struct core *c, const struct snapshot *old, wall_t wall, mono_t now)
{
	if (c->restore.has_backup_of_stored)
		set_saved_voters(c, digest_trust(c));
	if (c->restore.state == RESTORE_NONE)
		return;
	if (!c->configured)
		enter_state(c, RESTORE_NONE, now);
	else if (old->member_count == 0)
		restore_start_round(c, now);
	else if (c->restore.state == RESTORE_UNCONFIRMED)
		return;
	else if (is_ordinary_change(&c->members, old, wall))
		enter_state(c, RESTORE_NONE, now);
	else if (!snapshot_has_same_voters(&c->members.held, old))
		enter_state(c, RESTORE_UNCONFIRMED, now);
}

/* ---- rounds ---- */

void restore_ask(struct core *c, struct link *l, mono_t now)
{
	if (c->restore.state == RESTORE_NONE)
		return;
	if (link_is_member(l) && (!core_is_unconfirmed(c) || spread_has_current(&c->spread, &l->spread)))
		return;
	if (snapshots_pull_from(c, l))
		snapshots_start_pulls(c, now);
}

void restore_start_round(struct core *c, mono_t now)
{
	if (c->restore.state == RESTORE_NONE)
		return;
	c->restore.is_searching = true;
	c->restore.round_at = now;
	for (struct link *l = c->links; l; l = l->hh.next) {
		l->has_made_false_claim = false;
		if (!l->closing)
			restore_ask(c, l, now);
	}
	mesh_plan_all(c, now);
	core_arm(c, TIMER_RESOLVE, now);
	core_arm(c, TIMER_RESTORE, now);
}

void core_note_announcement(struct core *c, const struct peer_id *peer, mono_t now)
{
	struct peer *p = c->restore.state == RESTORE_NONE ? NULL : peer_get(c, peer);

	if (!p || p->is_announced)
		return;
	p->is_announced = true;
	if (!p->is_member && !c->restore.is_searching)
		restore_start_round(c, now);
}

static bool is_awaited(const struct link *l, mono_t now)
{
	const struct spread_status s = spread_status(&l->spread);

	if (mono_since_ms(now, l->up) >= RESTORE_ROUND_MS)
		return false;
	/* A peer that has removed this node refuses the pull, and pushes its snapshot afterwards. */
	return !l->identified || s.is_pull_queued || s.is_pulling || (l->side == CONN_DIALER && !s.has_answered_pull);
}

static bool has_same_snapshot(const struct core *c, const struct link *l)
{
	return link_is_member(l) && spread_has_current(&c->spread, &l->spread);
}

static bool may_confirm(const struct core *c, mono_t now)
{
	const bool is_overdue = mono_since_ms(now, c->born) >= RESTORE_WAIT_MS;
	const size_t voters = snapshot_voter_count(&c->members.held);
	bool is_compared = is_sole_voter(c);

	/* The other machine keeps its vote only while this one has none. */
	if (duplicates_has(&c->duplicates, &c->self))
		return false;
	if (c->restore.witness == RESTORE_WITNESS_NONE)
		return false;
	if (c->restore.is_searching && !is_overdue)
		return false;
	if (lacks_newer(c) || lacks_claimed_key(c))
		return false;
	if (core_is_storing_snapshot(c))
		return false;
	if (!quorum_of(c->voters_online, voters).is_reached)
		return false;
	for (const struct link *l = c->links; l; l = l->hh.next) {
		if (l->closing)
			continue;
		if (has_same_snapshot(c, l))
			is_compared = true;
		else if (is_awaited(l, now) && (is_voter(l->peer) || !is_overdue))
			return false;
	}
	return is_compared;
}

/* Several voters are rarely all restored. A longer watch would cost one its state after an ordinary absence. */
static bool has_watched_enough(const struct core *c, mono_t now)
{
	if (c->restore.state != RESTORE_WATCHING || c->restore.is_searching)
		return false;
	return c->members.has_held && !is_sole_voter(c) && mono_reached(c->restore.watch_until, now);
}

static void review_witness(struct core *c, mono_t now)
{
	struct restore *r = &c->restore;

	if (lacks_claimed_key(c) && mono_since_ms(now, r->claimed_at) >= RESTORE_CLAIM_MS) {
		r->claimed_reset = 0;
		r->witness = RESTORE_WITNESS_NONE; /* the claim may have been true */
		enter_state(c, r->state, now);
	}
	for (const struct link *l = c->links; l && r->witness == RESTORE_WITNESS_NONE; l = l->hh.next) {
		if (!has_same_snapshot(c, l))
			continue;
		r->witness = RESTORE_WITNESS_MEMBER;
		enter_state(c, r->state, now);
	}
}

void restore_review(struct core *c, mono_t now)
{
	struct restore *r = &c->restore;
	const int64_t age_ms = mono_since_ms(now, r->round_at);

	r->is_searching = r->state != RESTORE_NONE && age_ms < RESTORE_ROUND_MS;
	if (r->state == RESTORE_NONE)
		return;
	review_witness(c, now);
	if (r->state == RESTORE_WATCHING && restore_find_outdated(c) != CORE_UP_TO_DATE)
		enter_state(c, RESTORE_UNCONFIRMED, now);
	else if (r->state == RESTORE_UNCONFIRMED && may_confirm(c, now))
		enter_state(c, RESTORE_WATCHING, now);
	else if (has_watched_enough(c, now))
		enter_state(c, RESTORE_NONE, now);
	else if (age_ms >= (core_is_unconfirmed(c) ? SCHEDULER_SEARCH_MS : WATCH_MS))
		restore_start_round(c, now);
	else if (r->is_searching || core_is_unconfirmed(c) || core_is_storing_snapshot(c))
		core_arm(c, TIMER_RESTORE, mono_add_ms(now, REVIEW_MS));
	else
		core_arm(c, TIMER_RESTORE, mono_add_ms(r->round_at, WATCH_MS));
}
