/* SPDX-License-Identifier: Apache-2.0 */
/* events --notify: runs a command for each incident that this node is elected to report (proto/diagnose/election.h).
 *
 * The daemon's timeline is the queue, and live events mainly trigger a read of it. The state file lists the
 * incidents that are done, so a restart of either program neither loses nor repeats one. */
#include <ctype.h>
#include <sodium.h>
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
#include "proto/diagnose/election.h"

#define OPTIONS_HINT    "see the options: p2posctl events --help"
#define AGE_MS_MAX      INT64_C(86400000) /* an older incident is dropped, as is one beyond TIMELINE_EVENTS_MAX */
#define LOSS_MS_MAX     (30 * AGE_MS_MAX) /* the end of an older loss is not reported */
#define COMMAND_MS      60000
#define FAILURES_MIN    2     /* in a row, from which p2posd is told that the hook keeps failing */
#define REPORT_MS       60000 /* it is told again so often */
#define NODES_MS        12000 /* the daemon's own timeout is 8 s */
#define COMPARED_MAX    200   /* events of each node; an older start after a power cut is not found */
#define NAMED_MAX       10    /* in the text of a combined notification; the field `subjects` has all */
#define UNSTORED_MAX    256   /* a further one replaces the oldest */
#define STATE_BYTES_MAX ((size_t)1024 * 1024)

struct notifier {
	struct cli *c;
	const char *path;           /* NULL: the state is not kept */
	char hook[CLAIM_HOOK_SIZE]; /* equal on the nodes that run the same command */
	json_int_t since_ms, claims_since_ms, returns_since_ms;
	json_t *saved; /* the finished incidents in the state file */
	json_t *unstored; /* live events about problems, until the timeline has them; on a full disk it never does */
	struct election *election;
	unsigned failures; /* of the hook, in a row */
	bool has_warned; /* that the claims cannot be published */
	struct top names;
};

static mono_t read_clock(void)
{
	return mono_add_ms(MONO_ZERO, cli_clock_ms());
}

/* ---- the state file ---- */

static int save_state(const struct notifier *n)
{
	json_t *state = json_pack("{s:I, s:I, s:I, s:O}", "since_ms", n->since_ms, "claims_since_ms",
		n->claims_since_ms, "returns_since_ms", n->returns_since_ms, "done", n->saved);
	char *text = json_dumps(state, JSON_COMPACT);
	int err = n->path ? file_replace(n->path, bytes_str(text), 0600) : 0;

	free(text);
	json_decref(state);
	return err ? out_fail(n->c, CLI_CANTCREAT, OPTIONS_HINT, "--state: cannot write %s: %s", n->path, err_text(err))
		   : 0;
}

static void save_progress(struct notifier *n)
{
	json_t *done = election_make_done(n->election);
	bool has_changed = !json_equal(done, n->saved);

	top_replace(&n->saved, done);
	if (has_changed)
		(void)save_state(n); /* a full disk is logged, and must not stop the notifications */
}

