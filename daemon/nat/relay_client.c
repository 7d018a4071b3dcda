/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/relay_client.h"

#include <stdlib.h>

#include "daemon/net/circuit.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/relay.h"
#include "proto/proxy/settings.h"

#define OFFERS_MAX 64 /* relays considered; that is enough for a random choice */
#define TIME_MAX_SEC INT64_C(253402300799) /* caps the expiry that a relay claims at the end of year 9999 */

/* A reservation request, or an inbound circuit that is being set up. */
struct exchange {
	struct list node;
	struct relay_client *client;
	struct stream *stream;
	uint64_t conn;
	struct framed in;
	bool is_answered;
};

struct relay_client {
	struct relay_client_opts opts;
	struct swarm *swarm;
	struct loop *loop;
	struct relay_selector selector;
	bool is_wanted;
	struct list exchanges;
	size_t inbound_count;
	struct {
		uint64_t conn;
		struct peer_id relay;
		wall_t until; /* renewed before this time */
		struct maddr addrs[RELAY_ADDRS_PER_RELAY];
		size_t count;
	} reservations[RELAY_SLOTS]; /* conn 0: unused */
	struct timer timer;
};

static void exchange_free(struct exchange *t)
{
	framed_deinit(&t->in);
	list_remove(&t->node);
	free(t);
}

static struct exchange *exchange_new(struct relay_client *r, uint64_t conn)
{
	struct exchange *t = xcalloc(1, sizeof(*t));

	framed_init(&t->in, RELAY_BYTES_MAX);
	t->client = r;
	t->conn = conn;
	list_append(&r->exchanges, &t->node);
	return t;
}

/* ---- reservations ---- */

static void drop_reservation(struct relay_client *r, uint64_t conn)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (r->reservations[i].conn == conn) {
			log_info("NETWORK", "relay_place_gone", kv_peer("relay", &r->reservations[i].relay));
			r->reservations[i].conn = 0;
			r->opts.on_changed(r->opts.arg);
		}
}

/* Uses the addresses that the relay reports. If none is usable, it falls back to the address that we dialed. */
static size_t list_circuit_addrs(
	const struct relay_message *m, const struct swarm_conn *c, struct maddr ret[RELAY_ADDRS_PER_RELAY])
{
	enum maddr_reach reach = maddr_reach(&c->remote);
	size_t count = 0;

	for (size_t i = 0; i < m->addr_count && count < RELAY_ADDRS_PER_RELAY; i++)
		/* Only addresses with the scope of our connection count. A private one would be useless to most
		 * peers. */
		if (maddr_reach(&m->addrs[i]) == reach && maddr_to_circuit(&m->addrs[i], &c->peer, &ret[count]) == 0)
			count++;
	if (!count && maddr_to_circuit(&c->remote, &c->peer, &ret[0]) == 0)
		count = 1;
	return count;
}

static void store_reservation(struct relay_client *r, const struct swarm_conn *c, const struct relay_message *m)
{
	size_t at = 0;
	bool is_new = true;

	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		if (r->reservations[i].conn == c->id)
			is_new = false;
		if (r->reservations[i].conn == c->id || (is_new && !r->reservations[i].conn))
			at = i;
	}
	r->reservations[at].conn = c->id;
	r->reservations[at].relay = c->peer;
	r->reservations[at].until =
		(wall_t){m->expires < (uint64_t)TIME_MAX_SEC ? (int64_t)m->expires : TIME_MAX_SEC, 0};
	r->reservations[at].count = list_circuit_addrs(m, c, r->reservations[at].addrs);
	if (!is_new)
		return;
	log_info("NETWORK", "relay_place", kv_peer("relay", &c->peer));
	r->opts.on_changed(r->opts.arg);
}

static void on_refused(struct relay_client *r, uint64_t conn, const char *why)
{
	log_debug("NETWORK", "relay_place_refused", kv_uint("conn", conn), kv_text("reason", why));
	relay_selector_on_refused(&r->selector, conn, loop_now(r->loop));
	drop_reservation(r, conn);
	relay_client_update(r);
}

static void on_granted(struct relay_client *r, uint64_t conn, const struct relay_message *m)
{
	wall_t wall = loop_wall(r->loop);
	struct swarm_conn c;

	if (!r->is_wanted || !swarm_get(r->swarm, conn, &c)) {
		(void)relay_selector_on_closed(&r->selector, conn);
		return;
	}
	if (relay_reservation_check(m, &c.peer, swarm_self(r->swarm), wall)) {
		on_refused(r, conn, "voucher");
		return;
	}
	if (relay_selector_on_granted(
		    &r->selector, conn, (int64_t)(m->expires - (uint64_t)wall.sec) * 1000, loop_now(r->loop)))
		store_reservation(r, &c, m);
	relay_client_update(r);
}

