/* SPDX-License-Identifier: Apache-2.0 */
/* A resource whose work could outlast the lease is refused if it is new. One that this server already has gets a
 * warning, because an upgrade or the next run of a playbook must not take the service down. */
#include "cli/local/service_file.h"
#include "cli/supervisor/resource/address/group.h"
#include "cli/supervisor/plan_private.h"
#include "cli/ui/out.h"

const struct resource *plan_find_risk(const struct plan *p)
{
	for (size_t i = 0; i < p->policy.resource_count; i++)
		if (p->resources[i]->risk[0])
			return p->resources[i];
	return NULL;
}

static bool has_same_risk(const struct plan *p, size_t index, const struct definition *old)
{
	const struct definition *d = &p->definition;
	const struct definition_resource *r;

	if (p->policy.resources[index].kind == POLICY_FENCE)
		return view_is_same(old->watchdog, d->watchdog);
	if (old->watchdog && !d->watchdog)
		return false;
	if (old->no_fencing && !d->no_fencing)
		return false;
	r = &d->resources[d->watchdog ? index - 1 : index];
	for (size_t i = 0; i < old->resource_count; i++)
		if (old->resources[i].kind == r->kind && view_is_same(old->resources[i].argument, r->argument))
			return true;
	return false;
}

static bool is_in_service_file(const struct plan *p, size_t index)
{
	char error[SERVICE_FILE_ERROR_SIZE];
	struct definition old;
	bool is_found;

	if (service_file_read(p->path, &old, error))
		return false;
	is_found = has_same_risk(p, index, &old);
	definition_deinit(&old);
	return is_found;
}

/* `service run` with options has no file, but the cluster remembers its candidates. The daemon may still be down. */
static bool may_have_run_here(const struct plan *p, struct cli *c)
{
	struct view_service view;
	bool has_answer = plan_fetch_view(c, p->name, &view);
	bool is_known = view.self && view_is_same(view.self->definition, p->hash);

	view_service_deinit(&view);
	return is_known || !has_answer;
}

static bool is_existing(const struct plan *p, struct cli *c, enum plan_source source, size_t index)
{
	if (p->context.is_from_file)
		return true;
	if (source == PLAN_RUN)
		return may_have_run_here(p, c);
	return is_in_service_file(p, index);
}

bool plan_check_risks(const struct plan *p, struct cli *c, enum plan_source source, struct resource_error *ret)
{
	address_group_check_nat(p->context.addresses);
	for (size_t i = 0; i < p->policy.resource_count; i++) {
		const struct resource *r = p->resources[i];

		if (!r->risk[0])
			continue;
		if (is_existing(p, c, source, i)) {
			out_note(c, "warning: %s: %s", r->label, r->risk);
			continue;
		}
		if (p->policy.resources[i].kind == POLICY_FENCE)
			resource_refuse(ret, CLI_CONFIG, "this server is not ready for --%s: %s", r->label, r->risk);
		else
			resource_refuse(ret, CLI_CONFIG, "%s: %s", r->label, r->risk);
		return false;
	}
	return true;
}
