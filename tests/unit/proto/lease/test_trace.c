/* SPDX-License-Identifier: Apache-2.0 */
/* test_trace.c: what a lease simulation prints when it fails. Each simulation runs in a child process. */
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/lease_sim.h"
#include "tests/lib/p2ptest.h"

static const struct leases_want want = {.term_ms = 1000, .margin_ms = 300};
static char output[32768];

/* ---- the simulations ---- */

static struct lease_sim *start_holder(void)
{
	struct lease_sim *s = sim_new(7, 7);

	sim_run(s, 1000);
	sim_take(s, 0, 0, want, true);
	sim_run(s, 1000);
	return s;
}

static void voters_promise_twice(void **state)
{
	struct lease_sim *s = start_holder();

	(void)state;
	for (int i = 0; i < 100; i++) { /* more than the trace keeps */
		s->nodes[2].disk_delay_ms = i % 2;
		sim_run(s, 8000);
	}
	s->bug = SIM_BUG_DOUBLE_PROMISE;
	sim_take(s, 1, 0, want, false);
	sim_run(s, 1000);
	sim_power_off(s, 2);
	assert_string_equal(s->violation, "");
}

static void the_work_starts_once(void **state)
{
	struct lease_sim *s = start_holder();

	(void)state;
	sim_power_off(s, 2);
	s->cut[0][1] = true;
	sim_run(s, 2000);
	sim_heal(s);
	sim_run(s, 60000);
	assert_int_equal(s->nodes[0].clients[0].starts, 1);
}

static void a_request_has_no_reference(void **state)
{
	struct lease_sim *s = start_holder();
	struct sim_node *n = &s->nodes[1];

	(void)state;
	leases_asked(n->leases, 0, &s->nodes[0].id, &(struct lease_ask){0}, sim_wall(s, n), sim_mono(s, n));
}

static void nothing_fails(void **state)
{
	(void)state;
	(void)start_holder();
}

/* ---- their output ---- */

/* Fills `output`, and returns the wait status. */
static int run_child(struct CMUnitTest test)
{
	FILE *file = tmpfile();
	int status;
	pid_t pid;

	assert_non_null(file);
	(void)fflush(NULL);
	pid = fork();
	if (pid == 0) {
		(void)clearenv();
		(void)setrlimit(RLIMIT_CORE, &(struct rlimit){0});
		(void)dup2(fileno(file), STDOUT_FILENO);
		(void)dup2(fileno(file), STDERR_FILENO);
		_exit(sim_run_test_array(&test, 1, NULL));
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_int_equal(fseek(file, 0, SEEK_SET), 0);
	output[fread(output, 1, sizeof(output) - 1, file)] = '\0';
	(void)fclose(file);
	return status;
}

#define RUN(test) run_child((struct CMUnitTest)cmocka_unit_test(test))

static void expect_trace(const char *pattern)
{
	unsigned lines = 0;

	for (const char *c = output; *c; c++)
		lines += *c == '\n';
	assert_in_range(lines, 1, SIM_TRACE_LINES_MAX);
	if (fnmatch(pattern, output, 0) == 0)
		return;
	(void)fputs(output, stderr);
	fail_msg("the output does not match %s", pattern);
}

static void the_trace_of_a_seeded_bug_ends_with_the_votes_and_the_broken_rule(void **state)
{
	(void)state;
	assert_int_not_equal(RUN(voters_promise_twice), 0);
	expect_trace("*794.000  n2 disk delay in ms: 1\n*n1   -> n2  take db, token *n1   <- n2  yes*n1 holds db*"
		     "Failed at 802.??? s: a lease has two holders: db starts on n1 and still runs on n0\n"
		     "*SIM_TEST=voters_promise_twice SEED=7 *");
	expect_trace("*n1   is refused by n2: L-01*");
	assert_null(strstr(output, "loses power"));
}

static void a_check_that_fails_much_later_shows_why_the_lease_was_lost(void **state)
{
	(void)state;
	assert_int_not_equal(RUN(the_work_starts_once), 0);
	expect_trace("*2.000  n2 loses power\n*cut links: n0>n1\n*n0   -> n1  renew db*n0 loses db*cut links: none\n"
		     "*n0 holds db*Failed at 64.000 s: the test expects that the work starts once\n*");
}

static void an_assertion_in_the_lease_module_prints_the_trace(void **state)
{
	int status = RUN(a_request_has_no_reference);

	(void)state;
	assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
	expect_trace("*leases_asked*n0 holds db*Failed at 2.000 s: the program aborted*SEED=7 *");
}

static void a_test_that_passes_prints_no_trace(void **state)
{
	(void)state;
	assert_int_equal(RUN(nothing_fails), 0);
	assert_null(strstr(output, "holds"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_trace_of_a_seeded_bug_ends_with_the_votes_and_the_broken_rule),
		cmocka_unit_test(a_check_that_fails_much_later_shows_why_the_lease_was_lost),
		cmocka_unit_test(an_assertion_in_the_lease_module_prints_the_trace),
		cmocka_unit_test(a_test_that_passes_prints_no_trace),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
