/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/address_book.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

#define LOOPBACK "/ip4/127.0.0.1/tcp/4100"
#define PRIVATE  "/ip4/10.0.0.1/tcp/4100"

static struct maddr parse(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static bool has(const struct address_book *b, const char *text)
{
	const struct maddr a = parse(text);

	return addrs_find(&b->addrs, &a) != NULL;
}

static void learn(struct address_book *b, const char *text, enum core_addr_from from, enum maddr_reach reporter)
{
	const struct peer_id peer = person_id(1);
	const struct maddr a = parse(text);

	address_book_learn(b, &peer, &a, from, reporter, t0);
}

static void the_source_decides_how_far_an_address_is_trusted(void **state)
{
	(void)state;
	for (enum core_addr_from from = CORE_ADDR_SEEN; from <= CORE_ADDR_MDNS; from++) {
		bool is_configured = from == CORE_ADDR_CONFIG || from == CORE_ADDR_DNS;
		struct address_book b = {0};

		learn(&b, LOOPBACK, from, MADDR_REACH_NONE);
		learn(&b, PRIVATE, from, MADDR_REACH_NONE);
		learn(&b, "/ip4/8.8.8.8/tcp/4100", from, MADDR_REACH_NONE);
		assert_int_equal(b.addrs.count, is_configured || from == CORE_ADDR_SEEN ? 3 : 2);
		assert_int_equal(address_book_is_configured(&b), is_configured);
		assert_int_equal(address_book_has_independent_source(&b),
			is_configured || from == CORE_ADDR_SEEN || from == CORE_ADDR_HINT);
		address_book_deinit(&b);
	}
}

static void loopback_is_believed_if_the_peer_or_the_reporter_is_there(void **state)
{
	const struct maddr seen = parse("/ip4/127.0.0.1/tcp/50000");
	struct address_book b = {0};

	(void)state;
	learn(&b, LOOPBACK, CORE_ADDR_RECORD, MADDR_REACH_PRIVATE);
	assert_false(has(&b, LOOPBACK));
	learn(&b, LOOPBACK, CORE_ADDR_RECORD, MADDR_REACH_LOOPBACK);
	assert_true(has(&b, LOOPBACK));
	address_book_deinit(&b);
	address_book_note_seen(&b, &seen);
	learn(&b, LOOPBACK, CORE_ADDR_RECORD, MADDR_REACH_NONE);
	assert_true(has(&b, LOOPBACK));
	address_book_deinit(&b);
}

static void an_address_that_names_another_peer_is_ignored(void **state)
{
	char text[MADDR_TEXT_MAX + 1], name[PEER_ID_TEXT_SIZE];

	(void)state;
	for (uint8_t named = 1; named <= 2; named++) {
		const struct peer_id id = person_id(named);
		struct address_book b = {0};

		(void)snprintf(text, sizeof(text), PRIVATE "/p2p/%s", peer_id_text(&id, name));
		learn(&b, text, CORE_ADDR_CONFIG, MADDR_REACH_NONE);
		assert_int_equal(has(&b, PRIVATE), named == 1);
		address_book_deinit(&b);
	}
}

static void failures_on_a_host_that_was_reached_take_precedence(void **state)
{
	const struct maddr reached = parse(PRIVATE), other = parse("/ip4/172.17.0.1/tcp/4100");
	const wall_t wall = {1000, 0};
	const struct addr *example;
	struct address_book b = {0};
	struct rng_seeded seeded;

	(void)state;
	rng_seed(&seeded, 1);
	address_book_restore(&b, &reached, wall, t0);
	address_book_restore(&b, &other, WALL_ZERO, t0);
	assert_int_equal(addrs_find(&b.addrs, &reached)->worked, 1000);
	assert_int_equal(addrs_find(&b.addrs, &other)->worked, 0);
	address_book_note_reached(&b, &reached, wall_add_sec(wall, 1), t0);
	assert_int_equal(addrs_find(&b.addrs, &reached)->worked, 1001);
	addr_failed(addrs_find(&b.addrs, &reached), P2P_ERR_TIMEOUT, CORE_AT_CONNECT, &seeded.rng, wall, t0);
	addr_failed(addrs_find(&b.addrs, &other), P2P_ERR_REFUSED, CORE_AT_CONNECT, &seeded.rng, wall, t0);
	assert_int_equal(address_book_classify_dials(&b, DIALS_ALL, &example), DIAL_NO_REPLY);
	address_book_deinit(&b);
}

static bool learn_hint(struct address_book *b, const char *text)
{
	const struct peer_id peer = person_id(1);
	const struct maddr a = parse(text);

	return address_book_learn_hint(b, &peer, &a, MADDR_REACH_NONE, t0);
}

static void a_hint_is_tried_unless_it_has_an_ephemeral_tcp_port(void **state)
{
	struct address_book b = {0};

	(void)state;
	assert_false(learn_hint(&b, "/dns4/example.org/tcp/4100"));
	assert_true(learn_hint(&b, "/ip4/10.0.0.2/tcp/32768"));
	assert_int_equal(b.addrs.count, 0);
	assert_true(learn_hint(&b, "/ip4/10.0.0.2/tcp/32767") && learn_hint(&b, "/ip4/10.0.0.2/udp/50000/quic-v1"));
	assert_int_equal(b.addrs.count, 2);
	address_book_deinit(&b);
}

static void a_hint_is_tried_with_four_known_ports(void **state)
{
	const struct maddr hint = parse("/ip4/10.0.0.2/tcp/50000");
	const struct peer_id peer = person_id(1);
	struct address_book known = {0}, b = {0};
	struct hint_ports ports = {0};
	char text[64];

	(void)state;
	learn(&known, "/ip4/10.0.0.1/tcp/9", CORE_ADDR_HINT, MADDR_REACH_NONE);
	for (unsigned port = 4100; port <= 4105; port++) {
		(void)snprintf(text, sizeof(text), "/ip4/10.0.0.1/tcp/%u", port);
		learn(&known, text, CORE_ADDR_RECORD, MADDR_REACH_NONE);
	}
	hint_ports_add_default(&ports);
	hint_ports_add_known(&ports, &known);
	address_book_guess_ports(&b, &peer, &hint, &ports, MADDR_REACH_NONE, t0);
	assert_int_equal(b.addrs.count, 2 * HINT_PORTS_MAX);
	assert_true(has(&b, "/ip4/10.0.0.2/tcp/4100") && has(&b, "/ip4/10.0.0.2/udp/4103/quic-v1"));
	address_book_deinit(&known);
	address_book_deinit(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_source_decides_how_far_an_address_is_trusted),
		cmocka_unit_test(loopback_is_believed_if_the_peer_or_the_reporter_is_there),
		cmocka_unit_test(an_address_that_names_another_peer_is_ignored),
		cmocka_unit_test(failures_on_a_host_that_was_reached_take_precedence),
		cmocka_unit_test(a_hint_is_tried_unless_it_has_an_ephemeral_tcp_port),
		cmocka_unit_test(a_hint_is_tried_with_four_known_ports),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
