/* SPDX-License-Identifier: Apache-2.0 */
/* want.c: the requests that a want sends to the voters, and what their answers are worth. */
#include "proto/base/text.h"
#include "proto/lease/internal.h"

#define DISK_RETRY_MS 1000 /* until a voter with a failing disk is asked again */
#define RETRY_MS      250  /* the longest want_retry_ms() */
#define SOON_MS       20   /* the longest want_soon_ms() */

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
	size_t count = count_up_to(&l->wants, name);
	struct want *w = count > 0 ? l->wants.by_name[count - 1] : NULL;

	return w && strcmp(w->name, name) == 0 ? w : NULL;
}

struct want *want_find_after(const struct leases *l, const char *name)
{
	size_t i = count_up_to(&l->wants, name);

	return i < l->wants.count ? l->wants.by_name[i] : NULL;
}

bool want_is_drained(const struct leases *l, const struct want *w)
{
	return l->wants.is_drained && strcmp(w->name, LEASE_RESTART) != 0 && !extension_is_granted(l, w);
}

bool want_is_held(const struct want *w)
{
	return w->state == WANT_HELD || w->state == WANT_LOST;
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
		voters[i].peer = e.ids[i];
		voters[i].next = now;
		if (is_new_epoch) {
			voters[i].id = voters[i].late_id = voters[i].extension_id = 0;
			voters[i].until = MONO_ZERO;
			voters[i].has_answered = false;
		}
	}
	free(w->voters);
	w->voters = voters;
	w->voter_count = e.count;
	if (w->state == WANT_LOOKING || w->state == WANT_READY) {
		w->at = now;
		w->takes_next = false;
	}
	/* The new voters would take the imported promise for a grant, although its token may be outdated. */
	if (w->state == WANT_TAKING && is_new_epoch && !w->how.token)
		w->is_spoiled = true;
}

void wants_change_voters(struct leases *l, bool is_new_epoch, mono_t now)
{
	list_each (node, &l->wants.all)
		follow_electorate(l, list_entry(node, struct want, node), is_new_epoch, now);
}

static void find_shortest_term(struct wants *wants)
{
	wants->shortest_term_ms = LEASE_TERM_MS_MAX;
	for (size_t i = 0; i < wants->count; i++)
		wants->shortest_term_ms = min_ms(wants->shortest_term_ms, wants->by_name[i]->how.term_ms);
}

struct want *want_new(struct leases *l, const char *name, const struct leases_want *how, mono_t now)
{
	struct wants *wants = &l->wants;
	struct want *w = xcalloc(1, sizeof(*w));
	size_t i = count_up_to(wants, name);

	assert(wants->count < LEASES_WANTS_MAX);
	(void)text_copy(w->name, sizeof(w->name), bytes_str(name));
	w->how = *how;
	w->client = 1 + rng_below(l->rng, (uint64_t)LEASE_NUMBER_MAX - 1);
	w->since = now;
	w->state = WANT_READY;
	list_append(&wants->all, &w->node);
	memmove(&wants->by_name[i + 1], &wants->by_name[i], (wants->count - i) * sizeof(struct want *));
	wants->by_name[i] = w;
	wants->count++;
	find_shortest_term(wants);
	follow_electorate(l, w, false, now);
	return w;
}

