/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/abilities.h"
#include "tests/lib/p2ptest.h"

#include "cli/process/process.h"
#include "proto/base/clock.h"
#include "tests/lib/emulator.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define LATER (3600 * NS_PER_SEC)
#define OUT_FD 8 /* the scripts write to it */
#define IN_FD  9 /* and block by reading from it */

static int term_log = -1;  /* gets a byte for each SIGTERM that is sent */
static int deny_kill = -1; /* SIGKILL fails with EPERM until this descriptor is readable */
static int from_script, to_script;

/* Replaces the C library's: two signals in a row may arrive as one, so the command cannot count them. */
int kill(pid_t pid, int sig)
{
	if (sig == SIGTERM && term_log >= 0 && write(term_log, "", 1) != 1)
		abort();
	if (sig == SIGKILL && deny_kill >= 0 && poll(&(struct pollfd){deny_kill, POLLIN, 0}, 1, 0) == 0) {
		errno = EPERM;
		return -1;
	}
	return (int)syscall(SYS_kill, pid, sig);
}

static void open_pipe(int ends[2])
{
	int low[2];

	assert_int_equal(pipe(low), 0);
	for (int i = 0; i < 2; i++)
		ends[i] = fcntl(low[i], F_DUPFD_CLOEXEC, IN_FD + 1);
	close(low[0]);
	close(low[1]);
}

static int connect_scripts(void **state)
{
	int out[2], in[2];

	(void)state;
	open_pipe(out);
	open_pipe(in);
	from_script = out[0];
	to_script = in[1];
	return dup2(out[1], OUT_FD) < 0 || dup2(in[0], IN_FD) < 0;
}

static long read_number(void)
{
	char line[32] = "";

	for (size_t i = 0; i < sizeof(line) - 1 && !strchr(line, '\n'); i++)
		assert_int_equal(read(from_script, line + i, 1), 1);
	return strtol(line, NULL, 10);
}

static struct process_opts options(const char *script)
{
	static char *argv[] = {(char *)"sh", (char *)"-c", NULL, NULL};
	struct process_opts o = {.argv = argv, .stop_ns = LATER, .umask = 027};

	require_subreaper();
	argv[2] = (char *)script;
	sigemptyset(&o.signal_mask);
	return o;
}

static struct process_deadlines far_away(void)
{
	return (struct process_deadlines){process_now() + LATER, process_now() + LATER};
}

static void start(struct process *s, struct process_opts o)
{
	process_init(s, &o);
	assert_int_equal(process_start(s, far_away()), 0);
}

static enum process_event await_event(struct process *s)
{
	enum process_event e;

	while ((e = process_next(s)) == PROCESS_NOTHING) {
		int64_t ms = (process_wakeup(s) - process_now()) / NS_PER_MS;

		(void)poll(&(struct pollfd){s->fd, POLLIN, 0}, 1, ms > 0 ? (int)ms : 0);
	}
	return e;
}

static int finish(struct process *s)
{
	assert_int_equal(await_event(s), PROCESS_DONE);
	process_deinit(s);
	return process_exit_code(s);
}

static bool exists(long pid)
{
	return kill((pid_t)pid, 0) == 0;
}

static void the_exit_code_and_the_umask_are_the_commands(void **state)
{
	struct process s;

	(void)state;
	start(&s, options("exit $(($(umask)))"));
	assert_int_equal(finish(&s), 027);
	assert_false(s.result.was_stopped || s.result.was_killed);
}

static void the_deadline_sends_one_sigterm(void **state)
{
	struct process s;
	char terms[8];
	int ends[2];

	(void)state;
	open_pipe(ends);
	term_log = ends[1];
	start(&s, options("exec sleep 1000"));
	term_log = -1;
	close(ends[1]);
	process_set_deadlines(&s, (struct process_deadlines){0, process_now() + LATER});
	process_stop(&s);
	assert_int_equal(finish(&s), 128 + SIGTERM);
	assert_true(s.result.was_stopped);
	assert_int_equal(read(ends[0], terms, sizeof(terms)), 1);
	close(ends[0]);
}

static void a_detached_grandchild_gets_sigterm_and_outlasts_its_wrapper(void **state)
{
	struct process s;
	long wrapper;

	(void)state;
	/* The script polls, because a signal just before a blocking `read` does not run the trap. */
	start(&s, options("setsid sh -c \"trap 'echo 1 >&8; read x <&9; echo 2 >&8; exit' TERM; "
			  "echo $$ >&8; while :; do sleep 0.01; done\"; true"));
	wrapper = read_number();
	process_stop(&s);
	assert_int_equal(read_number(), 1);
	while (exists(wrapper))
		(void)poll(NULL, 0, 1);
	process_set_deadlines(&s, far_away()); /* does not undo the stop */
	assert_int_equal(process_next(&s), PROCESS_NOTHING);
	assert_int_equal(write(to_script, "\n", 1), 1);
	assert_int_equal(read_number(), 2);
	assert_int_equal(finish(&s), 128 + SIGTERM);
	assert_true(s.result.was_stopped);
}

static void a_command_that_ignores_sigterm_is_killed_while_the_lease_lasts(void **state)
{
	struct process_opts o = options("trap '' TERM; echo 0 >&8; sleep 1000");
	struct process s;

	(void)state;
	o.stop_ns = 10 * NS_PER_MS;
	start(&s, o);
	(void)read_number();
	process_stop(&s);
	assert_int_equal(finish(&s), 128 + SIGKILL);
	assert_false(s.result.was_killed);
}

