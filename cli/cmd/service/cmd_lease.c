/* SPDX-License-Identifier: Apache-2.0 */
/* lease list, show, value, release and transfer. `lease run` is in lease_run.c. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/escape.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/lease/value_wire.h"
#include "proto/view/lease.h"
#include "proto/view/peer.h"

#define MOVE_MS      30000 /* default of --timeout for release and transfer */
#define SUCCESSOR_MS 3000  /* after a release, a waiting node gets this long to show up as the holder */
#define POLL_MS      50

struct lease {
	json_t *reply; /* owned; `view` points into it */
	struct view_lease view;
};

/* Replaces the content of `l`. */
static int get_lease(struct cli *c, const char *name, struct lease *l)
{
	struct view_error error;
	int code;

	json_decref(l->reply);
	*l = (struct lease){0};
	code = rpc_call(c, "lease.get", json_pack("{s:s}", "lease", name), 0, &l->reply);
	if (code || view_decode_lease(l->reply, &l->view, &error) == 0)
		return code;
	json_decref(l->reply);
	l->reply = NULL;
	return reply_fail(c, "lease.get", &error);
}

/* ---- list and show ---- */

static bool has_holder(const json_t *l)
{
	return json_is_string(json_object_get(l, "holder"));
}

static size_t count_waiting(const json_t *l)
{
	return json_array_size(json_object_get(l, "waiting"));
}

static const char *format_time_left(const json_t *l, char *to, size_t size)
{
	long long ms = out_number(l, "left_ms");

	if (ms <= 0)
		return "-";
	(void)snprintf(to, size, "%lld s", (ms + 999) / 1000);
	return to;
}

/* On standard error, because scripts read the table. */
static void print_lease_problems(struct cli *c, const json_t *status)
{
	const json_t *problem = json_object_get(status, "problem"), *v;
	char voters[OVERVIEW_VOTERS_SIZE];
	size_t i;

	(void)fflush(stdout);
	if (json_is_true(json_object_get(status, "used")) &&
		(json_is_object(problem) || strcmp(out_text(status, "phase"), "agreed") != 0))
		out_note(c, "%s", overview_describe_voters(status, voters));
	json_array_foreach(json_object_get(status, "without_holder"), i, v)
		out_note(c, "lease '%s' has no known holder: %s", out_text(v, "lease"), out_text(v, "reason"));
	if (json_is_object(problem))
		out_note(c, "leases are unavailable on this node: %s", out_text(problem, "reason"));
	if (json_is_string(json_object_get(problem, "fix")))
		out_note(c, "fix: %s", out_text(problem, "fix"));
}

