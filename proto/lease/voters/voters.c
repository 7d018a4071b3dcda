/* SPDX-License-Identifier: Apache-2.0 */
/* voters.c: this node's copy of the voter set, its record on disk, and the Paxos acceptor. */
#include "proto/lease/voters/voters_private.h"

#define STORE_RETRY_MS 10000 /* after a failed write of the record, unless a request needs it earlier */
#define LAG_POLL_MS    20

bool voters_are_agreed(const struct leases *l)
{
	return l->voters->config.voters.count > 0;
}

static bool equals_members(const struct leases *l, const struct voter_set *set)
{
	if (set->count == 0 || set->count != l->member_count)
		return false;
	for (size_t i = 0; i < set->count; i++)
		if (!peer_id_eq(&set->ids[i], &l->members[i]))
			return false;
	return true;
}

bool voters_are_members(const struct leases *l)
{
	return equals_members(l, &l->voters->config.voters);
}

bool voters_must_import(const struct leases *l)
{
	const struct voters *v = l->voters;

	return v->imported != v->config.epoch && voter_set_has(&v->config.voters, &l->self);
}

bool leases_is_voter(const struct leases *l, const struct peer_id *peer)
{
	return voter_set_has(&l->voters->config.voters, peer) || voter_set_has(&l->voters->config.previous, peer);
}

bool voters_trust(const struct leases *l, const struct peer_id *peer)
{
	return lease_is_voting(l, peer) || voter_set_has(&l->voters->config.voters, peer);
}

/* Links are not signed, so a non-voting member is the last resort. It may be a voter that this node has not heard of. */
bool voters_may_inform(const struct leases *l, const struct peer_id *peer)
{
	if (voters_trust(l, peer))
		return true;
	if (!lease_is_non_voting(l, peer))
		return false;
	if (founding_may_have_successor(l))
		return true;
	return l->voters->is_blocked || l->voters->is_stranded || founding_has_restored_link(l);
}

static bool is_ready(const struct leases *l, mono_t now)
{
	if (l->voters->standing != VOTER_KNOWN) /* L-10 */
		return false;
	if (voters_must_import(l)) /* L-09 */
		return false;
	if (value_copy_is_missing(l)) /* L-14 */
		return false;
	return mono_reached(voter_waits_until(l), now); /* L-03 */
}

/* After a reset there are no previous voters to import from, so their promises are waited out (L-11). */
static bool is_waiting_after_reset(const struct leases *l)
{
	return voters_must_import(l) && l->voters->config.previous.count == 0;
}

/* ---- the record ---- */

void voters_mark_changed(struct leases *l)
{
	l->voters->revision++;
	l->voters->store_retry_at = MONO_ZERO;
}

static struct voters_message *describe_state(const struct leases *l, bool with_config)
{
	const struct voters *v = l->voters;
	struct voters_message *m = voters_message_new(VOTERS_STATE);

	m->standing = v->standing;
	m->epoch = v->config.epoch;
	if (with_config)
		m->config = v->config;
	m->imported = v->imported;
	value_copy_describe(l, m);
	m->ballot = v->promised_ballot;
	m->accepted_ballot = v->accepted_ballot;
	if (v->accepted_ballot)
		m->value = v->accepted;
	return m;
}

static void store_record(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;
	struct buf text = BUF_INIT;
	struct voters_message *m;
	struct leases_decision *d;

	if (v->store_id)
		return;
	if (v->stored_revision == v->revision)
		return;
	if (mono_before(now, v->store_retry_at))
		return;
	m = describe_state(l, true);
	m->is_forced = v->is_forced;
	m->is_founder = v->is_founder;
	m->highest_token = voter_get_floor(l);
	(void)voters_message_print(&text, m); /* the buffer has no maximum */
	d = queue_event(l, LEASES_STORE_VOTERS);
	d->id = v->store_id = ++l->last_id;
	decision_set_text(d, buf_bytes(&text));
	v->storing_revision = v->revision;
	buf_deinit(&text);
	voters_message_free(m);
}

