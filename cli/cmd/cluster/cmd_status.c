/* SPDX-License-Identifier: Apache-2.0 */
/* status, health, explain, version: what a person at three in the morning asks first. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/absent.h"
#include "cli/cmd.h"
#include "cli/cmd/status/cmd_status_networks.h"
#include "cli/local/tar.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/authorship.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "cli/ui/plugin.h"
#include "cli/ui/risks.h"
#include "cli/ui/roles.h"
#include "cli/ui/top.h"
#include "cli/ui/wrap.h"
#include "config/revision.h"
#include "proto/diagnose/libraries.h"
#include "proto/diagnose/verdict.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/versions.h"

/* ---- status ---- */

static bool is_in_no_cluster(const json_t *r)
{
	return strcmp(out_text(json_object_get(r, "node"), "state_reason"), "no_system_pubkey") == 0;
}

/* The type of the alert that reports this problem, or NULL. It may be an alias of the code. */
static const char *find_alert(const json_t *status, const struct risk *r)
{
	const json_t *a;
	size_t i;

	json_array_foreach (json_object_get(status, "alerts"), i, a) {
		const char *type = out_text(a, "type");

		if (strcmp(problem_get(problem_parse(type))->code, r->code) != 0 && strcmp(type, r->code) != 0)
			continue;
		if (!r->subject || strcmp(out_text(a, "subject"), r->subject) == 0)
			return type;
	}
	return NULL;
}

/* Scripts search for "! TYPE:". An alert or an outage therefore has that line, even if it is a note or the verdict. */
static void print_problems(const struct top *t)
{
	const bool is_tiebreak = out_number(json_object_get(t->status, "verdict"), "without_quorum") > 0;
	const char *gap = "\n", *witness = overview_find_witness_problem(t);
	struct risks list = risks_list(t);

	for (const struct risk *r = list.at; r < list.at + list.count; r++) {
		const char *alert = find_alert(t->status, r);

		if (r->is_in_verdict && !alert && !r->subject && !is_tiebreak)
			continue;
		hint_printf(
			"%s%s %s: %s\n", gap, r->is_note && !alert ? "note" : "!", alert ? alert : r->code, r->text);
		if (r->remedy)
			hint_printf("  fix: %s\n", r->remedy);
		gap = "";
	}
	if (witness)
		hint_printf("\nWarning: %s\nFix: %s\n", witness, VERDICT_WITNESS_ADVICE);
	risks_deinit(&list);
}

/* "silence:12D3…" with the name of whom it is about. */
static const char *reason_of(const json_t *o, const char *key, char *to)
{
	const char *reason = out_text(o, key), *name = out_name(o, key);

	if (!name)
		return reason;
	snprintf(to, OUT_WHO_SIZE, "%.*s:%s", (int)strcspn(reason, ":"), reason, name);
	return to;
}

/* Who is in between: through whom this node is reached, and for whom it stands between others. */
static void print_relay(struct cli *c, const json_t *relay)
{
	const json_t *place;
	size_t i;

	json_array_foreach(json_object_get(relay, "places"), i, place) {
		char who[OUT_WHO_SIZE];

		printf("%s%s", i ? ", " : "Relayed   through ", out_who(c, place, "peer_id", who));
	}
	if (i)
		printf(": this node is not directly reachable\n");
	if (out_number(relay, "reservations"))
		printf("Relay     for %lld nodes that are not directly reachable: %lld connections\n",
			out_number(relay, "reservations"),
			out_number(relay, "circuits"));
}

static void print_proxy(const json_t *proxy)
{
	if (!json_is_object(proxy))
		return;
	printf("Proxy     %s (connections: %lld proxied, %lld direct)\n", out_text(proxy, "url"),
		out_number(proxy, "proxied"), out_number(proxy, "direct"));
	printf("          this node's addresses are %s peers\n",
		json_is_true(json_object_get(proxy, "hides_addresses")) ? "hidden from" : "visible to");
}

static void print_address(struct cli *c, const json_t *a, const char *label, const char *what)
{
	char who[OUT_WHO_SIZE], age[32];

	printf("%-9s %s", label, what);
	if (json_is_string(json_object_get(a, "checked_by")))
		printf(", checked by %s %s", out_who(c, a, "checked_by", who), out_age(out_text(a, "checked_at"), age));
	putchar('\n');
}

