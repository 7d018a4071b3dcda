/* SPDX-License-Identifier: Apache-2.0 */
/* history.h: what members say of themselves and remember: all are asked at once, and each is told to
 * members that ask (proto/p2pos/history.h). */
#ifndef P2POS_CLUSTER_HISTORY_H
#define P2POS_CLUSTER_HISTORY_H

#include "daemon/cluster/drive.h"
#include "proto/p2pos/history.h"

#define HISTORY_TOTAL_MS   8000 /* who has not told all by then is taken at what came, or as silent */
#define HISTORY_COLLECTIONS_MAX   4    /* gatherings at once; the next is told P2P_ERR_FULL */
#define HISTORY_EVENTS_MAX 8192 /* of one gathering, in equal shares; older ones are left out */

/* One member, this node too. */
struct history_report {
	struct peer_id peer;
	int err;          /* 0, or why it told nothing: P2P_ERR_CLOSED (not connected), P2P_ERR_UNSUPPORTED, … */
	struct history_self self;   /* with an error: the version alone, where identify told it */
	int64_t ahead_ns, within_ns; /* its clock against ours, give or take */
	json_t *links;    /* as of history_answer; NULL where it was not asked, or is an older version */
	json_t *events;   /* oldest first; NULL with an error */
	bool complete;    /* false: older ones were left out */
};

/* Asks all members, for the newest `q->limit` events of each; since and until are by our clock, and what
 * is up to five minutes beyond may come, too. `on_done` is called once, now or later;
 * what it is told is borrowed, this node first. */
typedef void history_done_fn(void *arg, int err, const struct history_report *told, size_t count);
void drive_collect_history(struct drive *d, const struct history_request *q, history_done_fn *on_done, void *arg);

/* A row of the database as an event; its texts are the row's and `hash`. */
struct history_event history_of_row(const struct store_row *r, char hash[2 * SNAPSHOT_HASH_BYTES + 1]);

#endif
