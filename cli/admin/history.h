/* SPDX-License-Identifier: Apache-2.0 */
/* history.h: the snapshots that the node has accepted, by their place (0 = the current one) or by the
 * beginning of their hash. */
#ifndef P2POS_CLI_ADMIN_HISTORY_H
#define P2POS_CLI_ADMIN_HISTORY_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/p2pos/draft.h"

#define BUNDLE_LISTS "lists.json" /* of a support bundle, when they are wanted in it */

/* Calls member.history for every stored snapshot. Returns 0 with its result, or the exit code. */
int history_list_all(struct cli *c, bool with_admins, json_t **ret);

/* The snapshot that the daemon applies; the stored history is not consulted. 0 with `ret`, or the exit code. */
int history_fetch_current(struct cli *c, struct snapshot *ret);

/* The hash of a place; anything that is no place is taken for a hash, or the beginning of one. 0 with
 * `ret` (owned by the caller), or the exit code. */
int history_hash(struct cli *c, const char *which, char **ret);

/* Is it the place of an earlier snapshot, which the next change gives to another one? */
bool history_is_relative(const char *which);

/* The whole list, newest first, and where in it that one stands. 0 with `ret_list` (owned by the
 * caller), or the exit code. */
int history_find(struct cli *c, const char *which, json_t **ret_list, size_t *ret_at);

/* The list in the result of member.export, which is freed. 0 with `ret`, or the exit code. */
int history_parse(struct cli *c, json_t *take_export, struct snapshot *ret);

/* Reads the time and the hash from an entry of member.history. Returns false if either is invalid. */
bool history_parse_stamp(const json_t *info, struct snapshot_stamp *ret);

/* The list itself. 0 with `ret`, or the exit code. */
int history_fetch(struct cli *c, const char *which, struct snapshot *ret);

/* Hands over the signed lists that the node has, the newest first, at last those that were lost. Ends with the
 * first code of `on_list` that is not 0. */
int history_each(struct cli *c, int (*on_list)(void *arg, const json_t *list), void *arg);

/* {id: name} of the members that have one; without a word empty when nobody answers. */
json_t *history_names(struct cli *c);
/* Adds the lists of peer IDs that member.plan has, and their names as the daemon would. Empty lists of roles are
 * omitted. `names` may be NULL. */
void history_put_diff(json_t *o, const struct member_diff *d, const json_t *names);

#endif
