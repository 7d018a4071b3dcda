/* SPDX-License-Identifier: Apache-2.0 */
/* Random descriptions survive an export and an import, and only their differences change the revision. */
#include "proto/description/file.h"

#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static const char *names[] = {"web1", "Web2", NULL, "db.example.org"};

static void random_edits_survive_a_round_trip(void **state)
{
	static const char *const words[] = {"role", "zone", "7", "a.b"};
	struct snapshot s = snapshot_of("2026-06-01T12:00:00Z", 4);
	const struct description_cluster cluster = {&s, names};
	char before[DESCRIPTION_REVISION_SIZE], after[DESCRIPTION_REVISION_SIZE];
	struct member_list members;
	uint64_t random = 1;

	(void)state;
	member_list_from_snapshot(&members, &s, NULL);
	for (unsigned step = 0; step < 500; step++, random = random * 6364136223846793005U + 1442695040888963407U) {
		const struct metadata claims = {.peer = s.members[random >> 40 & 3].peer};
		const struct metadata_tag tag = {
			bytes_str(words[random >> 42 & 3]), bytes_str(words[random >> 44 & 3])};
		json_t *edited = description_edit(s.granted), *file, *imported, *changes;
		struct description_fault fault;

		if (random >> 46 & 1)
			assert_true(description_set_tag(edited, &claims.peer, tag));
		else
			description_remove_tag(edited, &claims, (struct metadata_tag){.key = tag.key});
		file = description_export(&cluster, edited);
		imported = description_import(&cluster, file, &fault);
		description_finish(imported, &members);
		assert_true(description_is_valid(imported));
		assert_int_equal(
			description_has_tag(description_get_tags(imported, &claims.peer), tag), random >> 46 & 1);
		assert_false(description_is_stale(s.granted, file));
		changes = description_diff(s.granted, imported);
		assert_true(step == 0 || json_array_size(changes) <= 2);
		assert_int_equal(strcmp(description_get_revision(s.granted, before),
					 description_get_revision(imported, after)) != 0,
			json_array_size(changes) > 0);
		assert_int_equal(description_is_stale(imported, file), json_array_size(changes) > 0);
		json_decref(s.granted);
		s.granted = imported;
		json_decref(changes);
		json_decref(fault.path);
		json_decref(file);
		json_decref(edited);
	}
	member_list_deinit(&members);
	snapshot_deinit(&s);
}

static void a_path_is_found_past_values_and_nested_keys_of_the_same_text(void **state)
{
	const struct bytes text =
		BYTES_LIT("{\"a\": \"b\",\n\"x\": {\"b\": \"\\\"}\"},\n\"b\": {\n\"c\": [\n\"c\"]},\n\"d\": 1}");
	json_t *found = json_pack("[s, s, s]", "b", "c", "c"), *missing = json_pack("[s, s]", "b", "d");

	(void)state;
	assert_int_equal(description_find_line(text, found), 5);
	assert_int_equal(description_find_line(text, missing), 3);
	json_decref(found);
	json_decref(missing);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_edits_survive_a_round_trip),
		cmocka_unit_test(a_path_is_found_past_values_and_nested_keys_of_the_same_text),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
