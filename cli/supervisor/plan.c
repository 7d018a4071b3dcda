/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/plan.h"

#include <assert.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/local/service_file.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/supervisor/resource/address/group.h"
#include "cli/supervisor/commands.h"
#include "cli/supervisor/plan_private.h"
#include "cli/ui/out.h"
#include "proto/base/quantity.h"
#include "proto/lease/wire.h"
#include "proto/service/candidate/candidate.h"

#define DAEMON_MS 5000

int plan_fail(struct cli *c, const struct resource_error *e)
{
	const char *fallback = e->code == CLI_NOPERM || e->code == CLI_TEMPFAIL ? NULL : plan_hint;

	return out_fail(c, (int)e->code, e->hint[0] ? e->hint : fallback, "%s", e->message);
}

bool plan_fetch_view(struct cli *c, const char *service, struct view_service *ret)
{
	struct view_error error;
	json_t *reply = NULL;
	char reason[32] = "";
	int err;

	*ret = (struct view_service){0};
	if (rpc_try(c, "service.get", json_pack("{s:s}", "service", service), DAEMON_MS, &reply, reason))
		return strcmp(reason, "not_found") == 0;
	err = view_decode_service(reply, ret, &error);
	json_decref(reply);
	if (err)
		out_note(c, "warning: " REPLY_INVALID_FORMAT, "service.get", error.text);
	return !err;
}

const char *plan_find_notice(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->notice[0])
			return p->resources[i]->notice;
	return p->has_pending_timings ? "the term and the stop timings change after the next move" : NULL;
}

static bool are_stopped_from(const struct plan *p, size_t first)
{
	for (size_t i = first; i < p->policy.resource_count; i++)
		if (p->resources[i]->state != RESOURCE_STOPPED)
			return false;
	return true;
}

/* Only a service with a tiebreaker runs without the lease. */
void plan_assert_safety(const struct plan *p, const struct candidate_action *a, bool has_lease)
{
	if (a->kind == CANDIDATE_START) {
		assert(has_lease || p->segment);
		for (size_t i = 0; i < a->index; i++) /* the watchdog is the first */
			assert(p->resources[i]->state == RESOURCE_RUNNING);
	}
	if (a->kind == CANDIDATE_STOP && p->policy.resources[a->index].kind == POLICY_FENCE)
		assert(are_stopped_from(p, a->index + 1));
	if (a->kind == CANDIDATE_RELEASE)
		assert(are_stopped_from(p, 0) || p->segment);
}

bool plan_is_interrupted(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->is_interrupted)
			return true;
	return false;
}

bool plan_is_stuck(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->state == RESOURCE_STUCK)
			return true;
	return false;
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

/* A service from a file starts even while its tiebreaker is down, because the lease does not need that. */
static bool add_tiebreaker(struct plan *p, struct cli *c, enum plan_source source, struct resource_error *ret)
{
	bool is_new = source == PLAN_SET ? cli_given(c, "tiebreaker") || cli_given(c, "address")
					 : !p->context.is_from_file;

	if (!p->definition.tiebreaker)
		return true;
	p->segment = segment_new(p->context.addresses, &p->definition, ret);
	if (!p->segment)
		return false;
	if (!plan_check_tiebreaker(p, c, is_new, ret))
		return false;
	return !is_new || segment_check(p->segment, ret);
}