static bool load_record(struct leases *l, struct bytes text, mono_t now)
{
	struct voters *v = l->voters;
	struct voters_message *m;

	if (voters_message_parse(text, &m) != 0)
		return false;
	v->standing = m->standing;
	v->config = m->config;
	v->imported = m->imported;
	v->promised_ballot = m->ballot;
	v->accepted_ballot = m->accepted_ballot;
	v->accepted = m->value;
	v->is_forced = m->is_forced;
	v->is_founder = m->is_founder;
	v->forced_at = now;
	(void)voter_raise_floor(l, m->highest_token);
	value_copy_load(l, m);
	voters_message_free(m);
	return true;
}

/* The wait after a membership change or a reset is not stored, so it may have been running. */
static bool must_wait_at_start(const struct leases *l)
{
	switch (l->voters->standing) {
	case VOTER_NEW: return false;
	case VOTER_LOST: return true;
	case VOTER_KNOWN: break;
	}
	return !voters_are_agreed(l) || is_waiting_after_reset(l);
}

struct voters *voters_new(void)
{
	return xcalloc(1, sizeof(struct voters));
}

void voters_load(struct leases *l, const struct leases_opts *o, mono_t now)
{
	struct voters *v = l->voters;
	bool is_damaged = o->record.len > 0 && !load_record(l, o->record, now);

	if (o->origin == LEASES_ORIGIN_NEW_KEY && o->record.len == 0) {
		v->standing = VOTER_NEW;
		v->is_unused_key = true;
		voters_mark_changed(l);
		return;
	}
	if (o->origin == LEASES_ORIGIN_LOST || is_damaged) {
		v->standing = VOTER_LOST;
		v->is_founder = false;
		value_copy_forget(l);
		voters_mark_changed(l);
	}
	value_copy_start(l, now);
	voter_start_hold_off(l, now);
	if (must_wait_at_start(l))
		voter_start_wait(l, now);
}

void voters_free(struct leases *l)
{
	round_stop(l);
	for (size_t i = 0; i < l->voters->deferred_count; i++)
		buf_deinit(&l->voters->deferred[i].text);
	free(l->voters);
}

/* ---- changes of the state ---- */

void voters_assume_unagreed(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	assert(!voters_are_agreed(l));
	assert(!l->is_non_voting); /* L-19: the first voter set can come about without it */
	/* No lease can be older than the cluster's first membership. */
	if (!(v->is_unused_key && l->is_first_list))
		voter_start_wait(l, l->members_since);
	v->standing = VOTER_KNOWN;
	v->is_founder = false;
	voters_mark_changed(l);
	proposer_wake(l, now);
	wants_wake(l, NULL, now);
}

/* Returns whether a node without state can tell from its snapshot alone that there is no agreed voter set. */
static bool rules_out_agreed_set(const struct leases *l)
{
	if (l->is_non_voting)
		return false;
	if (l->member_count > LEASES_VOTERS_MAX)
		return true;
	/* The first agreed set needs every voting member, and this one has not taken part yet. */
	if (l->voters->standing != VOTER_NEW)
		return false;
	if (!l->is_first_list)
		return false;
	return lease_is_voting(l, &l->self);
}

static void follow_unagreed_list(struct leases *l, bool members_changed, mono_t now)
{
	if (l->voters->standing != VOTER_KNOWN) {
		if (rules_out_agreed_set(l))
			voters_assume_unagreed(l, now);
	} else if (members_changed) {
		voter_start_wait(l, now); /* L-04 */
	}
	if (members_changed)
		wants_change_voters(l, false, now);
}

void voters_handle_list(struct leases *l, bool members_changed, mono_t now)
{
	struct voters *v = l->voters;

	if (!voters_are_agreed(l))
		follow_unagreed_list(l, members_changed, now);
	if (members_changed) {
		handover_note_members(l);
		mirror_refresh(l, now);
		founding_note_members(l);
		/* The link of its backup would seem current if its voters were appointed again. */
		if (founding_has_unchecked_link(l) && l->member_count > 0 && !lease_is_voting(l, &l->self))
			voters_forget_chain(l, now);
		v->is_blocked = false;
	}
	if (v->round.kind == VOTERS_POLL || v->round.kind == VOTERS_PREPARE) /* they were about the old membership */
		round_stop(l);
	proposer_wake(l, now);
}

