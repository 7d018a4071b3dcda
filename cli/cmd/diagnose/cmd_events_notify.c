/* SPDX-License-Identifier: Apache-2.0 */
/* events --notify: runs a command once for each incident that this node has to report (proto/diagnose/incident.h).
 *
 * The daemon's timeline is the queue, and live events only trigger a read of it. The state file lists the incidents
 * that are done, so a restart of either program neither loses nor repeats one. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/diagnose/notify.h"
#include "cli/diag/timeline.h"
#include "cli/messages/handler.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/rfc3339.h"
#include "proto/diagnose/incident.h"

#define OPTIONS_HINT    "see the options: p2posctl events --help"
#define AGE_MS_MAX      INT64_C(86400000) /* an older incident is dropped, as is one beyond TIMELINE_EVENTS_MAX */
#define SETTLE_MS       5000              /* for the other nodes to record a shared incident */
#define COMMAND_MS      60000
#define NODES_MS        12000 /* the daemon's own timeout is 8 s */
#define COMPARED_MAX    200   /* events of each node; an older record of the same incident is not found */
#define STATE_BYTES_MAX ((size_t)1024 * 1024)
#define ID_SIZE         160

struct notifier {
	struct cli *c;
	const char *path; /* NULL: the state is not kept */
	json_int_t since_ms;
	json_t *done;    /* {ID: true} */
	json_t *waiting; /* {ID: {"due","delay"}}, on the clock of cli_clock_ms() */
	struct top names;
};

/* ---- the state file ---- */

static int save_state(const struct notifier *n)
{
	json_t *state = json_pack("{s:I, s:O}", "since_ms", n->since_ms, "done", n->done);
	char *text = json_dumps(state, JSON_COMPACT);
	int err = n->path ? file_replace(n->path, bytes_str(text), 0600) : 0;

	free(text);
	json_decref(state);
	return err ? out_fail(n->c, CLI_CANTCREAT, OPTIONS_HINT, "--state: cannot write %s: %s", n->path, err_text(err))
		   : 0;
}

static int load_state(struct notifier *n)
{
	struct buf text = BUF_WITH_MAX(STATE_BYTES_MAX);
	int err = n->path ? file_read(n->path, &text, NULL) : P2P_ERR_NOT_FOUND;
	json_t *state = err ? NULL : json_loads(buf_cstr(&text), 0, NULL), *done = NULL;
	bool is_valid = json_unpack(state, "{s:I, s:o}", "since_ms", &n->since_ms, "done", &done) == 0 &&
			json_object_update(n->done, done) == 0;

	json_decref(state);
	buf_deinit(&text);
	if (err == P2P_ERR_NOT_FOUND)
		return save_state(n);
	return is_valid ? 0
			: out_fail(n->c, CLI_DATAERR, OPTIONS_HINT, "--state: cannot read %s: %s", n->path,
				  err ? err_text(err) : "it was not written by --notify");
}

/* ---- one notification ---- */

static const char *get_own_id(const struct notifier *n)
{
	return out_text(json_object_get(n->names.status, "node"), "peer_id");
}

static json_t *name_node(const struct notifier *n, const char *id)
{
	struct buf name = BUF_INIT;
	json_t *value;

	top_put_sentence(&n->names, id, &name);
	value = id ? json_string(buf_cstr(&name)) : NULL;
	buf_deinit(&name);
	return value;
}

static json_t *describe_incident(const struct notifier *n, const json_t *e, enum incident_kind kind)
{
	const json_t *outage = json_object_get(e, "outage");
	const char *node = json_string_value(json_object_get(e, "peer_id"));
	struct buf text = BUF_INIT;
	json_t *facts;

	(void)top_put_event(&n->names, e, &text);
	facts = json_pack("{s:s, s:s, s:s, s:s, s:O?, s:o?, s:o?, s:O?, s:O?, s:O?}", "event", incident_kind_name(kind),
		"text", buf_cstr(&text), "time", out_text(e, "at"), "cluster",
		out_text(json_object_get(n->names.status, "cluster"), "id"), "subject", json_object_get(e, "subject"),
		"node", name_node(n, node ? node : get_own_id(n)), "previous",
		name_node(n, json_string_value(json_object_get(e, "previous"))), "cause", json_object_get(e, "cause"),
		"downtime_ms", outage ? json_object_get(outage, "ms") : json_object_get(e, "gap_ms"), "exit_code",
		json_object_get(e, "exit_code"));
	buf_deinit(&text);
	return facts;
}

