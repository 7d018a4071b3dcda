/* SPDX-License-Identifier: Apache-2.0 */
/* report.h: what the supervisor of a service says about its own node.
 *
 * The same JSON fields are the parameters of service.report and the body of a candidate record (record.h). */
#ifndef P2POS_SERVICE_REPORT_H
#define P2POS_SERVICE_REPORT_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#include "proto/base/clock.h"
#include "proto/service/report_evidence.h"

#define REPORT_TEXT_SIZE       256 /* of the reason and the summary, with the NUL; longer ones are cut */
#define REPORT_DEFINITION_SIZE 129 /* a longer one is refused */
#define REPORT_RELOAD_KEY_SIZE 33  /* a longer one is cut */
#define REPORT_DETAILS_MAX     8   /* keys; more are refused */
#define REPORT_DETAILS_BYTES   512 /* of all keys and values; more are refused */
#define REPORT_PRIORITY_MAX    1000

#define REPORT_STATES(X)                                                                                               \
	X(STOPPED, "stopped")                                                                                          \
	X(STANDBY, "standby") /* ready to take over */                                                                 \
	X(NOT_READY, "not_ready")                                                                                      \
	X(BACKOFF, "backoff")                                                                                          \
	X(ELECTING, "electing") /* has the lease and collects ranks */                                                 \
	X(STARTING, "starting")                                                                                        \
	X(RUNNING, "running")                                                                                          \
	X(FAILING, "failing")                                                                                          \
	X(STOPPING, "stopping")                                                                                        \
	X(STUCK, "stuck")
enum report_state {
#define X(id, name) REPORT_##id,
	REPORT_STATES(X)
#undef X
};

/* Why a service left a node. The text completes a sentence that begins with the name of that node. */
#define REPORT_CAUSES(X)                                                                                               \
	X(NONE, "unknown", "gave up the service")                                                                      \
	X(MOVED, "moved", "handed over at an operator's request")                                                      \
	X(DRAINED, "drained", "was drained or shut down")                                                              \
	X(CHECK_FAILED, "check_failed", "failed its health check")                                                     \
	X(RESOURCE_FAILED, "resource_failed", "had a failed resource")                                                 \
	X(FAILBACK, "failback", "handed back to a node with a higher priority")                                        \
	X(OUTRANKED, "outranked", "handed over to a node with a higher rank")                                          \
	X(STOPPED, "stopped", "stopped the service")                                                                   \
	X(LEASE_LOST, "lease_lost", "lost the lease")                                                                  \
	X(STALLED, "stalled", "had a stalled supervisor")                                                              \
	X(CRASHED, "crashed", "lost power or crashed")                                                                 \
	X(OUTAGE, "outage", "and other servers lost power or crashed")                                                 \
	X(OFFLINE, "offline", "went offline")
enum report_cause {
#define X(id, name, text) REPORT_CAUSE_##id,
	REPORT_CAUSES(X)
#undef X
};

const char *report_state_name(enum report_state state);
const char *report_cause_name(enum report_cause cause);
const char *report_cause_text(enum report_cause cause);
/* False for what an operator or the policy has intended. */
bool report_cause_is_failure(enum report_cause cause);
/* Is it `starting`, `running` or `failing`? */
bool report_state_has_service(enum report_state state);
/* Each returns false for NULL and for an unknown name. */
bool report_state_parse(const char *name, enum report_state *ret);
bool report_cause_parse(const char *name, enum report_cause *ret);

/* What a candidate with addresses tells the candidates of other services (network/exclusion.h). */
struct report_exclusion {
	uint64_t announcement; /* 0: it has no address, or has not announced yet */
	bool is_contested;     /* it knows that another service defines one of its addresses */
	bool has_conflict;     /* that keeps it from running the service, as its reason says */
};

struct report {
	enum report_state state;
	char reason[REPORT_TEXT_SIZE], summary[REPORT_TEXT_SIZE]; /* UTF-8 without control characters */
	char definition[REPORT_DEFINITION_SIZE];
	uint64_t priority, term_ms;
	uint64_t token; /* 0 unless the node has the lease */
	bool has_order; /* the parameter is optional */
	uint64_t order;    /* the last one that it has seen (order.h) */
	char reload_key[REPORT_RELOAD_KEY_SIZE];
	bool has_rank;
	int64_t rank;
	uint64_t rank_token; /* the election that `rank` answers */
	enum report_cause cause;
	uint64_t cause_token; /* the lease that `cause` ended */
	uint64_t crashed_ms;  /* for REPORT_CAUSE_CRASHED: the Unix time of the last sign of life; set by the daemon */
	json_t *details;      /* borrowed from the parsed object; may be NULL */
	const char *resources; /* likewise: the keys of resource_list.h, if the summary is cut */
	struct report_exclusion exclusion;
	struct report_evidence evidence; /* not a parameter of service.report */
};