/* What a node has lost no longer matters if it has voted neither in this epoch nor in the one before. */
static bool has_outlived_amnesia(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (v->config.previous.count == 0)
		return false;
	if (voter_set_has(&v->config.previous, &l->self))
		return false;
	return voters_are_known(l);
}

/* Promises that cannot be imported are waited out. */
static bool must_wait_in_new_epoch(const struct leases *l, bool was_agreed)
{
	if (voters_are_agreed(l))
		return l->voters->config.previous.count == 0; /* L-11 */
	if (was_agreed)
		return true; /* L-04 */
	return l->voters->standing != VOTER_KNOWN;
}

void voters_adopt(struct leases *l, const struct voter_config *c, mono_t now)
{
	struct voters *v = l->voters;
	bool was_agreed = voters_are_agreed(l);

	assert(c->epoch > v->config.epoch); /* L-08 */
	v->config = *c;
	v->adopted_at = now;
	v->contest_ends = MONO_ZERO;
	v->promised_ballot = v->accepted_ballot = v->highest_ballot = 0;
	v->is_importing = v->is_blocked = v->is_stranded = v->may_be_behind = v->is_replaced = v->is_founder = false;
	value_copy_enter_epoch(l, has_outlived_amnesia(l));
	if (must_wait_in_new_epoch(l, was_agreed))
		voter_start_wait(l, now);
	if (v->standing == VOTER_NEW)
		v->standing = VOTER_KNOWN;
	voters_mark_changed(l);
	round_stop(l);
	proposer_wake(l, now);
	wants_change_voters(l, true, now);
}

void voters_forget_chain(struct leases *l, mono_t now)
{
	struct voters *v = l->voters;

	assert(!lease_is_voting(l, &l->self));
	v->config = (struct voter_config){0};
	v->standing = VOTER_LOST;
	v->imported = v->promised_ballot = v->accepted_ballot = v->highest_ballot = 0;
	v->is_recovered = v->is_importing = v->is_blocked = v->is_forced = false;
	value_copy_forget(l);
	voter_start_wait(l, now);
	voters_mark_changed(l);
	round_stop(l);
	mirror_refresh(l, now);
	wants_change_voters(l, true, now);
}

void voters_suspect_lag(struct leases *l, const struct peer_id *peer, mono_t now)
{
	struct voters *v = l->voters;

	if (peer_id_eq(peer, &l->self))
		return;
	mirror_refresh(l, now);
	if (voters_may_inform(l, peer) || !lease_is_non_voting(l, peer))
		v->informer = *peer;
	v->may_be_behind = true;
	/* The bound keeps a stream of mismatched requests from causing a stream of polls. */
	v->next_round =
		mono_min(v->next_round, mono_max(mono_add_ms(now, LAG_POLL_MS), mono_add_ms(v->round.began, 200)));
}

/* Voters that have all lost their state start anew, although a non-voting member remembers their last link. */
static bool is_lost_link(const struct leases *l, const struct peer_id *from, const struct voter_config *c)
{
	if (!l->voters->is_stranded)
		return false;
	return lease_is_non_voting(l, from) && equals_members(l, &c->voters);
}

void voters_learn(struct leases *l, const struct peer_id *from, const struct voters_message *m, mono_t now)
{
	const struct voter_config *config = &l->voters->config;

	if (is_lost_link(l, from, &m->config)) {
		l->voters->has_seen_lost_link = true;
		return;
	}
	if (m->config.epoch > config->epoch) {
		if (founding_has_restored_link(l) && lease_is_non_voting(l, from))
			l->voters->is_recovered = false; /* it has asked the voters of an outdated link */
		l->voters->informer = *from;
		voters_adopt(l, &m->config, now);
	} else if (m->epoch > config->epoch) {
		voters_suspect_lag(l, from, now);
	}
	/* After a reset there is no import, and a new member knows nothing of the leases that may still run. */
	if (is_waiting_after_reset(l)) {
		voter_extend_wait(l, m->longest_ms);
		(void)voter_raise_floor(l, m->highest_token);
	}
}