static void export_facts(json_t *facts)
{
	const char *key;
	json_t *value;

	json_object_foreach (facts, key, value) {
		char name[48], number[24] = "";

		if (json_is_array(value))
			continue;
		(void)snprintf(name, sizeof(name), "P2POS_NOTIFY_%s", key);
		for (char *at = name; *at; at++)
			*at = (char)toupper((unsigned char)*at);
		if (json_is_integer(value))
			(void)snprintf(number, sizeof(number), "%lld", json_integer_value(value));
		(void)setenv(name, json_is_string(value) ? json_string_value(value) : number, 1);
	}
}

bool notify_run_command(struct cli *c, json_t *take_facts)
{
	struct handler_output output = {.out = BUF_WITH_MAX(1), .errors = BUF_INIT};
	char *json = json_dumps(take_facts, JSON_COMPACT);
	struct buf line = BUF_INIT;
	int code;

	(void)buf_printf(&line, "%s\n", json ? json : "{}");
	export_facts(take_facts);
	code = handler_run(&(struct handler_opts){.command = cli_value(c, "notify"),
				   .input = buf_bytes(&line),
				   .umask = c->caller_umask,
				   .timeout_ms = COMMAND_MS},
		&output);
	if (code)
		out_note(c, "the command exited with code %d and will be retried: %s", code,
			out_text(take_facts, "text"));
	else
		out_note(c, "sent: %s", out_text(take_facts, "text"));
	buf_deinit(&output.out);
	buf_deinit(&output.errors);
	buf_deinit(&line);
	free(json);
	json_decref(take_facts);
	return code == 0;
}

/* Returns false if the incident needs another attempt. */
static bool report_incident(const struct notifier *n, json_t *e, enum incident_kind kind)
{
	enum incident_duty duty = INCIDENT_SEND;
	json_t *answer = NULL;
	char reason[32];

	if (incident_is_shared(kind)) {
		if (rpc_try(n->c, "status.nodes", json_pack("{s:i}", "limit", COMPARED_MAX), NODES_MS, &answer, reason))
			return false;
		duty = incident_elect(e, get_own_id(n), json_object_get(answer, "nodes"));
		json_decref(answer);
	}
	return duty == INCIDENT_SEND ? notify_run_command(n->c, describe_incident(n, e, kind)) : duty == INCIDENT_SKIP;
}

/* ---- the queue ---- */

static json_t *make_attempt(int64_t in_ms, int64_t next_delay_ms)
{
	return json_pack("{s:I, s:I}", "due", (json_int_t)cli_clock_ms() + in_ms, "delay",
		(json_int_t)(next_delay_ms < NOTIFY_RETRY_MS_MAX ? next_delay_ms : NOTIFY_RETRY_MS_MAX));
}

static void advance_incident(struct notifier *n, const char *id, json_t *e, enum incident_kind kind)
{
	const json_t *attempt;

	if (!json_object_get(n->waiting, id))
		json_object_set_new(
			n->waiting, id, make_attempt(incident_is_shared(kind) ? SETTLE_MS : 0, NOTIFY_RETRY_MS));
	attempt = json_object_get(n->waiting, id);
	if (cli_clock_ms() < out_number(attempt, "due"))
		return;
	if (!report_incident(n, e, kind)) {
		json_object_set_new(
			n->waiting, id, make_attempt(out_number(attempt, "delay"), 2 * out_number(attempt, "delay")));
		return;
	}
	json_object_del(n->waiting, id);
	json_object_set_new(n->done, id, json_true());
	(void)save_state(n); /* a full disk is logged, and must not stop the notifications */
}

