/* SPDX-License-Identifier: Apache-2.0 */
/* Three stacks: a node that cannot be dialed, a relay, and a node that dials through it. */
#include "daemon/nat/relay_client.h"
#include "daemon/nat/relay_server.h"
#include "daemon/net/circuit.h"
#include "daemon/net/perf.h"
#include "proto/libp2p/identify.h"
#include "tests/lib/nodes.h"

static struct loop *l;
static struct node relay, called, caller;
static struct relay_server *server;
static struct relay_client *client;
static struct perfs *asks, *answers;
static bool they_last, caller_is_outside;
static int changes;

static const char *const protocols[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, PERF_PROTOCOL, RELAY_HOP_PROTOCOL, RELAY_STOP_PROTOCOL};

static bool lasts(void *arg, uint64_t conn)
{
	(void)arg;
	(void)conn;
	return they_last;
}

static bool is_member(void *arg, const struct peer_id *peer)
{
	(void)arg;
	return !caller_is_outside || !peer_id_eq(peer, &caller.id);
}

static bool may_ask(void *arg, const struct swarm_conn *c)
{
	(void)arg;
	return peer_id_eq(&c->peer, &relay.id);
}

static void on_changed(void *arg)
{
	(void)arg;
	changes++;
}

static void init(struct node *n, uint8_t seed)
{
	node_init(n, l, seed);
	n->grant.conn.protocols = protocols;
	n->grant.conn.protocol_count = sizeof(protocols) / sizeof(protocols[0]);
}

static int setup(void **state)
{
	const struct relay_terms terms = {.reservations = 1, .circuits = 1, .circuit = {60, 100000}};
	struct relay_server_opts s = {.terms = terms, .lasts = lasts, .is_member = is_member};
	struct relay_client_opts c = {.may_ask = may_ask, .on_changed = on_changed};

	(void)state;
	if (loop_new(&l))
		return -1;
	changes = 0;
	caller_is_outside = false;
	init(&relay, 1);
	init(&called, 2);
	init(&caller, 3);
	s.streams = relay.streams;
	s.identify = relay.identify;
	s.self = relay.self;
	server = relay_server_new(&s);
	c.streams = called.streams;
	c.identify = called.identify;
	c.self = called.self;
	c.rng = &called.rng.rng;
	client = relay_client_new(&c);
	asks = perfs_new(caller.streams, false);
	answers = perfs_new(called.streams, true);
	relay_server_set_open(server, true);
	(void)nodes_connect(&called, &relay);
	(void)nodes_connect(&caller, &relay);
	relay_client_set_wanted(client, true);
	turn_until(l, changes == 1);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_deinit(&caller);
	node_deinit(&called);
	node_deinit(&relay);
	relay_client_free(client);
	relay_server_free(server);
	perfs_free(asks);
	perfs_free(answers);
	loop_free(l);
	return 0;
}

static struct dial_outcome call(void)
{
	struct dial_outcome out = {.is_done = false};
	struct maddr at;

	assert_int_equal(relay_client_addrs(client, &at, 1), 1);
	assert_int_equal(maddr_kind(&at), MADDR_CIRCUIT);
	node_dial(&caller, &at, &called.id, &out);
	turn_until(l, out.is_done);
	return out;
}

struct moved {
	int dones, err;
};

static void on_moved(void *arg, int err, const struct perf_result *r)
{
	struct moved *m = arg;

	(void)r;
	m->dones++;
	m->err = err;
}

static int move(uint64_t conn, uint64_t up, uint64_t down)
{
	struct moved m = {0};
	struct perf_opts opts = {.conn = conn, .up = up, .down = down, .streams = 1, .on_done = on_moved, .arg = &m};
	struct perf_run *run;

	assert_ok(perf_run_start(asks, &opts, &run));
	turn_until(l, m.dones);
	return m.err;
}

/* The transfer exceeds every window and queue on the path, so each must apply backpressure. */
static void an_unlimited_circuit_carries_a_large_transfer(void **state)
{
	struct relay_server_stats s;
	struct dial_outcome out;
	struct swarm_conn c;

	(void)state;
	they_last = true;
	out = call();
	assert_ok(out.err);
	assert_true(swarm_get(caller.swarm, out.conn, &c));
	assert_string_equal(c.transport, "relay");
	assert_true(peer_id_eq(&c.peer, &called.id));
	assert_ok(move(out.conn, 5 * 1024 * 1024, 5 * 1024 * 1024));
	relay_server_stats(server, &s);
	assert_int_equal(s.circuits, 1);
	assert_true(s.bytes > 10 * 1024 * 1024);
	/* Both ends are notified when the circuit closes. */
	swarm_close(caller.swarm, out.conn, "idle");
	turn_until(l, called.gones == 1 && caller.gones == 1);
	turn_until(l, (relay_server_stats(server, &s), s.circuits == 0));
}

