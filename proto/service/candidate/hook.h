/* SPDX-License-Identifier: Apache-2.0 */
/* hook.h: decides when --on-change runs.
 *
 * A run is due until one that began with the present values has succeeded. Runs never overlap, so a run that is not
 * needed delays the next one. A due run therefore waits in these cases, but never on a change of the role:
 *
 * - After a failure, for a backoff. A change of the role cancels such a retry.
 * - While the service has no working holder, because this node may become that.
 * - While a standby keeps changing between BACKUP and FAULT, because the hook itself may be the cause.
 *
 * With `repeat_ms`, a run that has succeeded is repeated. That changes no report, unless it fails or is slow. */
#ifndef P2POS_SERVICE_CANDIDATE_HOOK_H
#define P2POS_SERVICE_CANDIDATE_HOOK_H

#include "proto/p2pos/metadata.h"
#include "proto/service/policy/policy.h"

#define HOOK_BACKOFF_MS     1000
#define HOOK_BACKOFF_MS_MAX 60000 /* retries continue at this interval */
#define HOOK_TAKEOVER_MS    5000  /* added to the term and the rank's timeout: the longest wait for a holder */
#define HOOK_EFFECT_MS      10000 /* a fault within this time after a run may be its effect */
#define HOOK_REPEATS_MAX    5     /* of such effects in a row; a holder then only warns, and a standby backs off */
#define HOOK_SLOW_MS        2000  /* a repetition that takes longer counts as a retry */
#define HOOK_RESTART_MS     3000  /* a second restart within this time after a run is its effect */
#define HOOK_ADDRESS_SIZE   46

/* The states of a VRRP instance in keepalived. */
enum hook_state {
	HOOK_INIT, /* the checks have no result yet; a run that cannot wait for one sees BACKUP */
	HOOK_BACKUP,
	HOOK_MASTER,
	HOOK_FAULT,
	HOOK_STOP,
};
const char *hook_state_name(enum hook_state state);

/* All texts are empty if there is no such node. */
struct hook_node {
	char id[POLICY_ID_SIZE], name[NODE_NAME_SIZE], address[HOOK_ADDRESS_SIZE];
	uint64_t token;
};

/* What the commands of a service find in their environment. */
struct hook_values {
	enum hook_state state;
	struct hook_node holder;
};

struct hook_run {
	struct hook_values values;
	bool is_new_state; /* otherwise only the holder differs from the last run, which has succeeded */
	bool is_repetition; /* nothing differs from that run */
	bool is_handover;   /* the holder waits for the result before a planned move */
};

enum hook_activity { HOOK_IDLE, HOOK_RUNNING, HOOK_REPEATING, HOOK_RETRYING, HOOK_CANCELLING };

struct hook {
	/* Set by the owner. */
	bool is_defined;
	bool has_working_holder; /* another node starts or runs the service */
	bool is_suspended;       /* the resources are stopping, so the role is about to change */
	bool is_ending;          /* the supervisor exits, and waits for no retry */
	bool is_handover;        /* the holder is leaving */
	int64_t takeover_ms;
	int64_t repeat_ms; /* 0: never */

	struct hook_run run; /* the present or last one; the owner may read it */

	char error[POLICY_TEXT_SIZE]; /* of the last run, if that was for the present state; the next one is a retry */
	struct hook_values values;
	enum hook_activity activity;
	bool has_run, is_state_due;
	bool has_refused_repeat;
	bool follows_restart;                 /* a restart of the application has caused the last run */
	bool must_verify;                     /* no run has begun since hook_verify() */
	mono_t due_since, began_at, ended_at; /* a repetition that succeeds counts for none of these */
	mono_t repeated_at;                   /* when the last repetition began, or ended if it has */
	int64_t retry_ms, damping_ms; /* both count from `ended_at` */
	unsigned repeats;
};

void hook_init(struct hook *h, mono_t now);
void hook_set_values(struct hook *h, const struct hook_values *v, mono_t now);
/* Requests a run for the present state, without a backoff. */
void hook_request(struct hook *h, mono_t now);
/* On a holder, these two request a run unless the hook itself keeps causing the event. They then return false. */
bool hook_note_restoration(struct hook *h, mono_t now);
bool hook_note_recovery(struct hook *h, mono_t failed_at, mono_t now);
/* Likewise in any role, after a restart that no check has failed for. The application went down at `at`. */
void hook_note_restart(struct hook *h, mono_t at, mono_t now);
/* The cause of a failure may be gone, so the retry does not wait. */
void hook_end_backoff(struct hook *h);
/* Brings a retry or a repetition forward. The second function says when that has succeeded, or none was needed. */
void hook_verify(struct hook *h);
bool hook_is_verified(const struct hook *h);

enum hook_step { HOOK_STEP_NONE, HOOK_STEP_RUN, HOOK_STEP_CANCEL };
enum hook_step hook_next(struct hook *h, mono_t now);
/* Call it once for each run, also for a cancelled one. `error` is NULL after a success. */
void hook_finish(struct hook *h, const char *error, mono_t now);

/* When hook_next() has something to do next; MONO_NEVER if that depends on an event. */
mono_t hook_deadline(const struct hook *h);
enum report_hook hook_report(const struct hook *h);
/* The reason for REPORT_HOOK_FAILED. */
const char *hook_describe_failure(const struct hook *h);

#endif
