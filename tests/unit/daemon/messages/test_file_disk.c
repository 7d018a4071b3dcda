/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/messages/file_disk.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/messages/archive.h"
#include "tests/lib/p2ptest.h"

#define SIZE (FILE_PIECE_BYTES + 100)

static char dir[64], path[128];
static uint8_t data[SIZE];
static struct file_hash list[2];

static int set_up(void **state)
{
	(void)state;
	(void)snprintf(dir, sizeof(dir), "/tmp/p2pos-files-XXXXXX");
	assert_non_null(mkdtemp(dir));
	(void)snprintf(path, sizeof(path), "%s/.part", dir);
	for (size_t i = 0; i < SIZE; i++)
		data[i] = (uint8_t)(i * 7 + i / 1000);
	for (uint32_t i = 0; i < 2; i++)
		file_hash_piece(bytes_of(data + i * FILE_PIECE_BYTES, file_piece_len(SIZE, i)), &list[i]);
	return 0;
}

static int tear_down(void **state)
{
	char line[128];

	(void)state;
	(void)snprintf(line, sizeof(line), "rm -r %s", dir);
	return system(line); /* NOLINT(cert-env33-c): our own directory */
}

static void a_spooled_file_is_identified_by_its_hashes(void **state)
{
	char kept[128];
	struct file_offer o = {0};
	static uint8_t got[FILE_PIECE_BYTES];
	struct file_hash root;
	uint64_t size;
	int fd;

	(void)state;
	(void)snprintf(kept, sizeof(kept), "%s/.new-XXXXXX", dir);
	assert_ok(file_disk_new(kept, SIZE, 0, &fd));
	assert_int_equal(write(fd, data, SIZE), SIZE);
	assert_int_equal(write(fd, list, sizeof(list)), sizeof(list));
	close(fd);
	assert_ok(file_disk_finish_spooled(kept, &o));
	file_hash_list(SIZE, list, 2, &root);
	assert_int_equal(o.size, SIZE);
	assert_true(file_hash_eq(&o.root, &root));
	assert_ok(file_disk_open_spooled(kept, &fd, &size));
	assert_int_equal(size, SIZE);
	for (int is_nonblocking = 0; is_nonblocking < 2; is_nonblocking++) {
		int err = file_disk_read(fd, size, 2, is_nonblocking, got);

		/* if the file system does not support it */
		assert_true(!err || (is_nonblocking && err == P2P_ERR_AGAIN));
		if (!err)
			assert_memory_equal(got, data + FILE_PIECE_BYTES, 100);
	}
	assert_int_equal(file_disk_len(size, FILE_LIST), sizeof(list));
	assert_ok(file_disk_read(fd, size, FILE_LIST, false, got));
	assert_memory_equal(got, list, sizeof(list));
	assert_int_equal(file_disk_read(fd, size, 3, false, got), P2P_ERR_NOT_FOUND);
	assert_int_equal(unlink(kept), 0);
	assert_int_equal(file_disk_read(fd, size, 1, false, got), P2P_ERR_NOT_FOUND);
	close(fd);
	assert_int_equal(file_disk_open_spooled("/nowhere/at/all", &fd, &size), P2P_ERR_NOT_FOUND);
}

static void only_correct_pieces_are_written_and_recovered(void **state)
{
	bool there[2] = {false};
	enum file_progress found;
	int fd;

	(void)state;
	assert_ok(file_disk_open(path, SIZE, 0, &fd, &found));
	assert_int_equal(found, FILE_NOT_STARTED);
	assert_ok(file_disk_put(fd, 1, bytes_of(data + FILE_PIECE_BYTES, 100), &list[1]));
	assert_int_equal(file_disk_put(fd, 0, bytes_of(data + 1, FILE_PIECE_BYTES), &list[0]), P2P_ERR_MISMATCH);
	close(fd);
	assert_ok(file_disk_open(path, SIZE, 0, &fd, &found));
	assert_int_equal(found, FILE_PARTIAL);
	assert_ok(file_disk_check(fd, SIZE, list, there));
	assert_true(!there[0] && there[1]);
	close(fd);
}

static void a_modified_piece_is_not_served(void **state)
{
	struct buf out = BUF_INIT;
	enum file_progress found;
	int fd;

	(void)state;
	assert_ok(file_disk_open(path, SIZE, 0, &fd, &found));
	assert_ok(file_disk_put(fd, 1, bytes_of(data + FILE_PIECE_BYTES, 100), &list[1]));
	assert_ok(file_disk_read_part(path, SIZE, 2, &list[1], &out));
	assert_bytes(buf_bytes(&out), bytes_of(data + FILE_PIECE_BYTES, 100));
	assert_int_equal(pwrite(fd, "x", 1, FILE_PIECE_BYTES), 1);
	assert_int_equal(file_disk_read_part(path, SIZE, 2, &list[1], &out), P2P_ERR_MISMATCH);
	assert_int_equal(out.len, 100);
	close(fd);
	assert_int_equal(truncate(path, 10), 0);
	assert_int_equal(file_disk_read_part(path, SIZE, 2, &list[1], &out), P2P_ERR_IO);
	assert_int_equal(file_disk_read_part("/nowhere", SIZE, 2, &list[1], &out), P2P_ERR_NOT_FOUND);
	assert_int_equal(out.len, 100);
	buf_deinit(&out);
}

