/* SPDX-License-Identifier: Apache-2.0 */
/* publish_queue.h: runs the membership changes of this node's clients one after the other. It is the driver of
 * proto/publish/sequencer.h, and makes no decisions. */
#ifndef P2POS_API_PUBLISH_QUEUE_H
#define P2POS_API_PUBLISH_QUEUE_H

#include "daemon/control/control.h"
#include "proto/publish/sequencer.h"

#define PUBLISH_QUEUE_MAX 64 /* L-18: changes in progress on one node; the next is answered `busy` */

/* The caller owns it, and keeps it until `on_done` is called or the control socket closes. */
struct publish_job {
	struct list node;
	struct sequencer_change change;
	struct buf snapshot;
	/* Reports what the core did with the snapshot, if it got that far. */
	void (*on_verdict)(struct publish_job *job, const struct core_verdict *v);
	void (*on_done)(struct publish_job *job, enum sequencer_outcome outcome, bool is_applied);
};

bool publish_queue_is_full(const struct control *c);
/* sequencer_find_recoverable() for the current snapshot. */
const struct snapshot_stamp *publish_queue_find_dated_ahead(const struct control *c);
/* The callbacks run after this has returned. */
void publish_queue_add(struct control *c, struct publish_job *job);
/* The owners of the jobs must have unlinked them. */
void publish_queue_close(struct control *c);

#endif
