/* SPDX-License-Identifier: Apache-2.0 */
/* leases.c: the entry points of the lease module: they read the clocks, pass each fact to the role that needs it, and
 * deliver the messages that the node sends to itself. */
#include "proto/lease/leases.h"

#include <sodium.h>

#include "proto/lease/internal.h"

/* ---- decisions ---- */

static struct leases_decision *push(struct decision_queue *q, enum leases_decision_kind kind)
{
	struct leases_decision *d;

	if (q->end == q->size) {
		q->size = q->size ? q->size * 2 : 4;
		q->at = xrealloc(q->at, q->size * sizeof(*q->at));
	}
	d = &q->at[q->end++];
	*d = (struct leases_decision){.kind = kind};
	return d;
}

static bool pull(struct decision_queue *q, struct leases_decision *ret)
{
	if (q->first == q->end)
		return false;
	*ret = q->at[q->first++];
	if (q->first == q->end)
		q->first = q->end = 0;
	return true;
}

static void free_queue(struct decision_queue *q)
{
	struct leases_decision d;

	while (pull(q, &d))
		free((void *)d.text.at);
	free(q->at);
}

struct leases_decision *queue_event(struct leases *l, enum leases_decision_kind kind)
{
	return push(&l->out, kind);
}

struct leases_decision *queue_request(struct leases *l, enum leases_decision_kind kind, const struct peer_id *to)
{
	struct leases_decision *d = push(peer_id_eq(to, &l->self) ? &l->to_self : &l->out, kind);

	d->id = ++l->last_id;
	d->peer = *to;
	return d;
}

struct leases_decision *queue_answer(struct leases *l, enum leases_decision_kind kind, uint64_t ref)
{
	struct leases_decision *d = push(ref & LEASE_OWN_REF ? &l->to_self : &l->out, kind);

	d->id = ref & ~LEASE_OWN_REF;
	return d;
}

void decision_set_text(struct leases_decision *d, struct bytes text)
{
	if (text.len > 0)
		d->text = bytes_of(memcpy(xmalloc(text.len), text.at, text.len), text.len);
}

void decision_set_value_message(struct leases_decision *d, const struct value_message *m)
{
	struct buf text = BUF_INIT;

	(void)value_message_print(&text, m); /* the buffer has no maximum */
	decision_set_text(d, buf_bytes(&text));
	buf_deinit(&text);
}

bool leases_next(struct leases *l, struct leases_decision *ret)
{
	free(l->pulled_text);
	l->pulled_text = NULL;
	if (!pull(&l->out, ret))
		return false;
	l->pulled_text = (uint8_t *)ret->text.at;
	return true;
}

/* ---- the two steps around every fact ---- */

static int64_t clock_offset_ns(wall_t wall, mono_t now)
{
	return wall.sec * NS_PER_SEC + wall.nsec - now.ns;
}

/* A clock step looks the same as a machine that was paused or restored from a snapshot. So the voter admits no new
 * holder for a term, and the holder asks the voters whether it has been superseded (L-03). */
static void read_clocks(struct leases *l, wall_t wall, mono_t now)
{
	int64_t step = clock_offset_ns(wall, now) - l->offset_ns;

	l->offset_ns += step;
	if (step > CLOCK_STEP_NS || step < -CLOCK_STEP_NS) {
		voter_start_hold_off(l, now);
		wants_wake(l, NULL, now);
	}
}

/* A holder sends its release only to the voters, so they pass it on to a non-voting successor. */
static void pass_on_release(struct leases *l, const struct peer_id *sender, const struct lease_ask *a)
{
	struct leases_decision *d;

	if (a->what != LEASE_GIVE)
		return;
	if (peer_id_eq(&a->next, &l->self))
		return;
	if (!lease_is_non_voting(l, &a->next))
		return;
	d = queue_request(l, LEASES_ASK, &a->next);
	d->ask = *a;
	d->ask.origin = *sender;
}

