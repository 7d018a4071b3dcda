/* SPDX-License-Identifier: Apache-2.0 */
/* leases.c: the face of the leases: life, list, clocks, wishes, and questions that stay in the
 * house. */
#include "proto/lease/leases.h"

#include "proto/base/text.h"
#include "proto/lease/internal.h"

#include <sodium.h>

const char *leases_why_name(enum leases_why why)
{
	static const char *const names[] = {
#define X(id, name, text) name,
		LEASES_WHYS(X)
#undef X
	};

	return names[why];
}

const char *leases_why_text(enum leases_why why)
{
	static const char *const texts[] = {
#define X(id, name, text) text,
		LEASES_WHYS(X)
#undef X
	};

	return texts[why];
}

struct leases_decision *lease_tell(struct told *to, enum leases_decision_kind kind)
{
	struct leases_decision *d;

	if (to->end == to->size) {
		to->size = to->size ? to->size * 2 : 16;
		to->at = xrealloc(to->at, to->size * sizeof(*to->at));
	}
	d = &to->at[to->end++];
	*d = (struct leases_decision){.kind = kind};
	return d;
}

/* The oldest one; when all are pulled, the room is used anew. */
static bool pull(struct told *from, struct leases_decision *ret)
{
	if (from->first == from->end)
		return false;
	*ret = from->at[from->first++];
	if (from->first == from->end)
		from->first = from->end = 0;
	return true;
}

/* ---- clocks ---- */

static int64_t offset_ns(wall_t wall, mono_t now)
{
	return wall.sec * NS_PER_SEC + wall.nsec - now.ns;
}

/* More passed on the wall clock than on ours: the machine went back to an earlier state, or the
 * wall clock was set. 0 for what clocks do by themselves. */
static int64_t jump_ns(const struct leases *l, wall_t wall, mono_t now)
{
	int64_t jump = offset_ns(wall, now) - l->offset_ns;

	return jump > CLOCK_STEP_NS || jump < -CLOCK_STEP_NS ? jump : 0;
}

static void read_clocks(struct leases *l, wall_t wall, mono_t now)
{
	int64_t jump = jump_ns(l, wall, now);

	l->offset_ns = offset_ns(wall, now);
	if (jump == 0)
		return;
	vote_refresh(l, true, now);
	if (jump > 0)
		want_void(l);
}

/* ---- life ---- */

struct leases *leases_new(const struct leases_opts *o, wall_t wall, mono_t now)
{
	static const uint8_t purpose[] = "p2pos lease promises";
	struct leases *l = xcalloc(1, sizeof(*l));

	key_pair_peer_id(o->identity, &l->self);
	crypto_generichash(l->secret, sizeof(l->secret), purpose, sizeof(purpose), o->identity->secret,
		sizeof(o->identity->secret));
	l->rng = o->rng;
	l->offset_ns = offset_ns(wall, now);
	list_init(&l->wants);
	for (size_t i = 0; i < o->kept_count; i++)
		vote_load(l, &o->kept[i]);
	vote_refresh(l, true, now);
	return l;
}

void leases_free(struct leases *l)
{
	if (!l)
		return;
	list_each (node, &l->wants)
		want_free(l, list_entry(node, struct want, node));
	free(l->out.at);
	free(l->to_self.at);
	vote_free(l);
	free(l->ids);
	mem_wipe(l->secret, sizeof(l->secret));
	free(l);
}

/* ---- what is told ---- */

bool leases_next(struct leases *l, struct leases_decision *ret)
{
	return pull(&l->out, ret);
}

/* Our own vote goes the way of all others, but over no wire. */
static void settle(struct leases *l, wall_t wall, mono_t now)
{
	struct leases_decision d;

	while (pull(&l->to_self, &d))
		if (d.kind == LEASES_ASK)
			vote_asked(l, d.id | LEASE_OWN_REF, &l->self, &d.ask, now);
		else
			want_answered(l, d.id & ~LEASE_OWN_REF, 0, &d.answer, wall, now);
}

