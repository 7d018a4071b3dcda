/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/nat/relay_client.h"

#include <stdlib.h>

#include "daemon/net/circuit.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/relay.h"

#define OFFERS_MAX 64 /* connections looked at; beyond, chance has enough to choose from */
#define TIME_MAX_SEC INT64_C(253402300799) /* a relay may say what it likes; this is the last that can be written */

/* A question for a place, or a call that begins. */
struct talk {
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
	struct relay_selector seek;
	bool is_wanted;
	struct list talks;
	size_t calls;
	struct {
		uint64_t conn;
		struct peer_id relay;
		wall_t until; /* it is asked for again before */
		struct maddr addrs[RELAY_ADDRS_EACH];
		size_t count;
	} places[RELAY_SLOTS]; /* held; conn 0: none */
	struct timer timer;
};

static void talk_free(struct talk *t)
{
	framed_deinit(&t->in);
	list_remove(&t->node);
	free(t);
}

static struct talk *talk_new(struct relay_client *r, uint64_t conn)
{
	struct talk *t = xcalloc(1, sizeof(*t));

	framed_init(&t->in, RELAY_BYTES_MAX);
	t->client = r;
	t->conn = conn;
	list_append(&r->talks, &t->node);
	return t;
}

/* ---- places ---- */

static void place_end(struct relay_client *r, uint64_t conn)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (r->places[i].conn == conn) {
			log_info("NETWORK", "relay_place_gone", kv_peer("relay", &r->places[i].relay));
			r->places[i].conn = 0;
			r->opts.on_changed(r->opts.arg);
		}
}

/* Those that the relay names, if any of them is one; else where we dialled it. */
static size_t addresses(const struct relay_message *m, const struct swarm_conn *c, struct maddr ret[RELAY_ADDRS_EACH])
{
	enum maddr_reach reach = maddr_reach(&c->remote);
	size_t count = 0;

	for (size_t i = 0; i < m->addr_count && count < RELAY_ADDRS_EACH; i++)
		/* Behind the same router there may be others who reach it as we do, but more who do not. */
		if (maddr_reach(&m->addrs[i]) == reach && maddr_to_circuit(&m->addrs[i], &c->peer, &ret[count]) == 0)
			count++;
	if (!count && maddr_to_circuit(&c->remote, &c->peer, &ret[0]) == 0)
		count = 1;
	return count;
}

static void place_note(struct relay_client *r, const struct swarm_conn *c, const struct relay_message *m)
{
	size_t at = 0;
	bool is_new = true;

	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		if (r->places[i].conn == c->id)
			is_new = false;
		if (r->places[i].conn == c->id || (is_new && !r->places[i].conn))
			at = i;
	}
	r->places[at].conn = c->id;
	r->places[at].relay = c->peer;
	r->places[at].until = (wall_t){m->expires < (uint64_t)TIME_MAX_SEC ? (int64_t)m->expires : TIME_MAX_SEC, 0};
	r->places[at].count = addresses(m, c, r->places[at].addrs);
	if (!is_new)
		return;
	log_info("NETWORK", "relay_place", kv_peer("relay", &c->peer));
	r->opts.on_changed(r->opts.arg);
}

static void refused(struct relay_client *r, uint64_t conn, const char *why)
{
	log_debug("NETWORK", "relay_place_refused", kv_uint("conn", conn), kv_text("reason", why));
	relay_selector_on_refused(&r->seek, conn, loop_now(r->loop));
	place_end(r, conn);
	relay_client_look(r);
}

static void given(struct relay_client *r, uint64_t conn, const struct relay_message *m)
{
	wall_t wall = loop_wall(r->loop);
	struct swarm_conn c;

	if (!r->is_wanted || !swarm_get(r->swarm, conn, &c)) {
		(void)relay_selector_on_closed(&r->seek, conn);
		return;
	}
	if (relay_reservation_check(m, &c.peer, swarm_self(r->swarm), wall)) {
		refused(r, conn, "voucher");
		return;
	}
	if (relay_selector_on_granted(&r->seek, conn, (int64_t)(m->expires - (uint64_t)wall.sec) * 1000, loop_now(r->loop)))
		place_note(r, &c, m);
	relay_client_look(r);
}

/* The one message that is said on a stream, taken from the front of `in`; false: not yet, or no more. */
static bool hears(struct talk *t, struct bytes *in, struct bytes *ret, int *ret_err)
{
	*ret = BYTES_NONE;
	*ret_err = t->is_answered ? P2P_ERR_AGAIN : framed_take(&t->in, in, ret);
	t->is_answered |= *ret_err != P2P_ERR_AGAIN;
	return *ret_err != P2P_ERR_AGAIN;
}

