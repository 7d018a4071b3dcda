/* SPDX-License-Identifier: Apache-2.0 */
/* timeline.h: the histories of several nodes as one (proto/diagnose/story.h), out of the mouths of all members
 * or out of support bundles. */
#ifndef P2POS_CLI_DIAG_TIMELINE_H
#define P2POS_CLI_DIAG_TIMELINE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/ui/top.h"

#define TIMELINE_EVENTS_MAX 1000 /* events shown at most, and unless asked otherwise */

/* Whose events: NODEs with events, as `status.nodes` gives them (proto/rpc/README.md), their clocks
 * compared with that of the first bundle's node. Reads c->argv. 0 with `ret`, or the exit code after the
 * error was printed. */
int timeline_read_bundles(struct cli *c, json_t **ret_nodes);

/* Prints one story: of the bundles that are named on the command line, else of all members. `take_params` has
 * since, until and limit as for `timeline.get`. Returns the exit code. */
int timeline_show(struct cli *c, json_t *take_params);

/* Prints the result of timeline_show() for people. */
void timeline_print(struct cli *c, json_t *result);

/* Prints events for a terminal, as a table of sentences for each day. `names` needs only its status. */
void timeline_print_days(struct cli *c, const struct top *names, const json_t *events);

#endif
