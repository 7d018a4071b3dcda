/* SPDX-License-Identifier: Apache-2.0 */
/* consequences.h: predicts what an operation would interrupt or put at risk.
 *
 * Every entry point uses this one judgement: node.check, the warnings in the results of the operations, the refusals of
 * service.move, service.stop and member.publish, and the safe drain (safe_drain.h). What the absence of a
 * server breaks comes from forecast.h; this module decides which of that blocks an operation. It is pure. */
#ifndef P2POS_DIAGNOSE_CONSEQUENCES_H
#define P2POS_DIAGNOSE_CONSEQUENCES_H

#include <jansson.h>

#include "proto/diagnose/forecast.h"
#include "proto/lease/change.h"
#include "proto/membership/change_check.h"

/* ---- the operation ---- */

enum operation_kind {
	OPERATION_DRAIN,   /* of this node, which may be stopped afterwards without a further check */
	OPERATION_STOP,    /* of this node */
	OPERATION_UPGRADE, /* a restart of the daemon alone, which interrupts no service */
	OPERATION_LEAVE,   /* a drain before the removal of this node, which lowers the quorum */
	OPERATION_STOP_SERVICE,
	OPERATION_MOVE,
	OPERATION_RELEASE,
	OPERATION_PUBLISH,
};

enum target_role { TARGET_ANY, TARGET_NO_CANDIDATE, TARGET_HOLDER, TARGET_NOT_READY, TARGET_STANDBY };

/* The node to which a service should move. The texts are borrowed, and unused with TARGET_ANY. */
struct operation_target {
	enum target_role role;
	struct peer_id peer;
	const char *name;
	const char *reason; /* why it is not ready; may be empty */
	char loss[RESOURCE_LIST_LOSS_SIZE]; /* the resources that it lacks; may be empty */
	bool is_hook_behind, is_last_choice;
};

/* A candidate of the service to stop. */
struct operation_candidate {
	char name[PEER_ID_TEXT_SIZE];
	bool is_online;
};

/* The membership after a change. */
struct next_members {
	struct member_list list; /* borrowed */
	size_t odd_count;        /* further entries count as voters, but can never be online */
	/* Would a new member be online right after the change? */
	bool (*is_present)(const void *arg, const struct peer_id *peer);
	const void *arg;
};

/* The input of change_predict_effect(). */
struct change_quorum consequences_predict_quorum(const struct next_members *next, const struct node_facts *facts);
/* Is the peer a candidate of a service that the online members cannot serve? */
bool consequences_is_awaited(const struct node_facts *facts, const struct peer_id *peer);

struct operation_change {
	struct next_members members;
	struct change_effect effect;
	struct lease_risks lease_risks;
	bool uses_leases;
	bool lacks_quorum;           /* before the change */
	bool is_plan;                /* there is still time to follow advice */
	size_t revoked_invitations; /* the open ones that the removed members have issued */
};

struct operation {
	enum operation_kind kind;
	const char *name; /* of the service or lease, which must be among the facts */
	struct operation_target target;
	const struct operation_candidate *candidates;
	size_t candidate_count;
	struct operation_change change; /* to publish */
	bool is_forced; /* the operator accepts that a sole candidate stops, and that a paused service moves */
};

/* ---- the result ---- */

/* The names are part of the API. */
#define CONSEQUENCE_TYPES(X)                                                                                           \
	X(NOT_MEMBER, "not_member")                                                                                    \
	X(LOSES_QUORUM, "loses_quorum")                                                                                \
	X(TIEBREAKER_DECIDES, "tiebreaker_decides")                                                                    \
	X(NO_STANDBY, "no_standby")                                                                                    \
	X(LAST_STANDBY, "last_standby")                                                                                \
	X(SERVICE_STOPS, "service_stops")                                                                              \
	X(SERVICE_MOVES, "service_moves")                                                                              \
	X(SERVICE_CUT_OFF, "service_cut_off")                                                                          \
	X(COMMITS_BLOCKED, "commits_blocked")                                                                          \
	X(OUTCOME_UNKNOWN, "outcome_unknown")                                                                          \
	X(LOSES_RESOURCES, "loses_resources")                                                                          \
	X(HOOK_BEHIND, "hook_behind")                                                                                  \
	X(LEASE_VACANT, "lease_vacant")                                                                                \
	X(LEASE_MOVES, "lease_moves")                                                                                  \
	X(JOB_RUNNING, "job_running")                                                                                  \
	X(RESTART_WOULD_FAIL, "restart_would_fail")                                                                    \
	X(PAUSED, "paused")                                                                                            \
	X(STOPPED, "stopped")                                                                                          \
	X(WITHOUT_QUORUM, "without_quorum")                                                                            \
	X(NO_HOLDER, "no_holder")                                                                                      \
	X(TARGET_NOT_READY, "target_not_ready")                                                                        \
	X(CANDIDATE_OFFLINE, "candidate_offline")                                                                      \
	X(NO_QUORUM, "no_quorum")                                                                                      \
	X(LOCKS_OUT_OTHERS, "would_lock_out_others")                                                                   \
	X(LOCKS_OUT_SELF, "would_lock_out_self")                                                                       \
	X(LOCKS_OUT_ISSUER, "would_lock_out_issuer")                                                                   \
	X(LOCKS_OUT_QUORUM, "would_lock_out_quorum")                                                                   \
	X(REMOVES_ONLY_RELAY, "removes_only_relay")                                                                    \
	X(CLOCK_SKEW, "clock_skew")                                                                                    \
	X(LEASES_SPREADING, "leases_spreading")                                                                        \
	X(LEASES_MAJORITIES, "leases_majorities")                                                                      \
	X(LEASES_RESET, "leases_reset")                                                                                \
	X(NO_SPARE, "no_spare")                                                                                        \
	X(REVOKES_INVITATIONS, "revokes_invitations")                                                                  \
	X(REMOVES_LEASE_HOLDER, "removes_lease_holder")

