/* SPDX-License-Identifier: Apache-2.0 */
/* status.c: what the other roles and the control socket may read of the voter set. */
#include "proto/lease/voters/voters_private.h"

#include "proto/base/enum.h"

const struct voter_config *voters_get_config(const struct leases *l)
{
	return &l->voters->config;
}

const struct round *voters_get_round(const struct leases *l)
{
	return &l->voters->round;
}

enum voter_standing voters_get_standing(const struct leases *l)
{
	return l->voters->standing;
}

uint64_t voters_get_imported_epoch(const struct leases *l)
{
	return l->voters->imported;
}

mono_t voters_get_adoption_time(const struct leases *l)
{
	return l->voters->adopted_at;
}

bool voters_are_known(const struct leases *l)
{
	return l->voters->standing == VOTER_KNOWN || l->voters->is_recovered;
}

bool voters_are_unknown_to_all(const struct leases *l)
{
	return l->voters->are_unknown && !voters_are_agreed(l) && !voters_are_known(l);
}

bool voters_may_be_reset(const struct leases *l)
{
	return l->voters->is_forced;
}

bool voters_have_heard_of_leases(const struct leases *l)
{
	return l->voters->has_heard_of_leases;
}

/* ---- members of an unsupported release ---- */

void leases_set_too_old(struct leases *l, size_t count)
{
	l->voters->too_old_count = count;
}

/* Such a member never causes a second holder. If its messages have a version, it follows the voter sets like any other.
 * If not, it exchanges no vote with this node (wire.c), and counts its quorum in its own snapshot. That quorum overlaps
 * with ours while both are counted among the same members.
 *
 * One case is left: a snapshot gives such members a quorum, so the voters cannot follow it. This node then stops
 * counting votes, and its leases end while those members wait after the change (L-04). */
bool voters_can_be_bypassed(const struct leases *l)
{
	if (!quorum_of(l->voters->too_old_count, l->member_count).is_reached)
		return false;
	if (!voters_are_agreed(l))
		return false;
	return !voters_are_members(l);
}

/* ---- the phase ---- */

static const struct enum_label phases[] = {LEASES_PHASES(ENUM_LABEL)};

const char *leases_phase_name(enum leases_phase phase)
{
	return ENUM_GET(phases, phase).name;
}

const char *leases_phase_text(enum leases_phase phase)
{
	return ENUM_GET(phases, phase).text;
}

static enum leases_phase find_phase_without_vote(const struct leases *l)
{
	if (voters_are_agreed(l))
		return voters_are_members(l) ? LEASES_PHASE_AGREED : LEASES_PHASE_CHANGING;
	return mirror_is_unagreed(l) ? LEASES_PHASE_UNAGREED : LEASES_PHASE_RECOVERING;
}

static enum leases_phase find_phase(const struct leases *l)
{
	if (l->voters->is_blocked)
		return LEASES_PHASE_BLOCKED;
	if (mirror_is_needed(l))
		return find_phase_without_vote(l);
	if (!voters_are_known(l))
		return LEASES_PHASE_RECOVERING;
	if (!voters_are_agreed(l))
		return LEASES_PHASE_UNAGREED;
	if (!voters_are_members(l))
		return LEASES_PHASE_CHANGING;
	if (voters_must_import(l))
		return LEASES_PHASE_CHANGING;
	if (value_copy_has_amnesia(l)) /* the missing copy is not due to a change */
		return LEASES_PHASE_AGREED;
	return value_copy_is_missing(l) ? LEASES_PHASE_CHANGING : LEASES_PHASE_AGREED;
}

bool leases_has_values(const struct leases *l)
{
	if (mirror_is_needed(l))
		return mirror_is_filled(l) || mirror_is_unagreed(l);
	if (!voters_are_known(l))
		return false;
	if (!voters_are_agreed(l)) /* no value can be stored then */
		return true;
	return voter_set_has(&voters_get_config(l)->voters, &l->self) && !value_copy_is_missing(l);
}

void leases_status(const struct leases *l, struct leases_status *ret)
{
	const struct voters *v = l->voters;

	*ret = (struct leases_status){.phase = find_phase(l),
		.epoch = v->config.epoch,
		.voters = &v->config.voters,
		.disk_failed = voter_has_failed_disk(l)};
}

const struct voter_set *leases_get_voters(const struct leases *l)
{
	return &l->voters->config.voters;
}