static void reserve_on_data(struct stream *s, struct bytes in)
{
	struct talk *t = stream_user(s);
	struct relay_message m;
	struct bytes text;
	int err;

	if (!hears(t, &in, &text, &err))
		return;
	if (!err)
		err = relay_hop_parse(text, &m);
	stream_end(s);
	if (!err && m.type == RELAY_STATUS && m.status == RELAY_OK)
		given(t->client, t->conn, &m);
	else
		refused(t->client, t->conn, err || m.type != RELAY_STATUS ? "malformed" : relay_status_name(m.status));
}

static void reserve_on_gone(struct stream *s, int err)
{
	struct talk *t = stream_user(s);
	struct relay_client *r = t->client;
	bool is_answered = t->is_answered;
	uint64_t conn = t->conn;

	talk_free(t);
	if (!is_answered)
		refused(r, conn, err_name(err));
}

static const struct stream_handler reserves = {.on_data = reserve_on_data, .on_gone = reserve_on_gone};

static void reserve(struct relay_client *r, uint64_t conn)
{
	struct talk *t = talk_new(r, conn);
	struct buf text = BUF_INIT;

	if (stream_open(r->opts.streams, conn, RELAY_HOP_PROTOCOL, &reserves, t,
		    mono_add_ms(loop_now(r->loop), RELAY_RESERVE_MS), &t->stream)) {
		talk_free(t);
		relay_selector_on_refused(&r->seek, conn, loop_now(r->loop));
		place_end(r, conn); /* it was to be renewed */
		return;
	}
	(void)relay_hop_put(&text, &(struct relay_message){.type = RELAY_RESERVE}, NULL); /* no maximum */
	(void)stream_write(t->stream, buf_bytes(&text)); /* a fresh stream has room for it */
	buf_deinit(&text);
}

static bool relays(const struct relay_client *r, uint64_t conn)
{
	for (const char *p = NULL; (p = identify_next(r->opts.identify, conn, p)) != NULL;)
		if (strcmp(p, RELAY_HOP_PROTOCOL) == 0)
			return true;
	return false;
}

static size_t offers(const struct relay_client *r, struct relay_offer ret[OFFERS_MAX])
{
	struct swarm_conn c;
	size_t count = 0;

	for (uint64_t id = 0; count < OFFERS_MAX && (id = swarm_next(r->swarm, id)) != 0;)
		if ((r->opts.is_named || relays(r, id)) && swarm_get(r->swarm, id, &c) && c.is_up &&
			maddr_kind(&c.remote) != MADDR_CIRCUIT && r->opts.may_ask(r->opts.arg, &c))
			ret[count++] = (struct relay_offer){c.peer, id};
	return count;
}

/* A peer that has stopped relaying opens no more circuits, so a reservation there is useless. */
static void drop_withdrawn(struct relay_client *r)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++) {
		uint64_t conn = r->places[i].conn;

		if (conn && !relays(r, conn) && relay_selector_on_closed(&r->seek, conn))
			place_end(r, conn);
	}
}

void relay_client_look(struct relay_client *r)
{
	struct relay_offer all[OFFERS_MAX];
	mono_t now = loop_now(r->loop);
	uint64_t conn;
	size_t count;

	if (!r->is_wanted)
		return;
	if (!r->opts.is_named)
		drop_withdrawn(r);
	count = offers(r, all);
	while ((conn = relay_selector_next(&r->seek, all, count, r->opts.rng, now)) != 0)
		reserve(r, conn);
	loop_timer_set(r->loop, &r->timer, mono_max(relay_selector_deadline(&r->seek), mono_add_ms(now, RELAY_BACKOFF_MS / 10)));
}

static void on_timer(void *arg, mono_t now)
{
	(void)now;
	relay_client_look(arg);
}

/* The relay keeps the place until its time is over, or our connection is; nothing comes by it that is not judged. */
void relay_client_want(struct relay_client *r, bool is_wanted)
{
	if (r->is_wanted == is_wanted)
		return;
	r->is_wanted = is_wanted;
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (!is_wanted && r->places[i].conn) {
			(void)relay_selector_on_closed(&r->seek, r->places[i].conn);
			place_end(r, r->places[i].conn);
		}
	if (!is_wanted)
		loop_timer_stop(r->loop, &r->timer);
	relay_client_look(r);
}

bool relay_client_is_wanted(const struct relay_client *r)
{
	return r->is_wanted;
}