void leases_asked(struct leases *l, uint64_t ref, const struct peer_id *from,
	const struct lease_ask *a, wall_t wall, mono_t now)
{
	assert(ref && !(ref & LEASE_OWN_REF));
	read_clocks(l, wall, now);
	if (a->what == LEASE_MOVE) {
		struct leases_decision *d = lease_tell(&l->out, LEASES_ANSWER);

		d->id = ref;
		d->answer.vote = lease_is_member(l, from) && leases_move(l, a->name, &a->next) == 0
					 ? LEASE_YES
					 : LEASE_NO_VOTE;
		return;
	}
	vote_asked(l, ref, from, a, now);
	if (a->what == LEASE_GIVE && peer_id_eq(&a->next, &l->self))
		want_offered(l, a->name, wall, now);
	settle(l, wall, now);
}

void leases_answered(struct leases *l, uint64_t id, int err, const struct lease_answer *a,
	wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	want_answered(l, id, err, a, wall, now);
	settle(l, wall, now);
}

void leases_tick(struct leases *l, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	vote_tick(l, now);
	list_each (node, &l->wants)
		want_tick(l, list_entry(node, struct want, node), wall, now);
	settle(l, wall, now);
}

mono_t leases_deadline(const struct leases *l)
{
	mono_t at = vote_deadline(l);

	list_each (node, &l->wants)
		at = mono_min(at, want_deadline(list_entry(node, struct want, node)));
	return at;
}

/* ---- members ---- */