static void forget_unlisted(json_t *table, const json_t *listed)
{
	const char *id;
	json_t *value;
	void *next;

	json_object_foreach_safe(table, next, id, value) if (!json_object_get(listed, id)) json_object_del(table, id);
}

static int read_incidents(struct notifier *n)
{
	json_t *timeline = NULL, *status = NULL, *listed, *e;
	int64_t now_ms = wall_to_ms(cli_now());
	char since[RFC3339_SIZE], id[ID_SIZE];
	size_t i;
	int code;

	if (n->since_ms > now_ms) /* the clock was set back */
		n->since_ms = now_ms;
	if (n->since_ms < now_ms - AGE_MS_MAX)
		n->since_ms = now_ms - AGE_MS_MAX;
	(void)rfc3339_text(wall_from_ms((uint64_t)n->since_ms), since);
	code = rpc_call(n->c, "node.status", NULL, 0, &status);
	top_replace(&n->names.status, status);
	if (!code)
		code = rpc_call(n->c, "timeline.get",
			json_pack("{s:s, s:i}", "since", since, "limit", TIMELINE_EVENTS_MAX), 0, &timeline);
	if (code)
		return code;
	listed = json_object();
	json_array_foreach (json_object_get(timeline, "events"), i, e) {
		enum incident_kind kind = incident_classify(e, get_own_id(n));

		if (kind == INCIDENT_NONE)
			continue;
		(void)snprintf(id, sizeof(id), "%s %s %s", out_text(e, "at"), incident_kind_name(kind),
			out_text(e, "subject"));
		json_object_set_new(listed, id, json_true());
		if (!json_object_get(n->done, id))
			advance_incident(n, id, e, kind);
	}
	forget_unlisted(n->done, listed);
	forget_unlisted(n->waiting, listed);
	json_decref(listed);
	json_decref(timeline);
	return 0;
}

/* Returns at the next attempt, or shortly after an event. */
static int wait_for_work(const struct notifier *n, struct cli *events)
{
	int64_t until = INT64_MAX, now;
	const char *id;
	json_t *value;

	json_object_foreach (n->waiting, id, value)
		if (out_number(value, "due") < until)
			until = out_number(value, "due");
	while ((now = cli_clock_ms()) < until) {
		int code = rpc_next_event(events, until == INT64_MAX ? -1 : until - now, &value);

		if (code)
			return code == CLI_TEMPFAIL ? 0 : code;
		json_decref(value);
		if (cli_clock_ms() + NOTIFY_GATHER_MS < until)
			until = cli_clock_ms() + NOTIFY_GATHER_MS;
	}
	return 0;
}

static int follow_incidents(struct notifier *n)
{
	struct cli events = *n->c; /* a second connection, because a failed call would end the subscription unnoticed */
	json_t *r = NULL;
	int code = rpc_call(&events, "events.subscribe",
		json_pack("{s:[s, s, s, s]}", "types", "state", "service", "lease", "job"), 0, &r);

	json_decref(r);
	while (!code) {
		code = read_incidents(n);
		rpc_close(n->c);
		if (!code)
			code = wait_for_work(n, &events);
	}
	rpc_close(&events);
	return code;
}

int events_notify(struct cli *c)
{
	struct notifier n = {.c = c, .path = cli_value(c, "state"), .since_ms = wall_to_ms(cli_now())};
	const char *command = cli_value(c, "notify"), *on = cli_value(c, "on");
	int code;

	if (!command || !*command)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--notify and its command are missing");
	if (cli_given(c, "filter") || cli_given(c, "until"))
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--notify cannot be combined with --filter or --until");
	if (on && strcmp(on, "members") == 0)
		return notify_follow_members(c);
	if (on && strcmp(on, "incidents") != 0)
		return out_fail(c, CLI_USAGE, OPTIONS_HINT, "--on: '%s' is neither incidents nor members", on);
	n.done = json_object();
	n.waiting = json_object();
	code = load_state(&n);
	if (!code)
		code = follow_incidents(&n);
	json_decref(n.done);
	json_decref(n.waiting);
	top_deinit(&n.names);
	return code;
}
