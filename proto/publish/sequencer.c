/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/publish/sequencer.h"

#include <assert.h>
#include <string.h>

#include "proto/base/enum.h"
#include "proto/p2pos/quorum.h"

#define READ_MS           20 /* between two reads of the record ... */
#define READ_PER_VOTER_MS 4  /* ... and this much more for each voter, because every voter answers */
#define SYNC_MS           500

static const struct enum_label outcomes[] = {SEQUENCER_OUTCOMES(ENUM_LABEL)};

const char *sequencer_outcome_name(enum sequencer_outcome outcome)
{
	return ENUM_GET(outcomes, outcome).name;
}

const char *sequencer_outcome_text(enum sequencer_outcome outcome)
{
	return ENUM_GET(outcomes, outcome).text;
}

bool sequencer_is_success(const struct sequencer_change *change, enum sequencer_outcome outcome)
{
	if (outcome == SEQUENCER_CONFIRMED || outcome == SEQUENCER_UNORDERED)
		return true;
	if (change->mode == SEQUENCER_OVERRIDING)
		return true;
	if (change->mode == SEQUENCER_RESETTING) /* every later snapshot keeps the reset */
		return true;
	if (change->mode != SEQUENCER_FORCED)
		return false;
	return outcome != SEQUENCER_CONFLICT && outcome != SEQUENCER_SUPERSEDED;
}

/* ---- which changes the voters order ---- */

static enum sequencer_mode choose_mode(
	const struct snapshot *next, const struct snapshot *current, enum sequencer_override override)
{
	/* A limited key could otherwise give the former voters to a node that has missed a change. */
	if (next->basis && !reset_is_exempt(&next->reset, next->hash))
		return SEQUENCER_ORDERED;
	if (current && next->reset.number > current->reset.number && !snapshot_is_later_generation(next, current))
		return override == OVERRIDE_NOTHING ? SEQUENCER_RESETTING : SEQUENCER_OVERRIDING;
	/* The core must see a second snapshot with the same timestamp, to keep the evidence. */
	if (current && snapshot_is_conflict(next, current))
		return SEQUENCER_OVERRIDING;
	if (override == OVERRIDE_NOTHING)
		return SEQUENCER_ORDERED;
	return override == OVERRIDE_QUORUM ? SEQUENCER_FORCED : SEQUENCER_OVERRIDING;
}

struct sequencer_change sequencer_describe_change(
	const struct snapshot *next, const struct snapshot *current, enum sequencer_override override, mono_t now)
{
	struct sequencer_change change = {.mode = choose_mode(next, current, override),
		.next = snapshot_stamp(next),
		.is_limited = next->basis != NULL,
		.expects_quorum = true,
		.received_at = now};

	if (current)
		change.base = snapshot_stamp(current);
	if (change.next.reset == 0) /* the core attaches the current reset to a snapshot that has none */
		change.next.reset = change.base.reset;
	return change;
}

/* ---- facts ---- */

static bool is_same(const struct snapshot_stamp *a, const struct snapshot_stamp *b)
{
	return snapshot_stamp_cmp(a, b) == 0;
}

static bool is_newer(const struct snapshot_stamp *a, const struct snapshot_stamp *b)
{
	return snapshot_stamp_cmp(a, b) > 0;
}

static bool is_current(const struct sequencer_facts *f, const struct snapshot_stamp *stamp)
{
	const struct snapshot *held = core_snapshot(f->core);
	const struct snapshot_stamp current = held ? snapshot_stamp(held) : (struct snapshot_stamp){0};

	return is_same(&current, stamp);
}

static enum core_state read_state(const struct sequencer_facts *f)
{
	struct core_view view;

	core_view(f->core, f->wall, f->now, &view);
	return view.state;
}

enum evidence { EVIDENCE_ACCEPTED, EVIDENCE_SHOWN };

/* L-17. Later changes must start from a confirmed snapshot, so it has to survive the loss of this node. */
static bool is_on_quorum(const struct sequencer *s, const struct sequencer_facts *f, enum evidence evidence)
{
	size_t voters = 0, copies = 0, copies_on_old_voters = 0;
	struct core_member m;

	for (size_t i = 0; core_member_at(f->core, i, f->wall, f->now, &m); i++) {
		const bool has_copy = evidence == EVIDENCE_SHOWN ? m.has_shown_snapshot : m.has_snapshot;

		voters += !m.is_non_voting;
		if (!m.self && !has_copy)
			continue;
		copies += !m.is_non_voting;
		copies_on_old_voters += voter_set_has(&s->old_voters, &m.peer);
	}
	if (quorum_of(copies, voters).is_reached)
		return true;
	return quorum_of(copies_on_old_voters, s->old_voters.count).is_reached;
}

