/* SPDX-License-Identifier: Apache-2.0 */
/* change.h: brings the membership into a requested state. It plans, signs and publishes, and starts again if another
 * change comes first. */
#ifndef P2POS_CLI_CMD_CHANGE_H
#define P2POS_CLI_CMD_CHANGE_H

#include <jansson.h>

#include "cli/local/secret.h"

#define CHANGE_ATTEMPTS_MAX 100   /* L-18 */
#define CHANGE_RETRY_MS     60000 /* L-18: no attempt starts later than this after the first conflict */
#define CHANGE_PUBLISH_MS   30000 /* for one answer; the daemon needs at most two of its SEQUENCER_PHASE_MS */

struct change {
	/* Either the parameters of member.plan, or a function that chooses them anew for each attempt. */
	json_t *params;
	int (*choose_params)(struct cli *c, json_t **ret_params);
	json_t *typed; /* owned: the operator's words for the new members; NULL if the command selects them itself */
	bool is_renewal; /* signs the members of the current snapshot again, whichever that is when it plans */
	bool needs_full_admin;
	bool is_published; /* set by change_run() if the change has succeeded, even if older members ignore it */
	json_t **ret_plan; /* may be NULL; gets the plan of the last attempt, which the caller frees */

	/* The key is read at its first use and kept, because it may come from a pipe or need a passphrase. */
	struct admin admin;
	json_t *published;  /* the plan that the last change_apply() has published; may be NULL */
	bool is_unfinished; /* that was not confirmed, and the next change_apply() repeats it */
};

/* Returns 0 with the result of member.publish, or with the plan for --dry-run. The caller owns it. Otherwise prints an
 * error and returns its exit code. */
int change_apply(struct cli *c, struct change *change, json_t **ret_result);
void change_deinit(struct change *change);

/* ---- cmd_change.c ---- */

/* Calls change_apply(), prints the result, and returns the exit code. */
int change_run(struct cli *c, struct change *take_change);
/* Returns the parameter of member.plan that adds members with this role. */
const char *change_name_add_param(bool is_non_voting);
/* Checks the clock and, unless `is_approved`, asks the operator. A lockout is never approved in advance. */
int change_review(struct cli *c, const json_t *plan, bool is_approved);
/* Whether change_review() would refuse the plan, or ask for the cluster's name. */
bool change_is_lockout(struct cli *c, const json_t *plan);
/* Returns NULL if the plan has no warning of that type. */
json_t *change_find_warning(const json_t *plan, const char *type);
/* Prints why the result of a change is not confirmed, if it is not. */
void change_note_unconfirmed(struct cli *c, const json_t *result);

#endif
