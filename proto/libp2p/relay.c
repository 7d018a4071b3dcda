/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/relay.h"

#include "proto/base/err.h"
#include "proto/keys/envelope.h"
#include "proto/keys/pb.h"
#include "proto/multi/varint.h"

#define DOMAIN       BYTES_LIT("libp2p-relay-rsvp")
#define PAYLOAD_TYPE BYTES_LIT("\x03\x02")

/* Field numbers, which differ between hop and stop messages. The nested messages are the same for both. */
struct numbers {
	uint8_t type, peer, reservation, limit, status;
	uint8_t connect, state; /* values of `type` */
};
static const struct numbers hop = {1, 2, 3, 4, 5, 1, 2}, stop = {1, 2, 0, 3, 4, 0, 1};

enum { PEER_ID = 1 };
enum { RESERVATION_EXPIRE = 1, RESERVATION_ADDRS = 2, RESERVATION_VOUCHER = 3 };
enum { LIMIT_DURATION = 1, LIMIT_DATA = 2 };
enum { VOUCHER_RELAY = 1, VOUCHER_PEER = 2, VOUCHER_EXPIRATION = 3 };

const char *relay_status_name(unsigned status)
{
	switch (status) {
	case RELAY_OK: return "ok";
	case RELAY_RESERVATION_REFUSED: return "reservation_refused";
	case RELAY_RESOURCE_LIMIT_EXCEEDED: return "resource_limit_exceeded";
	case RELAY_PERMISSION_DENIED: return "permission_denied";
	case RELAY_CONNECTION_FAILED: return "connection_failed";
	case RELAY_NO_RESERVATION: return "no_reservation";
	case RELAY_MALFORMED_MESSAGE: return "malformed_message";
	case RELAY_UNEXPECTED_MESSAGE: return "unexpected_message";
	default: return "unknown";
	}
}

/* ---- reading ---- */

static int read_peer(struct bytes in, struct peer_id *ret)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;
	bool has_id = false;

	while (pb_next(&r, &f))
		if (pb_is(&f, PEER_ID, PB_BYTES)) {
			if (peer_id_from_bytes(f.data, ret))
				return P2P_ERR_INVALID;
			has_id = true;
		}
	return r.err ? r.err : has_id ? 0 : P2P_ERR_INVALID;
}

static int read_limit(struct bytes in, struct relay_message *m)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	m->has_limit = true;
	while (pb_next(&r, &f)) {
		if (pb_is(&f, LIMIT_DURATION, PB_VARINT))
			m->limit.duration_sec = f.value < UINT32_MAX ? (uint32_t)f.value : UINT32_MAX;
		else if (pb_is(&f, LIMIT_DATA, PB_VARINT))
			m->limit.bytes = f.value;
	}
	return r.err;
}

/* An unusable address is skipped and does not invalidate the message. */
static void add_addr(struct relay_message *m, struct bytes in)
{
	struct maddr a;

	if (m->addr_count == RELAY_ADDRS_MAX || maddr_from_bytes(in, &a))
		return;
	(void)maddr_split_peer(&a, NULL); /* the connection already identifies the relay */
	if (a.len)
		m->addrs[m->addr_count++] = a;
}

static int read_reservation(struct bytes in, struct relay_message *m)
{
	struct pb_reader r = pb_begin(in);
	struct pb_field f;

	m->has_reservation = true;
	while (pb_next(&r, &f)) {
		if (pb_is(&f, RESERVATION_EXPIRE, PB_VARINT))
			m->expires = f.value;
		else if (pb_is(&f, RESERVATION_ADDRS, PB_BYTES))
			add_addr(m, f.data);
		else if (pb_is(&f, RESERVATION_VOUCHER, PB_BYTES))
			m->voucher = f.data;
	}
	return r.err;
}

static int type_of(const struct numbers *n, uint64_t value, enum relay_type *ret)
{
	if (value == n->connect)
		*ret = RELAY_CONNECT;
	else if (value == n->state)
		*ret = RELAY_STATUS;
	else if (value == 0) /* hop only: in a stop message, 0 is CONNECT */
		*ret = RELAY_RESERVE;
	else
		return P2P_ERR_INVALID;
	return 0;
}

static int parse(const struct numbers *n, struct bytes in, struct relay_message *ret)
{
	struct pb_reader r = pb_begin(in);
	struct relay_message m = {.peer = PEER_ID_NONE};
	uint64_t type = 0; /* some encoders omit a zero value */
	struct pb_field f;
	int err = 0;

	while (!err && pb_next(&r, &f)) {
		if (pb_is(&f, n->type, PB_VARINT))
			type = f.value;
		else if (pb_is(&f, n->status, PB_VARINT))
			m.status = f.value < UINT16_MAX ? (unsigned)f.value : UINT16_MAX;
		else if (pb_is(&f, n->peer, PB_BYTES))
			err = read_peer(f.data, &m.peer);
		else if (pb_is(&f, n->limit, PB_BYTES))
			err = read_limit(f.data, &m);
		else if (n->reservation && pb_is(&f, n->reservation, PB_BYTES))
			err = read_reservation(f.data, &m);
	}
	if (!err)
		err = r.err;
	if (!err)
		err = type_of(n, type, &m.type);
	if (!err && m.type == RELAY_CONNECT && peer_id_is_none(&m.peer))
		err = P2P_ERR_INVALID;
	if (!err)
		*ret = m;
	return err;
}

