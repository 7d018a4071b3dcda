/* SPDX-License-Identifier: Apache-2.0 */
/* sync.c: chooses the synchronous standbys (rules 3 and 5). */
#include <inttypes.h>
#include <string.h>

#include "proto/service/postgres/rules.h"

/* A standby that has diverged reports a flush position on its own timeline, and can be "streaming" for a moment at the
 * end of the old one. It must never acknowledge, so it has to have been sent WAL from beyond the fork. */
static bool is_following(const struct pg_record *r, const struct pg_sender *s)
{
	return s->is_streaming && (r->parent == 0 || s->sent > r->fork) && !pg_name_eq(&s->name, &r->primary);
}

bool pg_is_confirmed(const struct pg_record *r, bool is_ready, bool has_lag, uint32_t timeline)
{
	if (r->origin == 0)
		return true;
	/* A copy reports a lag only against a record whose history it has. */
	if (has_lag && timeline == r->timeline)
		return true;
	/* "Ready" spares a failover the wait for that. It may predate `r`, so `r` must continue its history. */
	if (r->adopted == r->timeline)
		return false;
	return is_ready && timeline >= r->adopted;
}

/* The highest position that `quorum` members of the set have flushed; 0 if there is none. */
static uint64_t quorum_position(const struct pg_set *set, const struct pg_record *r, const struct pg_observation *o)
{
	uint64_t best = 0;

	for (size_t i = 0; i < o->count; i++) {
		struct pg_set reached = {0};

		for (size_t k = 0; k < o->count; k++) {
			const struct pg_sender *s = &o->senders[k];

			if (is_following(r, s) && pg_set_has(set, s->name.text) && s->flushed >= o->senders[i].flushed)
				(void)pg_set_add(&reached, &s->name);
		}
		if (reached.count >= r->quorum && o->senders[i].flushed > best)
			best = o->senders[i].flushed;
	}
	return best;
}

static void forget_inactive(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o)
{
	if (s->barrier == 0) {
		if (!o->has_setting)
			return;
		for (size_t i = 0; i < o->count; i++)
			if (o->senders[i].can_acknowledge && !pg_set_has(&s->active, o->senders[i].name.text))
				return;
		s->barrier = o->flushed;
	}
	if (quorum_position(&s->active, r, o) >= s->barrier)
		r->standbys = s->active;
}

static const struct pg_stall *find_stall(const struct pg_sync *s, const struct pg_sender *x)
{
	for (size_t i = 0; i < s->stall_count; i++)
		if (pg_name_eq(&s->stalls[i].name, &x->name) && s->stalls[i].flushed == x->flushed)
			return &s->stalls[i];
	return NULL;
}

static void track_stalls(struct pg_sync *s, const struct pg_observation *o)
{
	struct pg_stall stalls[PG_STANDBYS_MAX];
	size_t count = 0;

	for (size_t i = 0; i < o->count && count < PG_STANDBYS_MAX; i++) {
		const struct pg_sender *x = &o->senders[i];
		const struct pg_stall *known = find_stall(s, x);

		if (x->flushed < o->flushed)
			stalls[count++] = known ? *known : (struct pg_stall){x->name, x->flushed, o->now_ms};
	}
	memcpy(s->stalls, stalls, count * sizeof(stalls[0]));
	s->stall_count = count;
}

/* A standby whose disk hangs stays connected until wal_sender_timeout. */
static bool is_hung(const struct pg_sync *s, const struct pg_sender *x, const struct pg_observation *o)
{
	const struct pg_stall *stall = find_stall(s, x);

	return stall && o->now_ms - stall->since_ms >= PG_ALONE_MS;
}

static bool is_useful(const struct pg_sync *s, const struct pg_record *r, const struct pg_sender *x,
	const struct pg_observation *o, uint64_t max_lag)
{
	if (!is_following(r, x))
		return false;
	/* Its database has the commits, whatever has become of its supervisor or p2posd. */
	if (pg_set_has(&s->active, x->name.text))
		return x->can_answer || x->is_candidate;
	if (!x->can_answer)
		return false;
	if (x->is_unconfirmed)
		return false;
	/* A standby that lags is admitted only while commits would otherwise block. */
	if (s->active.count < r->quorum && !s->is_waived)
		return true;
	return x->flushed >= o->flushed || o->flushed - x->flushed <= max_lag;
}

static bool would_abstain(const struct pg_sender *x)
{
	return x->is_starting || x->ignores_reloads || !x->can_answer;
}

/* A standby that cannot answer an election would delay a failover, so it acknowledges only for lack of others. */
static bool needs_abstaining_standbys(
	const struct pg_sync *s, const struct pg_record *r, const struct pg_observation *o, uint64_t max_lag)
{
	size_t open = 0;

	for (size_t i = 0; i < o->count; i++) {
		const struct pg_sender *x = &o->senders[i];

		if (!would_abstain(x) && is_useful(s, r, x, o, max_lag) && !is_hung(s, x, o))
			open++;
	}
	return open < r->quorum;
}