/* Returns whether this cluster cannot keep the record, however long this node waits. */
static bool is_unordered(const struct sequencer *s, const struct sequencer_facts *f)
{
	if (is_same(&s->change.base, &(struct snapshot_stamp){0})) /* this is the first snapshot */
		return true;
	if (s->op_outcome == LEASES_VALUE_FULL) /* voters of earlier releases keep no room for the record */
		return true;
	/* The members that this node reaches would have told it of a voter set by now. They may be waiting for a member
	 * that never starts (L-10), and only a change can remove that one. */
	if (s->op_outcome == LEASES_VALUE_UNAGREED && f->leases.voters->count == 0 && is_on_quorum(s, f, EVIDENCE_ACCEPTED))
		return true;
	return f->leases.phase == LEASES_PHASE_UNAGREED;
}

/* A higher reset number is no protection against a later date: the node that has the snapshot attaches that reset to it. */
static bool could_adopt_reset(
	const struct snapshot_stamp *reserved, const struct snapshot_stamp *next, const struct snapshot *current)
{
	if (wall_cmp(reserved->issued_at, next->issued_at) <= 0)
		return false;
	if (reset_generation(reserved->reset) < reset_generation(next->reset))
		return false;
	return !reset_is_void(&current->reset, reserved->hash);
}

static bool is_void(const struct snapshot_stamp *reserved, const struct snapshot *current)
{
	return reserved->reset <= current->reset.number && reset_is_void(&current->reset, reserved->hash);
}

/* Returns whether the reserved snapshot would win against this change if it ever appeared. */
static bool is_outranked(const struct sequencer *s, const struct sequencer_facts *f)
{
	const struct snapshot_stamp *reserved = &s->record.reserved, *next = &s->change.next;

	if (is_newer(&s->record.confirmed, next))
		return true;
	if (is_void(reserved, core_snapshot(f->core)))
		return false;
	if (is_newer(reserved, next))
		return true;
	if (is_same(reserved, &s->record.confirmed))
		return false;
	return could_adopt_reset(reserved, next, core_snapshot(f->core));
}

static const struct snapshot_stamp *find_dated_ahead(
	const struct sequencer *s, const struct snapshot_stamp *next, const struct snapshot *current, wall_t wall)
{
	const struct snapshot_stamp *reserved = &s->record.reserved;

	if (is_same(reserved, &s->record.confirmed))
		return NULL;
	if (wall_cmp(reserved->issued_at, next->issued_at) <= 0)
		return NULL;
	if (is_void(reserved, current))
		return NULL;
	if (reserved->reset >= next->reset) /* with a date that the members accept, it is an ordinary conflict */
		return wall_cmp(reserved->issued_at, wall_add_sec(wall, SNAPSHOT_FUTURE_SEC)) > 0 ? reserved : NULL;
	if (!could_adopt_reset(reserved, next, current))
		return NULL;
	return wall_cmp(reserved->issued_at, wall) > 0 ? reserved : NULL;
}

const struct snapshot_stamp *sequencer_find_recoverable(
	const struct sequencer *s, const struct snapshot *current, wall_t wall)
{
	const struct snapshot_stamp *reserved = &s->record.reserved, stamp = snapshot_stamp(current);

	if (is_same(reserved, &s->record.confirmed))
		return NULL;
	if (reserved->reset > stamp.reset && reset_generation(reserved->reset) == reset_generation(stamp.reset))
		return reserved;
	return find_dated_ahead(s, &stamp, current, wall);
}

static bool is_blocked_by_date(const struct sequencer *s, const struct sequencer_facts *f)
{
	return find_dated_ahead(s, &s->change.next, core_snapshot(f->core), f->wall) != NULL;
}

/* A demoted voter counts as removed. */
static bool has_removed_voter(const struct sequencer_facts *f)
{
	for (size_t i = 0; i < f->leases.voters->count; i++)
		if (!snapshot_is_voter(core_snapshot(f->core), &f->leases.voters->ids[i]))
			return true;
	return false;
}

