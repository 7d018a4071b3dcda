/* SPDX-License-Identifier: Apache-2.0 */
/* acquisition.c: the leases that local clients want: their table, states and timers. */
#include "proto/base/sm.h"
#include "proto/base/text.h"
#include "proto/lease/grant/acquisition_private.h"

#define RETRY_MS 250 /* the longest want_retry_ms() */
#define SOON_MS  20  /* the longest want_soon_ms() */

#define TO(name) SM_TO(WANT_##name)

static const uint64_t transitions[] = {
	[WANT_READY] = TO(READY) | TO(LOOKING) | TO(TAKING),
	[WANT_LOOKING] = TO(READY) | TO(YIELDING) | TO(TAKING),
	[WANT_YIELDING] = TO(READY) | TO(TAKING),
	[WANT_TAKING] = TO(READY) | TO(HELD) | TO(LOST),
	[WANT_HELD] = TO(LOST),
	/* Again when it is superseded, but never back (L-07). */
	[WANT_LOST] = TO(LOST),
};

static void assert_consistent(const struct want *w)
{
	if (w->state != WANT_LOST) {
		assert(!w->is_abandoned);
		assert(!w->has_lapsed);
	}
	switch (w->state) {
	case WANT_READY:
	case WANT_LOOKING:
	case WANT_YIELDING:
		assert(!w->was_granted);  /* L-07: its requests do not carry the holding mark */
		assert(w->until.ns == 0); /* L-06: it has given back what it had collected */
		break;
	case WANT_TAKING:
		assert(!w->was_granted); /* L-07 */
		assert(w->token != 0);
		break;
	case WANT_HELD:
		assert(w->was_granted);
		assert(!want_is_resuming(w));
		assert(!w->is_spoiled); /* L-03, L-08 */
		break;
	case WANT_LOST:
		/* The work began under a grant to this daemon, or under one to the previous daemon. */
		assert(w->was_granted != want_is_resuming(w));
		break;
	}
}

void want_enter(struct want *w, enum want_state state)
{
	assert(transitions[w->state] & SM_TO(state));
	w->state = state;
	assert_consistent(w);
}

struct wants *wants_new(void)
{
	struct wants *wants = xcalloc(1, sizeof(*wants));

	list_init(&wants->all);
	return wants;
}

void wants_free(struct leases *l)
{
	list_each (node, &l->wants->all)
		want_free(l, list_entry(node, struct want, node));
	free(l->wants->lapses);
	free(l->wants);
}

size_t wants_count(const struct leases *l)
{
	return l->wants->count;
}

uint64_t wants_get_last_token(const struct leases *l)
{
	return l->wants->last_token;
}

const struct want *want_next(const struct leases *l, const struct want *w)
{
	struct list *next = w ? w->node.next : l->wants->all.next;

	return next == &l->wants->all ? NULL : list_entry(next, struct want, node);
}

const char *want_get_name(const struct want *w)
{
	return w->name;
}

