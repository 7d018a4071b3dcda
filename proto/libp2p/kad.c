/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/kad.h"

#include <sodium.h>

#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "proto/multi/varint.h"

#define FIND_NODE 4

enum field { TYPE = 1, KEY = 2, CLOSER_PEERS = 8, PEER_ID = 1, PEER_ADDRS = 2 };

void kad_id_of(const struct peer_id *peer, struct kad_id *ret)
{
	crypto_hash_sha256(ret->at, peer->at, peer->len);
}

int kad_cmp(const struct kad_id *target, const struct kad_id *a, const struct kad_id *b)
{
	for (size_t i = 0; i < sizeof(target->at); i++)
		if (a->at[i] != b->at[i])
			return (target->at[i] ^ a->at[i]) < (target->at[i] ^ b->at[i]) ? -1 : 1;
	return 0;
}

static void put_head(struct buf *message, const struct peer_id *target)
{
	(void)pb_put_uint(message, TYPE, FIND_NODE); /* cannot fail: the buffers in this file have no size limit */
	(void)pb_put_bytes(message, KEY, peer_id_bytes(target));
}

int kad_encode_find(struct buf *out, const struct peer_id *target)
{
	struct buf message = BUF_INIT;
	int err;

	put_head(&message, target);
	err = varint_put_bytes(out, buf_bytes(&message));
	buf_deinit(&message);
	return err;
}

int kad_parse_find(struct bytes message, struct peer_id *ret)
{
	struct pb_reader r = pb_begin(message);
	struct bytes key = BYTES_NONE;
	struct pb_field f;
	uint64_t type = 0;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, TYPE, PB_VARINT))
			type = f.value;
		else if (pb_is(&f, KEY, PB_BYTES))
			key = f.data;
	}
	if (r.err)
		return r.err;
	return type == FIND_NODE && peer_id_from_bytes(key, ret) == 0 ? 0 : P2P_ERR_UNSUPPORTED;
}

void kad_answer_begin(struct kad_answer *a, const struct peer_id *target)
{
	*a = (struct kad_answer){.count = 0};
	put_head(&a->message, target);
}

bool kad_answer_add(struct kad_answer *a, const struct kad_peer *p)
{
	struct buf one = BUF_INIT;
	bool fits;

	(void)pb_put_bytes(&one, PEER_ID, peer_id_bytes(&p->id));
	for (size_t i = 0; i < p->addr_count; i++)
		(void)pb_put_bytes(&one, PEER_ADDRS, maddr_bytes(&p->addrs[i]));
	fits = a->count < KAD_PEERS_MAX && a->message.len + pb_bytes_len(CLOSER_PEERS, one.len) <= KAD_OWN_MESSAGE_MAX;
	if (fits) {
		(void)pb_put_bytes(&a->message, CLOSER_PEERS, buf_bytes(&one));
		a->count++;
	}
	buf_deinit(&one);
	return fits;
}

int kad_answer_end(struct kad_answer *a, struct buf *out)
{
	int err = varint_put_bytes(out, buf_bytes(&a->message));

	buf_deinit(&a->message);
	return err;
}

static bool can_be_dialled(const struct maddr *a)
{
	switch (maddr_kind(a)) {
	case MADDR_TCP:
	case MADDR_QUIC:
	case MADDR_WS:
	case MADDR_CIRCUIT:
	case MADDR_WSS: return maddr_reach(a) >= MADDR_REACH_PRIVATE || maddr_reach(a) == MADDR_REACH_LOOPBACK;
	case MADDR_OTHER:
	case MADDR_DNSADDR:
	case MADDR_DNS: break;
	}
	return false;
}

static bool read_peer(struct bytes in, struct kad_peer *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;
	bool has_id = false;

	ret->addr_count = 0;
	while (pb_next(&r, &f)) {
		struct peer_id of;

		if (pb_is(&f, PEER_ID, PB_BYTES))
			has_id = peer_id_from_bytes(f.data, &ret->id) == 0;
		if (!pb_is(&f, PEER_ADDRS, PB_BYTES) || ret->addr_count == KAD_ADDRS_MAX)
			continue;
		if (maddr_from_bytes(f.data, &ret->addrs[ret->addr_count]) == 0) {
			/* The handshake verifies the peer id. */
			(void)maddr_split_peer(&ret->addrs[ret->addr_count], &of);
			ret->addr_count += can_be_dialled(&ret->addrs[ret->addr_count]);
		}
	}
	return !r.err && has_id;
}

int kad_parse_answer(struct bytes message, struct kad_peer *ret, size_t *ret_count)
{
	struct pb_reader r = pb_begin(message);
	struct pb_field f;
	size_t count = 0;

	while (pb_next(&r, &f))
		if (pb_is(&f, CLOSER_PEERS, PB_BYTES) && count < KAD_PEERS_MAX)
			count += read_peer(f.data, &ret[count]);
	*ret_count = r.err ? 0 : count;
	return r.err;
}
