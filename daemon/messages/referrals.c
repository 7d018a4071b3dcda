/* SPDX-License-Identifier: Apache-2.0 */
/* referrals.c: records which recipient has which pieces of the files that this node serves.
 *
 * The recipients report this themselves. A false report only wastes a request: the referred client returns to the
 * sender and does not use that source again. */
#include <stdlib.h>

#include "daemon/messages/files_private.h"
#include "proto/base/mem.h"

#define FILES_MAX 8   /* the least recently reported file is dropped, and gets no referrals */
#define PEERS_MAX 255 /* per file; further recipients are never named in a referral */

struct availability {
	struct list node;
	struct file_hash root;
	struct peer_id peers[PEERS_MAX];
	size_t peer_count;
	uint8_t *by; /* Per piece: 1 + the index of the peer that reported it last, which spreads the load; 0: none */
	uint32_t count;
};

static struct availability *find_file(const struct files *f, const struct file_hash *root)
{
	for (struct list *n = f->availability.next; n != &f->availability; n = n->next)
		if (file_hash_eq(&list_entry(n, struct availability, node)->root, root))
			return list_entry(n, struct availability, node);
	return NULL;
}

static void delete_file(struct files *f, struct availability *s)
{
	list_remove(&s->node);
	f->availability_count--;
	free(s->by);
	free(s);
}

static struct availability *add_file(struct files *f, const struct file_hash *root)
{
	struct availability *s = xcalloc(1, sizeof(*s));

	if (f->availability_count == FILES_MAX)
		delete_file(f, list_entry(list_first(&f->availability), struct availability, node));
	s->root = *root;
	f->availability_count++;
	return s;
}

static uint8_t get_peer_number(struct availability *s, const struct peer_id *peer)
{
	size_t i = 0;

	while (i < s->peer_count && !peer_id_eq(&s->peers[i], peer))
		i++;
	if (i == PEERS_MAX)
		return 0;
	if (i == s->peer_count)
		s->peers[s->peer_count++] = *peer;
	return (uint8_t)(i + 1);
}

void referral_record(struct files *f, const struct file_request *w, const struct peer_id *from)
{
	struct availability *s = w->new_piece ? find_file(f, &w->root) : NULL;
	uint8_t by;

	if (!w->new_piece || !core_is_member(f->o.core, from)) /* contacts and members are not referred to each other */
		return;
	if (s)
		list_remove(&s->node);
	else
		s = add_file(f, &w->root);
	list_append(&f->availability, &s->node);
	if (w->new_piece > s->count) { /* FILE_PIECES_MAX at most */
		s->by = xrealloc(s->by, w->new_piece);
		memset(s->by + s->count, 0, w->new_piece - s->count);
		s->count = w->new_piece;
	}
	by = get_peer_number(s, from);
	if (by)
		s->by[w->new_piece - 1] = by;
}

const struct peer_id *referral_find(
	const struct files *f, const struct file_request *w, const struct peer_id *requester)
{
	const struct availability *s = w->number ? find_file(f, &w->root) : NULL;
	const struct peer_id *peer =
		s && w->number <= s->count && s->by[w->number - 1] ? &s->peers[s->by[w->number - 1] - 1] : NULL;

	return peer && !peer_id_eq(peer, requester) && core_is_member(f->o.core, requester) &&
			       files_find_member_conn(f, peer)
		       ? peer
		       : NULL;
}

void referrals_free(struct files *f)
{
	list_each(node, &f->availability)
		delete_file(f, list_entry(node, struct availability, node));
}
