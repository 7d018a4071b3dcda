/* SPDX-License-Identifier: Apache-2.0 */
/* referrals.c: who has which pieces of the files that are fetched from here, as they say themselves. Who lies sends others
 * to a place where they find nothing: they come back, and ask there no more. */
#include <stdlib.h>

#include "daemon/messages/files_private.h"
#include "proto/base/mem.h"

#define SHARES_MAX      8   /* files; the one that was told of least recently goes, and is given by us alone */
#define SHARE_PEERS_MAX 255 /* receivers of one; nobody is sent to further ones */

struct share {
	struct list node;
	struct file_hash root;
	struct peer_id peers[SHARE_PEERS_MAX];
	size_t peer_count;
	uint8_t *by; /* by piece: 1 + who came to have it last, so that each gives it to few; 0: nobody */
	uint32_t count;
};

static struct share *find(const struct files *f, const struct file_hash *root)
{
	for (struct list *n = f->shares.next; n != &f->shares; n = n->next)
		if (file_hash_eq(&list_entry(n, struct share, node)->root, root))
			return list_entry(n, struct share, node);
	return NULL;
}

static void drop(struct files *f, struct share *s)
{
	list_remove(&s->node);
	f->availability_count--;
	free(s->by);
	free(s);
}

static struct share *make(struct files *f, const struct file_hash *root)
{
	struct share *s = xcalloc(1, sizeof(*s));

	if (f->availability_count == SHARES_MAX)
		drop(f, list_entry(list_first(&f->shares), struct share, node));
	s->root = *root;
	f->availability_count++;
	return s;
}

static uint8_t number_of(struct share *s, const struct peer_id *peer)
{
	size_t i = 0;

	while (i < s->peer_count && !peer_id_eq(&s->peers[i], peer))
		i++;
	if (i == SHARE_PEERS_MAX)
		return 0;
	if (i == s->peer_count)
		s->peers[s->peer_count++] = *peer;
	return (uint8_t)(i + 1);
}

void referral_record(struct files *f, const struct file_request *w, const struct peer_id *from)
{
	struct share *s = w->has ? find(f, &w->root) : NULL;
	uint8_t by;

	if (!w->has || !core_is_member(f->o.core, from)) /* a contact learns of no members, nor they of it */
		return;
	if (s)
		list_remove(&s->node);
	else
		s = make(f, &w->root);
	list_append(&f->shares, &s->node);
	if (w->has > s->count) { /* FILE_PIECES_MAX at most */
		s->by = xrealloc(s->by, w->has);
		memset(s->by + s->count, 0, w->has - s->count);
		s->count = w->has;
	}
	by = number_of(s, from);
	if (by)
		s->by[w->has - 1] = by;
}

const struct peer_id *referral_find(const struct files *f, const struct file_request *w, const struct peer_id *asker)
{
	const struct share *s = w->number ? find(f, &w->root) : NULL;
	const struct peer_id *peer = s && w->number <= s->count && s->by[w->number - 1] ? &s->peers[s->by[w->number - 1] - 1] : NULL;

	return peer && !peer_id_eq(peer, asker) && core_is_member(f->o.core, asker) && files_find_member_conn(f, peer) ? peer : NULL;
}

void referrals_free(struct files *f)
{
	list_each(node, &f->shares)
		drop(f, list_entry(node, struct share, node));
}