/* Whether the world can dial this node; and each address for which something else holds. */
static void print_reach(struct cli *c, const json_t *reach)
{
	const char *now = out_text(reach, "state");
	const json_t *all = json_object_get(reach, "addresses"), *a;
	bool is_said = strcmp(now, "unknown") == 0;
	char text[512];
	size_t i;

	if (is_said)
		return; /* a network without a way out, or a node that has just begun */
	json_array_foreach(all, i, a)
		if (!is_said && strcmp(out_text(a, "state"), now) == 0) {
			print_address(c, a, "Inbound", strcmp(now, "public") == 0 ? "this node is publicly reachable"
				: "this node is not publicly reachable");
			is_said = true;
		}
	json_array_foreach(all, i, a)
		if (strcmp(out_text(a, "state"), "private") == 0 && strcmp(now, "public") == 0) {
			(void)snprintf(text, sizeof(text), "not reachable at %s", out_text(a, "address"));
			print_address(c, a, "", text);
		}
}

/* What the router was asked to forward. Whether it does is what others find. */
static void print_mapping(const json_t *mapping)
{
	const json_t *p;
	size_t i;

	if (json_is_true(json_object_get(mapping, "silent")))
		printf("Router    no automatic port mapping: no response to PCP, NAT-PMP or UPnP\n");
	else
		json_array_foreach(json_object_get(mapping, "ports"), i, p)
			if (json_is_string(json_object_get(p, "address")))
				printf("%-9s forwards %s to this node (%s)\n", i ? "" : "Router", out_text(p, "address"), out_text(mapping, "protocol"));
			else if (json_is_string(json_object_get(p, "error")))
				printf("%-9s does not forward %s port %lld: %s\n", i ? "" : "Router", out_text(p, "transport"),
					out_number(p, "port"), out_text(p, "error"));
}

/* Problems appear among the alerts. This line is shown only while the voter set is not in its normal phase. */
static void print_lease_voters(struct cli *c, const json_t *status)
{
	char text[OVERVIEW_VOTERS_SIZE];

	if (!json_is_true(json_object_get(status, "used")) || strcmp(out_text(status, "phase"), "agreed") == 0)
		return;
	if (c->tty)
		wrap_print("Leases    ", overview_describe_voters(status, text));
	else
		printf("Leases    %s\n", overview_describe_voters(status, text));
}

void status_print_verdict(struct cli *c)
{
	json_t *status = NULL;
	char reason[32];

	(void)rpc_try(c, "node.status", NULL, 0, &status, reason);
	overview_print_verdict(c, json_object_get(status, "verdict"));
	json_decref(status);
}

void status_print_node(struct cli *c, const json_t *r)
{
	const json_t *node = json_object_get(r, "node"), *cluster = json_object_get(r, "cluster");
	const json_t *snap = json_object_get(cluster, "snapshot");
	const json_t *proof = json_object_get(cluster, "admin_proof"), *a;
	char span[32], age[32], at[32], peer[OUT_WHO_SIZE], why[OUT_WHO_SIZE], online[ROLES_TEXT_SIZE];
	size_t i;

	out_whole(c, "Node      ", node);
	if (c->tty) /* the verdict has the rest */
		printf("Cluster   %s\n", out_text(cluster, "id"));
	else
		printf("Cluster   %-16s State    %s  (%s, need %lld)\n", out_text(cluster, "id"),
			out_state(c, out_text(node, "state")), roles_describe_online(cluster, "members", online),
			out_number(cluster, "quorum"));
	if (!c->tty && roles_are_used(cluster))
		printf("          %s\n", roles_describe_non_voting(cluster, online));
	if (out_number(cluster, "relayed"))
		printf("          %lld %s seen only indirectly through other members, up to %lld s ago\n",
			out_number(cluster, "relayed"), c->tty ? "online but" : "of them",
			(out_number(cluster, "relayed_age_ms") + 999) / 1000);
	if (is_in_no_cluster(r))
		printf("          not in a cluster yet; %s\n", ABSENT_MAKE_ONE);
	else if (strcmp(out_text(node, "state"), "healthy") != 0 && !c->tty)
		hint_printf("          %s; for details: p2posctl explain\n", reason_of(node, "state_reason", why));
	if (json_is_string(json_object_get(node, "drained_at")))
		hint_printf("Drained   by an operator since %s; to undo: p2posctl node undrain\n",
			out_text(node, "drained_at"));
	printf("Version   %-16s Uptime   %s\n", out_text(node, "version"),
		out_span((int64_t)out_number(node, "uptime_s"), span));
	if (json_is_object(snap))
		printf("Members   snapshot %s by %s, %s\n", out_time(c, out_text(snap, "issued_at"), at),
			out_who(c, snap, "issuer_peer_id", peer), out_age(out_text(snap, "issued_at"), age));
	else
		printf("Members   no snapshot yet\n");
	if (json_is_true(json_object_get(proof, "revoked")))
		printf("Admin     revoked; the next change needs another admin\n");
	else if (json_is_object(proof))
		printf("Admin     proof valid until %.10s (%lld d)\n", out_text(proof, "valid_to"),
			out_number(proof, "days_left"));
	print_lease_voters(c, json_object_get(r, "lease_status"));
	autotls_print_line(json_object_get(r, "autotls"));
	printf("Listen    ");
	json_array_foreach(json_object_get(node, "listen"), i, a)
		printf("%s%s", !i ? "" : c->tty ? "\n          " : "  ", json_string_value(a));
	printf("%s  (%s)\n", i ? "" : "none", out_text(node, "network_mode"));
	print_proxy(json_object_get(r, "proxy"));
	status_print_networks(c, json_object_get(r, "members"));
	print_reach(c, json_object_get(r, "reachability"));
	print_mapping(json_object_get(json_object_get(r, "reachability"), "mapping"));
	print_relay(c, json_object_get(r, "relay"));
}