static void deliver_to_self(struct leases *l, const struct leases_decision *d, mono_t now)
{
	struct value_message m;

	if (d->kind == LEASES_ASK)
		pass_on_release(l, &l->self, &d->ask);
	if (d->kind == LEASES_ASK)
		(void)voter_handle_request(l, d->id | LEASE_OWN_REF, &l->self, &d->ask, now);
	else if (d->kind == LEASES_ANSWER)
		(void)wants_handle_answer(l, d->id, 0, &d->answer, now);
	else if (d->kind == LEASES_VOTERS_ASK)
		voters_handle_request(l, d->id | LEASE_OWN_REF, &l->self, d->text, now);
	else if (d->kind == LEASES_VOTERS_ANSWER)
		round_handle_reply(l, d->id, 0, d->text, now);
	else if (d->kind == LEASES_VALUE_ANSWER)
		value_ops_handle_reply(l, d->id, 0, d->text, now);
	else if (value_message_parse(d->text, &m) == 0)
		values_handle_request(l, d->id | LEASE_OWN_REF, &m);
	free((void *)d->text.at);
}

/* Lets every role act, until none has anything more to say to another. */
static void advance(struct leases *l, wall_t wall, mono_t now)
{
	struct leases_decision d;

	do {
		while (pull(&l->to_self, &d))
			deliver_to_self(l, &d, now);
		table_tick(l, now);
		voters_tick(l, wall, now);
		wants_tick(l, wall, now);
		value_ops_tick(l, now);
	} while (l->to_self.end > 0);
	mirror_tick(l, now);
	watchers_tick(l, now);
}

/* The same after a message that affects only one lease, whose want may be NULL. The renewals of all leases arrive
 * together, so visiting every lease for each would take quadratic time. The others have their own deadlines. */
static void advance_one(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	voters_tick(l, wall, now);
	if (w)
		want_tick(l, w, wall, now);
	value_ops_tick(l, now);
	if (l->to_self.end > 0)
		advance(l, wall, now);
	else
		watchers_tick(l, now);
}

/* ---- life cycle ---- */

struct leases *leases_new(const struct leases_opts *o, wall_t wall, mono_t now)
{
	static const uint8_t purpose[] = "p2pos lease promises";
	struct leases *l = xcalloc(1, sizeof(*l));

	key_pair_peer_id(o->identity, &l->self);
	crypto_generichash(l->secret, sizeof(l->secret), purpose, sizeof(purpose), o->identity->secret,
		sizeof(o->identity->secret));
	l->rng = o->rng;
	l->offset_ns = clock_offset_ns(wall, now);
	l->wants = wants_new();
	l->voter = voter_new();
	l->voters = voters_new();
	l->values = values_new();
	l->watchers = watchers_new();
	l->mirror = mirror_new();
	for (size_t i = 0; i < o->kept_count; i++)
		table_load(l, &o->kept[i], now);
	values_load(l, o->values);
	voters_load(l, o, now);
	return l;
}

void leases_free(struct leases *l)
{
	if (!l)
		return;
	wants_free(l);
	voters_free(l);
	values_free(l);
	voter_free(l);
	watchers_free(l);
	mirror_free(l);
	free_queue(&l->out);
	free_queue(&l->to_self);
	free(l->pulled_text);
	free(l->members);
	free(l->non_voting);
	lease_free_services(l);
	mem_wipe(l->secret, sizeof(l->secret));
	free(l);
}

void leases_tick(struct leases *l, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	advance(l, wall, now);
}

mono_t leases_deadline(const struct leases *l)
{
	mono_t at = mono_min(table_deadline(l), value_ops_deadline(l));

	at = mono_min(at, mono_min(mirror_deadline(l), watchers_deadline(l)));
	return mono_min(at, mono_min(voters_deadline(l), wants_deadline(l)));
}

/* ---- the membership ---- */