static enum sequencer_outcome explain_timeout(const struct sequencer *s, const struct sequencer_facts *f)
{
	if (read_state(f) != CORE_HEALTHY)
		return SEQUENCER_NO_QUORUM;
	if (s->is_applied && has_removed_voter(f))
		return SEQUENCER_VOTERS_BEHIND;
	if (s->op_outcome != LEASES_VALUE_OK)
		return SEQUENCER_NO_VOTERS;
	return s->is_applied ? SEQUENCER_NO_QUORUM : SEQUENCER_BUSY;
}

/* ---- actions ---- */

static enum sequencer_action finish(struct sequencer *s, enum sequencer_outcome outcome)
{
	assert(outcome != SEQUENCER_CONFIRMED || s->is_applied);
	if (is_same(&s->record.reserved, &s->change.next)) /* this node need not wait for a change that it has ended */
		s->takeover_at = MONO_ZERO;
	s->state = SEQUENCER_IDLE;
	s->outcome = outcome;
	return SEQUENCER_DONE;
}

static enum sequencer_action read_record(struct sequencer *s, const struct sequencer_facts *f)
{
	if (mono_before(f->now, s->read_at))
		return SEQUENCER_WAIT;
	s->op = (struct leases_value_op){.what = LEASES_VALUE_READ, .name = LEASE_VALUE_MEMBERSHIP};
	s->is_op_pending = true;
	return SEQUENCER_USE_VALUE;
}

static enum sequencer_action swap_record(struct sequencer *s, const struct publish_record *next)
{
	assert(s->has_record);
	assert(!is_newer(&s->record.confirmed, &next->confirmed));
	s->op = (struct leases_value_op){.what = LEASES_VALUE_SWAP,
		.name = LEASE_VALUE_MEMBERSHIP,
		.expected = bytes_of(s->value.text, s->value.len),
		.text = publish_record_print(next, s->proposal)};
	s->is_op_pending = true;
	return SEQUENCER_USE_VALUE;
}

static enum sequencer_action fetch_newer_snapshot(struct sequencer *s, const struct sequencer_facts *f)
{
	if (mono_before(f->now, s->sync_at))
		return SEQUENCER_WAIT;
	s->sync_at = mono_add_ms(f->now, SYNC_MS);
	return SEQUENCER_SYNC;
}

static enum sequencer_action apply(struct sequencer *s)
{
	s->state = SEQUENCER_APPLYING;
	return SEQUENCER_APPLY;
}

static void start_confirming(struct sequencer *s, bool is_applied, mono_t since)
{
	s->state = SEQUENCER_CONFIRMING;
	s->is_applied = is_applied;
	s->gives_up_at = mono_add_ms(since, SEQUENCER_PHASE_MS);
}

/* ---- reserving ---- */

static bool must_force(const struct sequencer *s, const struct sequencer_facts *f)
{
	if (s->change.mode != SEQUENCER_FORCED)
		return false;
	if (read_state(f) != CORE_HEALTHY)
		return true;
	if (f->leases.phase == LEASES_PHASE_BLOCKED)
		return true;
	if (s->op_outcome != LEASES_VALUE_OK)
		return true;
	return mono_reached(s->gives_up_at, f->now);
}

static bool must_wait_for_other_change(const struct sequencer *s, mono_t now)
{
	if (is_same(&s->record.reserved, &s->record.confirmed))
		return false;
	if (is_newer(&s->change.base, &s->record.reserved)) /* a forced change has replaced it */
		return false;
	return mono_before(now, s->takeover_at);
}

/* A forced revocation on an outdated node gives an old snapshot a higher reset number than the confirmed one has. The members
 * then attach that reset to the confirmed snapshot, unless it is void. Only in that case does a quorum take the old one. */
static bool may_lack_confirmed(
	const struct sequencer *s, const struct sequencer_facts *f, const struct snapshot_stamp *current)
{
	assert(is_current(f, current));
	if (is_newer(&s->record.confirmed, current))
		return true;
	if (wall_cmp(s->record.confirmed.issued_at, current->issued_at) <= 0)
		return false;
	return !is_on_quorum(s, f, EVIDENCE_SHOWN);
}

/* A revocation keeps the snapshot, and voids no other. */
static bool is_recovery(const struct sequencer_change *c)
{
	assert(c->mode == SEQUENCER_RESETTING);
	return memcmp(c->next.hash, c->base.hash, SNAPSHOT_HASH_BYTES) != 0;
}

/* An open reservation with a later date keeps that date, because its snapshot may still adopt the reset. */
static struct snapshot_stamp choose_reservation(const struct sequencer *s, const struct sequencer_facts *f)
{
	struct snapshot_stamp open = s->record.reserved;

