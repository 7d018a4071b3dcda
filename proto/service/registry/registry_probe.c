/* SPDX-License-Identifier: Apache-2.0 */
/* registry_probe.c: asks other members whether a holder that this node sees as offline is online.
 *
 * A holder that has missed a membership change refuses the new members, although it serves. The lease cannot tell them
 * that, because they get no renewals either. A member answers only from its own failure detector, so two members cannot
 * keep a dead holder alive for each other. */
#include "proto/service/registry/registry_private.h"

#define NEXT_MEMBER_MS 500  /* without a confirmation, the next member is asked after this time */
#define REPEAT_MS      1000 /* with one, the same member is asked again */
#define CONFIRMED_MS   3000

_Static_assert(CONFIRMED_MS < OUTAGE_RECOVERY_MS, "one outdated answer must not end an outage");

bool registry_is_online_anywhere(const struct registry *r, const struct peer_id *peer)
{
	const struct registry_link *link = registry_find_link(r, peer);

	return registry_is_online(r, peer) || (link && link->probe.is_confirmed);
}

/* Returns the link of this record's author if an outage depends on whether that is online; otherwise NULL. */
static struct registry_link *find_target(const struct registry *r, const struct registry_entry *e)
{
	struct registry_link *link;

	if (!registry_is_candidate(e) || e->record.report.state != REPORT_RUNNING)
		return NULL;
	if (registry_is_online(r, &e->record.peer))
		return NULL;
	if (!registry_reports_serving(e))
		return NULL;
	link = registry_find_link(r, &e->record.peer);
	if (link && link->probe.is_confirmed)
		return link;
	return e->service->outage.watch.evidence == OUTAGE_UNSERVED ? link : NULL;
}

static void queue_probe(struct registry *r, struct registry_link *target, mono_t now)
{
	struct registry_probe *probe = &target->probe;

	probe->at = mono_add_ms(now, NEXT_MEMBER_MS);
	for (size_t i = 0; i < r->link_count; i++) {
		size_t index = (probe->next_link + i) % r->link_count;
		struct registry_link *via = &r->links[index];

		if (via->member.conn == 0 || !via->member.is_online)
			continue;
		if (peer_id_is_none(&via->probe_queued)) {
			via->probe_queued = target->member.peer;
			probe->next_link = index + 1;
			return;
		}
		if (probe->is_confirmed) { /* no other member may see the holder, so this one is worth a wait */
			probe->at = mono_add_ms(now, REGISTRY_FORWARD_MS);
			return;
		}
	}
}

static void set_confirmed(struct registry *r, struct registry_link *target, bool is_confirmed, mono_t now)
{
	if (target->probe.is_confirmed == is_confirmed)
		return;
	target->probe.is_confirmed = is_confirmed;
	registry_mark_changed(r, &target->member.peer);
	for (size_t i = 0; i < r->service_count; i++)
		registry_track(r, r->services[i], now);
}

void registry_confirm_probe(struct registry *r, const struct registry_link *via, mono_t now)
{
	struct registry_link *target = registry_find_link(r, &via->probe_sent);

	if (!target) /* it has been removed since */
		return;
	if (target->member.is_online)
		return;
	target->probe.next_link = (size_t)(via - r->links);
	target->probe.at = mono_add_ms(now, REPEAT_MS);
	target->probe.confirmed_until = mono_add_ms(now, CONFIRMED_MS);
	set_confirmed(r, target, true, now);
}

void registry_tick_probes(struct registry *r, mono_t now)
{
	for (size_t i = 0; i < r->link_count; i++)
		if (mono_reached(r->links[i].probe.confirmed_until, now))
			set_confirmed(r, &r->links[i], false, now);
	list_each (node, &r->changes) {
		struct registry_link *target = find_target(r, list_entry(node, struct registry_entry, node));

		if (target && mono_reached(target->probe.at, now))
			queue_probe(r, target, now);
	}
}

mono_t registry_probe_deadline(const struct registry *r)
{
	mono_t deadline = MONO_NEVER;

	for (size_t i = 0; i < r->link_count; i++)
		if (r->links[i].probe.is_confirmed)
			deadline = mono_min(deadline, r->links[i].probe.confirmed_until);
	list_each (node, &r->changes) {
		const struct registry_link *target = find_target(r, list_entry(node, struct registry_entry, node));

		if (target)
			deadline = mono_min(deadline, target->probe.at);
	}
	return deadline;
}
