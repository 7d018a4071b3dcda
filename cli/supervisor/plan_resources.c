/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/address.h"
#include "cli/supervisor/resource/command/command.h"
#include "cli/supervisor/resource/command/launch.h"
#include "cli/supervisor/resource/ocf/ocf.h"
#include "cli/supervisor/plan_private.h"
#include "cli/supervisor/postgres/postgres.h"
#include "cli/process/container.h"
#include "cli/supervisor/resource/route/route.h"
#include "cli/supervisor/resource/unit/unit.h"
#include "cli/supervisor/resource/watchdog/watchdog.h"
#include "proto/base/mem.h"

_Static_assert(POLICY_RESOURCES_MAX > DEFINITION_RESOURCES_MAX, "the policy has room for a watchdog");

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
	const char *escape = container_find_escape(p->argv);
	struct resource *r;

	o.stop_ns = p->definition.planned_stop_ms * NS_PER_MS;
	o.prepare = launch_prepare;
	o.arg = &p->definition;
	r = command_new(&o, plan_follows_work(p, p->policy.resource_count), ret);
	/* A watchdog does not help: it is disarmed as soon as the command itself has ended. */
	if (r && escape && !p->definition.no_fencing)
		resource_format(r->risk, "%s; run it in a --unit; --no-fencing accepts the risk", escape);
	p->cgroup = r ? command_cgroup(r) : NULL;
	p->command = r;
	return r;
}

static struct resource *make_postgres(struct plan *p, const struct cli *c, const char *dir, struct resource_error *ret)
{
	struct process_opts o = describe_process(p, c);

	p->ranker = postgres_new(&p->context, c, &p->definition, dir, &o, ret);
	p->cgroup = p->ranker ? postgres_cgroup(p->ranker) : NULL;
	return p->ranker;
}

bool plan_follows_work(const struct plan *p, size_t index)
{
	for (size_t i = 0; i < index; i++)
		if (p->policy.resources[i].kind == POLICY_WORK)
			return true;
	return false;
}

static struct resource *make_resource(
	struct plan *p, const struct cli *c, const struct definition_resource *d, struct resource_error *ret)
{
	switch (d->kind) {
	case DEFINITION_ADDRESS: return address_new(&p->context, d->argument, ret);
	case DEFINITION_ROUTE: return route_new(&p->context, &p->definition, d, ret);
	case DEFINITION_UNIT:
		return unit_new(&p->context, d->argument, plan_follows_work(p, p->policy.resource_count), ret);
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
	p->policy.resources[i].runs_on_standby = take_resource == p->ranker;
	p->policy.resource_count++;
	return true;
}

static enum policy_resource_kind choose_policy_kind(enum definition_kind kind)
{
	if (kind == DEFINITION_ROUTE)
		return POLICY_ROUTE;
	return kind == DEFINITION_ADDRESS ? POLICY_ADDRESS : POLICY_WORK;
}

bool plan_add_resources(struct plan *p, const struct cli *c, struct resource_error *ret)
{
	const struct definition *d = &p->definition;

	if (d->watchdog && !add_resource(p, watchdog_new(&p->context, d->watchdog, ret), POLICY_FENCE))
		return false;
	for (const struct definition_resource *r = d->resources; r < d->resources + d->resource_count; r++)
		if (!add_resource(p, make_resource(p, c, r, ret), choose_policy_kind(r->kind)))
			return false;
	return true;
}
