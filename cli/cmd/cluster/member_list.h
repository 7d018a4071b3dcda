/* SPDX-License-Identifier: Apache-2.0 */
/* member_list.h: what `member list` shares with the hook for member changes. */
#ifndef P2POS_CLI_CMD_CLUSTER_MEMBER_LIST_H
#define P2POS_CLI_CMD_CLUSTER_MEMBER_LIST_H

#include <jansson.h>

/* The value of --state that matches a member: "online", "offline", "drained", or "away" (drained and offline). */
const char *member_list_get_state(const json_t *member);

#endif
