/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/plan.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/local/secret.h"
#include "cli/local/service_file.h"
#include "cli/rpc.h"
#include "cli/supervisor/address/address.h"
#include "cli/supervisor/address/group.h"
#include "cli/supervisor/command/command.h"
#include "cli/supervisor/commands.h"
#include "cli/supervisor/ocf/ocf.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/supervisor/route/route.h"
#include "cli/supervisor/unit/unit.h"
#include "cli/supervisor/watchdog/watchdog.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/quantity.h"

#define OPTIONS_MAX       (CLI_OPTIONS_MAX * CLI_REPEATS_MAX + CLI_ADDRESSES_MAX)
#define INSTALLATION_SIZE (PATH_MAX + 8)

_Static_assert(CLI_ADDRESSES_MAX == DEFINITION_ADDRESSES_MAX, "the command line allows what a service file does");
_Static_assert(POLICY_RESOURCES_MAX > DEFINITION_RESOURCES_MAX, "the policy has room for a watchdog");

const char plan_hint[] = "see the options: p2posctl service add --help";

int plan_fail(struct cli *c, const struct resource_error *e)
{
	const char *fallback = e->code == CLI_NOPERM || e->code == CLI_TEMPFAIL ? NULL : plan_hint;

	return out_fail(c, (int)e->code, e->hint[0] ? e->hint : fallback, "%s", e->message);
}

int plan_check_daemon(struct cli *c)
{
	json_t *result = NULL;
	char reason[32] = "";

	(void)rpc_try(c, "service.list", NULL, 0, &result, reason);
	json_decref(result);
	if (strcmp(reason, "method_not_found") != 0)
		return 0;
	return out_fail(c, CLI_PROTOCOL, NULL, "the running p2posd is too old for services; upgrade and restart it");
}

int plan_find_file(struct cli *c, char **ret_path)
{
	const char *flaw = definition_check_name(c->argv[0]), *dir = cli_value(c, "dir");
	struct buf path = BUF_INIT;

	if (flaw)
		return out_fail(c, CLI_USAGE, plan_hint, "invalid service name: %s", flaw);
	if (dir && !dir[0])
		return out_fail(c, CLI_USAGE, plan_hint, "--dir must not be empty");
	(void)buf_printf(&path, "%s/%s.json", dir ? dir : CLI_SERVICES_DEFAULT, c->argv[0]);
	*ret_path = xstrdup(buf_cstr(&path));
	buf_deinit(&path);
	return 0;
}

/* ---- the definition ---- */

/* Returns the number of options, which are sorted by their position on the command line. */
static size_t collect_options(const struct cli *c, struct definition_option ret[OPTIONS_MAX])
{
	int positions[OPTIONS_MAX];
	size_t count = 0;

	for (const struct cli_option *o = c->command->options; o->name; o++)
		for (int n = 0;
			cli_value_at(c, o->name, n) && strcmp(o->name, "dir") != 0 && strcmp(o->name, "dry-run") != 0;
			n++) {
			int position = cli_position_at(c, o->name, n);
			size_t at = count++;

			for (; at > 0 && positions[at - 1] > position; at--) {
				positions[at] = positions[at - 1];
				ret[at] = ret[at - 1];
			}
			positions[at] = position;
			ret[at] = (struct definition_option){o->name, cli_value_at(c, o->name, n)};
		}
	return count;
}

int plan_read_file(struct cli *c, const char *path, struct definition *ret)
{
	char error[SERVICE_FILE_ERROR_SIZE];
	enum cli_exit code;

	if (access(path, F_OK) != 0 && errno == ENOENT)
		return out_fail(c, CLI_NOINPUT, plan_hint,
			"the service '%s' is not defined on this server: %s does not exist", c->argv[0], path);
	code = service_file_read(path, ret, error);
	return code ? out_fail(c, (int)code, code == CLI_CONFIG ? plan_hint : NULL, "%s", error) : 0;
}

static int read_input(struct cli *c, const char *where, struct definition *ret)
{
	struct buf text = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	struct definition_error error;
	int code = secret_read(c, "the definition", where, SECRET_MARKED, &text);

	if (!code && definition_parse(buf_bytes(&text), ret, &error))
		code = out_fail(c, CLI_DATAERR, plan_hint, "%s: %s", where[0] == '@' ? where + 1 : "standard input",
			error.text);
	buf_deinit(&text);
	return code;
}