static bool has(const struct peer_id *ids, size_t count, const struct peer_id *id)
{
	size_t low = 0, high = count;

	while (low < high) {
		size_t mid = (low + high) / 2;
		int c = peer_id_cmp(&ids[mid], id);

		if (c == 0)
			return true;
		if (c < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return false;
}

bool lease_is_member(const struct leases *l, const struct peer_id *id)
{
	return has(l->ids, l->id_count, id);
}

bool lease_is_twin(const struct leases *l, const struct peer_id *id)
{
	for (size_t i = 0; i < l->twin_count; i++)
		if (peer_id_eq(&l->twins[i], id))
			return true;
	return false;
}

static int by_bytes(const void *a, const void *b)
{
	return peer_id_cmp(a, b);
}

/* Returns whether other members vote than before. */
static bool take_members(struct leases *l, const struct snapshot *held)
{
	size_t members = held ? held->member_count : 0, count = 0;
	struct peer_id *ids = xcalloc(members ? members : 1, sizeof(*ids));
	bool differs;

	for (size_t i = 0; i < members; i++)
		if (!peer_id_is_none(&held->members[i].peer))
			ids[count++] = held->members[i].peer;
	qsort(ids, count, sizeof(*ids), by_bytes);
	members = count;
	count = 0;
	for (size_t i = 0; i < members; i++)
		if (count == 0 || !peer_id_eq(&ids[count - 1], &ids[i]))
			ids[count++] = ids[i];
	differs = count != l->id_count || (count > 0 && memcmp(ids, l->ids, count * sizeof(*ids)) != 0);
	free(l->ids);
	l->ids = ids;
	l->id_count = count;
	return differs;
}

void leases_list(struct leases *l, const struct snapshot *held, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	l->list = held ? snapshot_stamp(held) : (struct snapshot_stamp){0};
	/* The wire format has no reset number. The time and the hash identify the members without it. */
	l->list.reset = 0;
	l->member_count = held ? held->member_count : 0;
	/* A holder under the list before the last may still believe in promises that were given then:
	 * they are over before a majority of this one votes for somebody new. */
	if (take_members(l, held)) {
		vote_refresh(l, false, now);
		list_each (node, &l->wants)
			want_voters(l, list_entry(node, struct want, node), now);
	}
	l->votes = lease_is_member(l, &l->self);
	leases_tick(l, wall, now);
}

void leases_set_duplicate(struct leases *l, const struct peer_id *member, bool is_duplicate, wall_t wall, mono_t now)
{
	size_t kept = 0;

	for (size_t i = 0; i < l->twin_count; i++)
		if (!peer_id_eq(&l->twins[i], member))
			l->twins[kept++] = l->twins[i];
	l->twin_count = kept;
	if (is_duplicate) {
		if (l->twin_count == LEASES_CONFLICTS_MAX)
			memmove(l->twins, l->twins + 1, --l->twin_count * sizeof(*l->twins));
		l->twins[l->twin_count++] = *member;
	}
	leases_tick(l, wall, now);
}

void leases_met(struct leases *l, const struct peer_id *member, wall_t wall, mono_t now)
{
	list_each (node, &l->wants) {
		struct want *w = list_entry(node, struct want, node);

		for (size_t i = 0; i < w->voter_count; i++)
			if (peer_id_eq(&w->voters[i].peer, member))
				w->voters[i].next = now;
	}
	leases_tick(l, wall, now);
}

/* ---- wishes ---- */

static bool is_valid(const char *name, const struct leases_want *w)
{
	return lease_name_is_valid(bytes_str(name)) && w->term_ms >= LEASE_TERM_MS_MIN &&
	       w->term_ms <= LEASE_TERM_MS_MAX && w->margin_ms >= 0 && w->margin_ms <= w->term_ms / 2 &&
	       w->margin_ms <= LEASE_TERM_MS / 2;
}

int leases_take(
	struct leases *l, const char *name, const struct leases_want *how, wall_t wall, mono_t now)
{
	struct want *w;

	if (!is_valid(name, how))
		return P2P_ERR_INVALID;
	if (want_find(l, name))
		return P2P_ERR_EXISTS;
	if (l->want_count == LEASES_WANTS_MAX)
		return P2P_ERR_FULL;
	read_clocks(l, wall, now);
	w = xcalloc(1, sizeof(*w));
	(void)text_copy(w->name, sizeof(w->name), bytes_str(name));
	w->how = *how;
	w->since = w->at = now;
	w->state = WANT_READY;
	list_append(&l->wants, &w->node);
	l->want_count++;
	want_voters(l, w, now);
	if (how->token)
		want_resume(l, w, now);
	leases_tick(l, wall, now);
	return 0;
}

int leases_leave(
	struct leases *l, const char *name, const struct peer_id *next, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return P2P_ERR_NOT_FOUND;
	read_clocks(l, wall, now);
	want_leave(l, w, next, now);
	settle(l, wall, now);
	return 0;
}

void leases_abandon(struct leases *l, const char *name, wall_t wall, mono_t now)
{
	struct want *w = want_find(l, name);

	if (!w)
		return;
	read_clocks(l, wall, now);
	if (w->state == WANT_HELD)
		want_lose(l, w);
	if (w->state == WANT_LOST) {
		w->is_abandoned = true;
	} else {
		want_leave(l, w, NULL, now);
	}
	settle(l, wall, now);
}

int leases_move(struct leases *l, const char *name, const struct peer_id *next)
{
	struct want *w = want_find(l, name);
	struct leases_decision *d;

	if (!w || (w->state != WANT_HELD && w->state != WANT_LOST))
		return P2P_ERR_NOT_FOUND;
	d = lease_tell(&l->out, LEASES_WANTED);
	memcpy(d->name, w->name, sizeof(w->name));
	d->peer = *next;
	return 0;
}

void leases_drain(struct leases *l, bool on, wall_t wall, mono_t now)
{
	read_clocks(l, wall, now);
	l->is_drained = on;
	list_each (node, &l->wants) {
		struct want *w = list_entry(node, struct want, node);

		w->told_wanted = false;
		if (want_is_drained(l, w))
			want_withdraw(l, w, now);
		else if (w->state == WANT_READY)
			w->at = now;
	}
	leases_tick(l, wall, now);
}

size_t leases_held(const struct leases *l)
{
	size_t count = 0;

	list_each (node, &l->wants) {
		const struct want *w = list_entry(node, struct want, node);

		count += (w->state == WANT_HELD || w->state == WANT_LOST) && strcmp(w->name, LEASE_RESTART) != 0;
	}
	return count;
}

bool leases_holds(const struct leases *l, const char *name, wall_t wall, mono_t now)
{
	const struct want *w = want_find(l, name);

	return w && (w->state == WANT_HELD || w->state == WANT_LOST) && jump_ns(l, wall, now) <= 0 &&
	       mono_before(now, w->until);
}

/* ---- views ---- */

static void view_voter(const struct leases *l, const struct lease_name *n, mono_t now,
	struct leases_view *ret)
{
	ret->fresh_ms = mono_since_ms(l->fresh_until, now);
	if (!n)
		return;
	ret->token = n->token;
	if (vote_is_promised(n, now)) {
		ret->holder = n->holder;
		ret->left_ms = mono_since_ms(n->end, now);
	}
	for (size_t i = 0; i < n->waiter_count; i++)
		ret->waiting += mono_before(now, n->waiters[i].until);
}

static void view_want(const struct leases *l, const struct want *w, mono_t now,
	struct leases_view *ret)
{
	ret->yes = want_yes(l, w, now);
	for (size_t i = 0; i < w->voter_count; i++) {
		ret->answers += w->voters[i].answered;
		if (peer_id_eq(&w->voters[i].peer, &l->self))
			ret->own = w->voters[i].promise;
	}
	if (w->state != WANT_HELD && w->state != WANT_LOST) {
		ret->state = LEASES_WAITING;
		if (peer_id_is_none(&ret->holder))
			ret->holder = w->holder;
		ret->why = w->why;
		return;
	}
	ret->state = w->state == WANT_HELD ? LEASES_HELD : LEASES_ENDING;
	ret->token = w->token;
	ret->holder = l->self;
	ret->hard_ms = mono_since_ms(w->until, now);
	ret->left_ms = ret->hard_ms > w->how.margin_ms ? ret->hard_ms - w->how.margin_ms : 0;
}

bool leases_get(const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	const struct lease_name *n = vote_find(l, name);
	const struct want *w = want_find(l, name);

	*ret = (struct leases_view){.members = l->member_count, .needed = lease_quorum(l)};
	(void)text_copy(ret->name, sizeof(ret->name), bytes_str(name));
	view_voter(l, n, now, ret);
	if (w)
		view_want(l, w, now, ret);
	return w || (n && (vote_is_promised(n, now) || ret->waiting > 0));
}

bool leases_waiter_at(
	const struct leases *l, const char *name, size_t i, mono_t now, struct peer_id *ret)
{
	const struct lease_name *n = vote_find(l, name);

	for (size_t k = 0; n && k < n->waiter_count; k++)
		if (mono_before(now, n->waiters[k].until) && i-- == 0) {
			*ret = n->waiters[k].peer;
			return true;
		}
	return false;
}

bool leases_after(
	const struct leases *l, const char *name, mono_t now, struct leases_view *ret)
{
	const char *next;

	do {
		next = NULL;
		for (size_t i = 0; i < l->name_count && !next; i++)
			if (strcmp(l->names[i]->name, name) > 0)
				next = l->names[i]->name;
		list_each (node, &l->wants) {
			const char *other = list_entry(node, struct want, node)->name;

			if (strcmp(other, name) > 0 && (!next || strcmp(other, next) < 0))
				next = other;
		}
		name = next;
	} while (next && !leases_get(l, next, now, ret));
	return next != NULL;
}

bool leases_are_used(const struct leases *l, mono_t now)
{
	struct leases_view v;

	if (leases_after(l, "", now, &v) || (l->name_count && mono_before(now, l->fresh_until)))
		return true;
	for (size_t i = 0; i < l->name_count; i++)
		if (l->names[i]->term_ms && mono_before(now, l->names[i]->term_until))
			return true;
	return false;
}
