/* SPDX-License-Identifier: Apache-2.0 */
/* member_state.h: the state of a member as one word, for `member list --state` and for hooks. */
#ifndef P2POS_CLI_UI_MEMBER_STATE_H
#define P2POS_CLI_UI_MEMBER_STATE_H

#include "proto/view/node.h"

/* Returns "online", "offline", "drained", or "away" (drained and offline). */
const char *member_state_get(const struct view_member *member);

#endif
