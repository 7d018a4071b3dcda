/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/top.h"

#include <stdlib.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/roles.h"
#include "cli/ui/screen.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/diagnose/event_text.h"
#include "proto/service/job/job.h"

/* Members keep their relative order between responses, so the search for a member's previous index is limited. If more
 * members than this are removed at once, the plots of those after them restart. */
#define SHIFT_MAX 256

void top_init(struct top *t)
{
	*t = (struct top){.events = json_array(), .deferred = json_array()};
}

void top_deinit(struct top *t)
{
	json_decref(t->status);
	json_decref(t->explain);
	json_decref(t->leases);
	json_decref(t->services);
	json_decref(t->member);
	json_decref(t->events);
	json_decref(t->deferred);
	free(t->plots);
	free(t->order);
	*t = (struct top){0};
}

void top_replace(json_t **field, json_t *take_answer)
{
	json_decref(*field);
	*field = take_answer;
}

/* ---- round-trip times ---- */

static const char *id_at(const json_t *members, size_t i)
{
	return out_text(json_array_get(members, i), "peer_id");
}

/* Returns the member's index in the previous response, searching from `from`, or `count` if it is not found. */
static size_t find_previous_index(const json_t *members, size_t count, size_t from, const char *id)
{
	for (size_t i = from; i < count && i < from + SHIFT_MAX; i++)
		if (strcmp(id_at(members, i), id) == 0)
			return i;
	return count;
}

static void move_plots(struct top *t, const json_t *members)
{
	const json_t *old = json_object_get(t->status, "members");
	size_t count = json_array_size(members), from = 0;
	struct recent *plots = xcalloc(count + 1, sizeof(*plots));

	for (size_t i = 0; i < count; i++) {
		size_t at = find_previous_index(old, t->members, from, id_at(members, i));

		if (at < t->members) {
			plots[i] = t->plots[at];
			from = at + 1;
		}
	}
	free(t->plots);
	t->plots = plots;
	t->members = count;
}

static uint32_t microseconds(const json_t *ms)
{
	double us = json_number_value(ms) * 1000;

	return us > 0 && us < TOP_RTT_OFFLINE ? (uint32_t)us : 0;
}

static void record_rtts(struct top *t, const json_t *members)
{
	const json_t *m;
	size_t i;

	json_array_foreach(members, i, m) {
		uint32_t us = microseconds(json_object_get(m, "rtt_ms"));

		recent_put(&t->plots[i], t->slot, strcmp(out_text(m, "state"), "offline") == 0 ? TOP_RTT_OFFLINE : us);
	}
}

static void prepend_rtts(struct recent *plot, int64_t slot, const json_t *ms)
{
	struct recent whole = {0};
	int64_t first = slot - (int64_t)json_array_size(ms) + 1;

	for (int64_t s = slot - RECENT_SLOTS + 1; s <= slot; s++) {
		recent_put(&whole, s, recent_at(plot, s));
		if (s >= first)
			recent_put(&whole, s, microseconds(json_array_get(ms, (size_t)(s - first))));
	}
	*plot = whole;
}

void top_take_peers(struct top *t, json_t *take_answer)
{
	const json_t *members = json_object_get(t->status, "members"), *p;
	size_t i;

	json_array_foreach(json_object_get(take_answer, "peers"), i, p)
		for (size_t k = 0; k < t->members; k++)
			if (strcmp(id_at(members, k), out_text(p, "peer_id")) == 0)
				prepend_rtts(&t->plots[k], t->slot, json_object_get(p, "rtt_recent_ms"));
	json_decref(take_answer);
}

/* ---- sorting ---- */

struct sort_entry {
	const json_t *member;
	size_t at;
};

static int state_rank(const json_t *m)
{
	const char *state = out_text(m, "state");

	if (strcmp(state, "self") == 0)
		return 1;
	/* Many non-voting members must not push the voters off the screen. */
	return (strcmp(state, "online") == 0 ? 2 : 0) + (roles_is_voting(m) ? 0 : 3);
}

static int by_index(const struct sort_entry *a, const struct sort_entry *b)
{
	return (a->at > b->at) - (a->at < b->at);
}

