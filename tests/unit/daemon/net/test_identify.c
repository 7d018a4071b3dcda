/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/net/identify.h"

#include "proto/libp2p/identify.h"
#include "proto/libp2p/ping.h"
#include "tests/lib/nodes.h"

static struct loop *l;
static struct node a, b;

static int setup(void **state)
{
	(void)state;
	if (loop_new(&l))
		return -1;
	node_init(&a, l, 1);
	node_init(&b, l, 2);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	node_deinit(&a);
	node_deinit(&b);
	loop_free(l);
	return 0;
}

static void both_sides_learn_protocols_addresses_and_record(void **state)
{
	const char *last = NULL;

	(void)state;
	(void)nodes_connect(&a, &b);
	assert_int_equal(a.said_protocols, 3);
	assert_string_equal(a.said_agent, "p2pos/test");
	/* The listener cannot dial the port that a came from: it knows the one that a listens on. */
	for (int i = 0; i < 2; i++) {
		const struct node *one = i ? &a : &b, *other = i ? &b : &a;
		struct maddr want[2];

		maddr_from_ip_quic(&one->addr, &want[0]);
		maddr_from_ip_tcp(&one->addr, &want[1]);
		assert_int_equal(other->said_addrs, 2);
		assert_true(maddr_eq(&other->said[0], &want[0]));
		assert_true(maddr_eq(&other->said[1], &want[1]));
		assert_true(other->said_record > 0);
	}
	assert_true(maddr_kind(&a.observed) == MADDR_TCP);
	/* It is kept as long as the connection stands. */
	for (size_t i = 0; i < 3; i++)
		assert_non_null(last = identify_next(a.identify, a.last.id, last));
	assert_null(identify_next(a.identify, a.last.id, last));
	assert_string_equal(identify_agent(a.identify, a.last.id), "p2pos/test");
	assert_null(identify_next(a.identify, 12345, NULL));
	assert_string_equal(identify_agent(a.identify, 12345), "");
}

static void asking_again_is_allowed_but_not_twice_at_once(void **state)
{
	uint64_t conn = nodes_connect(&a, &b);

	(void)state;
	assert_ok(identify_ask(a.identify, conn));
	assert_err(identify_ask(a.identify, conn), P2P_ERR_BUSY);
	turn_until(l, a.identified == 2);
	assert_err(identify_ask(a.identify, 12345), P2P_ERR_CLOSED);
}

static void a_change_is_pushed_to_those_that_take_pushes(void **state)
{
	struct maddr announce;

	(void)state;
	(void)nodes_connect(&a, &b);
	turn_times(l, 10);
	assert_ok(maddr_parse(BYTES_LIT("/ip4/127.0.0.9/tcp/4100"), &announce));
	assert_true(self_set_addrs(b.self, NULL, 0, &announce, 1));
	identify_push_all(b.identify);
	identify_push_all(b.identify); /* gathered */
	loop_skip_ms(l, IDENTIFY_PUSH_OUT_MS);
	turn_until(l, a.identified == 2);
	assert_int_equal(a.said_addrs, 1);
	assert_true(maddr_eq(&a.said[0], &announce));
}

static void a_change_soon_after_another_one_is_told_when_it_can_be(void **state)
{
	(void)state;
	(void)nodes_connect(&a, &b);
	turn_times(l, 10);
	for (int i = 0; i < 3; i++) {
		identify_push_all(b.identify);
		loop_skip_ms(l, IDENTIFY_PUSH_OUT_MS);
		turn_times(l, 20);
	}
	assert_int_equal(a.identified, 2);
	loop_skip_ms(l, IDENTIFY_PUSH_GAP_MS);
	turn_until(l, a.identified == 3);
	loop_skip_ms(l, IDENTIFY_PUSH_GAP_MS);
	turn_times(l, 20);
	assert_int_equal(a.identified, 3);
}

static void count_end(struct stream *s, int err)
{
	unsigned *ended = stream_user(s);

	assert_err(err, P2P_ERR_RESET);
	(*ended)++;
}

static void pushes_are_taken_once_in_ten_seconds(void **state)
{
	static const struct stream_handler handler = {.on_gone = count_end};
	unsigned ended = 0;
	struct stream *s;

	(void)state;
	(void)nodes_connect(&a, &b);
	turn_times(l, 10);
	identify_push_all(b.identify);
	loop_skip_ms(l, IDENTIFY_PUSH_OUT_MS);
	turn_until(l, a.identified == 2);
	assert_ok(stream_open(b.streams, swarm_next(b.swarm, 0), IDENTIFY_PUSH_PROTOCOL, &handler, &ended, MONO_NEVER, &s));
	turn_until(l, ended == 1);
}

static void a_peer_without_identify_is_told_as_an_error(void **state)
{
	struct maddr to = node_maddr(&b);
	struct dial_outcome o;

	(void)state;
	b.grant.conn.protocol_count = 0; /* b lets a in, but grants it nothing */
	node_dial(&a, &to, NULL, &o);
	turn_until(l, a.identify_failed == 1);
	assert_err(a.last_err, P2P_ERR_UNSUPPORTED);
}

static void a_lost_connection_is_told_as_an_error(void **state)
{
	uint64_t conn = nodes_connect(&a, &b);

	(void)state;
	assert_ok(identify_ask(a.identify, conn));
	swarm_close(a.swarm, conn, "test");
	turn_until(l, a.identify_failed == 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

static void a_refused_push_is_repeated(void **state)
{
	static const struct stream_handler handler = {.on_gone = count_end};
	unsigned ended = 0;
	struct stream *s;

	(void)state;
	(void)nodes_connect(&a, &b);
	/* A malformed push uses up the peer's rate limit. */
	assert_ok(stream_open(
		b.streams, swarm_next(b.swarm, 0), IDENTIFY_PUSH_PROTOCOL, &handler, &ended, MONO_NEVER, &s));
	assert_int_equal(stream_write(s, BYTES_LIT("\xff\xff\x7f")), 3);
	turn_until(l, ended == 1);
	identify_push_all(b.identify);
	loop_skip_ms(l, IDENTIFY_PUSH_OUT_MS);
	turn_times(l, 50);
	assert_int_equal(a.identified, 1);
	loop_skip_ms(l, IDENTIFY_PUSH_GAP_MS);
	turn_until(l, a.identified == 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(both_sides_learn_protocols_addresses_and_record),
		TEST(asking_again_is_allowed_but_not_twice_at_once),
		TEST(a_change_is_pushed_to_those_that_take_pushes),
		TEST(a_change_soon_after_another_one_is_told_when_it_can_be),
		TEST(pushes_are_taken_once_in_ten_seconds),
		TEST(a_peer_without_identify_is_told_as_an_error),
		TEST(a_lost_connection_is_told_as_an_error),
		TEST(a_refused_push_is_repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
