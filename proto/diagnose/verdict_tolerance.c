/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/verdict_tolerance.h"

struct tally {
	json_int_t tolerates;
	bool is_down;
	const char *without_standby; /* the first such service */
};

static void limit_tolerance(struct tally *t, json_int_t most)
{
	if (most < t->tolerates)
		t->tolerates = most > 0 ? most : 0;
}

static void read_service(struct tally *t, const struct view_service *s)
{
	if (s->is_stopped && s->level == REGISTRY_LEVEL_WARNING)
		return;
	t->is_down |= s->outage.is_down;
	if (s->standby_count == 0 && !t->without_standby)
		t->without_standby = s->name;
	limit_tolerance(t, s->outage.is_down ? 0 : s->standby_count);
}

static json_t *write_tolerance(const struct view_status *status, const struct tally *t)
{
	json_int_t lacking = status->quorum - status->online_voter_count;

	if (status->state == VIEW_NODE_UNCONFIGURED)
		return json_null();
	if (status->state == VIEW_NODE_DEGRADED && status->is_outdated)
		return json_string("its membership is outdated");
	if (status->state == VIEW_NODE_DEGRADED)
		return json_sprintf("%lld more %s%s must come online", lacking,
			status->voter_count < status->member_count ? "voter" : "server", lacking == 1 ? "" : "s");
	if (t->tolerates > 0)
		return json_sprintf("tolerates %lld more failure%s", t->tolerates, t->tolerates == 1 ? "" : "s");
	if (lacking < 0 && t->is_down)
		return json_sprintf("quorum tolerates %lld more failure%s", -lacking, lacking == -1 ? "" : "s");
	if (lacking < 0 && t->without_standby)
		return json_sprintf("quorum tolerates %lld more failure%s, service %s none", -lacking,
			lacking == -1 ? "" : "s", t->without_standby);
	return json_string("tolerates no more failures");
}

struct verdict_tolerance verdict_tolerance_read(const struct view_status *status, const struct view_services *services)
{
	const struct view_lease_status *leases = &status->leases;
	const bool has_quorum = status->state == VIEW_NODE_HEALTHY;
	struct tally t = {.tolerates = has_quorum ? status->online_voter_count : 0};
	bool has_quorum_to_spare;

	limit_tolerance(&t, status->online_voter_count - status->quorum);
	/* During a membership change the voters are not the members, and may have less to spare. */
	if (leases->is_used)
		limit_tolerance(&t, leases->problem ? 0 : leases->online_voter_count - leases->quorum);
	has_quorum_to_spare = t.tolerates > 0;
	for (size_t i = 0; i < services->count; i++)
		read_service(&t, &services->at[i]);
	if (status->quorum_needs_relay)
		limit_tolerance(&t, 0);
	return (struct verdict_tolerance){.count = t.tolerates,
		.text = write_tolerance(status, &t),
		.serves = has_quorum && !t.is_down,
		.has_quorum_to_spare = has_quorum_to_spare};
}