void leases_list(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now)
{
	bool has_changed;

	read_clocks(l, wall, now);
	has_changed = lease_read_snapshot(l, held);
	if (has_changed)
		l->members_since = now;
	voters_handle_list(l, has_changed, now);
	advance(l, wall, now);
}

void leases_list_locally(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now)
{
	bool had_none = l->listed_count == 0;

	leases_list(l, held, wall, now);
	if (had_none)
		founding_note_own_list(l, now);
}

void leases_force(struct leases *l, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	proposer_permit_reset(l, now);
	advance(l, wall, now);
}

void leases_set_duplicate(struct leases *l, const struct peer_id *member, bool is_duplicate, wall_t wall, mono_t now)
{
	size_t kept = 0;

	read_clocks(l, wall, now);
	for (size_t i = 0; i < l->duplicate_count; i++)
		if (!peer_id_eq(&l->duplicates[i], member))
			l->duplicates[kept++] = l->duplicates[i];
	/* The other machine may have made promises under this key. */
	if (kept < l->duplicate_count && !is_duplicate && peer_id_eq(member, &l->self))
		voter_start_hold_off(l, now);
	l->duplicate_count = kept;
	if (is_duplicate) {
		if (l->duplicate_count == LEASES_CONFLICTS_MAX)
			memmove(l->duplicates, l->duplicates + 1, --l->duplicate_count * sizeof(*l->duplicates));
		l->duplicates[l->duplicate_count++] = *member;
	}
	advance(l, wall, now);
}

static bool has_vote(const struct leases *l, const struct peer_id *peer)
{
	return lease_is_voting(l, peer) || leases_is_voter(l, peer);
}

void leases_met(struct leases *l, const struct peer_id *peer, wall_t wall, mono_t now)
{
	if (!has_vote(l, peer))
		return;
	read_clocks(l, wall, now);
	mirror_note_conn(l, peer, now);
	wants_wake(l, peer, now);
	proposer_wake(l, now);
	advance(l, wall, now);
}

void leases_note_loss(struct leases *l, const struct peer_id *peer, mono_t now)
{
	mirror_note_loss(l, peer, now);
}

/* ---- messages ---- */

static void answer_briefly(struct leases *l, uint64_t ref, enum lease_vote vote)
{
	queue_answer(l, LEASES_ANSWER, ref)->answer = (struct lease_answer){.vote = vote};
}

/* L-12. Returns the request to fill in, or NULL if it cannot be forwarded. */
static struct leases_decision *start_forward(
	struct leases *l, enum leases_decision_kind kind, uint64_t ref, const struct peer_id *to)
{
	struct leases_decision *d;

	if (!lease_is_member(l, to) && !leases_is_voter(l, to))
		return NULL;
	if (peer_id_eq(to, &l->self))
		return NULL;
	if (l->forward_count == LEASES_FORWARDS_MAX)
		return NULL;
	d = queue_request(l, kind, to);
	l->forwards[l->forward_count++] = (struct forward){d->id, ref};
	return d;
}

/* Returns the reference to answer; 0 if `id` is not a forwarded request. */
static uint64_t finish_forward(struct leases *l, uint64_t id)
{
	for (size_t i = 0; i < l->forward_count; i++) {
		uint64_t ref = l->forwards[i].ref;

		if (l->forwards[i].id != id)
			continue;
		l->forwards[i] = l->forwards[--l->forward_count];
		return ref;
	}
	return 0;
}

/* A request is forwarded once at most. */
static void forward_request(struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a)
{
	struct leases_decision *d = peer_id_is_none(&a->origin) ? start_forward(l, LEASES_ASK, ref, &a->to) : NULL;

	if (!d) {
		answer_briefly(l, ref, LEASE_UNREACHABLE);
		return;
	}
	d->ask = *a;
	d->ask.to = PEER_ID_NONE;
	d->ask.origin = *from;
}

