/* SPDX-License-Identifier: Apache-2.0 */
/* history.h: the history protocol (proto/p2pos/history.h). It collects the status and the recorded events of all
 * members in parallel, and serves those of this node. */
#ifndef P2POS_CLUSTER_HISTORY_H
#define P2POS_CLUSTER_HISTORY_H

#include "daemon/cluster/drive.h"
#include "proto/p2pos/history.h"

#define HISTORY_TOTAL_MS        8000 /* after this time, the collection ends with the responses that have arrived */
#define HISTORY_COLLECTIONS_MAX 4    /* concurrent collections; the next one fails with P2P_ERR_FULL */
#define HISTORY_EVENTS_MAX      8192 /* per collection, shared equally by the members; older ones are left out */

/* The report of one member, or of this node. */
struct history_report {
	struct peer_id peer;
	int err;        /* 0, or why it is empty, such as P2P_ERR_CLOSED (not connected) or P2P_ERR_UNSUPPORTED */
	struct history_self self; /* after an error: only the version, if identify provided it */
	int64_t ahead_ns, within_ns; /* how far its clock is ahead of ours, and the uncertainty */
	json_t *links;  /* as in history_response; NULL if not requested, or from an older release */
	json_t *problems; /* likewise */
	json_t *claims; /* of the requested hook; NULL if not requested, or from an older release */
	json_t *receipts; /* for that hook; only in the report of this node */
	json_t *events; /* oldest first; NULL with an error */
	bool complete;  /* false: older ones were left out */
};

/* Requests the newest `q->limit` events from each connected member. `since` and `until` refer to this node's clock, and events up
 * to five minutes outside that range may be included. `on_done` is called once, possibly before this returns. The
 * reports are borrowed for that call, and this node's comes first. */
typedef void history_done_fn(void *arg, int err, const struct history_report *told, size_t count);
void drive_collect_history(struct drive *d, const struct history_request *q, history_done_fn *on_done, void *arg);

/* Replaces the claims that this node reports for a valid `hook`, and returns whether they have changed. The
 * connected members get a receipt for the notifications that have just been sent. */
bool drive_set_claims(struct drive *d, const char *hook, const json_t *claims);

/* Converts a database row to an event, whose texts point into the row and into `hash`. */
struct history_event history_of_row(const struct store_row *r, char hash[2 * SNAPSHOT_HASH_BYTES + 1]);

#endif
