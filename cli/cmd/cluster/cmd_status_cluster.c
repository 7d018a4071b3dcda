/* SPDX-License-Identifier: Apache-2.0 */
/* status --cluster: shows what each member reports about itself, for example during a rolling upgrade. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/diag/timeline.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "cli/ui/top.h"

#define RESPONSE_TIMEOUT_MS 12000 /* the daemon's own timeout is 8 s */
#define NUMBER_SIZE         24

static const char *hash_of(const json_t *node)
{
	return json_string_value(json_object_get(json_object_get(node, "snapshot"), "hash"));
}

static const char *format_version(const json_t *node, const char *key, char to[NUMBER_SIZE])
{
	(void)snprintf(to, NUMBER_SIZE, "%lld", out_number(node, key));
	return out_number(node, key) ? to : "-";
}

static void add_row(struct cli *c, struct out_table *t, const json_t *n)
{
	const json_t *up = json_object_get(n, "uptime_s");
	const char *hash = hash_of(n), *state = out_text(n, "state");
	char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], span[32], list[16], numbers[2][NUMBER_SIZE];
	const char *protocol = format_version(n, "protocol", numbers[0]);
	const char *format = format_version(n, "data_format", numbers[1]);
	const char *other = out_last(c, n, "peer_id", last);

	if (json_is_string(json_object_get(n, "error")))
		state = strcmp(out_text(n, "seen"), "offline") == 0 ? "OFFLINE" : "online";
	snprintf(list, sizeof(list), "%.8s", hash ? hash : "-");
	out_table_row(t, (const char *const[]){out_first(c, n, "peer_id", first), state,
				 json_is_integer(up) ? out_span(json_integer_value(up), span) : "-",
				 out_text(n, "version"), list, c->tty ? protocol : other, c->tty ? format : protocol,
				 c->tty ? other : format});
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
		"NODE", "STATE", "UPTIME", "VERSION", "SNAPSHOT", "?PROTOCOL", "?FORMAT", OUT_LAST, NULL};
	static const char *const piped[] = {
		"MEMBER", "STATE", "UPTIME", "VERSION", "LIST", OUT_LAST, "PROTOCOL", "FORMAT", NULL};
	const json_t *nodes = json_object_get(r, "nodes"), *n;
	const char *first = hash_of(json_array_get(nodes, 0));
	json_t *members = json_pack("{s:O}", "members", nodes);
	const struct top names = {.status = members};
	struct out_table *t = out_table_new(c, c->tty ? terminal : piped);
	bool differ = false, all_healthy = true;
	size_t i;

	json_array_foreach(nodes, i, n) {
		add_row(c, t, n);
		differ = differ || (first && hash_of(n) && strcmp(first, hash_of(n)) != 0);
		all_healthy = all_healthy && strcmp(out_text(n, "state"), "healthy") == 0;
	}
	if (c->tty) /* scripts expect the headings in the first line */
		status_print_verdict(c);
	out_table_print(t);
	if (!all_healthy)
		putchar('\n');
	json_array_foreach(nodes, i, n) {
		print_reason(&names, n);
		timeline_print_unreachable(n);
	}
	if (differ)
		printf("\nThe members do not all have the same membership snapshot.\n");
	json_decref(members);
}

int status_show_cluster(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "status.nodes", NULL, RESPONSE_TIMEOUT_MS, &r);

	return code ? code : out_result(c, r, CLI_OK, print_nodes);
}
