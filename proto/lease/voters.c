/* SPDX-License-Identifier: Apache-2.0 */
/* voters.c: this node's copy of the voter set, its record on disk, and the Paxos acceptor. */
#include "proto/lease/internal.h"

#define STORE_RETRY_MS 10000 /* after a failed write of the record, unless a request needs it earlier */
#define LAG_POLL_MS    20

bool voters_are_agreed(const struct leases *l)
{
	return l->voters.config.voters.count > 0;
}

bool voters_are_members(const struct leases *l)
{
	const struct voter_set *set = &l->voters.config.voters;

	if (set->count == 0 || set->count != l->member_count)
		return false;
	for (size_t i = 0; i < set->count; i++)
		if (!peer_id_eq(&set->ids[i], &l->members[i]))
			return false;
	return true;
}

bool voters_must_import(const struct leases *l)
{
	const struct voters *v = &l->voters;

	return v->imported != v->config.epoch && voter_set_has(&v->config.voters, &l->self);
}

bool leases_is_voter(const struct leases *l, const struct peer_id *peer)
{
	return voter_set_has(&l->voters.config.voters, peer) || voter_set_has(&l->voters.config.previous, peer);
}

bool voters_trust(const struct leases *l, const struct peer_id *peer)
{
	return lease_is_member(l, peer) || voter_set_has(&l->voters.config.voters, peer);
}

static bool is_ready(const struct leases *l, mono_t now)
{
	return l->voters.standing == VOTER_KNOWN && !voters_must_import(l) && !value_copy_is_missing(l) &&
	       mono_reached(l->voter.wait_until, now);
}

/* ---- the record ---- */

void voters_mark_changed(struct leases *l)
{
	l->voters.revision++;
	l->voters.store_retry_at = MONO_ZERO;
}

static struct voters_message *describe_state(const struct leases *l, bool with_config)
{
	const struct voters *v = &l->voters;
	struct voters_message *m = voters_message_new(VOTERS_STATE);

	m->standing = v->standing;
	m->epoch = v->config.epoch;
	if (with_config)
		m->config = v->config;
	m->imported = v->imported;
	m->values_epoch = l->values.epoch;
	m->has_amnesia = l->values.has_amnesia;
	m->ballot = v->promised_ballot;
	m->accepted_ballot = v->accepted_ballot;
	if (v->accepted_ballot)
		m->value = v->accepted;
	return m;
}

static void store_record(struct leases *l, mono_t now)
{
	struct voters *v = &l->voters;
	struct buf text = BUF_INIT;
	struct voters_message *m;
	struct leases_decision *d;

	if (v->store_id || v->stored_revision == v->revision || mono_before(now, v->store_retry_at))
		return;
	m = describe_state(l, true);
	m->is_forced = v->is_forced;
	m->highest_token = l->voter.token_floor;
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
	struct voters *v = &l->voters;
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
	v->forced_at = now;
	l->voter.token_floor = m->highest_token;
	l->values.epoch = m->values_epoch;
	l->values.has_amnesia |= m->has_amnesia;
	voters_message_free(m);
	return true;
}

void voters_init(struct leases *l, const struct leases_opts *o, mono_t now)
{
	struct voters *v = &l->voters;
	bool is_damaged = o->record.len > 0 && !load_record(l, o->record, now);

	if (o->origin == LEASES_ORIGIN_NEW_KEY && o->record.len == 0) {
		v->standing = VOTER_NEW;
		v->is_unused_key = true;
		voters_mark_changed(l);
		return;
	}
	if (o->origin == LEASES_ORIGIN_LOST || is_damaged) {
		v->standing = VOTER_LOST;
		l->values.has_amnesia = true;
		voters_mark_changed(l);
	}
	if (l->values.has_amnesia) {
		l->values.epoch = 0;
		l->values.copy_after = mono_add_ms(now, VALUES_ROUND_MS + VALUES_ROUND_MS / 10);
	}
	voter_start_hold_off(l, now);
	/* The wait after a membership change or a reset is not stored, so it may have been running. */
	if (v->standing == VOTER_LOST ||
		(v->standing == VOTER_KNOWN &&
			(!voters_are_agreed(l) || (voters_must_import(l) && !v->config.previous.count))))
		voter_start_wait(l, now);
}

