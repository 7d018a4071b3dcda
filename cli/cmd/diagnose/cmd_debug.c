/* SPDX-License-Identifier: Apache-2.0 */
/* debug: what is in use of each bound, the open streams, what the node waits for. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"

static int ask(struct cli *c, const char *method, out_printer *print)
{
	json_t *r;
	int code = rpc_call(c, method, NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print);
}

static bool ends_with(const char *name, const char *end)
{
	size_t len = strlen(name), end_len = strlen(end);

	return len > end_len && strcmp(name + len - end_len, end) == 0;
}

/* The end of a name says the unit: "96 KiB", "10 s", "48". */
static const char *amount(const json_t *o, const char *key, char *to, size_t size)
{
	const json_t *v = json_object_get(o, key);
	const char *name = out_text(o, "name"), *unit = "";
	long long n = json_integer_value(v);

	if (!json_is_integer(v))
		return "-";
	if (ends_with(name, "_bytes") && n >= 10240) {
		bool is_large = n >= 10 * 1024 * 1024 || (n >= 1024 * 1024 && n % (1024 * 1024) == 0);

		unit = is_large ? " MiB" : " KiB";
		n /= is_large ? 1024 * 1024 : 1024;
	} else if (ends_with(name, "_bytes")) {
		unit = " B";
	} else if (ends_with(name, "_ms")) {
		unit = n % 1000 ? " ms" : " s";
		n = n % 1000 ? n : n / 1000;
	} else if (ends_with(name, "_us")) {
		unit = " us";
	} else if (ends_with(name, "_s")) {
		unit = n % 86400 ? " s" : " d";
		n = n % 86400 ? n : n / 86400;
	}
	snprintf(to, size, "%lld%s", n, unit);
	return to;
}

static void print_memory(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"RULE", "WHAT", "USED", "BOUND", "BEYOND IT", NULL};
	static const char *const each_headings[] = {"RULE", "OF EACH", "BOUND", "BEYOND IT", NULL};
	struct out_table *t = out_table_new(c, headings);
	json_t *resident = json_pack("{s:s, s:O?}", "name", "resident_bytes", "used", json_object_get(r, "resident_bytes"));
	char used[32], max[32];
	const json_t *l;
	size_t i;

	json_array_foreach(json_object_get(r, "limits"), i, l)
		out_table_row(t, (const char *const[]){out_text(l, "rule"), out_text(l, "name"),
			amount(l, "used", used, sizeof(used)), amount(l, "max", max, sizeof(max)), out_text(l, "past")});
	out_table_row(t, (const char *const[]){NULL, "resident_bytes", amount(resident, "used", used, sizeof(used)), NULL, NULL});
	json_decref(resident);
	out_table_print(t);
	printf("\n");
	t = out_table_new(c, each_headings);
	json_array_foreach(json_object_get(r, "each"), i, l)
		out_table_row(t, (const char *const[]){out_text(l, "rule"), out_text(l, "name"),
			amount(l, "max", max, sizeof(max)), out_text(l, "past")});
	out_table_print(t);
}

int cmd_debug_memory(struct cli *c)
{
	return ask(c, "debug.memory", print_memory);
}

static void print_streams(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"PEER|NODE", "DIR", "SINCE", "PROTOCOL", OUT_LAST, NULL};
	struct out_table *t = out_table_new(c, headings);
	char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], age[32];
	const json_t *s;
	size_t i;

	json_array_foreach(json_object_get(r, "streams"), i, s)
		out_table_row(t, (const char *const[]){out_first(c, s, "peer_id", first),
			out_text(s, "direction"), out_age(out_text(s, "since"), age), out_text(s, "protocol"),
			out_last(c, s, "peer_id", last)});
	out_table_print(t);
	if (i == 0)
		printf("no open streams\n");
}

int cmd_debug_streams(struct cli *c)
{
	return ask(c, "debug.streams", print_streams);
}

static void print_timers(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"TIMER", "DUE IN", "FOR|PURPOSE", NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *x;
	size_t i;

	json_array_foreach(json_object_get(r, "timers"), i, x) {
		const json_t *due = json_object_get(x, "due_in_ms");
		char text[32];

		snprintf(text, sizeof(text), "%.1f s", (double)json_integer_value(due) / 1000.0);
		out_table_row(t, (const char *const[]){out_text(x, "name"), json_is_integer(due) ? text : "an event",
			out_text(x, "about")});
	}
	out_table_print(t);
}

int cmd_debug_timers(struct cli *c)
{
	return ask(c, "debug.timers", print_timers);
}
