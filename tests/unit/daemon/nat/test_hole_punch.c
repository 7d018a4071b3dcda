/* SPDX-License-Identifier: Apache-2.0 */
/* A relay, a node behind it that starts hole punching, and a dialing peer that the test controls. */
#include "daemon/nat/hole_punch.h"
#include "daemon/nat/relay_client.h"
#include "daemon/nat/relay_server.h"
#include "proto/base/err.h"
#include "proto/libp2p/dcutr.h"
#include "proto/libp2p/identify.h"
#include "tests/lib/identify_wire.h"
#include "tests/lib/nodes.h"

static struct loop *l;
static struct node relay, called, caller;
static struct relay_server *server;
static struct relay_client *client;
static struct hole_puncher *punches;
static int places, asked, refusals_left, last_err;

static const char *const protocols[] = {
	IDENTIFY_PROTOCOL, IDENTIFY_PUSH_PROTOCOL, RELAY_HOP_PROTOCOL, RELAY_STOP_PROTOCOL, DCUTR_PROTOCOL};

static bool lasts(void *arg, uint64_t conn)
{
	(void)arg;
	(void)conn;
	return true;
}

static bool may_ask(void *arg, const struct swarm_conn *c)
{
	(void)arg;
	return peer_id_eq(&c->peer, &relay.id);
}

static void on_changed(void *arg)
{
	(void)arg;
	places++;
}

static size_t listens(void *arg, const struct peer_id *peer, struct maddr *ret, size_t max)
{
	(void)arg;
	(void)peer;
	(void)ret;
	(void)max;
	return 0;
}

static void on_identified(void *arg, const struct identify_news *news)
{
	(void)arg;
	(void)hole_puncher_on_identify(punches, news, false);
}

static void ignore(struct stream *s, struct bytes in)
{
	(void)s;
	(void)in;
}

static void gone(struct stream *s, int err)
{
	(void)s;
	last_err = err;
}

static const struct stream_handler silent = {.on_data = ignore, .on_gone = gone};

/* The dialing peer's side. It has no address during the first `refusals_left` attempts. */
static bool on_asked(void *arg, struct stream *s)
{
	(void)arg;
	asked++;
	if (refusals_left && refusals_left--)
		return false;
	stream_attach(s, &silent, NULL, mono_add_ms(loop_now(l), DCUTR_STREAM_MS));
	return true;
}

/* Simulates an identify result with the address at which a dialed peer observes us. */
static void report_observed_addr(const char *at)
{
	uint64_t conn = swarm_find(called.swarm, &relay.id);
	struct identify_news news = {.conn = conn, .peer = &relay.id, .observed = iw_addr(at)};

	(void)hole_puncher_on_identify(punches, &news, false);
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
	struct relay_server_opts s = {.terms = terms, .lasts = lasts};
	struct relay_client_opts c = {.may_ask = may_ask, .on_changed = on_changed};
	struct hole_puncher_opts p = {.listens = listens};

	(void)state;
	if (loop_new(&l))
		return -1;
	places = asked = refusals_left = 0;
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
	p.streams = called.streams;
	p.dialer = called.dialer;
	p.ports = called.ports;
	p.identify = called.identify;
	p.self = called.self;
	p.rng = &called.rng.rng;
	punches = hole_puncher_new(&p);
	identify_listen(called.identify, on_identified, NULL);
	assert_ok(streams_serve(caller.streams, DCUTR_PROTOCOL, on_asked, NULL));
	relay_server_set_open(server, true);
	(void)nodes_connect(&called, &relay);
	(void)nodes_connect(&caller, &relay);
	relay_client_set_wanted(client, true);
	turn_until(l, places == 1);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	hole_puncher_free(punches);
	node_deinit(&caller);
	node_deinit(&called);
	node_deinit(&relay);
	relay_client_free(client);
	relay_server_free(server);
	loop_free(l);
	return 0;
}

static void call(void)
{
	struct dial_outcome out = {.is_done = false};
	int before = called.identified;
	struct maddr at;

	assert_int_equal(relay_client_addrs(client, &at, 1), 1);
	node_dial(&caller, &at, &called.id, &out);
	turn_until(l, out.is_done && called.identified > before);
	assert_ok(out.err);
}

static void assert_none_failed(void)
{
	struct hole_puncher_stats s;

	hole_puncher_stats(punches, &s);
	assert_int_equal(s.failed, 0);
}

static void punching_starts_when_an_address_is_known(void **state)
{
	(void)state;
	call();
	turn_times(l, 50);
	assert_int_equal(asked, 0);
	report_observed_addr("/ip4/8.8.8.8/udp/4100/quic-v1");
	turn_until(l, asked == 1);
	assert_none_failed();
}

/* The peer declines more often than DCUTR_TRIES. */
static void a_peer_that_is_not_ready_is_retried(void **state)
{
	(void)state;
	report_observed_addr("/ip4/8.8.8.8/udp/4100/quic-v1");
	refusals_left = DCUTR_TRIES;
	call();
	turn_until(l, asked == DCUTR_TRIES + 1);
	assert_none_failed();
}

