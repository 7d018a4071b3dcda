/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/service/setup/preflight.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/rpc.h"
#include "cli/supervisor/resource/address/address.h"
#include "cli/cmd/service/postgres/command.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/supervisor/resource/route/route.h"
#include "cli/cmd/service/setup/update.h"
#include "cli/ui/out.h"
#include "proto/diagnose/verdict.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/service/network/exclusion.h"
#include "proto/service/definition/resource_list.h"

#define DAEMON_MS 5000
#define REPORT_MS 2000 /* for the report of a new holder to arrive; then its address counts as foreign */
#define POLL_MS   50

/* Tells the plan which other node holds the service. Returns false if that is unknown, as it is without the daemon. */
static bool read_holder(struct cli *c, struct plan *p)
{
	struct view_service view;
	bool is_known = plan_fetch_view(c, p->name, &view);

	if (view.holder_id && !view.holder) /* the holder is not among the candidates */
		is_known = false;
	/* A restored node learns of the lease only with a renewal, once it votes again. */
	view_each_candidate (&view, other)
		if (!view.holder_id && !other->is_self && other->is_online && other->token)
			view.holder = other;
	plan_set_holder(p, update_is_holder(&view) ? NULL : view.holder);
	view_service_deinit(&view);
	return is_known;
}

static bool wait_for_holder(struct cli *c, struct plan *p)
{
	const int64_t until_ms = cli_clock_ms() + REPORT_MS;

	while (read_holder(c, p)) {
		if (p->context.runs_elsewhere || cli_clock_ms() > until_ms)
			return true;
		cli_pause_ms(POLL_MS);
	}
	return false;
}

/* The second round is for a server that has just taken the addresses. It can answer for them before its report has
 * arrived here. */
int preflight_check_addresses(struct cli *c, struct plan *p)
{
	struct resource_error error = {0};
	size_t i = 0;

	while (i < p->policy.resource_count && p->policy.resources[i].kind != POLICY_ADDRESS)
		i++;
	if (i == p->policy.resource_count || !read_holder(c, p) || address_check_unused(p->resources[i], &error))
		return 0;
	if (!wait_for_holder(c, p) || address_check_unused(p->resources[i], &error))
		return 0;
	/* Without quorum, only the clients' network knows of a holder. */
	return p->segment && !p->context.runs_elsewhere && segment_hears_owner(p->segment) ? 0 : plan_fail(c, &error);
}

/* It is no error, because the word may only happen to be the name of a file, or the unit may have WorkingDirectory=. */
static void warn_of_relative_files(struct cli *c, const struct definition *d, const json_t *words)
{
	const char *workdir = d->workdir ? d->workdir : "/";
	char path[PATH_MAX];
	struct stat file;

	for (size_t i = 1; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i));

		if (word[0] == '/' || stat(word, &file) != 0 || !S_ISREG(file.st_mode))
			continue;
		(void)snprintf(path, sizeof(path), "%s/%s", workdir, word);
		if (access(path, F_OK) != 0)
			out_note(c,
				"warning: the command runs in %s, which has no '%s'; use an absolute path, or "
				"--workdir",
				workdir, word);
	}
}

int preflight_check_grant(struct cli *c, const struct plan *p)
{
	struct rpc_reply reply;
	int code = rpc_call_for_reply(c, "service.get", json_pack("{s:s, s:b}", "service", p->name, "as_candidate", 1),
		RPC_TIMEOUT_MS_DEFAULT, &reply);

	if (code)
		return code;
	if (reply.kind == RPC_REPLY_ERROR && reply.code == RPC_ERR_PERMISSION_DENIED)
		code = rpc_fail(c, &reply);
	rpc_reply_deinit(&reply);
	return code;
}