enum standbys { STANDBYS_NONE, STANDBYS_HUNG, STANDBYS_WORKING };

static enum standbys choose_active(
	struct pg_sync *s, struct pg_record *r, const struct pg_observation *o, uint64_t max_lag)
{
	bool needs_abstaining = needs_abstaining_standbys(s, r, o, max_lag);
	struct pg_set healthy = {0};
	size_t hung = 0;

	for (size_t i = 0; i < o->count; i++) {
		const struct pg_sender *x = &o->senders[i];

		if (!is_useful(s, r, x, o, max_lag))
			continue;
		if (would_abstain(x) && !needs_abstaining)
			continue;
		if (is_hung(s, x, o)) {
			hung += pg_set_has(&s->active, x->name.text);
		} else if (pg_set_add(&r->standbys, &x->name)) {
			(void)pg_set_add(&s->active, &x->name);
			(void)pg_set_add(&healthy, &x->name);
		}
	}
	if (healthy.count < s->active.count && healthy.count >= r->quorum) {
		s->active = healthy;
		s->barrier = 0;
	}
	if (healthy.count >= r->quorum)
		r->is_new = false;
	/* With fewer than W, the commits of a new service would wait until the operator reaches the next server. */
	if (healthy.count > 0 && !r->is_new)
		return STANDBYS_WORKING;
	return hung > 0 && hung >= s->active.count ? STANDBYS_HUNG : STANDBYS_NONE;
}

/* Rule 8. What only the primary or an inactive standby has must not count beyond the barrier, because they are
 * forgotten as soon as the others have reached that. */
static uint64_t find_position(const struct pg_sync *s, const struct pg_record *r, const struct pg_observation *o)
{
	if (r->quorum == 0)
		return o->flushed;
	if (pg_is_alone(r) && s->barrier == 0)
		return o->flushed;
	return quorum_position(&s->active, r, o);
}

/* A standby that shuts down closes its connection. A fault of the network or a power cut leaves that open. */
static bool have_standbys_left(const struct pg_sync *s, const struct pg_observation *o)
{
	for (size_t i = 0; i < o->count; i++)
		if (pg_set_has(&s->active, o->senders[i].name.text))
			return false;
	return s->has_streamed;
}

int64_t pg_sync_find_deadline(const struct pg_sync *s, const struct pg_observation *o)
{
	int64_t due_ms = s->alone_at_ms;

	if (due_ms == 0)
		return 0;
	if (have_standbys_left(s, o))
		due_ms -= PG_ALONE_MS - PG_CLOSED_MS;
	return due_ms > s->excused_ms ? due_ms : s->excused_ms;
}

bool pg_sync_has_suspect(const struct pg_sync *s, int64_t now_ms)
{
	for (const struct pg_stall *x = s->stalls; x < s->stalls + s->stall_count; x++)
		if (pg_set_has(&s->active, x->name.text) && now_ms - x->since_ms < PG_ALONE_MS)
			return true;
	return s->active.count > 0 && now_ms < s->alone_at_ms;
}

void pg_sync_step(struct pg_sync *s, struct pg_record *r, const struct pg_observation *o, uint64_t max_lag)
{
	uint64_t position = find_position(s, r, o);

	if (position > r->position)
		r->position = position;
	if (r->quorum == 0)
		return;
	if (s->active.count < r->standbys.count && !s->is_waived)
		forget_inactive(s, r, o);
	track_stalls(s, o);
	switch (choose_active(s, r, o, max_lag)) {
	case STANDBYS_WORKING:
		s->alone_at_ms = 0;
		s->has_streamed = true;
		s->is_waived = false;
		return;
	case STANDBYS_HUNG: s->alone_at_ms = o->now_ms; break;
	case STANDBYS_NONE:
		if (s->alone_at_ms == 0)
			s->alone_at_ms = o->now_ms + PG_ALONE_MS;
		break;
	}
	if ((o->may_be_alone || r->is_new) && o->now_ms >= pg_sync_find_deadline(s, o)) {
		s->active.count = 0;
		s->barrier = 0;
		s->is_waived = true;
		r->standbys = (struct pg_set){{r->primary}, 1};
	}
}

void pg_sync_print(struct buf *out, const struct pg_sync *s, uint32_t quorum)
{
	if (s->is_waived)
		return;
	(void)buf_printf(out, "ANY %" PRIu32 " (%s", quorum, s->active.count ? "" : PG_NAME_PREFIX "none");
	for (size_t i = 0; i < s->active.count; i++)
		(void)buf_printf(out, "%s%s", i ? "," : "", s->active.at[i].text);
	(void)buf_put_u8(out, ')');
}
