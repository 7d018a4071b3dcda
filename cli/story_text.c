/* SPDX-License-Identifier: Apache-2.0 */
/* A story for people: a table for each day, a sentence for each event. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/out.h"
#include "cli/story.h"
#include "cli/top.h"
#include "proto/base/rfc3339.h"

#define CLOCK_TOLD_MS 1000 /* a clock that is further off is named */

/* On a terminal the time alone, below its day. */
static const char *time_of(const struct cli *c, const json_t *e, char to[40])
{
	const char *text = out_text(e, "at"), *unsure = json_is_true(json_object_get(e, "unsure")) ? "~" : " ";
	wall_t at;

	if (c->tty && rfc3339_parse(bytes_str(text), &at) == 0)
		snprintf(to, 40, "%s%.8s.%03d", unsure, text + 11, (int)(at.nsec / NS_PER_MS));
	else
		snprintf(to, 40, "%s%.36s", unsure, text);
	return to;
}

/* What a node did itself needs no second name. */
static void put_event(const struct top *names, const json_t *e, struct buf *out)
{
	static const char *const own[] = {"started", "stopped", "clock_jump"};
	const char *what = out_text(e, "what");

	for (size_t i = 0; i < sizeof(own) / sizeof(own[0]); i++)
		if (strcmp(own[i], what) == 0) {
			top_put_reason(names, what, out);
			(void)buf_put_str(out, ": ");
			top_put_sentence(names, out_text(e, "reason"), out);
			return;
		}
	(void)top_put_event(names, e, out);
}

static void add_row(struct cli *c, struct out_table *t, const struct top *names, const json_t *e)
{
	struct buf what = BUF_INIT;
	char at[40], first[OUT_WHO_SIZE], last[OUT_WHO_SIZE];
	const json_t *node = json_object_get(e, "node");

	put_event(names, e, &what);
	out_table_row(t, (const char *const[]){time_of(c, e, at), out_first(c, node, "peer_id", first),
				 buf_cstr(&what), out_last(c, node, "peer_id", last)});
	buf_deinit(&what);
}

/* Prints the events of one day and returns the place of the next. */
static size_t print_day(struct cli *c, const struct top *names, const json_t *events, size_t i)
{
	/* On a terminal the ids beside the names would be the same few again and again. */
	const char *const headings[] = {" TIME", "NODE", "WHAT", c->tty ? NULL : OUT_LAST, NULL};
	char day[sizeof("2026-11-20")];
	struct out_table *t = out_table_new(c, headings);

	snprintf(day, sizeof(day), "%s", out_text(json_array_get(events, i), "at"));
	if (c->tty)
		printf("%s%s, UTC\n", i ? "\n" : "", day);
	for (; i < json_array_size(events); i++) {
		const json_t *e = json_array_get(events, i);

		if (c->tty && strncmp(out_text(e, "at"), day, strlen(day)) != 0)
			break;
		add_row(c, t, names, e);
	}
	out_table_print(t);
	return i;
}

static void print_notes(struct cli *c, json_t *r)
{
	const json_t *nodes = json_object_get(r, "nodes"), *x;
	char id[TOP_ID_SIZE];
	bool unsure = false;
	size_t i;

	json_array_foreach(json_object_get(r, "events"), i, x)
		unsure = unsure || json_is_true(json_object_get(x, "unsure"));
	if (unsure)
		printf("~ may have happened before the previous line: the order is within the clock uncertainty\n");
	json_array_foreach(nodes, i, x) {
		const json_t *clock = json_object_get(x, "clock_ahead_ms");
		double ahead = json_number_value(clock);

		if (!json_is_number(clock) && !json_is_string(json_object_get(x, "error")))
			printf("%s: its clock offset was not measured, so its times may be wrong\n", top_name(x, id));
		if (fabs(ahead) >= CLOCK_TOLD_MS)
			printf("%s: its clock is %.1f s %s; the times shown are corrected\n",
				top_name(x, id), fabs(ahead) / 1000,
				ahead > 0 ? "ahead" : "behind");
	}
	json_array_foreach(nodes, i, x)
		print_silent(x);
	if (json_is_false(json_object_get(r, "complete")))
		out_note(c, "older events were omitted; see --limit");
}

void story_print(struct cli *c, json_t *r)
{
	const json_t *events = json_object_get(r, "events");
	json_t *members = json_pack("{s:O}", "members", json_object_get(r, "nodes"));
	const struct top names = {.status = members};

	for (size_t i = 0; i < json_array_size(events);)
		i = print_day(c, &names, events, i);
	if (json_array_size(events))
		putchar('\n');
	print_notes(c, r);
	json_decref(members);
}
