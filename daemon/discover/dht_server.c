/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/discover/dht_server.h"

#include <stdlib.h>

#include "daemon/net/streams.h"
#include "proto/base/bucket.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/libp2p/framed.h"
#include "proto/libp2p/identify.h"
#include "proto/libp2p/kad.h"

#define IDLE_MS 60000 /* a stream may carry any number of requests */

struct service {
	const struct core *core;
	struct bucket rate; /* shared by all clients, because a response may scan thousands of members */
};

struct client {
	struct service *server;
	struct framed in;
};

/* Takes the addresses that the peer signed or advertised, or at which it was reached, unless they have failed since. */
static void collect_addrs(const struct core *core, struct kad_peer *p, enum maddr_reach client)
{
	struct core_addr a;

	for (size_t i = 0; p->addr_count < KAD_ADDRS_MAX && core_addr_at(core, &p->id, i, &a); i++)
		if (!a.failures && a.from <= CORE_ADDR_IDENTIFY && identify_may_tell(maddr_reach(&a.addr), client))
			p->addrs[p->addr_count++] = a.addr;
}

struct neighbor {
	struct kad_id at;
	struct peer_id id;
};

/* Finds the members closest to the target. If the target is a member, it comes first. */
static size_t find_closest(
	const struct core *core, const struct peer_id *target, const struct peer_id *client, struct neighbor *best)
{
	const struct snapshot *list = core_snapshot(core);
	struct kad_id to;
	size_t count = 0;

	kad_id_of(target, &to);
	for (size_t i = 0; list && i < list->member_count; i++) {
		struct neighbor one;
		size_t k;

		one.id = list->members[i].peer;
		if (peer_id_is_none(&one.id) || peer_id_eq(&one.id, client))
			continue;
		kad_id_of(&one.id, &one.at);
		if (count == KAD_PEERS_MAX && kad_cmp(&to, &best[count - 1].at, &one.at) < 0)
			continue;
		count += count < KAD_PEERS_MAX;
		for (k = count - 1; k > 0 && kad_cmp(&to, &one.at, &best[k - 1].at) < 0; k--)
			best[k] = best[k - 1];
		best[k] = one;
	}
	return count;
}

static void send_response(struct stream *s, const struct peer_id *target)
{
	const struct client *a = stream_user(s);
	struct neighbor best[KAD_PEERS_MAX];
	size_t count = find_closest(a->server->core, target, stream_peer(s), best);
	struct kad_answer out;
	struct buf wire = BUF_INIT;
	struct swarm_conn c;

	kad_answer_begin(&out, target);
	for (size_t i = 0; i < count && swarm_get(stream_swarm(s), stream_conn(s), &c); i++) {
		struct kad_peer p = {.id = best[i].id};

		collect_addrs(a->server->core, &p, maddr_reach(&c.remote));
		if (p.addr_count)
			(void)kad_answer_add(&out, &p); /* peers that do not fit are omitted */
	}
	(void)kad_answer_end(&out, &wire); /* unbounded buffer */
	if (stream_write(s, buf_bytes(&wire)) < wire.len)
		stream_end(s); /* the client is not reading its responses */
	buf_deinit(&wire);
}

static void on_data(struct stream *s, struct bytes in)
{
	struct client *a = stream_user(s);
	mono_t now = loop_now(stream_loop(s));
	struct peer_id target;
	struct bytes message;
	int err;

	while (!(err = framed_take(&a->in, &in, &message))) {
		if (!bucket_take(&a->server->rate, DHT_RESPONSE_BURST, DHT_RESPONSE_INTERVAL_MS, now) ||
			kad_parse_find(message, &target))
			break;
		send_response(s, &target);
	}
	if (err == P2P_ERR_AGAIN) {
		stream_set_deadline(s, mono_add_ms(now, IDLE_MS));
		return;
	}
	framed_deinit(&a->in);
	free(a);
	stream_reset(s);
}

static void on_end(struct stream *s)
{
	stream_end(s);
}

static void on_gone(struct stream *s, int err)
{
	struct client *a = stream_user(s);

	(void)err;
	framed_deinit(&a->in);
	free(a);
}

static bool on_open(void *arg, struct stream *s)
{
	static const struct stream_handler handler = {.on_data = on_data, .on_end = on_end, .on_gone = on_gone};
	struct client *a = xcalloc(1, sizeof(*a));

	a->server = arg;
	framed_init(&a->in, KAD_MESSAGE_MAX);
	stream_attach(s, &handler, a, mono_add_ms(loop_now(stream_loop(s)), IDLE_MS));
	return true;
}

void dht_serve(const struct dht_opts *opts)
{
	const struct service service = {.core = opts->core};

	(void)streams_serve(opts->streams, opts->protocol, on_open,
		streams_keep(opts->streams, &service, sizeof(service))); /* the protocol table has room */
}
