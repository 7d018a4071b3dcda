/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/group.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/keys/pb.h"

enum { FIELD_ID = 1, FIELD_CREATOR, FIELD_NAME, FIELD_NUMBER, FIELD_MEMBER, FIELD_SIGNATURE /* must be last */ };

static size_t find_member(const struct group_list *g, const struct peer_id *peer)
{
	size_t i = 0;

	while (i < g->count && !peer_id_eq(&g->members[i], peer))
		i++;
	return i;
}

bool group_has(const struct group_list *g, const struct peer_id *peer)
{
	size_t i = find_member(g, peer);

	return i < g->count && !(g->left >> i & 1);
}

bool group_leave(struct group_list *g, const struct peer_id *peer)
{
	if (!group_has(g, peer))
		return false;
	g->left |= UINT64_C(1) << find_member(g, peer);
	return true;
}

int group_change(struct group_list *g, const struct peer_id *peers, size_t count, bool is_add)
{
	size_t kept = 0;

	for (size_t i = 0; i < count && !is_add; i++)
		(void)group_leave(g, &peers[i]);
	for (size_t i = 0; i < g->count; i++) /* members that have left free their slots */
		if (!(g->left >> i & 1))
			g->members[kept++] = g->members[i];
	g->count = kept;
	g->left = 0;
	for (size_t i = 0; i < count && is_add; i++) {
		if (group_has(g, &peers[i]))
			continue;
		if (g->count == GROUP_MEMBERS_MAX)
			return P2P_ERR_FULL;
		g->members[g->count++] = peers[i];
	}
	return 0;
}

void group_encode(struct buf *out, const struct group_list *g, const struct key_pair *creator)
{
	struct buf list = BUF_INIT; /* no maximum, cannot fail */
	struct signature sig;

	(void)pb_put_bytes(&list, FIELD_ID, bytes_of(g->id.at, sizeof(g->id.at)));
	(void)pb_put_bytes(&list, FIELD_CREATOR, peer_id_bytes(&g->creator));
	(void)pb_put_bytes(&list, FIELD_NAME, bytes_str(g->name));
	(void)pb_put_uint(&list, FIELD_NUMBER, g->number);
	for (size_t i = 0; i < g->count; i++)
		(void)pb_put_bytes(&list, FIELD_MEMBER, peer_id_bytes(&g->members[i]));
	signature_make_as(creator, "p2pos-group|", buf_bytes(&list), &sig);
	(void)pb_put_bytes(&list, FIELD_SIGNATURE, bytes_of(sig.at, sizeof(sig.at)));
	(void)buf_put(out, buf_bytes(&list));
	buf_deinit(&list);
}

static int parse_member(struct group_list *g, struct bytes raw)
{
	struct peer_id peer;

	if (g->count == GROUP_MEMBERS_MAX || peer_id_from_bytes(raw, &peer) || group_has(g, &peer))
		return P2P_ERR_INVALID;
	g->members[g->count++] = peer;
	return 0;
}

static int parse_field(const struct pb_field *f, struct group_list *g, struct bytes *sig)
{
	if (f->number == FIELD_NUMBER && f->wire == PB_VARINT)
		g->number = f->value;
	if (f->wire != PB_BYTES)
		return 0;
	switch (f->number) {
	case FIELD_ID:
		if (f->data.len != sizeof(g->id.at))
			return P2P_ERR_INVALID;
		memcpy(g->id.at, f->data.at, f->data.len);
		return 0;
	case FIELD_CREATOR: return peer_id_from_bytes(f->data, &g->creator);
	case FIELD_NAME:
		return message_topic_is_valid(f->data) && text_copy(g->name, sizeof(g->name), f->data)
			       ? 0
			       : P2P_ERR_INVALID;
	case FIELD_MEMBER: return parse_member(g, f->data);
	case FIELD_SIGNATURE: *sig = f->data; return 0;
	default: return 0; /* fields of later versions are ignored */
	}
}

int group_parse(struct bytes raw, struct group_list *ret)
{
	struct bytes list = BYTES_NONE, sig = BYTES_NONE;
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	int err = 0;

	*ret = (struct group_list){0};
	for (size_t at = 0; !err && pb_next(&pb, &f); at = pb.in.pos) {
		if (sig.len) /* nothing may be added to what is signed */
			return P2P_ERR_INVALID;
		list = bytes_head(raw, at);
		err = parse_field(&f, ret, &sig);
	}
	if (err || pb.err || !ret->name[0] || !ret->number || peer_id_is_none(&ret->creator) ||
		(ret->count && !group_has(ret, &ret->creator)))
		return P2P_ERR_INVALID;
	return signature_verify_as(&ret->creator, "p2pos-group|", list, sig);
}

bool group_is_newer(const struct group_list *held, const struct group_list *next)
{
	return !held || (peer_id_eq(&held->creator, &next->creator) && next->number > held->number);
}