void voters_note_token(struct leases *l, uint64_t highest_token)
{
	l->voters->has_heard_of_leases |= highest_token > 0;
}

void voters_describe_leases(const struct leases *l, struct voters_message *m, mono_t now)
{
	m->longest_ms =
		max_ms(table_longest_ms(l), min_ms(mono_since_ms(voter_waits_until(l), now), LEASE_TERM_MS_MAX));
	m->highest_token = import_highest_token(l);
}

/* ---- lease requests ---- */

static bool is_in_electorate(const struct leases *l)
{
	if (voters_are_agreed(l))
		return voter_set_has(&l->voters->config.voters, &l->self);
	return lease_is_voting(l, &l->self);
}

bool voters_can_vote(const struct leases *l)
{
	if (l->voters->standing != VOTER_KNOWN)
		return false;
	if (voters_must_import(l))
		return false;
	return is_in_electorate(l);
}

/* The sender must count its quorum in the set in which this node votes. */
static enum lease_vote check_electorate(const struct leases *l, const struct lease_ask *a)
{
	uint64_t epoch = voters_are_agreed(l) ? l->voters->config.epoch : 0;

	if (a->epoch != epoch) /* L-08 */
		return LEASE_EPOCH;
	if (!is_in_electorate(l))
		return LEASE_NO_VOTE;
	if (a->epoch != 0)
		return LEASE_YES;
	return lease_list_eq(&a->list, &l->list) ? LEASE_YES : LEASE_LIST; /* L-04 */
}

static enum lease_vote check_standing(const struct leases *l, mono_t now)
{
	switch (l->voters->standing) {
	case VOTER_KNOWN:
		if (!voters_must_import(l)) /* L-09 */
			return LEASE_YES;
		break;
	case VOTER_LOST:
		if (!l->voters->is_recovered) /* L-10 */
			return LEASE_RECOVERING;
		break;
	case VOTER_NEW: break;
	}
	return mono_reached(voter_waits_until(l), now) ? LEASE_BUSY : LEASE_FRESH;
}

/* The rules for a vote, stated without the functions that allowed it. */
static void assert_may_vote(const struct leases *l, const struct lease_ask *a)
{
	const struct voters *v = l->voters;

	assert(v->standing == VOTER_KNOWN); /* L-10 */
	if (a->epoch == 0)
		assert(lease_list_eq(&a->list, &l->list)); /* L-04 */
	else
		assert(a->epoch == v->config.epoch); /* L-08 */
	if (v->config.voters.count == 0)
		return;
	assert(voter_set_has(&v->config.voters, &l->self)); /* L-08 */
	assert(v->imported == v->config.epoch);             /* L-09 */
}

enum lease_vote voters_check_request(
	struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now, int64_t *ret_left_ms)
{
	enum lease_vote vote = check_electorate(l, a);

	l->voters->has_heard_of_leases = true;
	if (vote == LEASE_YES)
		vote = check_standing(l, now);
	if (vote == LEASE_YES)
		assert_may_vote(l, a);
	else if (vote == LEASE_EPOCH)
		voters_suspect_lag(l, from, now);
	else if (vote == LEASE_FRESH)
		*ret_left_ms = mono_since_ms(voter_waits_until(l), now) + 1;
	else if (vote == LEASE_LIST && !peer_id_eq(from, &l->self))
		queue_event(l, LEASES_SYNC)->peer = *from;
	return vote;
}

/* ---- voter set requests ---- */

/* A limited key can sign former voters again with a later date, and give that snapshot to members that lag behind. */
static bool has_older_basis(const struct leases *l, const struct voters_message *m)
{
	return m->basis_ms > 0 && m->basis_ms < l->basis_ms;
}

