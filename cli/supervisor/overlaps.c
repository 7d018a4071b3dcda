/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/overlaps.h"

#include "cli/supervisor/resource/address/group.h"

#define VIEW_AGE_MS 500

void overlaps_add_addresses(struct candidate *c, const struct plan *plan)
{
	const struct definition *d = &plan->definition;
	struct target *const *target = plan->context.addresses->targets;
	struct exclusion *x = candidate_get_exclusion(c);

	for (size_t i = 0; i < d->resource_count; i++)
		if (d->resources[i].kind == DEFINITION_ADDRESS)
			exclusion_add_address(x, d->resources[i].argument, &(*target++)->evidence);
}

static enum exclusion_probe send_probe(void *arg, size_t index)
{
	struct address_group *g = arg;
	struct observer *o = g->observers[index];

	if (o->link.has_carrier && !o->link.has_neighbors)
		return EXCLUSION_PROBE_IMPOSSIBLE;
	if (budget_take(&o->budget, BUDGET_PROBE, (mono_t){process_now()}))
		(void)observer_ask(o, g->targets[index], ASK_DUPLICATE, NULL);
	return EXCLUSION_PROBE_TRIED;
}

void overlaps_step(struct candidate *c, const struct plan *plan, struct reporter *reporter)
{
	struct address_group *g = plan->context.addresses;
	mono_t now = {process_now()}; /* before the answers are read, so that a stall does not count as silence */
	const struct exclusion *x = candidate_get_exclusion(c);

	for (size_t i = 0; i < g->interface_count && reporter->view.exclusion.count > 0; i++)
		(void)observer_receive(g->interfaces[i].observer);
	candidate_step_exclusion(c, now, send_probe, g);
	reporter_set_exclusion(reporter, exclusion_report(x));
	if (!mono_is_never(exclusion_deadline(x)))
		reporter_refresh(reporter, VIEW_AGE_MS);
}
