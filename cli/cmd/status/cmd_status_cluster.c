/* SPDX-License-Identifier: Apache-2.0 */
/* status --cluster: shows what each member reports about itself, for example during a rolling upgrade. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/diag/timeline.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/top.h"
#include "cli/ui/wrap.h"

#define RESPONSE_TIMEOUT_MS 12000 /* the daemon's own timeout is 8 s */
#define NUMBER_SIZE         24
#define NAMES_MAX           5 /* members with the same problem; the others are counted */

static const char *hash_of(const json_t *node)
{
	return json_string_value(json_object_get(json_object_get(node, "snapshot"), "hash"));
}

static const char *format_version(const json_t *node, const char *key, char to[NUMBER_SIZE])
{
	(void)snprintf(to, NUMBER_SIZE, "%lld", out_number(node, key));
	return out_number(node, key) ? to : "-";
}

/* The most serious comes first. */
enum level { CRITICAL, WARNING, NOTE, LEVEL_COUNT };
static const struct {
	const char *name, *heading, *verdict;
} levels[LEVEL_COUNT] = {
	{"critical", "Critical", "critical"}, {"warning", "Warning", "warning"}, {"note", "Note", "ok"}};

/* A level of a later release must not read as harmless. */
static enum level read_level(const json_t *problem)
{
	for (enum level level = 0; level < LEVEL_COUNT; level++)
		if (strcmp(out_text(problem, "level"), levels[level].name) == 0)
			return level;
	return WARNING;
}

static enum level read_worst_level(const json_t *node)
{
	const json_t *worst = json_array_get(json_object_get(node, "problems"), 0);

	return worst ? read_level(worst) : NOTE;
}

static const char *format_verdict(const json_t *node)
{
	return json_object_get(node, "problems") ? levels[read_worst_level(node)].verdict : "-";
}

/* Most problems are known to every member, so equal ones are printed once. The result maps each text to its problem,
 * followed by the members that report it. */
static json_t *group_problems(const json_t *nodes, enum level level)
{
	json_t *groups = json_object(), *node, *problem;
	size_t i, k;

	json_array_foreach (nodes, i, node)
		json_array_foreach (json_object_get(node, "problems"), k, problem) {
			const char *text = out_text(problem, "text");

			if (read_level(problem) != level)
				continue;
			if (!json_object_get(groups, text))
				json_object_set_new(groups, text, json_pack("[O]", problem));
			json_array_append(json_object_get(groups, text), node);
		}
	return groups;
}

static void print_group(const struct cli *c, const json_t *group)
{
	const json_t *problem = json_array_get(group, 0);
	const char *remedy = json_string_value(json_object_get(problem, "remedy"));
	const size_t members = json_array_size(group) - 1;
	struct buf line = BUF_INIT;
	char id[TOP_ID_SIZE];

	(void)buf_printf(&line, "%s on", levels[read_level(problem)].heading);
	for (size_t i = 0; i < members && i < NAMES_MAX; i++)
		(void)buf_printf(&line, "%s %s", i ? "," : "", top_name(json_array_get(group, i + 1), id));
	if (members > NAMES_MAX)
		(void)buf_printf(&line, " and %zu more", members - NAMES_MAX);
	(void)buf_printf(&line, ": %s", out_text(problem, "text"));
	if (out_number(problem, "count") > 1)
		(void)buf_printf(&line, " (and %lld more of this kind)", out_number(problem, "count") - 1);
	if (c->tty)
		wrap_print("", buf_cstr(&line));
	else
		printf("%s%s%s\n", buf_cstr(&line), remedy ? "\n  " : "", remedy ? remedy : "");
	if (c->tty && remedy)
		wrap_print_advice("  ", remedy);
	buf_deinit(&line);
}

/* An empty line separates them from the table. */
static void print_problems(const struct cli *c, const json_t *nodes, enum level level, bool is_above_table)
{
	json_t *groups = group_problems(nodes, level), *group;
	const char *text;

	if (json_object_size(groups) > 0 && !is_above_table)
		putchar('\n');
	json_object_foreach (groups, text, group)
		print_group(c, group);
	if (json_object_size(groups) > 0 && is_above_table)
		putchar('\n');
	json_decref(groups);
}

