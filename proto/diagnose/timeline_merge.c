/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/timeline_merge.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/text.h"

#define US_PER_SEC     1000000
#define US_MAX         (INT64_C(253402300799) * US_PER_SEC) /* the end of the year 9999 */
#define NONE           SIZE_MAX
#define TOGETHER_US    20000 /* a state change is recorded just before the member event that caused it */
#define TOGETHER_LINES 8
#define LINKED_US      2000000                              /* an effect follows its cause within this time */
#define ROUNDS_MAX     64 /* a longer chain of causes within one instant is left unsorted */

/* An event, in the order of its node. */
struct line {
	struct timeline_event *ev;
	size_t run;
	int64_t us;   /* corrected */
	int64_t within_us;
	size_t era;   /* the number of clock steps before it */
	size_t cause; /* the line that caused it; NONE if unknown */
	size_t rank;  /* its order among the events of one instant */
};

/* The events from one start of a node to the next. The clock may have been set between two runs without a record. */
struct run {
	size_t node;
	size_t first, end; /* lines */
	bool is_newest;
};

struct merge {
	const struct timeline_node *nodes;
	struct line *lines; /* by node, then in the order of recording */
	struct run *runs;   /* by node, oldest first */
	size_t count, run_count;
};

static int64_t us_of(wall_t t)
{
	return t.sec * US_PER_SEC + t.nsec / 1000;
}

/* A time outside the representable range is clamped. */
static wall_t wall_of(int64_t us)
{
	us = us < 0 ? 0 : us > US_MAX ? US_MAX : us;
	return (wall_t){us / US_PER_SEC, (int32_t)(us % US_PER_SEC) * 1000};
}

static bool is_same(const char *a, const char *b)
{
	return a && b && strcmp(a, b) == 0;
}

static bool is_presence(const struct line *l, const char *what)
{
	return l->ev->e.kind == HISTORY_PRESENCE && is_same(l->ev->e.what, what);
}

const char *timeline_format_jump(int64_t us, char *to)
{
	(void)snprintf(to, 32, "%+.3f s", (double)us / US_PER_SEC);
	return to;
}

static int64_t jump_of(const struct line *l)
{
	double s = is_presence(l, "clock_jump") && l->ev->e.reason ? strtod(l->ev->e.reason, NULL) : 0;
	const double most = 1e10; /* seconds; from the first year to the last */

	return s > -most && s < most ? (int64_t)(s * US_PER_SEC) : 0;
}

/* ---- the events of each node ---- */

/* Whether `p` caused the state change `s`. Both are recorded together, the state change first. */
static bool led_to(const struct line *p, const struct line *s)
{
	const struct history_event *e = &s->ev->e;
	char id[PEER_ID_TEXT_SIZE];

	if (p->ev->e.kind != HISTORY_PRESENCE || us_of(p->ev->e.at) - us_of(e->at) > TOGETHER_US)
		return false;
	if (is_presence(p, "down"))
		return e->reason && strstr(e->reason, peer_id_text(&p->ev->e.peer, id)) != NULL;
	return is_presence(p, "up") && is_same(e->reason, "quorum");
}

static void put_causes_first(struct merge *s, size_t first, size_t end)
{
	for (size_t i = first; i < end; i++) {
		struct line state = s->lines[i];
		size_t k = i + 1;

		if (state.ev->e.kind != HISTORY_STATE)
			continue;
		while (k < end && k <= i + TOGETHER_LINES && !led_to(&s->lines[k], &state))
			k++;
		if (k == end || k > i + TOGETHER_LINES)
			continue;
		memmove(&s->lines[i], &s->lines[i + 1], (k - i) * sizeof(state));
		s->lines[k] = state;
		i = k;
	}
}

static int by_era(const void *a, const void *b)
{
	const struct line *x = a, *y = b;

	if (x->era != y->era)
		return x->era < y->era ? -1 : 1;
	return (x->ev > y->ev) - (x->ev < y->ev);
}

/* The line with a sequence number whose time is nearest to that of `of`. */
static const struct line *nearest_numbered(const struct merge *s, size_t first, size_t end, const struct line *of)
{
	const struct line *best = of;
	int64_t nearest = INT64_MAX;

	for (size_t i = first; i < end; i++) {
		int64_t us = us_of(s->lines[i].ev->e.at) - us_of(of->ev->e.at);

		if (s->lines[i].ev->e.seq && (us < 0 ? -us : us) < nearest) {
			nearest = us < 0 ? -us : us;
			best = &s->lines[i];
		}
	}
	return best;
}

/* A clock that was set back repeats timestamps. The sequence numbers show to which era a line belongs. A line without a
 * number joins the era of the nearest numbered line. */
