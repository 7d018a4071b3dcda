/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_events.h: describes a simulated lease to a candidate, as the supervisor's lease link would. */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_EVENTS_H
#define P2POS_TESTS_LIB_LEASE_SIM_EVENTS_H

#include "proto/service/candidate/candidate.h"
#include "tests/lib/lease_sim.h"

static inline struct candidate_lease_event sim_describe_grant(
	const struct sim_client *client, const struct leases_view *v, mono_t now)
{
	return (struct candidate_lease_event){.kind = CANDIDATE_LEASE_HELD,
		.grant = {.token = client->want.token,
			.is_pinned = v->is_pinned,
			.stop_at = mono_add_ms(now, v->left_ms),
			.kill_at = mono_add_ms(now, v->hard_ms)}};
}

static inline struct candidate_lease_event sim_describe_waiting(const struct leases_view *v)
{
	return (struct candidate_lease_event){
		.kind = CANDIDATE_LEASE_WAITING, .reason = "no lease", .why = v->why, .left_ms = v->left_ms};
}

static inline struct candidate_lease_event sim_describe_loss(mono_t kill_at, mono_t now)
{
	return (struct candidate_lease_event){
		.kind = CANDIDATE_LEASE_LOST, .grant = {.stop_at = now, .kill_at = kill_at}};
}

static inline struct candidate_lease_event sim_describe_handover(const struct sim_client *client, bool is_drained)
{
	return (struct candidate_lease_event){.kind = CANDIDATE_LEASE_WANTED,
		.is_drained = is_drained,
		.successor = peer_id_is_none(&client->successor) ? NULL : "named"};
}

#endif
