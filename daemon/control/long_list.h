/* SPDX-License-Identifier: Apache-2.0 */
/* long_list.h: answers a call with a result that has an entry for each member, without holding up the event loop.
 *
 * A long list is serialized in slices, one per turn of the loop. Its entries therefore describe slightly different
 * instants. The client's next request waits until the list is complete, so the responses keep their order. */
#ifndef P2POS_CONTROL_LONG_LIST_H
#define P2POS_CONTROL_LONG_LIST_H

#include "daemon/control/call.h"

#define LONG_LIST_SLICE 128 /* entries */
#define LONG_LISTS_MAX  32  /* that wait for their turn; the next call is answered `busy` */

struct long_list {
	const char *key; /* static; of the array in the result */
	size_t count, item_size;
	void *items; /* owned */
	/* Returns a new entry, or NULL to leave it out. */
	json_t *(*serialize)(const struct control_node *n, const void *item);
	void (*release)(void *item); /* may be NULL */
};

/* `take_result` has at least one other field. */
void ticket_ok_list(struct ticket *t, json_t *take_result, const struct long_list *take_list);
struct answer *call_ok_list(struct call *c, json_t *take_result, const struct long_list *take_list);

/* Fails the calls whose lists are unfinished. */
void long_lists_close(struct control *c);

#endif
