/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/supervisor/supervisor.h"
#include "proto/base/clock.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LATER (3600 * NS_PER_SEC)

static int terms_fd = -1; /* gets a byte for each SIGTERM that is sent */

/* Stands in front of the C library's: two signals in a row may arrive as one, so the command cannot count them. */
int kill(pid_t pid, int sig)
{
	if (sig == SIGTERM && terms_fd >= 0 && write(terms_fd, "", 1) != 1)
		abort();
	return (int)syscall(SYS_kill, pid, sig);
}

static struct keeper begin(const char *script, int64_t term_ns)
{
	char *argv[] = {(char *)"sh", (char *)"-c", (char *)script, NULL};
	int64_t now = keeper_now();
	struct keeper k;

	assert_int_equal(keeper_start(&k, argv, (struct keeper_times){now + term_ns, now + LATER}), 0);
	return k;
}

static void one_that_ends_by_itself_was_not_cut(void **state)
{
	struct keeper k = begin("exit 3", LATER);

	(void)state;
	assert_int_equal(keeper_wait(&k), 3);
	assert_false(k.was_cut);
}

static void one_whose_time_is_over_was_cut(void **state)
{
	struct keeper k = begin("exec sleep 1000", 0);

	(void)state;
	assert_int_equal(keeper_wait(&k), 128 + 15);
	assert_true(k.was_cut);
}

static void it_is_asked_to_end_once(void **state)
{
	struct keeper k;
	char terms[8];
	int ends[2];

	(void)state;
	assert_int_equal(pipe(ends), 0);
	terms_fd = ends[1];
	k = begin("exec sleep 1000", 0);
	terms_fd = -1;
	close(ends[1]);
	assert_int_equal(keeper_wait(&k), 128 + SIGTERM);
	assert_int_equal(read(ends[0], terms, sizeof(terms)), 1);
	close(ends[0]);
}

/* Its parent has not heard of it yet. */
static void until_it_has_ended(int pid)
{
	char path[40], text[200];
	size_t n;

	(void)snprintf(path, sizeof(path), "/proc/%d/stat", pid);
	do {
		FILE *f = fopen(path, "r");

		assert_non_null(f);
		n = fread(text, 1, sizeof(text) - 1, f);
		text[n] = '\0';
		(void)fclose(f);
	} while (!strstr(text, ") Z "));
}

/* A lease is looked at again while its command ends, and the answer may name a moment that is a little later. */
static void a_later_moment_comes_too_late(void **state)
{
	int told[2], go[2];
	char script[200], pid[16] = "", byte;
	struct keeper k;

	(void)state;
	assert_int_equal(pipe(told) | pipe(go), 0);
	(void)snprintf(script, sizeof(script),
		"trap 'echo >&%d; read x <&%d; exit 4' TERM; echo $$ >&%d; while :; do sleep 0.05; done", told[1], go[0], told[1]);
	k = begin(script, LATER);
	assert_true(read(told[0], pid, sizeof(pid) - 1) > 1);
	keeper_set(&k, (struct keeper_times){0, keeper_now() + LATER});
	assert_int_equal(read(told[0], &byte, 1), 1);
	/* The keeper does not come to read them all. */
	assert_int_equal(kill(k.pid, SIGSTOP), 0);
	for (int i = 0; i < 4; i++)
		keeper_set(&k, (struct keeper_times){keeper_now() + LATER, keeper_now() + LATER});
	assert_int_equal(write(go[1], "\n", 1), 1);
	until_it_has_ended((int)strtol(pid, NULL, 10));
	assert_int_equal(kill(k.pid, SIGCONT), 0);
	assert_int_equal(keeper_wait(&k), 4);
	assert_true(k.was_cut);
	for (int i = 0; i < 2; i++) {
		close(told[i]);
		close(go[i]);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_that_ends_by_itself_was_not_cut),
		cmocka_unit_test(one_whose_time_is_over_was_cut),
		cmocka_unit_test(it_is_asked_to_end_once),
		cmocka_unit_test(a_later_moment_comes_too_late),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