static bool may_promise(const struct leases *l, const struct voters_message *m, mono_t now)
{
	if (m->epoch != l->voters->config.epoch)
		return false;
	if (!is_ready(l, now))
		return false;
	if (m->ballot == 0)
		return false;
	if (m->kind == VOTERS_ACCEPT)
		return m->ballot >= l->voters->promised_ballot;
	if (snapshot_stamp_cmp(&m->stamp, &l->stamp) < 0) /* it would propose outdated voters */
		return false;
	if (has_older_basis(l, m))
		return false;
	/* Two proposers may choose the same number. Only one of them can get a quorum for it. */
	return m->ballot > l->voters->promised_ballot;
}

/* Returns whether the request was carried out. */
static bool carry_out(struct leases *l, const struct voters_message *m, mono_t now)
{
	struct voters *v = l->voters;

	if (v->deferred_count == VOTERS_DEFERRED_MAX)
		return false;
	if (m->kind == VOTERS_FETCH) /* this node has adopted the epoch, and no longer votes in an earlier one */
		return v->standing == VOTER_KNOWN && m->epoch <= v->config.epoch;
	if (m->kind != VOTERS_PREPARE && m->kind != VOTERS_ACCEPT)
		return false;
	if (!may_promise(l, m, now))
		return false;
	assert(m->ballot >= v->promised_ballot); /* L-08 */
	if (m->kind == VOTERS_ACCEPT) {
		assert(m->value.epoch > v->config.epoch); /* L-08; the codec refuses any other proposal */
		v->accepted_ballot = m->ballot;
		v->accepted = m->value;
	}
	v->promised_ballot = m->ballot;
	voters_mark_changed(l);
	/* The proposer gets time to finish before this node competes with it. */
	v->next_round = mono_max(v->next_round, mono_add_ms(now, VOTERS_ROUND_MS / 3));
	return true;
}

static void print_reply(
	const struct leases *l, const struct voters_message *request, bool is_ok, mono_t now, struct buf *out)
{
	struct voters_message *m = describe_state(l, !request || request->epoch < l->voters->config.epoch);

	m->is_ok = is_ok;
	m->is_ready = is_ready(l, now);
	m->is_recovered = l->voters->is_recovered;
	m->is_stored = m->standing == VOTER_LOST && l->voters->stored_revision == l->voters->revision;
	if (l->non_voting_count > 0)
		m->is_settled = voters_are_members(l) && !l->voters->accepted_ballot;
	m->stamp = l->stamp;
	voters_describe_leases(l, m, now);
	m->is_copy_blocked = value_copy_is_blocked(l);
	if (is_ok && request && request->kind == VOTERS_FETCH) {
		import_export(l, m, now);
		value_copy_export(l, m);
	}
	(void)voters_message_print(out, m); /* the buffer has no maximum */
	voters_message_free(m);
}

static void print_table(
	struct leases *l, const struct peer_id *from, const struct voters_message *request, mono_t now, struct buf *out)
{
	struct voters_message *m = voters_message_new(VOTERS_STATE);

	m->epoch = l->voters->config.epoch;
	if (request->epoch < m->epoch)
		m->config = l->voters->config;
	voters_describe_leases(l, m, now);
	m->is_ok = watchers_add(l, from, request, m, now);
	(void)voters_message_print(out, m); /* the buffer has no maximum */
	voters_message_free(m);
}

static bool read_request(
	const struct leases *l, const struct peer_id *from, struct bytes text, struct voters_message **ret)
{
	if (!lease_is_member(l, from) && !leases_is_voter(l, from))
		return false;
	if (lease_is_duplicate(l, from))
		return false;
	if (lease_is_duplicate(l, &l->self))
		return false;
	return voters_message_parse(text, ret) == 0;
}