void voters_deinit(struct leases *l)
{
	round_stop(l);
	for (size_t i = 0; i < l->voters.deferred_count; i++)
		buf_deinit(&l->voters.deferred[i].text);
}

/* ---- changes of the state ---- */

void voters_assume_legacy(struct leases *l, mono_t now)
{
	struct voters *v = &l->voters;

	/* No lease can be older than the cluster's first membership. */
	if (!(v->is_unused_key && l->is_first_list))
		voter_start_wait(l, l->members_since);
	v->standing = VOTER_KNOWN;
	voters_mark_changed(l);
	proposer_wake(l, now);
	wants_wake(l, NULL, now);
}

void voters_handle_list(struct leases *l, bool members_changed, mono_t now)
{
	struct voters *v = &l->voters;
	/* The first agreed set needs every member, and this one has not taken part yet. */
	bool is_founder = v->standing == VOTER_NEW && l->is_first_list && lease_is_member(l, &l->self);

	if (!voters_are_agreed(l)) {
		if (v->standing == VOTER_KNOWN && members_changed) /* L-04 */
			voter_start_wait(l, now);
		else if (v->standing != VOTER_KNOWN && (is_founder || l->member_count > LEASES_VOTERS_MAX))
			voters_assume_legacy(l, now);
		if (members_changed)
			wants_change_voters(l, false, now);
	}
	if (members_changed) {
		handover_note_members(l);
		v->is_blocked = false;
		v->old_node = PEER_ID_NONE;
	}
	if (v->round.kind == VOTERS_POLL || v->round.kind == VOTERS_PREPARE) /* they were about the old membership */
		round_stop(l);
	proposer_wake(l, now);
}

void voters_adopt(struct leases *l, const struct voter_config *c, mono_t now)
{
	struct voters *v = &l->voters;
	bool was_agreed = voters_are_agreed(l);

	assert(c->epoch > v->config.epoch);
	v->config = *c;
	v->promised_ballot = v->accepted_ballot = v->highest_ballot = 0;
	v->is_importing = v->is_blocked = v->may_be_behind = v->is_replaced = false;
	l->values.copy_state = VALUE_COPY_IDLE;
	/* What a node has lost no longer matters if it has voted neither in this epoch nor in the one before. */
	if ((v->standing == VOTER_KNOWN || v->is_recovered) && c->previous.count && !voter_set_has(&c->previous, &l->self))
		l->values.has_amnesia = false;
	/* Without previous voters to import from, their promises are waited out (L-11). */
	if (voters_are_agreed(l) ? c->previous.count == 0 : was_agreed || v->standing != VOTER_KNOWN)
		voter_start_wait(l, now);
	if (v->standing == VOTER_NEW)
		v->standing = VOTER_KNOWN;
	voters_mark_changed(l);
	round_stop(l);
	proposer_wake(l, now);
	wants_change_voters(l, true, now);
}

void voters_suspect_lag(struct leases *l, const struct peer_id *peer, mono_t now)
{
	struct voters *v = &l->voters;

	if (peer_id_eq(peer, &l->self))
		return;
	v->informer = *peer;
	v->may_be_behind = true;
	/* The bound keeps a stream of mismatched requests from causing a stream of polls. */
	v->next_round =
		mono_min(v->next_round, mono_max(mono_add_ms(now, LAG_POLL_MS), mono_add_ms(v->round.began, 200)));
}