static void a_limited_circuit_closes_at_its_limit(void **state)
{
	struct relay_server_stats s;
	struct dial_outcome out;

	(void)state;
	they_last = false;
	out = call();
	assert_ok(out.err);
	assert_ok(move(out.conn, 1000, 1000));
	assert_int_not_equal(move(out.conn, 200000, 0), 0);
	turn_until(l, called.gones == 1 && caller.gones == 1);
	relay_server_stats(server, &s);
	assert_int_equal(s.cut, 1);
	assert_int_equal(s.circuits, 0);
	assert_true(s.bytes < 200000);
}

/* Circuits may exceed the stream limit that applies to other protocols. */
static void circuits_are_counted_by_the_relay_alone(void **state)
{
	const struct relay_terms terms = {.reservations = 1, .circuits = 40, .circuit = {60, 100000}};
	struct relay_server_stats s;

	(void)state;
	they_last = true;
	relay_server_set_limits(server, &terms);
	for (int i = 0; i < 40; i++)
		assert_ok(call().err);
	assert_int_equal(call().err, P2P_ERR_FULL);
	relay_server_stats(server, &s);
	assert_int_equal(s.circuits, 40);
}

static void non_members_get_half_of_the_circuits_to_a_member(void **state)
{
	const struct relay_terms terms = {.reservations = 1, .circuits = 4, .circuit = {60, 100000}};

	(void)state;
	they_last = caller_is_outside = true;
	relay_server_set_limits(server, &terms);
	assert_ok(call().err);
	assert_ok(call().err);
	assert_int_equal(call().err, P2P_ERR_FULL);
	caller_is_outside = false;
	assert_ok(call().err);
}

static void on_circuit(void *arg, int err, const char *why, struct stream *take_stream, struct bytes early)
{
	const char **ret = arg;

	(void)take_stream;
	(void)early;
	assert_int_equal(err, P2P_ERR_DENIED);
	*ret = why;
}

/* Neither a reservation nor a circuit is granted through another relay. */
static void requests_over_a_relayed_connection_are_refused(void **state)
{
	const char *why = NULL;
	struct circuit_dial *d;
	const struct relay_terms terms = {.reservations = 1, .circuits = 1, .circuit = {60, 100000}};
	const struct relay_server_opts opts = {.terms = terms,
		.lasts = lasts,
		.streams = called.streams,
		.identify = called.identify,
		.self = called.self};
	struct relay_server *second = relay_server_new(&opts);

	(void)state;
	they_last = true;
	relay_server_set_open(second, true);
	assert_ok(circuit_dial(caller.streams, call().conn, &relay.id, on_circuit, &why, &d));
	turn_until(l, why);
	assert_string_equal(why, "permission_denied");
	relay_server_free(second);
}

static void a_reservation_is_made_on_a_connection_that_the_relay_dialled(void **state)
{
	(void)state;
	they_last = true;
	swarm_close(called.swarm, swarm_find(called.swarm, &relay.id), "idle");
	turn_until(l, changes == 2 && relay.gones == 1);
	(void)nodes_connect(&relay, &called);
	relay_client_update(client);
	turn_until(l, changes == 3);
	assert_ok(call().err);
}

static void a_reservation_is_dropped_when_the_peer_stops_relaying(void **state)
{
	struct maddr at;

	(void)state;
	relay_server_set_open(server, false);
	turn_until(l, (relay_client_update(client), changes == 2));
	assert_int_equal(relay_client_addrs(client, &at, 1), 0);
}

static void refusals_report_their_reason(void **state)
{
	struct dial_outcome out;
	struct maddr at;

	(void)state;
	they_last = true;
	assert_int_equal(relay_client_addrs(client, &at, 1), 1);
	assert_ok(call().err);
	out = (struct dial_outcome){.is_done = false};
	node_dial(&caller, &at, &called.id, &out);
	turn_until(l, out.is_done);
	assert_int_equal(out.err, P2P_ERR_FULL);
	assert_string_equal(out.why, "resource_limit_exceeded");
	/* A reservation ends with its connection. */
	swarm_close(called.swarm, swarm_find(called.swarm, &relay.id), "idle");
	turn_until(l, changes == 2);
	assert_int_equal(relay_client_addrs(client, &at, 1), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(an_unlimited_circuit_carries_a_large_transfer, setup, teardown),
		cmocka_unit_test_setup_teardown(a_limited_circuit_closes_at_its_limit, setup, teardown),
		cmocka_unit_test_setup_teardown(circuits_are_counted_by_the_relay_alone, setup, teardown),
		cmocka_unit_test_setup_teardown(non_members_get_half_of_the_circuits_to_a_member, setup, teardown),
		cmocka_unit_test_setup_teardown(requests_over_a_relayed_connection_are_refused, setup, teardown),
		cmocka_unit_test_setup_teardown(refusals_report_their_reason, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_reservation_is_made_on_a_connection_that_the_relay_dialled, setup, teardown),
		cmocka_unit_test_setup_teardown(
			a_reservation_is_dropped_when_the_peer_stops_relaying, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