int relay_hop_parse(struct bytes in, struct relay_message *ret)
{
	return parse(&hop, in, ret);
}

int relay_stop_parse(struct bytes in, struct relay_message *ret)
{
	return parse(&stop, in, ret);
}

/* ---- writing; appending to a buffer without a size limit cannot fail ---- */

static void put_peer(struct buf *out, uint8_t number, const struct peer_id *peer)
{
	struct buf inner = BUF_INIT;

	(void)pb_put_bytes(&inner, PEER_ID, bytes_of(peer->at, peer->len));
	(void)pb_put_bytes(out, number, buf_bytes(&inner));
	buf_deinit(&inner);
}

static void put_limit(struct buf *out, uint8_t number, const struct relay_limit *limit)
{
	struct buf inner = BUF_INIT;

	(void)pb_put_uint(&inner, LIMIT_DURATION, limit->duration_sec);
	(void)pb_put_uint(&inner, LIMIT_DATA, limit->bytes);
	(void)pb_put_bytes(out, number, buf_bytes(&inner));
	buf_deinit(&inner);
}

static void put_reservation(
	struct buf *out, uint8_t number, const struct relay_message *m, const struct peer_id *relay)
{
	struct buf inner = BUF_INIT;

	(void)pb_put_uint(&inner, RESERVATION_EXPIRE, m->expires);
	for (size_t i = 0; i < m->addr_count; i++) {
		struct maddr a = m->addrs[i];

		if (!relay || maddr_append_peer(&a, relay) == 0) /* skipped if the peer id does not fit */
			(void)pb_put_bytes(&inner, RESERVATION_ADDRS, maddr_bytes(&a));
	}
	if (m->voucher.len)
		(void)pb_put_bytes(&inner, RESERVATION_VOUCHER, m->voucher);
	(void)pb_put_bytes(out, number, buf_bytes(&inner));
	buf_deinit(&inner);
}

/* `type` is written even if it is 0, because go-libp2p requires the field. */
static int put(struct buf *out, const struct numbers *n, const struct relay_message *m, const struct peer_id *relay)
{
	struct buf text = BUF_INIT;
	int err;

	(void)pb_put_uint(&text, n->type,
		m->type == RELAY_CONNECT  ? n->connect
		: m->type == RELAY_STATUS ? n->state
					  : 0);
	if (!peer_id_is_none(&m->peer))
		put_peer(&text, n->peer, &m->peer);
	if (n->reservation && m->has_reservation)
		put_reservation(&text, n->reservation, m, relay);
	if (m->has_limit)
		put_limit(&text, n->limit, &m->limit);
	if (m->type == RELAY_STATUS)
		(void)pb_put_uint(&text, n->status, m->status);
	err = varint_put_bytes(out, buf_bytes(&text));
	buf_deinit(&text);
	return err;
}

int relay_hop_put(struct buf *out, const struct relay_message *m, const struct peer_id *relay)
{
	return put(out, &hop, m, relay);
}

int relay_stop_put(struct buf *out, const struct relay_message *m)
{
	return put(out, &stop, m, NULL);
}

/* ---- vouchers ---- */

int relay_voucher_seal(struct buf *out, const struct key_pair *relay, const struct peer_id *peer, uint64_t expires)
{
	struct buf payload = BUF_INIT;
	struct peer_id self;
	int err;

	key_pair_peer_id(relay, &self);
	(void)pb_put_bytes(&payload, VOUCHER_RELAY, bytes_of(self.at, self.len)); /* cannot fail: no size limit */
	(void)pb_put_bytes(&payload, VOUCHER_PEER, bytes_of(peer->at, peer->len));
	(void)pb_put_uint(&payload, VOUCHER_EXPIRATION, expires);
	err = envelope_seal(out, relay, DOMAIN, PAYLOAD_TYPE, buf_bytes(&payload));
	buf_deinit(&payload);
	return err;
}

static bool is_peer_id(struct bytes in, const struct peer_id *peer)
{
	return bytes_eq(in, bytes_of(peer->at, peer->len));
}

static int check_voucher(struct bytes sealed, const struct peer_id *relay, const struct peer_id *self)
{
	bool has_relay = false, has_peer = false;
	struct peer_id signer;
	struct pb_reader r;
	struct envelope e;
	struct pb_field f;
	int err = envelope_open(sealed, DOMAIN, PAYLOAD_TYPE, &e);

	if (err)
		return err;
	r = pb_begin(e.payload);
	while (pb_next(&r, &f)) {
		if (pb_is(&f, VOUCHER_RELAY, PB_BYTES))
			has_relay = is_peer_id(f.data, relay);
		else if (pb_is(&f, VOUCHER_PEER, PB_BYTES))
			has_peer = is_peer_id(f.data, self);
	}
	key_peer_id(&e.signer, &signer);
	if (r.err)
		return r.err;
	return has_relay && has_peer && peer_id_eq(&signer, relay) ? 0 : P2P_ERR_MISMATCH;
}

int relay_reservation_check(const struct relay_message *m, const struct peer_id *relay, const struct peer_id *self,
	wall_t wall)
{
	if (!m->has_reservation || (wall.sec >= 0 && m->expires <= (uint64_t)wall.sec))
		return P2P_ERR_STALE;
	return m->voucher.len ? check_voucher(m->voucher, relay, self) : 0;
}
