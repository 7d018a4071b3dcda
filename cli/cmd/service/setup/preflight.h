/* SPDX-License-Identifier: Apache-2.0 */
/* preflight.h: what `service add` and `service set` verify beyond the plan, on this server and in the cluster. Each
 * check returns 0, or the exit code of an error that has been printed. */
#ifndef P2POS_SUPERVISOR_PREFLIGHT_H
#define P2POS_SUPERVISOR_PREFLIGHT_H

#include "cli/supervisor/plan.h"

/* Does another service define one of the addresses? */
int preflight_check_overlaps(struct cli *c, const struct plan *p);
/* Does another machine use one of them? */
int preflight_check_addresses(struct cli *c, struct plan *p);
/* May this server run the service? Call it only if p2posd responds. */
int preflight_check_grant(struct cli *c, const struct plan *p);
int preflight_check_resources(struct cli *c, const struct plan *p);
/* May the enabled units be disabled? Asks if a person has typed the command. `stops_units`: the change starts a
 * supervisor, which stops those that run. */
int preflight_confirm_units(struct cli *c, const struct plan *p, bool stops_units);
/* Before a change that restarts the holder's supervisor. Asks likewise, and otherwise only warns. */
int preflight_confirm_handover(struct cli *c, const struct plan *p);

void preflight_warn_of_two_voters(struct cli *c, const struct definition *d);
void preflight_warn_of_difference(struct cli *c, const struct plan *p);

#endif
