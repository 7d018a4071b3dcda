/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/ocf/ocf.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/process/child.h"
#include "cli/supervisor/resource/resource.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define ROOT_DEFAULT  "/usr/lib/ocf"
#define REASON_PREFIX "ocf-exit-reason:"
#define LETTERS       "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"
#define LEVEL_KEY     "OCF_CHECK_LEVEL="
#define FIXED_ENV_MAX 16
#define STOP_AGAIN_NS NS_PER_SEC

enum ocf_code {
	OCF_SUCCESS = 0,
	OCF_ERR_UNIMPLEMENTED = 3,
	OCF_ERR_PERM = 4,
	OCF_ERR_INSTALLED = 5,
	OCF_NOT_RUNNING = 7,
	OCF_DEGRADED = 190,
};

enum action { ACTION_NONE, ACTION_START, ACTION_MONITOR, ACTION_STOP, ACTION_VALIDATE, ACTION_PROBE };
static const char *const action_names[] = {"", "start", "monitor", "stop", "validate-all", "monitor"};

struct ocf {
	struct resource r;
	const struct resource_context *context;
	char *agent; /* the path */
	char *env[OCF_PARAMETERS_MAX + FIXED_ENV_MAX];
	size_t env_count, parameter_count; /* the parameters come first */
	int64_t monitor_interval_ms, monitor_timeout_ms, stop_timeout_ms;
	char check_level[32]; /* the variable for `monitor`; may be empty */
	bool validates_at_start;
	bool may_be_active; /* since the claim or a `start`, no stop has been confirmed */
	uint64_t token;     /* 0 until this supervisor starts it */

	struct child child;
	enum action action;
	int64_t due_at; /* of the next monitor or stop, or until which an aborted action must have ended */
};

/* ---- actions ---- */

static void run_action(struct ocf *o, enum action action, int64_t timeout_ms)
{
	char timeout[64], interval[64], token[64], level[64];
	char **more = o->env + o->env_count;

	(void)snprintf(timeout, sizeof(timeout), "OCF_RESKEY_CRM_meta_timeout=%" PRId64, timeout_ms);
	(void)snprintf(interval, sizeof(interval), "OCF_RESKEY_CRM_meta_interval=%" PRId64,
		action == ACTION_MONITOR ? o->monitor_interval_ms : 0);
	(void)snprintf(token, sizeof(token), "P2POS_LEASE_TOKEN=%" PRIu64, o->token);
	(void)snprintf(level, sizeof(level), "OCF_RESKEY_%s", o->check_level);
	*more++ = timeout;
	*more++ = interval;
	if (o->token)
		*more++ = token;
	if (action == ACTION_MONITOR && o->check_level[0]) { /* agents read either name */
		*more++ = o->check_level;
		*more++ = level;
	}
	*more = NULL;
	o->may_be_active |= action == ACTION_START;
	o->action = action;
	o->due_at = INT64_MAX;
	child_start(&o->child, &(struct child_opts){.argv = (char *[]){o->agent, (char *)action_names[action], NULL},
				       .env = o->env, .timeout_ms = timeout_ms, .may_daemonize = true});
	o->env[o->env_count] = NULL;
}

static void describe_failure(const struct ocf *o, enum action action, char ret[RESOURCE_TEXT_SIZE])
{
	static const char *const meanings[] = {"", "generic error", "invalid arguments", "not implemented",
		"insufficient privileges", "not installed", "not configured", "not running"};
	const struct child_result *r = &o->child.result;
	const char *reason = NULL, *detail = strchr(r->reason, ':');

	if (r->code < 1 || r->code > OCF_NOT_RUNNING) {
		resource_format(ret, "%s %s", action_names[action], r->reason);
		return;
	}
	for (const char *at = r->errors; (at = strstr(at, REASON_PREFIX));)
		reason = at += strlen(REASON_PREFIX);
	resource_format(ret, "%s exited with code %d (%s)%s", action_names[action], r->code, meanings[r->code],
		detail && !reason ? detail : "");
	if (reason)
		child_quote_line(ret, reason, strcspn(reason, "\n"));
}

static bool has_validated(const struct ocf *o)
{
	return o->child.result.code == OCF_SUCCESS || o->child.result.code == OCF_ERR_UNIMPLEMENTED;
}

static void mark_stopped(struct ocf *o)
{
	o->r.state = RESOURCE_STOPPED;
	o->may_be_active = false;
	o->token = 0;
}

static void mark_stuck(struct ocf *o)
{
	o->r.state = RESOURCE_STUCK;
	o->due_at = process_now() + STOP_AGAIN_NS;
}

