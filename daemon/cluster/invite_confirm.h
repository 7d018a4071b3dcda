/* SPDX-License-Identifier: Apache-2.0 */
/* invite_confirm.h: sends one invitation to the connected voters, and reports whether a quorum has it. */
#ifndef P2POS_CLUSTER_INVITE_CONFIRM_H
#define P2POS_CLUSTER_INVITE_CONFIRM_H

#include "daemon/cluster/invite.h"

/* The open requests are kept in `requests`. `on_done` runs once, perhaps before this returns. */
void invite_confirm_send(const struct invite_opts *o, struct list *requests, const struct invite *i,
	void (*on_done)(void *arg, bool is_confirmed), void *arg);
/* Counts the open requests as failed. */
void invite_confirm_cancel(struct list *requests);

#endif
