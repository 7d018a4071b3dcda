/* SPDX-License-Identifier: Apache-2.0 */
/* service list, show, move, stop, start, restart, pause and resume. The others are in cli/supervisor. */
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "cli/cmd.h"
#include "cli/cmd/service/move_target.h"
#include "cli/cmd/service/postgres_copies.h"
#include "cli/cmd/service/service_evidence.h"
#include "cli/cmd/service/service_text.h"
#include "cli/commands.h"
#include "cli/local/service_file.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/authorship.h"
#include "cli/ui/out.h"
#include "cli/ui/overview.h"
#include "cli/ui/wrap.h"
#include "proto/base/jsontext.h"
#include "proto/service/postgres/host.h"
#include "proto/service/report.h"

static const char *get_string(const json_t *object, const char *key)
{
	return json_string_value(json_object_get(object, key));
}

/* One word when the output is piped, so that columns can be counted. */
static const char *describe_state(const struct cli *c, const json_t *service)
{
	const char *state = out_text(service, "state");

	if (!c->tty)
		return state;
	if (strcmp(state, "no_holder") == 0)
		return OVERVIEW_NO_HOLDER;
	if (strcmp(state, "failing") != 0 && json_is_object(json_object_get(service, "outage")))
		return OVERVIEW_DOWN;
	if (strcmp(state, "running") == 0 && json_is_true(json_object_get(service, "without_quorum")))
		return "running without quorum";
	return state;
}

static void note_reason(struct cli *c, const json_t *service)
{
	if (get_string(service, "reason"))
		out_note(c, "%s: %s", out_text(service, "service"), out_text(service, "reason"));
}

/* ---- list and show ---- */

static void print_services(struct cli *c, json_t *r)
{
	static const char *const headings[] = {"SERVICE", "STATE", "HOLDER", "STANDBYS", "PAUSED", "?SINCE", NULL};
	const json_t *services = json_object_get(r, "services"), *s;
	struct out_table *t;
	size_t i;

	if (json_array_size(services) == 0) {
		out_note(c, "the cluster has no services");
		return;
	}
	t = out_table_new(c, headings);
	json_array_foreach(services, i, s) {
		char holder[OUT_WHO_SIZE], standbys[24], since[32];

		(void)snprintf(standbys, sizeof(standbys), "%lld", out_number(s, "standbys"));
		out_table_row(t, (const char *const[]){out_text(s, "service"), describe_state(c, s),
					 service_format_node(c, s, "holder", holder), standbys,
					 json_is_true(json_object_get(s, "paused")) ? "yes" : "no",
					 c->tty ? out_age(get_string(s, "since"), since) : out_text(s, "since")});
	}
	out_table_print(t);
	(void)fflush(stdout);
	json_array_foreach(services, i, s)
		note_reason(c, s);
}

int cmd_service_list(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "service.list", NULL, 0, &r);

	return code ? code : out_result(c, r, CLI_OK, print_services);
}