static void begin_stop(struct ocf *o)
{
	if (o->may_be_active)
		run_action(o, ACTION_STOP, o->stop_timeout_ms);
	else
		mark_stopped(o);
}

/* Only 0 confirms a stop: agents for cloud addresses exit with 7 when the provider's call fails. The stop after the
 * claim is a precaution, and may fail because the agent's files are on a disk that is not mounted. A probe then
 * decides. */
static void finish_stop(struct ocf *o)
{
	if (o->child.result.code == OCF_SUCCESS) {
		mark_stopped(o);
		return;
	}
	describe_failure(o, ACTION_STOP, o->r.reason);
	if (o->token)
		mark_stuck(o);
	else
		run_action(o, ACTION_PROBE, o->monitor_timeout_ms);
}

static void finish_action(struct ocf *o)
{
	enum action action = o->action;
	int code = o->child.result.code;

	o->action = ACTION_NONE;
	o->due_at = INT64_MAX;
	if (action == ACTION_STOP) {
		finish_stop(o);
	} else if (action == ACTION_PROBE && (code == OCF_NOT_RUNNING || code == OCF_ERR_INSTALLED)) {
		mark_stopped(o);
	} else if (action == ACTION_PROBE) {
		mark_stuck(o);
	} else if (o->r.state == RESOURCE_STOPPING || o->r.state == RESOURCE_STUCK) {
		begin_stop(o);
	} else if (action == ACTION_VALIDATE && has_validated(o)) {
		run_action(o, ACTION_START, o->context->start_timeout_ms);
	} else if (code == OCF_SUCCESS || (action == ACTION_MONITOR && code == OCF_DEGRADED)) {
		o->r.state = RESOURCE_RUNNING;
		o->due_at = process_now() + o->monitor_interval_ms * NS_PER_MS;
	} else {
		o->r.state = RESOURCE_FAILED;
		describe_failure(o, action, o->r.reason);
	}
}

static void update_poll(struct ocf *o)
{
	o->r.fd = o->child.fd;
	o->r.wakeup = o->child.wakeup < o->due_at ? o->child.wakeup : o->due_at;
}

static void step(struct resource *r)
{
	struct ocf *o = (struct ocf *)r;

	if (child_step(&o->child))
		finish_action(o);
	if (process_now() >= o->due_at) {
		o->due_at = INT64_MAX;
		if (o->action) {
			r->state = RESOURCE_STUCK;
			resource_format(r->reason, "%s does not end and cannot be killed", action_names[o->action]);
		} else if (r->state == RESOURCE_RUNNING) {
			run_action(o, ACTION_MONITOR, o->monitor_timeout_ms);
		} else {
			run_action(o, ACTION_STOP, o->stop_timeout_ms);
		}
	}
	update_poll(o);
}

static void start(struct resource *r, uint64_t token, struct process_deadlines d)
{
	struct ocf *o = (struct ocf *)r;

	(void)d;
	o->token = token;
	r->state = RESOURCE_STARTING;
	run_action(o, o->validates_at_start ? ACTION_VALIDATE : ACTION_START, o->context->start_timeout_ms);
	update_poll(o);
}

static void set_deadlines(struct resource *r, struct process_deadlines d)
{
	(void)r;
	(void)d;
}

static void stop(struct resource *r)
{
	struct ocf *o = (struct ocf *)r;

	if (r->state == RESOURCE_STOPPING || r->state == RESOURCE_STUCK)
		return;
	r->state = RESOURCE_STOPPING;
	if (o->action) { /* a start that is still running could undo the stop */
		child_abort(&o->child);
		o->due_at = process_now() + PROCESS_STUCK_MS * NS_PER_MS;
	} else {
		begin_stop(o);
	}
	update_poll(o);
}

static bool claim(struct resource *r, struct resource_error *ret)
{
	(void)ret;
	/* The agents keep their state here, and expect the cluster manager or tmpfiles.d to create it. */
	if (!getenv("HA_RSCTMP"))
		(void)mkdir("/run/resource-agents", 0755);
	((struct ocf *)r)->may_be_active = true;
	r->state = RESOURCE_FAILED;
	return true;
}

static void free_ocf(struct resource *r)
{
	struct ocf *o = (struct ocf *)r;

	child_cancel(&o->child);
	for (size_t i = 0; i < o->env_count; i++)
		free(o->env[i]);
	free(o->agent);
	free(o);
}

/* ---- construction ---- */

static void add_env(struct ocf *o, const char *prefix, const char *text)
{
	struct buf entry = BUF_INIT;

	(void)buf_printf(&entry, "%s%s", prefix, text);
	o->env[o->env_count++] = xstrdup(buf_cstr(&entry));
	buf_deinit(&entry);
}

