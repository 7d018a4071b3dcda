/* SPDX-License-Identifier: Apache-2.0 */
/* author_list.h: the users who rely on a drain, a pause or a stop. It ends when the last of them has left it.
 *
 * The list is one text, which is stored and spread with that state. Each line is an author (author.h). A tab and the
 * peer ID of the author's server may follow. A user has one request for each reason, so that a repeated command adds
 * none, but a script does not end what its user has begun for another purpose. */
#ifndef P2POS_P2POS_AUTHOR_LIST_H
#define P2POS_P2POS_AUTHOR_LIST_H

#include "proto/multi/peer_id.h"
#include "proto/p2pos/author.h"

/* Stands for the user of a state that an earlier release has begun, once another user joins it. */
#define AUTHOR_UNKNOWN "by an unknown user"

#define AUTHOR_LIST_SIZE 400 /* what the largest metadata has room for */

struct author_list {
	char text[AUTHOR_LIST_SIZE];
};

/* Reads the next author from `rest`, and skips other lines. Returns false at the end. `server` may be NULL, and changes
 * only if the line names one. */
bool author_list_next(struct bytes *rest, struct author *ret, struct peer_id *server);

bool author_list_has(const struct author_list *l, const char *author);

/* Adds a request, unless the list has it. The reason is left out if there is no room for it.
 * Returns false if there is none for the name either. `server` may be NULL. */
bool author_list_join(struct author_list *l, const char *author, const struct peer_id *server);

enum author_leave {
	AUTHOR_LEAVE_ENDS,    /* no other request relies on the state */
	AUTHOR_LEAVE_SHARED,  /* a request of the caller was removed, and others remain */
	AUTHOR_LEAVE_FOREIGN, /* the state is that of other users, or for another reason */
};

/* Removes the caller's request with the same reason, or else the one without a reason.
 *
 * `is_system` is for a caller that may be the unit which undrains at boot, for a user who has rebooted the server. It
 * can end a single request in that user's place. It cannot do that once it has ended one of its own: a script that
 * repeats its last step would then end the state during that user's work. */
enum author_leave author_list_leave(struct author_list *l, const char *author, bool is_system);

#endif
