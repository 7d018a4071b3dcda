/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/web/upload.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/messages/file.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/tempdir.h"

#define SIZE (2 * FILE_PIECE_BYTES + 5)

static struct tempdir dir;
static char path[512];
static uint8_t data[SIZE];

static int set_up(void **state)
{
	(void)state;
	tempdir_make(&dir);
	(void)snprintf(path, sizeof(path), "%s/file", dir.path);
	for (size_t i = 0; i < SIZE; i++)
		data[i] = (uint8_t)(i * 7 + i / 251);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	tempdir_remove(&dir);
	return 0;
}

static struct upload begin(const char *name)
{
	struct upload u = UPLOAD_NONE;

	upload_begin(&u, open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600), name, SIZE);
	return u;
}

static void pieces_arrive_in_any_order_and_their_hashes_follow_the_content(void **state)
{
	static uint8_t kept[SIZE + 3 * sizeof(struct file_hash)];
	struct upload u = begin(".new-a");
	struct file_hash hash;
	int fd;

	(void)state;
	assert_ok(upload_put(&u, BYTES_LIT(".new-a/2"), bytes_of(data + 2 * (size_t)FILE_PIECE_BYTES, 5)));
	assert_ok(upload_put(&u, BYTES_LIT(".new-a/0"), bytes_of(data, FILE_PIECE_BYTES)));
	assert_ok(upload_put(&u, BYTES_LIT(".new-a/1"), bytes_of(data + FILE_PIECE_BYTES, FILE_PIECE_BYTES)));
	upload_end(&u);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	assert_int_equal(read(fd, kept, sizeof(kept)), sizeof(kept));
	close(fd);
	assert_memory_equal(kept, data, SIZE);
	for (uint32_t i = 0; i < 3; i++) {
		file_hash_piece(bytes_of(data + i * (size_t)FILE_PIECE_BYTES, file_piece_len(SIZE, i)), &hash);
		assert_memory_equal(kept + SIZE + i * sizeof(hash), hash.at, sizeof(hash));
	}
}

static void invalid_pieces_are_refused(void **state)
{
	static const struct {
		const char *which;
		size_t len;
		int err;
	} bad[] = {
		{".new-b/0", FILE_PIECE_BYTES, P2P_ERR_NOT_FOUND},
		{".new-a", FILE_PIECE_BYTES, P2P_ERR_NOT_FOUND},
		{"", FILE_PIECE_BYTES, P2P_ERR_NOT_FOUND},
		{".new-a/", FILE_PIECE_BYTES, P2P_ERR_INVALID},
		{".new-a/3", FILE_PIECE_BYTES, P2P_ERR_INVALID},
		{".new-a/-1", FILE_PIECE_BYTES, P2P_ERR_INVALID},
		{".new-a/4294967296", FILE_PIECE_BYTES, P2P_ERR_INVALID},
		{".new-a/0", FILE_PIECE_BYTES - 1, P2P_ERR_INVALID},
		{".new-a/2", FILE_PIECE_BYTES, P2P_ERR_INVALID},
	};
	struct upload u = begin(".new-a"), none = UPLOAD_NONE;
	struct stat st;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(upload_put(&u, bytes_str(bad[i].which), bytes_of(data, bad[i].len)), bad[i].err);
	assert_int_equal(upload_put(&none, BYTES_LIT("/0"), bytes_of(data, 5)), P2P_ERR_NOT_FOUND);
	assert_ok(upload_put(&u, BYTES_LIT(".new-a/0"), bytes_of(data, FILE_PIECE_BYTES)));
	upload_give_up(&u);
	assert_int_equal(stat(path, &st), 0);
	assert_int_equal(st.st_size, 0);
	assert_int_equal(upload_put(&u, BYTES_LIT(".new-a/0"), bytes_of(data, FILE_PIECE_BYTES)), P2P_ERR_NOT_FOUND);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
			pieces_arrive_in_any_order_and_their_hashes_follow_the_content, set_up, tear_down),
		cmocka_unit_test_setup_teardown(invalid_pieces_are_refused, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