int preflight_check_resources(struct cli *c, const struct plan *p)
{
	const struct definition *d = &p->definition;
	size_t first = p->policy.resource_count - d->resource_count; /* after the watchdog */
	struct resource_error error = {0};
	int code = 0;

	for (size_t i = 0; i < d->resource_count && !code; i++)
		if (d->resources[i].kind == DEFINITION_POSTGRES)
			code = postgres_check_unused(c, d->resources[i].argument, p->name, p->path);
	for (size_t i = 0; i < d->resource_count && !code; i++) {
		const struct definition_resource *r = &d->resources[i];

		if (r->kind == DEFINITION_ROUTE && !route_check_unused(p->resources[first + i], &error))
			code = plan_fail(c, &error);
		else if (r->kind == DEFINITION_POSTGRES)
			code = postgres_verify(c, r->argument, d, POSTGRES_ADD);
		else if (r->kind == DEFINITION_COMMAND && !d->workdir && r->argument[0] != '/' &&
			 strchr(r->argument, '/'))
			code = out_fail(c, CLI_USAGE, plan_hint,
				"the command '%s' needs an absolute path, because the "
				"service does not run in this directory",
				r->argument);
		else if (r->kind == DEFINITION_COMMAND)
			warn_of_relative_files(c, d, r->words);
	}
	for (size_t k = 0; k < p->policy.check_count && !code; k++)
		if (p->policy.checks[k].kind == POLICY_EVERYWHERE && plan_find_target(p, p->checks[k]))
			out_note(c, "warning: the %s names the virtual IP, so it cannot test a standby; use 127.0.0.1",
				p->policy.checks[k].label);
	return code;
}

static uint64_t find_key(const struct definition_resource *r)
{
	return resource_list_hash(r->kind, r->argument);
}

static bool defines(const struct definition *d, const struct definition_resource *r)
{
	for (size_t i = 0; i < d->resource_count; i++)
		if (find_key(&d->resources[i]) == find_key(r))
			return true;
	return false;
}

static bool is_shared(const struct definition_resource *r, const struct view_candidate *other)
{
	if (r->kind == DEFINITION_UNIT && other->is_self) /* unit/owner.h decides that */
		return false;
	if (r->kind != DEFINITION_UNIT && r->kind != DEFINITION_ADDRESS)
		return false;
	return resource_list_has(&other->resources.keys, find_key(r));
}

/* What the service has before the change. */
struct existing {
	struct definition file;
	const struct view_service *service; /* may be NULL */
};

static bool has_unit_elsewhere(const struct existing *old, const struct definition_resource *r)
{
	if (!old->service)
		return false;
	view_each_candidate (old->service, other)
		if (is_shared(r, other))
			return true;
	return false;
}

static bool refuses_overlap(const struct cli *c, const struct existing *old, const struct view_candidate *other,
	const struct definition_resource *r)
{
	if (c->yes)
		return false;
	if (defines(&old->file, r)) /* the next run of a playbook must not fail */
		return false;
	if (r->kind == DEFINITION_UNIT) /* a further candidate does not make it run once more */
		return !has_unit_elsewhere(old, r);
	return exclusion_is_in_subnet(other->address, r->argument); /* separate networks may use one address */
}

/* `other` is a candidate of another service. */
static int check_overlap(struct cli *c, const struct definition *d, const struct existing *old, const char *service,
	const struct view_candidate *other)
{
	const char *shared = NULL;

	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++) {
		const bool is_unit = r->kind == DEFINITION_UNIT;

		if (!is_shared(r, other))
			continue;
		if (refuses_overlap(c, old, other, r))
			return out_fail(c, CLI_CONFIG, NULL,
				"service '%s' on %s also defines %s%s; remove the %s from that service first, or add "
				"--yes",
				service, view_name_candidate(other), r->argument,
				is_unit ? ", so it would run twice" : " on this network",
				definition_kind_name(r->kind));
		if (!shared && !is_unit)
			shared = r->argument;
	}
	if (shared)
		out_note(c, "warning: service '%s' on %s also defines %s, so only one of them can run on a network",
			service, view_name_candidate(other), shared);
	return 0;
}

/* A typo in the name makes a second service. Several instances of a worker are added on the same servers instead. */
static int check_twin(struct cli *c, const struct plan *p, const struct view_service *service)
{
	if (service->self || c->yes || definition_count(&p->definition, DEFINITION_COMMAND) == 0)
		return 0;
	view_each_candidate (service, other)
		if (view_is_same(other->definition, p->hash))
			return out_fail(c, CLI_CONFIG, NULL,
				"service '%s' on %s has the same definition, so the command would run twice; use that "
				"name, or add --yes",
				service->name, view_name_candidate(other));
	return 0;
}

