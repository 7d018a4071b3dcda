/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the probes that proto/service/network/conflict.h and reach.h ask for. */
#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "cli/supervisor/resource/address/argument.h"
#include "cli/supervisor/resource/address/observer.h"

/* ---- conflicts ---- */

/* Also marks the targets that the holder is known to have. */
static struct conflict_holder describe_holder(struct observer *o, const struct resource_context *context)
{
	struct conflict_holder holder = {.is_summary_cut = context->holder_resources.is_cut};

	for (size_t i = 0; i < o->count; i++)
		o->targets[i]->conflict.is_listed = false;
	if (!context->holder_differs)
		return (struct conflict_holder){.has_all = context->runs_elsewhere};
	assert(context->runs_elsewhere);
	view_each_resource (&context->holder_resources, r) {
		struct address_argument listed = {0};
		struct target *t;

		if (r->kind != DEFINITION_ADDRESS)
			continue;
		if (!address_parse(r->argument, &listed, &(struct resource_error){0}))
			continue;
		t = observer_find_target(o, &listed.ip);
		if (!t)
			continue;
		t->conflict.is_listed = true;
		for (size_t i = 0; i < t->evidence.owners.count; i++)
			mac_set_add(&holder.macs, t->evidence.owners.at[i]);
	}
	return holder;
}

bool observer_probe_conflicts(struct observer *o, const struct resource_context *context)
{
	struct conflict_holder holder;
	bool is_probing = false;

	(void)observer_receive(o);
	holder = describe_holder(o, context);
	for (size_t i = OBSERVER_FIRST_ADDRESS; i < o->count; i++) {
		struct target *t = o->targets[i];
		mono_t now = {process_now()};

		t->conflict.is_unused |= o->link.has_carrier && !o->link.has_neighbors;
		if (conflict_step(&t->conflict, &t->evidence, &holder, now) && budget_take(&o->budget, BUDGET_PROBE, now))
			(void)observer_ask(o, t, ASK_DUPLICATE, NULL);
		is_probing |= o->link.has_carrier && !t->conflict.is_unused;
	}
	return is_probing;
}

/* ---- a link that is dead but has a carrier ---- */

/* Returns false if the text of another candidate is no address of this family. */
static bool parse_host(const struct observer *o, const char *text, struct vip *ret)
{
	*ret = o->targets[OBSERVER_FIRST_ADDRESS]->ip;
	(void)snprintf(ret->text, sizeof(ret->text), "%s", text);
	return inet_pton(ret->family, text, ret->bytes) == 1;
}

/* `address` is NULL for the virtual IP. Returns NULL for a host that the last round did not include. */
static struct target *find_probed(const struct observer *o, const char *address)
{
	struct vip ip;

	if (!address)
		return o->targets[OBSERVER_FIRST_ADDRESS];
	return parse_host(o, address, &ip) ? observer_find_target(o, &ip) : NULL;
}

static void report_answer(struct observer *o, const char *address)
{
	const struct target *t = find_probed(o, address);

	if (t && evidence_is_answered(&t->evidence, t->counted_at))
		reach_note_answer(&o->reach, address);
}

/* A round of the tiebreaker may have asked the same since the last round. */
static bool has_uncounted_request(const struct target *t, mono_t now)
{
	if (!mono_before(t->counted_at, t->evidence.asked_at))
		return false;
	return mono_since_ms(now, t->evidence.asked_at) < REACH_PERIOD_MS / 2;
}

/* A shared request is charged to the budget of each supervisor, so together they send about as much as one. */
static bool probe_target(struct observer *o, struct target *t, enum ask_kind kind)
{
	int64_t period_ms = reach_is_answered(&o->reach) ? REACH_PERIOD_MS : REACH_ANSWER_MS;
	bool may_share = kind == ASK_HOST || o->reach.knows_holder;
	mono_t now = {process_now()};

	if (has_uncounted_request(t, now))
		return true;
	if (!budget_take(&o->budget, BUDGET_PROBE, now))
		return false;
	if (may_share && observer_share_request(o, t, kind, &t->turn, period_ms))
		return true;
	return observer_ask(o, t, kind, NULL);
}

static bool send_probe(void *arg, const char *address)
{
	struct target *t = find_probed(arg, address);

	if (!t) /* no request could be answered */
		return true;
	if (!probe_target(arg, t, address ? ASK_HOST : ASK_OWNER))
		return false;
	t->counted_at = t->evidence.asked_at;
	return true;
}

static void step_reach(struct observer *o, mono_t now)
{
	const struct vip *first = &o->targets[OBSERVER_FIRST_ADDRESS]->ip;
	bool is_usable = o->link.has_carrier && o->link.has_neighbors;
	struct reach_host hosts[REACH_HOSTS_MAX];
	struct reach *r = &o->reach;
	struct vip ip;

	(void)observer_receive(o);
	report_answer(o, NULL);
	for (size_t i = 0; i < r->asked_count; i++)
		report_answer(o, r->hosts[i].address);
	if (is_usable && reach_needs_neighbors(r, now))
		reach_set_neighbors(r, hosts, link_list_hosts(o->requests, first, o->link.index, hosts), now);
	if (!reach_step(r, now))
		return;
	for (size_t i = 0; i < r->asked_count; i++)
		if (parse_host(o, r->hosts[i].address, &ip))
			observer_set_host(o, i, &ip);
	if (is_usable)
		reach_send_round(r, send_probe, o);
	else
		reach_cancel_round(r, now);
}

bool observer_step(struct observer *o, const struct resource_context *context)
{
	const struct reach before = o->reach;
	mono_t now = {process_now()};
	bool has_probed = mono_reached(o->probe_at, now);

	if (has_probed)
		o->probe_at = observer_probe_conflicts(o, context) ? mono_add_ms(now, CONFLICT_INTERVAL_MS) : MONO_NEVER;
	if (mono_reached(reach_deadline(&o->reach), now))
		step_reach(o, now);
	if (!o->noted)
		observer_close_unused(o, now);
	return has_probed || before.is_cut_off != o->reach.is_cut_off || strcmp(before.message, o->reach.message) != 0;
}

mono_t observer_deadline(const struct observer *o)
{
	return mono_min(o->probe_at, reach_deadline(&o->reach));
}
