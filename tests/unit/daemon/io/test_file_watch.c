/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/file_watch.h"

#include <stdio.h>
#include <sys/stat.h>

#include "proto/base/err.h"
#include "tests/lib/tempdir.h"
#include "tests/lib/turns.h"

static struct loop *l;
static int changes;

static void on_change(void *arg)
{
	(void)arg;
	changes++;
}

static void creating_writing_and_replacing_a_file_is_reported(void **state)
{
	struct tempdir dir;
	const char *path, *other;
	struct file_watch *w;

	(void)state;
	tempdir_make(&dir);
	path = tempdir_path(&dir, "cert");
	other = tempdir_path(&dir, "elsewhere/cert");
	assert_ok(loop_new(&l));
	assert_ok(file_watch_open(l, path, on_change, NULL, &w));
	for (int i = 0; i < 2; i++) { /* made, then written */
		changes = 0;
		tempdir_write(path, "text", 0600);
		turn_until(l, changes > 0);
	}
	changes = 0;
	assert_int_equal(mkdir(tempdir_path(&dir, "elsewhere"), 0700), 0);
	turn_until(l, changes > 0);
	tempdir_write(other, "text", 0600);
	changes = 0;
	assert_int_equal(rename(other, path), 0);
	turn_until(l, changes > 0);
	file_watch_close(w);
	assert_err(file_watch_open(l, "/nonexistent/cert", on_change, NULL, &w), P2P_ERR_NOT_FOUND);
	loop_free(l);
	tempdir_remove(&dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(creating_writing_and_replacing_a_file_is_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