/* Returns false if `id` is not a forwarded request. */
static bool forward_answer(struct leases *l, uint64_t id, int err, const struct lease_answer *a)
{
	uint64_t ref = finish_forward(l, id);

	if (!ref)
		return false;
	if (err)
		answer_briefly(l, ref, LEASE_UNREACHABLE);
	else
		queue_answer(l, LEASES_ANSWER, ref)->answer = *a;
	return true;
}

enum route { ROUTE_DIRECT, ROUTE_TO_FORWARD, ROUTE_FORWARDED, ROUTE_REFUSED };

static enum route classify_route(const struct leases *l, const struct peer_id *from, const struct lease_ask *a)
{
	if (peer_id_is_none(&a->to) && peer_id_is_none(&a->origin))
		return ROUTE_DIRECT;
	if (!lease_is_member(l, from))
		return ROUTE_REFUSED;
	if (lease_is_duplicate(l, from))
		return ROUTE_REFUSED;
	if (peer_id_eq(&a->origin, &l->self))
		return ROUTE_REFUSED;
	if (!peer_id_is_none(&a->to))
		return ROUTE_TO_FORWARD;
	/* A non-voting member must not give back a lease in the name of its holder. */
	return voters_trust(l, from) ? ROUTE_FORWARDED : ROUTE_REFUSED;
}

static enum lease_vote handle_move(struct leases *l, const struct peer_id *from, const struct lease_ask *a)
{
	if (!lease_is_member(l, from))
		return LEASE_NO_VOTE;
	if (lease_is_barred(l, a->name, from))
		return LEASE_NO_VOTE;
	return leases_move(l, a->name, &a->next) == 0 ? LEASE_YES : LEASE_NO_VOTE;
}

void leases_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, const struct lease_ask *a, wall_t wall, mono_t now)
{
	enum route route = classify_route(l, from, a);
	const struct peer_id *sender = route == ROUTE_FORWARDED ? &a->origin : from;

	assert(ref && !(ref & LEASE_OWN_REF));
	read_clocks(l, wall, now);
	if (route == ROUTE_REFUSED) {
		answer_briefly(l, ref, LEASE_UNREACHABLE);
	} else if (route == ROUTE_TO_FORWARD) {
		forward_request(l, ref, from, a);
	} else if (a->what == LEASE_MOVE) {
		answer_briefly(l, ref, handle_move(l, sender, a));
	} else if (voter_handle_request(l, ref, sender, a, now)) {
		if (a->what == LEASE_GIVE)
			candidate_handle_release(l, a, wall, now);
		pass_on_release(l, sender, a);
	}
	if (a->what == LEASE_TAKE || a->what == LEASE_LOOK)
		advance_one(l, want_find(l, a->name), wall, now);
	else
		advance(l, wall, now);
}

void leases_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	if (forward_answer(l, id, err, a))
		advance(l, wall, now);
	else
		advance_one(l, wants_handle_answer(l, id, err, a, now), wall, now);
}

void leases_voters_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, wall_t wall, mono_t now)
{
	assert(ref && !(ref & LEASE_OWN_REF));
	read_clocks(l, wall, now);
	voters_handle_request(l, ref, from, text, now);
	advance(l, wall, now);
}

void leases_voters_answered(struct leases *l, uint64_t id, int err, struct bytes text, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	if (!mirror_handle_reply(l, id, err, text, now))
		round_handle_reply(l, id, err, text, now);
	advance(l, wall, now);
}

static bool read_value_request(
	const struct leases *l, const struct peer_id *from, struct bytes text, struct value_message *ret)
{
	if (!lease_is_member(l, from))
		return false;
	if (lease_is_duplicate(l, from))
		return false;
	if (lease_is_duplicate(l, &l->self))
		return false;
	if (value_message_parse(text, ret) != 0)
		return false;
	if (ret->kind != VALUE_READ && lease_is_barred(l, ret->record.name, from))
		return false;
	return ret->kind <= VALUE_ACCEPT;
}

