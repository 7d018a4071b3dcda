/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/group.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/keys/pb.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct group_list sample(void)
{
	struct group_list g = {.creator = person_id(1), .name = "ops", .number = 3, .count = 3,
		.members = {person_id(1), person_id(2), person_id(3)}};

	memset(g.id.at, 0x42, sizeof(g.id.at));
	return g;
}

static struct buf encode_list(const struct group_list *g, uint8_t signer)
{
	struct key_pair key = person(signer);
	struct buf raw = BUF_INIT;

	group_encode(&raw, g, BYTES_NONE, &key);
	return raw;
}

static void a_list_survives_encoding(void **state)
{
	struct group_list g = sample(), back;
	struct buf raw = encode_list(&g, 1);

	(void)state;
	assert_ok(group_parse(buf_bytes(&raw), &back));
	assert_true(message_id_eq(&back.id, &g.id) && peer_id_eq(&back.creator, &g.creator));
	assert_string_equal(back.name, "ops");
	assert_int_equal(back.number, 3);
	assert_int_equal(back.count, 3);
	assert_true(group_has(&back, &g.members[2]));
	buf_deinit(&raw);
}

static void a_name_in_any_script_has_a_substitute_for_earlier_releases(void **state)
{
	struct group_list g = sample(), back;
	struct buf raw;

	(void)state;
	memcpy(g.name, "Семья", sizeof("Семья"));
	raw = encode_list(&g, 1);
	assert_ok(group_parse(buf_bytes(&raw), &back));
	assert_string_equal(back.name, "Семья");
	assert_non_null(memmem(raw.data, raw.len, "\x1a\x0egroup-42424242", 16)); /* field 3 */
	buf_deinit(&raw);
	memcpy(g.name, "a\033[2J", sizeof("a\033[2J"));
	raw = encode_list(&g, 1);
	assert_int_equal(group_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	buf_deinit(&raw);
}

static void an_introduction_has_the_name_and_address_but_not_the_notes(void **state)
{
	char id[PEER_ID_TEXT_SIZE], text[MADDR_TEXT_MAX + 1];
	struct group_list g = sample(), back;
	struct contact bob = {.peer = g.members[1], .name = BYTES_LIT("bob"), .notes = BYTES_LIT("private")}, found;
	struct buf introductions = BUF_INIT, raw = BUF_INIT;
	struct maddr addrs[CONTACT_LEARNED_MAX];
	struct key_pair key = person(1);

	(void)state;
	(void)snprintf(text, sizeof(text), "/ip4/10.0.0.7/tcp/4100/p2p/%s", peer_id_text(&bob.peer, id));
	bob.address = bytes_str(text);
	group_introduce(&introductions, &bob);
	group_encode(&raw, &g, buf_bytes(&introductions), &key);
	assert_ok(group_parse(buf_bytes(&raw), &back));
	assert_null(memmem(raw.data, raw.len, "private", 7));
	assert_false(group_find_introduction(buf_bytes(&raw), &g.members[2], &found));
	assert_true(group_find_introduction(buf_bytes(&raw), &bob.peer, &found));
	assert_bytes(found.name, bob.name);
	assert_int_equal(contact_learned(&found, addrs), 1);
	assert_string_equal(maddr_text(&addrs[0], text), "/ip4/10.0.0.7/tcp/4100");
	buf_deinit(&introductions);
	buf_deinit(&raw);
}

static void a_removed_member_does_not_become_a_participant(void **state)
{
	(void)state;
	assert_true(group_admits(GROUP_BY_CONTACT, false));
	assert_true(group_admits(GROUP_BY_MEMBER, true));
	assert_false(group_admits(GROUP_BY_MEMBER, false));
	assert_false(group_admits(GROUP_BY_SELF, true));
	assert_false(group_admits(GROUP_BY_OTHER, true));
}

static void only_the_creator_can_sign_a_list(void **state)
{
	struct group_list g = sample(), back;
	struct buf raw = encode_list(&g, 2);

	(void)state;
	assert_int_equal(group_parse(buf_bytes(&raw), &back), P2P_ERR_SIGNATURE);
	buf_deinit(&raw);
	raw = encode_list(&g, 1);
	assert_ok(pb_put_uint(&raw, 4, 9)); /* a field after the signature */
	assert_int_equal(group_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	buf_deinit(&raw);
	raw = encode_list(&g, 1);
	for (size_t i = 0; i < raw.len; i++) {
		raw.data[i] ^= 1;
		assert_int_not_equal(group_parse(buf_bytes(&raw), &back), 0);
		raw.data[i] ^= 1;
	}
	buf_deinit(&raw);
}

static void invalid_lists_are_rejected(void **state)
{
	struct group_list g = sample(), back;
	struct buf raw;

	(void)state;
	g.members[2] = g.members[1]; /* twice */
	raw = encode_list(&g, 1);
	assert_int_equal(group_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	buf_deinit(&raw);
	g = sample();
	g.members[0] = person_id(7); /* its creator is not in it */
	raw = encode_list(&g, 1);
	assert_int_equal(group_parse(buf_bytes(&raw), &back), P2P_ERR_INVALID);
	buf_deinit(&raw);
	g = sample();
	g.count = 0; /* the group is dissolved */
	raw = encode_list(&g, 1);
	assert_ok(group_parse(buf_bytes(&raw), &back));
	buf_deinit(&raw);
}

static void only_a_newer_list_of_the_same_creator_replaces_it(void **state)
{
	struct group_list held = sample(), next = sample();

	(void)state;
	assert_true(group_is_newer(NULL, &next));
	assert_false(group_is_newer(&held, &next));
	next.number++;
	assert_true(group_is_newer(&held, &next));
	next.creator = person_id(2);
	assert_false(group_is_newer(&held, &next));
}

static void members_that_left_free_their_slots(void **state)
{
	struct group_list g = sample();
	struct peer_id more[GROUP_MEMBERS_MAX];

	(void)state;
	assert_true(group_leave(&g, &g.members[1]));
	assert_false(group_leave(&g, &g.members[1]));
	assert_false(group_has(&g, &g.members[1]));
	for (size_t i = 0; i < GROUP_MEMBERS_MAX; i++)
		more[i] = person_id((uint8_t)(0x20 + i));
	assert_ok(group_change(&g, more, GROUP_MEMBERS_MAX - 2, true));
	assert_int_equal(g.count, GROUP_MEMBERS_MAX);
	assert_ok(group_change(&g, more, 1, true)); /* it is in there */
	assert_int_equal(group_change(&g, &more[GROUP_MEMBERS_MAX - 2], 1, true), P2P_ERR_FULL);
	assert_ok(group_change(&g, more, 2, false));
	assert_int_equal(g.count, GROUP_MEMBERS_MAX - 2);
	assert_false(group_has(&g, &more[0]));
	assert_true(group_has(&g, &more[2]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_list_survives_encoding),
		cmocka_unit_test(a_name_in_any_script_has_a_substitute_for_earlier_releases),
		cmocka_unit_test(an_introduction_has_the_name_and_address_but_not_the_notes),
		cmocka_unit_test(a_removed_member_does_not_become_a_participant),
		cmocka_unit_test(only_the_creator_can_sign_a_list),
		cmocka_unit_test(invalid_lists_are_rejected),
		cmocka_unit_test(only_a_newer_list_of_the_same_creator_replaces_it),
		cmocka_unit_test(members_that_left_free_their_slots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
