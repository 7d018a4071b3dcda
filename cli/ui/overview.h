/* SPDX-License-Identifier: Apache-2.0 */
/* overview.h: what `status`, `explain` and `top` have in common on a terminal: the verdict, and the rows of services
 * and leases. They are derived from the daemon's answers in `struct top`, of which any may be missing. */
#ifndef P2POS_CLI_UI_OVERVIEW_H
#define P2POS_CLI_UI_OVERVIEW_H

#include "cli/cli.h"
#include "cli/ui/top.h"

#define OVERVIEW_NO_HOLDER "NO HOLDER"
#define OVERVIEW_DOWN      "DOWN" /* in an outage, although it is starting or running */

/* "OK", "at risk", "critical" or "unconfigured". Never "healthy", which is a state of the node. */
const char *overview_get_label(const json_t *verdict);

/* Prints the opening line of a view, for a terminal or a pipe. Prints nothing if `verdict` is NULL. */
void overview_print_verdict(struct cli *c, const json_t *verdict);

/* The result of verdict_find_witness_problem(); NULL if a reply is missing or invalid. */
const char *overview_find_witness_problem(const struct top *t);

/* Return new arrays of {name, state, holder, standbys, since, level, reason}: texts, of which all but the first two
 * may be null. Problems come first. The leases of services are not listed again. An invalid reply gives a critical
 * row that names the field. */
json_t *overview_list_services(const struct top *t);
json_t *overview_list_leases(const struct top *t);

/* Appends the most likely cause that node.explain names, without the member counts. False if there is none. */
bool overview_put_cause(const struct top *t, struct buf *out);

/* Appends "offline: web2 for 40 s, web3 for 5 s and 7 more", in about `most` bytes. False if all are online. */
bool overview_put_offline(const struct top *t, size_t most, struct buf *out);

/* False for the remedy of node.explain that only counts members, which the verdict does already. */
bool overview_is_advice(const struct top *t, const json_t *remedy);
/* The first remedy that is advice, or NULL. */
const char *overview_find_advice(const struct top *t);

/* Describes the voters of a `lease_status` object in one line, and returns `to`. */
#define OVERVIEW_VOTERS_SIZE 400
const char *overview_describe_voters(const json_t *status, char to[OVERVIEW_VOTERS_SIZE]);

#endif