static void split_eras(struct merge *s, size_t first, size_t end)
{
	size_t jumps = 0;

	for (size_t k = first; k < end; k++) {
		const uint64_t jump = s->lines[k].ev->e.seq;

		if (!jump_of(&s->lines[k]) || !jump)
			continue;
		jumps++;
		for (size_t i = first; i < end; i++)
			s->lines[i].era += s->lines[i].ev->e.seq >= jump;
	}
	for (size_t i = first; i < end && jumps; i++)
		if (!s->lines[i].ev->e.seq)
			s->lines[i].era = nearest_numbered(s, first, end, &s->lines[i])->era;
	if (jumps)
		qsort(&s->lines[first], end - first, sizeof(*s->lines), by_era);
}

/* Works backwards from the newest event, because the clocks were compared at the present time. */
static void correct_times(struct merge *s, size_t first, size_t end)
{
	const struct timeline_node *n = &s->nodes[s->lines[first].ev->node];
	int64_t behind = -n->ahead_us;

	for (size_t i = end; i-- > first;) {
		s->lines[i].us = us_of(s->lines[i].ev->e.at) + behind;
		s->lines[i].within_us = n->is_compared ? n->within_us : TIMELINE_ASSUMED_ERROR_US;
		behind += jump_of(&s->lines[i]);
	}
}

static void add_runs(struct merge *s, size_t first, size_t end)
{
	const size_t node = s->lines[first].ev->node;

	for (size_t i = first; i < end; i++) {
		if (i == first || is_presence(&s->lines[i], "started"))
			s->runs[s->run_count++] = (struct run){.node = node, .first = i};
		s->runs[s->run_count - 1].end = i + 1;
		s->lines[i].run = s->run_count - 1;
	}
	s->runs[s->run_count - 1].is_newest = true;
}

static int by_node(const void *a, const void *b)
{
	const struct line *x = a, *y = b;

	if (x->ev->node != y->ev->node)
		return x->ev->node < y->ev->node ? -1 : 1;
	return (x->ev > y->ev) - (x->ev < y->ev);
}

static void sort_by_node(struct merge *s)
{
	qsort(s->lines, s->count, sizeof(*s->lines), by_node);
	for (size_t first = 0, end; first < s->count; first = end) {
		end = first + 1;
		while (end < s->count && s->lines[end].ev->node == s->lines[first].ev->node)
			end++;
		split_eras(s, first, end);
		correct_times(s, first, end);
		put_causes_first(s, first, end);
		add_runs(s, first, end);
	}
}

/* ---- causality ---- */

static int64_t uncertainty_us(const struct line *a, const struct line *b)
{
	return a->within_us + b->within_us;
}

static bool is_snapshot(const struct line *l, bool published)
{
	const struct history_event *e = &l->ev->e;

	return e->kind == HISTORY_SNAPSHOT && is_same(e->what, "applied") && e->source &&
	       is_same(e->source, "local") == published && !is_same(e->source, "stored");
}

/* Whether `c`, an event of another node, could have caused `e`. */
static bool could_cause(const struct merge *s, const struct line *c, const struct line *e)
{
	const struct peer_id *who = &s->nodes[c->ev->node].id;

	if (c->ev->node == e->ev->node)
		return false;
	if (is_snapshot(e, false))
		return is_snapshot(c, true) && is_same(c->ev->e.hash, e->ev->e.hash);
	if (is_presence(e, "down"))
		return is_presence(c, "stopped") && peer_id_eq(who, &e->ev->e.peer) &&
		       is_same(e->ev->e.reason, "remote_close");
	if (is_presence(e, "up"))
		return is_presence(c, "started") && peer_id_eq(who, &e->ev->e.peer);
	if (is_presence(e, "lease_taken"))
		return (is_presence(c, "lease_lost") || is_presence(c, "lease_given")) &&
		       is_same(c->ev->e.reason, e->ev->e.reason);
	return false;
}

static bool is_cause(const struct line *l)
{
	return is_snapshot(l, true) || is_presence(l, "stopped") || is_presence(l, "started") ||
	       is_presence(l, "lease_lost") || is_presence(l, "lease_given");
}

/* A snapshot is identified by its hash, whatever its time. For other events, the cause is the latest candidate before
 * the effect, or after it by no more than the uncertainty of the clocks. */
static bool is_better(const struct merge *s, const struct line *c, const struct line *e, size_t than)
{
	int64_t before = e->us - c->us;

	if (is_snapshot(e, false))
		return than == NONE;
	return before <= LINKED_US && before >= -uncertainty_us(c, e) && (than == NONE || c->us > s->lines[than].us);
}

