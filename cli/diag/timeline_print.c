/* SPDX-License-Identifier: Apache-2.0 */
/* Prints a timeline as text: a table for each day, and a sentence for each event. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "cli/diag/timeline.h"
#include "cli/ui/out.h"
#include "cli/ui/top.h"
#include "proto/base/rfc3339.h"

#define RECORDERS_BYTES_MAX 12   /* a longer list of names is replaced by a count */
#define CLOCK_WARNING_MS    1000 /* a larger clock offset is reported */

/* A terminal shows only the time of day, because the date is in the heading. */
static const char *format_time(const struct cli *c, const json_t *e, char to[40])
{
	const char *text = out_text(e, "at"), *uncertain = json_is_true(json_object_get(e, "unsure")) ? "~" : " ";
	wall_t at;

	if (c->tty && rfc3339_parse(bytes_str(text), &at) == 0)
		snprintf(to, 40, "%s%.8s.%03d", uncertain, text + 11, (int)(at.nsec / NS_PER_MS));
	else
		snprintf(to, 40, "%s%.36s", uncertain, text);
	return to;
}

static bool is_repeat(const json_t *e)
{
	return json_is_integer(json_object_get(e, "same_as"));
}

/* The nodes that recorded the event at `at`: "web1", "web1, web3" or "12 nodes". */
static void put_recorders(struct cli *c, const json_t *events, size_t at, struct buf *out)
{
	size_t count = 0;

	for (size_t i = at; i < json_array_size(events); i++) {
		const json_t *e = json_array_get(events, i);
		char name[OUT_WHO_SIZE];

		if (i == at || (is_repeat(e) && (size_t)out_number(e, "same_as") == at))
			(void)buf_printf(out, "%s%s", count++ ? ", " : "",
				out_first(c, json_object_get(e, "node"), "peer_id", name));
	}
	if (count > 1 && out->len > RECORDERS_BYTES_MAX) {
		buf_reset(out);
		(void)buf_printf(out, "%zu nodes", count);
	}
}

/* A pipe gets each event once, with the first node that recorded it. Only JSON has the other nodes' records. */
static void print_records(struct cli *c, const struct top *names, const json_t *events)
{
	static const char *const headings[] = {" TIME", "NODE", "WHAT", OUT_LAST, NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *e;
	size_t i;

	json_array_foreach(events, i, e) {
		const json_t *node = json_object_get(e, "node");
		char at[40], first[OUT_WHO_SIZE], last[OUT_WHO_SIZE];
		struct buf what = BUF_INIT;

		if (is_repeat(e))
			continue;
		(void)top_put_event(names, e, &what);
		out_table_row(t, (const char *const[]){format_time(c, e, at), out_first(c, node, "peer_id", first),
					 buf_cstr(&what), out_last(c, node, "peer_id", last)});
		buf_deinit(&what);
	}
	out_table_print(t);
}

/* Prints the events of one day and returns the index of the next day's first event. */
static size_t print_day(struct cli *c, const struct top *names, const json_t *events, size_t i)
{
	bool is_merged = json_object_get(json_array_get(events, i), "node") != NULL;
	const char *const headings[] = {" TIME", "EVENT", is_merged ? "SEEN BY" : NULL, NULL};
	char day[sizeof("2026-11-20")];
	struct out_table *t = out_table_new(c, headings);

	snprintf(day, sizeof(day), "%s", out_text(json_array_get(events, i), "at"));
	printf("%s%s, UTC\n", i ? "\n" : "", day);
	for (; i < json_array_size(events); i++) {
		const json_t *e = json_array_get(events, i);
		struct buf what = BUF_INIT, recorders = BUF_INIT;
		char at[40];

		if (is_repeat(e))
			continue;
		if (strncmp(out_text(e, "at"), day, strlen(day)) != 0)
			break;
		if (is_merged)
			put_recorders(c, events, i, &recorders);
		if (top_put_event(names, e, &what))
			out_table_row(
				t, (const char *const[]){format_time(c, e, at), buf_cstr(&what), buf_cstr(&recorders)});
		buf_deinit(&what);
		buf_deinit(&recorders);
	}
	out_table_print(t);
	return i;
}

void timeline_print_days(struct cli *c, const struct top *names, const json_t *events)
{
	for (size_t i = 0; i < json_array_size(events);)
		i = print_day(c, names, events, i);
}

static const char *describe_error(const char *code)
{
	static const struct {
		const char *code, *text;
	} errors[] = {
		{"not_connected", "not connected"}, {"unsupported", "its version does not support this query"},
		{"timeout", "timed out"}, {"reset", "request refused"}, /* for example by its rate limit */
	};

	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++)
		if (strcmp(errors[i].code, code) == 0)
			return errors[i].text;
	return code;
}

void timeline_print_unreachable(const json_t *node)
{
	const char *error = json_string_value(json_object_get(node, "error"));
	const char *seen = json_string_value(json_object_get(node, "last_seen_at"));
	char id[TOP_ID_SIZE], age[32];

	if (error)
		printf("%s did not report: %s, %s%s\n", top_name(node, id), describe_error(error),
			seen ? "last seen " : "never seen", seen ? out_age(seen, age) : "");
}

static void print_notes(struct cli *c, json_t *r)
{
	const json_t *nodes = json_object_get(r, "nodes"), *x;
	char id[TOP_ID_SIZE];
	bool uncertain = false;
	size_t i;

	json_array_foreach(json_object_get(r, "events"), i, x)
		uncertain = uncertain || (json_is_true(json_object_get(x, "unsure")) && !is_repeat(x));
	if (uncertain)
		printf("~ may have happened before the previous line, given the clock uncertainty\n");
	json_array_foreach(nodes, i, x) {
		const json_t *clock = json_object_get(x, "clock_ahead_ms");
		double ahead = json_number_value(clock);

		if (!json_is_number(clock) && !json_is_string(json_object_get(x, "error")))
			printf("%s: its clock offset was not measured, so its times may be wrong\n", top_name(x, id));
		if (fabs(ahead) >= CLOCK_WARNING_MS)
			printf("%s: its clock is %.1f s %s; the times shown are corrected\n",
				top_name(x, id), fabs(ahead) / 1000,
				ahead > 0 ? "ahead" : "behind");
	}
	json_array_foreach(nodes, i, x)
		timeline_print_unreachable(x);
	if (json_is_false(json_object_get(r, "complete")))
		out_note(c, "older events were omitted; see --limit");
}

void timeline_print(struct cli *c, json_t *r)
{
	const json_t *events = json_object_get(r, "events");
	json_t *by_id = json_object(), *members = json_pack("{s:o}", "members_by_id", by_id), *node;
	const struct top names = {.status = members};
	size_t i;

	json_array_foreach (json_object_get(r, "nodes"), i, node)
		json_object_set(by_id, out_text(node, "peer_id"), node);
	if (c->tty)
		timeline_print_days(c, &names, events);
	else if (json_array_size(events))
		print_records(c, &names, events);
	if (json_array_size(events))
		putchar('\n');
	print_notes(c, r);
	json_decref(members);
}
