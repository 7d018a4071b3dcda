/* SPDX-License-Identifier: Apache-2.0 */
/* plan_private.h: the parts of a plan, for plan.c. A function that fails keeps what it has added so far. */
#ifndef P2POS_SUPERVISOR_PLAN_PRIVATE_H
#define P2POS_SUPERVISOR_PLAN_PRIVATE_H

#include "cli/supervisor/plan.h"

/* plan.c: for a plan that has its name and its definition. */
void plan_init_context(struct plan *p, bool is_from_file, bool is_installed);

/* plan_resources.c: the watchdog, and then the resources of the definition. */
bool plan_add_resources(struct plan *p, const struct cli *c, struct resource_error *ret);

/* May a resource before this index supply what it needs, as a mount does? */
bool plan_follows_work(const struct plan *p, size_t index);

/* plan_checks.c. The resources come first, because a check may name a virtual IP. */
bool plan_add_checks(struct plan *p, struct resource_error *ret);
void plan_free_checks(struct plan *p);
/* The index in `p` of the check `index` of `next`, or POLICY_NEW_CHECK. */
size_t plan_find_same_check(const struct plan *p, const struct plan *next, size_t index);

/* plan_validate.c: warns if the program of a --check, of --rank or of --on-change is missing. */
void plan_warn_of_commands(const struct plan *p, struct cli *c);

/* plan_risks.c: refuses a new resource that has a `risk`, and warns of an existing one. */
bool plan_check_risks(const struct plan *p, struct cli *c, enum plan_source source, struct resource_error *ret);

/* plan_tiebreaker.c: refuses an address of a member if the tiebreaker `is_new`, and otherwise warns of it. */
bool plan_check_tiebreaker(const struct plan *p, struct cli *c, bool is_new, struct resource_error *ret);

#endif
