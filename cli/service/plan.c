/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/plan.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/commands.h"
#include "cli/rpc.h"
#include "cli/service/address.h"
#include "cli/service/command.h"
#include "cli/service/ocf.h"
#include "cli/service/unit.h"
#include "cli/service/watchdog.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/quantity.h"

#define OPTIONS_MAX (CLI_OPTIONS_MAX * CLI_REPEATS_MAX)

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
	(void)buf_printf(&path, "%s/%s.json", dir ? dir : PLAN_DIR, c->argv[0]);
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
		for (int n = 0; cli_value_at(c, o->name, n) && strcmp(o->name, "dir") != 0; n++) {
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

static int read_file(struct plan *p, struct cli *c)
{
	struct buf text = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	struct definition_error error;
	struct file_info info;
	int err = file_read(p->path, &text, &info), code = 0;

	if (err == P2P_ERR_NOT_FOUND)
		code = out_fail(c, CLI_NOINPUT, plan_hint,
			"the service '%s' is not defined: no option is given, and %s does "
			"not exist",
			p->name, p->path);
	else if (err == P2P_ERR_TOO_LARGE)
		code = out_fail(c, CLI_CONFIG, plan_hint, "%s is larger than %d bytes", p->path, DEFINITION_BYTES_MAX);
	else if (err)
		code = out_fail(c, err == P2P_ERR_DENIED ? CLI_NOPERM : CLI_NOINPUT, NULL, "cannot read %s: %s",
			p->path, err == P2P_ERR_IO ? "it is not a readable regular file" : err_text(err));
	else if ((info.mode & S_IWOTH) || (info.owner != 0 && info.owner != geteuid()))
		code = out_fail(c, CLI_CONFIG, plan_hint,
			"refusing %s, because it names commands to run and other users can "
			"change it; it must belong to root and must not be writable by everyone",
			p->path);
	else if (definition_parse(buf_bytes(&text), &p->definition, &error))
		code = out_fail(c, CLI_CONFIG, plan_hint, "%s: %s", p->path, error.text);
	buf_deinit(&text);
	return code;
}

static int read_definition(struct plan *p, struct cli *c, bool may_read_file)
{
	struct definition_option options[OPTIONS_MAX];
	size_t count = collect_options(c, options);
	struct definition_error error;

	if (may_read_file && count == 0 && c->argc == 1) {
		p->context.is_installed = !cli_given(c, "dir");
		return read_file(p, c);
	}
	if (definition_from_options(options, count, c->argv + 1, (size_t)c->argc - 1, &p->definition, &error))
		return out_fail(c, CLI_USAGE, plan_hint, "%s", error.text);
	return 0;
}

/* ---- checks and resources ---- */

static void add_check(struct plan *p, struct check *take_check, enum policy_check_kind kind, const char *label)
{
	size_t k = p->policy.check_count++;

	p->checks[k] = take_check;
	p->check_labels[k] = xstrdup(label);
	p->policy.checks[k].kind = kind;
	p->policy.checks[k].resource = p->policy.resource_count; /* the one that is being added */
	p->policy.checks[k].label = p->check_labels[k];
}

static bool add_checks(
	struct plan *p, const struct definition_checks *list, enum policy_check_kind kind, struct resource_error *ret)
{
	for (size_t i = 0; i < list->count; i++) {
		const char *text = list->at[i];
		bool is_ready = kind == POLICY_READY;
		int shown = (int)strcspn(text, " \t\n?=");
		struct check *check =
			check_new(is_ready ? "--ready" : "--check", text, p->context.check_timeout_ms, ret);
		char label[RESOURCE_TEXT_SIZE];

		if (!check)
			return false;
		/* Every member can read the label, and a command's arguments may contain a password. */
		(void)snprintf(label, sizeof(label), "%s %.*s%s", is_ready ? "ready check" : "check", shown, text,
			text[shown] ? " ..." : "");
		add_check(p, check, kind, label);
	}
	return true;
}

static struct resource *make_command(struct plan *p, const struct cli *c, char *const *argv, struct resource_error *ret)
{
	struct supervisor_opts o = {.name = p->name,
		.argv = argv,
		.stop_ns = p->definition.stop_timeout_ms * NS_PER_MS,
		.umask = c->caller_umask,
		.ignores_sigpipe = c->caller_ignores_sigpipe,
		.terminates_command_only = p->postgres != NULL};
	struct resource *r;

	(void)sigprocmask(SIG_BLOCK, NULL, &o.signal_mask);
	r = command_new(&o, ret);
	p->cgroup = r ? command_cgroup(r) : NULL;
	return r;
}

static struct resource *make_postgres(struct plan *p, const struct cli *c, const char *dir, struct resource_error *ret)
{
	struct resource *r;

	p->postgres = postgres_expand(&p->definition, dir, ret);
	r = p->postgres ? make_command(p, c, p->postgres->primary, ret) : NULL;
	if (!r)
		return NULL;
	(void)snprintf(r->label, sizeof(r->label), "postgres %s", dir);
	add_check(p, check_new_command(p->postgres->ready, p->context.check_timeout_ms), POLICY_READY,
		"PostgreSQL ready check");
	add_check(p, check_new_command(p->postgres->check, p->context.check_timeout_ms), POLICY_RESOURCE,
		"PostgreSQL check");
	return r;
}

static struct resource *make_resource(
	struct plan *p, const struct cli *c, const struct definition_resource *d, struct resource_error *ret)
{
	switch (d->kind) {
	case DEFINITION_ADDRESS: return address_new(&p->context, d->argument, ret);
	case DEFINITION_UNIT: return unit_new(&p->context, d->argument, ret);
	case DEFINITION_OCF: return ocf_new(&p->context, d->argument, ret);
	case DEFINITION_POSTGRES: return make_postgres(p, c, d->argument, ret);
	case DEFINITION_COMMAND:
	case DEFINITION_KINDS: break;
	}
	p->argv = xcalloc(json_array_size(d->words) + 1, sizeof(*p->argv));
	for (size_t i = 0; i < json_array_size(d->words); i++)
		p->argv[i] = (char *)json_string_value(json_array_get(d->words, i));
	return make_command(p, c, p->argv, ret);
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

static bool add_parts(struct plan *p, const struct cli *c, struct resource_error *ret)
{
	const struct definition *d = &p->definition;

	if (d->watchdog && !add_resource(p, watchdog_new(&p->context, d->watchdog, ret), POLICY_FENCE))
		return false;
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (!add_resource(p, make_resource(p, c, r, ret),
			    r->kind == DEFINITION_ADDRESS ? POLICY_ADDRESS : POLICY_WORK))
			return false;
	return add_checks(p, &d->ready, POLICY_READY, ret) &&
	       add_checks(p, &d->checks, definition_has_only_addresses(d) ? POLICY_EVERYWHERE : POLICY_SERVICE, ret);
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

int plan_init(struct plan *p, struct cli *c, bool may_read_file)
{
	const struct definition *d = &p->definition;
	int code;

	*p = (struct plan){.name = c->argv[0]};
	code = plan_find_file(c, &p->path);
	if (!code)
		code = read_definition(p, c, may_read_file);
	if (code)
		return code;
	definition_hash(d, p->hash);
	definition_summarize(d, p->summary);
	p->context = (struct resource_context){.service = p->name,
		.term_ms = d->term_ms,
		.margin_ms = d->margin_ms,
		.check_interval_ms = d->check_interval_ms,
		.check_timeout_ms = d->check_timeout_ms,
		.start_timeout_ms = d->start_timeout_ms,
		.is_installed = p->context.is_installed};
	code = add_parts(p, c, &p->error) ? fit_term(p, c) : plan_fail(c, &p->error);
	p->policy.health = (struct health_opts){d->check_interval_ms, (unsigned)d->fall, (unsigned)d->rise};
	p->policy.term_ms = p->context.term_ms;
	p->policy.start_timeout_ms = d->start_timeout_ms;
	p->policy.rank_timeout_ms = d->rank || p->postgres ? d->check_timeout_ms : 0;
	p->policy.needs_all_ranks = p->postgres && d->synchronous > 0;
	p->policy.failback_ms = d->failback_ms;
	p->policy.priority = (int)d->priority;
	return code;
}

void plan_deinit(struct plan *p)
{
	for (size_t k = 0; k < p->policy.check_count; k++) {
		check_free(p->checks[k]);
		free(p->check_labels[k]);
	}
	for (size_t i = p->policy.resource_count; i-- > 0;)
		p->resources[i]->ops->free(p->resources[i]);
	definition_deinit(&p->definition);
	free(p->postgres);
	free(p->argv);
	free(p->path);
	*p = (struct plan){0};
}