static int read_definition(struct plan *p, struct cli *c, enum plan_source source)
{
	struct definition_option options[OPTIONS_MAX];
	struct definition_edit edit = {options, collect_options(c, options), c->argv + 1, (size_t)c->argc - 1};
	struct definition_error error;
	struct definition base = {0};
	int code = 0;

	if (source == PLAN_RUN && edit.count == 0 && c->argc == 1) {
		p->context.is_from_file = true;
		p->context.is_installed = !cli_given(c, "dir");
		return plan_read_file(c, p->path, &p->definition);
	}
	if (source == PLAN_SET) {
		code = plan_read_file(c, p->path, &base);
	} else if (source == PLAN_ADD && c->argc > 1 && (c->argv[1][0] == '@' || strcmp(c->argv[1], "-") == 0)) {
		p->is_imported = true;
		code = read_input(c, c->argv[1], &base);
		edit.command++;
		edit.word_count--;
	}
	if (!code && definition_apply(base.json ? &base : NULL, &edit, &p->definition, &error))
		code = out_fail(c, CLI_USAGE, plan_hint, "%s", error.text);
	definition_deinit(&base);
	return code;
}

/* ---- checks and resources ---- */

static void add_check(struct plan *p, struct check *take_check, enum policy_check_kind kind, const char *label)
{
	size_t k = p->policy.check_count++;

	p->checks[k] = take_check;
	p->check_labels[k] = xstrdup(label);
	p->policy.checks[k].kind = kind;
	p->policy.checks[k].label = p->check_labels[k];
}

const char *plan_find_notice(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->notice[0])
			return p->resources[i]->notice;
	return p->has_pending_timings ? "the term and the stop timings change after the next move" : NULL;
}

/* A resource that is starting, stopping or has failed may still depend on a later deadline. */
bool plan_enforces_deadlines(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++) {
		const struct resource *res = p->resources[i];

		if (res->state != RESOURCE_STOPPED && (res->state != RESOURCE_RUNNING || res->lags_deadlines))
			return false;
	}
	return true;
}

const struct resource *plan_find_target(const struct plan *p, const struct check *check)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->policy.resources[i].kind == POLICY_ADDRESS &&
			check_targets_address(check, address_text(p->resources[i])))
			return p->resources[i];
	return NULL;
}

static bool add_checks(
	struct plan *p, const struct definition_checks *list, enum policy_check_kind kind, struct resource_error *ret)
{
	bool is_precondition = kind == POLICY_READY || kind == POLICY_REQUIRED;
	const char *option = "--check", *noun = "check";

	if (is_precondition) {
		option = kind == POLICY_READY ? "--ready" : "--require";
		noun = kind == POLICY_READY ? "ready check" : "required check";
	}
	for (size_t i = 0; i < list->count; i++) {
		struct check *check = check_new(option, list->at[i], p->context.check_timeout_ms, ret);
		char label[RESOURCE_TEXT_SIZE];
		const char *text;
		int shown;

		if (!check)
			return false;
		/* Every member can read the label, and a command's arguments may contain a password. */
		text = check_text(check);
		shown = (int)strcspn(text, " \t\n?=");
		(void)snprintf(label, sizeof(label), "%s %.*s%s", noun, shown, text, text[shown] ? " ..." : "");
		add_check(p, check, kind, label);
		if (is_precondition && check_is_network(check) && plan_find_target(p, check)) {
			resource_refuse(ret, CLI_USAGE,
				"%s %.100s names the virtual IP, so no standby would be ready after the holder has "
				"failed; use 127.0.0.1",
				option, text);
			return false;
		}
	}
	return true;
}

static bool add_all_checks(struct plan *p, struct resource_error *ret)
{
	const struct definition *d = &p->definition;

	return add_checks(p, &d->ready, POLICY_READY, ret) && add_checks(p, &d->required, POLICY_REQUIRED, ret) &&
	       add_checks(p, &d->checks, definition_has_only_addresses(d) ? POLICY_EVERYWHERE : POLICY_SERVICE, ret);
}

bool plan_has_shell_checks(const struct plan *p)
{
	for (size_t k = 0; k < p->policy.check_count; k++)
		if (!check_is_network(p->checks[k]))
			return true;
	return p->definition.rank != NULL;
}

static struct process_opts describe_process(const struct plan *p, const struct cli *c)
{
	struct process_opts o = {.name = p->name,
		.argv = p->argv,
		.stop_ns = p->definition.stop_timeout_ms * NS_PER_MS,
		.umask = c->caller_umask,
		.ignores_sigpipe = c->caller_ignores_sigpipe};

	(void)sigprocmask(SIG_BLOCK, NULL, &o.signal_mask);
	return o;
}

static struct resource *make_command(struct plan *p, const struct cli *c, struct resource_error *ret)
{
	struct process_opts o = describe_process(p, c);
	struct resource *r = command_new(&o, ret);

	p->cgroup = r ? command_cgroup(r) : NULL;
	return r;
}