static void no_file_is_overwritten_or_published_twice(void **state)
{
	const struct file_offer offer = {.name = "name"};
	char landed[256], expected[256];
	enum file_progress found;
	int fd;

	(void)state;
	(void)snprintf(expected, sizeof(expected), "%s/name", dir);
	close(open(expected, O_CREAT | O_WRONLY, 0600));
	assert_ok(file_disk_open(path, 0, 0, &fd, &found));
	assert_ok(file_disk_publish(fd, path, &offer, landed, sizeof(landed)));
	close(fd);
	(void)snprintf(expected, sizeof(expected), "%s/name.2", dir);
	assert_string_equal(landed, expected);
	assert_ok(file_disk_open(path, 0, 0, &fd, &found));
	assert_int_equal(found, FILE_PUBLISHED);
	assert_ok(file_disk_publish(fd, path, &offer, landed, sizeof(landed)));
	assert_string_equal(landed, expected);
	close(fd);
}

/* The second call stands for a restart between the rename and the receipt. */
static void a_directory_is_unpacked_once(void **state)
{
	const struct file_offer offer = {.name = "tree.tar", .size = ARCHIVE_END_BYTES,
		.attributes.kind = FILE_DIRECTORY};
	char landed[256], expected[256];
	enum file_progress found;
	int fd;

	(void)state;
	(void)snprintf(expected, sizeof(expected), "%s/tree", dir);
	assert_ok(file_disk_open(path, offer.size, 0, &fd, &found));
	for (int i = 0; i < 2; i++) {
		assert_ok(file_disk_unpack(fd, path, &offer, 0, landed, sizeof(landed)));
		assert_string_equal(landed, expected);
	}
	file_disk_remove_part(path);
	assert_int_equal(rmdir(expected), 0);
	close(fd);
}

static int unpack_entries(const struct archive_entry *entries, size_t count)
{
	struct file_offer offer = {.name = "tree.tar", .size = ARCHIVE_END_BYTES, .attributes.kind = FILE_DIRECTORY};
	int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600), err;
	uint8_t header[ARCHIVE_HEADER_MAX];
	char landed[256];

	for (size_t i = 0; i < count; i++) {
		size_t len = archive_print_header(&entries[i], header);

		assert_int_equal(write(fd, header, len), len);
		offer.size += len;
	}
	assert_int_equal(ftruncate(fd, (off_t)offer.size), 0);
	err = file_disk_unpack(fd, path, &offer, 0, landed, sizeof(landed));
	file_disk_remove_part(path);
	close(fd);
	return err;
}

static void nothing_is_created_below_a_link(void **state)
{
	static const struct archive_entry below[] = {{.path = "a/up/link", .target = "../.."}, {.path = "a/up/file"},
		{.path = "a/up/dir", .kind = FILE_DIRECTORY}, {.path = "a/up"}};
	struct archive_entry entries[3] = {{.path = "a", .kind = FILE_DIRECTORY}, {.path = "a/up", .target = ".."}};
	char link[256], target[8] = "";

	(void)state;
	for (size_t i = 0; i < sizeof(below) / sizeof(below[0]); i++) {
		entries[2] = below[i];
		assert_int_equal(unpack_entries(entries, 3), P2P_ERR_INVALID);
	}
	assert_ok(unpack_entries(entries, 2));
	(void)snprintf(link, sizeof(link), "%s/tree/a/up", dir);
	assert_int_equal(readlink(link, target, sizeof(target) - 1), 2);
	assert_string_equal(target, "..");
}

static void the_reserve_is_a_tenth_of_the_disk_up_to_its_cap(void **state)
{
	const uint64_t gib = UINT64_C(1) << 30;

	(void)state;
	assert_true(file_fits_disk(14 * gib, 15 * gib, 200 * gib, gib));
	assert_false(file_fits_disk(14 * gib + 1, 15 * gib, 200 * gib, gib));
	assert_false(file_fits_disk(6, 15 * gib, 200 * gib, 16 * gib));
	assert_true(file_fits_disk(50, 150, 1000, gib));
	assert_false(file_fits_disk(51, 150, 1000, gib));
	assert_true(file_fits_disk(150, 150, 1000, 0));
	assert_false(file_fits_disk(UINT64_MAX, 150, 1000, gib));
}

static void a_disk_is_never_filled(void **state)
{
	char kept[128];
	enum file_progress found;
	int fd;

	(void)state;
	assert_int_equal(file_disk_open(path, UINT64_C(1) << 60, 0, &fd, &found), P2P_ERR_FULL);
	assert_int_equal(fd, -1);
	assert_int_not_equal(access(path, F_OK), 0);
	(void)snprintf(kept, sizeof(kept), "%s/.new-XXXXXX", dir);
	assert_int_equal(file_disk_new(kept, UINT64_C(1) << 60, 0, &fd), P2P_ERR_FULL);
	assert_int_not_equal(access(kept, F_OK), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_spooled_file_is_identified_by_its_hashes, set_up, tear_down),
		cmocka_unit_test_setup_teardown(only_correct_pieces_are_written_and_recovered, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_modified_piece_is_not_served, set_up, tear_down),
		cmocka_unit_test_setup_teardown(no_file_is_overwritten_or_published_twice, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_directory_is_unpacked_once, set_up, tear_down),
		cmocka_unit_test_setup_teardown(nothing_is_created_below_a_link, set_up, tear_down),
		cmocka_unit_test(the_reserve_is_a_tenth_of_the_disk_up_to_its_cap),
		cmocka_unit_test_setup_teardown(a_disk_is_never_filled, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