/* The number of wants whose names do not sort after `name`. */
static size_t count_up_to(const struct wants *wants, const char *name)
{
	size_t low = 0, high = wants->count;

	while (low < high) {
		size_t mid = (low + high) / 2;

		if (strcmp(wants->by_name[mid]->name, name) <= 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct want *want_find(const struct leases *l, const char *name)
{
	size_t count = count_up_to(l->wants, name);
	struct want *w = count > 0 ? l->wants->by_name[count - 1] : NULL;

	return w && strcmp(w->name, name) == 0 ? w : NULL;
}

struct want *want_find_after(const struct leases *l, const char *name)
{
	size_t i = count_up_to(l->wants, name);

	return i < l->wants->count ? l->wants->by_name[i] : NULL;
}

/* The client's work also runs across a restart of the daemon. `w` may be NULL. */
static bool has_work(const struct want *w)
{
	return w && (want_is_held(w) || want_is_resuming(w));
}

/* No other node can continue a job. So it keeps its lease, and none starts on a node that may stop at any time. */
bool want_is_drained(const struct leases *l, const struct want *w)
{
	if (strcmp(w->name, LEASE_RESTART) == 0)
		return false;
	if (!job_name_of(w->name))
		return l->wants->is_drained && !extension_is_granted(l, w);
	if (has_work(w))
		return false;
	return l->wants->is_drained || has_work(want_find(l, LEASE_RESTART));
}

bool want_is_held(const struct want *w)
{
	return w->state == WANT_HELD || w->state == WANT_LOST;
}

bool want_is_waiting(const struct want *w)
{
	return w->state < WANT_TAKING;
}

bool want_is_resuming(const struct want *w)
{
	return w->how.token != 0;
}

int64_t want_retry_ms(const struct want *w)
{
	return min_ms(RETRY_MS, w->how.term_ms / 6);
}

int64_t want_soon_ms(const struct want *w)
{
	return min_ms(SOON_MS, 2 + w->how.term_ms / 250);
}

static void follow_electorate(struct leases *l, struct want *w, bool is_new_epoch, mono_t now)
{
	struct electorate e = lease_electorate(l);
	struct want_voter *voters = xcalloc(e.count + 1, sizeof(*voters));
	size_t old = 0;

	for (size_t i = 0; i < e.count; i++) { /* both are in byte order */
		while (old < w->voter_count && peer_id_cmp(&w->voters[old].peer, &e.ids[i]) < 0)
			old++;
		if (old < w->voter_count && peer_id_eq(&w->voters[old].peer, &e.ids[i]))
			voters[i] = w->voters[old];
		else
			voters[i].silent_since = MONO_NEVER;
		voters[i].peer = e.ids[i];
		voters[i].next = now;
		if (is_new_epoch) {
			voters[i].id = 0;
			voters[i].request_count = 0;
			voters[i].until = MONO_ZERO;
			voters[i].has_answered = false;
		}
	}
	free(w->voters);
	w->voters = voters;
	w->voter_count = e.count;
	if (w->state == WANT_YIELDING)
		want_enter(w, WANT_READY);
	if (want_is_waiting(w))
		w->at = now;
	if (!is_new_epoch)
		return;
	assert(want_count_promises(l, w, now) == 0); /* L-08 */
	if (want_is_resuming(w))
		return;
	/* The new voters would take the imported promise for a grant, although its token may be outdated. */
	if (w->state == WANT_TAKING)
		w->is_spoiled = true;
}

void wants_change_voters(struct leases *l, bool is_new_epoch, mono_t now)
{
	list_each (node, &l->wants->all)
		follow_electorate(l, list_entry(node, struct want, node), is_new_epoch, now);
}

static void find_shortest_term(struct wants *wants)
{
	wants->shortest_term_ms = LEASE_TERM_MS_MAX;
	for (size_t i = 0; i < wants->count; i++)
		wants->shortest_term_ms = min_ms(wants->shortest_term_ms, wants->by_name[i]->how.term_ms);
}

static struct want *want_new(struct leases *l, const char *name, const struct leases_want *how, mono_t now)
{
	struct wants *wants = l->wants;
	struct want *w = xcalloc(1, sizeof(*w));
	size_t i = count_up_to(wants, name);

	assert(wants->count < LEASES_WANTS_MAX);
	(void)text_copy(w->name, sizeof(w->name), bytes_str(name));
	w->how = *how;
	if (how->term_ms >= LEASE_SLOW_TERM_MS)
		w->how.is_adaptive = false;
	w->client = 1 + rng_below(l->rng, (uint64_t)LEASE_NUMBER_MAX - 1);
	w->since = now;
	w->state = WANT_READY;
	list_append(&wants->all, &w->node);
	memmove(&wants->by_name[i + 1], &wants->by_name[i], (wants->count - i) * sizeof(struct want *));
	wants->by_name[i] = w;
	wants->count++;
	find_shortest_term(wants);
	follow_electorate(l, w, false, now);
	lapse_claim(l, w, now);
	return w;
}

void want_free(struct leases *l, struct want *w)
{
	struct wants *wants = l->wants;
	size_t next = count_up_to(wants, w->name);

	assert(next > 0 && wants->by_name[next - 1] == w);
	memmove(&wants->by_name[next - 1], &wants->by_name[next], (wants->count - next) * sizeof(struct want *));
	wants->count--;
	find_shortest_term(wants);
	list_remove(&w->node);
	free(w->voters);
	free(w);
}

struct leases_decision *want_report(struct leases *l, const struct want *w, enum leases_decision_kind kind)
{
	struct leases_decision *d = queue_event(l, kind);

	memcpy(d->name, w->name, sizeof(w->name));
	return d;
}

/* ---- requests of local clients ---- */

void want_start(struct leases *l, const char *name, const struct leases_want *how, mono_t now)
{
	struct want *w = want_new(l, name, how, now);

	if (want_is_resuming(w))
		candidate_resume(l, w, now);
}

void want_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	if (want_is_held(w))
		holder_leave(l, w, next, now);
	else
		candidate_withdraw(l, w, now);
	want_free(l, w);
}

void want_abandon(struct leases *l, struct want *w, mono_t now)
{
	/* The work of a client that was resuming may be running too. */
	if (!has_work(w)) {
		want_leave(l, w, NULL, now);
		return;
	}
	if (w->state != WANT_LOST)
		holder_lose(l, w);
	w->is_abandoned = true;
}

int leases_move(struct leases *l, const char *name, const struct peer_id *next)
{
	struct want *w = want_find(l, name);

	if (!w || !want_is_held(w))
		return P2P_ERR_NOT_FOUND;
	w->transfer_to = *next;
	holder_ask_to_go(l, w, next);
	return 0;
}

void wants_drain(struct leases *l, bool on, mono_t now)
{
	l->wants->is_drained = on;
	list_each (node, &l->wants->all) {
		struct want *w = list_entry(node, struct want, node);

		w->was_asked_to_go = false;
		if (want_is_drained(l, w) && !has_work(w))
			candidate_withdraw(l, w, now);
		else if (w->state == WANT_READY || w->state == WANT_YIELDING)
			w->at = now;
	}
}

/* ---- counting promises ---- */

/* A long term counts only when every voter has stored it, so that one that loses its disk can learn it again. */
int64_t want_term_ms(const struct want *w)
{
	if (w->how.term_ms <= LEASE_TERM_MS)
		return w->how.term_ms;
	for (size_t i = 0; i < w->voter_count; i++)
		if (w->voters[i].stored_term_ms < w->how.term_ms)
			return LEASE_TERM_MS;
	return w->how.term_ms;
}

static int compare_latest_first(const void *a, const void *b)
{
	return mono_cmp(*(const mono_t *)b, *(const mono_t *)a);
}

mono_t find_quorum_time(const struct leases *l, mono_t *times, size_t count)
{
	const struct quorum quorum = quorum_of(count, lease_electorate(l).size);

	if (!quorum.is_reached)
		return MONO_ZERO;
	qsort(times, count, sizeof(*times), compare_latest_first);
	return times[quorum.needed - 1];
}

size_t want_count_promises(const struct leases *l, const struct want *w, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		if (!lease_is_duplicate(l, &w->voters[i].peer))
			count += mono_before(now, w->voters[i].until);
	return count;
}

/* ---- time ---- */

/* A request on the old connection is no failure of the new one. Its answer would still count. */
static void note_connection(const struct want *w, struct want_voter *v)
{
	v->is_unreachable = false;
	v->silent_since = MONO_NEVER;
	if (w->state == WANT_HELD)
		v->id = 0;
}

static void wake_voter(struct want *w, struct want_voter *v, mono_t now)
{
	v->next = now;
	if (w->state != WANT_READY)
		return;
	if (w->why != LEASES_WHY_DRAINED)
		w->at = mono_min(w->at, mono_add_ms(now, want_soon_ms(w)));
}

void wants_wake(struct leases *l, const struct peer_id *peer, mono_t now)
{
	list_each (node, &l->wants->all) {
		struct want *w = list_entry(node, struct want, node);

		for (size_t i = 0; i < w->voter_count; i++) {
			struct want_voter *v = &w->voters[i];

			if (!peer) {
				wake_voter(w, v, now);
			} else if (peer_id_eq(&v->peer, peer)) {
				note_connection(w, v);
				wake_voter(w, v, now);
			}
		}
	}
}

void want_tick(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	if (!want_is_held(w))
		candidate_tick(l, w, wall, now);
	if (want_is_held(w))
		holder_tick(l, w, now);
}

void wants_tick(struct leases *l, wall_t wall, mono_t now)
{
	list_each (node, &l->wants->all)
		want_tick(l, list_entry(node, struct want, node), wall, now);
}

static mono_t find_next_request(const struct leases *l, const struct want *w)
{
	mono_t at = MONO_NEVER;

	for (size_t i = 0; i < w->voter_count; i++)
		at = mono_min(at, mono_min(w->voters[i].next, extension_due_at(l, w, &w->voters[i])));
	return at;
}

static mono_t want_deadline(const struct leases *l, const struct want *w)
{
	switch (w->state) {
	case WANT_READY:
	case WANT_LOOKING:
	case WANT_YIELDING: return w->at;
	case WANT_TAKING:
		return mono_min(mono_min(w->at, find_next_request(l, w)),
			w->insists_until.ns ? w->insists_until : MONO_NEVER);
	case WANT_HELD: return mono_min(mono_add_ms(w->until, -w->how.margin_ms), find_next_request(l, w));
	case WANT_LOST: break;
	}
	return w->is_abandoned ? w->until : MONO_NEVER;
}

mono_t wants_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	list_each (node, &l->wants->all)
		at = mono_min(at, want_deadline(l, list_entry(node, struct want, node)));
	return at;
}
