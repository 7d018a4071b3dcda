/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_channels.c: the lease channels of a simulated node, as daemon/lease/transport.c drives them. */
#include "tests/lib/lease_sim_private.h"

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

/* Below SIM_CHANNEL_REF, the id of a request holds its stream, its kind and its number. */
#define KIND_SHIFT   28
#define STREAM_SHIFT 30

static const enum town_protocol protocols[] = {
	[CHANNEL_LEASE] = TOWN_LEASE, [CHANNEL_FORWARD] = TOWN_LEASE_FORWARD, [CHANNEL_VALUE] = TOWN_LEASE_VALUE};

/* Every write consists of whole frames. */
static void receive_requests(struct lease_sim *s, unsigned node, const struct town_request *r)
{
	struct channel_reader reader = {0};
	struct bytes in = r->text;
	struct channel_frame f;

	while (in.len > 0) {
		assert_ok(channel_reader_next(&reader, &in, &f));
		sim_deliver_request(s, node,
			&(struct town_request){protocols[f.kind], r->peer,
				SIM_CHANNEL_REF | r->id << STREAM_SHIFT | (uint64_t)f.kind << KIND_SHIFT | f.number, r->conn,
				f.text});
	}
	channel_reader_deinit(&reader);
}

void sim_receive_channel_data(void *arg, unsigned node, const struct town_request *r, bool is_inbound)
{
	struct lease_sim *s = arg;
	struct sim_node *n = &s->nodes[node];

	sim_read_clock(s);
	if (is_inbound)
		receive_requests(s, node, r);
	else
		channels_received(n->channels, r->id, r->text, sim_mono(s, n));
}

void sim_answer_on_channel(struct lease_sim *s, unsigned node, uint64_t id, struct bytes text)
{
	const struct channel_frame f = {(uint32_t)id & ((1u << KIND_SHIFT) - 1), (enum channel_kind)(id >> KIND_SHIFT & 3), text};
	struct buf out = BUF_INIT;

	assert_ok(channel_frame_print(&out, &f));
	town_write_stream(s->town, node, (id & ~SIM_CHANNEL_REF) >> STREAM_SHIFT, true, buf_bytes(&out));
	buf_deinit(&out);
}

static void execute_decision(struct lease_sim *s, unsigned node, const struct channel_decision *d)
{
	struct town_request r = {.protocol = protocols[d->kind], .peer = node, .id = d->id, .conn = d->conn, .text = d->text};
	struct sim_node *n = &s->nodes[node];
	int err = 0;

	switch (d->action) {
	case CHANNEL_OPEN:
		r.protocol = TOWN_CHANNEL;
		r.id = d->channel;
		err = town_send_request(s->town, node, &r);
		break;
	case CHANNEL_WRITE:
		n->written_channel = d->channel;
		n->channel_writes++;
		n->channel_bytes += d->text.len;
		if (d->channel != n->stalled_channel)
			town_write_stream(s->town, node, d->channel, false, d->text);
		break;
	case CHANNEL_CLOSE: town_close_channel(s->town, node, d->channel); break;
	case CHANNEL_DONE: sim_deliver_answer(s, node, &r, d->err); break;
	}
	r.text = BYTES_NONE;
	if (err)
		sim_deliver_answer(s, node, &r, err);
}

bool sim_pump_channels(struct lease_sim *s, unsigned node)
{
	struct channel_decision d;
	bool has_decided = false;

	for (; channels_next(s->nodes[node].channels, &d); has_decided = true)
		execute_decision(s, node, &d);
	return has_decided;
}