void leases_value_asked(
	struct leases *l, uint64_t ref, const struct peer_id *from, struct bytes text, wall_t wall, mono_t now)
{
	struct leases_decision *d;
	struct value_message m;

	assert(ref && !(ref & LEASE_OWN_REF));
	read_clocks(l, wall, now);
	if (!read_value_request(l, from, text, &m)) {
		queue_answer(l, LEASES_VALUE_ANSWER, ref);
	} else if (peer_id_is_none(&m.to)) {
		if (m.epoch > voters_get_config(l)->epoch)
			voters_suspect_lag(l, from, now);
		values_handle_request(l, ref, &m);
	} else if ((d = start_forward(l, LEASES_VALUE_ASK, ref, &m.to))) {
		m.to = PEER_ID_NONE;
		decision_set_value_message(d, &m);
	} else {
		queue_answer(l, LEASES_VALUE_ANSWER, ref);
	}
	advance(l, wall, now);
}

void leases_value_answered(struct leases *l, uint64_t id, int err, struct bytes text, wall_t wall, mono_t now)
{
	uint64_t ref = finish_forward(l, id);

	read_clocks(l, wall, now);
	if (ref)
		decision_set_text(queue_answer(l, LEASES_VALUE_ANSWER, ref), err ? BYTES_NONE : text);
	else
		value_ops_handle_reply(l, id, err, text, now);
	advance(l, wall, now);
}

void leases_stored(struct leases *l, uint64_t id, bool ok, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	voter_handle_stored(l, id, ok);
	voters_handle_stored(l, id, ok, now);
	values_handle_stored(l, id, ok);
	advance(l, wall, now);
}

/* ---- requests of local clients ---- */

static bool is_valid_want(const char *name, const struct leases_want *w)
{
	if (!lease_name_is_valid(bytes_str(name)))
		return false;
	if (w->term_ms < LEASE_TERM_MS_MIN || w->term_ms > LEASE_TERM_MS_MAX)
		return false;
	if (w->margin_ms < 0 || w->margin_ms > lease_longest_margin_ms(w->term_ms))
		return false;
	if (w->priority > LEASE_PRIORITY_MAX)
		return false;
	return w->token <= (uint64_t)LEASE_NUMBER_MAX / 2; /* later tokens must fit too */
}

int leases_take(struct leases *l, const char *name, const struct leases_want *how, wall_t wall, mono_t now)
{
	if (!is_valid_want(name, how))
		return P2P_ERR_INVALID;
	if (want_find(l, name))
		return P2P_ERR_EXISTS;
	if (wants_count(l) == LEASES_WANTS_MAX)
		return P2P_ERR_FULL;
	read_clocks(l, wall, now);
	want_start(l, name, how, now);
	advance(l, wall, now);
	return 0;
}

int leases_leave(struct leases *l, const char *name, const struct peer_id *next, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return P2P_ERR_NOT_FOUND;
	read_clocks(l, wall, now);
	want_leave(l, w, next, now);
	advance(l, wall, now);
	return 0;
}

void leases_abandon(struct leases *l, const char *name, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return;
	read_clocks(l, wall, now);
	want_abandon(l, w, now);
	advance(l, wall, now);
}

int leases_use_value(struct leases *l, const struct leases_value_op *op, wall_t wall, mono_t now)
{
	int err;

	read_clocks(l, wall, now);
	err = value_ops_add(l, op, now);
	advance(l, wall, now);
	return err;
}

void leases_extend(struct leases *l, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	extension_start(l, now);
	advance(l, wall, now);
}

void leases_confirm(struct leases *l, const char *name, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return;
	read_clocks(l, wall, now);
	extension_confirm(w, now);
	advance(l, wall, now);
}

void leases_drain(struct leases *l, bool on, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	wants_drain(l, on, now);
	advance(l, wall, now);
}