void voters_handle_request(struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, mono_t now)
{
	struct voters *v = l->voters;
	struct buf reply = BUF_INIT;
	struct voters_message *m;
	bool is_ok = false, must_wait;

	if (!read_request(l, from, text, &m)) {
		queue_answer(l, LEASES_VOTERS_ANSWER, ref);
		return;
	}
	/* A previous voter may still read the state, and so learn that it has been replaced. */
	if (voters_may_inform(l, from))
		voters_learn(l, from, m, now);
	else if (lease_is_non_voting(l, from) && m->epoch > v->config.epoch)
		voters_suspect_lag(l, from, now);
	if (m->kind == VOTERS_CHANGED)
		mirror_refresh(l, now);
	if (voters_trust(l, from)) /* the new epoch may have changed that */
		is_ok = carry_out(l, m, now);
	must_wait = is_ok && v->stored_revision != v->revision;
	if (m->kind == VOTERS_WATCH)
		print_table(l, from, m, now, &reply);
	else if (m->kind == VOTERS_CHANGED)
		(void)buf_put_str(&reply, "{}\n"); /* the buffer has no maximum */
	else
		print_reply(l, m, is_ok, now, &reply);
	voters_message_free(m);
	if (must_wait) {
		v->deferred[v->deferred_count++] = (struct deferred_reply){ref, v->revision, reply};
		v->store_retry_at = MONO_ZERO;
		return;
	}
	decision_set_text(queue_answer(l, LEASES_VOTERS_ANSWER, ref), buf_bytes(&reply));
	buf_deinit(&reply);
}

void voters_handle_stored(struct leases *l, uint64_t id, bool ok, mono_t now)
{
	struct voters *v = l->voters;
	size_t kept = 0;

	if (id != v->store_id)
		return;
	v->store_id = 0;
	if (ok)
		v->stored_revision = v->storing_revision;
	else
		v->store_retry_at = mono_add_ms(now, STORE_RETRY_MS);
	for (size_t i = 0; i < v->deferred_count; i++) {
		struct deferred_reply r = v->deferred[i];

		if (ok && r.revision > v->stored_revision) {
			v->deferred[kept++] = r;
			continue;
		}
		if (!ok) {
			buf_truncate(&r.text, 0);
			print_reply(l, NULL, false, now, &r.text);
		}
		decision_set_text(queue_answer(l, LEASES_VOTERS_ANSWER, r.ref), buf_bytes(&r.text));
		buf_deinit(&r.text);
	}
	v->deferred_count = kept;
}

/* ---- time ---- */

/* Is the end of the waiting period all that this node needs to go on? */
static bool needs_only_wait(const struct leases *l)
{
	const struct voters *v = l->voters;

	if (v->standing == VOTER_LOST)
		return v->is_recovered;
	return is_waiting_after_reset(l);
}

static bool has_waited(const struct leases *l, mono_t now)
{
	return needs_only_wait(l) && mono_reached(voter_waits_until(l), now);
}

static void finish_import(struct leases *l, mono_t now)
{
	l->voters->is_importing = false;
	l->voters->imported = l->voters->config.epoch;
	voters_mark_changed(l);
	proposer_wake(l, now);
	wants_wake(l, NULL, now);
}

void voters_tick(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = l->voters;

	if (v->standing == VOTER_LOST && has_waited(l, now)) {
		v->standing = VOTER_KNOWN;
		voters_mark_changed(l);
		proposer_wake(l, now);
	}
	if (has_waited(l, now))
		finish_import(l, now);
	proposer_tick(l, wall, now);
	if (v->is_importing && import_is_stored(l, now))
		finish_import(l, now);
	if (value_copy_finish(l))
		proposer_wake(l, now);
	store_record(l, now);
}

mono_t voters_deadline(const struct leases *l)
{
	const struct voters *v = l->voters;
	mono_t at = MONO_NEVER;

	if (v->round.kind != VOTERS_STATE)
		at = v->round.is_contested ? mono_min(v->round.ends, v->contest_ends) : v->round.ends;
	else if (proposer_has_work(l))
		at = v->next_round;
	if (needs_only_wait(l))
		at = mono_min(at, voter_waits_until(l));
	if (!v->store_id && v->stored_revision != v->revision)
		at = mono_min(at, v->store_retry_at);
	return at;
}