	if (s->change.mode != SEQUENCER_RESETTING)
		return s->change.next;
	if (is_same(&open, &s->record.confirmed))
		return s->change.next;
	if (!could_adopt_reset(&open, &s->change.next, core_snapshot(f->core)))
		return s->change.next;
	open.reset = s->change.next.reset;
	/* The start of the hash suffices to void that snapshot. The rest tells two recoveries apart. */
	if (is_recovery(&s->change))
		memcpy(open.hash + RESET_VOID_BYTES, s->change.next.hash, SNAPSHOT_HASH_BYTES - RESET_VOID_BYTES);
	return open;
}

/* The reservation hides the date of an unfinished recovery, which could win against another with the same number. */
static bool may_reserve_reset(const struct sequencer *s)
{
	const struct sequencer_change *c = &s->change;

	if (c->mode != SEQUENCER_RESETTING)
		return false;
	if (s->record.reserved.reset != c->next.reset)
		return s->record.reserved.reset < c->next.reset;
	return !is_recovery(c);
}

/* Returns whether the change needs more than a base that includes the confirmed snapshot. */
static bool needs_base_on_quorum(const struct sequencer *s)
{
	/* The revoked admin may have signed the base, which the reset would make valid on every node. */
	if (s->change.mode == SEQUENCER_RESETTING)
		return memcmp(s->change.base.hash, s->record.confirmed.hash, SNAPSHOT_HASH_BYTES) != 0;
	/* The other members still revoke with the former system key, which this node no longer accepts. */
	if (reset_generation(s->change.base.reset) > reset_generation(s->record.confirmed.reset))
		return true;
	/* A voter that has a full admin's reserved snapshot would reject this one for its older basis. */
	return s->change.is_limited && is_newer(&s->record.reserved, &s->change.base);
}

/* L-16 */
static enum sequencer_action reserve(struct sequencer *s, const struct sequencer_facts *f)
{
	const struct sequencer_change *c = &s->change;
	const struct publish_record next = {.confirmed = s->record.confirmed, .reserved = choose_reservation(s, f)};

	if (is_same(&s->record.reserved, &c->next))
		return apply(s);
	if (may_lack_confirmed(s, f, &c->base))
		return fetch_newer_snapshot(s, f);
	if (needs_base_on_quorum(s) && !is_on_quorum(s, f, EVIDENCE_SHOWN))
		return fetch_newer_snapshot(s, f);
	if (is_same(&s->record.reserved, &next.reserved))
		return apply(s);
	if (must_wait_for_other_change(s, f->now))
		return read_record(s, f);
	if (may_reserve_reset(s))
		return swap_record(s, &next);
	if (c->mode == SEQUENCER_RESETTING)
		return finish(s, SEQUENCER_KEY_CHANGE);
	if (is_blocked_by_date(s, f))
		return c->mode == SEQUENCER_FORCED ? apply(s) : finish(s, SEQUENCER_DATED_AHEAD);
	if (s->record.reserved.reset > c->next.reset)
		return c->mode == SEQUENCER_FORCED ? apply(s) : finish(s, SEQUENCER_KEY_CHANGE);
	if (is_outranked(s, f))
		return finish(s, SEQUENCER_CONFLICT);
	return swap_record(s, &next);
}

static enum sequencer_action step_reserving(struct sequencer *s, const struct sequencer_facts *f)
{
	bool is_late = mono_reached(s->gives_up_at, f->now);

	if (s->change.mode == SEQUENCER_OVERRIDING)
		return apply(s);
	if (is_current(f, &s->change.next)) /* it was published twice; the core reports it as unchanged */
		return apply(s);
	if (!is_current(f, &s->change.base))
		return finish(s, SEQUENCER_CONFLICT);
	if (core_is_storing_snapshot(f->core)) /* the base is about to change */
		return is_late ? finish(s, SEQUENCER_BUSY) : SEQUENCER_WAIT;
	if (s->change.mode == SEQUENCER_RESETTING && read_state(f) != CORE_HEALTHY)
		return finish(s, SEQUENCER_NO_QUORUM);
	if (is_unordered(s, f))
		return apply(s);
	if (must_force(s, f)) {
		s->change.expects_quorum = false; /* the same voters would have to confirm it */
		return apply(s);
	}
	if (is_late)
		return finish(s, explain_timeout(s, f));
	if (s->is_op_pending)
		return SEQUENCER_WAIT;
	return s->has_record ? reserve(s, f) : read_record(s, f);
}

