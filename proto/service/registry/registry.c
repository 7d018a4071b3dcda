/* SPDX-License-Identifier: Apache-2.0 */
/* registry.c: the table of records, and the changes that this node makes to it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"
#include "proto/service/registry/registry_private.h"

/* ---- the table ---- */

size_t registry_index_after(const struct registry *r, const char *name)
{
	size_t low = 0, high = r->service_count;

	while (low < high) {
		size_t mid = (low + high) / 2;

		if (strcmp(r->services[mid]->name, name) <= 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

struct registry_service *registry_find_service(const struct registry *r, const char *name)
{
	size_t i = registry_index_after(r, name);

	return i > 0 && strcmp(r->services[i - 1]->name, name) == 0 ? r->services[i - 1] : NULL;
}

static int compare_key(const struct record *record, enum record_kind kind, const struct peer_id *peer)
{
	if (record->kind != kind)
		return record->kind < kind ? -1 : 1;
	return kind == RECORD_CANDIDATE ? peer_id_cmp(&record->peer, peer) : 0;
}

struct registry_entry *registry_find_entry(const struct registry_service *s, enum record_kind kind,
	const struct peer_id *peer)
{
	for (size_t i = 0; s && i < s->entry_count; i++)
		if (compare_key(&s->entries[i]->record, kind, peer) == 0)
			return s->entries[i];
	return NULL;
}

const struct record *registry_find_record(const struct registry_service *s, enum record_kind kind,
	const struct peer_id *peer)
{
	const struct registry_entry *e = registry_find_entry(s, kind, peer);

	return e && !e->record.is_removed ? &e->record : NULL;
}

bool registry_is_candidate(const struct registry_entry *e)
{
	return e->record.kind == RECORD_CANDIDATE && !e->record.is_removed;
}

size_t registry_count_candidates(const struct registry_service *s)
{
	size_t count = 0;

	for (size_t i = 0; s && i < s->entry_count; i++)
		count += registry_is_candidate(s->entries[i]);
	return count;
}

struct registry_service *registry_get_service(struct registry *r, const char *name)
{
	struct registry_service *s = registry_find_service(r, name);
	size_t i = r->service_count;

	if (s)
		return s;
	s = xcalloc(1, sizeof(*s));
	(void)text_copy(s->name, sizeof(s->name), bytes_str(name));
	s->vacant_at = s->lease_until = MONO_NEVER;
	r->services = (struct registry_service **)xrealloc((void *)r->services, ++r->service_count * sizeof(void *));
	for (; i > 0 && strcmp(r->services[i - 1]->name, name) > 0; i--)
		r->services[i] = r->services[i - 1];
	r->services[i] = s;
	return s;
}

struct registry_decision *registry_queue(struct registry *r, enum registry_decision_kind kind, const char *name)
{
	struct registry_pending *p = xcalloc(1, sizeof(*p));

	p->decision.kind = kind;
	(void)text_copy(p->decision.name, sizeof(p->decision.name), bytes_str(name));
	list_append(&r->pending, &p->node);
	return &p->decision;
}

/* Without `text`, the record is deleted from the disk. */
static struct registry_decision *queue_store(struct registry *r, const struct record *record, const char *text)
{
	struct registry_decision *d = registry_queue(r, REGISTRY_STORE, record->name);
	char peer[PEER_ID_TEXT_SIZE];

	(void)snprintf(d->key, sizeof(d->key), "%s:%s", record->name,
		record->kind == RECORD_CANDIDATE ? peer_id_text(&record->peer, peer) : record_kind_name(record->kind));
	d->is_urgent = record->kind == RECORD_PAUSE || record->kind == RECORD_ORDER;
	list_entry(d, struct registry_pending, decision)->text = text ? xstrdup(text) : NULL;
	return d;
}

static void free_entry(struct registry_entry *e)
{
	list_remove(&e->node);
	record_deinit(&e->record);
	registry_reset_ports(e);
	free(e);
}

/* A service without entries is freed by registry_next(). */
void registry_delete_entry(struct registry *r, struct registry_entry *e)
{
	struct registry_service *s = e->service;
	size_t kept = 0;

	for (size_t i = 0; i < s->entry_count; i++)
		if (s->entries[i] != e)
			s->entries[kept++] = s->entries[i];
	s->entry_count = kept;
	s->has_changed |= registry_is_candidate(e) || e->record.kind == RECORD_ORPHAN;
	r->entry_count--;
	(void)queue_store(r, &e->record, NULL);
	free_entry(e);
}

static bool is_tombstone(const struct record *record)
{
	return record->is_removed || record->kind == RECORD_DISMISS;
}

/* The number of a tombstone is at least the time at which it was written. */
static bool has_expired(const struct record *record, wall_t wall)
{
	return is_tombstone(record) && record->seq + REGISTRY_TOMBSTONE_MS < wall_to_unsigned_ms(wall);
}

static bool make_room(struct registry *r)
{
	if (r->entry_count < REGISTRY_RECORDS_MAX)
		return true;
	list_each (node, &r->changes) {
		struct registry_entry *e = list_entry(node, struct registry_entry, node);

		if (is_tombstone(&e->record)) {
			registry_delete_entry(r, e);
			return true;
		}
	}
	return false;
}

static struct registry_entry *add_entry(struct registry *r, const struct record *record)
{
	struct registry_service *s = registry_get_service(r, record->name);
	struct registry_entry *e = xcalloc(1, sizeof(*e));
	size_t i = s->entry_count;

	e->service = s;
	e->ready_since = e->resume_by = e->silent_at = MONO_NEVER;
	list_init(&e->node);
	s->entries = (struct registry_entry **)xrealloc((void *)s->entries, ++s->entry_count * sizeof(void *));
	for (; i > 0 && compare_key(&s->entries[i - 1]->record, record->kind, &record->peer) > 0; i--)
		s->entries[i] = s->entries[i - 1];
	s->entries[i] = e;
	r->entry_count++;
	return e;
}

static struct registry_entry *find_same_key(const struct registry *r, const struct record *record)
{
	return registry_find_entry(registry_find_service(r, record->name), record->kind, &record->peer);
}

/* Puts the record into the table as its latest change. Returns NULL if there is no room. */
static struct registry_entry *insert_record(struct registry *r, struct record *take_record, mono_t send_at)
{
	struct registry_entry *e = find_same_key(r, take_record);

	if (!e && !make_room(r)) {
		record_deinit(take_record);
		return NULL;
	}
	if (!e)
		e = add_entry(r, take_record);
	record_deinit(&e->record);
	e->record = *take_record;
	e->change = ++r->last_change;
	e->source = 0;
	e->send_at = send_at;
	list_remove(&e->node);
	list_append(&r->changes, &e->node);
	return e;
}

/* ---- changes ---- */

static struct registry_entry *apply_record(struct registry *r, struct record *take_record, mono_t send_at, mono_t now)
{
	struct registry_entry *e = find_same_key(r, take_record);
	uint64_t announcement = take_record->report.exclusion.announcement;
	bool is_announcement = announcement && (!e || e->record.report.exclusion.announcement != announcement);

	if (e && (e->record.report.state != take_record->report.state || e->record.report.token != take_record->report.token))
		e->has_new_state = true;
	if (e && e->record.report.state != take_record->report.state)
		e->state_since_ms = take_record->seq;
	r->ports_at = MONO_ZERO;
	if (e || make_room(r))
		registry_queue_events(r, take_record);
	e = insert_record(r, take_record, send_at);
	if (!e)
		return NULL;
	queue_store(r, &e->record, e->record.text)->is_urgent |= is_announcement;
	if (registry_is_candidate(e))
		registry_note_candidate(r, e, is_announcement, now);
	e->service->has_changed |= e->record.kind != RECORD_DISMISS;
	registry_track(r, e->service, now);
	return e;
}

int registry_publish(struct registry *r, struct record draft, mono_t send_at, mono_t now)
{
	const struct registry_entry *old = find_same_key(r, &draft);
	struct record record;
	json_t *object;
	int err;

	if (old && draft.seq <= old->record.seq)
		draft.seq = old->record.seq + 1;
	if (draft.seq > LEASE_NUMBER_MAX)
		draft.seq = LEASE_NUMBER_MAX;
	object = record_encode(&draft);
	err = record_parse(object, &record);
	json_decref(object);
	while (err == P2P_ERR_TOO_LARGE && draft.report.evidence.is_present) { /* the state matters more */
		report_evidence_shorten(&draft.report.evidence);
		object = record_encode(&draft);
		err = record_parse(object, &record);
		json_decref(object);
	}
	if (err)
		return err;
	return apply_record(r, &record, send_at, now) ? 0 : P2P_ERR_FULL;
}

static struct record draft_record(const struct registry *r, enum record_kind kind, const char *name, wall_t wall)
{
	struct record draft = {.kind = kind, .peer = r->self, .seq = wall_to_unsigned_ms(wall)};

	(void)text_copy(draft.name, sizeof(draft.name), bytes_str(name));
	return draft;
}

static void mark_stopped(struct report *report)
{
	if (report->state == REPORT_STOPPED)
		return;
	if (report->token && report->cause_token != report->token) {
		report->cause = REPORT_CAUSE_STOPPED;
		report->cause_token = report->token;
	}
	report->state = REPORT_STOPPED;
	report->token = report->rank_token = 0;
	report->has_rank = false;
	(void)text_copy(report->reason, sizeof(report->reason), BYTES_LIT("its supervisor is not running"));
}

/* The end of a supervisor does not confirm its stop. That fact matters more than the other details, if they are full.
 */
static void publish_stopped(struct registry *r, struct record draft, mono_t send_at, mono_t now)
{
	const struct registry_entry *own = find_same_key(r, &draft);
	json_t *details = NULL;

	if (draft.report.state == REPORT_STUCK) {
		details = json_pack("{s:s}", REPORT_STUCK_KEY, "true");
		json_object_update(details, draft.report.details);
		if (!report_accepts_details(details)) {
			json_object_clear(details);
			json_object_set_new(details, REPORT_STUCK_KEY, json_string("true"));
		}
		draft.report.details = details;
	}
	mark_stopped(&draft.report);
	if (own)
		registry_carry_evidence(r, own, &draft.report);
	(void)registry_publish(r, draft, send_at, now); /* it needs room only if this node has lost its record */
	json_decref(details);
}

/* This node knows its own state best. The delay bounds the traffic of two machines that share a key. */
static void refute(struct registry *r, struct registry_entry *own, const struct record *other, mono_t now)
{
	struct record draft = own ? own->record : *other;

	draft.seq = other->seq + 1;
	if (!own) {
		publish_stopped(r, draft, mono_add_ms(now, REGISTRY_FORWARD_MS), now);
		return;
	}
	(void)registry_publish(r, draft, mono_add_ms(now, REGISTRY_FORWARD_MS), now); /* it replaces a record */
	if (own->record.report.exclusion.announcement) /* other members may have dropped the report */
		registry_note_candidate(r, own, true, now);
}

void registry_merge(struct registry *r, struct record *take_record, uint64_t conn, wall_t wall, mono_t now)
{
	struct registry_entry *e = find_same_key(r, take_record);
	bool is_own = take_record->kind == RECORD_CANDIDATE && peer_id_eq(&take_record->peer, &r->self);
	bool is_defined_here = e && (e->is_attached || (r->is_restored && !e->record.is_removed));
	const bool is_outdated = e ? record_compare(take_record, &e->record) <= 0 : has_expired(take_record, wall);

	if (is_outdated || (e && registry_restore_users(r, &e->record, take_record, now))) {
		record_deinit(take_record);
	} else if (is_own && (!take_record->is_removed || is_defined_here)) {
		refute(r, e, take_record, now);
		record_deinit(take_record);
	} else if ((e = apply_record(r, take_record, mono_add_ms(now, REGISTRY_FORWARD_MS), now))) {
		e->service->has_missed_end |= r->is_restored && e->record.kind == RECORD_ORPHAN && e->record.is_removed;
		e->source = conn;
		e->resume_by = MONO_NEVER;
	}
}

int registry_load(struct registry *r, struct bytes text, wall_t wall, mono_t now)
{
	static const struct json_limits limits = REGISTRY_LIMITS;
	struct registry_entry *e;
	struct record record;
	json_t *object = NULL;
	int err = message_load(text, &limits, &object);

	if (!err)
		err = record_parse(object, &record);
	json_decref(object);
	if (err)
		return err;
	e = insert_record(r, &record, now);
	if (!e)
		return P2P_ERR_FULL;
	r->was_loaded |= !is_tombstone(&e->record);
	if (e->record.report.exclusion.announcement) /* confirmations are not stored */
		registry_note_candidate(r, e, true, now);
	if (has_expired(&e->record, wall))
		registry_delete_entry(r, e);
	else if (registry_is_candidate(e) && peer_id_eq(&e->record.peer, &r->self))
		e->resume_by = mono_add_ms(now, REGISTRY_RESUME_MS); /* a daemon restart does not interrupt the service */
	return 0;
}

/* ---- requests of local clients ---- */

static int check_limits(const struct registry *r, const struct registry_service *s)
{
	size_t candidates = registry_count_candidates(s), services = 0;

	if (registry_find_record(s, RECORD_CANDIDATE, &r->self))
		return 0;
	if (registry_is_listed(s))
		return candidates < REGISTRY_CANDIDATES_MAX ? 0 : P2P_ERR_REFUSED;
	for (size_t i = 0; i < r->service_count; i++)
		services += registry_is_listed(r->services[i]);
	return services < REGISTRY_SERVICES_MAX ? 0 : P2P_ERR_FULL;
}

/* The new holder describes the failover, so that all nodes show the same cause and gap. */
static void note_start(struct registry *r, struct registry_service *s, uint64_t token, wall_t wall, mono_t now)
{
	const struct record *last = registry_find_record(s, RECORD_START, NULL);

	if ((last && last->token >= token) || s->start.token == token)
		return;
	s->start = (struct failover){.token = token, .time_ms = wall_to_unsigned_ms(wall), .to = r->self};
	s->start_by = now;
	s->running_before = s->running_token;
	if (!last || peer_id_eq(&last->peer, &r->self) || last->token == s->ordered_token)
		return;
	s->start.from = last->peer;
	registry_explain_failover(r, s, last, now, &s->start);
	/* The lease may have overtaken the report in which the old holder gives its reason. */
	if (s->start.cause != REPORT_CAUSE_OFFLINE)
		s->start_by = mono_add_ms(now, REGISTRY_CAUSE_MS);
}

static void publish_start(struct registry *r, struct registry_service *s, mono_t now)
{
	const struct record *last = registry_find_record(s, RECORD_START, NULL);
	enum report_cause cause = registry_find_cause(s, last);
	struct record draft = {.kind = RECORD_START, .peer = r->self, .seq = s->start.token, .token = s->start.token,
		.time_ms = s->start.time_ms};

	if (s->start.token == 0 || (cause == REPORT_CAUSE_NONE && mono_before(now, s->start_by)))
		return;
	memcpy(draft.name, s->name, sizeof(draft.name));
	registry_finish_failover(r, s, last, &s->start);
	if (!peer_id_is_none(&s->start.from))
		draft.failovers[draft.failover_count++] = s->start;
	for (size_t i = 0; last && i < last->failover_count && draft.failover_count < RECORD_FAILOVERS_MAX; i++)
		draft.failovers[draft.failover_count++] = last->failovers[i];
	s->start.token = 0;
	if (!last || last->token < draft.token)
		(void)registry_publish(r, draft, now, now); /* without room, only the history is missing */
}

int registry_report(struct registry *r, const char *name, const struct report *report, wall_t wall, mono_t now)
{
	struct registry_service *s = registry_find_service(r, name);
	const struct record *old = registry_find_record(s, RECORD_CANDIDATE, &r->self);
	const struct registry_entry *orphan = registry_find_entry(s, RECORD_ORPHAN, NULL);
	struct record draft = draft_record(r, RECORD_CANDIDATE, name, wall);
	struct registry_entry *e;
	int err = check_limits(r, s);

	if (err)
		return err;
	if (s && report->state == REPORT_RUNNING && report->token == s->lease.token &&
		peer_id_eq(&s->lease.holder, &r->self)) {
		note_start(r, s, report->token, wall, now);
		publish_start(r, s, now);
	}
	if (orphan && orphan->record.seq >= draft.seq) /* the next orphan record gets its number from this report */
		draft.seq = orphan->record.seq + 1;
	draft.report = *report;
	e = find_same_key(r, &draft);
	if (old)
		registry_complete_cause(r, e, &draft.report);
	if (old && e->is_attached)
		e->seen_ms = wall_to_unsigned_ms(wall);
	registry_carry_evidence(r, e, &draft.report);
	if (!old || !report_is_same(&old->report, &draft.report))
		err = registry_publish(r, draft, now, now);
	if (err)
		return err;
	e = find_same_key(r, &draft);
	e->service->has_changed |= !e->is_attached;
	r->ports_at = MONO_ZERO;
	e->is_attached = true;
	e->is_silent = false;
	e->resume_by = MONO_NEVER;
	registry_track(r, e->service, now);
	return 0;
}

/* The number grows by one only, so that a tombstone that was written while this node was down still wins. */
void registry_detach(struct registry *r, const char *name, mono_t now)
{
	struct registry_entry *e = registry_find_entry(registry_find_service(r, name), RECORD_CANDIDATE, &r->self);
	struct record draft;

	if (!e)
		return;
	e->is_attached = e->is_silent = false;
	e->silent_at = MONO_NEVER;
	draft = e->record;
	draft.report.token = 0;
	registry_complete_cause(r, e, &draft.report);
	e->resume_by = MONO_NEVER;
	if (e->record.is_removed || e->record.report.state == REPORT_STOPPED)
		return;
	publish_stopped(r, draft, now, now);
}

void registry_note_stall(struct registry *r, const char *name, mono_t now)
{
	const struct record *own = registry_find_record(registry_find_service(r, name), RECORD_CANDIDATE, &r->self);
	struct record draft;

	if (!own || own->report.token <= own->report.cause_token)
		return;
	draft = *own;
	draft.report.cause = REPORT_CAUSE_STALLED;
	draft.report.cause_token = own->report.token;
	(void)registry_publish(r, draft, now, now); /* it replaces a record of about the same size */
}

int registry_pause(struct registry *r, const char *name, bool on, const char *author, wall_t wall, mono_t now)
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct record *old = registry_find_record(s, RECORD_PAUSE, NULL);
	const bool is_paused = old && old->is_paused;
	struct record draft = draft_record(r, RECORD_PAUSE, name, wall);

	if (!registry_is_listed(s))
		return P2P_ERR_NOT_FOUND;
	if (!on && !is_paused)
		return P2P_ERR_EXISTS;
	if (on && is_paused && (!author || (old->author && strcmp(author, old->author) == 0)))
		return P2P_ERR_EXISTS;
	draft.is_paused = on;
	draft.author = author;
	return registry_publish_request(r, draft, now);
}

int registry_order(struct registry *r, const char *name, bool stop, uint64_t restart_token, const char *author,
	wall_t wall, mono_t now)
{
	struct record draft = draft_record(r, RECORD_ORDER, name, wall);

	draft.is_stopped = stop;
	draft.token = restart_token;
	draft.author = author;
	if (!registry_is_listed(registry_find_service(r, name)))
		return P2P_ERR_NOT_FOUND;
	return registry_publish_request(r, draft, now);
}

int registry_dismiss(struct registry *r, const char *lease, uint64_t token, wall_t wall, mono_t now)
{
	struct record draft = draft_record(r, RECORD_DISMISS, lease, wall);

	draft.token = token;
	return registry_publish(r, draft, now, now);
}

/* ---- time and decisions ---- */

static struct registry_entry *find_own_entry(const struct registry *r, const struct registry_service *s)
{
	return registry_find_entry(s, RECORD_CANDIDATE, &r->self);
}

void registry_tick(struct registry *r, wall_t wall, mono_t now)
{
	for (size_t i = 0; i < r->service_count; i++) {
		struct registry_service *s = r->services[i];
		struct registry_entry *own = find_own_entry(r, s);

		if (own && mono_reached(own->resume_by, now))
			registry_detach(r, s->name, now);
		if (own)
			registry_expire_supervisor(r, own, now);
		if (s->start.token)
			publish_start(r, s, now);
		registry_drop_obsolete_orphan(r, s, now);
		if (mono_reached(s->vacant_at, now))
			registry_track(r, s, now);
		registry_tick_outage(r, s, wall, now);
	}
	registry_tick_probes(r, now);
	registry_tick_ports(r, wall, now);
}

mono_t registry_deadline(const struct registry *r)
{
	mono_t deadline = mono_min(registry_send_deadline(r), registry_probe_deadline(r));

	for (size_t i = 0; i < r->service_count; i++) {
		const struct registry_service *s = r->services[i];
		const struct registry_entry *own = find_own_entry(r, s);

		deadline = mono_min(deadline, mono_min(s->vacant_at, s->lease_until));
		deadline = mono_min(deadline, registry_outage_deadline(r, s));
		if (s->start.token)
			deadline = mono_min(deadline, s->start_by);
		if (own)
			deadline = mono_min(deadline, mono_min(own->resume_by, own->silent_at));
		if (own && own->record.report.evidence.ports.count > 0)
			deadline = mono_min(deadline, r->ports_at);
	}
	return deadline;
}

static void free_service(struct registry_service *s)
{
	for (size_t i = 0; i < s->entry_count; i++)
		free_entry(s->entries[i]);
	free((void *)s->entries);
	free(s);
}

static bool next_change(struct registry *r, struct registry_decision *ret)
{
	size_t kept = 0;

	for (size_t i = 0; i < r->service_count; i++)
		if (r->services[i]->has_changed) {
			r->services[i]->has_changed = false;
			*ret = (struct registry_decision){.kind = REGISTRY_CHANGED};
			memcpy(ret->name, r->services[i]->name, sizeof(ret->name));
			return true;
		}
	for (size_t i = 0; i < r->service_count; i++)
		if (r->services[i]->entry_count > 0)
			r->services[kept++] = r->services[i];
		else
			free_service(r->services[i]);
	r->service_count = kept;
	return false;
}

static void free_pending(struct registry_pending *p)
{
	list_remove(&p->node);
	free(p->text);
	free(p);
}

bool registry_next(struct registry *r, mono_t now, struct registry_decision *ret)
{
	struct registry_pending *p;

	buf_reset(&r->text);
	if (registry_next_send(r, now, ret))
		return true;
	if (list_is_empty(&r->pending))
		return next_change(r, ret);
	p = list_entry(r->pending.next, struct registry_pending, node);
	*ret = p->decision;
	if (p->text)
		(void)buf_put_str(&r->text, p->text); /* it has no maximum */
	ret->text = buf_bytes(&r->text);
	free_pending(p);
	return true;
}

/* ---- life cycle ---- */

struct registry *registry_new(const struct peer_id *self)
{
	struct registry *r = xcalloc(1, sizeof(*r));

	r->self = *self;
	r->text = BUF_INIT;
	list_init(&r->changes);
	list_init(&r->pending);
	return r;
}

bool registry_is_empty(const struct registry *r)
{
	return r->service_count == 0;
}

void registry_free(struct registry *r)
{
	if (!r)
		return;
	for (size_t i = 0; i < r->service_count; i++)
		free_service(r->services[i]);
	list_each (node, &r->pending)
		free_pending(list_entry(node, struct registry_pending, node));
	free((void *)r->services);
	free(r->links);
	json_decref(r->description);
	free(r->budgets);
	buf_deinit(&r->text);
	free(r);
}