/* Ends the field at `*rest` in place, and moves `*rest` to the next one or to NULL. "\," stands for a comma. */
static char *split_field(char **rest)
{
	char *field = *rest, *from = field, *to = field;

	for (; *from && *from != ','; from++) {
		if (from[0] == '\\' && from[1] == ',')
			from++;
		*to++ = *from;
	}
	*rest = *from ? from + 1 : NULL;
	*to = '\0';
	return field;
}

static bool parse_check_level(struct ocf *o, const char *field, struct resource_error *ret)
{
	const char *value = field + strlen(LEVEL_KEY);
	size_t digits = strspn(value, "0123456789");

	if (digits == 0 || digits > 2 || value[digits]) {
		resource_refuse(ret, CLI_USAGE, "--%s: %s must be a number from 0 to 99", o->r.label, field);
		return false;
	}
	(void)text_copy(o->check_level, sizeof(o->check_level), bytes_str(field));
	return true;
}

static bool parse_parameter(struct ocf *o, const char *field, struct resource_error *ret)
{
	const struct {
		const char *key;
		int64_t *value;
	} timings[] = {{"monitor.interval=", &o->monitor_interval_ms}, {"monitor.timeout=", &o->monitor_timeout_ms},
		{"stop.timeout=", &o->stop_timeout_ms}};
	size_t len = strspn(field, LETTERS);

	for (size_t i = 0; i < sizeof(timings) / sizeof(timings[0]); i++) {
		int64_t *ms = timings[i].value;
		const char *text;

		if (!bytes_starts(bytes_str(field), bytes_str(timings[i].key)))
			continue;
		text = field + strlen(timings[i].key);
		if (cli_duration_ms(text, ms) == 0 && *ms >= 100 && *ms <= 86400000)
			return true;
		resource_refuse(ret, CLI_USAGE,
			"--%s: %s must be a duration from 100ms to 24h, written like 1500ms or 90s", o->r.label, field);
		return false;
	}
	if (bytes_starts(bytes_str(field), bytes_str(LEVEL_KEY)))
		return parse_check_level(o, field, ret);
	if (len == 0 || field[len] != '=') {
		resource_refuse(ret, CLI_USAGE, "--%s: '%s' is not KEY=VALUE (a comma in a value is written as \\,)",
			o->r.label, field);
		return false;
	}
	if (o->parameter_count == OCF_PARAMETERS_MAX) {
		resource_refuse(ret, CLI_USAGE, "--%s has more than %d parameters", o->r.label, OCF_PARAMETERS_MAX);
		return false;
	}
	add_env(o, "OCF_RESKEY_", field);
	o->parameter_count++;
	return true;
}

static bool is_file_name(const char *name)
{
	return name[0] && name[0] != '.' && !name[strspn(name, LETTERS ".-")];
}

/* Agents name their state files after the instance, so it differs between the resources of a service. */
static void add_instance(struct ocf *o, const char *type)
{
	char instance[RESOURCE_TEXT_SIZE];
	struct buf all = BUF_INIT;

	for (size_t i = 0; i < o->parameter_count; i++)
		(void)buf_printf(&all, "%s,", o->env[i]);
	resource_format(instance, "%s-%s-%08" PRIx32, o->context->service, type, resource_hash(buf_cstr(&all)));
	add_env(o, "OCF_RESOURCE_INSTANCE=", instance);
	buf_deinit(&all);
}

static bool parse_argument(struct ocf *o, char *rest, struct resource_error *ret)
{
	const char *root = getenv("OCF_ROOT") ? getenv("OCF_ROOT") : ROOT_DEFAULT;
	char *provider = split_field(&rest), *type = strchr(provider, ':');
	struct buf path = BUF_INIT;

	resource_format(o->r.label, "ocf %s", provider);
	if (type)
		*type++ = '\0';
	if (!type || !is_file_name(provider) || !is_file_name(type)) {
		resource_refuse(ret, CLI_USAGE, "--%s must begin with PROVIDER:AGENT, such as heartbeat:Filesystem",
			o->r.label);
		return false;
	}
	while (rest)
		if (!parse_parameter(o, split_field(&rest), ret))
			return false;
	(void)buf_printf(&path, "%s/resource.d/%s/%s", root, provider, type);
	o->agent = xstrdup(buf_cstr(&path));
	buf_deinit(&path);
	if (access(o->agent, X_OK) != 0) {
		resource_refuse(ret, CLI_NOINPUT, "--%s: no such agent: %s is missing or not executable", o->r.label,
			o->agent);
		return false;
	}
	add_instance(o, type);
	add_env(o, "OCF_ROOT=", root);
	add_env(o, "OCF_RA_VERSION_MAJOR=", "1");
	add_env(o, "OCF_RA_VERSION_MINOR=", "0");
	add_env(o, "OCF_RESOURCE_PROVIDER=", provider);
	add_env(o, "OCF_RESOURCE_TYPE=", type);
	add_env(o, "OCF_EXIT_REASON_PREFIX=", REASON_PREFIX);
	add_env(o, "P2POS_SERVICE=", o->context->service);
	return true;
}

