/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/io/file_save.h"

#include <sys/stat.h>

#include "config/file.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/tempdir.h"
#include "tests/lib/turns.h"

static int result;
static unsigned callbacks;

static void on_done(void *arg, int err)
{
	(void)arg;
	result = err;
	callbacks++;
}

static void assert_holds(const char *path, const char *text)
{
	struct buf now = BUF_INIT;
	struct file_info info;

	assert_ok(file_read(path, &now, &info));
	assert_bytes(buf_bytes(&now), bytes_str(text));
	assert_int_equal(info.mode, 0600);
	buf_deinit(&now);
}

static void files_are_replaced_in_order_and_the_callback_runs_later(void **state)
{
	struct tempdir dir;
	struct loop *l;

	(void)state;
	tempdir_make(&dir);
	assert_ok(loop_new(&l));
	callbacks = 0;
	file_save(l, tempdir_path(&dir, "key"), BYTES_LIT("one"), 0600, on_done, NULL);
	assert_int_equal(callbacks, 0);
	turn_until(l, callbacks == 1);
	assert_ok(result);
	assert_holds(tempdir_path(&dir, "key"), "one");

	file_save(l, tempdir_path(&dir, "nowhere/key"), BYTES_LIT("one"), 0600, on_done, NULL);
	turn_until(l, callbacks == 2);
	assert_int_not_equal(result, 0);

	/* Pending files are written by loop_free() at the latest, even without a callback. */
	for (const char *text = "abcdefghijklmnopqrstuvwxyz"; *text; text++)
		file_save(l, tempdir_path(&dir, "key"), bytes_of(text, 1), 0600, NULL, NULL);
	loop_free(l);
	assert_int_equal(callbacks, 2);
	assert_holds(tempdir_path(&dir, "key"), "z"); /* in order */
	tempdir_remove(&dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(files_are_replaced_in_order_and_the_callback_runs_later),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
