/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/backlog.h"

#include "daemon/lease/transport.h"
#include "proto/libp2p/identify.h"
#include "proto/p2pos/protocols.h"
#include "tests/lib/nodes.h"

#define JOINERS 24

/* The voter has its own loop, so that input can pile up in its sockets. */
static struct loop *loop, *others;

static int setup(void **state)
{
	(void)state;
	return loop_new(&loop) || loop_new(&others);
}

static int teardown(void **state)
{
	(void)state;
	loop_free(loop);
	loop_free(others);
	return 0;
}

/* ---- the queue ---- */

struct owner {
	uint8_t sent, processed;
};

static void process(void *arg, const struct datagram *in)
{
	struct owner *o = arg;

	assert_int_equal(in->data.at[in->data.len - 1], o->processed++);
}

static void receive(struct backlog *b, struct owner *o, uint16_t port, size_t len)
{
	static uint8_t data[BACKLOG_BYTES_MAX];
	const struct datagram in = {.path.remote = {.family = 4, .port = port}, .data = bytes_of(data, len)};

	data[len - 1] = o->sent++;
	if (!backlog_defer(b, o, &in))
		process(o, &in);
}

static void a_single_sender_never_waits(void **state)
{
	struct backlog *b = backlog_new(loop, process);
	struct owner o = {0};

	(void)state;
	for (int i = 0; i < 100; i++)
		receive(b, &o, 1, 1200);
	assert_int_equal(o.processed, 100);
	backlog_free(b);
}

static void many_senders_are_served_in_order_over_several_turns(void **state)
{
	struct backlog *b = backlog_new(loop, process);
	struct owner o = {0}, closed = {0};

	(void)state;
	for (uint16_t port = 1; port <= 40; port++)
		receive(b, port == 20 ? &closed : &o, port, 1200);
	assert_int_equal(o.processed, BACKLOG_RUNS_PER_TURN);
	backlog_cancel(b, &closed);
	turn_until(loop, o.processed > BACKLOG_RUNS_PER_TURN);
	assert_true(o.processed < o.sent);
	turn_until(loop, o.processed == o.sent);
	assert_int_equal(closed.processed, 0);
	backlog_free(b);
}

static void a_full_backlog_processes_its_oldest_input(void **state)
{
	struct backlog *b = backlog_new(loop, process);
	struct owner o = {0};

	(void)state;
	for (uint16_t port = 1; port <= 40; port++)
		receive(b, &o, port, BACKLOG_BYTES_MAX * 2 / 5);
	assert_int_equal(o.sent - o.processed, 2);
	receive(b, &o, 1, BACKLOG_BYTES_MAX);
	assert_int_equal(o.processed, o.sent);
	backlog_free(b);
}

/* ---- a voter ---- */

static struct node voter, holder, joiners[JOINERS];
static struct dial_outcome dials[JOINERS];
static struct lease_transport *server, *client;
static uint64_t holder_conn, sent, received, done, work_before_request;

/* The first packets and the streams that the voter has processed. */
static uint64_t count_work(void)
{
	const struct swarm_stats *s = swarm_counters(voter.swarm);
	struct quic_ports_stats ports;

	quic_ports_stats(voter.ports, &ports);
	return s->conns + s->refused_source + ports.quic.retries + s->streams_in;
}

static bool allow(void *arg, const struct peer_id *peer)
{
	(void)arg;
	(void)peer;
	return true;
}

static int on_request(void *arg, uint64_t ref, const struct peer_id *from, enum channel_kind kind, struct bytes text)
{
	(void)arg;
	(void)from;
	(void)kind;
	received++;
	work_before_request = count_work();
	lease_transport_answer(server, ref, text);
	return 0;
}

static void on_done(void *arg, const struct channel_decision *d)
{
	(void)arg;
	assert_ok(d->err);
	done++;
}

static void turn_both(void)
{
	turn_times(others, 2);
	turn_times(loop, 2);
	lease_transport_flush(server);
}

static struct lease_transport *start_member(struct node *n, struct loop *l, uint8_t seed)
{
	static const char *const protocols[] = {IDENTIFY_PROTOCOL, PROTOCOL_LEASE_CHANNEL, "/test/raw/1.0.0"};