enum consequence_type {
#define X(id, name) CONSEQUENCE_##id,
	CONSEQUENCE_TYPES(X)
#undef X
};

enum consequence_severity {
	SEVERITY_INFO,     /* the purpose of the operation */
	SEVERITY_WARNING,  /* a side effect that waiting would not prevent */
	SEVERITY_BLOCKING, /* the checked form of the operation refuses or waits */
};

struct consequence {
	enum consequence_type type;
	enum consequence_severity severity;
	char subject[LEASE_NAME_SIZE]; /* a service or a lease; empty if it concerns the cluster */
	char *text;
};

#define CONSEQUENCES_HOLDERS_NAMED 4 /* in the warning about removed holders; further leases are only counted */
#define CONSEQUENCES_QUORUM_SIZE   160

/* At most four for each service and lease, one for each candidate, and two of each other type. */
struct consequences {
	struct consequence *all;
	size_t count;
};

/* The result needs consequences_deinit(). */
struct consequences consequences_predict(const struct operation *op, const struct node_facts *facts);
void consequences_deinit(struct consequences *list);

/* Returns the first that is SEVERITY_BLOCKING, or NULL if the operation is safe. */
const struct consequence *consequences_find_blocker(const struct consequences *list);
/* Returns why the drain `op`, which has these consequences, is refused at once; or NULL. A drain that waits is refused
 * only for an outage that waiting cannot prevent. */
const struct consequence *consequences_find_drain_refusal(
	const struct consequences *list, const struct operation *op, const struct node_facts *facts, bool waits);
/* Could another node's drain at the same moment make that of this node unsafe? */
bool consequences_depend_on_other_drains(const struct node_facts *facts);
/* Returns the first of that type, or NULL. */
const struct consequence *consequences_find(const struct consequences *list, enum consequence_type type);

/* The quorum without this node, and without the servers that are not dependable. */
struct quorum_forecast consequences_forecast_stop(const struct node_facts *facts);
/* States how many members stay if this node stops. Returns `to`. */
const char *consequences_describe_quorum(const struct node_facts *facts, char to[CONSEQUENCES_QUORUM_SIZE]);

/* Returns the text of the first blocking warning in a reply to member.plan, or NULL. With `needs_outage`, only the loss
 * of the quorum, of a service or of a job counts. */
const char *consequences_read_blocker(const json_t *plan, bool needs_outage);

/* A new array of {type, severity, subject, text}, with the most severe first. */
json_t *consequences_encode(const struct consequences *list);
/* A new {type, text}. */
json_t *consequence_encode_warning(const struct consequence *c);
/* A new array of them, without those that are SEVERITY_INFO. */
json_t *consequences_encode_warnings(const struct consequences *list);

/* ---- for consequences*.c ---- */

/* `subject` may be NULL. */
void consequences_add(struct consequences *list, enum consequence_type type, enum consequence_severity severity,
	const char *subject, const char *fmt, ...) __attribute__((format(printf, 5, 6)));
/* For an answer other than FORECAST_YES. An unknown one is at most a warning. */
void consequences_add_outage(struct consequences *list, enum consequence_severity severity,
	const struct service_facts *s, const struct service_forecast *outcome);
#define CONSEQUENCES_TURN_TEXT "holds the restart lease, and may stop at any moment"

/* Returns the name of the only server that could run the service if it holds the restart lease, or NULL. */
const char *consequences_find_stopping_candidate(const struct node_facts *f, const struct service_facts *s);

/* For a move to the best standby. */
void consequences_predict_loss(
	struct consequences *list, enum consequence_severity severity, const struct service_facts *s);
/* Blocks a planned move of a PostgreSQL primary with rows in unlogged tables, unless their loss is accepted. */
void consequences_predict_emptied_tables(struct consequences *list, const struct service_facts *s);
bool consequences_is_plain_lease(const struct node_facts *facts, const struct lease_facts *l);
void consequences_predict_plain_lease(struct consequences *list, const struct lease_facts *l, bool may_stop);
void consequences_predict_stop(struct consequences *list, const struct operation *op, const struct node_facts *facts);
void consequences_predict_restart(struct consequences *list, enum operation_kind kind, const struct node_facts *facts);
void consequences_predict_change(struct consequences *list, const struct operation_change *change,
	const struct node_facts *facts);

#endif
