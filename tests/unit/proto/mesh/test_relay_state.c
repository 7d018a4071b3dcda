/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/relay_state.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>

static struct maddr circuit_through(uint8_t relay)
{
	const struct peer_id id = person_id(relay);
	char text[MADDR_TEXT_MAX + 1], name[PEER_ID_TEXT_SIZE];
	struct maddr a;

	(void)snprintf(text, sizeof(text), "/ip4/10.0.0.1/tcp/4100/p2p/%s/p2p-circuit", peer_id_text(&id, name));
	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

static bool is_usable(const void *usable, const struct peer_id *relay)
{
	return peer_id_eq(usable, relay);
}

static bool find(const struct address_book *book, size_t wanted, uint8_t usable_relay, struct relay_outage *ret)
{
	const struct peer_id usable = person_id(usable_relay);
	struct relay_state r;

	relay_state_set_reservations(&r, 0, wanted);
	return relay_state_find_outage(&r, book, is_usable, &usable, ret);
}

static void a_node_waits_for_relays_until_it_has_all_reservations(void **state)
{
	struct relay_state r = {0};

	(void)state;
	assert_false(relay_state_wants_more(&r) || relay_state_is_unreachable(&r));
	for (size_t held = 0; held <= 2; held++) {
		relay_state_set_reservations(&r, held, 2);
		assert_int_equal(relay_state_wants_more(&r), held < 2);
		assert_int_equal(relay_state_is_unreachable(&r), held == 0);
	}
}

static void a_peer_seen_through_a_relay_is_lost_with_all_its_relays(void **state)
{
	const struct maddr first = circuit_through(1), second = circuit_through(2);
	const struct peer_id relay = person_id(1);
	struct address_book book = {0};
	struct relay_outage o;

	(void)state;
	assert_false(find(&book, 2, 9, &o));
	address_book_note_seen(&book, &first);
	assert_false(find(&book, 0, 1, &o));
	assert_true(addrs_add(&book.addrs, &first, CORE_ADDR_RECORD, t0));
	assert_true(find(&book, 0, 9, &o));
	assert_true(peer_id_eq(&o.relay, &relay) && !o.is_one_of_several);
	assert_true(addrs_add(&book.addrs, &second, CORE_ADDR_RECORD, t0));
	assert_true(find(&book, 0, 9, &o));
	assert_true(peer_id_eq(&o.relay, &relay) && o.is_one_of_several);
	assert_false(find(&book, 0, 2, &o));
	address_book_deinit(&book);
}

static void an_announced_circuit_matters_only_if_this_node_is_private_too(void **state)
{
	const struct maddr first = circuit_through(1), second = circuit_through(2);
	struct address_book book = {0};
	struct relay_outage o;

	(void)state;
	assert_true(addrs_add(&book.addrs, &first, CORE_ADDR_SEEN, t0));
	assert_false(find(&book, 2, 9, &o));
	assert_true(addrs_add(&book.addrs, &second, CORE_ADDR_RECORD, t0));
	assert_false(find(&book, 0, 9, &o));
	assert_true(find(&book, 2, 9, &o));
	address_book_deinit(&book);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_node_waits_for_relays_until_it_has_all_reservations),
		cmocka_unit_test(a_peer_seen_through_a_relay_is_lost_with_all_its_relays),
		cmocka_unit_test(an_announced_circuit_matters_only_if_this_node_is_private_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
