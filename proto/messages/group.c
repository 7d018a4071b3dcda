/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/group.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/keys/pb.h"

#define LIST_BYTES_MAX ((size_t)128 * 1024) /* a longer list is invalid; a full one has at most 80 KiB */

/* The signature is written last. */
enum {
	FIELD_ID = 1,
	FIELD_CREATOR,
	FIELD_NAME,
	FIELD_NUMBER,
	FIELD_MEMBER,
	FIELD_SIGNATURE,
	FIELD_WIDE_NAME,
	FIELD_INTRODUCTION
};
enum { INTRODUCED_PEER = 1, INTRODUCED_NAME, INTRODUCED_ADDRESSES };

bool group_name_is_valid(struct bytes name)
{
	return message_topic_is_valid(name) || contact_name_is_valid(name);
}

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

void group_introduce(struct buf *introductions, const struct contact *c)
{
	struct maddr known[1 + CONTACT_LEARNED_MAX], chosen[GROUP_ADDRS_MAX];
	struct buf addresses = BUF_INIT, one = BUF_INIT; /* no maximum, cannot fail */
	const size_t count = 1 + contact_learned(c, &known[1]);
	size_t kept = 0;
	struct peer_id peer;

	(void)contact_address_parse(c->address, &known[0], &peer); /* it was validated when it was stored */
	/* A relayed address works from every network, so the others must not displace it. */
	for (int pass = 0; pass < 2; pass++)
		for (size_t i = 0; i < count && kept < GROUP_ADDRS_MAX; i++)
			if (known[i].len && (maddr_kind(&known[i]) == MADDR_CIRCUIT) == (pass == 0))
				chosen[kept++] = known[i];
	contact_learn(&addresses, &(struct contact){0}, chosen, kept);
	(void)pb_put_bytes(&one, INTRODUCED_PEER, peer_id_bytes(&c->peer));
	(void)pb_put_bytes(&one, INTRODUCED_NAME, c->name);
	(void)pb_put_bytes(&one, INTRODUCED_ADDRESSES, buf_bytes(&addresses));
	(void)pb_put_bytes(introductions, FIELD_INTRODUCTION, buf_bytes(&one));
	buf_deinit(&addresses);
	buf_deinit(&one);
}

static bool parse_introduction(struct bytes raw, const struct peer_id *peer, struct contact *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct contact c = {.peer = *peer};
	struct pb_field f;

	if (!pb_next(&pb, &f) || !pb_is(&f, INTRODUCED_PEER, PB_BYTES) || !bytes_eq(f.data, peer_id_bytes(peer)))
		return false;
	while (pb_next(&pb, &f))
		if (pb_is(&f, INTRODUCED_NAME, PB_BYTES) && contact_name_is_valid(f.data))
			c.name = f.data;
		else if (pb_is(&f, INTRODUCED_ADDRESSES, PB_BYTES) && f.data.len <= CONTACT_LEARNED_BYTES_MAX)
			c.learned = f.data;
	*ret = c;
	return true;
}

bool group_find_introduction(struct bytes raw, const struct peer_id *peer, struct contact *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;

	while (pb_next(&pb, &f))
		if (pb_is(&f, FIELD_INTRODUCTION, PB_BYTES) && parse_introduction(f.data, peer, ret))
			return true;
	return false;
}

bool group_admits(enum group_creator creator, bool is_introduced)
{
	/* A node that was removed from the cluster must not return through a group. A member introduces only its
	 * contacts, so such a node has no introduction. */
	return creator == GROUP_BY_CONTACT || (creator == GROUP_BY_MEMBER && is_introduced);
}

void group_encode(
	struct buf *out, const struct group_list *g, struct bytes introductions, const struct key_pair *creator)
{
	struct buf list = BUF_INIT; /* no maximum, cannot fail */
	const bool is_wide = !message_topic_is_valid(bytes_str(g->name));
	char substitute[sizeof("group-01234567")];
	struct signature sig;

	/* Earlier releases reject a list unless FIELD_NAME has the syntax of a topic. */
	(void)snprintf(substitute, sizeof(substitute), "group-%02x%02x%02x%02x", g->id.at[12], g->id.at[13],
		g->id.at[14], g->id.at[15]);
	(void)pb_put_bytes(&list, FIELD_ID, bytes_of(g->id.at, sizeof(g->id.at)));
	(void)pb_put_bytes(&list, FIELD_CREATOR, peer_id_bytes(&g->creator));
	(void)pb_put_bytes(&list, FIELD_NAME, bytes_str(is_wide ? substitute : g->name));
	(void)pb_put_uint(&list, FIELD_NUMBER, g->number);
	for (size_t i = 0; i < g->count; i++)
		(void)pb_put_bytes(&list, FIELD_MEMBER, peer_id_bytes(&g->members[i]));
	if (is_wide)
		(void)pb_put_bytes(&list, FIELD_WIDE_NAME, bytes_str(g->name));
	(void)buf_put(&list, introductions);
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
	case FIELD_WIDE_NAME:
		return contact_name_is_valid(f->data) && text_copy(g->name, sizeof(g->name), f->data) ? 0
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
	if (raw.len > LIST_BYTES_MAX)
		return P2P_ERR_INVALID;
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
