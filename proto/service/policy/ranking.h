/* SPDX-License-Identifier: Apache-2.0 */
/* ranking.h: when a candidate runs its rank command, and what follows from a failure. Used by the policy.
 *
 * The command runs once for each election, and periodically for the previews of a failback (failback.h). A run for an
 * election replaces one that is in progress, so any state may follow any other. */
#ifndef P2POS_SERVICE_RANKING_H
#define P2POS_SERVICE_RANKING_H

#include "proto/service/policy/policy.h"

enum ranking_purpose {
	RANKING_NOT_NEEDED,
	RANKING_FOR_ELECTION,
	RANKING_FOR_COUNT,   /* for an election that counts all ranks, on a node that is not ready */
	RANKING_FOR_PREVIEW, /* for a failback */
};

struct ranking_need {
	enum ranking_purpose purpose;
	uint64_t token; /* the fencing token of the node that needs the rank */
};

enum ranking_state {
	RANKING_IDLE,    /* a preview may start at once */
	RANKING_RUNNING, /* no preview starts */
	RANKING_ENDED,   /* the next preview starts POLICY_PREVIEW_MS after the end */
};

/* Zeroed is a node that has not run the command. */
struct ranking {
	struct ranking_need need; /* set by the owner */

	/* The owner may read these. */
	struct ranking_need last_run; /* its token is 0 after a failure, so that the run is repeated */
	mono_t excluded_until;        /* the command has failed, and the node is not ready until then */
	char error[POLICY_TEXT_SIZE];

	/* Private. */
	enum ranking_state state;
	mono_t ended_at;
	mono_t retry_at; /* of RANKING_FOR_COUNT */
};

/* With the token 0, nothing is needed. */
struct ranking_need ranking_make_need(enum ranking_purpose purpose, uint64_t token);
/* What the other candidates need from a node without the lease that reports `state`. */
struct ranking_need ranking_find_need(
	const struct policy_opts *o, const struct policy_view *v, enum report_state state);

/* When the command is to start for the present need. It may be MONO_NEVER. */
mono_t ranking_find_start(const struct ranking *r);
void ranking_begin(struct ranking *r);
void ranking_end(struct ranking *r, mono_t now);
/* Follows ranking_end() if the command has failed on a node that does not run the service. */
void ranking_note_failure(struct ranking *r, const char *error, mono_t now);
/* Lets the next preview start at once. */
void ranking_reset_previews(struct ranking *r);

#endif
