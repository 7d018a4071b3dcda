/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/dcutr.h"

#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "proto/multi/varint.h"

enum { FIELD_TYPE = 1, FIELD_ADDRS = 2 };

bool dcutr_may_punch(const struct maddr *a)
{
	enum maddr_kind kind = maddr_kind(a);

	return (kind == MADDR_TCP || kind == MADDR_QUIC) && maddr_reach(a) == MADDR_REACH_PUBLIC;
}

static void add_addr(struct dcutr_message *m, struct bytes in)
{
	struct maddr a;

	if (m->addr_count == DCUTR_ADDRS_MAX || maddr_from_bytes(in, &a))
		return;
	(void)maddr_split_peer(&a, NULL);
	if (dcutr_may_punch(&a))
		m->addrs[m->addr_count++] = a;
}

int dcutr_parse(struct bytes in, struct dcutr_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct dcutr_message m = {.addr_count = 0};
	struct pb_field f;
	uint64_t type = 0;

	while (pb_next(&r, &f)) {
		if (pb_is(&f, FIELD_TYPE, PB_VARINT))
			type = f.value;
		else if (pb_is(&f, FIELD_ADDRS, PB_BYTES))
			add_addr(&m, f.data);
	}
	if (r.err)
		return r.err;
	if (type != DCUTR_CONNECT && type != DCUTR_SYNC)
		return P2P_ERR_INVALID;
	m.type = (enum dcutr_type)type;
	*ret = m;
	return 0;
}

int dcutr_put(struct buf *out, const struct dcutr_message *m)
{
	struct buf text = BUF_INIT;
	int err;

	(void)pb_put_uint(&text, FIELD_TYPE, m->type); /* cannot fail: `text` has no size limit */
	for (size_t i = 0; i < m->addr_count; i++)
		(void)pb_put_bytes(&text, FIELD_ADDRS, maddr_bytes(&m->addrs[i]));
	err = varint_put_bytes(out, buf_bytes(&text));
	buf_deinit(&text);
	return err;
}

bool dcutr_find_drawn_port(const struct dcutr_message *m, enum maddr_kind kind, struct maddr_ip *ret)
{
	struct maddr_ip ip, last = {0};
	size_t count = 0;

	for (size_t i = 0; i < m->addr_count; i++)
		if (maddr_kind(&m->addrs[i]) == kind && !maddr_to_ip(&m->addrs[i], &ip) && ip.family == 4) {
			last = ip;
			count++;
		}
	/* A sole QUIC address is the observed one, whose port a NAT may have chosen. */
	if (last.port < DCUTR_DRAWN_PORT_MIN || (kind == MADDR_QUIC && count == 1))
		return false;
	*ret = last;
	return true;
}

int64_t dcutr_packet_wait_ms(unsigned i, uint64_t random)
{
	uint64_t most = DCUTR_PACKET_MS_MAX;

	/* Send more often at first, when the other side is about to start. */
	if (i < 4)
		most = DCUTR_PACKET_MS_MIN * (uint64_t)(i + 1) * (i + 1);
	return DCUTR_PACKET_MS_MIN + (int64_t)(random % most);
}

static int64_t double_up_to(int64_t ms, unsigned times, int64_t max)
{
	while (times-- && ms < max)
		ms *= 2;
	return ms < max ? ms : max;
}

int64_t dcutr_backoff_ms(unsigned rounds)
{
	return double_up_to(DCUTR_BACKOFF_MS, rounds - 1, DCUTR_BACKOFF_MS_MAX);
}

int64_t dcutr_start_retry_ms(unsigned before)
{
	return double_up_to(DCUTR_START_RETRY_MS, before, DCUTR_BACKOFF_MS);
}
