/* SPDX-License-Identifier: Apache-2.0 */
/* explain: why the state of the node is what it is; what is known of a peer; what became of a
 * snapshot. */
#include <stdio.h>
#include <string.h>

#include "cli/absent.h"
#include "cli/admin/history.h"
#include "cli/cmd.h"
#include "cli/rpc.h"
#include "cli/ui/hint.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "cli/ui/risks.h"

#define HASH_SHOWN 12 /* digits of a hash in a sentence */

static void print_absence(struct cli *c, const json_t *m)
{
	char peer[OUT_WHO_SIZE], age[32];

	if (json_is_string(json_object_get(m, "drained_at"))) {
		printf("  %s  drained by an operator since %s\n", out_who(c, m, "peer_id", peer),
			out_text(m, "drained_at"));
		return;
	}
	printf("  %s  %s", out_who(c, m, "peer_id", peer), out_text(m, "why"));
	if (json_is_string(json_object_get(m, "since")))
		printf(", went offline %s", out_age(out_text(m, "since"), age));
	printf("\n    last evidence  %s", out_text(m, "evidence"));
	if (json_is_string(json_object_get(m, "last_seen_at")))
		printf(", %s", out_age(out_text(m, "last_seen_at"), age));
	putchar('\n');
	if (json_is_string(json_object_get(m, "dial_error")))
		printf("    last dial      %s, %s\n", out_text(m, "dial_error"), out_age(out_text(m, "dial_at"), age));
	if (json_is_integer(json_object_get(m, "next_dial_in_s")))
		printf("    next dial      in %lld s\n", out_number(m, "next_dial_in_s"));
	else if (json_is_integer(json_object_get(m, "addresses")) && out_number(m, "addresses") == 0)
		printf("    next dial      no known address\n");
}

static void print_lines(const char *heading, const char *indent, const json_t *lines)
{
	const json_t *line;
	size_t i;

	json_array_foreach(lines, i, line)
		hint_printf("%s%s%s\n", i ? "" : heading, indent, json_string_value(line));
}

/* Scripts find the cause in the first line, and the node's state at the start of a line. */
static void print_verdict(struct cli *c, const json_t *r, const json_t *verdict)
{
	const char *cause = json_string_value(json_object_get(r, "diagnosis"));
	const char *counts = json_string_value(json_object_get(r, "counts"));

	printf("verdict %s: %s%s%s\n", out_text(verdict, "level"), out_text(verdict, "text"), cause ? "; " : "",
		cause ? cause : "");
	printf("%s: %s\n", out_state(c, out_text(r, "state")), counts ? counts : out_text(r, "cause"));
}

static void print_explain(struct cli *c, json_t *r)
{
	const json_t *peer = json_object_get(r, "peer"), *missing = json_object_get(r, "missing"), *m;
	struct top t = {.explain = r};
	json_t *forecast, *sections;
	char age[32], reason[32];
	size_t i;

	if (json_is_object(peer)) {
		print_lines("", "", json_object_get(peer, "lines"));
		return;
	}
	(void)rpc_try(c, "node.status", NULL, 0, &t.status, reason);
	if (json_object_get(t.status, "verdict"))
		print_verdict(c, r, json_object_get(t.status, "verdict"));
	else /* the daemon has stopped meanwhile */
		puts(out_text(r, "reason"));
	printf("  since   %s (%s)\n", out_text(r, "since"), out_age(out_text(r, "since"), age));
	printf("  rule    %s\n", out_text(r, "rule"));
	forecast = risks_describe_forecast(t.status);
	print_lines("\nforecast:\n", "  ", forecast);
	json_decref(forecast);
	sections = risks_list_sections(&t);
	print_lines("\nservices:\n", "  ", json_object_get(r, "service_problems"));
	print_lines("\nproblems:\n", "  ", json_object_get(sections, "problems"));
	print_lines("\nnotes:\n", "  ", json_object_get(sections, "notes"));
	if (json_array_size(missing))
		printf("\noffline members:\n");
	json_array_foreach(missing, i, m)
		print_absence(c, m);
	print_lines("\nsuggested fixes:\n", "  ", json_object_get(sections, "remedies"));
	json_decref(sections);
	json_decref(t.status);
}