static const char *via(const json_t *member)
{
	const char *transport = out_text(member, "transport");

	if (json_is_true(json_object_get(member, "proxied")))
		return "proxy";
	return strcmp(transport, "quic-v1") == 0 ? "quic" : transport;
}

void status_print_members(struct cli *c, const json_t *members)
{
	const char *const headings[] = {"MEMBER|NODE", "STATE", "SEEN", "?RTT", "?VIA", "ADDRESS", OUT_LAST,
		roles_heading(members), NULL};
	struct out_table *t;
	const json_t *m;
	size_t i;

	if (!json_array_size(members))
		return;
	t = out_table_new(c, headings);
	json_array_foreach(members, i, m) {
		char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], place[OUT_WHO_SIZE], age[32], rtt[32];
		const char *state = out_text(m, "state");
		bool self = strcmp(state, "self") == 0;

		out_table_row(t, (const char *const[]){out_first(c, m, "peer_id", first),
			out_member_state(m),
			self ? "-" : out_age(json_string_value(json_object_get(m, "last_seen_at")), age),
			out_ms(json_object_get(m, "rtt_ms"), rtt), via(m),
			out_place(c, m, place), out_last(c, m, "peer_id", last), roles_name(m)});
	}
	putchar('\n');
	out_table_print(t);
}

void status_print_pending(const json_t *r, const char *before)
{
	if (!out_number(r, "pending"))
		return;
	fputs(before, stdout);
	hint_printf("%lld server%s to join:  p2posctl member pending\n", out_number(r, "pending"),
		out_number(r, "pending") == 1 ? " is waiting" : "s are waiting");
}

static void print_forecast(const json_t *status)
{
	json_t *lines = risks_describe_forecast(status);

	for (size_t i = 0; i < json_array_size(lines); i++)
		printf("%-9s %s\n", i ? "" : "Forecast", json_string_value(json_array_get(lines, i)));
	json_decref(lines);
}

static void print_status(struct cli *c, json_t *r)
{
	struct top t = {.status = r};
	char reason[32];

	if (c->tty) {
		status_print_terminal(c, r);
		return;
	}
	overview_print_verdict(c, json_object_get(r, "verdict"));
	status_print_node(c, r);
	print_forecast(r);
	status_print_members(c, json_object_get(r, "members"));
	out_contested(json_object_get(r, "members"));
	if (out_number(json_object_get(r, "verdict"), "services") > 0)
		(void)rpc_try(c, "service.list", NULL, 0, &t.services, reason);
	print_problems(&t);
	authorship_print_cluster(c, r, t.services);
	json_decref(t.services);
	status_print_pending(r, "\n");
}