/* Takes the stream's only message from the front of `in`. Returns false if it is incomplete or was already read. */
static bool read_message(struct exchange *t, struct bytes *in, struct bytes *ret, int *ret_err)
{
	*ret = BYTES_NONE;
	*ret_err = t->is_answered ? P2P_ERR_AGAIN : framed_take(&t->in, in, ret);
	t->is_answered |= *ret_err != P2P_ERR_AGAIN;
	return *ret_err != P2P_ERR_AGAIN;
}

static void reserve_on_data(struct stream *s, struct bytes in)
{
	struct exchange *t = stream_user(s);
	struct relay_message m;
	struct bytes text;
	int err;

	if (!read_message(t, &in, &text, &err))
		return;
	if (!err)
		err = relay_hop_parse(text, &m);
	stream_end(s);
	if (!err && m.type == RELAY_STATUS && m.status == RELAY_OK)
		on_granted(t->client, t->conn, &m);
	else
		on_refused(
			t->client, t->conn, err || m.type != RELAY_STATUS ? "malformed" : relay_status_name(m.status));
}

static void reserve_on_gone(struct stream *s, int err)
{
	struct exchange *t = stream_user(s);
	struct relay_client *r = t->client;
	bool is_answered = t->is_answered;
	uint64_t conn = t->conn;

	exchange_free(t);
	if (!is_answered)
		on_refused(r, conn, err_name(err));
}

static const struct stream_handler reserve_handler = {.on_data = reserve_on_data, .on_gone = reserve_on_gone};

static void request_reservation(struct relay_client *r, uint64_t conn)
{
	struct exchange *t = exchange_new(r, conn);
	struct buf text = BUF_INIT;

	if (stream_open(r->opts.streams, conn, RELAY_HOP_PROTOCOL, &reserve_handler, t,
		    mono_add_ms(loop_now(r->loop), RELAY_RESERVE_MS), &t->stream)) {
		exchange_free(t);
		relay_selector_on_refused(&r->selector, conn, loop_now(r->loop));
		drop_reservation(r, conn); /* if this was a renewal */
		return;
	}
	(void)relay_hop_put(&text, &(struct relay_message){.type = RELAY_RESERVE}, NULL); /* unbounded */
	(void)stream_write(t->stream, buf_bytes(&text)); /* the first message always fits */
	buf_deinit(&text);
}

static bool offers_relay(const struct relay_client *r, uint64_t conn)
{
	return identify_has_protocol(r->opts.identify, conn, RELAY_HOP_PROTOCOL);
}

static size_t list_offers(const struct relay_client *r, struct relay_offer ret[OFFERS_MAX])
{
	struct swarm_conn c;
	size_t count = 0;

	for (uint64_t id = 0; count < OFFERS_MAX && (id = swarm_next(r->swarm, id)) != 0;)
		if ((r->opts.is_named || offers_relay(r, id)) && swarm_get(r->swarm, id, &c) && c.is_up &&
			maddr_kind(&c.remote) != MADDR_CIRCUIT && r->opts.may_ask(r->opts.arg, &c))
			ret[count++] = (struct relay_offer){c.peer, id};
	return count;
}

/* A peer that has stopped relaying opens no more circuits, so a reservation there is useless. */
static void drop_withdrawn(struct relay_client *r)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		uint64_t conn = r->reservations[i].conn;

		if (conn && !offers_relay(r, conn) && relay_selector_on_closed(&r->selector, conn))
			drop_reservation(r, conn);
	}
}

void relay_client_update(struct relay_client *r)
{
	struct relay_offer all[OFFERS_MAX];
	mono_t now = loop_now(r->loop);
	uint64_t conn;
	size_t count;

	if (!r->is_wanted)
		return;
	if (!r->opts.is_named)
		drop_withdrawn(r);
	count = list_offers(r, all);
	while ((conn = relay_selector_next(&r->selector, all, count, r->opts.rng, now)) != 0)
		request_reservation(r, conn);
	loop_timer_set(r->loop, &r->timer,
		mono_max(relay_selector_deadline(&r->selector), mono_add_ms(now, RELAY_BACKOFF_MS / 10)));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	relay_client_update(arg);
}

/* The protocol cannot cancel a reservation: the relay keeps it until it expires or the connection closes. That is
 * harmless, because every inbound circuit is checked. */
void relay_client_set_wanted(struct relay_client *r, bool is_wanted)
{
	if (r->is_wanted == is_wanted)
		return;
	r->is_wanted = is_wanted;
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (!is_wanted && r->reservations[i].conn) {
			(void)relay_selector_on_closed(&r->selector, r->reservations[i].conn);
			drop_reservation(r, r->reservations[i].conn);
		}
	if (!is_wanted)
		loop_timer_stop(r->loop, &r->timer);
	relay_client_update(r);
}

bool relay_client_is_wanted(const struct relay_client *r)
{
	return r->is_wanted;
}