static int by_time(const void *a, const void *b)
{
	const struct line *x = *(const struct line *const *)a, *y = *(const struct line *const *)b;

	if (x->us != y->us)
		return x->us < y->us ? -1 : 1;
	if (x->rank != y->rank)
		return x->rank < y->rank ? -1 : 1;
	return (x > y) - (x < y);
}

/* Returns how many of the sorted lines are before `us`. */
static size_t count_before(struct line *const *lines, size_t count, int64_t us)
{
	size_t low = 0;

	while (low < count) {
		const size_t middle = low + (count - low) / 2;

		if (lines[middle]->us < us)
			low = middle + 1;
		else
			count = middle;
	}
	return low;
}

/* Only the candidates that are near in time are examined, except for a snapshot. */
static void find_causes(struct merge *s)
{
	struct line **causes = xcalloc(s->count, sizeof(struct line *));
	int64_t within_us = 0; /* the largest of any cause */
	size_t n = 0;

	for (size_t i = 0; i < s->count; i++)
		if (is_cause(&s->lines[i])) {
			causes[n++] = &s->lines[i];
			within_us = s->lines[i].within_us > within_us ? s->lines[i].within_us : within_us;
		}
	qsort(causes, n, sizeof(struct line *), by_time);
	for (size_t i = 0; i < s->count; i++) {
		struct line *e = &s->lines[i];
		const bool is_anytime = is_snapshot(e, false);
		const size_t end = is_anytime ? n : count_before(causes, n, e->us + e->within_us + within_us + 1);

		e->cause = NONE;
		for (size_t k = is_anytime ? 0 : count_before(causes, n, e->us - LINKED_US); k < end; k++)
			if (could_cause(s, causes[k], e) && is_better(s, causes[k], e, e->cause))
				e->cause = (size_t)(causes[k] - s->lines);
	}
	free(causes);
}

/* ---- clocks that were not compared ---- */

/* How freely the times of a run may be shifted: 0 for the current run of a node whose clock was compared. */
static unsigned adjustability(const struct merge *s, const struct run *r)
{
	return !s->nodes[r->node].is_compared ? 2 : r->is_newest ? 0 : 1;
}

/* Shifts a run together with the node's earlier runs. If the clock was never compared, the later runs shift too. */
static void shift_run(struct merge *s, size_t run, int64_t us)
{
	const size_t node = s->runs[run].node;
	const bool all = !s->nodes[node].is_compared;

	for (size_t r = 0; r < s->run_count; r++) {
		struct run *x = &s->runs[r];

		if (x->node != node || (r > run && !all))
			continue;
		for (size_t i = x->first; i < x->end; i++) {
			s->lines[i].us += us;
			if (s->lines[i].within_us < TIMELINE_ASSUMED_ERROR_US)
				s->lines[i].within_us = TIMELINE_ASSUMED_ERROR_US;
		}
	}
}

/* Shifts whole runs so that no snapshot is applied before it was published. */
static void reconcile_clocks(struct merge *s)
{
	for (size_t round = 0, moved = 1; moved && round < s->run_count; round++) {
		moved = 0;
		for (size_t i = 0; i < s->count; i++) {
			const struct line *e = &s->lines[i], *c = e->cause == NONE ? e : &s->lines[e->cause];
			int64_t early = c->us - e->us;
			unsigned free_c = adjustability(s, &s->runs[c->run]),
				 free_e = adjustability(s, &s->runs[e->run]);

			if (early <= uncertainty_us(c, e) || !(free_c | free_e))
				continue;
			if (free_e >= free_c)
				shift_run(s, e->run, early);
			else
				shift_run(s, c->run, -early);
			moved = 1;
		}
	}
}

/* ---- the final order ---- */

/* Moves `l` to the instant of `before` at the earliest, and after it within that instant. Returns whether it moved. */
static bool place_after(struct line *l, const struct line *before, size_t step)
{
	if (l->us > before->us || (l->us == before->us && l->rank >= before->rank + step))
		return false;
	l->us = before->us;
	l->rank = before->rank + step;
	return true;
}

/* Within the uncertainty of the clocks, places effects after their causes and keeps each node's own order. */
static void enforce_order(struct merge *s)
{
	bool moved = true;

	for (unsigned round = 0; moved && round < ROUNDS_MAX; round++) {
		moved = false;
		for (size_t i = 0; i < s->count; i++) {
			struct line *l = &s->lines[i];
			const struct line *c = l->cause == NONE ? NULL : &s->lines[l->cause];

			if (c && c->us - l->us <= uncertainty_us(c, l))
				moved |= place_after(l, c, 1);
			if (i > 0 && s->lines[i - 1].run == l->run && s->lines[i - 1].us - l->us <= TOGETHER_US)
				moved |= place_after(l, &s->lines[i - 1], 0);
		}
	}
}