static struct resource *make_postgres(struct plan *p, const struct cli *c, const char *dir, struct resource_error *ret)
{
	struct process_opts o = describe_process(p, c);

	p->ranker = postgres_new(&p->context, c, &p->definition, dir, &o, ret);
	p->cgroup = p->ranker ? postgres_cgroup(p->ranker) : NULL;
	return p->ranker;
}

static struct resource *make_resource(
	struct plan *p, const struct cli *c, const struct definition_resource *d, struct resource_error *ret)
{
	switch (d->kind) {
	case DEFINITION_ADDRESS: return address_new(&p->context, d->argument, ret);
	case DEFINITION_ROUTE: return route_new(&p->context, &p->definition, d, ret);
	case DEFINITION_UNIT: return unit_new(&p->context, d->argument, ret);
	case DEFINITION_OCF: return ocf_new(&p->context, d->argument, d == p->definition.resources, ret);
	case DEFINITION_POSTGRES: return make_postgres(p, c, d->argument, ret);
	case DEFINITION_COMMAND:
	case DEFINITION_KINDS: break;
	}
	p->argv = xcalloc(json_array_size(d->words) + 1, sizeof(*p->argv));
	for (size_t i = 0; i < json_array_size(d->words); i++)
		p->argv[i] = (char *)json_string_value(json_array_get(d->words, i));
	return make_command(p, c, ret);
}

static bool add_resource(struct plan *p, struct resource *take_resource, enum policy_resource_kind kind)
{
	size_t i = p->policy.resource_count;

	if (!take_resource)
		return false;
	p->resources[i] = take_resource;
	p->policy.resources[i].kind = kind;
	p->policy.resources[i].label = take_resource->label;
	p->policy.resource_count++;
	return true;
}

static enum policy_resource_kind choose_policy_kind(enum definition_kind kind)
{
	if (kind == DEFINITION_ROUTE)
		return POLICY_ROUTE;
	return kind == DEFINITION_ADDRESS ? POLICY_ADDRESS : POLICY_WORK;
}

static bool add_parts(struct plan *p, const struct cli *c, struct resource_error *ret)
{
	const struct definition *d = &p->definition;

	if (d->watchdog && !add_resource(p, watchdog_new(&p->context, d->watchdog, ret), POLICY_FENCE))
		return false;
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (!add_resource(p, make_resource(p, c, r, ret),
			    choose_policy_kind(r->kind)))
			return false;
	return add_all_checks(p, ret);
}

/* A service from a file starts even while its tiebreaker is down, because the lease does not need that. */
static bool add_tiebreaker(struct plan *p, const struct cli *c, enum plan_source source, struct resource_error *ret)
{
	bool is_new = source == PLAN_SET ? cli_given(c, "tiebreaker") || cli_given(c, "address")
					 : !p->context.is_from_file;

	if (!p->definition.tiebreaker)
		return true;
	p->segment = segment_new(&p->definition, ret);
	return p->segment && (!is_new || segment_check(p->segment, ret));
}

/* A resource may need a longer term than the default. A term that the user chose is never changed. */
static int fit_term(struct plan *p, struct cli *c)
{
	char term[QUANTITY_TEXT_SIZE];

	for (size_t i = 0; i < p->policy.resource_count; i++) {
		const struct resource *r = p->resources[i];

		if (r->min_term_ms > p->context.term_ms && json_object_get(p->definition.json, "term"))
			return out_fail(c, CLI_USAGE, plan_hint, "--term must be at least %s on this server: %s",
				quantity_format_ms(r->min_term_ms, term), r->warning);
		if (r->min_term_ms > p->context.term_ms)
			p->context.term_ms = r->min_term_ms;
		if (r->warning[0])
			out_note(c, "warning: %s", r->warning);
	}
	return 0;
}

static const char *describe_installation(const struct plan *p, bool is_sandboxed, char ret[INSTALLATION_SIZE])
{
	char path[PATH_MAX];

	(void)snprintf(ret, INSTALLATION_SIZE, "%d %s", is_sandboxed, realpath(p->path, path) ? path : "");
	return ret;
}

/* A supervisor cannot leave its sandbox, in which commands would fail. */
enum settings_effect plan_find_effect(const struct plan *p, const char *reload_key)
{
	char text[INSTALLATION_SIZE];
	enum settings_effect effect =
		definition_find_effect(&p->definition, describe_installation(p, false, text), reload_key);

	if (effect == SETTINGS_RESTART && sandbox_fits(&p->definition))
		return definition_find_effect(&p->definition, describe_installation(p, true, text), reload_key);
	return effect;
}

