/* SPDX-License-Identifier: Apache-2.0 */
/* registry_events.c: the events that follow from a new record. Every member derives the same ones. */
#include "proto/base/text.h"
#include "proto/service/registry/registry_private.h"

static void queue_starts(struct registry *r, const struct record *old, const struct record *next)
{
	/* A node that joins later hears only of the last start. */
	uint64_t known = old ? old->token : next->token - 1;

	for (size_t i = next->failover_count; i-- > 0;)
		if (next->failovers[i].token > known) {
			registry_queue(r, REGISTRY_MOVED, next->name)->failover = next->failovers[i];
			registry_get_service(r, next->name)->failovers_seen++;
		}
	if (next->token > known && (next->failover_count == 0 || next->failovers[0].token != next->token))
		registry_queue(r, REGISTRY_STARTED, next->name)->failover = (struct failover){
			.token = next->token, .time_ms = next->time_ms, .to = next->peer, .gap_ms = -1};
}

static struct pg_loss read_loss(const struct record *record)
{
	struct pg_status copy = {0};

	(void)pg_status_decode(json_string_value(json_object_get(record->report.details, PG_STATUS_KEY)), &copy);
	return copy.loss;
}

/* The first reports of a supervisor have no status, so the last record alone would not show what is new. */
static void queue_loss(struct registry *r, const struct record *next)
{
	struct registry_entry *e = registry_find_entry(registry_find_service(r, next->name), next->kind, &next->peer);
	struct pg_loss loss = read_loss(next);
	uint64_t last_ms = e ? read_loss(&e->record).time_ms : 0;
	struct registry_decision *d;

	if (last_ms)
		e->loss_ms = last_ms;
	if (loss.time_ms == 0 || (e && loss.time_ms == e->loss_ms))
		return;
	d = registry_queue(r, REGISTRY_DISCARDED, next->name);
	d->failover = (struct failover){.token = loss.time_ms, .time_ms = loss.time_ms, .to = next->peer, .gap_ms = -1};
	d->loss = loss;
}

static void queue_operation(struct registry *r, enum registry_decision_kind kind, const struct record *next)
{
	struct registry_decision *d = registry_queue(r, kind, next->name);
	struct bytes authors = next->author ? bytes_str(next->author) : BYTES_NONE;
	struct author first;

	d->failover = (struct failover){.token = next->seq, .to = next->peer, .gap_ms = -1};
	if (author_list_next(&authors, &first, &d->failover.to))
		(void)author_write(first, d->author);
}

void registry_queue_events(struct registry *r, const struct record *next)
{
	const struct record *old = registry_find_record(registry_find_service(r, next->name), next->kind, &next->peer);

	if (next->is_removed)
		return;
	if (next->kind == RECORD_CANDIDATE)
		queue_loss(r, next);
	else if (next->kind == RECORD_START)
		queue_starts(r, old, next);
	else if (next->kind == RECORD_OUTAGE)
		registry_queue_outage(r, old, next);
	else if (next->kind == RECORD_DISMISS)
		registry_queue(r, REGISTRY_DISMISSED, next->name)->failover.token = next->token;
	else if (next->kind == RECORD_ORDER && (next->is_stopped ? !(old && old->is_stopped) : next->token != 0))
		queue_operation(r, next->is_stopped ? REGISTRY_STOPPED : REGISTRY_RESTARTED, next);
	else if (next->kind == RECORD_PAUSE && next->is_paused != (old && old->is_paused))
		queue_operation(r, next->is_paused ? REGISTRY_PAUSED : REGISTRY_RESUMED, next);
}