/* Otherwise any peer could make the node send packets to addresses of its choice. */
static void only_the_dialed_peer_may_start_punching(void **state)
{
	const struct {
		struct node *from;
		uint64_t conn;
	} others[] = {
		{&relay, swarm_find(relay.swarm, &called.id)}, /* a direct connection */
		{&caller, (call(), swarm_find(caller.swarm, &called.id))}, /* the dialing side may not start */
	};
	struct hole_puncher_stats s;

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct dcutr_message m = {
			.type = DCUTR_CONNECT, .addr_count = 1, .addrs = {iw_addr("/ip4/8.8.8.8/tcp/4100")}};
		struct buf out = BUF_INIT;
		struct stream *st;

		last_err = 0;
		assert_ok(stream_open(others[i].from->streams, others[i].conn, DCUTR_PROTOCOL, &silent, NULL,
			mono_add_ms(loop_now(l), DCUTR_STREAM_MS), &st));
		assert_ok(dcutr_put(&out, &m));
		assert_int_equal(stream_write(st, buf_bytes(&out)), out.len);
		turn_until(l, last_err);
		assert_int_equal(last_err, P2P_ERR_RESET);
		buf_deinit(&out);
	}
	hole_puncher_stats(punches, &s);
	assert_int_equal(s.ok + s.failed, 0);
}

/* Lets the peer decline until the next attempt is half a minute away. */
static void reach_longest_backoff(void)
{
	for (unsigned i = 0; dcutr_start_retry_ms(i) < DCUTR_BACKOFF_MS; i++) {
		int before = asked;

		while (asked == before) {
			loop_skip_ms(l, DCUTR_START_RETRY_MS);
			turn_times(l, 20);
		}
	}
}

static void a_new_address_at_either_end_ends_the_backoff(void **state)
{
	(void)state;
	refusals_left = 100;
	report_observed_addr("/ip4/45.9.1.1/udp/4100/quic-v1");
	call();
	for (int is_ours = 0; is_ours < 2; is_ours++) {
		mono_t changed_at;
		int before;

		reach_longest_backoff();
		changed_at = loop_now(l);
		before = asked;
		if (is_ours)
			report_observed_addr("/ip4/45.9.1.2/udp/4100/quic-v1");
		else
			identify_push_all(caller.identify);
		loop_skip_ms(l, IDENTIFY_PUSH_OUT_MS);
		turn_until(l, asked > before);
		assert_true(mono_since_ms(loop_now(l), changed_at) < DCUTR_BACKOFF_MS / 3);
	}
}

/* Either end can close the direct connection as a duplicate, and keep the relayed one. */
static void punching_resumes_if_the_relayed_connection_outlives_the_direct_one(void **state)
{
	(void)state;
	report_observed_addr("/ip4/8.8.8.8/udp/4100/quic-v1");
	call();
	turn_until(l, asked == 1);
	for (int round = 1; round <= 2; round++) {
		uint64_t direct = nodes_connect(&called, &caller);

		assert_false(hole_puncher_is_waiting(punches));
		swarm_close(called.swarm, direct, "duplicate");
		turn_until(l, !swarm_get(called.swarm, direct, NULL));
		assert_true(hole_puncher_is_waiting(punches));
		loop_skip_ms(l, DCUTR_PUNCH_MS);
		turn_until(l, asked == round + 1);
	}
}

static unsigned count_ports(const struct node *n)
{
	struct quic_ports_stats s;

	quic_ports_stats(n->ports, &s);
	return s.ports;
}

static void reserved_ports_carry_a_connection_and_close_with_it(void **state)
{
	struct quic_port *ours, *theirs = quic_port_reserve(called.ports, 0, &caller.addr);
	struct maddr_ip from, to, seen;
	struct maddr at;
	uint64_t conn;

	(void)state;
	assert_non_null(theirs);
	quic_port_addr(theirs, &to);
	ours = quic_port_reserve(caller.ports, 0, &to);
	assert_non_null(ours);
	quic_port_addr(ours, &from);
	maddr_from_ip_quic(&to, &at);
	conn = nodes_connect_to(&caller, &called, &at);
	assert_ok(maddr_to_ip(&called.last.remote, &seen));
	assert_int_equal(seen.port, from.port);

	at = node_quic_maddr(&relay);
	(void)nodes_connect_to(&caller, &relay, &at);
	assert_ok(maddr_to_ip(&relay.last.remote, &seen));
	assert_int_equal(seen.port, caller.addr.port);

	quic_port_shut(ours);
	quic_port_shut(theirs);
	assert_int_equal(count_ports(&caller) + count_ports(&called), 4);
	swarm_close(caller.swarm, conn, "idle");
	turn_until(l, count_ports(&caller) + count_ports(&called) == 2);
}

static void reserved_ports_leave_room_for_listeners(void **state)
{
	(void)state;
	while (quic_port_reserve(caller.ports, 0, &called.addr))
		continue;
	assert_int_equal(count_ports(&caller), 17);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(punching_starts_when_an_address_is_known, setup, teardown),
		cmocka_unit_test_setup_teardown(a_peer_that_is_not_ready_is_retried, setup, teardown),
		cmocka_unit_test_setup_teardown(only_the_dialed_peer_may_start_punching, setup, teardown),
		cmocka_unit_test_setup_teardown(a_new_address_at_either_end_ends_the_backoff, setup, teardown),
		cmocka_unit_test_setup_teardown(punching_resumes_if_the_relayed_connection_outlives_the_direct_one, setup, teardown),
		cmocka_unit_test_setup_teardown(reserved_ports_carry_a_connection_and_close_with_it, setup, teardown),
		cmocka_unit_test_setup_teardown(reserved_ports_leave_room_for_listeners, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