static void copy_reloadable_settings(struct plan *p)
{
	const struct definition *d = &p->definition;

	definition_hash(d, p->hash);
	p->context.check_interval_ms = d->check_interval_ms;
	p->context.check_timeout_ms = d->check_timeout_ms;
	p->context.start_timeout_ms = p->policy.start_timeout_ms = d->start_timeout_ms;
	p->policy.health = (struct health_opts){d->check_interval_ms, (unsigned)d->fall, (unsigned)d->rise};
	p->policy.rank_timeout_ms = d->rank || definition_count(d, DEFINITION_POSTGRES) ? d->check_timeout_ms : 0;
	p->policy.failback_ms = d->failback_ms;
	p->policy.priority = (int)d->priority;
}

int plan_init(struct plan *p, struct cli *c, enum plan_source source)
{
	const struct definition *d = &p->definition;
	char text[INSTALLATION_SIZE];
	int code;

	*p = (struct plan){.name = c->argv[0]};
	code = plan_find_file(c, &p->path);
	if (!code)
		code = read_definition(p, c, source);
	if (code)
		return code;
	if (p->context.is_from_file)
		definition_make_reload_key(d,
			describe_installation(p, p->context.is_installed && sandbox_exists(p->name), text),
			p->reload_key);
	definition_summarize(d, p->summary);
	p->context = (struct resource_context){.service = p->name,
		.term_ms = d->term_ms,
		.margin_ms = d->margin_ms,
		.is_installed = p->context.is_installed,
		.is_from_file = p->context.is_from_file,
		.has_fencing = d->watchdog || d->no_fencing};
	copy_reloadable_settings(p);
	p->context.addresses = address_group_new(&p->context);
	if (add_parts(p, c, &p->error) && add_tiebreaker(p, c, source, &p->error))
		code = fit_term(p, c);
	else
		code = plan_fail(c, &p->error);
	p->policy.term_ms = p->context.term_ms;
	p->policy.needs_all_ranks = p->ranker && d->synchronous > 0;
	p->policy.can_preview_rank = d->rank && !p->ranker; /* the rank of a database detaches the standby */
	return code;
}

static void free_checks(struct plan *p)
{
	for (size_t k = 0; k < p->policy.check_count; k++) {
		check_free(p->checks[k]);
		free(p->check_labels[k]);
	}
}

static size_t find_same_check(const struct plan *p, const struct plan *next, size_t index)
{
	for (size_t k = 0; k < p->policy.check_count; k++)
		if (p->policy.checks[k].kind == next->policy.checks[index].kind &&
			strcmp(check_text(p->checks[k]), check_text(next->checks[index])) == 0)
			return k;
	return POLICY_NEW_CHECK;
}

/* `next` shares everything with the plan but its definition and its checks. */
bool plan_reload(struct plan *p, size_t ret_origins[POLICY_CHECKS_MAX], struct resource_error *ret_error)
{
	const struct definition *d = &p->definition;
	char flaw[SERVICE_FILE_ERROR_SIZE] = "this supervisor was started with options";
	struct plan next = *p;
	enum settings_effect effect;

	if (!p->context.is_from_file || service_file_read(p->path, &next.definition, flaw)) {
		resource_refuse(ret_error, CLI_CONFIG, "%s", flaw);
		return false;
	}
	next.policy.check_count = 0;
	copy_reloadable_settings(&next);
	resource_refuse(ret_error, CLI_CONFIG, "the changes need a restart of the supervisor");
	effect = plan_find_effect(&next, p->reload_key);
	next.has_pending_timings = effect == SETTINGS_AFTER_MOVE;
	if (effect == SETTINGS_RESTART || !add_all_checks(&next, ret_error)) {
		free_checks(&next);
		definition_deinit(&next.definition);
		return false;
	}
	for (size_t k = 0; k < next.policy.check_count; k++)
		ret_origins[k] = find_same_check(p, &next, k);
	free_checks(p);
	if (!next.first_json)
		next.first_json = json_incref(d->json);
	definition_deinit(&p->definition);
	*p = next;
	return true;
}

void plan_set_holder(struct plan *p, const json_t *other)
{
	bool differs = other && strcmp(out_text(other, "definition"), p->hash) != 0;

	p->context.runs_elsewhere = other != NULL;
	resource_format(p->context.holder_summary, "%s", differs ? out_text(other, "summary") : "");
}

void plan_deinit(struct plan *p)
{
	free_checks(p);
	for (size_t i = p->policy.resource_count; i-- > 0;)
		p->resources[i]->ops->free(p->resources[i]);
	segment_free(p->segment);
	address_group_free(p->context.addresses);
	definition_deinit(&p->definition);
	json_decref(p->first_json);
	free(p->argv);
	free(p->path);
	*p = (struct plan){0};
}