static bool may_adapt_term(const struct plan *p)
{
	if (json_object_get(p->definition.json, "term"))
		return false;
	if (p->definition.tiebreaker) /* its servers rely on each other to stop within the term */
		return false;
	return p->context.term_ms < LEASE_SLOW_TERM_MS;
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

/* A supervisor cannot leave its sandbox, in which commands would fail. */
enum settings_effect plan_find_effect(const struct plan *p, const char *reload_key)
{
	char text[SERVICE_FILE_INSTALLATION_SIZE];
	enum settings_effect effect =
		definition_find_effect(&p->definition, service_file_describe_installation(p->path, false, text), reload_key);

	if (effect == SETTINGS_RESTART && sandbox_fits(&p->definition))
		return definition_find_effect(
			&p->definition, service_file_describe_installation(p->path, true, text), reload_key);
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
	p->policy.confirms_failback = d->repeat_hook_ms != 0;
	p->policy.priority = (int)d->priority;
}

void plan_init_context(struct plan *p, bool is_from_file, bool is_installed)
{
	const struct definition *d = &p->definition;

	p->context = (struct resource_context){.service = p->name,
		.definition = d,
		.term_ms = d->term_ms,
		.margin_ms = d->margin_ms,
		.is_installed = is_installed,
		.is_from_file = is_from_file,
		.has_fencing = d->watchdog || d->no_fencing};
	copy_reloadable_settings(p);
	p->context.addresses = address_group_new(&p->context);
}

int plan_init(struct plan *p, struct cli *c, enum plan_source source)
{
	const struct definition *d = &p->definition;
	char text[SERVICE_FILE_INSTALLATION_SIZE];
	enum plan_origin origin;
	int code;

	*p = (struct plan){.name = c->argv[0]};
	code = plan_find_file(c, &p->path);
	if (!code)
		code = plan_read_definition(c, source, p->path, &p->definition, &origin);
	if (code)
		return code;
	p->is_imported = origin == PLAN_FROM_IMPORT;
	plan_init_context(p, origin == PLAN_FROM_FILE, origin == PLAN_FROM_FILE && !cli_given(c, "dir"));
	if (source != PLAN_RUN) {
		p->context.enabled_units = json_array();
		p->context.active_units = json_array();
	}
	if (p->context.is_from_file)
		definition_make_reload_key(d,
			service_file_describe_installation(
				p->path, p->context.is_installed && sandbox_exists(p->name), text),
			p->reload_key);
	definition_summarize(d, p->summary);
	if (plan_add_resources(p, c, &p->error) && plan_add_checks(p, &p->error) &&
		plan_check_risks(p, c, source, &p->error) && add_tiebreaker(p, c, source, &p->error))
		code = fit_term(p, c);
	else
		code = plan_fail(c, &p->error);
	if (!code && source != PLAN_RUN) /* a supervisor validates once it is up */
		plan_warn_of_commands(p, c);
	p->has_adaptive_term = may_adapt_term(p);
	p->policy.term_ms = p->context.term_ms;
	p->policy.needs_all_ranks = p->ranker && d->synchronous > 0;
	p->policy.can_preview_rank = d->rank && !p->ranker; /* the rank of a database detaches the standby */
	return code;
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
	if (effect == SETTINGS_RESTART || !plan_add_checks(&next, ret_error)) {
		plan_free_checks(&next);
		definition_deinit(&next.definition);
		return false;
	}
	for (size_t k = 0; k < next.policy.check_count; k++)
		ret_origins[k] = plan_find_same_check(p, &next, k);
	plan_free_checks(p);
	if (!next.first_json)
		next.first_json = json_incref(d->json);
	definition_deinit(&p->definition);
	*p = next;
	return true;
}

void plan_set_holder(struct plan *p, const struct view_candidate *other)
{
	p->context.runs_elsewhere = other != NULL;
	p->context.holder_differs = false;
	view_resources_deinit(&p->context.holder_resources);
	if (!other)
		return;
	if (view_is_same(other->definition, p->hash))
		return;
	p->context.holder_differs = true;
	p->context.holder_resources = view_decode_resources(other->summary, NULL); /* it outlives the view */
}

void plan_deinit(struct plan *p)
{
	plan_free_checks(p);
	for (size_t i = p->policy.resource_count; i-- > 0;)
		p->resources[i]->ops->free(p->resources[i]);
	segment_free(p->segment);
	address_group_free(p->context.addresses);
	view_resources_deinit(&p->context.holder_resources);
	definition_deinit(&p->definition);
	json_decref(p->first_json);
	json_decref(p->context.enabled_units);
	json_decref(p->context.active_units);
	free(p->argv);
	free(p->path);
	*p = (struct plan){0};
}
