/* SPDX-License-Identifier: Apache-2.0 */
/* exclusion.h: keeps two services from holding the same address on one network.
 *
 * Their leases are independent, so the candidates exclude each other with flags, as in Dekker's algorithm: write your
 * own, then read the others. To *announce* is to publish the report with a new number, and to wait until a majority has
 * it and has sent the reports that overlap with it. Of two candidates that announce, at least one sees the other. A
 * *rival* is a candidate of another service that defines one of this candidate's addresses.
 *
 * 1. A candidate without rivals announces once, in advance. It then starts without any wait.
 * 2. A candidate that sees a rival reports `contested`, and from then on announces each start.
 * 3. That start waits until every rival reports `contested` or `stopped`, because others may start under rule 1.
 * 4. It waits while a rival is starting. Of two that wait, the one with the later lease gives that back.
 * 5. No rival can add the address now. The start is refused if one holds it and is known to be on this network, or if
 *    any host answers the probes. Otherwise the address is free, or the rival uses it on another network.
 *
 * A split network can look like two, and a start without a lease cannot be announced. So a holder with rivals keeps
 * probing, and stops if one answers that has precedence.
 *
 * The module is pure. The owner calls exclusion_step() before policy_next(), and again once that has returned false. */
#ifndef P2POS_SERVICE_NETWORK_EXCLUSION_H
#define P2POS_SERVICE_NETWORK_EXCLUSION_H

#include "proto/service/exclusion_view.h"
#include "proto/service/network/evidence.h"
#include "proto/service/policy/policy.h"

#define EXCLUSION_WAIT_MS   5000 /* a start that has waited so long gives the lease back ... */
#define EXCLUSION_RETRY_MS  2000 /* ... and the candidate is not ready for so long */
#define EXCLUSION_WATCH_MS  1000 /* between two probes while no decision waits for one */

enum exclusion_probe {
	EXCLUSION_PROBE_TRIED,      /* the evidence shows whether it was sent */
	EXCLUSION_PROBE_IMPOSSIBLE, /* the interface has no neighbors, so it counts as a network of its own */
};
/* Asks whether any host has the address number `index`. */
typedef enum exclusion_probe exclusion_probe_fn(void *arg, size_t index);

/* Is a server that is reached at `ip`, which may be NULL, within the prefix of this argument of --address? */
bool exclusion_is_in_subnet(const char *ip, const char *argument);

struct exclusion;

/* The arguments of these two outlive it. `argument` is that of --address. */
struct exclusion *exclusion_new(struct policy *policy, const char *service);
void exclusion_add_address(struct exclusion *x, const char *argument, const struct evidence *evidence);
void exclusion_free(struct exclusion *x);

/* The peers are borrowed until the next view. */
void exclusion_set_view(struct exclusion *x, const struct exclusion_view *v);
/* The daemon is gone, so the states of the peers are unknown until the next view. */
void exclusion_outdate_view(struct exclusion *x);

/* Returns whether it has changed the report, or a fact of the policy. The evidence must be up to date. */
bool exclusion_step(struct exclusion *x, mono_t now, exclusion_probe_fn *probe, void *arg);
const struct report_exclusion *exclusion_report(const struct exclusion *x);
/* Unless it is MONO_NEVER, the owner also fetches the view regularly, because no event tells that time has passed. */
mono_t exclusion_deadline(const struct exclusion *x);

#endif