static void write_result(struct merge *s, struct timeline_event *events)
{
	struct line **order = xcalloc(s->count, sizeof(struct line *));
	struct timeline_event *sorted = xcalloc(s->count, sizeof(*sorted));

	for (size_t i = 0; i < s->count; i++)
		order[i] = &s->lines[i];
	qsort(order, s->count, sizeof(struct line *), by_time);
	for (size_t i = 0; i < s->count; i++) {
		const struct line *l = order[i], *above = i > 0 ? order[i - 1] : NULL;

		sorted[i] = *l->ev;
		sorted[i].at = wall_of(l->us);
		sorted[i].within_us = l->within_us;
		sorted[i].is_unsure = above && above->ev->node != l->ev->node &&
				    (l->cause == NONE || &s->lines[l->cause] != above) &&
				    l->us - above->us < uncertainty_us(above, l);
	}
	memcpy(events, sorted, s->count * sizeof(*sorted));
	free(sorted);
	free(order);
}

void timeline_merge(const struct timeline_node *nodes, size_t node_count, struct timeline_event *events, size_t count)
{
	struct merge s = {.nodes = nodes, .count = count};

	if (count == 0 || node_count == 0)
		return;
	s.lines = xcalloc(count, sizeof(*s.lines));
	s.runs = xcalloc(count, sizeof(*s.runs));
	for (size_t i = 0; i < count; i++)
		s.lines[i].ev = &events[i];
	sort_by_node(&s);
	find_causes(&s);
	reconcile_clocks(&s);
	find_causes(&s); /* the corrected clocks may reveal more causes */
	enforce_order(&s);
	write_result(&s, events);
	free(s.lines);
	free(s.runs);
}

/* ---- records of the same event ---- */

#define REPEAT_MS 30000 /* nodes notice a member's change within this time; a later record is another event */

static bool has_same_subject(const struct history_event *a, const struct history_event *b)
{
	size_t key = a->change_key_len;

	if (a->kind != b->kind || a->kind == HISTORY_STATE || !is_same(a->what, b->what))
		return false;
	if (a->kind == HISTORY_SNAPSHOT)
		return is_same(a->hash, b->hash);
	if (key)
		return key == b->change_key_len && memcmp(a->reason, b->reason, key) == 0;
	/* What a node records about itself, such as a start or a lease, has itself as the peer and so matches no other.
	 */
	return peer_id_eq(&a->peer, &b->peer);
}

/* Two losses of a member are two events if it came back in between, and vice versa. */
static bool is_reversal(const struct history_event *a, const struct history_event *b)
{
	return peer_id_eq(&a->peer, &b->peer) && ((is_same(a->what, "up") && is_same(b->what, "down")) ||
							 (is_same(a->what, "down") && is_same(b->what, "up")));
}

static size_t find_first(const struct timeline_event *events, size_t at)
{
	const struct timeline_event *e = &events[at];
	size_t first = at;

	for (size_t i = at; i-- > 0;) {
		if (e->e.kind != HISTORY_SNAPSHOT && wall_diff_ms(e->at, events[i].at) > REPEAT_MS)
			break;
		if (is_reversal(&events[i].e, &e->e))
			break;
		if (!has_same_subject(&events[i].e, &e->e))
			continue;
		if (first == at)
			first = events[i].first;
		/* A node records an event once, so its second record is a new event. */
		if (events[i].first == first && events[i].node == e->node)
			return at;
	}
	return first;
}

void timeline_find_repeats(struct timeline_event *events, size_t count)
{
	for (size_t i = 0; i < count; i++)
		events[i].first = find_first(events, i);
}

/* ---- total outages ---- */

void timeline_find_outages(struct timeline_event *events, size_t count, size_t node_count, size_t reporting)
{
	int64_t *down_since = xcalloc(node_count + 1, sizeof(*down_since)); /* before each node's next start; or 0 */

	for (size_t i = count; i-- > 0;) {
		struct timeline_event *e = &events[i];
		int64_t at = wall_to_ms(e->at), down_ms = history_read_down_ms(e->e.reason), latest = 0;
		size_t down = 0;

		if (!is_same(e->e.what, "started"))
			continue;
		down_since[e->node] = down_ms ? at - down_ms : 0;
		for (size_t k = 0; down_ms && k < node_count; k++) {
			down += down_since[k] && down_since[k] < at;
			latest = down_since[k] > latest ? down_since[k] : latest;
		}
		if (down == reporting && down > 1 && down > node_count / 2) {
			e->outage_nodes = down;
			e->outage_ms = at - latest;
		}
	}
	free(down_since);
}

json_t *timeline_encode_outage(const struct timeline_event *e)
{
	return json_pack("{s:I, s:I}", "servers", (json_int_t)e->outage_nodes, "ms", (json_int_t)e->outage_ms);
}
