/* SPDX-License-Identifier: Apache-2.0 */
/* node.h: the members and the state of a node, as the daemon describes them.
 * README.md has the rules of all decoders. "Newer" marks what an earlier release omits; that reads as zero. */
#ifndef P2POS_VIEW_NODE_H
#define P2POS_VIEW_NODE_H

#include "proto/view/alert.h"
#include "proto/view/forecast.h"
#include "proto/view/service.h"

struct view_member {
	const char *peer_id;
	const char *name, *version; /* each may be NULL */
	bool is_self;
	bool is_online, is_offline; /* this node is online; an unknown state sets neither */
	bool is_drained, is_restarting;
	bool is_non_voting; /* newer */
};

/* The reply to member.get. */
struct view_member_details {
	json_t *json; /* a reference to the reply */
	struct view_member member;
	bool has_snapshot, has_other_snapshot; /* the same as this node, or a different one */
	bool has_skew;
	int64_t skew_ms; /* of its clock */
};

int view_decode_member_details(const json_t *reply, struct view_member_details *ret, struct view_error *ret_error);
void view_member_details_deinit(struct view_member_details *d);
/* Its multiaddress number `i`, from 0; NULL beyond the last. */
const char *view_find_member_address(const struct view_member_details *d, size_t i);

struct view_members {
	json_t *json; /* a reference to the array, whose entries have the same order */
	struct view_member *at;
	size_t count;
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
	bool is_used;
	int64_t voter_count, online_voter_count, quorum;
	const char *problem; /* why leases are unavailable, for people; NULL if they are available */
	const char **vacant; /* the names of the leases without a holder */
	size_t vacant_count;
	const char *without_standby; /* the first held lease for which no node waits; may be NULL */
};

struct view_verdict {
	const char *code; /* NULL: the daemon sends no verdict */
	enum registry_level level;
};

#define VIEW_FAILED_NETWORKS_MAX 16 /* further ones are not counted */

/* The status of a node. p2posd builds it (daemon/control/status.h), and a client decodes it from node.status. */
struct view_status {
	json_t *json; /* a reference to the reply, for printing */
	const char *peer_id;
	enum view_node_state state;
	bool is_drained, has_snapshot;
	bool is_in_no_cluster; /* it has no system key */
	bool is_outdated;      /* the counts are those of a membership that others have replaced */
	int64_t member_count, online_count, quorum;
	int64_t voter_count, online_voter_count; /* in an earlier release, all members vote */
	struct view_members members;

	/* Newer. */
	struct view_lease_status leases;
	size_t failed_job_count;
	const char **failed_jobs;
	size_t failed_network_count;
	const char *failed_networks[VIEW_FAILED_NETWORKS_MAX];
	struct view_alerts alerts;
	struct view_forecast forecast;
	struct view_verdict verdict;
	const json_t *trust; /* for view_decode_trust() */
};

int view_decode_status(const json_t *reply, struct view_status *ret, struct view_error *ret_error);
void view_status_deinit(struct view_status *s);

#endif