struct report_error {
	const char *field, *message; /* static */
};

/* Reads the fields of `object` and ignores unknown ones. With `is_lenient`, a state or cause of a later release reads
 * as not_ready or as no cause. Returns 0, or P2P_ERR_INVALID with `ret_error`. */
int report_parse(const json_t *object, bool is_lenient, struct report *ret, struct report_error *ret_error);

/* Reads the field `reason` of another object in the same way. Returns false if it is no string. */
bool report_read_reason(const json_t *object, char to[REPORT_TEXT_SIZE]);
bool report_read_text(const json_t *object, const char *key, char *to, size_t size);

/* Are they within the limits? A report with other details is refused as a whole. */
bool report_accepts_details(json_t *details);

/* A new object with the fields that are set. */
json_t *report_encode(const struct report *r);
bool report_is_same(const struct report *a, const struct report *b);
void report_add_exclusion(json_t *object, const struct report_exclusion *x);

/* Adds a detail on which no safety depends to an encoded report. Returns false if the others leave no room for it. */
bool report_add_optional_detail(json_t *object, const char *key, json_t *take_value);

/* The end of a backoff travels in `details`, which daemons of every release accept and pass on. Returns new details. */
json_t *report_encode_backoff(wall_t until);
/* The time that is left at `now`; 0 if the report names no end, or if that has passed. */
int64_t report_read_backoff_ms(const struct report *r, wall_t now);

/* So does the time that the checks took to detect a failure, which belongs to the downtime. `object` is an encoded
 * report. A time of 0 is left out, and so is one for which the details have no room. */
void report_add_detection(json_t *object, int64_t ms);
int64_t report_read_detection_ms(const struct report *r);

/* Further details: the address of the tiebreaker, and the MAC address of another node that serves without a lease. */
#define REPORT_TIEBREAKER_KEY "tiebreaker"
#define REPORT_SERVED_BY_KEY  "served_by"
/* Present while the tiebreaker does not answer. */
#define REPORT_TIEBREAKER_SILENT_KEY "tiebreaker_silent"
/* Present while the node serves without a lease, is about to, or tells such a node to stop (tiebreaker_claims.h). */
#define REPORT_CLAIM_KEY "claim"
/* Present while a resource does not stop. The state shows that only in the supervisor that had the lease. */
#define REPORT_STUCK_KEY "stuck"
bool report_is_stuck(const struct report *r);
/* Present if the work could outlast the lease: the resource, the cause and the remedy. */
#define REPORT_UNFENCED_KEY "unfenced"
/* Present while a running service does not serve, for a reason that is no failure. */
#define REPORT_INTERRUPTED_KEY "interrupted"
/* Present while a program that has no check, or has kept crashing, has only just started. Operators' requests wait for
 * its end. */
#define REPORT_UNPROVEN_KEY "unproven"
bool report_is_unproven(const struct report *r);
/* Present while such a program runs: its start timeout in milliseconds, which is how long it may take to listen. */
#define REPORT_LISTEN_KEY "listen_ms"
/* Present until the --on-change command has succeeded for the node's present state. */
#define REPORT_HOOK_KEY "hook"
/* Present with that if the hook sets a role, so that a planned move waits for it. */
#define REPORT_ROLE_KEY "role"
/* Present while the holder tells a standby that it is not the cause of its failing hook (candidate/data.c). */
#define REPORT_SOUND_KEY "sound"
/* Present until that hook has shown that the application has the data (candidate/data.c). */
#define REPORT_LACKS_DATA_KEY "lacks_data"
/* Present during a planned move (candidate/handover.c). Both have the holder's request. In an earlier release, the
 * first is "true", and the request is the fencing token. */
#define REPORT_LEAVING_KEY  "leaving"
#define REPORT_VERIFIED_KEY "verified"
enum report_hook { REPORT_HOOK_CURRENT, REPORT_HOOK_PENDING, REPORT_HOOK_FAILED };
void report_add_hook(json_t *object, enum report_hook hook);
/* `state` is the corrected one. The hook of a candidate that is offline or has no supervisor does not count. */
enum report_hook report_read_hook(const json_t *details, enum report_state state);
/* Does the node have the service by its tiebreaker, without a lease? */
bool report_is_without_quorum(const struct report *r);

#endif
