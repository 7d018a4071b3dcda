/* SPDX-License-Identifier: Apache-2.0 */
#include "config/tree_sync.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/file.h"
#include "tests/lib/p2ptest.h"

#define OTHER_ENTRIES 2 /* a directory and a link */

static char path[64];
static int dir, file_syncs, directory_syncs, file_system_syncs, sync_errno;

int fsync(int fd)
{
	struct stat st;

	assert_int_equal(fstat(fd, &st), 0);
	*(S_ISDIR(st.st_mode) ? &directory_syncs : &file_syncs) += 1;
	errno = sync_errno;
	return sync_errno ? -1 : 0;
}

int syncfs(int fd)
{
	(void)fd;
	file_system_syncs++;
	errno = sync_errno;
	return sync_errno ? -1 : 0;
}

static void add_file(int number)
{
	char name[32];

	(void)snprintf(name, sizeof(name), "sub/%d", number);
	assert_int_equal(close(openat(dir, name, O_WRONLY | O_CREAT | O_EXCL, 0600)), 0);
}

/* The tree has exactly TREE_SYNC_ENTRIES_MAX entries. */
static int set_up(void **state)
{
	(void)state;
	file_syncs = directory_syncs = file_system_syncs = sync_errno = 0;
	(void)snprintf(path, sizeof(path), "/tmp/p2pos-tree-XXXXXX");
	assert_non_null(mkdtemp(path));
	dir = open(path, O_RDONLY | O_DIRECTORY);
	assert_int_equal(mkdirat(dir, "sub", 0700), 0);
	assert_int_equal(symlinkat("sub", dir, "link"), 0);
	for (int i = OTHER_ENTRIES; i < TREE_SYNC_ENTRIES_MAX; i++)
		add_file(i);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	file_remove_tree(path);
	return close(dir);
}

static void a_small_tree_is_synced_entry_by_entry(void **state)
{
	(void)state;
	assert_int_equal(tree_sync(dir), 0);
	assert_int_equal(file_syncs, TREE_SYNC_ENTRIES_MAX - OTHER_ENTRIES);
	assert_int_equal(directory_syncs, 2);
	assert_int_equal(file_system_syncs, 0);
	sync_errno = EIO;
	assert_int_equal(tree_sync(dir), EIO);
}

static void a_large_tree_costs_one_sync(void **state)
{
	(void)state;
	add_file(0);
	assert_int_equal(tree_sync(dir), 0);
	assert_int_equal(file_syncs + directory_syncs, 0);
	assert_int_equal(file_system_syncs, 1);
	sync_errno = EIO;
	assert_int_equal(tree_sync(dir), EIO);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_small_tree_is_synced_entry_by_entry, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_large_tree_costs_one_sync, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