static int show_status(struct cli *c)
{
	json_t *r;
	int code;

	if (cli_given(c, "cluster"))
		return status_show_cluster(c);
	code = c->json || c->field ? rpc_call(c, "node.status", NULL, 0, &r) : reply_fetch_verdict(c, &r);
	return code ? code : out_result(c, r, CLI_OK, print_status);
}

/* A drain is no fault, but a forgotten one keeps the other servers from their maintenance. */
static void print_check(enum plugin_state state, const json_t *status, const struct view_members *members)
{
	const char *text = out_text(json_object_get(status, "verdict"), "text");
	struct buf line = BUF_INIT;
	size_t drained = 0;

	for (size_t i = 0; i < members->count; i++)
		drained += members->at[i].is_drained;
	(void)buf_put_str(&line, state == PLUGIN_UNKNOWN ? "the reply of p2posd has no valid verdict" : text);
	if (drained)
		(void)buf_printf(&line, "; %zu %s drained", drained, drained == 1 ? "server is" : "servers are");
	plugin_print(state, buf_cstr(&line));
	buf_deinit(&line);
}

static int check_status(struct cli *c)
{
	static const enum plugin_state states[] = {[REGISTRY_LEVEL_OK] = PLUGIN_OK,
		[REGISTRY_LEVEL_WARNING] = PLUGIN_WARNING,
		[REGISTRY_LEVEL_CRITICAL] = PLUGIN_CRITICAL};
	enum plugin_state state = PLUGIN_UNKNOWN;
	struct view_status status = {0};
	struct view_error error;
	json_t *r;
	int code;

	if (c->json || c->field || cli_given(c, "watch") || cli_given(c, "cluster"))
		return out_fail(
			c, CLI_USAGE, NULL, "--check cannot be combined with --json, --field, --watch or --cluster");
	code = rpc_call(c, "node.status", NULL, 0, &r);
	if (code)
		return (int)plugin_classify_error(code);
	if (view_decode_status(r, &status, &error) == 0)
		state = states[status.verdict.level];
	print_check(state, r, &status.members);
	view_status_deinit(&status);
	json_decref(r);
	return (int)state;
}

int cmd_status(struct cli *c)
{
	const char *every = cli_value(c, "watch");
	int64_t ms = 2000;
	int code;

	if (cli_given(c, "check"))
		return check_status(c);
	if (!every)
		return show_status(c);
	if (*every && (cli_duration_ms(every, &ms) || ms < 100))
		return out_fail(c, CLI_USAGE, "use a duration such as 2s",
			"--watch: '%s' is not a duration of at least 100ms",
			every);
	if (!cli_given(c, "cluster") && top_is_possible(c))
		return top_run(c, ms);
	for (;;) {
		char at[RFC3339_SIZE];

		if (c->tty && !c->json)
			printf("\033[H\033[2J");
		code = show_status(c);
		if (!code && c->tty && !c->json)
			printf("\nUpdated at %.8sZ\n", rfc3339_text(cli_now(), at) + 11);
		if (code || fflush(stdout) != 0)
			return code;
		cli_pause_ms((int)ms);
	}
}

/* ---- health ---- */

static int health_code(const char *state)
{
	if (strcmp(state, "healthy") == 0)
		return CLI_OK;
	return strcmp(state, "degraded") == 0 ? CLI_FAILED : CLI_UNCONFIGURED;
}

static void print_health(struct cli *c, json_t *r)
{
	char why[OUT_WHO_SIZE], online[ROLES_TEXT_SIZE];

	printf("%s: %s, need %lld (%s)\n", out_state(c, out_text(r, "state")),
		roles_describe_online(r, "members", online), out_number(r, "quorum"), reason_of(r, "reason", why));
	if (strcmp(out_text(r, "reason"), "no_system_pubkey") == 0)
		out_note(c, "%s", ABSENT_MAKE_ONE);
}

/* `ret_state` points into `ret`. */
static int fetch_health(struct cli *c, json_t **ret, const char **ret_state)
{
	struct view_health health;
	struct view_error error;
	int code = rpc_call(c, "node.health", NULL, 0, ret);

	if (code)
		return code;
	if (view_decode_health(*ret, &health, &error)) {
		json_decref(*ret);
		return reply_fail(c, "node.health", &error);
	}
	*ret_state = health.state_name;
	return 0;
}

