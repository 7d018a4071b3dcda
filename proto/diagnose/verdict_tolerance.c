/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict_tolerance.h"

static json_t *write_tolerance(
	const struct view_status *status, const struct view_forecast *f, const struct verdict_tolerance *t)
{
	const json_int_t lacking = status->quorum - status->online_voter_count, spare = f->quorum_tolerates;

	if (status->state == VIEW_NODE_UNCONFIGURED)
		return json_null();
	if (status->state == VIEW_NODE_DEGRADED && status->is_outdated)
		return json_string("its membership is outdated");
	if (status->state == VIEW_NODE_DEGRADED && lacking <= 0)
		return json_string("it was restored, and is searching for a newer membership");
	if (status->state == VIEW_NODE_DEGRADED)
		return json_sprintf("%lld more %s%s must come online", lacking,
			status->voter_count < status->member_count ? "voter" : "server", lacking == 1 ? "" : "s");
	/* A lease is often meant to have one candidate, so that is neither a problem nor part of the number. */
	if (t->count > 0 && status->leases.without_standby)
		return json_sprintf("tolerates %lld more failure%s, except that lease %s has no standby",
			(json_int_t)t->count, t->count == 1 ? "" : "s", status->leases.without_standby);
	if (t->count > 0)
		return json_sprintf("tolerates %lld more failure%s", (json_int_t)t->count, t->count == 1 ? "" : "s");
	if (t->is_unknown)
		return json_string("failure tolerance unknown");
	if (spare > 0 && !f->serves)
		return json_sprintf("quorum tolerates %lld more failure%s", spare, spare == 1 ? "" : "s");
	if (spare > 0 && f->service)
		return json_sprintf("quorum tolerates %lld more failure%s, service %s none", spare,
			spare == 1 ? "" : "s", f->service);
	return json_string("tolerates no more failures");
}

/* The forecast rests on what this node sees, which is no evidence while it has no quorum or gets no leases. */
static bool is_working(const struct view_status *status)
{
	if (status->state != VIEW_NODE_HEALTHY)
		return false;
	return !status->leases.is_used || !status->leases.problem;
}

struct verdict_tolerance verdict_tolerance_read(const struct view_status *status)
{
	const struct view_forecast f = is_working(status) ? status->forecast : (struct view_forecast){0};
	struct verdict_tolerance t = {.count = f.tolerates, .serves = f.serves};

	t.is_unknown = f.unknown_count > 0 && f.certain_count == 0;
	t.has_quorum_to_spare = is_working(status) && status->online_voter_count > status->quorum;
	t.text = write_tolerance(status, &f, &t);
	return t;
}
