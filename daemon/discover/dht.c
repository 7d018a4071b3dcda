/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/discover/dht.h"

#include <stdlib.h>
#include <string.h>

#include "daemon/discover/dht_server.h"
#include "daemon/net/streams.h"
#include "daemon/sys/log.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/kad_lookup.h"
#include "proto/libp2p/uplink.h"

/* A query to one peer, which is dialed first if there is no connection. */
struct query {
	struct search *owner; /* NULL: free */
	struct peer_id peer;
	struct dial *dial;
	struct stream *stream;
	struct framed response;
	uint64_t conn;
	mono_t until;
};

/* A dial to addresses that a response gave for the target. */
struct attempt {
	struct search *owner;
	struct dial *dial; /* NULL: free */
};

struct search {
	struct dht *d;
	bool is_active, is_member;
	struct kad_lookup lookup;
	struct timer timer;
	struct query queries[KAD_OPEN_MAX];
	struct attempt attempts[DHT_DIALS_MAX];
};

struct dht {
	struct dht_opts o;
	struct search searches[DHT_LOOKUPS_MAX];
};

static void advance_search(struct search *s);

/* ---- one query ---- */

/* A connection to a public server stays for a moment, so that the server learns our addresses (nat/feature_uplinks.c).
 */
static void end_query(struct query *q)
{
	if (q->dial)
		dial_cancel(q->dial);
	if (q->stream)
		stream_reset(q->stream);
	framed_deinit(&q->response);
	memset(q, 0, sizeof(*q));
}

static void fail_query(struct query *q)
{
	struct search *s = q->owner;
	struct peer_id peer = q->peer;

	end_query(q);
	kad_lookup_failed(&s->lookup, &peer);
	advance_search(s);
}

static bool is_member(void *arg, const struct peer_id *peer)
{
	const struct dht *d = arg;

	return core_is_member(d->o.core, peer);
}

static void on_data(struct stream *stream, struct bytes in)
{
	struct query *q = stream_user(stream);
	struct search *s = q->owner;
	struct peer_id peer = q->peer;
	struct bytes message;
	int err = framed_take(&q->response, &in, &message);

	if (err == P2P_ERR_AGAIN)
		return;
	if (err) {
		fail_query(q);
		return;
	}
	/* In the cluster's DHT, non-members in a response are ignored. */
	kad_lookup_answer(&s->lookup, &peer, message, s->is_member ? is_member : NULL, s->d);
	end_query(q);
	advance_search(s);
}

static void on_gone(struct stream *stream, int err)
{
	struct query *q = stream_user(stream);

	(void)err;
	q->stream = NULL;
	fail_query(q);
}

static void send_query(struct query *q)
{
	static const struct stream_handler handler = {.on_data = on_data, .on_gone = on_gone};
	struct dht *d = q->owner->d;
	struct buf out = BUF_INIT;

	framed_init(&q->response, KAD_MESSAGE_MAX);
	if (stream_open(d->o.streams, q->conn, q->owner->is_member ? d->o.protocol : KAD_PROTOCOL, &handler, q,
		    q->until, &q->stream)) {
		q->stream = NULL;
		q->until = loop_now(d->o.loop); /* fail from the timer, since advance_search() may be the caller */
		return;
	}
	(void)kad_encode_find(&out, &q->owner->lookup.target); /* unbounded buffer */
	(void)stream_write(q->stream, buf_bytes(&out)); /* a few bytes always fit */
	buf_deinit(&out);
}

static void on_dialled(void *arg, const struct dial_result *r)
{
	struct query *q = arg;

	q->dial = NULL;
	if (r->err) {
		fail_query(q);
		return;
	}
	q->conn = r->conn;
	send_query(q);
	advance_search(q->owner);
}

static void start_query(struct search *s, struct query *q, const struct kad_peer *p)
{
	struct dht *d = s->d;
	const struct dial_request req = {.expected = p->id,
		.addrs = p->addrs,
		.addr_count = p->addr_count,
		.may_reuse = true,
		.id = s->is_member ? 0 : DIAL_ID_UPLINK,
		.accepts_rsa = !s->is_member,
		.on_done = on_dialled,
		.arg = q};

	*q = (struct query){.owner = s, .peer = p->id, .until = mono_add_ms(loop_now(d->o.loop), KAD_ANSWER_MS)};
	q->conn = swarm_find(d->o.swarm, &p->id);
	if (q->conn)
		send_query(q);
	else if (!p->addr_count || dialer_dial(d->o.dialer, &req, &q->dial))
		q->until = loop_now(d->o.loop);
}

/* ---- the target ---- */

static void end_search(struct search *s, bool is_found)
{
	struct dht *d = s->d;

	s->is_active = false;
	loop_timer_stop(d->o.loop, &s->timer);
	for (size_t i = 0; i < KAD_OPEN_MAX; i++)
		if (s->queries[i].owner)
			end_query(&s->queries[i]);
	for (size_t i = 0; i < DHT_DIALS_MAX; i++)
		if (s->attempts[i].dial)
			dial_cancel(s->attempts[i].dial);
	if (!peer_id_eq(&s->lookup.target, swarm_self(d->o.swarm)))
		log_info("BOOTSTRAP", is_found ? "dht_found" : "dht_not_found", kv_peer("peer_id", &s->lookup.target),
			kv_uint("asked", s->lookup.asked));
	kad_lookup_deinit(&s->lookup);
	memset(s, 0, sizeof(*s));
	s->d = d;
}

