/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/author_list.h"

#include <stdio.h>

#include "proto/p2pos/metadata.h"
#include "proto/trust/system_keys.h"
#include "tests/lib/p2ptest.h"

#define ROOT  0
#define PLAIN 2 /* the other user without a reason */

static const char *const authors[] = {"by root", "by alice: new disk", "by al", "by bob: by alice"};

static unsigned read_users(const struct author_list *u)
{
	unsigned users = 0;
	char text[AUTHOR_TEXT_SIZE];
	struct author a;

	for (struct bytes rest = bytes_str(u->text); author_list_next(&rest, &a, NULL);)
		for (unsigned i = 0; i < 4; i++)
			users += (unsigned)(strcmp(author_write(a, text), authors[i]) == 0) << i;
	return users;
}

static void a_drain_lasts_while_another_user_relies_on_it(void **state)
{
	struct author_list u;
	struct rng_seeded rng;
	unsigned users = 0;
	bool has_root_joined = false;

	(void)state;
	rng_seed(&rng, 1);
	for (int step = 0; step < 20000; step++) {
		const unsigned who = (unsigned)rng_below(&rng.rng, 4), others = users & ~(1U << who);

		if (!users) {
			u.text[0] = '\0';
			assert_true(author_list_join(&u, authors[who], NULL));
			users = 1U << who;
			has_root_joined = who == ROOT;
		} else if (rng_below(&rng.rng, 3) == 0) {
			assert_true(author_list_join(&u, authors[who], NULL));
			users |= 1U << who;
			has_root_joined |= who == ROOT;
		} else if (!others || (who == ROOT && !has_root_joined && others == 1U << PLAIN)) {
			assert_int_equal(author_list_leave(&u, authors[who], who == ROOT), AUTHOR_LEAVE_ENDS);
			users = 0;
			continue;
		} else {
			assert_int_equal(author_list_leave(&u, authors[who], who == ROOT),
				others == users ? AUTHOR_LEAVE_FOREIGN : AUTHOR_LEAVE_SHARED);
			users = others;
		}
		assert_int_equal(read_users(&u), users);
	}
}

static void fill(struct author_list *u)
{
	char author[AUTHOR_TEXT_SIZE];

	(void)snprintf(author, sizeof(author), "by a: %0200d", 0);
	u->text[0] = '\0';
	assert_true(author_list_join(u, author, NULL));
	(void)snprintf(author, sizeof(author), "by b: %0181d", 0);
	assert_true(author_list_join(u, author, NULL));
	assert_true(author_list_join(u, "by c: no room", NULL));
}

static void a_full_list_omits_a_reason_and_then_refuses_a_user(void **state)
{
	struct author_list u;

	(void)state;
	fill(&u);
	assert_int_equal(strlen(u.text), AUTHOR_LIST_SIZE - 1);
	assert_string_equal(strrchr(u.text, '\n'), "\nby c");
	assert_false(author_list_join(&u, "by d", NULL));
	assert_false(author_list_join(&u, "by a", NULL));
	assert_true(author_list_join(&u, "by c: no room", NULL));
}

static void each_reason_of_a_user_is_a_request(void **state)
{
	struct author_list u = {"by root: new disk"};

	(void)state;
	for (int night = 0; night < 3; night++) {
		assert_true(author_list_join(&u, "by root", NULL));
		assert_true(author_list_join(&u, "by root", NULL));
		assert_true(author_list_join(&u, "by root: kernel", NULL));
		assert_int_equal(author_list_leave(&u, "by root", true), AUTHOR_LEAVE_SHARED);
		assert_int_equal(author_list_leave(&u, "by root: kernel", true), AUTHOR_LEAVE_SHARED);
		assert_int_equal(author_list_leave(&u, "by root", true), AUTHOR_LEAVE_FOREIGN);
		assert_int_equal(author_list_leave(&u, "by root: kernel", true), AUTHOR_LEAVE_FOREIGN);
	}
	assert_int_equal(author_list_leave(&u, "by root: new disk", true), AUTHOR_LEAVE_ENDS);
	u = (struct author_list){"by al: new disk"};
	assert_int_equal(author_list_leave(&u, "by al: kernel", false), AUTHOR_LEAVE_FOREIGN);
	assert_int_equal(author_list_leave(&u, "by al", false), AUTHOR_LEAVE_FOREIGN);
	assert_int_equal(author_list_leave(&u, "by root", true), AUTHOR_LEAVE_FOREIGN);
	assert_int_equal(author_list_leave(&u, "by root: new disk", true), AUTHOR_LEAVE_ENDS);
	u = (struct author_list){"by al"};
	assert_int_equal(author_list_leave(&u, "by al: done", false), AUTHOR_LEAVE_ENDS);
	u = (struct author_list){"by al: new disk\nby al: kernel"};
	assert_int_equal(author_list_leave(&u, "by al", false), AUTHOR_LEAVE_FOREIGN);
}

static void a_full_list_fits_into_the_largest_metadata(void **state)
{
	static const struct system_keys keys = {.count = SYSTEM_KEYS_MAX};
	uint8_t filler[METADATA_VALUE_MAX];
	struct metadata m = {.seq = UINT64_MAX,
		.drained_sec = METADATA_SEC_MAX,
		.leaves = true,
		.cannot_vote = true,
		.slow_sync_ms = INT32_MAX,
		.system_keys = system_keys_encode(&keys),
		.protocol = 127,
		.start_obstacle = 127,
		.tag_count = METADATA_TAGS_MAX};
	struct buf sealed = BUF_INIT;
	struct author_list u;
	struct rng_seeded rng;
	struct key_pair key;

	(void)state;
	rng_seed(&rng, 1);
	key_generate(&rng.rng, &key);
	key_pair_peer_id(&key, &m.peer);
	memset(filler, 'x', sizeof(filler));
	m.name = m.version = bytes_of(filler, NODE_NAME_SIZE - 1);
	for (size_t i = 0; i < METADATA_TAGS_MAX; i++) /* values from 128 bytes take a longer header */
		m.tags[i] = (struct metadata_tag){bytes_of(filler, 1), bytes_of(filler, i < 7 ? 144 : 0)};
	fill(&u);
	m.drained_by = bytes_str(u.text);
	assert_int_equal(metadata_seal(&sealed, &key, &m), 0);
	buf_deinit(&sealed);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_drain_lasts_while_another_user_relies_on_it),
		cmocka_unit_test(each_reason_of_a_user_is_a_request),
		cmocka_unit_test(a_full_list_omits_a_reason_and_then_refuses_a_user),
		cmocka_unit_test(a_full_list_fits_into_the_largest_metadata),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
