/* SPDX-License-Identifier: Apache-2.0 */
/* timeline.h: merges the timelines of several nodes, which are either queried live or read from support bundles. The
 * ordering rules are in proto/diagnose. */
#ifndef P2POS_CLI_DIAG_TIMELINE_H
#define P2POS_CLI_DIAG_TIMELINE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/ui/top.h"

#define TIMELINE_EVENTS_MAX 1000 /* default and maximum of --limit */

/* Reads the bundles named in c->argv. The result is an array of NODE objects with events, as from `status.nodes`
 * (proto/rpc/README.md). Clock offsets are relative to the node of the first bundle. Returns 0, or the exit code after
 * printing the error. */
int timeline_read_bundles(struct cli *c, json_t **ret_nodes);

/* Prints the merged timeline of the bundles named on the command line, or of all members if there are none.
 * `take_params` has since, until and limit as for `timeline.get`. Returns the exit code. */
int timeline_show(struct cli *c, json_t *take_params);

/* Prints the result of timeline_show() as text. */
void timeline_print(struct cli *c, json_t *result);

/* Prints events for a terminal, as a table of sentences for each day. `names` needs only its status. */
void timeline_print_days(struct cli *c, const struct top *names, const json_t *events);

/* If an entry of `status.nodes` has an error, prints why that node did not report. */
void timeline_print_unreachable(const json_t *node);

#endif
