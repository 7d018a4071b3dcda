/* SPDX-License-Identifier: Apache-2.0 */
/* The store on file systems that cannot preallocate, or cannot map files. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "daemon/store/parts.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/store_bench.h"

static struct store_bench b;

/* As on ZFS, it succeeds and leaves a hole. */
int posix_fallocate(int fd, off_t offset, off_t len)
{
	return ftruncate(fd, offset + len) == 0 ? 0 : errno;
}

static int set_up(void **state)
{
	(void)state;
	bench_make(&b);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	bench_remove(&b);
	return 0;
}

/* Zeros would be compressed, and equal blocks deduplicated. */
static void assert_reserve_is_incompressible(void)
{
	static uint64_t words[STORE_RESERVE_BYTES / sizeof(uint64_t)];
	const int fd = open(tempdir_path(&b.dir, STORE_RESERVE_NAME), O_RDONLY | O_CLOEXEC);

	assert_int_equal(read(fd, words, sizeof(words)), sizeof(words));
	close(fd);
	for (size_t i = 1; i < sizeof(words) / sizeof(words[0]); i++)
		assert_true(words[i] != 0 && words[i] != words[0]);
}

static void the_reserve_occupies_its_space(void **state)
{
	(void)state;
	assert_ok(bench_open(&b));
	bench_close(&b);
	assert_reserve_is_incompressible();

	/* An earlier release has left a hole of the right size. */
	assert_int_equal(truncate(tempdir_path(&b.dir, STORE_RESERVE_NAME), 0), 0);
	assert_int_equal(truncate(tempdir_path(&b.dir, STORE_RESERVE_NAME), STORE_RESERVE_BYTES), 0);
	assert_ok(bench_open(&b));
	assert_reserve_is_incompressible();
}

static void *refuse_mapping(void *at, size_t len, int protection, int flags, int fd, off_t offset)
{
	(void)at, (void)len, (void)protection, (void)flags, (void)fd, (void)offset;
	errno = ENODEV;
	return MAP_FAILED;
}

static void a_file_system_without_shared_mappings_is_named(void **state)
{
	sqlite3_vfs *vfs = sqlite3_vfs_find(NULL);
	int err;

	(void)state;
	assert_int_equal(vfs->xSetSystemCall(vfs, "mmap", (sqlite3_syscall_ptr)refuse_mapping), SQLITE_OK);
	err = bench_open(&b);
	assert_int_equal(vfs->xSetSystemCall(vfs, "mmap", NULL), SQLITE_OK);
	assert_err(err, P2P_ERR_STORAGE);
	assert_non_null(strstr(b.why, "local disk"));
	assert_ok(bench_open(&b));
	assert_false(b.start.was_damaged);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_reserve_occupies_its_space),
		TEST(a_file_system_without_shared_mappings_is_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
