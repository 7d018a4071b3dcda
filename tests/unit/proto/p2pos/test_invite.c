/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/invite.h"

#include <string.h>

#include "proto/p2pos/json.h"
#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static struct invite golden(void)
{
	struct json_limits limits = INVITES_LIMITS;
	struct invite i;
	json_t *o;

	assert_ok(message_load(BYTES_LIT(GOLDEN_INVITE), &limits, &o));
	assert_ok(invite_from_json(o, &i));
	json_decref(o);
	return i;
}

static void the_golden_invitation_round_trips_and_verifies(void **state)
{
	struct peer_id by = person_id(GOLDEN_N1_SEED), newcomer = person_id(GOLDEN_N2_SEED);
	struct invite i = golden();
	struct buf out = BUF_INIT;
	char id[INVITE_ID_SIZE];

	(void)state;
	assert_string_equal(i.cluster_id, "prod");
	assert_string_equal(i.tags, "role=db,zone=fra1");
	assert_string_equal(invite_id(&i.key, id), GOLDEN_INVITE_ID);
	assert_int_equal(i.uses, 1);
	assert_int_equal(wall_cmp(i.until, at("2026-06-01T13:00:00Z")), 0);
	assert_true(peer_id_eq(&i.by, &by));
	assert_int_equal(i.request_count, 1);
	assert_true(peer_id_eq(&i.requests[0].peer, &newcomer));
	assert_ok(invite_verify(&i));
	assert_ok(invite_request_verify(&i, &i.requests[0]));
	assert_ok(invite_print(&out, &i));
	assert_bytes(buf_bytes(&out), BYTES_LIT(GOLDEN_INVITE));
	buf_deinit(&out);
	invite_deinit(&i);
}

static void signing_reproduces_the_golden_invitation(void **state)
{
	struct key_pair maker = person(GOLDEN_N1_SEED), secret = person(GOLDEN_INVITE_SEED);
	struct peer_id newcomer = person_id(GOLDEN_N2_SEED);
	struct invite i = {.cluster_id = "prod",
		.from = at("2026-06-01T12:00:00Z"),
		.until = at("2026-06-01T13:00:00Z"),
		.uses = 1,
		.tags = "role=db,zone=fra1"};
	struct buf out = BUF_INIT;

	(void)state;
	key_public_of(&secret, &i.key);
	assert_ok(invite_sign(&i, &maker));
	assert_ok(invite_request_sign(&i, &newcomer, at("2026-06-01T12:10:00Z"), &secret));
	assert_ok(invite_print(&out, &i));
	assert_bytes(buf_bytes(&out), BYTES_LIT(GOLDEN_INVITE));
	buf_deinit(&out);
	invite_deinit(&i);
}

static void every_term_is_covered_by_the_signature(void **state)
{
	static const struct invite zero;
	struct invite i = golden();

	(void)state;
	for (int what = 0; what < 7; what++) {
		struct invite x = i;

		switch (what) {
		case 0: (void)strcpy(x.cluster_id, "test"); break;
		case 1: x.key.at[0] ^= 1; break;
		case 2: x.from.sec--; break;
		case 3: x.until.sec++; break;
		case 4: x.uses = 2; break;
		case 5: (void)strcpy(x.tags, "role=web"); break;
		default: x.by = person_id(GOLDEN_N3_SEED);
		}
		assert_err(invite_verify(&x), P2P_ERR_SIGNATURE);
	}
	assert_err(invite_verify(&zero), P2P_ERR_INVALID);
	invite_deinit(&i);
}

/* A join request cannot be reused by another node or with another invitation. */
static void a_join_request_is_bound_to_its_peer_and_invitation(void **state)
{
	struct invite i = golden();
	struct invite_request k = i.requests[0];

	(void)state;
	k.peer = person_id(GOLDEN_N3_SEED);
	assert_err(invite_request_verify(&i, &k), P2P_ERR_SIGNATURE);
	k = i.requests[0];
	k.at.sec++;
	assert_err(invite_request_verify(&i, &k), P2P_ERR_SIGNATURE);
	i.key = person_public(0x32);
	assert_err(invite_request_verify(&i, &i.requests[0]), P2P_ERR_SIGNATURE);
	invite_deinit(&i);
}