/* ---- confirming ---- */

/* L-17 */
static enum sequencer_action confirm(struct sequencer *s, const struct sequencer_facts *f)
{
	const struct snapshot_stamp *next = &s->change.next;

	if (is_same(&s->record.confirmed, next))
		return finish(s, SEQUENCER_CONFIRMED);
	if (!is_current(f, next))
		return finish(s, SEQUENCER_CONFLICT);
	if (may_lack_confirmed(s, f, next))
		return fetch_newer_snapshot(s, f);
	if (is_blocked_by_date(s, f))
		return finish(s, SEQUENCER_DATED_AHEAD);
	if (is_outranked(s, f))
		return finish(s, SEQUENCER_SUPERSEDED);
	if (!is_on_quorum(s, f, EVIDENCE_ACCEPTED))
		return SEQUENCER_WAIT;
	/* The swap then needs a quorum of the new voters, which shows that the removed ones may be shut down. */
	if (has_removed_voter(f))
		return SEQUENCER_WAIT;
	return swap_record(s, &(struct publish_record){.confirmed = *next, .reserved = *next});
}

/* A forced change succeeds without a confirmation, so it does not wait for one that is unlikely. */
static bool must_stop_confirming(const struct sequencer *s, const struct sequencer_facts *f)
{
	if (mono_reached(s->gives_up_at, f->now))
		return true;
	if (s->change.mode == SEQUENCER_ORDERED || s->change.mode == SEQUENCER_CURRENT)
		return false;
	return s->op_outcome != LEASES_VALUE_OK;
}

static enum sequencer_action step_confirming(struct sequencer *s, const struct sequencer_facts *f)
{
	if (!s->is_applied)
		return finish(s, SEQUENCER_REFUSED);
	if (is_unordered(s, f))
		return finish(s, SEQUENCER_UNORDERED);
	if (!s->change.expects_quorum)
		return finish(s, SEQUENCER_NO_QUORUM);
	if (must_stop_confirming(s, f))
		return finish(s, explain_timeout(s, f));
	if (s->is_op_pending)
		return SEQUENCER_WAIT;
	return s->has_record ? confirm(s, f) : read_record(s, f);
}

/* ---- the owner's calls ---- */

void sequencer_start(struct sequencer *s, const struct sequencer_change *change, const struct sequencer_facts *f)
{
	assert(s->state == SEQUENCER_IDLE);
	*s = (struct sequencer){.state = SEQUENCER_RESERVING,
		.change = *change,
		.old_voters = *f->leases.voters,
		.gives_up_at = mono_add_ms(change->received_at, SEQUENCER_PHASE_MS),
		.op_outcome = LEASES_VALUE_OK,
		.record = s->record,
		.takeover_at = s->takeover_at};
	if (change->mode == SEQUENCER_CURRENT)
		start_confirming(s, true, change->received_at);
}

enum sequencer_action sequencer_step(struct sequencer *s, const struct sequencer_facts *f)
{
	switch (s->state) {
	case SEQUENCER_RESERVING: return step_reserving(s, f);
	case SEQUENCER_CONFIRMING: return step_confirming(s, f);
	case SEQUENCER_APPLYING:
	case SEQUENCER_IDLE: break;
	}
	return SEQUENCER_WAIT;
}

void sequencer_note_value(struct sequencer *s, enum leases_value_outcome outcome, struct bytes text, mono_t now)
{
	struct publish_record record;

	assert(s->state != SEQUENCER_IDLE && s->is_op_pending);
	assert(text.len <= sizeof(s->value.text));
	s->is_op_pending = false;
	s->op_outcome = outcome;
	s->read_at = mono_add_ms(now, READ_MS + READ_PER_VOTER_MS * (int64_t)s->old_voters.count);
	s->has_record = outcome == LEASES_VALUE_OK;
	if (!s->has_record)
		return;
	record = publish_record_parse(text);
	if (!is_same(&record.reserved, &s->record.reserved))
		s->takeover_at = mono_add_ms(now, SEQUENCER_TAKEOVER_MS);
	s->record = record;
	s->value.len = text.len;
	if (text.len > 0)
		memcpy(s->value.text, text.at, text.len);
}

void sequencer_note_verdict(struct sequencer *s, bool is_applied, mono_t now)
{
	assert(s->state == SEQUENCER_APPLYING);
	start_confirming(s, is_applied, now);
}