int preflight_check_overlaps(struct cli *c, const struct plan *p)
{
	struct view_services services = {0};
	struct existing old = {0};
	struct view_error error;
	json_t *reply = NULL;
	char reason[32], flaw[SERVICE_FILE_ERROR_SIZE];
	int code = 0;

	(void)service_file_read(p->path, &old.file, flaw);
	if (rpc_try(c, "service.list", NULL, DAEMON_MS, &reply, reason) == 0)
		(void)view_decode_service_list(reply, &services, &error);
	for (size_t i = 0; i < services.count; i++)
		if (view_is_same(services.at[i].name, p->name))
			old.service = &services.at[i];
	for (size_t i = 0; i < services.count; i++)
		view_each_candidate (&services.at[i], other)
			if (!code && !view_is_same(services.at[i].name, p->name))
				code = check_overlap(c, &p->definition, &old, services.at[i].name, other);
	for (size_t i = 0; i < services.count && !code && !old.service && !old.file.json; i++)
		code = check_twin(c, p, &services.at[i]);
	view_services_deinit(&services);
	definition_deinit(&old.file);
	json_decref(reply);
	return code;
}

#define STARTS_AT_BOOT "%s starts at boot, but only the lease holder may start it"

int preflight_confirm_units(struct cli *c, const struct plan *p, bool stops_units)
{
	const json_t *enabled = p->context.enabled_units, *active = p->context.active_units;
	const char *first = json_string_value(json_array_get(enabled, 0));
	bool needs_consent = first && !c->yes && !cli_given(c, "disable-units");
	char hint[RESOURCE_TEXT_SIZE];

	if (needs_consent && (!out_is_typed(c) || cli_given(c, "dry-run"))) {
		resource_format(hint, "disable it: sudo systemctl disable %.200s; or add --disable-units", first);
		return out_fail(c, CLI_CONFIG, hint, STARTS_AT_BOOT, first);
	}
	for (size_t i = 0; i < json_array_size(active) && stops_units; i++)
		out_note(c, "%s is running, and will be stopped until this server holds the service",
			json_string_value(json_array_get(active, i)));
	if (!needs_consent)
		return 0;
	for (size_t i = 0; i < json_array_size(enabled); i++)
		out_note(c, STARTS_AT_BOOT, json_string_value(json_array_get(enabled, i)));
	return out_require_consent(c, json_array_size(enabled) > 1 ? "Disable them? [y/N]" : "Disable it? [y/N]");
}

int preflight_confirm_handover(struct cli *c, const struct plan *p)
{
	out_note(c, "warning: this change restarts the supervisor, which interrupts '%s'; change the holder last",
		p->name);
	return out_is_typed(c) && !cli_given(c, "dry-run") ? out_require_consent(c, "Continue? [y/N]") : 0;
}

void preflight_warn_of_two_voters(struct cli *c, const struct definition *d)
{
	bool allows_tiebreaker = definition_has_only_addresses(d) && !d->rank && !d->watchdog;
	struct view_status status = {0};
	struct view_error error;
	json_t *reply = NULL;
	char reason[32];

	if (rpc_try(c, "node.status", NULL, DAEMON_MS, &reply, reason))
		return;
	if (view_decode_status(reply, &status, &error) == 0 && verdict_needs_witness(&status)) {
		out_note(c, "warning: %s", allows_tiebreaker ? VERDICT_TIEBREAKER_PROBLEM : VERDICT_WITNESS_PROBLEM);
		out_note(c, "%s", VERDICT_WITNESS_ADVICE);
	}
	view_status_deinit(&status);
	json_decref(reply);
}

/* The plan is compared, because no supervisor may have reported it yet. */
void preflight_warn_of_difference(struct cli *c, const struct plan *p)
{
	struct view_service view;
	bool differs = false;

	(void)plan_fetch_view(c, p->name, &view);
	view_each_candidate (&view, other)
		if (!other->is_self && other->definition)
			differs |= !view_is_same(other->definition, p->hash);
	if (differs)
		out_note(c, "warning: the definitions differ; make the same change on the other servers");
	view_service_deinit(&view);
}