/* ---- a snapshot ---- */

static void print_snapshot(struct cli *c, json_t *r)
{
	const json_t *s = json_object_get(r, "snapshot"), *by = json_object_get(r, "replaced_by");
	long long place = out_number(r, "place");
	char age[32];

	(void)c;
	printf("%.*s ", HASH_SHOWN, out_text(s, "hash"));
	if (json_is_object(by))
		printf("was replaced %s by %.*s, issued at %s\n", out_age(out_text(by, "accepted_at"), age), HASH_SHOWN,
			out_text(by, "hash"), out_text(by, "issued_at"));
	else
		printf("is the current snapshot, accepted %s\n", out_age(out_text(s, "accepted_at"), age));
	printf("  issued   %s by %s\n", out_text(s, "issued_at"), out_text(s, "issuer_peer_id"));
	printf("  accepted %s, source %s\n", out_text(s, "accepted_at"), out_text(s, "source"));
	printf("  members  %lld\n", out_number(s, "members"));
	printf("  rule     the valid snapshot with the latest issue time wins; on a tie, the lower hash wins\n");
	if (json_is_true(json_object_get(r, "has_earlier")))
		hint_printf("show its changes:   p2posctl member diff %lld %lld\n", place + 1, place);
	if (json_is_object(by))
		hint_printf("restore it:         p2posctl member rollback %.12s --admin-key @admin.key\n",
			out_text(s, "hash"));
}

static int explain_snapshot(struct cli *c, const char *which)
{
	json_t *list, *r;
	size_t at;
	int code = history_find(c, which, &list, &at);

	if (code)
		return code;
	r = json_pack("{s:O,s:I,s:O?,s:b}", "snapshot", json_array_get(list, at), "place", (json_int_t)at,
		"replaced_by", at ? json_array_get(list, at - 1) : NULL, "has_earlier", at + 1 < json_array_size(list));
	json_decref(list);
	return out_result(c, r, CLI_OK, print_snapshot);
}

static int refuse_words(struct cli *c)
{
	return out_fail(c, CLI_USAGE, "p2posctl explain snapshot HASH", "explain: unexpected argument '%s'",
		c->argv[1]);
}

static bool knows_argument(struct cli *c, const char *method, const char *param)
{
	json_t *r = NULL;
	char reason[32];
	int code = rpc_try(c, method, json_pack("{s:s}", param, c->argv[0]), 0, &r, reason);

	json_decref(r);
	return code == 0;
}

int cmd_explain(struct cli *c)
{
	bool of_snapshot = c->argc == 2 && strcmp(c->argv[0], "snapshot") == 0;
	json_t *params, *r;
	char reason[32];
	int code;

	if (c->argc == 2 && !of_snapshot)
		return refuse_words(c);
	code = rpc_try(c, "rpc.hello", NULL, 0, &r, reason);
	if (code == CLI_UNAVAILABLE && !c->host)
		return absent_explain(c);
	if (code == CLI_TEMPFAIL && strcmp(reason, "not_ready") != 0 && strcmp(reason, "busy") != 0)
		return out_fail_error(c, RPC_ERR_TIMEOUT,
			"check whether it is paused (SIGSTOP), swapping or blocked on disk I/O: systemctl status "
			"p2posd; top -b -n 1", NULL,
			"p2posd is stalled: it accepts connections at %s but does not respond",
			c->host ? c->host : rpc_socket_path(c));
	if (!code)
		json_decref(r);
	if (of_snapshot)
		return explain_snapshot(c, c->argv[1]);
	if (c->argc && knows_argument(c, "service.get", "service") && !knows_argument(c, "node.explain", "peer"))
		return cmd_service_show(c);
	params = c->argc ? json_pack("{s:s}", "peer", c->argv[0]) : NULL;
	code = rpc_call(c, "node.explain", params, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, c->tty ? explain_print_terminal : print_explain);
}