/* Agents ignore parameters that they do not know, so a misspelled one would go unnoticed. */
static bool check_parameter_names(struct ocf *o, struct resource_error *ret)
{
	static char list[] = "\"$0\" meta-data | tr '\\n\\t' '  ' | grep -o '<parameter [^>]*' |"
			     " sed -n 's/.* name *= *.\\([A-Za-z0-9_]*\\).*/\\1/p' | tr '\\n' ' '";
	const struct child_result *r = &o->child.result;

	if (o->parameter_count == 0)
		return true;
	child_start(&o->child, &(struct child_opts){.argv = (char *[]){"/bin/sh", "-c", list, o->agent, NULL},
				       .env = o->env, .timeout_ms = o->context->start_timeout_ms});
	child_wait(&o->child);
	if (r->code != 0 || r->output_len == 0 || r->output_len == CHILD_OUTPUT_SIZE - 1)
		return true; /* the list is missing or incomplete */
	for (size_t i = 0; i < o->parameter_count; i++) {
		const char *key = o->env[i] + strlen("OCF_RESKEY_"), *at = r->output;
		size_t len = strcspn(key, "=");

		while (*at && !(strncmp(at, key, len) == 0 && at[len] == ' '))
			at += strcspn(at, " ") + (strchr(at, ' ') != NULL);
		if (*at || strncmp(key, "CRM_meta_", 9) == 0 || strncmp(key, "trace_", 6) == 0)
			continue;
		resource_refuse(ret, CLI_USAGE, "--%s: the agent has no parameter '%.*s'; it has %.*s", o->r.label,
			(int)len, key, (int)r->output_len - 1, r->output);
		return false;
	}
	return true;
}

static bool validate(struct ocf *o, bool is_first, struct resource_error *ret)
{
	char reason[RESOURCE_TEXT_SIZE];
	int code;

	run_action(o, ACTION_VALIDATE, o->context->start_timeout_ms);
	child_wait(&o->child);
	o->action = ACTION_NONE;
	code = o->child.result.code;
	if (has_validated(o))
		return true;
	describe_failure(o, ACTION_VALIDATE, reason);
	if (!is_first) {
		o->validates_at_start = true;
		resource_format(
			o->r.warning, "%s is validated again once the earlier resources run: %s", o->r.label, reason);
		return true;
	}
	/* Not CLI_CONFIG, after which systemd gives up: the agent may only be missing a device that appears later. */
	resource_refuse(ret, code == OCF_ERR_PERM ? CLI_NOPERM : CLI_UNAVAILABLE, "--%s: %s", o->r.label, reason);
	return false;
}

/* The agent of a resource that runs is busy with `monitor`. */
static enum resource_validity validate_again(struct resource *r, bool follows_work, struct resource_error *ret)
{
	struct ocf *o = (struct ocf *)r;

	if (access(o->agent, X_OK) != 0) {
		resource_refuse(ret, CLI_NOINPUT, "--%s: %s is missing or not executable", r->label, o->agent);
		return RESOURCE_CANNOT_START;
	}
	if (follows_work || o->validates_at_start || r->state != RESOURCE_STOPPED)
		return RESOURCE_VALID;
	o->child = CHILD_INIT; /* it belongs to the parent process */
	return validate(o, true, ret) ? RESOURCE_VALID : RESOURCE_CANNOT_START;
}

struct resource *ocf_new(
	const struct resource_context *context, const char *argument, bool is_first, struct resource_error *ret)
{
	static const struct resource_ops ops = {
		claim, start, set_deadlines, stop, step, .free = free_ocf, .validate = validate_again};
	struct ocf *o = xcalloc(1, sizeof(*o));
	char *copy = xstrdup(argument);
	bool is_valid;

	*o = (struct ocf){.r = {.ops = &ops, .is_ready = true, .fd = -1, .wakeup = INT64_MAX}, .context = context,
		.monitor_interval_ms = 10000, .monitor_timeout_ms = 20000, .stop_timeout_ms = 60000,
		.child = CHILD_INIT, .due_at = INT64_MAX};
	is_valid = parse_argument(o, copy, ret) && check_parameter_names(o, ret) && validate(o, is_first, ret);
	free(copy);
	if (is_valid)
		return &o->r;
	free_ocf(&o->r);
	return NULL;
}