static int load_state(struct notifier *n)
{
	struct buf text = BUF_WITH_MAX(STATE_BYTES_MAX);
	int err = n->path ? file_read(n->path, &text, NULL) : P2P_ERR_NOT_FOUND;
	json_t *state = err ? NULL : json_loads(buf_cstr(&text), 0, NULL), *done = NULL;
	bool is_valid = json_unpack(state, "{s:I, s?I, s?I, s:o}", "since_ms", &n->since_ms, "claims_since_ms",
				&n->claims_since_ms, "returns_since_ms", &n->returns_since_ms, "done", &done) == 0 &&
			json_object_update(n->saved, done) == 0;
	bool is_current = json_object_get(state, "returns_since_ms") != NULL;

	json_decref(state);
	buf_deinit(&text);
	if (err == P2P_ERR_NOT_FOUND) {
		n->claims_since_ms = n->returns_since_ms = 0;
		return save_state(n);
	}
	if (!is_valid)
		return out_fail(n->c, CLI_DATAERR, OPTIONS_HINT, "--state: cannot read %s: %s", n->path,
			err ? err_text(err) : "it was not written by --notify");
	if (!is_current)
		(void)save_state(n); /* as in save_progress() */
	return 0;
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

/* Returns the service, lease, job or member that the event is about, as a new value; or NULL. */
static json_t *name_subject(const struct notifier *n, const json_t *e, enum incident_kind kind)
{
	if (incident_names_member(kind))
		return name_node(n, out_text(e, "peer_id"));
	return json_incref(json_object_get(e, "subject"));
}

static void put_further_subjects(const json_t *subjects, struct buf *text)
{
	size_t count = json_array_size(subjects);

	for (size_t i = 1; i < count && i < NAMED_MAX; i++)
		(void)buf_printf(text, "%s%s", i == 1 ? "; the same applies to " : ", ",
			json_string_value(json_array_get(subjects, i)));
	if (count > NAMED_MAX)
		(void)buf_printf(text, " and %zu more", count - NAMED_MAX);
}

/* The fields describe the first of the events. */
static json_t *describe_notice(const struct notifier *n, const json_t *events, enum incident_kind kind)
{
	const json_t *e = json_array_get(events, 0), *outage = json_object_get(e, "outage"), *other;
	const char *node = json_string_value(json_object_get(e, "peer_id"));
	json_t *subjects = json_array(), *facts;
	struct buf text = BUF_INIT;
	size_t i;

	json_array_foreach (events, i, other) {
		json_t *subject = name_subject(n, other, kind);

		if (json_is_string(subject))
			json_array_append(subjects, subject);
		json_decref(subject);
	}
	(void)top_put_event(&n->names, e, &text);
	put_further_subjects(subjects, &text);
	facts = json_pack("{s:s, s:s, s:s, s:s, s:O?, s:o?, s:o?, s:O?, s:O?, s:O?}", "event",
		incident_get_rule(kind)->name, "text", buf_cstr(&text), "time", out_text(e, "at"), "cluster",
		out_text(json_object_get(n->names.status, "cluster"), "id"), "subject", json_array_get(subjects, 0),
		"node", name_node(n, node ? node : get_own_id(n)), "previous",
		name_node(n, json_string_value(json_object_get(e, "previous"))), "cause", json_object_get(e, "cause"),
		"downtime_ms", outage ? json_object_get(outage, "ms") : json_object_get(e, "gap_ms"), "exit_code",
		json_object_get(e, "exit_code"));
	json_object_set_new(facts, "subjects", subjects);
	if (kind == INCIDENT_SERVICE_UP && strcmp(out_text(e, "cause"), "stopped") != 0)
		json_object_set_new(facts, "cause", json_null()); /* a recovery has no cause */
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

/* ---- the steps of the election ---- */

static bool is_same_record(const json_t *a, const json_t *b)
{
	return strcmp(out_text(a, "at"), out_text(b, "at")) == 0 &&
	       strcmp(out_text(a, "reason"), out_text(b, "reason")) == 0;
}

static wall_t read_time(const json_t *event)
{
	wall_t at = WALL_ZERO;

	(void)rfc3339_parse(bytes_str(out_text(event, "at")), &at);
	return at;
}

/* Inserts the event by its time. Returns false if the timeline has it already. */
static bool insert_event(json_t *events, json_t *live)
{
	size_t i = json_array_size(events);

	for (; i > 0 && wall_cmp(read_time(json_array_get(events, i - 1)), read_time(live)) >= 0; i--)
		if (is_same_record(json_array_get(events, i - 1), live))
			return false;
	json_array_insert(events, i, live);
	return true;
}

static json_t *list_voters(const json_t *status)
{
	json_t *voters = json_object(), *member;
	size_t i;

	json_array_foreach (json_object_get(status, "members"), i, member)
		if (json_is_true(json_object_get(member, "voting")))
			json_object_set_new(voters, out_text(member, "peer_id"), json_null());
	return voters;
}

static bool needs_quorum(const json_t *status)
{
	const json_t *problem;
	size_t i;

	json_array_foreach (json_object_get(status, "problems"), i, problem)
		if (strcmp(out_text(problem, "code"), "no_quorum") == 0 &&
			json_is_false(json_object_get(problem, "actionable")))
			return false;
	return strcmp(out_text(json_object_get(status, "node"), "state"), "healthy") != 0;
}

static int read_timeline(struct notifier *n)
{
	json_t *timeline = NULL, *status = NULL, *voters;
	int64_t now_ms = wall_to_ms(cli_now());
	struct incident_source source;
	char since[RFC3339_SIZE];
	int code;

	if (n->since_ms > now_ms) /* the clock was set back */
		n->since_ms = now_ms;
	if (n->since_ms < now_ms - AGE_MS_MAX)
		n->since_ms = now_ms - AGE_MS_MAX;
	(void)rfc3339_text(wall_from_ms(now_ms > LOSS_MS_MAX ? (uint64_t)(now_ms - LOSS_MS_MAX) : 0), since);
	code = rpc_call(n->c, "node.status", NULL, 0, &status);
	top_replace(&n->names.status, status);
	if (code)
		return code;
	code = rpc_call(n->c, "timeline.get",
		json_pack("{s:s, s:i, s:i}", "since", since, "limit", TIMELINE_EVENTS_MAX, "max_routine", 0), 0,
		&timeline);
	if (code)
		return code;
	for (size_t i = json_array_size(n->unstored); i-- > 0;)
		if (!insert_event(json_object_get(timeline, "events"), json_array_get(n->unstored, i)))
			json_array_remove(n->unstored, i);
	voters = list_voters(status);
	source = (struct incident_source){.events = json_object_get(timeline, "events"),
		.self = get_own_id(n),
		.voters = voters,
		.needs_quorum = needs_quorum(status),
		.has_quorum = strcmp(out_text(json_object_get(status, "node"), "state"), "healthy") == 0,
		.since = wall_from_ms((uint64_t)n->since_ms),
		.returns_since = wall_from_ms((uint64_t)n->returns_since_ms),
		.now = wall_from_ms((uint64_t)now_ms)};
	election_update(n->election, &source, read_clock());
	json_decref(voters);
	json_decref(timeline);
	return 0;
}

static void publish_claims(struct notifier *n)
{
	json_t *params = json_pack("{s:s, s:o}", "hook", n->hook, "claims", election_make_claims(n->election));
	json_t *answer = NULL;
	char reason[32];

	if (n->failures >= FAILURES_MIN)
		json_object_set_new(params, "failing", json_true());
	if (rpc_try(n->c, "notify.claim", params, 0, &answer, reason) && !n->has_warned) {
		out_note(n->c, "cannot coordinate with the other members (%s): notifications may be sent twice",
			reason);
		n->has_warned = true;
	}
	json_decref(answer);
}

static void collect_claims(const struct notifier *n)
{
	json_t *answer = NULL;
	char reason[32];

	(void)rpc_try(n->c, "notify.claims", json_pack("{s:s}", "hook", n->hook), NODES_MS, &answer, reason);
	election_take_claims(n->election, json_object_get(answer, "nodes"), read_clock());
	json_decref(answer);
}

static void collect_history(const struct notifier *n)
{
	json_t *answer = NULL;
	char reason[32];

	(void)rpc_try(n->c, "status.nodes", json_pack("{s:i, s:i}", "limit", COMPARED_MAX, "max_routine", 0), NODES_MS,
		&answer, reason);
	election_take_history(n->election, json_object_get(answer, "nodes"), read_clock());
	json_decref(answer);
}

/* The result is published before the state file is written. Until the other members have it, they repeat the
 * notification if this server fails, and a busy disk would extend that time. */
static void send_notice(struct notifier *n)
{
	enum incident_kind kind;
	json_t *events = election_make_notice(n->election, &kind);
	bool is_sent = notify_run_command(n->c, describe_notice(n, events, kind));

	n->failures = is_sent ? 0 : n->failures + 1;
	election_take_result(n->election, is_sent, read_clock());
	publish_claims(n);
	json_decref(events);
}

/* Returns at the deadline of the election, or shortly after an event. */
static int wait_for_work(const struct notifier *n, struct cli *events)
{
	mono_t until = election_deadline(n->election), now;

	if (n->failures >= FAILURES_MIN)
		until = mono_min(until, mono_add_ms(read_clock(), REPORT_MS));
	rpc_close(n->c);
	while (now = read_clock(), mono_before(now, until)) {
		json_t *event;
		int code = rpc_next_event(events, mono_is_never(until) ? -1 : mono_since_ms(until, now), &event);

		if (code)
			return code == CLI_TEMPFAIL ? 0 : code;
		if (strcmp(out_text(event, "type"), "problem") == 0)
			json_array_append(n->unstored, event);
		if (json_array_size(n->unstored) > UNSTORED_MAX)
			json_array_remove(n->unstored, 0);
		json_decref(event);
		until = mono_min(until, mono_add_ms(read_clock(), NOTIFY_GATHER_MS));
	}
	return 0;
}

static int run_step(struct notifier *n, struct cli *events)
{
	int code = read_timeline(n);

	if (code)
		return code;
	publish_claims(n);
	switch (election_next(n->election, read_clock())) {
	case ELECTION_IDLE: code = wait_for_work(n, events); break;
	case ELECTION_SEND: send_notice(n); break;
	case ELECTION_COLLECT_CLAIMS: collect_claims(n); break;
	case ELECTION_COLLECT_HISTORY: collect_history(n); break;
	}
	save_progress(n);
	return code;
}

static int follow_incidents(struct notifier *n)
{
	struct cli events = *n->c; /* a second connection, because a failed call would end the subscription unnoticed */
	json_t *types = json_pack("[s, s, s, s, s, s]", "problem", "state", "member", "service", "lease", "job");
	json_t *r = NULL;
	int code = rpc_call(&events, "events.subscribe", json_pack("{s:o}", "types", types), 0, &r);

	json_decref(r);
	while (!code)
		code = run_step(n, &events);
	rpc_close(&events);
	return code;
}

/* A command can contain a secret, so the other nodes see only its hash. */
static void identify_hook(const char *command, char to[CLAIM_HOOK_SIZE])
{
	unsigned char hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(hash, (const unsigned char *)command, strlen(command));
	(void)sodium_bin2hex(to, CLAIM_HOOK_SIZE, hash, sizeof(hash));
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
	identify_hook(command, n.hook);
	n.claims_since_ms = n.returns_since_ms = n.since_ms;
	n.saved = json_object();
	n.unstored = json_array();
	code = load_state(&n);
	n.election = election_new(n.saved, wall_from_ms((uint64_t)n.claims_since_ms));
	if (!code)
		code = follow_incidents(&n);
	election_free(n.election);
	json_decref(n.saved);
	json_decref(n.unstored);
	top_deinit(&n.names);
	return code;
}
