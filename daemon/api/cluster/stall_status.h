/* SPDX-License-Identifier: Apache-2.0 */
/* stall_status.h: lists what waits on this node for proto/diagnose/stall.h, including the approvers that it expects. */
#ifndef P2POS_API_STALL_STATUS_H
#define P2POS_API_STALL_STATUS_H

#include "daemon/control/control.h"
#include "daemon/control/face.h"
#include "daemon/control/status.h"

void stall_status_open(struct control *c);
void stall_status_close(struct control *c);
/* Restores the expected approvers. */
void stall_status_load(struct control *c, const struct store_start *start);

/* From now on, this node expects an approver for the invitation. `proof` may be NULL. Returns whether that is new. */
bool stall_status_expect_approver(struct control *c, const char *invitation, const json_t *proof, bool is_working);
/* Returns the code of the problem that keeps the approver from signing, or NULL. Adds it to `alerts`, which may be
 * NULL. */
const char *stall_status_check_approver(const struct control *c, const char *invitation, struct view_alerts *alerts);
/* Returns a new alert if an approver of the invitation admits no further server, now or soon. Otherwise NULL. */
json_t *stall_status_check_invitation(const struct control *c, const struct invite *invite);
/* Returns whether one was expected. */
bool stall_status_retire_approver(struct control *c, const char *invitation);

void stall_status_note_hook(struct control *c, const char *hook, bool is_failing);

/* The time of a wait counts from the first call that sees it, so call this regularly. */
void stall_status_observe(struct control *c, struct node_status *s);

#endif
