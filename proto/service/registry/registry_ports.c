/* SPDX-License-Identifier: Apache-2.0 */
/* registry_ports.c: asks other members to connect to the ports of this node's candidates (probe.h).
 *
 * A holder has each virtual IP probed, and its own address in that network. A standby has only the latter. */
#include <stdlib.h>
#include <string.h>

#include "proto/base/evidence.h"
#include "proto/base/mem.h"
#include "proto/service/registry/registry_private.h"

#define CANDIDATES_ASKED (PROBE_OBSERVERS_MAX - 1) /* so that a witness has a say */
#define VOTERS_MAX       (REGISTRY_CANDIDATES_MAX + PROBE_OBSERVERS_MAX)

struct observers {
	const struct registry_link *at[VOTERS_MAX];
	size_t count;
};

struct due_probe {
	const struct registry_entry *own;
	const struct probe_target *target;
	struct probe_look *look;
	bool is_serving, is_urgent;
	mono_t at;
};

struct due_probes {
	struct due_probe *at;
	size_t count;
};

void registry_reset_ports(struct registry_entry *own)
{
	free(own->ports);
	own->ports = NULL;
	own->port_count = 0;
}

/* ---- paths and observers ---- */

static bool can_observe(const struct registry_link *link)
{
	return link && link->member.is_online && link->member.conn && link->member.can_probe;
}

static struct observers list_voters(const struct registry *r)
{
	struct observers voters = {0};

	for (size_t i = 0; i < r->link_count && voters.count < VOTERS_MAX; i++)
		if (can_observe(&r->links[i]) && !r->links[i].member.is_non_voting)
			voters.at[voters.count++] = &r->links[i];
	return voters;
}

static struct observers choose_observers(
	const struct registry *r, const struct registry_service *s, const struct observers *voters)
{
	struct observers o = {0};

	for (size_t i = 0; i < s->entry_count && o.count < CANDIDATES_ASKED; i++) {
		const struct registry_link *link = registry_find_link(r, &s->entries[i]->record.peer);

		if (registry_is_candidate(s->entries[i]) && can_observe(link))
			o.at[o.count++] = link;
	}
	for (size_t i = 0; i < voters->count && o.count < PROBE_OBSERVERS_MAX; i++)
		if (!registry_find_record(s, RECORD_CANDIDATE, &voters->at[i]->member.peer))
			o.at[o.count++] = voters->at[i];
	return o;
}

static bool is_unreachable(const struct record *candidate, const struct probe_target *target)
{
	const struct port_proof *port = candidate ? proofs_find(&candidate->report.evidence.ports, target) : NULL;

	return port && port->standby.result == PROOF_FAILED;
}

static void set_observers(const struct registry_service *s, const struct observers *o,
	const struct probe_target *target, bool is_serving, struct probe_path *path)
{
	const struct probe_path old = *path;

	for (path->count = 0; path->count < o->count; path->count++) {
		const struct peer_id *peer = &o->at[path->count]->member.peer;
		const struct record *candidate = registry_find_record(s, RECORD_CANDIDATE, peer);
		struct probe_look *look = &path->looks[path->count];
		/* If two servers cannot reach each other, the standby gets the blame, which ends by itself. */
		const bool is_doubtful = is_serving && is_unreachable(candidate, target);

		*look = (struct probe_look){.observer = *peer};
		for (size_t i = 0; i < old.count; i++) /* what it saw while it was doubtful does not count later */
			if (peer_id_eq(&old.looks[i].observer, peer) && (is_doubtful || !old.looks[i].is_doubtful))
				*look = old.looks[i];
		look->is_candidate = candidate != NULL;
		look->is_doubtful = is_doubtful;
	}
}

/* In any other state, the application may be down for a reason that is reported already. */
bool registry_is_probed(const struct report *report)
{
	if (report->state == REPORT_RUNNING)
		return report->token && !json_object_get(report->details, REPORT_INTERRUPTED_KEY);
	return report->state == REPORT_STANDBY || report->state == REPORT_NOT_READY;
}

/* A change of state should not use up the limit, so an answer at the own address stands unless the change affects it.
 */
static void forget_outdated(struct registry_port *p, bool has_new_role)
{
	const bool is_always_open = p->target.runs_everywhere && !(has_new_role && p->target.opens_late);
	const bool is_still_stopped = !p->target.runs_everywhere && !has_new_role && p->serving.count == 0;

	for (size_t i = 0; i < p->serving.count; i++)
		p->was_failing |= p->serving.looks[i].was_accepted && p->serving.looks[i].last != PROBE_ACCEPTED;
	p->serving.count = 0;
	for (struct probe_look *look = p->own.looks; look < p->own.looks + p->own.count; look++)
		if (!is_still_stopped && !(is_always_open && look->last == PROBE_ACCEPTED))
			*look = (struct probe_look){.observer = look->observer};
}

static void update_paths(const struct registry *r, struct registry_entry *own, const struct observers *voters)
{
	const struct port_proofs *ports = &own->record.report.evidence.ports;
	const struct observers o = choose_observers(r, own->service, voters);
	const bool is_holder = own->record.report.state == REPORT_RUNNING;
	struct registry_port *paths = xcalloc(ports->count + 1, sizeof(*paths));

	for (size_t i = 0; i < ports->count; i++) {
		const struct probe_target *target = &ports->at[i].target;

		for (size_t k = 0; k < own->port_count; k++)
			if (proofs_find(ports, &own->ports[k].target) == &ports->at[i])
				paths[i] = own->ports[k];
		paths[i].target = *target;
		if (own->has_new_state)
			forget_outdated(&paths[i], is_holder != own->was_holder);
		if (is_holder)
			set_observers(own->service, &o, target, true, &paths[i].serving);
		if (!is_holder || target->ip[0])
			set_observers(own->service, &o, target, false, &paths[i].own);
	}
	free(own->ports);
	own->ports = paths;
	own->port_count = ports->count;
	own->has_new_state = false;
	own->was_holder = is_holder;
}

