/* SPDX-License-Identifier: Apache-2.0 */
/* roles.h: describes voting and non-voting members. While all members vote, no output mentions a role. */
#ifndef P2POS_CLI_UI_ROLES_H
#define P2POS_CLI_UI_ROLES_H

#include <jansson.h>
#include <stdbool.h>

#define ROLES_TEXT_SIZE 96

/* `entry` is a member, a join request or an invitation. Those of an earlier release vote. */
bool roles_is_voting(const json_t *entry);
const char *roles_name(const json_t *entry);
/* Returns the heading of a table's last column, or NULL to omit the column because all `entries` vote. */
const char *roles_heading(const json_t *entries);

/* `counts` has `members` and `online`, and perhaps `voters` and `voters_online`. */
bool roles_are_used(const json_t *counts);
/* Returns "2 of 3 NOUN online" for the members that count for the quorum. With roles, the noun is "voters". */
const char *roles_describe_online(const json_t *counts, const char *noun, char to[ROLES_TEXT_SIZE]);
/* Returns "190 of 197 non-voting members online". */
const char *roles_describe_non_voting(const json_t *counts, char to[ROLES_TEXT_SIZE]);

/* The same question for a plan or a difference, before or after the change. */
bool roles_are_planned(const json_t *plan);
/* Returns "  (non-voting)" or "" for entry `i` of the array `added`. */
const char *roles_describe_added(const json_t *plan, size_t i);

#endif