void voters_learn(struct leases *l, const struct peer_id *from, const struct voters_message *m, mono_t now)
{
	const struct voter_config *config = &l->voters.config;

	if (m->epoch > config->epoch && m->config.epoch) {
		l->voters.informer = *from;
		voters_adopt(l, &m->config, now);
	} else if (m->epoch > config->epoch) {
		voters_suspect_lag(l, from, now);
	}
	/* After a reset there is no import, and a new member knows nothing of the leases that may still run. */
	if (voters_must_import(l) && config->previous.count == 0) {
		voter_extend_wait(l, m->longest_ms);
		l->voter.token_floor = max_u64(l->voter.token_floor, m->highest_token);
	}
}

void voters_describe_leases(const struct leases *l, struct voters_message *m, mono_t now)
{
	m->longest_ms = max_ms(table_longest_ms(l), min_ms(mono_since_ms(l->voter.wait_until, now), LEASE_TERM_MS_MAX));
	m->highest_token = import_highest_token(l);
}

/* ---- lease requests ---- */

enum lease_vote voters_check_request(
	struct leases *l, const struct peer_id *from, const struct lease_ask *a, mono_t now, int64_t *ret_left_ms)
{
	const struct voters *v = &l->voters;
	bool is_current = a->version >= LEASE_WIRE_VERSION, is_agreed = voters_are_agreed(l);

	l->voters.has_heard_of_leases = true;
	if (is_current && a->epoch != (is_agreed ? v->config.epoch : 0)) { /* L-08 */
		voters_suspect_lag(l, from, now);
		return LEASE_EPOCH;
	}
	if (is_agreed ? !voter_set_has(&v->config.voters, &l->self) : !lease_is_member(l, &l->self))
		return LEASE_NO_VOTE;
	/* A node without an epoch counts a majority of its membership, which must be the set that this node votes in.
	 */
	if (a->epoch == 0 && !lease_list_eq(&a->list, &l->list)) {
		if (!peer_id_eq(from, &l->self))
			queue_event(l, LEASES_SYNC)->peer = *from;
		return LEASE_LIST;
	}
	if (a->epoch == 0 && is_agreed && !voters_are_members(l))
		return LEASE_BUSY;
	if (v->standing == VOTER_KNOWN && !voters_must_import(l))
		return LEASE_YES;
	if (v->standing == VOTER_LOST && !v->is_recovered)
		return is_current ? LEASE_RECOVERING : LEASE_NO_VOTE;
	if (mono_reached(l->voter.wait_until, now))
		return LEASE_BUSY;
	*ret_left_ms = mono_since_ms(l->voter.wait_until, now) + 1;
	return LEASE_FRESH;
}

/* ---- voter set requests ---- */

