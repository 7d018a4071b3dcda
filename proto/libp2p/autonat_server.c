/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/autonat_server.h"

#include "proto/base/err.h"

static bool is_same_ip(const struct maddr_ip *a, const struct maddr_ip *b)
{
	return a->family == b->family && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

static bool may_dial(const struct maddr *addr, const struct autonat_capabilities *means)
{
	enum maddr_kind kind = maddr_kind(addr);
	struct maddr_ip ip;

	if (maddr_to_ip(addr, &ip) || maddr_reach(addr) != MADDR_REACH_PUBLIC || !(ip.family == 4 ? means->ip4 : means->ip6) ||
		!(kind == MADDR_QUIC ? means->quic : kind == MADDR_TCP && means->tcp))
		return false;
	for (size_t i = 0; i < means->own_count; i++)
		if (is_same_ip(&ip, &means->own[i]))
			return false;
	return true;
}

size_t autonat_choose(const struct maddr *addrs, size_t count, const struct autonat_capabilities *means)
{
	for (size_t i = 0; i < count; i++)
		if (may_dial(&addrs[i], means))
			return i;
	return count;
}

bool autonat_is_client_ip(const struct maddr *addr, const struct maddr_ip *asker)
{
	struct maddr_ip ip;

	return maddr_to_ip(addr, &ip) == 0 && is_same_ip(&ip, asker);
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

void autonat_server_init(struct autonat_server *s, const struct maddr_ip *asker)
{
	*s = (struct autonat_server){.asker = *asker};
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

static int take_request(struct autonat_server *s, const struct autonat_message *m, const struct autonat_capabilities *means,
	bool is_allowed, struct rng *rng, struct buf *out)
{
	struct autonat_message price = {.kind = AUTONAT_DATA_REQUEST};
	size_t i = autonat_choose(m->addrs, m->addr_count, means);

	if (!is_allowed)
		return refuse(s, AUTONAT_REJECTED, out);
	if (i == m->addr_count)
		return refuse(s, AUTONAT_REFUSED, out);
	s->addr = m->addrs[i];
	(void)maddr_split_peer(&s->addr, NULL); /* only the client is dialled, whichever peer id it names */
	s->place = (uint32_t)i;
	s->nonce = m->nonce;
	s->phase = AUTONAT_DIALING;
	if (autonat_is_client_ip(&s->addr, &s->asker))
		return 0;
	s->phase = AUTONAT_AWAITING_DATA;
	s->owed = AUTONAT_DATA_MIN + rng_below(rng, AUTONAT_DATA_MAX - AUTONAT_DATA_MIN + 1);
	price.addr = s->place;
	price.bytes = s->owed;
	return autonat_put(out, &price);
}

static int take_data(struct autonat_server *s, const struct autonat_message *m)
{
	if (m->bytes < AUTONAT_CHUNK_MIN && m->bytes < s->owed)
		return P2P_ERR_PROTOCOL;
	s->owed -= m->bytes < s->owed ? m->bytes : s->owed; /* the last chunk may exceed the request */
	if (!s->owed)
		s->phase = AUTONAT_DIALING;
	return 0;
}

int autonat_server_recv(struct autonat_server *s, struct bytes in, const struct autonat_capabilities *means, bool is_allowed,
	struct rng *rng, struct buf *out)
{
	struct autonat_message m;
	struct bytes message;
	int err;

	while (!(err = framed_take(&s->in, &in, &message))) {
		err = autonat_read(message, &m);
		if (!err && s->phase == AUTONAT_AWAITING_REQUEST && m.kind == AUTONAT_DIAL_REQUEST)
			err = take_request(s, &m, means, is_allowed, rng, out);
		else if (!err && s->phase == AUTONAT_AWAITING_DATA && m.kind == AUTONAT_DATA)
			err = take_data(s, &m);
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
		.kind = AUTONAT_DIAL_RESPONSE, .status = AUTONAT_OK, .addr = s->place, .dial = result};

	s->phase = AUTONAT_ENDED;
	return autonat_put(out, &m);
}
