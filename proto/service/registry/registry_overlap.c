/* SPDX-License-Identifier: Apache-2.0 */
/* registry_overlap.c: compares the resources of candidates, and confirms announcements (network/exclusion.h). */
#include "proto/p2pos/quorum.h"
#include "proto/service/registry/registry_private.h"

/* ---- candidates of one service ---- */

static const struct record *find_last_running(const struct registry_service *s)
{
	const struct record *holder = registry_find_record(s, RECORD_CANDIDATE, &s->lease.holder);
	const struct record *start = registry_find_record(s, RECORD_START, NULL);

	if (holder && holder->report.state == REPORT_RUNNING)
		return holder;
	return start ? registry_find_record(s, RECORD_CANDIDATE, &start->peer) : NULL;
}

bool registry_find_loss(
	const struct registry *r, const char *name, const struct peer_id *peer, char ret[RESOURCE_LIST_LOSS_SIZE])
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct record *to = registry_find_record(s, RECORD_CANDIDATE, peer);
	const struct record *from = to ? find_last_running(s) : NULL;

	return from && resource_list_describe_loss(&from->resources, from->report.summary, &to->resources, ret);
}

/* ---- candidates of different services ---- */

/* Two services on one server are excluded by its kernel. `own` may be NULL. */
static bool is_overlap(const struct record *own, const struct record *other)
{
	if (!own)
		return false;
	if (!resource_list_overlaps(&own->resources, &other->resources, NULL))
		return false;
	return !peer_id_eq(&own->peer, &other->peer);
}

static bool is_current(const struct registry *r, const struct registry_entry *e, mono_t now)
{
	const struct registry_lease *lease = &e->service->lease;
	const struct report *report = &e->record.report;

	if (peer_id_eq(&lease->holder, &e->record.peer))
		return true;
	if (mono_since_ms(now, e->changed_at) < (int64_t)report->term_ms) /* it may have overtaken all other news */
		return true;
	if (!registry_is_online(r, &e->record.peer))
		return false;
	if (!report->token) /* a tiebreaker needs no lease */
		return true;
	if (report->cause == REPORT_CAUSE_STALLED && report->cause_token == report->token)
		return false;
	return !registry_is_superseded(e);
}

/* Returns whether it has visited any. */
static bool visit_service(const struct registry *r, const struct record *own, const struct registry_service *s,
	mono_t now, void (*visit)(void *arg, const struct registry_overlap *o), void *arg)
{
	bool has_visited = false;

	for (size_t i = 0; i < s->entry_count; i++) {
		const struct registry_entry *e = s->entries[i];
		struct buf keys = BUF_INIT;

		if (!is_overlap(own, &e->record))
			continue;
		(void)resource_list_overlaps(&own->resources, &e->record.resources, &keys);
		visit(arg, &(struct registry_overlap){.record = &e->record,
				   .addresses = buf_cstr(&keys),
				   .is_online = registry_is_online(r, &e->record.peer),
				   .is_current = is_current(r, e, now)});
		buf_deinit(&keys);
		has_visited = true;
	}
	return has_visited;
}

void registry_visit_overlaps(const struct registry *r, const char *name, mono_t now,
	void (*visit)(void *arg, const struct registry_overlap *o), void *arg)
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct record *own = registry_find_record(s, RECORD_CANDIDATE, &r->self);
	bool is_contested = false;

	if (!own || own->resources.address_count == 0)
		return;
	for (size_t i = 0; i < r->service_count; i++)
		if (r->services[i] != s)
			is_contested |= visit_service(r, own, r->services[i], now, visit, arg);
	if (is_contested)
		(void)visit_service(r, own, s, now, visit, arg);
}

bool registry_concerns_member(const struct registry *r, const struct registry_entry *e, const struct peer_id *peer)
{
	if (e->record.kind != RECORD_CANDIDATE)
		return false;
	if (peer_id_eq(&e->record.peer, peer)) /* it may have won over the member's report */
		return true;
	for (size_t i = 0; i < r->service_count; i++) {
		if (r->services[i] == e->service)
			continue;
		if (is_overlap(registry_find_record(r->services[i], RECORD_CANDIDATE, peer), &e->record))
			return true;
	}
	return false;
}

/* ---- announcements ---- */

static bool is_majority(const struct registry *r, size_t count)
{
	return quorum_of(count, r->voter_count).is_reached;
}

/* Of voters, including this node. */
static size_t count_confirmations(const struct registry *r, uint64_t change)
{
	const struct registry_link *own = registry_find_link(r, &r->self);
	size_t count = own && own->member.is_non_voting ? 0 : 1;

	for (size_t i = 0; i < r->link_count; i++)
		if (!r->links[i].member.is_non_voting)
			count += r->links[i].confirmed >= change;
	return count;
}

void registry_count_confirmations(struct registry *r)
{
	r->announcing = 0;
	for (size_t i = 0; i < r->service_count; i++) {
		struct registry_entry *e = registry_find_entry(r->services[i], RECORD_CANDIDATE, &r->self);

		if (!e || !e->announcing)
			continue;
		if (r->link_count > 0 && is_majority(r, count_confirmations(r, e->announcing))) {
			e->announcing = 0;
			e->service->has_changed = true;
		} else if (e->announcing > r->announcing) {
			r->announcing = e->announcing;
		}
	}
}

void registry_note_candidate(struct registry *r, struct registry_entry *e, bool is_announcement, mono_t now)
{
	e->changed_at = now;
	if (is_announcement && peer_id_eq(&e->record.peer, &r->self)) {
		e->announcing = e->change;
		e->announced_at = now;
		registry_count_confirmations(r);
	}
	for (size_t i = 0; i < r->service_count && e->record.resources.address_count > 0; i++)
		if (is_overlap(registry_find_record(r->services[i], RECORD_CANDIDATE, &r->self), &e->record))
			r->services[i]->has_changed = true;
}

/* A lease can be granted through a third member, or by voters that have no registry. No majority can confirm anything
 * to such a node, so it gives the records time to spread. */
static bool has_spread(const struct registry *r, const struct registry_entry *e, mono_t now)
{
	if (!is_majority(r, r->voters_online))
		return false;
	for (size_t i = 0; i < r->link_count; i++)
		if (r->links[i].member.conn && r->links[i].confirmed < e->announcing)
			return false;
	return mono_since_ms(now, mono_max(e->announced_at, r->reached_at)) >= REGISTRY_SPREAD_MS;
}

uint64_t registry_find_announced(const struct registry *r, const char *name, mono_t now)
{
	const struct registry_entry *e = registry_find_entry(registry_find_service(r, name), RECORD_CANDIDATE, &r->self);

	if (!e)
		return 0;
	if (e->announcing && !has_spread(r, e, now))
		return 0;
	return e->record.report.exclusion.announcement;
}