static void add_row(struct cli *c, struct out_table *t, const json_t *n)
{
	const json_t *up = json_object_get(n, "uptime_s");
	const char *hash = hash_of(n), *state = out_text(n, "state");
	char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], span[32], list[16], numbers[2][NUMBER_SIZE];
	const char *protocol = format_version(n, "protocol", numbers[0]);
	const char *format = format_version(n, "data_format", numbers[1]);
	const char *other = out_last(c, n, "peer_id", last), *who = out_first(c, n, "peer_id", first);
	const char *uptime = json_is_integer(up) ? out_span(json_integer_value(up), span) : "-";
	const char *version = out_text(n, "version");

	if (json_is_string(json_object_get(n, "error")))
		state = strcmp(out_text(n, "seen"), "offline") == 0 ? "OFFLINE" : "online";
	snprintf(list, sizeof(list), "%.8s", hash ? hash : "-");
	if (c->tty)
		out_table_row(t, (const char *const[]){who, format_verdict(n), state, uptime, version, list, protocol,
					 format, other});
	else
		out_table_row(t, (const char *const[]){who, state, uptime, version, list, other, protocol, format,
					 format_verdict(n)});
}

/* Explains why a node is not healthy. The table has no room for that. */
static void print_reason(const struct top *names, const json_t *n)
{
	struct buf why = BUF_INIT;
	char id[TOP_ID_SIZE], age[32];

	if (json_is_string(json_object_get(n, "error")) || strcmp(out_text(n, "state"), "healthy") == 0)
		return;
	top_put_reason(names, out_text(n, "state_reason"), &why);
	printf("%s is %s: %s, %s\n", top_name(n, id), out_text(n, "state"), buf_cstr(&why),
		out_age(out_text(n, "state_since"), age));
	buf_deinit(&why);
}

static void print_nodes(struct cli *c, json_t *r)
{
	/* A narrow terminal drops the peer id first. In a pipe, the released columns keep their positions. */
	static const char *const terminal[] = {
		"NODE", "VERDICT", "STATE", "UPTIME", "VERSION", "SNAPSHOT", "?PROTOCOL", "?FORMAT", OUT_LAST, NULL};
	static const char *const piped[] = {
		"MEMBER", "STATE", "UPTIME", "VERSION", "LIST", OUT_LAST, "PROTOCOL", "FORMAT", "VERDICT", NULL};
	const json_t *nodes = json_object_get(r, "nodes"), *n;
	const char *first = hash_of(json_array_get(nodes, 0));
	json_t *members = json_pack("{s:O}", "members", nodes);
	const struct top names = {.status = members};
	struct out_table *t = out_table_new(c, c->tty ? terminal : piped);
	bool differ = false, all_healthy = true, is_other_worse = false;
	enum level level = CRITICAL;
	size_t i;

	json_array_foreach(nodes, i, n) {
		add_row(c, t, n);
		is_other_worse |= read_worst_level(n) < read_worst_level(json_array_get(nodes, 0));
		differ = differ || (first && hash_of(n) && strcmp(first, hash_of(n)) != 0);
		all_healthy = all_healthy && strcmp(out_text(n, "state"), "healthy") == 0;
	}
	/* Scripts expect the headings in the first line. */
	if (c->tty && !is_other_worse)
		status_print_verdict(c);
	for (; c->tty && is_other_worse && level < NOTE; level++)
		print_problems(c, nodes, level, true);
	out_table_print(t);
	if (!all_healthy)
		putchar('\n');
	json_array_foreach(nodes, i, n) {
		print_reason(&names, n);
		timeline_print_unreachable(n);
	}
	if (differ)
		printf("\nThe members do not all have the same membership snapshot.\n");
	for (; level < LEVEL_COUNT; level++)
		print_problems(c, nodes, level, false);
	json_decref(members);
}

int status_show_cluster(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "status.nodes", NULL, RESPONSE_TIMEOUT_MS, &r);

	return code ? code : out_result(c, r, CLI_OK, print_nodes);
}