static void print_lease_table(struct cli *c, const json_t *r)
{
	static const char *const headings[] = {"LEASE", "HOLDER", "FOR|LEFT", "TOKEN", "WAITING|STANDBYS", OUT_LAST, NULL};
	const json_t *all = json_object_get(r, "leases");
	struct out_table *t;
	json_t *l;
	size_t i;

	if (json_array_size(all) == 0) {
		out_note(c, "no lease has a holder or a waiting node");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(all, i, l) {
		const char *holder = out_text(l, "holder");
		char first[OUT_WHO_SIZE], last[OUT_WHO_SIZE], left[24], token[24], waiting[24];
		const char *cells[] = {out_text(l, "lease"),
			strcmp(holder, "-") ? out_first(c, l, "holder", first) : c->tty ? "NO HOLDER" : "-",
			format_time_left(l, left, sizeof(left)), token, waiting, out_last(c, l, "holder", last)};

		(void)snprintf(token, sizeof(token), "%lld", out_number(l, "token"));
		(void)snprintf(waiting, sizeof(waiting), "%zu", json_array_size(json_object_get(l, "waiting")));
		out_table_row(t, cells);
	}
	out_table_print(t);
}

static void print_leases(struct cli *c, json_t *r)
{
	print_lease_table(c, r);
	print_lease_problems(c, json_object_get(r, "lease_status"));
}

int cmd_lease_list(struct cli *c)
{
	return reply_print(c, "lease.list", NULL, print_leases);
}

static void print_lease(struct cli *c, json_t *l)
{
	const char *since = json_string_value(json_object_get(l, "since"));
	const char *reason = json_string_value(json_object_get(l, "reason"));
	const char *supervision = json_string_value(json_object_get(l, "supervision"));
	const char *name = out_text(l, "lease"), *here = out_text(l, "here");
	char peer[OUT_WHO_SIZE], left[24], age[32];

	if (has_holder(l))
		printf("%s: held by %s%s%s, fencing token %lld\n", name, out_who(c, l, "holder", peer),
			since ? " since " : "", since ? out_age(since, age) : "", out_number(l, "token"));
	else if (json_is_string(json_object_get(l, "last_holder")))
		printf("%s: no holder; %s last renewed it %s\n", name, out_who(c, l, "last_holder", peer),
			out_age(out_text(l, "vacant_since"), age));
	else if (count_waiting(l) == 0 && strcmp(here, "none") == 0)
		printf("%s: unknown lease (no holder and no waiting node)\n", name);
	else
		printf("%s: no holder is known to this node\n", name);
	if (strcmp(here, "ending") == 0)
		printf("this node lost the lease and is stopping the command\n");
	else if (has_holder(l) && out_number(l, "left_ms") > 0)
		printf("expires in %s unless renewed\n", format_time_left(l, left, sizeof(left)));
	if (strcmp(here, "waiting") == 0)
		printf("this node is waiting%s%s\n", reason ? ": " : "", reason ? reason : "");
	if (supervision)
		printf("supervision on this node: %s\n", supervision);
	for (size_t i = 0; i < count_waiting(l); i++)
		printf("waiting: %s\n", out_who_at(c, l, "waiting", i, peer));
}

int cmd_lease_show(struct cli *c)
{
	struct lease l = {0};
	int code = get_lease(c, c->argv[0], &l);
	const bool is_failed = cli_given(c, "check") && !l.view.holder_id;

	return code ? code : out_result(c, l.reply, is_failed ? CLI_FAILED : CLI_OK, print_lease);
}

/* For `health --lease`: succeeds if this node holds the lease. */
int lease_health(struct cli *c, const char *lease)
{
	struct lease l = {0};
	int code = get_lease(c, lease, &l);

	return code ? code : out_result(c, l.reply, l.view.here == LEASES_HELD ? CLI_OK : CLI_FAILED, print_lease);
}

/* ---- value ---- */

/* A script gets the text unchanged; a terminal gets it escaped. */
static void print_value(struct cli *c, json_t *r)
{
	const char *value = json_string_value(json_object_get(r, "value"));
	struct buf text = BUF_INIT;

	if (!value) {
		out_note(c, "lease '%s' has no stored value", c->argv[0]);
		return;
	}
	if (c->tty)
		escape_text(&text, bytes_str(value), true);
	printf("%s\n", c->tty ? buf_cstr(&text) : value);
	buf_deinit(&text);
}

/* A command under a lease must not write under the token of a later client on the same node. */
static json_t *inherited_token(const char *lease)
{
	const char *name = getenv("P2POS_LEASE_NAME"), *token = getenv("P2POS_LEASE_TOKEN");

	return name && token && strcmp(name, lease) == 0 ? json_integer(number_first(token)) : NULL;
}

int cmd_lease_value(struct cli *c)
{
	const char *text = cli_value(c, "set"), *hint = "see the options: p2posctl lease value --help";
	json_t *params, *r;
	int code;

	if (!text && !cli_given(c, "delete")) {
		code = rpc_call(c, "lease.value", json_pack("{s:s}", "lease", c->argv[0]), 0, &r);
		return code ? code : out_result(c, r, CLI_OK, print_value);
	}
	if (text && cli_given(c, "delete"))
		return out_fail(c, CLI_USAGE, hint, "--set and --delete cannot be combined");
	if (text && (strlen(text) > LEASE_VALUE_BYTES_MAX || !text_is_utf8(bytes_str(text))))
		return out_fail(c, CLI_USAGE, hint, "--set needs UTF-8 text of at most %d bytes", LEASE_VALUE_BYTES_MAX);
	params = json_pack("{s:s, s:s*, s:o*}", "lease", c->argv[0], "value", text, "token", inherited_token(c->argv[0]));
	code = rpc_call(c, "lease.store", params, 0, &r);
	return code ? code : out_result(c, r, CLI_OK, NULL);
}

/* ---- release and transfer ---- */

struct move {
	struct lease before, now;
	json_t *result; /* of lease.move */
	bool is_transfer;
};

/* The former holder's node may acquire the lease again, with a new token. */
static bool is_released(const struct move *m)
{
	const struct view_lease *before = &m->before.view, *now = &m->now.view;

	if (!view_is_same(now->holder_id, before->holder_id))
		return true;
	return now->token != before->token && now->left_ms > 0;
}

static int wait_for_move(struct cli *c, struct move *m, int64_t timeout_ms)
{
	int64_t began = cli_clock_ms(), held_at = began;

	for (;;) {
		int code = get_lease(c, c->argv[0], &m->now);

		if (code || cli_clock_ms() - began >= timeout_ms)
			return code;
		if (!is_released(m))
			held_at = cli_clock_ms();
		else if (m->now.view.holder_id)
			return 0;
		else if (!m->is_transfer && m->before.view.waiting_count + m->now.view.waiting_count == 0)
			return 0;
		else if (!m->is_transfer && cli_clock_ms() - held_at >= SUCCESSOR_MS)
			return 0;
		cli_pause_ms(POLL_MS);
	}
}

static void print_move(struct cli *c, json_t *r)
{
	char peer[OUT_WHO_SIZE];

	if (!json_is_true(json_object_get(r, "released")))
		printf("%s: asked the holder to release it\n", c->argv[0]);
	else if (has_holder(r))
		printf("%s: released, now held by %s\n", c->argv[0], out_who(c, r, "holder", peer));
	else
		printf("%s: released, no new holder\n", c->argv[0]);
	out_warnings(c, r);
}

static int report_move(struct cli *c, const struct move *m, bool has_waited)
{
	const char *hint = "list the leases: p2posctl lease list", *name = c->argv[0];
	const char *target = view_read_peer(m->result).id;
	char peer[OUT_WHO_SIZE];
	const char *key;
	json_t *value;

	if (has_waited && !is_released(m))
		return out_fail_error(c, RPC_ERR_TIMEOUT, hint, NULL,
			"timed out: %s still holds lease '%s', because its command has not stopped",
			out_who(c, m->now.reply, "holder", peer), name);
	if (has_waited && m->is_transfer && !m->now.view.holder_id)
		return out_fail_error(c, RPC_ERR_TIMEOUT, hint, NULL,
			"timed out: lease '%s' was released, but %s has not acquired it", name, c->argv[1]);
	if (has_waited && target[0] && !view_is_same(target, m->now.view.holder_id))
		return out_fail(c, CLI_FAILED, hint, "lease '%s' was released, but %s acquired it instead of %s", name,
			out_who(c, m->now.reply, "holder", peer), c->argv[1]);
	json_object_set_new(m->result, "released", json_boolean(is_released(m)));
	json_object_foreach(m->now.reply, key, value)
		if (strncmp(key, "holder", strlen("holder")) == 0) /* the id and its name */
			json_object_set(m->result, key, value);
	return out_result(c, json_incref(m->result), CLI_OK, print_move);
}

static void print_dismissal(struct cli *c, json_t *r)
{
	(void)r;
	printf("%s: had no holder, and is no longer listed\n", c->argv[0]);
}

static int dismiss_lease(struct cli *c)
{
	return reply_print(c, "lease.dismiss", json_pack("{s:s}", "lease", c->argv[0]), print_dismissal);
}

int cmd_lease_release(struct cli *c)
{
	struct move m = {.is_transfer = c->argc > 1};
	int64_t timeout_ms = c->has_timeout ? c->timeout_ms : MOVE_MS;
	int code = get_lease(c, c->argv[0], &m.before);

	if (!code && !m.is_transfer && m.before.view.last_holder_id && m.before.view.waiting_count == 0) {
		json_decref(m.before.reply);
		return dismiss_lease(c);
	}
	if (!code)
		code = rpc_call(c, "lease.move",
			json_pack("{s:s, s:s*}", "lease", c->argv[0], "peer", m.is_transfer ? c->argv[1] : NULL), 0,
			&m.result);
	if (!code)
		code = wait_for_move(c, &m, timeout_ms);
	if (!code)
		code = report_move(c, &m, timeout_ms > 0);
	json_decref(m.before.reply);
	json_decref(m.now.reply);
	json_decref(m.result);
	return code;
}