void want_free(struct leases *l, struct want *w)
{
	struct wants *wants = &l->wants;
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

/* ---- counting promises ---- */

/* A long term counts only when every voter has stored it, so that one that loses its disk can learn it again. */
int64_t want_term_ms(const struct want *w)
{
	for (size_t i = 0; w->how.term_ms > LEASE_TERM_MS && i < w->voter_count; i++)
		if (w->voters[i].stored_term_ms < w->how.term_ms)
			return LEASE_TERM_MS;
	return w->how.term_ms;
}

static int compare_latest_first(const void *a, const void *b)
{
	return mono_cmp(*(const mono_t *)b, *(const mono_t *)a);
}

mono_t nth_latest(mono_t *times, size_t count, size_t rank)
{
	if (count < rank || rank == 0)
		return MONO_ZERO;
	qsort(times, count, sizeof(*times), compare_latest_first);
	return times[rank - 1];
}

static mono_t quorum_until(const struct leases *l, const struct want *w)
{
	mono_t *times = xmalloc((w->voter_count + 1) * sizeof(*times));
	size_t count = 0;
	mono_t at;

	for (size_t i = 0; i < w->voter_count; i++)
		if (!lease_is_duplicate(l, &w->voters[i].peer))
			times[count++] = w->voters[i].until;
	at = nth_latest(times, count, lease_electorate(l).quorum);
	free(times);
	return at;
}

size_t want_count_promises(const struct leases *l, const struct want *w, mono_t now)
{
	size_t count = 0;

	for (size_t i = 0; i < w->voter_count; i++)
		count += mono_before(now, w->voters[i].until) && !lease_is_duplicate(l, &w->voters[i].peer);
	return count;
}

/* ---- requests ---- */

static int64_t longest_known_ms(const struct leases *l, const struct want *w)
{
	int64_t ms = table_longest_ms(l);

	for (size_t i = 0; i < w->voter_count; i++)
		ms = max_ms(ms, w->voters[i].stored_term_ms);
	return ms;
}

/* The voter that is to forward the request; NULL to send it directly. Forwarding is used only while the direct
 * connections do not reach a quorum, so a dead voter costs nothing extra. A successor must hear of its turn anyway. */
static const struct peer_id *choose_forwarder(const struct leases *l, const struct want *w, struct want_voter *v)
{
	size_t reachable = 0, others = 0, turn;

	if (!v->is_unreachable)
		return NULL;
	for (size_t i = 0; i < w->voter_count; i++)
		if (!w->voters[i].is_unreachable) {
			reachable++;
			others += !peer_id_eq(&w->voters[i].peer, &l->self);
		}
	if (others == 0 || (reachable >= lease_electorate(l).quorum && !v->is_successor))
		return NULL;
	turn = v->forwards % (others + !v->is_successor); /* the last turn tries the direct path again */
	for (size_t i = 0; i < w->voter_count; i++)
		if (!w->voters[i].is_unreachable && !peer_id_eq(&w->voters[i].peer, &l->self) && turn-- == 0)
			return &w->voters[i].peer;
	return NULL;
}

static void note_failure(struct want_voter *v)
{
	v->forwards += v->is_unreachable;
	v->is_unreachable = true;
}

/* The last request is about to be replaced. One that is replaced at once has not had the time to fail. */
static void give_up_request(const struct leases *l, const struct want *w, struct want_voter *v, mono_t now)
{
	bool has_failed = mono_since_ms(now, v->late_id ? v->late_asked_at : v->asked_at) >= 2 * want_retry_ms(w);

	/* A voter with a slow disk answers the first request for a new promise only when it gets the second. */
	if (has_failed && !peer_id_eq(&v->peer, &l->self) && (v->late_id || w->state != WANT_TAKING || w->how.token))
		note_failure(v);
	if (v->what == LEASE_TAKE && (!v->late_id || has_failed)) {
		v->late_id = v->id;
		v->late_asked_at = v->asked_at;
	}
}

/* A voter of version 2 compares snapshots only without an agreed voter set (L-04). It may have been downgraded since
 * its last answer, so the snapshot is named again after any failure. */
static bool needs_snapshot(const struct leases *l, const struct want_voter *v)
{
	bool has_agreed = v->has_answered && v->answer.vote == LEASE_YES && !v->is_unreachable;

	return !voters_are_agreed(l) || !has_agreed || v->answer.version < LEASE_WIRE_VERSION;
}

static struct leases_decision *queue_ask(
	struct leases *l, const struct want *w, struct want_voter *v, enum lease_do what)
{
	const struct peer_id *forwarder = choose_forwarder(l, w, v);
	struct leases_decision *d = queue_request(l, LEASES_ASK, forwarder ? forwarder : &v->peer);
	int64_t longest_ms = longest_known_ms(l, w);

	d->ask = (struct lease_ask){.what = what,
		.longest_ms = longest_ms > LEASE_TERM_MS ? longest_ms : 0,
		.list = needs_snapshot(l, v) ? l->list : (struct lease_list){0},
		.version = LEASE_WIRE_VERSION,
		.epoch = voters_are_agreed(l) ? l->voters.config.epoch : 0,
		.client = w->client,
		.holding = w->was_granted,
		.to = forwarder ? v->peer : PEER_ID_NONE};
	memcpy(d->ask.name, w->name, sizeof(w->name));
	memcpy(d->name, w->name, sizeof(w->name));
	return d;
}

static struct lease_ask *send_request(
	struct leases *l, struct want *w, struct want_voter *v, enum lease_do what, mono_t now)
{
	struct leases_decision *d;

	if (v->id)
		give_up_request(l, w, v, now);
	d = queue_ask(l, w, v, what);
	v->id = d->id;
	v->what = what;
	v->was_holding = w->was_granted;
	v->was_forwarded = !peer_id_is_none(&d->ask.to);
	v->longest_ms = max_ms(d->ask.longest_ms, LEASE_TERM_MS);
	v->asked_at = now;
	/* Unless it answers before. A request that waits for a slow disk must be repeated before it times out. */
	v->next = mono_add_ms(now, min_ms(want_term_ms(w), want_is_held(w) ? LEASE_TERM_MS_MAX : LEASE_TERM_MS) / 6);
	return &d->ask;
}

void want_ask_to_extend(struct leases *l, struct want *w, struct want_voter *v, mono_t now)
{
	struct leases_decision *d = queue_ask(l, w, v, LEASE_TAKE);

	d->ask.term_ms = LEASE_EXTENSION_MS;
	d->ask.token = w->token;
	v->extension_id = d->id;
	v->extension_asked_at = now;
}

void want_ask(struct leases *l, struct want *w, struct want_voter *v, enum lease_do what, mono_t now)
{
	struct lease_ask *a = send_request(l, w, v, what, now);

	a->term_ms = w->how.term_ms;
	if (what == LEASE_TAKE) {
		a->token = w->token;
		a->promise = v->receipt;
		a->resumed = w->how.token != 0;
		a->shorten = w->shortens && !l->wants.is_extending;
	} else {
		a->waited_ms = mono_since_ms(now, w->since);
		a->prefer = holder_may_evict(l, w, now);
		a->priority = w->how.priority;
		a->why = w->why;
	}
}

void want_ask_all(struct leases *l, struct want *w, enum lease_do what, mono_t now)
{
	for (size_t i = 0; i < w->voter_count; i++) {
		w->voters[i].has_answered = false;
		want_ask(l, w, &w->voters[i], what, now);
		w->voters[i].late_id = 0; /* it belongs to another round */
	}
}

void want_give_back(struct leases *l, struct want *w, const struct peer_id *next, mono_t now)
{
	for (size_t i = 0; i < w->voter_count; i++) {
		struct lease_ask *a;

		w->voters[i].is_successor = next && peer_id_eq(next, &w->voters[i].peer);
		a = send_request(l, w, &w->voters[i], LEASE_GIVE, now);
		a->token = w->token;
		a->next = next ? *next : PEER_ID_NONE;
		a->pinned = next && peer_id_eq(next, &w->transfer_to);
		w->voters[i].late_id = 0;
		w->voters[i].until = MONO_ZERO;
		w->voters[i].receipt = (struct lease_promise){{0}};
	}
	w->until = MONO_ZERO;
}

void wants_wake(struct leases *l, const struct peer_id *peer, mono_t now)
{
	list_each (node, &l->wants.all) {
		struct want *w = list_entry(node, struct want, node);

		for (size_t i = 0; i < w->voter_count; i++) {
			struct want_voter *v = &w->voters[i];

			if (peer && !peer_id_eq(&v->peer, peer))
				continue;
			v->next = now;
			if (peer) { /* a request on the old connection is given up, and is no failure of the new one */
				v->is_unreachable = false;
				v->id = w->state == WANT_HELD ? 0 : v->id;
				v->late_id = 0;
			}
			if (w->state == WANT_READY && !w->takes_next && w->why != LEASES_WHY_DRAINED)
				w->at = mono_min(w->at, mono_add_ms(now, want_soon_ms(w)));
		}
	}
}

/* ---- answers ---- */

/* A third of the term. It is shortened by up to a tenth if that makes it a multiple of the node's shortest period. */
static int64_t renewal_period_ms(const struct leases *l, int64_t term_ms)
{
	int64_t period_ms = term_ms / 3, excess_ms = period_ms % (l->wants.shortest_term_ms / 3);

	return excess_ms <= period_ms / 10 ? period_ms - excess_ms : period_ms;
}

/* At most one period after the request. All periods count from one origin, so that the leases of a node renew together
 * and share wakeups and packets. Each node has its own origin. */
static mono_t next_renewal(const struct leases *l, mono_t asked_at, int64_t term_ms)
{
	int64_t period = renewal_period_ms(l, term_ms) * NS_PER_MS;
	int64_t origin = (l->secret[0] << 8 | l->secret[1]) * NS_PER_MS;
	int64_t phase = (asked_at.ns - origin) % period;

	return mono_add_ns(asked_at, period - (phase < 0 ? phase + period : phase));
}

static void count_promise(
	struct leases *l, struct want *w, struct want_voter *v, mono_t asked_at, int64_t term_ms, mono_t now)
{
	v->until = mono_max(v->until, mono_add_ms(asked_at, term_ms - term_ms / 100)); /* L-02 */
	/* A lease that has run out is never revived: voters rely on a holder having held without a gap (L-07). */
	if (w->state == WANT_TAKING)
		w->until = quorum_until(l, w);
	else if (w->state == WANT_HELD && mono_before(now, w->until))
		w->until = mono_max(w->until, quorum_until(l, w));
}

static int64_t refusal_pause_ms(const struct want *w, const struct lease_answer *a)
{
	if (a->disk_failed)
		return DISK_RETRY_MS;
	/* A successor can be faster than the release that names it. */
	if (w->state == WANT_TAKING && w->insists_until.ns && a->vote == LEASE_HELD)
		return want_soon_ms(w);
	return max_ms(want_retry_ms(w), min_ms(a->left_ms, want_term_ms(w) / 3));
}

static void record_answer(
	struct leases *l, struct want *w, struct want_voter *v, const struct lease_answer *a, mono_t now)
{
	bool is_current = a->version >= LEASE_WIRE_VERSION;

	v->is_unreachable = v->was_forwarded;
	v->has_answered = true;
	v->answer = *a;
	v->answered_at = now;
	v->stored_term_ms = a->longest_ms;
	w->seen_token = max_u64(w->seen_token, a->token);
	/* A voter of version 1 votes as a member of the snapshot, which must be the set that this node counts in. */
	if (!is_current && voters_are_agreed(l) && !voters_are_members(l))
		v->answer.vote = LEASE_BUSY;
	/* A voter that lost its disk would have waited longer, had the request told it of this term. */
	if (w->state == WANT_TAKING && a->longest_ms > v->longest_ms && !(w->how.token && is_current))
		w->is_spoiled = true;
	if (a->vote == LEASE_LIST && !peer_id_eq(&v->peer, &l->self))
		queue_event(l, LEASES_SYNC)->peer = v->peer;
	if (a->vote == LEASE_EPOCH)
		voters_suspect_lag(l, &v->peer, now);

	if (v->what == LEASE_TAKE && v->answer.vote == LEASE_YES) {
		/* A request to shorten needs a receipt, and this may be the first one. */
		bool can_shorten_now = w->shortens && !v->has_receipt;

		v->receipt = a->promise;
		v->has_receipt = true;
		v->next = can_shorten_now ? now : next_renewal(l, v->asked_at, want_term_ms(w));
		count_promise(l, w, v, v->asked_at, want_term_ms(w), now);
	} else {
		v->next = mono_add_ms(now, refusal_pause_ms(w, a));
	}
	if (w->state == WANT_HELD && is_current && !v->was_holding) /* the voter does not know yet who has won */
		v->next = now;

	/* This machine was paused or rolled back, and the lease has moved on meanwhile. */
	if ((want_is_held(w) || w->how.token) && (a->granted > w->token || a->released >= w->token) &&
		(w->state != WANT_LOST || w->until.ns)) {
		w->until = MONO_ZERO;
		holder_lose(l, w);
	}
}

static bool counts_late_promises(const struct leases *l, const struct want *w)
{
	return lease_term_is_short(w->how.term_ms) &&
	       (w->state == WANT_HELD || (w->state == WANT_TAKING && voters_are_agreed(l)));
}

/* Returns false if `id` is no request to this voter. */
static bool handle_answer(struct leases *l, struct want *w, struct want_voter *v, uint64_t id, int err,
	const struct lease_answer *a, mono_t now)
{
	if (v->extension_id == id) {
		v->extension_id = 0;
		if (!err && a->vote == LEASE_YES && a->version >= LEASE_WIRE_VERSION)
			count_promise(l, w, v, v->extension_asked_at, LEASE_EXTENSION_MS, now);
		return true;
	}
	if (v->late_id == id) {
		v->late_id = 0;
		if (!err && a->vote == LEASE_YES && counts_late_promises(l, w))
			count_promise(l, w, v, v->late_asked_at, want_term_ms(w), now);
		if (!err && a->is_writing) {
			v->is_unreachable &= v->was_forwarded;
			candidate_wait_for_disk(w, v, now);
		}
		return true;
	}
	if (v->id != id)
		return false;
	v->id = v->late_id = 0;
	if (v->what == LEASE_GIVE)
		return true;
	if (err || a->vote == LEASE_UNREACHABLE) {
		note_failure(v);
		v->next = mono_add_ms(now, want_retry_ms(w));
	} else {
		record_answer(l, w, v, a, now);
	}
	return true;
}

struct want *wants_handle_answer(struct leases *l, uint64_t id, int err, const struct lease_answer *a, mono_t now)
{
	for (size_t k = 0; k < l->wants.count; k++) {
		struct want *w = l->wants.by_name[k];

		for (size_t i = 0; i < w->voter_count; i++)
			if (handle_answer(l, w, &w->voters[i], id, err, a, now))
				return w;
	}
	return NULL;
}

/* ---- time ---- */

void want_tick(struct leases *l, struct want *w, wall_t wall, mono_t now)
{
	if (!want_is_held(w))
		candidate_tick(l, w, wall, now);
	if (want_is_held(w))
		holder_tick(l, w, now);
}

void wants_tick(struct leases *l, wall_t wall, mono_t now)
{
	list_each (node, &l->wants.all)
		want_tick(l, list_entry(node, struct want, node), wall, now);
}

static mono_t want_deadline(const struct leases *l, const struct want *w)
{
	mono_t at = w->state == WANT_HELD ? mono_add_ms(w->until, -w->how.margin_ms) : w->at;

	if (w->state == WANT_LOST)
		return w->is_abandoned ? w->until : MONO_NEVER;
	if (w->state == WANT_TAKING && w->insists_until.ns)
		at = mono_min(at, w->insists_until);
	for (size_t i = 0; i < w->voter_count; i++)
		if (w->state == WANT_HELD || w->state == WANT_TAKING)
			at = mono_min(at, mono_min(w->voters[i].next, extension_due_at(l, w, &w->voters[i])));
	return at;
}

mono_t wants_deadline(const struct leases *l)
{
	mono_t at = MONO_NEVER;

	list_each (node, &l->wants.all)
		at = mono_min(at, want_deadline(l, list_entry(node, struct want, node)));
	return at;
}