static void an_expired_lease_gets_sigkill_without_sigterm(void **state)
{
	struct process s;

	(void)state;
	start(&s, options("exec sleep 1000"));
	assert_int_equal(kill(s.helper, SIGSTOP), 0); /* not even a stopped helper prevents it */
	process_set_deadlines(&s, (struct process_deadlines){0, 0});
	assert_int_equal(finish(&s), 128 + SIGKILL);
}

static void leftover_processes_are_reported_and_stopped(void **state)
{
	struct process s;

	(void)state;
	start(&s, options("sleep 1000 & echo $! >&8; exit 3"));
	assert_int_equal(await_event(&s), PROCESS_LEFTOVERS);
	assert_int_equal(finish(&s), 3);
	assert_false(exists(read_number()));
	assert_false(s.result.was_stopped);
}

static void a_dead_helper_is_replaced_and_foreign_children_are_spared(void **state)
{
	struct process_opts o = options("setsid sleep 1000 & echo $! >&8; wait"); /* may skip, so before the fork */
	pid_t foreign = fork();
	struct process s;
	long server;

	(void)state;
	if (foreign == 0)
		_exit(pause());
	start(&s, o);
	server = read_number();
	assert_int_equal(kill(s.helper, SIGKILL), 0);
	assert_int_equal(finish(&s), 128 + SIGKILL);
	assert_true(s.result.helper_died && s.result.was_killed);
	(void)waitpid((pid_t)server, NULL, WNOHANG);
	assert_false(exists(server));
	assert_int_equal(waitpid(foreign, NULL, WNOHANG), 0);
	assert_int_equal(kill(foreign, SIGKILL), 0);
	assert_int_equal(waitpid(foreign, NULL, 0), foreign);
}

static void a_signal_is_forwarded(void **state)
{
	struct process s;

	(void)state;
	start(&s, options("trap 'exit 5' USR1; echo 0 >&8; while :; do sleep 0.01; done"));
	(void)read_number();
	process_forward(&s, SIGUSR1, SI_USER);
	assert_int_equal(finish(&s), 5);
}

static void work_that_survives_sigkill_is_reported_and_awaited(void **state)
{
	struct process s;
	int allow[2];

	(void)state;
	open_pipe(allow);
	deny_kill = allow[0];
	start(&s, options("exec sleep 1000"));
	deny_kill = -1;
	process_set_deadlines(&s, (struct process_deadlines){0, 0});
	assert_int_equal(await_event(&s), PROCESS_STUCK);
	assert_true(s.is_running);
	assert_int_equal(write(allow[1], "", 1), 1);
	assert_int_equal(finish(&s), 128 + SIGKILL);
	close(allow[0]);
	close(allow[1]);
}

static void without_a_command_an_ordinary_user_meets_no_obstacle(void **state)
{
	struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
	char *argv[] = {NULL};
	struct process s;
	int status;
	pid_t child = fork();

	(void)state;
	if (child == 0) {
		(void)signal(SIGSEGV, SIG_DFL); /* cmocka would go on with the next test */
		process_init(&s, &(struct process_opts){.argv = argv});
		_exit(syscall(SYS_capset, &header, none) != 0 || process_kill_obstacle(&s) != NULL);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_int_equal(status, 0);
}

static void the_cgroup_kills_what_signals_cannot(void **state)
{
	struct process_opts o = options("exec sleep 1000");
	struct process s;
	char path[4096];
	int never[2];

	(void)state;
	require_ability("cgroups");
	o.name = "test";
	process_init(&s, &o);
	assert_non_null(s.cgroup.path);
	(void)snprintf(path, sizeof(path), "%s", s.cgroup.path);
	open_pipe(never);
	deny_kill = never[0];
	assert_int_equal(process_start(&s, far_away()), 0);
	deny_kill = -1;
	assert_true(cgroup_is_populated(&s.cgroup));
	process_set_deadlines(&s, (struct process_deadlines){0, 0});
	assert_int_equal(finish(&s), 128 + SIGKILL);
	assert_int_equal(access(path, F_OK), -1);
	close(never[0]);
	close(never[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_exit_code_and_the_umask_are_the_commands),
		cmocka_unit_test(the_deadline_sends_one_sigterm),
		cmocka_unit_test(a_detached_grandchild_gets_sigterm_and_outlasts_its_wrapper),
		cmocka_unit_test(a_command_that_ignores_sigterm_is_killed_while_the_lease_lasts),
		cmocka_unit_test(an_expired_lease_gets_sigkill_without_sigterm),
		cmocka_unit_test(leftover_processes_are_reported_and_stopped),
		cmocka_unit_test(a_dead_helper_is_replaced_and_foreign_children_are_spared),
		cmocka_unit_test(a_signal_is_forwarded),
		cmocka_unit_test(work_that_survives_sigkill_is_reported_and_awaited),
		cmocka_unit_test(without_a_command_an_ordinary_user_meets_no_obstacle),
		cmocka_unit_test(the_cgroup_kills_what_signals_cannot),
	};

	return cmocka_run_group_tests(tests, connect_scripts, NULL);
}
