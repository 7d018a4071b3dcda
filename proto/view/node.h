/* SPDX-License-Identifier: Apache-2.0 */
/* node.h: the members and the state of a node, as the daemon describes them.
 * README.md has the rules of all decoders. */
#ifndef P2POS_VIEW_NODE_H
#define P2POS_VIEW_NODE_H

#include "proto/view/alert.h"
#include "proto/view/forecast.h"
#include "proto/view/service.h"

struct view_member {
	VIEW_OF(Member);
	const char *name, *version;
	bool is_self FROM(state == "self");
	bool is_online FROM(state == "online"), is_offline FROM(state == "offline"); /* an unknown state sets neither */
	bool is_drained FROM(drained_at), is_restarting, is_non_voting FROM(voting == false);
	VIEW_DERIVED;
	const char *peer_id;
};

/* The reply to member.get. */
struct view_member_details {
	VIEW_OF(member.get);
	json_t *json; /* a reference to the reply */
	struct view_member member;
	bool has_snapshot FROM(member.has_snapshot); /* the same as this node */
	bool has_other_snapshot FROM(member.has_other_snapshot), has_skew FROM(member.skew_ms);
	int64_t skew_ms FROM(member.skew_ms); /* of its clock */
};

int view_decode_member_details(const json_t *reply, struct view_member_details *ret, struct view_error *ret_error);
void view_member_details_deinit(struct view_member_details *d);
/* Its multiaddress number `i`, from 0; NULL beyond the last. */
const char *view_find_member_address(const struct view_member_details *d, size_t i);

struct view_members {
	VIEW_OF(member.list, Status);
	json_t *json FROM(members); /* a reference to the array, whose entries have the same order */
	struct view_member *at FROM(members);
	size_t count FROM(members);
};

/* `reply` is that to member.list or to node.status. */
int view_decode_members(const json_t *reply, struct view_members *ret, struct view_error *ret_error);
void view_members_deinit(struct view_members *list);
/* NULL if there is none. */
const struct view_member *view_find_member(const struct view_members *list, const char *peer_id);

/* An unknown state reads as degraded. */
enum view_node_state { VIEW_NODE_UNCONFIGURED, VIEW_NODE_DEGRADED, VIEW_NODE_HEALTHY };

/* Borrows from the reply. */
struct view_health {
	enum view_node_state state;
	const char *state_name; /* as it was sent */
	const char *reason;     /* a code; may be NULL */
	int64_t member_count, online_count;
};

/* The reply to node.health. */
int view_decode_health(const json_t *reply, struct view_health *ret, struct view_error *ret_error);
/* The health after an event of the type "state". */
int view_decode_state_event(const json_t *event, struct view_health *ret, struct view_error *ret_error);

/* The field `lease_status`. */
struct view_lease_status {
	VIEW_OF(LeaseStatus);
	bool is_used;
	int64_t voter_count FROM(voters), quorum;
	const char *problem FROM(problem.reason); /* why leases are unavailable; NULL if they are available */
	size_t vacant_count FROM(without_holder);
	VIEW_DERIVED;
	int64_t online_voter_count;
	const char **vacant;         /* the names of the leases without a holder */
	const char *without_standby; /* the first held lease for which no node waits; may be NULL */
};

struct view_verdict {
	VIEW_OF(Verdict);
	const char *code;
	enum registry_level level;
};

#define VIEW_FAILED_NETWORKS_MAX 16 /* further ones are not counted */

/* The status of a node. p2posd builds it (daemon/control/status.h), and a client decodes it from node.status. */
struct view_status {
	VIEW_OF(Status);
	json_t *json; /* a reference to the reply, for printing */
	const char *peer_id FROM(node.peer_id);
	enum view_node_state state FROM(node.state);
	bool is_drained FROM(node.drained_at), has_snapshot FROM(cluster.snapshot);
	bool is_in_no_cluster FROM(node.state_reason == "no_system_pubkey");
	bool is_outdated FROM(node.state_reason == "membership_outdated"); /* others have replaced its membership */
	int64_t member_count FROM(cluster.members), online_count FROM(cluster.online), quorum FROM(cluster.quorum);
	int64_t voter_count FROM(cluster.voters), online_voter_count FROM(cluster.voters_online);
	struct view_members members FROM(.);
	struct view_lease_status leases FROM(lease_status);
	const char **failed_jobs;
	size_t failed_job_count FROM(failed_jobs);
	const json_t *trust; /* for view_decode_trust() */
	struct view_verdict verdict;
	VIEW_END; /* only p2posd sets the rest */
	size_t failed_network_count;
	const char *failed_networks[VIEW_FAILED_NETWORKS_MAX];
	struct view_alerts alerts;
	struct view_forecast forecast;
};

int view_decode_status(const json_t *reply, struct view_status *ret, struct view_error *ret_error);
void view_status_deinit(struct view_status *s);

#endif
