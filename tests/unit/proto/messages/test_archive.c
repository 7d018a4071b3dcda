/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/archive.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

static int parse_printed(const struct archive_entry *e, struct archive_entry *ret)
{
	uint8_t header[ARCHIVE_HEADER_MAX];
	size_t len = archive_print_header(e, header), parsed = len;
	int err = archive_parse_header(bytes_of(header, len), ret, &parsed);

	assert_int_equal(parsed, len);
	assert_int_equal(archive_parse_header(bytes_of(header, len - 1), ret, &parsed), P2P_ERR_INVALID);
	return err;
}

static void paths_of_every_length_survive(void **state)
{
	struct archive_entry e = {.kind = FILE_EXECUTABLE, .size = FILE_BYTES_MAX - 1, .mtime = ARCHIVE_MTIME_MAX};
	struct archive_entry back;

	(void)state;
	for (size_t len = 0; len < ARCHIVE_PATH_MAX; len++) {
		if (len % 200 == 199)
			e.path[len++] = '/';
		e.path[len] = 'a';
		assert_ok(parse_printed(&e, &back));
		assert_string_equal(back.path, e.path);
		assert_true(back.kind == e.kind && back.size == e.size && back.mtime == e.mtime);
	}
}

static void escaping_paths_are_refused(void **state)
{
	static const char *const bad[] = {"", "/a", "..", "../a", "a/../../b", "a/..", "a//b", "a/", ".", "./a", "a\nb",
		"a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a/a"};
	struct archive_entry e = {0}, back;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		(void)snprintf(e.path, sizeof(e.path), "%s", bad[i]);
		assert_int_equal(parse_printed(&e, &back), P2P_ERR_INVALID);
	}
	assert_true(archive_path_is_safe(BYTES_LIT(".a/..b/c..")));
	assert_true(archive_path_is_safe(BYTES_LIT("caf\xe9")));
}

static void links_of_every_length_survive(void **state)
{
	struct archive_entry e = {0}, back;

	(void)state;
	for (size_t len = 0; len < ARCHIVE_PATH_MAX; len++) {
		e.path[len] = len % 200 == 199 ? '/' : 'a';
		e.target[len] = 'b';
		if (e.path[len] == '/')
			continue;
		assert_ok(parse_printed(&e, &back));
		assert_string_equal(back.path, e.path);
		assert_string_equal(back.target, e.target);
	}
}

static void only_links_that_stay_inside_are_accepted(void **state)
{
	static const char *const good[] = {"x", ".", "..", "../..", "./../../x/y", "x//y/", "..x", "caf\xe9"};
	static const char *const bad[] = {
		"/", "/a/b", "../../..", "../../../a", "./.././../..", "x/..", "../x/../y", "x\ny"};
	struct archive_entry e = {.path = "a/b/link"}, back;

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		(void)snprintf(e.target, sizeof(e.target), "%s", good[i]);
		assert_ok(parse_printed(&e, &back));
	}
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		(void)snprintf(e.target, sizeof(e.target), "%s", bad[i]);
		assert_int_equal(parse_printed(&e, &back), P2P_ERR_INVALID);
	}
	assert_false(archive_link_is_safe(BYTES_LIT("link"), BYTES_LIT("..")));
}

static void hard_links_and_setuid_bits_are_refused(void **state)
{
	static const struct {
		size_t at;
		uint8_t add;
	} changes[] = {{156, 1 /* hard link */}, {156, 2 /* link without a target */}, {156, 3 /* device */},
		{103, 4 /* setuid */}};
	struct archive_entry e = {.path = "z"};
	uint8_t header[ARCHIVE_HEADER_MAX];
	size_t len;

	(void)state;
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		len = archive_print_header(&e, header);
		header[changes[i].at] += changes[i].add;
		header[0] -= changes[i].add; /* keeps the checksum valid */
		assert_int_equal(archive_parse_header(bytes_of(header, len), &e, &len), P2P_ERR_INVALID);
	}
	memset(header, 0, sizeof(header));
	assert_int_equal(archive_parse_header(bytes_of(header, ARCHIVE_END_BYTES), &e, &len), P2P_ERR_NOT_FOUND);
	assert_int_equal(archive_parse_header(bytes_of(header, sizeof(header)), &e, &len), P2P_ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(paths_of_every_length_survive),
		cmocka_unit_test(escaping_paths_are_refused),
		cmocka_unit_test(links_of_every_length_survive),
		cmocka_unit_test(only_links_that_stay_inside_are_accepted),
		cmocka_unit_test(hard_links_and_setuid_bits_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
