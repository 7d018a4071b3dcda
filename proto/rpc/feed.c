/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/feed.h"

#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"

/* With a million numbers per second, sequence numbers stay below 2^53 until the year 2255, so every JSON parser keeps
 * them exact. */
#define NUMBERS_PER_SECOND 1000000

static struct feed_event *event_at(const struct feed *f, uint64_t number)
{
	assert(number >= f->oldest && number < f->next);
	return &f->at[number % FEED_EVENTS_MAX];
}

void feed_init(struct feed *f, wall_t now)
{
	*f = (struct feed){.at = xcalloc(FEED_EVENTS_MAX, sizeof(*f->at))};
	f->next = now.sec > 0 ? (uint64_t)now.sec * NUMBERS_PER_SECOND : 1;
	f->oldest = f->next;
}

static void drop_tree(struct feed_event *e)
{
	json_decref(e->tree);
	e->tree = NULL;
}

static void drop_oldest(struct feed *f)
{
	struct feed_event *e = event_at(f, f->oldest);

	f->bytes -= e->text.len;
	buf_deinit(&e->text);
	drop_tree(e);
	f->oldest++;
}

void feed_deinit(struct feed *f)
{
	while (f->oldest < f->next)
		drop_oldest(f);
	free(f->at);
	*f = (struct feed){0};
}

void feed_put(struct feed *f, enum event_type type, json_t *take_event)
{
	struct feed_event e = {.number = f->next, .type = type, .tree = take_event};
	char *text;

	json_object_set_new(take_event, "seq", json_integer((json_int_t)e.number));
	text = json_dumps(take_event, JSON_COMPACT);
	(void)buf_put_str(&e.text, text ? text : "{}"); /* NULL if out of memory */
	free(text);
	if (f->next - f->oldest == FEED_EVENTS_MAX)
		drop_oldest(f);
	f->next++;
	f->at[e.number % FEED_EVENTS_MAX] = e;
	f->bytes += e.text.len;
	while (f->bytes > FEED_BYTES_MAX && f->oldest + 1 < f->next)
		drop_oldest(f);
	if (f->next - f->oldest > FEED_TREES)
		drop_tree(event_at(f, f->next - 1 - FEED_TREES));
}

void feed_reader_init(struct feed_reader *r, const struct feed *f, struct event_filter take_filter, uint64_t from)
{
	*r = (struct feed_reader){.filter = take_filter, .next = from ? from : f->next, .from = f->next,
		.counted = f->next};
	/* A number from the future comes from another node, or from before the clock was set back. */
	if (r->next > f->next) {
		r->next = f->oldest;
		r->lost_to = f->next;
	}
}

void feed_reader_deinit(struct feed_reader *r)
{
	event_filter_deinit(&r->filter);
}

static bool matches_filter(const struct feed_reader *r, const struct feed_event *e)
{
	json_t *parsed = NULL;
	bool matches;

	if (!(r->filter.types & EVENT_BIT(e->type)))
		return false;
	if (!r->filter.count)
		return true;
	if (!e->tree)
		/* We serialized it, so it is valid. */
		parsed = json_loadb((const char *)e->text.data, e->text.len, 0, NULL);
	matches = event_passes(&r->filter, e->type, e->tree ? e->tree : parsed);
	json_decref(parsed);
	return matches;
}

static void reset_unread(struct feed_reader *r)
{
	r->from = r->counted = r->next;
	r->unread = 0;
	r->unread_bytes = 0;
}

static enum feed_result report_gap(struct feed_reader *r, uint64_t to, struct feed_item *ret)
{
	*ret = (struct feed_item){.first = r->next, .number = to - 1};
	r->next = to;
	r->lost_to = 0;
	if (r->counted < to)
		reset_unread(r);
	return FEED_GAP;
}

enum feed_result feed_next(struct feed *f, struct feed_reader *r, struct feed_item *ret)
{
	if (r->lost_to || r->next < f->oldest)
		return report_gap(r, r->lost_to > f->oldest ? r->lost_to : f->oldest, ret);
	while (r->next < f->next) {
		const struct feed_event *e = event_at(f, r->next++);

		if (!matches_filter(r, e))
			continue;
		if (e->number >= r->from && e->number < r->counted) {
			r->unread--;
			r->unread_bytes -= e->text.len;
		}
		*ret = (struct feed_item){.number = e->number, .type = e->type, .text = buf_bytes(&e->text)};
		return FEED_EVENT;
	}
	reset_unread(r);
	return FEED_NOTHING;
}

void feed_count_unread(struct feed *f, struct feed_reader *r)
{
	if (r->counted < f->oldest)
		r->lost_to = f->next; /* uncounted events were already evicted */
	for (; r->counted < f->next && !r->lost_to; r->counted++) {
		const struct feed_event *e = event_at(f, r->counted);

		if (!matches_filter(r, e))
			continue;
		r->unread++;
		r->unread_bytes += e->text.len;
		if (r->unread > FEED_UNREAD_MAX || r->unread_bytes > FEED_UNREAD_BYTES_MAX)
			r->lost_to = f->next;
	}
	if (r->lost_to)
		r->lost_to = f->next; /* the gap also covers the events that arrived since */
}
