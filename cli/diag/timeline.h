/* SPDX-License-Identifier: Apache-2.0 */
/* timeline.h: merges the timelines of several nodes, which are either queried live or read from support bundles. The
 * ordering rules are in proto/diagnose. */
#ifndef P2POS_CLI_DIAG_TIMELINE_H
#define P2POS_CLI_DIAG_TIMELINE_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/ui/top.h"
#include "proto/p2pos/history.h"

#define TIMELINE_EVENTS_MAX 1000 /* default and maximum of --limit */

bool timeline_has_filter(const struct cli *c);
/* Looks --peer up in `nodes`, an array of objects with peer_id and name. Returns 0, or the exit code of a printed
 * error. */
int timeline_parse_filter(struct cli *c, const json_t *nodes, struct history_filter *ret);
bool timeline_passes(const struct history_filter *f, const json_t *event, const json_t *recorder);

/* Reads the bundles named in c->argv. The result is an array of NODE objects with events, as from `status.nodes`
 * (rpc-methods.md). Clock offsets are relative to the node of the first bundle. Returns 0, or the exit code after
 * printing the error. */
int timeline_read_bundles(struct cli *c, json_t **ret_nodes);

/* Returns the merged timeline of the bundles named on the command line, or of all members if there are none.
 * `take_params` has since, until and limit as for `timeline.get`. Returns the exit code. */
int timeline_search_cluster(struct cli *c, json_t *take_params, json_t **ret);

/* Returns the newest `limit` events of this node that pass the filter, like a result of `timeline.get`. */
int timeline_search_local(struct cli *c, json_t *take_params, json_t **ret);

/* Prints the result of timeline_search_cluster() as text. */
void timeline_print(struct cli *c, json_t *result);

/* Prints events for a terminal, as a table of sentences for each day. `names` needs only its status. */
void timeline_print_days(struct cli *c, const struct top *names, const json_t *events);

/* If an entry of `status.nodes` has an error, prints why that node did not report. */
void timeline_print_unreachable(const json_t *node);

#endif