static void print_candidates(struct cli *c, const json_t *service)
{
	static const char *const headings[] = {"NODE", "STATE", "PRIORITY", "?ADDRESS", "REASON", NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *candidate;
	size_t i;

	json_array_foreach(json_object_get(service, "candidates"), i, candidate) {
		bool is_online = json_is_true(json_object_get(candidate, "online"));
		long long backoff_ms = out_number(candidate, "backoff_ms");
		char node[OUT_WHO_SIZE], priority[24], backoff[48] = "", reason[sizeof(backoff) + REPORT_TEXT_SIZE];

		/* First, because a long reason is cut off at the edge of the terminal. */
		if (backoff_ms > 0)
			(void)snprintf(
				backoff, sizeof(backoff), "%lld s of backoff left; ", (backoff_ms - 1) / 1000 + 1);
		(void)snprintf(
			reason, sizeof(reason), "%s%s", backoff, is_online ? out_text(candidate, "reason") : "-");
		if (get_string(candidate, "lacks") && strcmp(out_text(candidate, "state"), "standby") == 0)
			(void)snprintf(reason, sizeof(reason), "last choice: lacks %s", out_text(candidate, "lacks"));
		(void)snprintf(priority, sizeof(priority), "%lld", out_number(candidate, "priority"));
		out_table_row(t, (const char *const[]){service_format_node(c, candidate, "peer_id", node),
					 is_online ? out_text(candidate, "state") : "offline", priority,
					 json_is_true(json_object_get(candidate, "self")) ? "self" : out_text(candidate,
					"address"),
					 reason});
	}
	putchar('\n');
	out_table_print(t);
}

static void print_definitions(struct cli *c, const json_t *service)
{
	const json_t *candidate;
	size_t i;

	printf("\nThe definition differs between the nodes:\n");
	json_array_foreach(json_object_get(service, "candidates"), i, candidate) {
		char node[OUT_WHO_SIZE];
		struct buf text = BUF_INIT;

		(void)buf_printf(&text, "%s: %s (hash %.8s)", service_format_node(c, candidate, "peer_id", node),
			out_text(candidate, "summary"), out_text(candidate, "definition"));
		wrap_print("- ", buf_cstr(&text));
		buf_deinit(&text);
	}
}

static void print_failovers(struct cli *c, const json_t *failovers)
{
	static const char *const headings[] = {"FAILOVER", "FROM", "TO", "GAP", "REASON", NULL};
	struct out_table *t = out_table_new(c, headings);
	const json_t *f;
	size_t i;

	json_array_foreach(failovers, i, f) {
		char time[32], from[OUT_WHO_SIZE], to[OUT_WHO_SIZE], gap[SERVICE_GAP_SIZE];

		out_table_row(t, (const char *const[]){c->tty ? out_age(get_string(f, "time"), time) : out_text(f,
			"time"),
					 service_format_node(c, f, "from", from), service_format_node(c, f, "to", to),
					service_format_gap(json_object_get(f, "gap_ms"), gap),
					 out_text(f, "reason")});
	}
	putchar('\n');
	out_table_print(t);
}

/* The name is that of the option, so that it can be given to `service set`. */
static void print_setting(const char *key, const json_t *value)
{
	struct buf text = BUF_INIT;
	char lead[32];

	(void)snprintf(lead, sizeof(lead), "  %-15s ", key);
	for (char *at = lead; (at = strchr(at, '_'));)
		*at = '-';
	if (!json_is_string(value))
		(void)jsontext_put(&text, value);
	wrap_print(lead, json_is_string(value) ? json_string_value(value) : buf_cstr(&text));
	buf_deinit(&text);
}

static void print_local_definition(struct cli *c, const json_t *service)
{
	json_t *definition = json_object_get(service, "local_definition");
	bool is_pending = json_is_false(json_object_get(service, "local_definition_applied"));
	const char *key;
	json_t *value, *entry;
	size_t i;

	if (is_pending)
		printf("\nThe file on this server differs from the running definition, and is not applied:\n");
	else if (definition)
		printf("\nDefinition on this server:\n");
	json_object_foreach (definition, key, value) {
		if (!json_is_array(value))
			print_setting(key, value);
		json_array_foreach (value, i, entry) {
			void *resource = json_object_iter(entry);

			print_setting(resource ? json_object_iter_key(resource) : key,
				resource ? json_object_iter_value(resource) : entry);
		}
	}
	if (is_pending)
		service_print_advice("", "apply it: p2posctl service set %s%s%s", c->argv[0],
			cli_given(c, "dir") ? " --dir " : "", cli_given(c, "dir") ? cli_value(c, "dir") : "");
}

static void print_service(struct cli *c, json_t *s)
{
	const char *since = get_string(s, "since");
	char holder[OUT_WHO_SIZE], age[32];

	if (json_is_true(json_object_get(s, "without_quorum")))
		printf("%s: %s without quorum on %s, no fencing token\n", out_text(s, "service"), out_text(s, "state"),
			get_string(s, "holder") ? service_format_node(c, s, "holder", holder) : "another server");
	else if (get_string(s, "holder"))
		printf("%s: %s on %s%s%s, fencing token %lld\n", out_text(s, "service"), out_text(s, "state"),
			service_format_node(c, s, "holder", holder), since ? " since " : "", since ? out_age(since, age) : "",
			out_number(s, "token"));
	else
		printf("%s: %s\n", out_text(s, "service"),
			strcmp(out_text(s, "state"), "stopped") == 0 ? "stopped" : "no holder");
	if (get_string(s, "summary"))
		wrap_print("Resources: ", get_string(s, "summary"));
	if (get_string(s, "reason"))
		wrap_print("! ", get_string(s, "reason"));
	if (json_is_true(json_object_get(s, "paused")) && strcmp(out_text(s, "state"), "running") != 0)
		wrap_print("! ", "paused");
	authorship_print_service(c, s);
	print_candidates(c, s);
	service_print_evidence(c, s);
	postgres_print_copies(c, s);
	if (json_is_true(json_object_get(s, "definitions_differ")))
		print_definitions(c, s);
	if (json_array_size(json_object_get(s, "failovers")) > 0)
		print_failovers(c, json_object_get(s, "failovers"));
	print_local_definition(c, s);
}

static int call_service(struct cli *c, const char *method, int64_t timeout_ms, out_printer *print)
{
	json_t *r;
	int code = rpc_call(c, method,
		json_pack("{s:s, s:s*, s:o*}", "service", c->argv[0], "peer", c->argc > 1 ? c->argv[1] : NULL, "force",
			cli_given(c, "force") ? json_true() : NULL),
		timeout_ms, &r);

	return code ? code : out_result(c, r, CLI_OK, print);
}

/* The hash covers what all servers share, and the reload key most of the rest, such as interfaces. */
static bool is_applied(const struct view_candidate *self, const struct definition *d, const char *path)
{
	char hash[DEFINITION_HASH_SIZE], text[SERVICE_FILE_INSTALLATION_SIZE];
	const char *host = view_find_detail(self, PG_HOST_KEY);

	definition_hash(d, hash);
	if (!view_is_same(self->definition, hash) || self->priority != d->priority)
		return false;
	if ((host || d->replication_address) && !view_is_same(host, d->replication_address))
		return false;
	for (int is_sandboxed = 0; self->reload_key && is_sandboxed <= 1; is_sandboxed++)
		if (definition_find_effect(d, service_file_describe_installation(path, is_sandboxed, text),
			    self->reload_key) == SETTINGS_AT_ONCE)
			return true;
	return !self->reload_key;
}

static void compare_with_supervisor(json_t *service, const struct definition *d, const char *path)
{
	struct view_service view = {0};
	struct view_error error;

	if (view_decode_service(service, &view, &error) == 0 && view.self && view.self->state != REPORT_STOPPED)
		json_object_set_new(service, "local_definition_applied", json_boolean(is_applied(view.self, d, path)));
	view_service_deinit(&view);
}

/* The files of the system do not belong to a node with a socket of its own. */
static void add_local_definition(struct cli *c, json_t *service)
{
	char path[PATH_MAX], error[SERVICE_FILE_ERROR_SIZE];
	const char *dir = cli_value(c, "dir");
	struct definition d = {0};
	enum cli_exit code;

	if (c->host)
		return;
	if (!dir && strcmp(rpc_socket_path(c), CLI_SOCKET_DEFAULT) != 0)
		return;
	(void)snprintf(path, sizeof(path), "%s/%s.json", dir ? dir : CLI_SERVICES_DEFAULT, c->argv[0]);
	code = service_file_read(path, &d, error);
	if (!code) {
		json_object_set(service, "local_definition", d.json);
		compare_with_supervisor(service, &d, path);
	} else if (code == CLI_CONFIG) {
		out_note(c, "warning: %s", error);
	}
	definition_deinit(&d);
}

int cmd_service_show(struct cli *c)
{
	json_t *r;
	int code = rpc_call(c, "service.get", json_pack("{s:s}", "service", c->argv[0]), 0, &r);

	if (code)
		return code;
	add_local_definition(c, r);
	return out_result(c, r, CLI_OK, print_service);
}

/* ---- move, pause and resume ---- */

static void print_move(struct cli *c, json_t *r)
{
	const json_t *s = json_object_get(r, "service"), *last = json_array_get(json_object_get(s, "failovers"), 0);
	bool has_changed = json_is_true(json_object_get(r, "changed"));
	char holder[OUT_WHO_SIZE], gap[SERVICE_GAP_SIZE];

	printf("%s: %s running on %s", c->argv[0], has_changed ? "now" : "already",
		service_format_node(c, s, "holder", holder));
	if (has_changed && out_number(last, "token") == out_number(s, "token") &&
		json_is_integer(json_object_get(last, "gap_ms")))
		printf(", after a gap of %s", service_format_gap(json_object_get(last, "gap_ms"), gap));
	putchar('\n');
	(void)fflush(stdout);
	out_warnings(c, r);
}

int cmd_service_move(struct cli *c)
{
	const int64_t until_ms = cli_clock_ms() + (c->timeout_ms ? c->timeout_ms : MOVE_MS);
	json_t *result;
	int code;

	postgres_warn_of_move(c, c->argv[0]);
	if (cli_given(c, "dry-run"))
		return preview_show(c, "move");
	code = move_when_ready(c, c->argv[0], c->argc > 1 ? c->argv[1] : NULL, until_ms, &result);
	return code ? code : out_result(c, result, CLI_OK, print_move);
}

static void print_pause(struct cli *c, json_t *r)
{
	bool has_changed = json_is_true(json_object_get(r, "changed"));

	if (json_is_true(json_object_get(json_object_get(r, "service"), "paused")))
		printf("%s: %spaused; checks and voluntary moves are suspended\n", c->argv[0],
			has_changed ? "" : "already ");
	else
		printf("%s: %s\n", c->argv[0], has_changed ? "resumed" : "not paused");
	if (!has_changed)
		authorship_print_service(c, json_object_get(r, "service"));
}

int cmd_service_pause(struct cli *c)
{
	return call_service(c, "service.pause", 0, print_pause);
}

int cmd_service_resume(struct cli *c)
{
	return call_service(c, "service.resume", 0, print_pause);
}

static void print_clear(struct cli *c, json_t *r)
{
	if (json_is_true(json_object_get(r, "changed")))
		printf("%s: the failures on this server are cleared\n", c->argv[0]);
	else
		printf("%s: no failed start or probe is recorded on this server\n", c->argv[0]);
}

int cmd_service_clear(struct cli *c)
{
	return call_service(c, "service.clear", 0, print_clear);
}

/* ---- stop, start and restart ---- */

static void print_order(struct cli *c, json_t *r)
{
	const json_t *s = json_object_get(r, "service");
	bool has_changed = json_is_true(json_object_get(r, "changed"));
	const char *done = out_number(s, "restart_token") ? "restarted" : "started";
	char holder[OUT_WHO_SIZE];

	if (json_is_true(json_object_get(s, "stopped"))) {
		printf("%s: %sstopped on all servers until you start it\n", c->argv[0], has_changed ? "" : "already ");
		if (!has_changed)
			authorship_print_service(c, s);
		(void)fflush(stdout);
		out_warnings(c, r);
	} else {
		printf("%s: %s on %s\n", c->argv[0], has_changed ? done : "already running",
			get_string(s, "holder") ? service_format_node(c, s, "holder", holder) : "another server");
	}
}

int cmd_service_order(struct cli *c)
{
	json_t *service = NULL;
	char error[32];
	int code;

	if (cli_given(c, "dry-run")) /* only `service stop` has it */
		return preview_show(c, "stop");
	if (strcmp(c->command->method, "service.restart") == 0)
		postgres_await_checks(c, c->argv[0]);
	code = call_service(c, c->command->method, MOVE_MS, print_order);
	if (code == CLI_TEMPFAIL &&
		rpc_try(c, "service.get", json_pack("{s:s}", "service", c->argv[0]), 0, &service, error) == 0)
		note_reason(c, service);
	json_decref(service);
	return code;
}