size_t relay_client_addrs(const struct relay_client *r, struct maddr *ret, size_t max)
{
	size_t count = 0;

	for (size_t i = 0; i < RELAY_SLOTS; i++)
		for (size_t k = 0; r->reservations[i].conn && k < r->reservations[i].count && count < max; k++)
			ret[count++] = r->reservations[i].addrs[k];
	return count;
}

bool relay_client_reservation_at(const struct relay_client *r, size_t i, struct peer_id *ret, wall_t *ret_until)
{
	for (size_t at = 0; at < RELAY_SLOTS; at++)
		if (r->reservations[at].conn && i-- == 0) {
			*ret = r->reservations[at].relay;
			if (ret_until)
				*ret_until = r->reservations[at].until;
			return true;
		}
	return false;
}

/* ---- inbound circuits ---- */

static void end_inbound(struct exchange *t)
{
	t->client->inbound_count--;
	exchange_free(t);
}

static void send_status(struct stream *s, enum relay_status status)
{
	struct buf text = BUF_INIT;

	(void)relay_stop_put(&text, &(struct relay_message){.type = RELAY_STATUS, .status = status}); /* unbounded */
	(void)stream_write(s, buf_bytes(&text)); /* the first message always fits */
	buf_deinit(&text);
}

/* The IP address of a relay that a proxy reached by its name is unknown, so it is left unspecified. */
static int get_circuit_addr(const struct relay_client *r, uint64_t conn, struct maddr *ret)
{
	struct swarm_conn relay;
	struct maddr at;

	if (!swarm_get(r->swarm, conn, &relay))
		return P2P_ERR_CLOSED;
	at = proxy_mask_name(&relay.remote);
	return maddr_to_circuit(&at, &relay.peer, ret);
}

/* The peer ID that the relay reports is ignored, because the handshake authenticates the source. */
static void on_stop_data(struct stream *s, struct bytes in)
{
	struct exchange *t = stream_user(s);
	struct relay_client *r = t->client;
	struct relay_message m;
	struct maddr remote;
	struct bytes text;
	int err;

	if (!read_message(t, &in, &text, &err))
		return;
	if (!err)
		err = relay_stop_parse(text, &m);
	if (err || m.type != RELAY_CONNECT || get_circuit_addr(r, t->conn, &remote)) {
		send_status(s, err ? RELAY_MALFORMED_MESSAGE : RELAY_UNEXPECTED_MESSAGE);
		stream_end(s);
		return;
	}
	send_status(s, RELAY_OK);
	stream_lasts(s); /* the relay limits the number of circuits */
	end_inbound(t);
	(void)circuit_take(s, in, CONN_LISTENER, NULL, &remote, NULL);
}

static void on_stop_gone(struct stream *s, int err)
{
	(void)err;
	end_inbound(stream_user(s));
}

static const struct stream_handler stop_handler = {.on_data = on_stop_data, .on_gone = on_stop_gone};

static bool has_reservation(const struct relay_client *r, uint64_t conn)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (r->reservations[i].conn == conn)
			return true;
	return false;
}

static bool accepts_circuits(const struct relay_client *r, uint64_t conn)
{
	return has_reservation(r, conn) || (r->opts.named && has_reservation(r->opts.named, conn));
}

static bool on_stop_open(void *arg, struct stream *s)
{
	struct relay_client *r = arg;
	struct exchange *t;

	if (!accepts_circuits(r, stream_conn(s)) || r->inbound_count >= RELAY_INBOUND_MAX)
		return false;
	t = exchange_new(r, stream_conn(s));
	r->inbound_count++;
	stream_attach(s, &stop_handler, t, mono_add_ms(loop_now(r->loop), RELAY_RESERVE_MS));
	return true;
}

/* ---- lifecycle ---- */

static void on_conn_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct relay_client *r = arg;

	(void)how;
	(void)err;
	(void)why;
	if (relay_selector_on_closed(&r->selector, c->id)) {
		drop_reservation(r, c->id);
		relay_client_update(r);
	}
}

struct relay_client *relay_client_new(const struct relay_client_opts *opts)
{
	struct relay_client *r = xcalloc(1, sizeof(*r));

	r->opts = *opts;
	r->swarm = streams_swarm(opts->streams);
	r->loop = swarm_loop(r->swarm);
	r->timer = TIMER(on_timer, r);
	list_init(&r->exchanges);
	if (!opts->is_named) {
		/* This cannot fail: the protocol is registered once, and the table has room. */
		(void)streams_serve(opts->streams, RELAY_STOP_PROTOCOL, on_stop_open, r);
		(void)streams_tell(opts->streams, RELAY_STOP_PROTOCOL, false); /* not advertised */
	}
	swarm_watch(r->swarm, &(struct swarm_watch){.arg = r, .on_gone = on_conn_gone});
	return r;
}

void relay_client_free(struct relay_client *r)
{
	if (!r)
		return;
	list_each(node, &r->exchanges)
		exchange_free(list_entry(node, struct exchange, node));
	loop_timer_stop(r->loop, &r->timer);
	free(r);
}