static void on_attempt(void *arg, const struct dial_result *r)
{
	struct attempt *a = arg;

	a->dial = NULL;
	if (r->err)
		advance_search(a->owner);
	else
		end_search(a->owner, true);
}

static bool dial_found_addrs(struct search *s)
{
	bool is_trying = false;

	for (size_t i = 0; i < DHT_DIALS_MAX; i++) {
		struct attempt *a = &s->attempts[i];
		const struct kad_peer *p = a->dial ? NULL : kad_lookup_found(&s->lookup);
		struct dial_request req = {.expected = s->lookup.target, .may_reuse = true,
			.relay_id = s->is_member ? 0 : DIAL_ID_UPLINK, .on_done = on_attempt, .arg = a};

		if (p) {
			a->owner = s;
			req.addrs = p->addrs;
			req.addr_count = p->addr_count;
			if (dialer_dial(s->d->o.dialer, &req, &a->dial))
				a->dial = NULL; /* too many dials are running; a later response or lookup retries */
		}
		is_trying |= a->dial != NULL;
	}
	return is_trying;
}

static void advance_search(struct search *s)
{
	mono_t now = loop_now(s->d->o.loop), at;
	const struct kad_peer *p;

	if (!s->is_active)
		return;
	for (size_t i = 0; i < KAD_OPEN_MAX; i++)
		if (!s->queries[i].owner && (p = kad_lookup_next(&s->lookup, now)))
			start_query(s, &s->queries[i], p);
	if (!dial_found_addrs(s) && kad_lookup_is_over(&s->lookup, now)) {
		end_search(s, false);
		return;
	}
	at = mono_max(kad_lookup_deadline(&s->lookup, now), mono_add_ms(now, 1));
	for (size_t i = 0; i < KAD_OPEN_MAX; i++)
		if (s->queries[i].owner)
			at = mono_min(at, s->queries[i].until);
	loop_timer_set(s->d->o.loop, &s->timer, at);
}

static void on_timer(void *arg, mono_t now)
{
	struct search *s = arg;

	for (size_t i = 0; i < KAD_OPEN_MAX; i++) {
		struct query *q = &s->queries[i];
		struct peer_id peer = q->peer;

		if (!q->owner || !mono_reached(q->until, now))
			continue;
		end_query(q);
		kad_lookup_failed(&s->lookup, &peer);
	}
	advance_search(s);
}

/* ---- initial peers ---- */

static void add_members(struct search *s)
{
	struct dht *d = s->d;

	for (uint64_t conn = swarm_next(d->o.swarm, 0); conn; conn = swarm_next(d->o.swarm, conn)) {
		struct kad_peer p = {.addr_count = 0};
		struct swarm_conn c;

		if (!swarm_get(d->o.swarm, conn, &c) || !c.is_up || !core_is_member(d->o.core, &c.peer))
			continue;
		p.id = c.peer;
		kad_lookup_add(&s->lookup, &p);
	}
}

/* A server with a /dnsaddr entry is queried over its permanent connection, for which nat/feature_uplinks.c resolves it.
 */
static void add_servers(struct search *s)
{
	const struct config *config = s->d->o.config;

	for (size_t i = 0; i < config->discover.dht_count; i++) {
		struct maddr addr = config->discover.dht[i];
		struct kad_peer p = {.addr_count = 0};

		if (!maddr_split_peer(&addr, &p.id))
			continue;
		p.addr_count = uplink_list_addrs(&addr, p.addrs);
		kad_lookup_add(&s->lookup, &p);
	}
}

/* False if no lookup was started. */
static bool start_search(struct dht *d, const struct peer_id *peer, bool in_cluster)
{
	struct search *s = NULL;
	size_t public_count = 0;

	for (size_t i = 0; i < DHT_LOOKUPS_MAX; i++) {
		if (d->searches[i].is_active && peer_id_eq(&d->searches[i].lookup.target, peer))
			return false;
		if (!d->searches[i].is_active)
			s = &d->searches[i];
		else if (!d->searches[i].is_member)
			public_count++;
	}
	if (!in_cluster && public_count >= DHT_LOOKUPS_MAX - 1) /* one lookup is reserved for members */
		return false;
	if (!s || swarm_find(d->o.swarm, peer) || (!in_cluster && !d->o.config->discover.dht_count))
		return false;
	s->d = d;
	s->is_active = true;
	s->is_member = in_cluster;
	s->timer = TIMER(on_timer, s);
	kad_lookup_init(&s->lookup, peer, loop_now(d->o.loop));
	if (in_cluster)
		add_members(s);
	else
		add_servers(s);
	/* Start from the timer, so that the caller is not re-entered by a dial event. */
	loop_timer_in_ms(d->o.loop, &s->timer, 0);
	return true;
}

void dht_find(struct dht *d, const struct peer_id *peer)
{
	(void)start_search(d, peer, core_is_member(d->o.core, peer)); /* the caller asks again later */
}

bool dht_announce(struct dht *d)
{
	return start_search(d, swarm_self(d->o.swarm), false);
}

struct dht *dht_new(const struct dht_opts *opts)
{
	struct dht *d = xcalloc(1, sizeof(*d));

	d->o = *opts;
	dht_serve(opts);
	return d;
}

void dht_free(struct dht *d)
{
	if (!d)
		return;
	for (size_t i = 0; i < DHT_LOOKUPS_MAX; i++)
		if (d->searches[i].is_active)
			end_search(&d->searches[i], false);
	free(d);
}
