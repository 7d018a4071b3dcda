/* SPDX-License-Identifier: Apache-2.0 */
/* watch_private.h: the state behind watch.h. */
#ifndef P2POS_LEASE_WATCH_PRIVATE_H
#define P2POS_LEASE_WATCH_PRIVATE_H

#include "proto/lease/internal.h"

struct watcher {
	struct peer_id peer;
	mono_t until;
	bool is_candidate; /* it is notified first */
	bool is_outdated;
};

struct watchers {
	struct watcher *all; /* owned */
	size_t count;
	uint64_t run;       /* random; cursors of another run or voter are not valid */
	uint8_t digest[16]; /* of the state at the last check */
	mono_t check_at, notify_at;
};

struct mirror {
	struct peer_id source; /* none while no voter is chosen */
	size_t turn;
	unsigned failures; /* in a row */
	uint64_t request_id, run, cursor;
	mono_t asked_at, next;
	bool was_candidate; /* in the last request */

	bool is_filled;
	bool is_unagreed; /* the source has no agreed voter set */
	size_t name_count;
	struct lease_name *names; /* owned; in byte order */
};

#endif