size_t relay_client_addrs(const struct relay_client *r, struct maddr *ret, size_t max)
{
	size_t count = 0;

	for (size_t i = 0; i < RELAY_SLOTS; i++)
		for (size_t k = 0; r->places[i].conn && k < r->places[i].count && count < max; k++)
			ret[count++] = r->places[i].addrs[k];
	return count;
}

bool relay_client_at(const struct relay_client *r, size_t i, struct peer_id *ret, wall_t *ret_until)
{
	for (size_t at = 0; at < RELAY_SLOTS; at++)
		if (r->places[at].conn && i-- == 0) {
			*ret = r->places[at].relay;
			if (ret_until)
				*ret_until = r->places[at].until;
			return true;
		}
	return false;
}

/* ---- calls ---- */

static void call_over(struct talk *t)
{
	t->client->calls--;
	talk_free(t);
}

static void answer(struct stream *s, enum relay_status status)
{
	struct buf text = BUF_INIT;

	(void)relay_stop_put(&text, &(struct relay_message){.type = RELAY_STATUS, .status = status}); /* no maximum */
	(void)stream_write(s, buf_bytes(&text)); /* nothing was said before: there is room */
	buf_deinit(&text);
}

/* What the relay says of the caller is nothing to us: the caller will prove who it is. */
static void call_on_data(struct stream *s, struct bytes in)
{
	struct talk *t = stream_user(s);
	struct relay_client *r = t->client;
	struct relay_message m;
	struct swarm_conn relay;
	struct maddr remote;
	struct bytes text;
	int err;

	if (!hears(t, &in, &text, &err))
		return;
	if (!err)
		err = relay_stop_parse(text, &m);
	if (err || m.type != RELAY_CONNECT || !swarm_get(r->swarm, t->conn, &relay) ||
		maddr_to_circuit(&relay.remote, &relay.peer, &remote)) {
		answer(s, err ? RELAY_MALFORMED_MESSAGE : RELAY_UNEXPECTED_MESSAGE);
		stream_end(s);
		return;
	}
	answer(s, RELAY_OK);
	stream_lasts(s); /* the relay counts it */
	call_over(t);
	(void)circuit_take(s, in, CONN_LISTENER, NULL, &remote, NULL);
}

static void call_on_gone(struct stream *s, int err)
{
	(void)err;
	call_over(stream_user(s));
}

static const struct stream_handler is_called = {.on_data = call_on_data, .on_gone = call_on_gone};

static bool has_place(const struct relay_client *r, uint64_t conn)
{
	for (size_t i = 0; i < RELAY_SLOTS; i++)
		if (r->places[i].conn == conn)
			return true;
	return false;
}

static bool accepts_calls(const struct relay_client *r, uint64_t conn)
{
	return has_place(r, conn) || (r->opts.named && has_place(r->opts.named, conn));
}

static bool on_call(void *arg, struct stream *s)
{
	struct relay_client *r = arg;
	struct talk *t;

	if (!accepts_calls(r, stream_conn(s)) || r->calls >= RELAY_CALLS_MAX)
		return false;
	t = talk_new(r, stream_conn(s));
	r->calls++;
	stream_attach(s, &is_called, t, mono_add_ms(loop_now(r->loop), RELAY_RESERVE_MS));
	return true;
}

/* ---- life ---- */

static void on_conn_gone(void *arg, const struct swarm_conn *c, enum swarm_end how, int err, const char *why)
{
	struct relay_client *r = arg;

	(void)how;
	(void)err;
	(void)why;
	if (relay_selector_on_closed(&r->seek, c->id)) {
		place_end(r, c->id);
		relay_client_look(r);
	}
}

struct relay_client *relay_client_new(const struct relay_client_opts *opts)
{
	struct relay_client *r = xcalloc(1, sizeof(*r));

	r->opts = *opts;
	r->swarm = streams_swarm(opts->streams);
	r->loop = swarm_loop(r->swarm);
	r->timer = TIMER(on_timer, r);
	list_init(&r->talks);
	if (!opts->is_named) {
		/* Served once a process, with room for it. */
		(void)streams_serve(opts->streams, RELAY_STOP_PROTOCOL, on_call, r);
		(void)streams_tell(opts->streams, RELAY_STOP_PROTOCOL, false); /* not advertised */
	}
	swarm_watch(r->swarm, &(struct swarm_watch){.arg = r, .on_gone = on_conn_gone});
	return r;
}

void relay_client_free(struct relay_client *r)
{
	if (!r)
		return;
	list_each(node, &r->talks)
		talk_free(list_entry(node, struct talk, node));
	loop_timer_stop(r->loop, &r->timer);
	free(r);
}
