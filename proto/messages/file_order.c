/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file_order.h"

#include <stdlib.h>

#include "proto/base/mem.h"

#define uthash_malloc(size) xmalloc(size)
#include <uthash.h>

struct file_order_entry {
	struct {
		struct peer_id from;
		char name[FILE_NAME_MAX + 1];
	} key;
	struct message_id id;
	UT_hash_handle hh;
};

static const struct message_id *add_name(struct file_order *o, const struct message *m, const struct file_offer *offer)
{
	struct file_order_entry *e = xcalloc(1, sizeof(*e)), *first;

	e->key.from = m->from;
	(void)file_offer_inbox_name(offer, e->key.name);
	e->id = m->id;
	HASH_FIND(hh, o->table, &e->key, sizeof(e->key), first);
	if (first) {
		free(e);
		return &first->id;
	}
	HASH_ADD(hh, o->table, key, sizeof(e->key), e);
	return NULL;
}

const struct message_id *file_order_add(struct file_order *o, const struct message *m, const struct file_list *files)
{
	const struct message_id *ret = NULL;

	for (size_t i = 0; i < files->count; i++) {
		const struct message_id *first = add_name(o, m, &files->at[i]);

		if (!ret && first && !message_id_eq(first, &m->id))
			ret = first;
	}
	return ret;
}

void file_order_clear(struct file_order *o)
{
	struct file_order_entry *e = o->table, *next;

	HASH_CLEAR(hh, o->table);
	for (; e; e = next) {
		next = e->hh.next;
		free(e);
	}
}
