/* SPDX-License-Identifier: Apache-2.0 */
/* join_requests.h: the non-members that have asked to join (`p2posctl member pending`), and the rejected ones.
 *
 * A request grants nothing. It only shows an admin whom to approve. Neither table is stored on disk.
 *
 * A joining node knows only the members in its join string. Those report each of its connections and disconnections to
 * the others (join_reports.h). The report with the later `last_seen` wins, and only a report that wins is forwarded. */
#ifndef P2POS_MEMBERSHIP_JOIN_REQUESTS_H
#define P2POS_MEMBERSHIP_JOIN_REQUESTS_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"
#include "proto/p2pos/metadata.h"

#define JOIN_REQUESTS_MAX   64  /* without a valid invitation; beyond it, the oldest of them is evicted */
#define JOIN_INVITED_MAX    256 /* with one; they are never evicted, and further ones count as uninvited */
#define JOIN_REJECTIONS_MAX 256 /* beyond it, the oldest rejection is forgotten */
#define JOIN_REPORT_SEC     300 /* a report that is dated further from the local time is neither sent nor accepted */

struct join_request {
	struct peer_id peer;
	struct maddr from; /* as seen by the member to which it connected; none if that is unknown */
	wall_t first_seen, last_seen;
	unsigned tries;
	bool left;                 /* its last connection was closed by the peer, or failed */
	char name[NODE_NAME_SIZE]; /* as the peer states it, unverified; "" if it has not */
	bool is_connected;         /* to this node, or to the member that reported it */
	bool is_reported;          /* by another member */
	bool is_unsent;            /* it has changed since join_requests_mark_sent() */
	bool is_invited;           /* it has a pending request in the invitation table */
	bool was_member;
	bool is_non_voting; /* it was such a member, or has shown such an invitation, even a refused one */
	bool lacks_key;     /* its invitation was refused because it does not trust the current system key */
};

/* A removed server keeps connecting. It is not offered for approval, unless it has a new invitation. */
bool join_request_is_of_removed(const struct join_request *r);

/* Zero is empty. The fields are private, except for `count`. */
struct join_requests {
	struct join_request *pending; /* owned; newest first; NULL before the first */
	size_t count;
	struct peer_id *rejected; /* owned; oldest first */
	size_t rejected_count;
};

void join_requests_deinit(struct join_requests *t);

/* Makes `request` the newest entry, unless its peer was rejected. If the peer has an entry, that one keeps its name,
 * `first_seen` and `is_invited`, and counts one more try. */
void join_requests_add(struct join_requests *t, const struct join_request *request);

/* Marks the peer's request as invited, and creates it if necessary. Returns false if nothing has changed. */
bool join_requests_invite(struct join_requests *t, const struct peer_id *peer, wall_t at);
/* Reverts that. The request is dropped if the limit for uninvited ones is reached. */
void join_requests_uninvite(struct join_requests *t, const struct peer_id *peer);
size_t join_requests_count_invited(const struct join_requests *t);
size_t join_requests_count_removed(const struct join_requests *t);

/* Takes another member's report, unless this node knows better. Returns true if the peer was not listed before. In a
 * full table, a report replaces only an older request of a peer that is not connected to this node. */
bool join_requests_merge(struct join_requests *t, const struct join_request *report, wall_t wall);
/* Returns whether the request describes a connection, and is recent enough to be exchanged. */
bool join_request_is_reportable(const struct join_request *r, wall_t wall);

/* Which requests a report contains. A removed server that has gone away is reported only as a change. */
enum join_selection {
	JOIN_SELECT_CHANGED, /* since join_requests_mark_sent() */
	JOIN_SELECT_OWN,     /* those that this node has received itself */
	JOIN_SELECT_ALL,
};
bool join_request_is_selected(const struct join_request *r, enum join_selection selection);
void join_requests_mark_sent(struct join_requests *t);

/* These two return NULL if there is no such request. The result is borrowed until the table changes. */
const struct join_request *join_requests_at(const struct join_requests *t, size_t i);
const struct join_request *join_requests_find(const struct join_requests *t, const struct peer_id *peer);

/* These five do nothing if the peer has no request. `name` must be valid (metadata_name_is_valid()). */
void join_requests_set_name(struct join_requests *t, const struct peer_id *peer, struct bytes name, wall_t wall);
void join_requests_note_close(struct join_requests *t, const struct peer_id *peer, bool left, wall_t wall);
void join_requests_mark_former(struct join_requests *t, const struct peer_id *peer, bool was_non_voting);
void join_requests_note_invitation(
	struct join_requests *t, const struct peer_id *peer, bool is_non_voting, bool lacks_key, wall_t wall);
void join_requests_remove(struct join_requests *t, const struct peer_id *peer);

/* Removes the peer's request and ignores its further ones. Returns false if it has neither a request nor a
 * rejection. */
bool join_requests_reject(struct join_requests *t, const struct peer_id *peer);
bool join_requests_is_rejected(const struct join_requests *t, const struct peer_id *peer);

#endif