static int by_name(const void *a, const void *b)
{
	const struct sort_entry *x = a, *y = b;
	char one[TOP_ID_SIZE], other[TOP_ID_SIZE];
	int d = strverscmp(top_name(x->member, one), top_name(y->member, other));

	return d ? d : by_index(x, y);
}

static int by_problems(const void *a, const void *b)
{
	const struct sort_entry *x = a, *y = b;
	int d = state_rank(x->member) - state_rank(y->member);

	return d ? d : by_name(a, b);
}

static int by_rtt(const void *a, const void *b)
{
	const struct sort_entry *x = a, *y = b;
	double one = json_number_value(json_object_get(x->member, "rtt_ms"));
	double other = json_number_value(json_object_get(y->member, "rtt_ms"));

	return one != other ? (one < other ? 1 : -1) : by_index(x, y);
}

/* A member that was never seen has "-", which sorts before all digits. */
static int by_seen(const void *a, const void *b)
{
	const struct sort_entry *x = a, *y = b;
	int d = strcmp(out_text(x->member, "last_seen_at"), out_text(y->member, "last_seen_at"));

	return d ? d : by_index(x, y);
}

static void sort_members(struct top *t)
{
	static int (*const comparators[])(const void *, const void *) = {by_problems, by_name, by_rtt, by_seen};
	const json_t *members = json_object_get(t->status, "members");
	struct sort_entry *entries = xcalloc(t->members + 1, sizeof(*entries));

	for (size_t i = 0; i < t->members; i++)
		entries[i] = (struct sort_entry){json_array_get(members, i), i};
	qsort(entries, t->members, sizeof(*entries), comparators[t->sort]);
	free(t->order);
	t->order = xcalloc(t->members + 1, sizeof(*t->order));
	for (size_t i = 0; i < t->members; i++)
		t->order[i] = entries[i].at;
	free(entries);
}

void top_take_status(struct top *t, json_t *take_answer, int64_t now_ms)
{
	const json_t *members = json_object_get(take_answer, "members");

	move_plots(t, members);
	t->slot = now_ms / RECENT_SLOT_MS;
	record_rtts(t, members);
	top_replace(&t->status, take_answer);
	sort_members(t);
}

/* ---- events ---- */

static bool is_routine(const json_t *e)
{
	return json_is_true(json_object_get(e, "routine"));
}

/* Returns the rows that an event takes, or 0 if it is not shown. */
static size_t measure_event(const struct top *t, const json_t *e, const char *peer, size_t width)
{
	struct buf text = BUF_INIT;
	size_t rows = 0;

	if (peer && strcmp(out_text(e, "peer_id"), peer) != 0)
		return 0;
	if (top_put_event(t, e, &text))
		rows = text.len > width ? 2 : 1;
	buf_deinit(&text);
	return rows;
}

static void drop_oldest_event(json_t *events)
{
	size_t oldest_routine = 0, routine = 0;

	for (size_t i = json_array_size(events); i-- > 0;)
		if (is_routine(json_array_get(events, i))) {
			oldest_routine = i;
			routine++;
		}
	json_array_remove(events, routine >= TOP_ROUTINE_MAX ? oldest_routine : 0);
}

void top_take_event(struct top *t, json_t *take_event)
{
	json_t *to = t->paused ? t->deferred : t->events;

	event_add_row_fields(take_event, out_text(take_event, "type")); /* the previous release does not send them */
	/* These would push the events that are shown out of the list. */
	if (job_name_of(out_text(take_event, "lease")) || measure_event(t, take_event, NULL, SIZE_MAX) == 0) {
		json_decref(take_event);
		return;
	}
	if (json_array_size(to) >= TOP_EVENTS_MAX)
		drop_oldest_event(to);
	json_array_append_new(to, take_event);
}