	node_init(n, l, seed);
	n->grant.conn.protocols = protocols;
	n->grant.conn.protocol_count = sizeof(protocols) / sizeof(protocols[0]);
	return lease_transport_new(&(struct lease_transport_opts){
		.streams = n->streams, .is_allowed = allow, .on_request = on_request, .on_done = on_done});
}

static int setup_nodes(void **state)
{
	assert_ok(setup(state));
	server = start_member(&voter, loop, 1);
	client = start_member(&holder, others, 2);
	for (uint8_t i = 0; i < JOINERS; i++)
		node_init(&joiners[i], others, 3 + i);
	sent = received = done = 0;
	(void)alarm(120); /* as in turn_until() */
	return 0;
}

static int teardown_nodes(void **state)
{
	lease_transport_free(server);
	lease_transport_free(client);
	node_deinit(&voter);
	node_deinit(&holder);
	for (int i = 0; i < JOINERS; i++)
		node_deinit(&joiners[i]);
	return teardown(state);
}

static uint64_t connect_node(struct node *n, const struct maddr *to)
{
	struct dial_outcome o;

	node_dial(n, to, NULL, &o);
	while (!o.is_done || (!o.err && !n->identified && !n->identify_failed))
		turn_both();
	assert_ok(o.err);
	return o.conn;
}

static void send_renewal(void)
{
	const struct channel_request r = {holder_conn, ++sent, CHANNEL_LEASE, "web", BYTES_LIT("{}")};

	lease_transport_send(client, &r);
	lease_transport_flush(client);
}

static void take_lease(const struct maddr *to)
{
	holder_conn = connect_node(&holder, to);
	send_renewal();
	while (done < sent)
		turn_both();
}

/* Each joiner has sent one piece of work. */
static void assert_renewal_overtakes(void)
{
	uint64_t all = count_work() + JOINERS;

	turn_times(others, 4);
	send_renewal();
	while (received < sent) {
		assert_true(done < sent);
		turn_both();
	}
	assert_true(work_before_request < all);
	while (count_work() < all)
		turn_both();
}

static void a_renewal_overtakes_handshakes(void **state)
{
	const struct maddr to = node_quic_maddr(&voter);

	(void)state;
	take_lease(&to);
	for (int i = 0; i < JOINERS; i++)
		node_dial(&joiners[i], &to, NULL, &dials[i]);
	assert_renewal_overtakes();
}

static void ignore_end(struct stream *s, int err)
{
	(void)s;
	(void)err;
}

static void assert_renewal_overtakes_requests(struct maddr to)
{
	static const struct stream_handler handler = {.on_gone = ignore_end};
	uint64_t conns[JOINERS];
	struct stream *s;

	for (int i = 0; i < JOINERS; i++)
		conns[i] = connect_node(&joiners[i], &to);
	take_lease(&to);
	/* A snapshot admits them. */
	for (uint64_t id = swarm_next(voter.swarm, 0); id; id = swarm_next(voter.swarm, id))
		swarm_regrant(voter.swarm, id, &voter.grant);
	for (int i = 0; i < JOINERS; i++)
		assert_ok(stream_open(joiners[i].streams, conns[i], "/test/raw/1.0.0", &handler, NULL, MONO_NEVER, &s));
	assert_renewal_overtakes();
}

static void a_renewal_overtakes_new_members_over_quic(void **state)
{
	(void)state;
	assert_renewal_overtakes_requests(node_quic_maddr(&voter));
}

static void a_renewal_overtakes_new_members_over_tcp(void **state)
{
	(void)state;
	assert_renewal_overtakes_requests(node_maddr(&voter));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_single_sender_never_waits, setup, teardown),
		cmocka_unit_test_setup_teardown(many_senders_are_served_in_order_over_several_turns, setup, teardown),
		cmocka_unit_test_setup_teardown(a_full_backlog_processes_its_oldest_input, setup, teardown),
		cmocka_unit_test_setup_teardown(a_renewal_overtakes_handshakes, setup_nodes, teardown_nodes),
		cmocka_unit_test_setup_teardown(a_renewal_overtakes_new_members_over_quic, setup_nodes, teardown_nodes),
		cmocka_unit_test_setup_teardown(a_renewal_overtakes_new_members_over_tcp, setup_nodes, teardown_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
