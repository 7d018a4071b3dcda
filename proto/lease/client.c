/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/lease/client.h"

static void extend_progress(struct lease_client *c, mono_t now)
{
	int64_t ms = c->progress_ms && !c->may_have_work ? LEASE_CLIENT_WAITING_MS : c->progress_ms;

	c->progress_by = ms ? mono_add_ms(now, ms) : MONO_NEVER;
}

void lease_client_init(struct lease_client *c, int64_t progress_ms, bool resumes, mono_t now)
{
	*c = (struct lease_client){.progress_ms = progress_ms, .may_have_work = resumes};
	extend_progress(c, now);
}

void lease_client_note_progress(struct lease_client *c, const struct leases_view *v, mono_t now)
{
	c->may_have_work |= v->state == LEASES_HELD;
	extend_progress(c, now);
}

static enum lease_client_action decide_connected(struct lease_client *c, const struct leases_view *v, mono_t now,
	mono_t *ret_next)
{
	bool is_overdue = c->phase == LEASE_CLIENT_ACTIVE && mono_reached(c->progress_by, now);

	if (v->state == LEASES_NOT_WANTED)
		return LEASE_CLIENT_FORGET;
	if (is_overdue && !c->may_have_work)
		return LEASE_CLIENT_RELEASE;
	/* Abandoning a resumption that is still being voted on would release the lease. */
	if (is_overdue && v->state == LEASES_WAITING)
		return LEASE_CLIENT_WAIT;
	if (is_overdue) {
		c->phase = LEASE_CLIENT_STALLED;
		return LEASE_CLIENT_STOP_RENEWING;
	}
	if (v->state == LEASES_ENDING && v->hard_ms <= LEASE_CLIENT_KILL_MS && c->may_have_work)
		return LEASE_CLIENT_KILL;
	*ret_next = c->phase == LEASE_CLIENT_ACTIVE ? c->progress_by : MONO_NEVER;
	if (v->state == LEASES_ENDING && c->may_have_work)
		*ret_next = mono_min(*ret_next, mono_add_ms(now, v->hard_ms - LEASE_CLIENT_KILL_MS));
	return LEASE_CLIENT_WAIT;
}

enum lease_client_action lease_client_decide(struct lease_client *c, const struct leases_view *v, mono_t now,
	mono_t *ret_next)
{
	if (!c->is_granted && (v->state == LEASES_HELD || v->state == LEASES_ENDING)) {
		c->is_granted = true;
		if (!c->progress_ms)
			c->may_have_work = true; /* it may act on the event alone */
		else if (!c->may_have_work)
			c->progress_by = mono_min(c->progress_by, mono_add_ms(now, LEASE_CLIENT_ACCEPT_MS));
	}
	*ret_next = mono_add_ms(now, LEASE_CLIENT_CHECK_MS);
	switch (c->phase) {
	case LEASE_CLIENT_ACTIVE:
	case LEASE_CLIENT_STALLED: return decide_connected(c, v, now, ret_next);
	case LEASE_CLIENT_LEFT: break;
	case LEASE_CLIENT_GONE:
		if (c->may_have_work)
			return v->state == LEASES_WAITING ? LEASE_CLIENT_KILL : LEASE_CLIENT_EXPIRE;
		break;
	}
	return LEASE_CLIENT_RELEASE;
}
