/* SPDX-License-Identifier: Apache-2.0 */
/* registry_removal.c: what becomes of a service that loses its last candidate.
 *
 * If an operator removes that candidate from the service, the service ends. If its server leaves the cluster instead,
 * clients may still need the service, so an orphan record keeps it listed.
 *
 * Every member writes that record when it learns of the membership change, which may be days later. Its number
 * therefore comes from the records that the member has, not from the clock, and whatever the member has missed wins. */
#include <string.h>

#include "proto/base/err.h"
#include "proto/service/registry/registry_private.h"

bool registry_is_listed(const struct registry_service *s)
{
	return registry_count_candidates(s) > 0 || registry_find_record(s, RECORD_ORPHAN, NULL);
}

/* The time of the last report or start. */
static uint64_t find_latest_ms(const struct registry_service *s)
{
	uint64_t latest = 0;

	for (size_t i = 0; i < s->entry_count; i++) {
		const struct record *record = &s->entries[i]->record;
		uint64_t ms = record->kind == RECORD_CANDIDATE ? record->seq : record->time_ms;

		if (ms > latest)
			latest = ms;
	}
	return latest;
}

/* ---- membership changes ---- */

static bool was_removed_since(const struct registry_entry *e, uint64_t ms)
{
	return e && e->record.is_removed && e->record.seq >= ms;
}

static bool is_obsolete(const struct registry_service *s, const struct record *orphan)
{
	const struct registry_entry *start = registry_find_entry(s, RECORD_START, NULL);

	/* A new candidate has run the service. */
	if (start && start->record.time_ms > orphan->seq)
		return true;
	/* Candidates that are removed at the same time each take the other for the last one. */
	return was_removed_since(registry_find_entry(s, RECORD_CANDIDATE, &orphan->peer), orphan->seq);
}

void registry_drop_obsolete_orphan(struct registry *r, struct registry_service *s, mono_t now)
{
	const struct record *orphan = registry_find_record(s, RECORD_ORPHAN, NULL);

	if (!orphan || !is_obsolete(s, orphan))
		return;
	registry_delete_entry(r, registry_find_entry(s, RECORD_ORPHAN, NULL));
	registry_track(r, s, now);
}

static bool is_of_former_member(const struct registry *r, const struct record *record)
{
	if (record->kind != RECORD_CANDIDATE)
		return false;
	if (peer_id_eq(&record->peer, &r->self))
		return false;
	if (!record->is_removed && registry_is_barred(r, record->name, &record->peer))
		return true;
	return !registry_find_link(r, &record->peer);
}

static void publish_orphan(struct registry *r, const struct registry_service *s, const struct record *last, mono_t now)
{
	const struct registry_entry *old = registry_find_entry(s, RECORD_ORPHAN, NULL);
	struct record draft = {.kind = RECORD_ORPHAN, .peer = last->peer, .seq = find_latest_ms(s)};

	if (old && old->record.seq >= draft.seq)
		return;
	memcpy(draft.name, s->name, sizeof(draft.name));
	/* Only a table that is full without any tombstone has no room. */
	(void)registry_publish(r, draft, mono_add_ms(now, REGISTRY_FORWARD_MS), now);
}

void registry_drop_former_members(struct registry *r, struct registry_service *s, mono_t now)
{
	const struct record *leaving = NULL;
	bool has_candidate = false;

	for (size_t i = 0; i < s->entry_count; i++) {
		if (!registry_is_candidate(s->entries[i]))
			continue;
		if (is_of_former_member(r, &s->entries[i]->record))
			leaving = &s->entries[i]->record;
		else
			has_candidate = true;
	}
	if (leaving && !has_candidate)
		publish_orphan(r, s, leaving, now);
	for (size_t i = s->entry_count; i-- > 0;) {
		const struct record *record = &s->entries[i]->record;

		if (record->is_removed && !has_candidate) /* is_obsolete() needs it */
			continue;
		if (!is_of_former_member(r, record))
			continue;
		registry_note_barred(r, record);
		registry_delete_entry(r, s->entries[i]);
	}
}

/* ---- an operator's request ---- */

static void publish_tombstone(struct registry *r, const struct record *old, uint64_t seq, mono_t now)
{
	struct record draft = {.seq = seq, .is_removed = true};

	if (!old)
		return;
	draft.kind = old->kind;
	draft.peer = old->peer;
	memcpy(draft.name, old->name, sizeof(draft.name));
	(void)registry_publish(r, draft, now, now); /* it replaces a larger record, or another tombstone */
}

/* The orphan record gets a tombstone even if there is none, because a member that is offline may write one later. */
static void end_service(struct registry *r, const struct registry_service *s, uint64_t wall_ms, mono_t now)
{
	struct record orphan = {.kind = RECORD_ORPHAN, .peer = r->self};
	uint64_t latest = find_latest_ms(s);

	memcpy(orphan.name, s->name, sizeof(orphan.name));
	publish_tombstone(r, &orphan, wall_ms > latest ? wall_ms : latest + 1, now);
	publish_tombstone(r, registry_find_record(s, RECORD_PAUSE, NULL), wall_ms, now);
	publish_tombstone(r, registry_find_record(s, RECORD_ORDER, NULL), wall_ms, now);
	publish_tombstone(r, registry_find_record(s, RECORD_START, NULL), wall_ms, now);
	publish_tombstone(r, registry_find_record(s, RECORD_OUTAGE, NULL), wall_ms, now);
}

int registry_forget(struct registry *r, const char *name, const struct peer_id *peer, wall_t wall, mono_t now)
{
	const struct registry_service *s = registry_find_service(r, name);
	const struct registry_entry *e = registry_find_entry(s, RECORD_CANDIDATE, peer ? peer : &r->self);
	struct registry_candidate c;
	int err = P2P_ERR_EXISTS;

	if (!registry_is_listed(s))
		return P2P_ERR_NOT_FOUND;
	if (e && registry_find_candidate(r, name, &e->record.peer, now, &c)) {
		if (c.is_self ? e->is_attached : c.state != REPORT_STOPPED)
			return P2P_ERR_BUSY;
		publish_tombstone(r, &e->record, wall_to_unsigned_ms(wall), now);
		err = 0;
	}
	if (registry_count_candidates(s) > 0)
		return err;
	if (peer && registry_find_record(s, RECORD_ORPHAN, NULL))
		return err;
	end_service(r, s, wall_to_unsigned_ms(wall), now);
	return 0;
}

/* ---- a restored backup ---- */

void registry_note_restore(struct registry *r)
{
	r->is_restored = true;
}

void registry_stop_ended_services(struct registry *r, wall_t wall, mono_t now)
{
	r->is_restored = false;
	for (size_t i = 0; i < r->service_count; i++) {
		const struct registry_service *s = r->services[i];

		if (!s->has_missed_end || !registry_find_record(s, RECORD_CANDIDATE, &r->self))
			continue;
		/* An operator has added it again. */
		if (registry_count_candidates(s) > 1 || registry_find_record(s, RECORD_START, NULL))
			continue;
		(void)registry_order(
			r, s->name, true, 0, NULL, wall, now); /* the tombstones of the service make room */
	}
}