/* ---- requests ---- */

/* A limit in a firewall counts by source, port and IP version, whichever service the port belongs to. */
static struct probe_budget *get_budget(struct registry *r, const struct due_probe *d, mono_t now)
{
	const bool is_ipv6 = strchr(d->target->ip, ':') != NULL;
	struct registry_budget *unused = NULL;

	for (size_t i = 0; i < r->budget_count; i++) {
		struct registry_budget *b = &r->budgets[i];

		if (b->port == d->target->port && b->is_ipv6 == is_ipv6 && peer_id_eq(&b->observer, &d->look->observer))
			return &b->probes;
		if (probe_is_idle(&b->probes, now))
			unused = b;
	}
	if (!unused) {
		r->budgets = xrealloc(r->budgets, (r->budget_count + 1) * sizeof(*r->budgets));
		unused = &r->budgets[r->budget_count++];
	}
	*unused = (struct registry_budget){.observer = d->look->observer, .port = d->target->port, .is_ipv6 = is_ipv6};
	return &unused->probes;
}

static void list_due(
	struct registry *r, struct due_probe d, struct probe_path *path, mono_t now, struct due_probes *due)
{
	const bool is_direct = !d.is_serving && d.own->record.report.state == REPORT_RUNNING;

	for (d.look = path->looks; d.look < path->looks + path->count; d.look++) {
		d.at = probe_find_due(d.look, is_direct ? PROBE_DIRECT_MS : EVIDENCE_PROBE_INTERVAL_MS);
		d.is_urgent = !is_direct && probe_is_urgent(d.look);
		if (!mono_reached(d.at, now)) {
			r->ports_at = mono_min(r->ports_at, d.at);
			continue;
		}
		due->at = xrealloc(due->at, (due->count + 1) * sizeof(*due->at));
		due->at[due->count++] = d;
	}
}

static int compare_due(const void *x, const void *y)
{
	const struct due_probe *a = x, *b = y;

	if (a->is_urgent != b->is_urgent)
		return b->is_urgent - a->is_urgent;
	if (a->is_urgent && a->is_serving != b->is_serving)
		return b->is_serving - a->is_serving;
	return mono_before(b->at, a->at) - mono_before(a->at, b->at);
}

static void ask_observer(struct registry *r, const struct due_probe *d, mono_t now)
{
	struct probe_budget *budget = get_budget(r, d, now);
	const mono_t room_at = probe_find_room(budget, d->is_urgent);
	struct registry_decision *x;

	if (!mono_reached(room_at, now)) {
		r->ports_at =
			mono_min(r->ports_at, d->look->is_starved ? room_at : mono_add_ms(now, 1)); /* to judge that */
		d->look->is_starved = true;
		return;
	}
	probe_spend(budget, now);
	d->look->is_starved = false;
	d->look->request = ++r->last_request;
	d->look->asked_at = now;
	x = registry_queue(r, REGISTRY_PROBE, d->own->service->name);
	x->conn = registry_find_link(r, &d->look->observer)->member.conn;
	x->probe = (struct registry_request){d->look->request, *d->target, d->is_serving};
}

void registry_tick_ports(struct registry *r, wall_t wall, mono_t now)
{
	struct due_probes due = {0};
	struct observers voters;

	if (!mono_reached(r->ports_at, now))
		return;
	voters = list_voters(r);
	r->ports_at = MONO_NEVER;
	for (size_t i = 0; i < r->service_count; i++) {
		struct registry_entry *own = registry_find_entry(r->services[i], RECORD_CANDIDATE, &r->self);

		if (!own || !own->is_attached || !registry_is_probed(&own->record.report) ||
			own->record.report.evidence.ports.count == 0)
			continue;
		update_paths(r, own, &voters);
		registry_judge_ports(r, own, wall, now);
		for (struct registry_port *p = own->ports; p < own->ports + own->port_count; p++) {
			list_due(r, (struct due_probe){own, &p->target, .is_serving = true}, &p->serving, now, &due);
			list_due(r, (struct due_probe){own, &p->target, .is_serving = false}, &p->own, now, &due);
		}
	}
	if (due.count > 0)
		qsort(due.at, due.count, sizeof(*due.at), compare_due);
	for (size_t i = 0; i < due.count; i++)
		ask_observer(r, &due.at[i], now);
	free(due.at);
}

static void note_outcome(struct probe_path *path, uint64_t request, enum probe_outcome outcome, bool is_near)
{
	for (struct probe_look *look = path->looks; look < path->looks + path->count; look++)
		if (look->request == request)
			probe_note(look, outcome, is_near);
}

void registry_probed(struct registry *r, const char *name, uint64_t request, enum probe_outcome outcome, bool is_near)
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct record *pause = registry_find_record(s, RECORD_PAUSE, NULL);
	struct registry_entry *own = registry_find_entry(s, RECORD_CANDIDATE, &r->self);

	/* An operator may stop the application of a paused service. */
	if (own && own->was_holder && pause && pause->is_paused && outcome != PROBE_ACCEPTED)
		outcome = PROBE_ABSTAINED;
	for (size_t i = 0; own && i < own->port_count; i++) {
		note_outcome(&own->ports[i].serving, request, outcome, is_near);
		note_outcome(&own->ports[i].own, request, outcome, is_near);
		if (probe_judge(&own->ports[i].serving, PROBE_REFUSED) == PROBE_FOUND_OPEN)
			own->ports[i].was_failing = false;
	}
	r->ports_at = MONO_ZERO;
}