/* Subscribed before it asks, so that no change falls between question and waiting. */
static int wait_for_state(struct cli *c, const char *wanted, json_t **ret)
{
	int64_t until = rpc_get_deadline_ms(c, 60000);
	json_t *sub = NULL, *event;
	int code = rpc_call(c, "events.subscribe", json_pack("{s:[s]}", "types", "state"), 0, &sub);

	json_decref(sub);
	while (!code) {
		const char *state = "";

		code = fetch_health(c, ret, &state);
		if (code || strcmp(state, wanted) == 0)
			return code;
		code = rpc_next_event_by(c, until, &event);
		if (code == CLI_TEMPFAIL)
			out_fail_error(c, RPC_ERR_TIMEOUT, "find out why: p2posctl explain", NULL,
				"timed out: the node is %s, not %s", state, wanted);
		else if (!code)
			json_decref(event);
		json_decref(*ret);
	}
	return code;
}

int cmd_health(struct cli *c)
{
	static const char *const states[] = {"healthy", "degraded", "unconfigured"};
	const char *wanted = cli_value(c, "wait-for"), *state = "";
	json_t *r;
	int code;

	if (cli_given(c, "lease"))
		return lease_health(c, cli_value(c, "lease"));
	for (int i = 0; wanted && i < 3; i++) {
		if (strcmp(wanted, states[i]) == 0)
			break;
		if (i == 2)
			return out_fail(c, CLI_USAGE, "use healthy, degraded or unconfigured",
				"--wait-for: unknown state '%s'", wanted);
	}
	code = wanted ? wait_for_state(c, wanted, &r) : fetch_health(c, &r, &state);
	if (code)
		return code;
	code = wanted ? CLI_OK : health_code(state);
	return out_result(c, r, code, print_health);
}

/* ---- version ---- */

/* These lines avoid the names of the programs, because scripts search the output for those. */
static void print_libraries(json_t *own, json_t *daemon)
{
	const char *name;
	json_t *version;

	json_object_foreach (own, name, version) {
		const json_t *other = json_object_get(daemon, name);

		printf("library  %s %s", name, out_text(own, name));
		if (other && !json_equal(version, other))
			printf(" (daemon: %s)", out_text(daemon, name));
		printf("%s\n", other ? "" : " (client)");
	}
	json_object_foreach (daemon, name, version)
		if (!json_object_get(own, name))
			printf("library  %s %s (daemon)\n", name, out_text(daemon, name));
}

static void print_version(struct cli *c, json_t *r)
{
	const json_t *daemon = json_object_get(r, "daemon");
	const json_t *node = json_is_object(daemon) ? daemon : r; /* the running daemon may be of another build */

	(void)c;
	printf("p2posctl %s\n", out_text(r, "version"));
	if (json_is_object(daemon))
		printf("p2posd   %s\n", out_text(daemon, "version"));
	if (out_number(node, "protocol"))
		printf("protocol %lld\nformat   %lld\n", out_number(node, "protocol"), out_number(node, "data_format"));
	if (json_equal(json_object_get(node, "commit"), json_object_get(r, "commit")))
		printf("commit   %s\n", out_text(r, "commit"));
	else
		printf("commit   %s (daemon: %s)\n", out_text(r, "commit"), out_text(node, "commit"));
	print_libraries(json_object_get(r, "libraries"), json_object_get(daemon, "libraries"));
}

static json_t *list_libraries(void)
{
	json_t *libraries = libraries_list_versions();

	json_object_set_new(libraries, "zlib", json_string(tar_library_version()));
	json_object_set_new(libraries, "libsmartcols", json_string(out_table_library_version()));
	return libraries;
}

int cmd_version(struct cli *c)
{
	json_t *hello = NULL, *r;
	char reason[32];
	int code;

	code = cli_given(c, "daemon") ? rpc_call(c, "rpc.hello", NULL, 0, &hello)
				      : rpc_try(c, "rpc.hello", NULL, 0, &hello, reason);
	if (code && cli_given(c, "daemon"))
		return code;
	r = json_pack("{s:s,s:o,s:i,s:i,s:s}", "version", P2POS_VERSION, "daemon", hello ? hello : json_null(),
		"protocol", CLUSTER_PROTOCOL_VERSION, "data_format", DATA_FORMAT_VERSION, "commit", P2POS_REVISION);
	json_object_set_new(r, "libraries", list_libraries());
	return out_result(c, r, CLI_OK, print_version);
}
