/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.h: answers "are my services running, and can I lose another server?" for every operator view. */
#ifndef P2POS_DIAGNOSE_VERDICT_H
#define P2POS_DIAGNOSE_VERDICT_H

#include "proto/base/buf.h"
#include "proto/diagnose/problem_scan.h"

/* The verdict is the first problem that is no note. Returns NULL if there is none, which means `ok`. */
const struct problem_entry *verdict_find_problem(const struct problem_scan *scan);
void verdict_put_text(const struct problem_scan *scan, struct buf *out);
/* Returns a new VERDICT object. */
json_t *verdict_describe(const struct problem_scan *scan);
/* Returns a new array, the field `problems` of node.status. */
json_t *verdict_describe_problems(const struct problem_scan *scan);

/* Appends one piece of advice to `advice` for each candidate that keeps the service from being fully available.
 * Each names its server. Offline candidates are left out, because the diagnosis of the member covers them. */
void verdict_advise(const struct view_service *service, json_t *advice);
/* Returns a new array, the field `service_problems` of node.explain. Advises on each service that has a problem. */
json_t *verdict_explain_services(const struct problem_scan *scan, json_t *advice);

/* Are there exactly two voters, so that the failure of either stops every service? */
bool verdict_needs_witness(const struct view_status *status);

/* What the commands say in that case, if there is a service. */
#define VERDICT_WITNESS_PROBLEM "the cluster has only two voters, so services stop if either server fails, even a standby"
#define VERDICT_TIEBREAKER_PROBLEM VERDICT_WITNESS_PROBLEM " (--tiebreaker prevents that for a virtual IP)"
#define VERDICT_WITNESS_ADVICE \
	"add a witness, a third member that runs no service, and join it with the string from: p2posctl node join-string"

/* The problem to state for these service views; NULL if there are not two voters, or every service has a tiebreaker. */
const char *verdict_find_witness_problem(const struct view_status *status, const struct view_services *services);

#define VERDICT_ADVICE_MAX 4 /* pieces for one service; further candidates are not mentioned */

#endif
