/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/departure.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define MEMBERS 5

/* Member 0 is this node, a relay that leaves. The others stay and use it. */
struct site {
	struct departure_member members[MEMBERS];
	struct relay_circuit circuits[MEMBERS * MEMBERS];
	size_t circuit_count;
};

static struct peer_id id_of(size_t i)
{
	return person_id((uint8_t)(0x20 + i));
}

static struct site make_site(void)
{
	struct site s = {0};

	for (size_t i = 0; i < MEMBERS; i++)
		s.members[i] = (struct departure_member){
			.peer = id_of(i), .is_self = i == 0, .is_relay = i == 0, .stays = i > 0, .has_reservation = i > 0};
	return s;
}

static void add_circuit(struct site *s, size_t a, size_t b)
{
	s->circuits[s->circuit_count++] = (struct relay_circuit){{id_of(a), id_of(b)}};
}

static size_t count_cut_off(const struct site *s)
{
	struct site copy = *s; /* the call sorts the members */

	return departure_count_cut_off(copy.members, MEMBERS, copy.circuits, copy.circuit_count);
}

static void members_are_cut_off_only_when_no_other_path_remains(void **state)
{
	struct site s = make_site();

	(void)state;
	assert_int_equal(count_cut_off(&s), 0);
	add_circuit(&s, 1, 2);
	add_circuit(&s, 3, 1);
	assert_int_equal(count_cut_off(&s), 0);
	add_circuit(&s, 1, 4);
	assert_int_equal(count_cut_off(&s), 1);
	add_circuit(&s, 2, 3);
	add_circuit(&s, 4, 2);
	assert_int_equal(count_cut_off(&s), 2);
	add_circuit(&s, 3, 4);
	assert_int_equal(count_cut_off(&s), 3);
	s.members[4].is_relay = true;
	assert_int_equal(count_cut_off(&s), 0);
}

static void a_second_relay_that_leaves_may_carry_any_pair(void **state)
{
	struct site s = make_site();

	(void)state;
	s.members[4] = (struct departure_member){.peer = id_of(4), .is_relay = true};
	assert_int_equal(count_cut_off(&s), 2);
	s.members[3].has_reservation = false;
	assert_int_equal(count_cut_off(&s), 0);
}

static void a_member_behind_a_removed_relay_is_cut_off(void **state)
{
	struct site s = make_site();

	(void)state;
	for (size_t i = 0; i < MEMBERS; i++)
		s.members[i] = (struct departure_member){.peer = id_of(i), .is_self = i == 0, .stays = true};
	s.members[1].is_relay = true;
	s.members[2].via = s.members[3].via = id_of(1);
	assert_int_equal(count_cut_off(&s), 0);
	s.members[1].stays = false;
	assert_int_equal(count_cut_off(&s), 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(members_are_cut_off_only_when_no_other_path_remains),
		cmocka_unit_test(a_second_relay_that_leaves_may_carry_any_pair),
		cmocka_unit_test(a_member_behind_a_removed_relay_is_cut_off),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
