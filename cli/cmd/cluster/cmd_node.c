/* SPDX-License-Identifier: Apache-2.0 */
/* node, log, metrics: the daemon itself. */
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/messages/msg.h"
#include "cli/local/node_paths.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/buf.h"

static int ask(struct cli *c, const char *method, json_t *params, out_printer *print)
{
	json_t *r;
	int code = rpc_call(c, method, params, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print);
}

static void print_id(struct cli *c, json_t *r)
{
	(void)c;
	printf("Peer ID     %s\nAs a CID    %s\nPublic key  %s\nCluster     %s\n", out_text(r, "peer_id"),
		out_text(r, "peer_id_cid"), out_text(r, "public_key"), out_text(r, "cluster_id"));
	if (json_is_string(json_object_get(r, "cluster_fingerprint")))
		printf("Cluster key %s\n", out_text(r, "cluster_fingerprint"));
}

static void print_share(struct cli *c, json_t *r)
{
	const char *only_here = json_string_value(json_object_get(r, "only_here"));

	(void)c;
	printf("Address      %s\nor           %s\n", out_text(r, "address"), out_text(r, "address_at"));
	msg_print_key(r);
	if (only_here && !json_is_string(json_object_get(r, "address")))
		printf("\n%s\n", msg_explain_only_here(only_here));
	else if (only_here)
		printf("\nThis address does not work from outside this network.\n%s\n", msg_explain_only_here(only_here));
}

int cmd_node_id(struct cli *c)
{
	bool share = cli_given(c, "share");

	return ask(c, "node.id", share ? json_pack("{s:b}", "share", 1) : NULL, share ? print_share : print_id);
}

static void print_list(const char *head, const json_t *list)
{
	const json_t *v;
	size_t i;

	json_array_foreach(list, i, v) {
		const char *text = json_is_string(v) ? json_string_value(v) : out_text(v, "address");

		printf("%-10s%s\n", i ? "" : head, text);
	}
}

static void print_addresses(struct cli *c, json_t *r)
{
	(void)c;
	print_list("Listen", json_object_get(r, "listen"));
	print_list("Announce", json_object_get(r, "announce"));
	print_list("Observed", json_object_get(r, "observed"));
	printf("%-10s%s\n", "Network", out_text(r, "network_mode"));
}

int cmd_node_addresses(struct cli *c)
{
	return ask(c, "node.addresses", NULL, print_addresses);
}

static void print_join_string(struct cli *c, json_t *r)
{
	const char *only_here = out_text(r, "only_here");

	printf("%s\n", out_text(r, "join"));
	place_say_left_out(c, r);
	if (strcmp(only_here, "router_asked") == 0)
		out_note(c, "For now, only servers in the local network can use this string: port mapping on the "
			"router is still in progress. Try again in 30 seconds: p2posctl node join-string");
	else if (strcmp(only_here, "no_public_address") == 0)
		out_note(c, "Only servers in the local network can use this string, because this node has no public "
			"address. For other servers, forward this node's ports on the router and announce the public "
			"address: p2posctl config set announce '[\"ADDRESS:PORT\"]'");
}

int cmd_node_join_string(struct cli *c)
{
	return ask(c, "node.join_string", NULL, print_join_string);
}

static void print_stopping(struct cli *c, json_t *r)
{
	printf("stopping\n");
	out_warnings(c, r);
}

int cmd_node_stop(struct cli *c)
{
	return ask(c, "node.stop", cli_given(c, "force") ? json_pack("{s:b}", "force", 1) : NULL, print_stopping);
}

static void print_words(const char *head, const json_t *list)
{
	const json_t *v;
	size_t i;

	if (!json_array_size(list))
		return;
	printf("%s", head);
	json_array_foreach(list, i, v)
		printf(" %s", json_string_value(v));
	putchar('\n');
}

static void print_reload(struct cli *c, json_t *r)
{
	const json_t *w;
	size_t i;

	(void)c;
	printf("%s\n", json_is_true(json_object_get(r, "changed")) ? "reloaded" : "nothing changed");
	print_words("applied:", json_object_get(r, "applied"));
	print_words("needs a restart:", json_object_get(r, "needs_restart"));
	json_array_foreach(json_object_get(r, "warnings"), i, w)
		printf("warning: %s: %s\n", out_text(w, "pointer"), out_text(w, "message"));
}

int cmd_node_reload(struct cli *c)
{
	return ask(c, "config.reload", NULL, print_reload);
}

static void print_level(struct cli *c, const char *name, const json_t *l)
{
	char until[32];

	printf("%-14s%s", name, out_text(l, "level"));
	if (json_object_get(l, "until"))
		printf(" until %s", out_time(c, out_text(l, "until"), until));
	printf("\n");
}

static void print_levels(struct cli *c, json_t *r)
{
	const json_t *m;
	size_t i;

	print_level(c, "level", r);
	json_array_foreach(json_object_get(r, "modules"), i, m)
		print_level(c, out_text(m, "module"), m);
}

static int set_level(struct cli *c, const char *module, const char *level)
{
	const char *duration = cli_value(c, "ttl");
	int64_t ms = 0;

	if (duration && cli_duration_ms(duration, &ms))
		return out_fail(c, CLI_USAGE, NULL, "--ttl: '%s' is not a duration such as 10m", duration);
	return ask(c, "log.set_level",
		json_pack("{s:s*,s:s,s:o*}", "module", module, "level", level, "ttl_ms",
			duration ? json_integer(ms) : NULL),
		print_levels);
}

int cmd_log_level(struct cli *c)
{
	static const char *const levels[] = {"error", "warn", "info", "debug"};
	bool is_level = false;

	if (c->argc == 2)
		return set_level(c, c->argv[0], c->argv[1]);
	for (size_t i = 0; c->argc == 1 && i < sizeof(levels) / sizeof(levels[0]); i++)
		is_level = is_level || strcmp(c->argv[0], levels[i]) == 0;
	if (is_level)
		return set_level(c, NULL, c->argv[0]);
	if (c->argc == 1)
		return out_fail(c, CLI_USAGE, "use error, warn, info or debug; list the modules: p2posctl log level",
			"'%s' is not a log level", c->argv[0]);
	if (cli_given(c, "ttl"))
		return out_fail(c, CLI_USAGE, NULL, "--ttl requires a level");
	return ask(c, "log.get_level", NULL, print_levels);
}

static void print_metrics(struct cli *c, json_t *r)
{
	(void)c;
	fputs(out_text(r, "text"), stdout);
}

/* The node exporter that reads the file has process_* of its own, and takes no name twice. */
static void leave_out_process(json_t *r)
{
	struct buf kept = BUF_INIT;

	for (const char *line = out_text(r, "text"); *line;) {
		size_t len = strcspn(line, "\n");
		const char *name =
			strncmp(line, "# TYPE ", 7) == 0 || strncmp(line, "# HELP ", 7) == 0 ? line + 7 : line;

		len += line[len] == '\n';
		if (strncmp(name, "process_", 8) != 0)
			(void)buf_put(&kept, bytes_of(line, len)); /* it has no maximum */
		line += len;
	}
	(void)json_object_set_new(r, "text", json_stringn((const char *)kept.data, kept.len));
	buf_deinit(&kept);
}

int cmd_metrics(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "metrics.get", NULL, 0, &r);

	if (!code && cli_given(c, "textfile"))
		leave_out_process(r);
	return code ? code : out_result(c, r, CLI_OK, print_metrics);
}
