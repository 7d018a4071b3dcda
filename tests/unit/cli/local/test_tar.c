/* SPDX-License-Identifier: Apache-2.0 */
/* Archives are read by everybody else's tar in tests/e2e; here: sizes, limits, the end. */
#include "cli/local/tar.h"

#include <sys/mman.h>
#include <unistd.h>

#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

static void a_file_takes_a_head_and_whole_blocks(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(tar_put(&out, "a", BYTES_NONE, 0));
	assert_int_equal(out.len, 512);
	assert_ok(tar_put(&out, "b", bytes_str("x"), 0));
	assert_int_equal(out.len, 512 + 1024);
	assert_ok(tar_end(&out));
	assert_int_equal(out.len, 512 + 1024 + 1024);
	assert_memory_equal(out.data + 257, "ustar\00000", 8);
	buf_deinit(&out);
}

static void what_does_not_fit_leaves_the_archive_as_it_was(void **state)
{
	struct buf out = BUF_WITH_MAX(1024);
	char name[TAR_NAME_MAX + 2];
	uint8_t large[600] = {0};

	(void)state;
	assert_ok(tar_put(&out, "a", BYTES_NONE, 0));
	assert_true(tar_put(&out, "b", bytes_of(large, sizeof(large)), 0) < 0);
	assert_int_equal(out.len, 512);
	memset(name, 'n', sizeof(name) - 1);
	name[sizeof(name) - 1] = '\0';
	assert_int_equal(tar_put(&out, name, BYTES_NONE, 0), P2P_ERR_TOO_LARGE);
	buf_deinit(&out);
}

static void an_archive_is_compressed_and_its_expansion_is_limited(void **state)
{
	static uint8_t in[70000];
	struct buf packed = BUF_INIT, out = BUF_WITH_MAX(sizeof(in) - 1);

	(void)state;
	assert_ok(tar_gzip(bytes_of(in, sizeof(in)), &packed));
	assert_in_range(packed.len, 18, sizeof(in) / 100);
	assert_err(tar_unzip(buf_bytes(&packed), &out), P2P_ERR_TOO_LARGE);
	buf_deinit(&packed);
	buf_deinit(&out);
}

/* Releases up to 96d1df0 wrote stored blocks. */
static void a_bundle_of_an_earlier_release_is_read(void **state)
{
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(tar_unzip(BYTES_LIT("\x1f\x8b\x08\0\0\0\0\0\0\xff\1\3\0\xfc\xffxyz\x67\xba\x8e\xeb\3\0\0\0"), &out));
	assert_bytes(buf_bytes(&out), BYTES_LIT("xyz"));
	buf_deinit(&out);
}

static void open_bytes(struct tar_reader *r, struct bytes archive, size_t max)
{
	const int fd = memfd_create("archive", 0);

	assert_int_equal(pwrite(fd, archive.at, archive.len, 0), archive.len);
	tar_open(r, fd, max);
}

/* Reads all files, and returns the result of tar_close(). */
static int read_files(struct bytes archive, size_t max, struct buf *content)
{
	char name[TAR_NAME_MAX + 1];
	struct tar_reader r;
	size_t size;

	buf_reset(content);
	open_bytes(&r, archive, max);
	while (tar_next(&r, name, &size))
		while (tar_read(&r, 1000, content))
			continue;
	return tar_close(&r, true);
}

static void what_was_packed_is_found_again(void **state)
{
	static uint8_t large[70000];
	struct buf tar = BUF_INIT, packed = BUF_INIT, out = BUF_INIT;
	char name[TAR_NAME_MAX + 1];
	struct tar_reader r;
	size_t size;

	(void)state;
	large[69999] = 7;
	assert_ok(tar_put(&tar, "dir/a", bytes_of(large, sizeof(large)), 0));
	assert_ok(tar_put(&tar, "b", bytes_str("x"), 0));
	assert_ok(tar_end(&tar));
	assert_ok(tar_gzip(buf_bytes(&tar), &packed));
	assert_ok(tar_unzip(buf_bytes(&packed), &out));
	assert_bytes(buf_bytes(&out), buf_bytes(&tar));
	buf_reset(&out);
	open_bytes(&r, buf_bytes(&packed), tar.len);
	assert_true(tar_next(&r, name, &size));
	assert_string_equal(name, "dir/a");
	assert_int_equal(size, sizeof(large));
	assert_true(tar_next(&r, name, &size));
	assert_true(tar_read(&r, 1000, &out));
	assert_bytes(buf_bytes(&out), bytes_str("x"));
	assert_false(tar_next(&r, name, &size));
	assert_ok(tar_close(&r, true));
	assert_ok(read_files(buf_bytes(&tar), tar.len, &out));
	assert_bytes(bytes_head(buf_bytes(&out), sizeof(large)), bytes_of(large, sizeof(large)));
	/* The limit counts every byte, and a file that exceeds it is refused by its header. */
	assert_err(read_files(buf_bytes(&packed), tar.len - 1, &out), P2P_ERR_TOO_LARGE);
	assert_err(read_files(buf_bytes(&packed), sizeof(large), &out), P2P_ERR_TOO_LARGE);
	assert_int_equal(out.len, 0);
	/* Cut anywhere it is read as far as it goes, and no further. */
	for (size_t cut = 0; cut < tar.len; cut += 997) {
		assert_ok(read_files(bytes_head(buf_bytes(&tar), cut), tar.len, &out));
		assert_true(out.len <= cut);
	}
	for (size_t cut = 2; cut < packed.len; cut++) {
		assert_err(read_files(bytes_head(buf_bytes(&packed), cut), tar.len, &out), P2P_ERR_INVALID);
		buf_reset(&out);
		assert_err(tar_unzip(bytes_head(buf_bytes(&packed), cut), &out), P2P_ERR_INVALID);
	}
	/* A plain archive is accepted. A wrong checksum is not. */
	buf_reset(&out);
	assert_ok(tar_unzip(buf_bytes(&tar), &out));
	assert_int_equal(out.len, tar.len);
	packed.data[packed.len - 8] ^= 1;
	assert_int_equal(tar_unzip(buf_bytes(&packed), &out), P2P_ERR_INVALID);
	assert_err(read_files(buf_bytes(&packed), tar.len, &out), P2P_ERR_INVALID);
	buf_deinit(&tar);
	buf_deinit(&packed);
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_was_packed_is_found_again),
		cmocka_unit_test(a_file_takes_a_head_and_whole_blocks),
		cmocka_unit_test(what_does_not_fit_leaves_the_archive_as_it_was),
		cmocka_unit_test(an_archive_is_compressed_and_its_expansion_is_limited),
		cmocka_unit_test(a_bundle_of_an_earlier_release_is_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