static void validity_and_uses_are_limited(void **state)
{
	struct key_pair maker = person(GOLDEN_N1_SEED);
	struct invite good = golden(), i;

	(void)state;
	i = good;
	i.until.sec = i.from.sec + INVITE_SEC_MAX;
	i.uses = INVITE_USES_MAX;
	assert_ok(invite_sign(&i, &maker));
	i.until.sec++;
	assert_err(invite_sign(&i, &maker), P2P_ERR_INVALID);
	i.until = i.from;
	assert_err(invite_sign(&i, &maker), P2P_ERR_INVALID);
	i = good;
	i.uses = 0;
	assert_err(invite_sign(&i, &maker), P2P_ERR_INVALID);
	i.uses = INVITE_USES_MAX + 1;
	assert_err(invite_sign(&i, &maker), P2P_ERR_INVALID);
	invite_deinit(&good);
}

static void tags_are_names_with_values(void **state)
{
	static const char *const fine[] = {"", "a=b", "role=db,zone=fra1", "url=http://x:1/@+", "a.b_c-D=1"};
	static const char *const bad[] = {"a", "a=", "=b", "a=b,", ",a=b", "a=b,c", "a=b=c", "a:b=c", "a=b c", "a=\"",
		"a=b|c=d", "a=\xc3\xa4"};
	char longest[INVITE_TAGS_SIZE + 1] = "a=";

	(void)state;
	for (size_t i = 0; i < sizeof(fine) / sizeof(fine[0]); i++)
		assert_that(invite_tags_are_valid(bytes_str(fine[i])), fine[i]);
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(!invite_tags_are_valid(bytes_str(bad[i])), bad[i]);
	memset(longest + 2, 'b', INVITE_TAGS_SIZE - 3);
	assert_true(invite_tags_are_valid(bytes_str(longest)));
	longest[INVITE_TAGS_SIZE - 1] = 'b';
	assert_false(invite_tags_are_valid(bytes_str(longest)));
}

static void a_message_can_hold_several_invitations(void **state)
{
	struct invite i = golden();
	const struct invite *const two[] = {&i, &i};
	struct invite_list l;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(invite_list_print(&out, two, 2));
	assert_ok(invite_list_parse(buf_bytes(&out), &l));
	assert_int_equal(l.count, 2);
	assert_ok(invite_request_verify(&l.at[1], &l.at[1].requests[0]));
	invite_list_deinit(&l);
	for (size_t len = 0; len < out.len - 2; len++)
		assert_err(invite_list_parse(bytes_of(out.data, len), &l), P2P_ERR_TRUNCATED);
	assert_err(invite_list_parse(BYTES_LIT("{}"), &l), P2P_ERR_INVALID);
	assert_err(invite_list_parse(BYTES_LIT("{\"invites\":[{}]}"), &l), P2P_ERR_INVALID);
	assert_ok(invite_list_parse(BYTES_LIT("{\"invites\":[]}"), &l));
	assert_int_equal(l.count, 0);
	invite_list_deinit(&l);
	buf_deinit(&out);
	invite_deinit(&i);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_golden_invitation_round_trips_and_verifies),
		cmocka_unit_test(signing_reproduces_the_golden_invitation),
		cmocka_unit_test(every_term_is_covered_by_the_signature),
		cmocka_unit_test(a_join_request_is_bound_to_its_peer_and_invitation),
		cmocka_unit_test(validity_and_uses_are_limited),
		cmocka_unit_test(tags_are_names_with_values),
		cmocka_unit_test(a_message_can_hold_several_invitations),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
