/* SPDX-License-Identifier: Apache-2.0 */
/* file_order.h: makes the files of one name from one sender wait for each other. Pure.
 *
 * A file gets its number in the inbox (a.jpg, a.copy2.jpg) when it is complete. Only the oldest open offer of a name
 * may therefore be downloaded. The table lasts for one pass over the open offers, so the limits of the message queues
 * bound its size. */
#ifndef P2POS_MESSAGES_FILE_ORDER_H
#define P2POS_MESSAGES_FILE_ORDER_H

#include "proto/messages/file_pack.h"

/* Zero is an empty table. */
struct file_order {
	struct file_order_entry *table;
};

/* Call it for the offers in the order of their arrival. Returns the ID of the offer for which `m` must wait, or NULL.
 * The ID is valid until file_order_clear(). */
const struct message_id *file_order_add(struct file_order *o, const struct message *m, const struct file_list *files);
void file_order_clear(struct file_order *o);

#endif
