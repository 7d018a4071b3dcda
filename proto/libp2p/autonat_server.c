/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/autonat_server.h"

#include "proto/base/err.h"
#include "proto/multi/subnet.h"

static bool may_dial(const struct maddr *addr, const struct autonat_capabilities *caps)
{
	enum maddr_kind kind = maddr_kind(addr);
	struct maddr_ip ip;

	if (maddr_to_ip(addr, &ip) || maddr_reach(addr) != MADDR_REACH_PUBLIC ||
		!(ip.family == 4 ? caps->ip4 : caps->ip6) ||
		!(kind == MADDR_QUIC ? caps->quic : kind == MADDR_TCP && caps->tcp))
		return false;
	for (size_t i = 0; i < caps->own_count; i++)
		if (subnet_is_same_ip(&ip, &caps->own[i]))
			return false;
	return true;
}

size_t autonat_choose(const struct maddr *addrs, size_t count, const struct autonat_capabilities *caps)
{
	for (size_t i = 0; i < count; i++)
		if (may_dial(&addrs[i], caps))
			return i;
	return count;
}

bool autonat_is_client_ip(const struct maddr *addr, const struct maddr_ip *client)
{
	struct maddr_ip ip;

	return maddr_to_ip(addr, &ip) == 0 && subnet_is_same_ip(&ip, client);
}

bool autonat_limiter_admit(struct autonat_limiter *p, const struct peer_id *by, mono_t now)
{
	struct autonat_request_record *oldest = &p->last[p->next];
	unsigned same = 0;

	for (unsigned i = 0; i < AUTONAT_REQUESTS_MAX; i++)
		same += !peer_id_is_none(&p->last[i].by) && peer_id_eq(&p->last[i].by, by) &&
			mono_since_ms(now, p->last[i].at) < AUTONAT_WINDOW_MS;
	if (same >= AUTONAT_PEER_REQUESTS_MAX ||
		(!peer_id_is_none(&oldest->by) && mono_since_ms(now, oldest->at) < AUTONAT_WINDOW_MS))
		return false;
	*oldest = (struct autonat_request_record){*by, now};
	p->next = (p->next + 1) % AUTONAT_REQUESTS_MAX;
	return true;
}

void autonat_server_init(struct autonat_server *s, const struct maddr_ip *client)
{
	*s = (struct autonat_server){.client = *client};
	framed_init(&s->in, AUTONAT_BYTES_MAX);
}

void autonat_server_deinit(struct autonat_server *s)
{
	framed_deinit(&s->in);
}

static int refuse(struct autonat_server *s, enum autonat_status status, struct buf *out)
{
	const struct autonat_message m = {.kind = AUTONAT_DIAL_RESPONSE, .status = status};

	s->phase = AUTONAT_ENDED;
	return autonat_put(out, &m);
}

static int handle_request(struct autonat_server *s, const struct autonat_message *m,
	const struct autonat_capabilities *caps, bool is_allowed, struct rng *rng, struct buf *out)
{
	struct autonat_message data_request = {.kind = AUTONAT_DATA_REQUEST};
	size_t i = autonat_choose(m->addrs, m->addr_count, caps);

	if (!is_allowed)
		return refuse(s, AUTONAT_REJECTED, out);
	if (i == m->addr_count)
		return refuse(s, AUTONAT_REFUSED, out);
	s->addr = m->addrs[i];
	(void)maddr_split_peer(&s->addr, NULL); /* only the client is dialled, whichever peer id it names */
	s->addr_index = (uint32_t)i;
	s->nonce = m->nonce;
	s->phase = AUTONAT_DIALING;
	if (autonat_is_client_ip(&s->addr, &s->client))
		return 0;
	s->phase = AUTONAT_AWAITING_DATA;
	s->owed = AUTONAT_DATA_MIN + rng_below(rng, AUTONAT_DATA_MAX - AUTONAT_DATA_MIN + 1);
	data_request.addr = s->addr_index;
	data_request.bytes = s->owed;
	return autonat_put(out, &data_request);
}

static int handle_data(struct autonat_server *s, const struct autonat_message *m)
{
	if (m->bytes < AUTONAT_CHUNK_MIN && m->bytes < s->owed)
		return P2P_ERR_PROTOCOL;
	s->owed -= m->bytes < s->owed ? m->bytes : s->owed; /* the last chunk may exceed the request */
	if (!s->owed)
		s->phase = AUTONAT_DIALING;
	return 0;
}

int autonat_server_recv(struct autonat_server *s, struct bytes in, const struct autonat_capabilities *caps,
	bool is_allowed, struct rng *rng, struct buf *out)
{
	struct autonat_message m;
	struct bytes message;
	int err;

	while (!(err = framed_take(&s->in, &in, &message))) {
		err = autonat_read(message, &m);
		if (!err && s->phase == AUTONAT_AWAITING_REQUEST && m.kind == AUTONAT_DIAL_REQUEST)
			err = handle_request(s, &m, caps, is_allowed, rng, out);
		else if (!err && s->phase == AUTONAT_AWAITING_DATA && m.kind == AUTONAT_DATA)
			err = handle_data(s, &m);
		else if (!err)
			err = P2P_ERR_PROTOCOL;
		if (err)
			return err;
	}
	return err == P2P_ERR_AGAIN ? 0 : err;
}

int autonat_server_end(struct autonat_server *s, enum autonat_dial result, struct buf *out)
{
	const struct autonat_message m = {
		.kind = AUTONAT_DIAL_RESPONSE, .status = AUTONAT_OK, .addr = s->addr_index, .dial = result};

	s->phase = AUTONAT_ENDED;
	return autonat_put(out, &m);
}
