/* SPDX-License-Identifier: Apache-2.0 */
/* drill.h: the decisions of `service test`, which runs a service on each standby in turn and then moves it back.
 *
 *   PREPARING -> MOVING -> CHECKING -> PREPARING for the next step, or ENDED
 *
 * A step waits until its server is ready, moves the service there, and checks that it keeps running. The last step
 * returns the service to the first holder. It also runs after each failure and after an interruption. If the first
 * holder cannot take the service back, and it does not work where it is, a further step moves it to the best standby.
 *
 * A drill never competes with an operator or with another drill. If one of them moves, pauses or stops the service, the
 * drill ends and leaves the service where it is.
 *
 * The module is pure. The owner passes a fresh view to drill_next() several times a second. */
#ifndef P2POS_DIAGNOSE_DRILL_H
#define P2POS_DIAGNOSE_DRILL_H

#include "proto/service/registry/working.h"
#include "proto/view/failover.h"

enum drill_result {
	DRILL_PLANNED,
	DRILL_PASSED,
	DRILL_FAILED,
	DRILL_UNTESTED, /* the drill fails */
	DRILL_SKIPPED,  /* the server is never meant to run the service */
};

struct drill_step {
	char *peer_id, *name;
	enum drill_result result;
	char *reason;          /* NULL if it is planned or has passed */
	int64_t downtime_ms;   /* -1: none, or unknown. After a failure, it lasts until another server runs the service.
				*/
	bool was_reached;      /* by another server's probe */
	char *earlier_failure; /* private: the time of a failed start before the drill */
};

enum drill_phase { DRILL_PREPARING, DRILL_MOVING, DRILL_CHECKING, DRILL_ENDED };

struct drill {
	struct drill_step *steps; /* the standbys, and then `home` */
	struct drill_step *home;  /* the first holder */
	struct drill_step *step;  /* the present one */
	enum drill_phase phase;
	const char *end_reason; /* static; why it has ended early, or NULL */
	bool suspends_failback; /* the return pins the service, although another candidate has a higher priority */

	/* Private. */
	int64_t limit_ms, check_ms; /* a check may take their sum */
	mono_t phase_since, moved_at;
	uint64_t token_before, token; /* the fencing tokens before the last move, and under test */
	struct drill_step *target;    /* of the last move; NULL before the first */
	struct drill_step *failed;    /* its downtime has not ended */
	unsigned failed_returns;
	struct working working;
	enum working_answer answer; /* for the last view */
};

/* Returns NULL, or why the service cannot be tested now; that text is static or borrowed from `s`. */
const char *drill_find_obstacle(const struct view_service *s);
/* For a service without an obstacle. Each phase may take `limit_ms`, not counting POLICY_STABLE_MS and the time
 * that a program may take to listen. */
void drill_init(struct drill *d, const struct view_service *s, int64_t limit_ms);
void drill_deinit(struct drill *d);

/* Returns true if the owner must now request the move to `d->step`. */
bool drill_next(struct drill *d, const struct view_service *s, const struct view_failovers *history, mono_t now);
/* The daemon has answered the last request with an error. */
void drill_fail_move(struct drill *d, const char *message, mono_t now);
/* Tests no further standby, and returns the service. */
void drill_interrupt(struct drill *d);
/* Ends at once. `reason` is static. */
void drill_abandon(struct drill *d, const char *reason);

/* Among the standbys. */
size_t drill_count(const struct drill *d, enum drill_result result);
bool drill_has_passed(const struct drill *d);
const char *drill_result_name(enum drill_result result);

#endif