/* Returns whether the request was carried out. */
static bool carry_out(struct leases *l, const struct voters_message *m, mono_t now)
{
	struct voters *v = &l->voters;

	if (m->kind == VOTERS_FETCH) /* this node has adopted the epoch, and no longer votes in an earlier one */
		return v->standing == VOTER_KNOWN && m->epoch <= v->config.epoch;
	if (m->epoch != v->config.epoch || !is_ready(l, now))
		return false;
	if (m->kind == VOTERS_PREPARE) {
		/* Two proposers may choose the same number. Only one of them can get a quorum for it. */
		if (m->ballot <= v->promised_ballot || snapshot_stamp_cmp(&m->stamp, &l->stamp) < 0)
			return false;
	} else if (m->kind == VOTERS_ACCEPT && m->ballot >= v->promised_ballot && m->ballot > 0) {
		v->accepted_ballot = m->ballot;
		v->accepted = m->value;
	} else {
		return false;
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
	struct voters_message *m = describe_state(l, !request || request->epoch < l->voters.config.epoch);

	m->is_ok = is_ok;
	m->is_ready = is_ready(l, now);
	m->is_recovered = l->voters.is_recovered;
	m->stamp = l->stamp;
	voters_describe_leases(l, m, now);
	m->is_copy_blocked = l->values.copy_state == VALUE_COPY_BLOCKED;
	if (is_ok && request && request->kind == VOTERS_FETCH) {
		import_export(l, m, now);
		value_copy_export(l, m);
	}
	(void)voters_message_print(out, m); /* the buffer has no maximum */
	voters_message_free(m);
}

void voters_handle_request(struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, mono_t now)
{
	struct voters *v = &l->voters;
	struct buf reply = BUF_INIT;
	struct voters_message *m;
	bool is_ok, must_wait;

	if (!(lease_is_member(l, from) || leases_is_voter(l, from)) || lease_is_duplicate(l, from) ||
		lease_is_duplicate(l, &l->self) || voters_message_parse(text, &m) != 0) {
		queue_answer(l, LEASES_VOTERS_ANSWER, ref);
		return;
	}
	/* A previous voter may still read the state, and so learn that it has been replaced. */
	if (voters_trust(l, from))
		voters_learn(l, from, m, now);
	is_ok = voters_trust(l, from) && v->deferred_count < VOTERS_DEFERRED_MAX && carry_out(l, m, now);
	must_wait = is_ok && v->stored_revision != v->revision;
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
	struct voters *v = &l->voters;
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
	const struct voters *v = &l->voters;

	if (v->standing == VOTER_LOST)
		return v->is_recovered;
	return voters_must_import(l) && v->config.previous.count == 0;
}

static void finish_import(struct leases *l, mono_t now)
{
	l->voters.is_importing = false;
	l->voters.imported = l->voters.config.epoch;
	voters_mark_changed(l);
	proposer_wake(l, now);
	wants_wake(l, NULL, now);
}

void voters_tick(struct leases *l, wall_t wall, mono_t now)
{
	struct voters *v = &l->voters;

	if (v->standing == VOTER_LOST && needs_only_wait(l) && mono_reached(l->voter.wait_until, now)) {
		v->standing = VOTER_KNOWN;
		voters_mark_changed(l);
		proposer_wake(l, now);
	}
	if (needs_only_wait(l) && mono_reached(l->voter.wait_until, now))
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
	const struct voters *v = &l->voters;
	mono_t at = MONO_NEVER;

	if (v->round.kind != VOTERS_STATE)
		at = v->round.ends;
	else if (proposer_has_work(l))
		at = v->next_round;
	if (needs_only_wait(l))
		at = mono_min(at, l->voter.wait_until);
	if (!v->store_id && v->stored_revision != v->revision)
		at = mono_min(at, v->store_retry_at);
	return at;
}

/* ---- the view ---- */

const char *leases_phase_name(enum leases_phase phase)
{
	static const char *const names[] = {
#define X(id, name, text) name,
		LEASES_PHASES(X)
#undef X
	};

	return names[phase];
}

const char *leases_phase_text(enum leases_phase phase)
{
	static const char *const texts[] = {
#define X(id, name, text) text,
		LEASES_PHASES(X)
#undef X
	};

	return texts[phase];
}

void leases_status(const struct leases *l, struct leases_status *ret)
{
	const struct voters *v = &l->voters;

	*ret = (struct leases_status){.phase = LEASES_PHASE_CHANGING,
		.epoch = v->config.epoch,
		.voters = &v->config.voters,
		.old_node = v->old_node,
		.disk_failed = l->voter.disk_failed};
	if (v->is_blocked)
		ret->phase = LEASES_PHASE_BLOCKED;
	else if (v->standing != VOTER_KNOWN && !v->is_recovered)
		ret->phase = LEASES_PHASE_RECOVERING;
	else if (!voters_are_agreed(l))
		ret->phase = LEASES_PHASE_LEGACY;
	else if (voters_are_members(l) && !voters_must_import(l) && (!value_copy_is_missing(l) || l->values.has_amnesia))
		ret->phase = LEASES_PHASE_AGREED;
}