json_t *top_select_events(const struct top *t, const char *peer, size_t rows, size_t width)
{
	size_t routine_rows = rows > 1 ? (rows + 3) / 4 : 0, other_rows = 0;
	json_t *selected = json_array();

	for (size_t i = json_array_size(t->events); i-- > 0 && other_rows < rows;)
		if (!is_routine(json_array_get(t->events, i)))
			other_rows += measure_event(t, json_array_get(t->events, i), peer, width);
	if (other_rows + routine_rows < rows)
		routine_rows = rows - other_rows;

	for (size_t i = json_array_size(t->events); i-- > 0 && rows > 0;) {
		json_t *e = json_array_get(t->events, i);
		size_t needed = measure_event(t, e, peer, width);

		if (needed == 0 || (is_routine(e) && needed > routine_rows))
			continue;
		if (is_routine(e))
			routine_rows -= needed;
		rows -= needed < rows ? needed : rows;
		json_array_append(selected, e);
	}
	return selected;
}

static enum top_action toggle_pause(struct top *t)
{
	t->paused = !t->paused;
	if (t->paused)
		return TOP_NOTHING;
	for (; json_array_size(t->deferred); json_array_remove(t->deferred, 0))
		top_take_event(t, json_incref(json_array_get(t->deferred, 0)));
	return TOP_REFRESH;
}

void top_take_timeline(struct top *t, json_t *take_answer)
{
	json_t *events = json_incref(json_object_get(take_answer, "events"));

	top_replace(&t->events, events ? events : json_array());
	json_decref(take_answer);
}

/* ---- keys ---- */

static size_t selected_row(const struct top *t)
{
	const json_t *members = json_object_get(t->status, "members");

	for (size_t i = 0; t->selected[0] && i < t->members; i++)
		if (strcmp(id_at(members, t->order[i]), t->selected) == 0)
			return i;
	return t->members;
}

static enum top_action move_selection(struct top *t, int key)
{
	size_t at = selected_row(t), last = t->members - 1, page = t->rows > 1 ? t->rows - 1 : 1;

	if (t->members == 0)
		return TOP_NOTHING;
	if (at == t->members) /* no selection yet */
		at = key == KEY_END ? last : t->first < last ? t->first : last;
	else if (key == KEY_UP || key == KEY_PAGE_UP)
		at -= key == KEY_UP ? at > 0 : at > page ? page : at;
	else if (key == KEY_DOWN || key == KEY_PAGE_DOWN)
		at += key == KEY_DOWN ? at < last : at + page < last ? page : last - at;
	else
		at = key == KEY_HOME ? 0 : last;
	(void)text_copy(t->selected, sizeof(t->selected),
		bytes_str(id_at(json_object_get(t->status, "members"), t->order[at])));
	return t->page == TOP_MEMBER ? TOP_REFRESH : TOP_NOTHING;
}

/* Returns to the cluster page. On that page it clears the selection. */
static enum top_action go_back(struct top *t)
{
	if (t->page == TOP_CLUSTER)
		t->selected[0] = '\0';
	t->page = TOP_CLUSTER;
	return TOP_NOTHING;
}

static enum top_action open_member(struct top *t)
{
	if (t->page != TOP_CLUSTER)
		return go_back(t);
	if (selected_row(t) == t->members)
		(void)move_selection(t, KEY_DOWN);
	if (!t->selected[0])
		return TOP_NOTHING;
	t->page = TOP_MEMBER;
	return TOP_REFRESH;
}

enum top_action top_handle_key(struct top *t, int key)
{
	switch (key) {
	case 'q': return TOP_QUIT;
	case 'h':
	case '?': t->page = t->page == TOP_HELP ? TOP_CLUSTER : TOP_HELP; return TOP_NOTHING;
	case 's':
		t->sort = t->sort == TOP_BY_SEEN ? TOP_BY_PROBLEMS : t->sort + 1;
		sort_members(t);
		return TOP_NOTHING;
	case 'p':
	case ' ': return toggle_pause(t);
	case 'k':
	case KEY_UP: return move_selection(t, KEY_UP);
	case 'j':
	case KEY_DOWN: return move_selection(t, KEY_DOWN);
	case KEY_PAGE_UP:
	case KEY_PAGE_DOWN:
	case KEY_HOME:
	case KEY_END: return move_selection(t, key);
	case '\r':
	case '\n': return open_member(t);
	case KEY_ESCAPE: return go_back(t);
	case 'L' - '@': return TOP_REPAINT;
	default: return TOP_NOTHING;
	}
}
