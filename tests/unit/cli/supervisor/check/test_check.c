/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/abilities.h"
#include "tests/lib/p2ptest.h"

#include "cli/supervisor/check/check.h"
#include "tests/lib/emulator.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define LONG_MS  60000
#define SHORT_MS 100

static void assert_contains(const char *text, const char *part)
{
	if (!strstr(text, part))
		fail_msg("'%s' does not contain '%s'", text, part);
}

static void assert_no_children(void)
{
	assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
	assert_int_equal(errno, ECHILD);
}

/* Waits for one event of the check, or for `other_fd`. */
static enum check_result step_check(struct check *c, int other_fd)
{
	struct pollfd p[] = {{check_fd(c), POLLIN, 0}, {other_fd, POLLIN, 0}};
	int64_t left_ms = (check_wakeup(c) - process_now()) / NS_PER_MS + 1;

	assert_true(left_ms < 2 * LONG_MS);
	(void)poll(p, 2, left_ms > 0 ? (int)left_ms : 0);
	return check_step(c);
}

static enum check_result finish_check(struct check *c)
{
	enum check_result result;

	while (!(result = step_check(c, -1)))
		assert_true(check_wakeup(c) < INT64_MAX);
	assert_true(check_fd(c) < 0);
	assert_int_equal(check_step(c), CHECK_NOTHING);
	return result;
}

static struct check *start_check(const char *text, int64_t timeout_ms)
{
	struct resource_error error;
	struct check *c = check_new("--check", text, timeout_ms, &error);

	assert_non_null(c);
	check_start(c, (char *[]){"GREETING=hello", NULL});
	return c;
}

/* `reason` is NULL for a check that passes. */
static void expect_result(struct check *c, const char *reason)
{
	assert_int_equal(finish_check(c), reason ? CHECK_FAILED : CHECK_PASSED);
	assert_string_equal(check_reason(c), reason ? reason : "");
	check_free(c);
}

static void expect_command(const char *command, const char *reason)
{
	require_subreaper();
	expect_result(start_check(command, LONG_MS), reason);
	assert_no_children();
}

static void a_command_fails_with_its_most_telling_line(void **state)
{
	(void)state;
	expect_command("test \"$GREETING\" = hello && ! read line", NULL);
	expect_command("exit 3", "exited with code 3");
	expect_command("echo CRITICAL; echo details; exit 2", "exited with code 2: CRITICAL");
	expect_command("echo out; seq 9999 >&2; echo last >&2; exit 1", "exited with code 1: last");
	expect_command("printf 'a\\033[2J\\377\\r\\0z' >&2; exit 1", "exited with code 1: a\\x1b[2J\\xff\\x0d\\x00z");
	expect_command("kill -9 $$", "was killed by signal 9 (Killed)");
}

/* On a busy machine, the killed command can take so long to exit that the check ends without it. */
static void expect_flood(const char *command)
{
	require_subreaper();
	expect_result(start_check(command, LONG_MS), "printed more than 1 MiB");
	while (wait(NULL) > 0)
		continue;
	assert_no_children();
}

static void a_command_that_hangs_or_floods_is_killed(void **state)
{
	(void)state;
	expect_flood("yes");
	expect_flood("yes >&2");
	expect_result(start_check("trap '' TERM; sleep 600", SHORT_MS), "timed out after 0.1 s");
}

static void a_command_inherits_no_descriptor(void **state)
{
	int fd = fcntl(1, F_DUPFD, 100); /* above those that the helper opens itself */
	char command[64];

	(void)state;
	(void)snprintf(command, sizeof(command), "test ! -e /proc/$$/fd/%d && test ! -e /proc/$PPID/fd/%d", fd, fd);
	expect_command(command, NULL);
	close(fd);
}

static pid_t start_daemon(struct child *c, bool may_daemonize)
{
	require_subreaper();
	*c = CHILD_INIT;
	child_start(c, &(struct child_opts){.shell = "setsid sleep 600 & echo $!", .timeout_ms = LONG_MS,
			       .may_daemonize = may_daemonize});
	child_wait(c);
	assert_int_equal(c->result.code, 0);
	return (pid_t)strtol(c->result.output, NULL, 10);
}

static void processes_that_a_check_leaves_behind_are_killed(void **state)
{
	struct child c;

	(void)state;
	assert_int_equal(kill(start_daemon(&c, false), 0), -1);
}

struct socket_case {
	const char *address;
	int type, first_port;
	bool is_server;
};

/* Leaves a process with a socket behind, and prints the port. No packet is sent. */
static int leave_socket(const void *arg)
{
	const struct socket_case *c = arg;
	struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = c->type}, *a;

	(void)prctl(PR_SET_NAME, "server\033");
	for (int port = c->first_port; port < c->first_port + 1000; port++) {
		char text[16];
		int fd;

		(void)snprintf(text, sizeof(text), "%d", port);
		if (getaddrinfo(c->address, text, &hints, &a))
			return 1;
		fd = socket(a->ai_family, c->type, 0);
		if (bind(fd, a->ai_addr, a->ai_addrlen) || (c->type == SOCK_STREAM && listen(fd, 1)))
			continue;
		dprintf(1, "%d", port);
		if (fork() == 0)
			sleep(600);
		return 0;
	}
	return 1;
}

static void a_leftover_is_a_server_if_other_hosts_can_reach_it(void **state)
{
	static const struct socket_case cases[] = {
		{"0.0.0.0", SOCK_STREAM, 62000, true},
		{"0.0.0.0", SOCK_DGRAM, 2100, true},
		{"0.0.0.0", SOCK_DGRAM, 62000, false},
		{"127.0.0.2", SOCK_STREAM, 62000, false},
		{"::", SOCK_STREAM, 62000, true},
		{"::", SOCK_DGRAM, 2100, true},
		{"::1", SOCK_STREAM, 62000, false},
		{"::ffff:127.0.0.1", SOCK_STREAM, 62000, false},
	};

	(void)state;
	require_subreaper();
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct child c = CHILD_INIT;

		if (strchr(cases[i].address, ':') && !has_ability("ipv6"))
			continue;
		child_start(
			&c, &(struct child_opts){.function = leave_socket, .arg = &cases[i], .timeout_ms = LONG_MS});
		child_wait(&c);
		assert_int_equal(c.result.code, 0);
		assert_string_equal(c.result.leftover.name, "server");
		assert_int_equal(c.result.leftover.port, cases[i].is_server ? strtol(c.result.output, NULL, 10) : 0);
	}
	expect_command("setsid sleep 600 &", NULL);
}

static void a_hook_may_leave_a_daemon_which_is_reaped_later(void **state)
{
	struct child c;
	pid_t pid = start_daemon(&c, true);
	siginfo_t helper;

	(void)state;
	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitid(P_ALL, 0, &helper, WEXITED | WNOWAIT), 0);
	assert_int_equal(kill(pid, 0), -1);
	assert_false(child_step(&c));
	assert_no_children();
}

static void a_cancelled_command_is_killed_and_other_children_are_not_reaped(void **state)
{
	struct child c = CHILD_INIT;
	pid_t other;
	siginfo_t info;
	int status;

	(void)state;
	require_subreaper();
	other = fork();
	if (other == 0)
		_exit(7);
	assert_int_equal(waitid(P_PID, (id_t)other, &info, WEXITED | WNOWAIT), 0);
	child_start(&c, &(struct child_opts){.shell = "sleep 600", .timeout_ms = 600000});
	info.si_pid = c.helper;
	child_cancel(&c);
	assert_int_equal(waitid(P_PID, (id_t)info.si_pid, &info, WEXITED | WNOWAIT), 0);
	assert_false(child_step(&c));
	assert_int_equal(waitpid(-1, &status, 0), other);
	assert_no_children();
}

static void a_rank_is_one_whole_number(void **state)
{
	static const struct {
		const char *command, *reason;
		int64_t rank;
	} cases[] = {
		{"echo ' -42 '; echo note >&2", NULL, -42},
		{"echo 9007199254740992", NULL, INT64_C(1) << 53},
		{"echo -9007199254740993", "outside -2^53 to 2^53", 0},
		{"echo 9223372036854775808", "outside -2^53 to 2^53: 9223372036854775808", 0},
		{"echo 0/3000060", "not a whole number: 0/3000060", 0},
		{"echo 1; echo 2", "not a whole number: 1\\x0a2", 0},
		{"printf '1\\0002'", "not a whole number: 1\\x002", 0},
		{"true", "printed nothing instead of a number", 0},
		{"echo 5; exit 1", "exited with code 1", 0},
	};

	(void)state;
	require_subreaper();
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct child c = CHILD_INIT;
		int64_t rank = 0;

		child_start(&c, &(struct child_opts){.shell = cases[i].command, .timeout_ms = LONG_MS});
		child_wait(&c);
		assert_int_equal(child_read_rank(&c, &rank), !cases[i].reason);
		assert_int_equal(rank, cases[i].rank);
		assert_contains(c.result.reason, cases[i].reason ? cases[i].reason : "");
	}
}

/* ---- network checks ---- */

/* `format` has a %d for the port. */
static int bind_loopback(const char *format, char ret_url[80])
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	socklen_t len = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&a, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&a, &len), 0);
	(void)snprintf(ret_url, 80, format, ntohs(a.sin_port));
	return fd;
}

static void expect_response(const char *format, const char *response, const char *reason)
{
	char url[80], request[2048] = "";
	int server = bind_loopback(format, url), client;
	struct check *c;

	assert_int_equal(listen(server, 1), 0);
	c = start_check(url, LONG_MS);
	while ((client = accept(server, NULL, NULL)) < 0)
		assert_int_equal(step_check(c, server), CHECK_NOTHING);
	while (recv(client, request, sizeof(request) - 1, MSG_DONTWAIT) < 0)
		assert_int_equal(step_check(c, client), CHECK_NOTHING);
	if (strstr(url, "http:"))
		assert_contains(request, "GET /up?x=1 HTTP/1.1\r\nHost: 127.0.0.1:");
	for (const char *at = response; *at; at++) /* in pieces, though TCP may join them */
		assert_int_equal(send(client, at, 1, MSG_NOSIGNAL), 1);
	(void)shutdown(client, SHUT_WR);
	expect_result(c, reason);
	close(client);
	close(server);
}

static void an_http_check_passes_on_2xx_and_3xx(void **state)
{
	static const char *const cases[][2] = {
		{"HTTP/1.1 200 OK\r\n\r\nbody", NULL},
		{"HTTP/1.0 302 Found\nsloppy header\n\n", NULL},
		{"HTTP/1.1 204\r\n\r\n", NULL},
		{"HTTP/1.1 400 Bad\r\n\r\n", "HTTP status 400"},
		{"HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 503 No\r\n\r\n", "HTTP status 503"},
		{"SSH-2.0-OpenSSH\r\n", "the response is not HTTP/1"},
		{"\n", "the response is not HTTP/1"},
		{"HTTP/1.1 20", "the server closed the connection without a response"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++)
		expect_response("http://127.0.0.1:%d/up?x=1", cases[i][0], cases[i][1]);
	expect_response("https://127.0.0.1:%d", "", "the server closed the connection without a response");
}

static void a_server_that_does_not_answer_fails_http_but_passes_tcp(void **state)
{
	char port[80], url[128];
	int server = bind_loopback("%d", port);
	struct check *c;

	(void)state;
	(void)snprintf(url, sizeof(url), "tcp://localhost:%s", port);
	expect_result(start_check(url, LONG_MS), "connection refused");
	assert_int_equal(listen(server, 8), 0);
	expect_result(start_check(url, LONG_MS), NULL);

	/* To url_parse() this is a name; getaddrinfo() resolves it without a name server. */
	require_subreaper(); /* for the process that resolves it */
	(void)snprintf(url, sizeof(url), "tcp://127.1:%s", port);
	c = start_check(url, LONG_MS);
	assert_int_equal(finish_check(c), CHECK_PASSED);
	check_start(c, NULL);
	expect_result(c, NULL);

	(void)snprintf(url, sizeof(url), "http://127.0.0.1:%s", port);
	expect_result(start_check(url, SHORT_MS), "timed out after 0.1 s while waiting for the response");
	close(server);
}

/* Returns the text after `name` in a file of /proc/PID, up to the end of the line. */
static const char *read_proc_field(pid_t pid, const char *file, const char *name)
{
	static char text[4096];
	char path[64], *at;
	int fd;

	(void)snprintf(path, sizeof(path), "/proc/%d/%s", pid, file);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	memset(text, 0, sizeof(text));
	assert_true(read(fd, text, sizeof(text) - 1) > 0);
	close(fd);
	at = strstr(text, name);
	assert_non_null(at);
	at[strcspn(at + 1, "\n") + 1] = '\0';
	return at + strlen(name);
}

/* The kernel names the process that sent a message. */
static pid_t run_and_find_worker(struct check *c)
{
	union {
		struct cmsghdr header;
		char bytes[CMSG_SPACE(sizeof(struct ucred))];
	} control;
	struct iovec payload = {&(char){0}, 1}; /* without a buffer, qemu-user 7.2 reads nothing */
	struct msghdr message = {
		.msg_iov = &payload, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control)};
	struct ucred sender;

	check_start(c, NULL);
	assert_int_equal(setsockopt(check_fd(c), SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int)), 0);
	assert_int_equal(finish_check(c), CHECK_PASSED);
	check_start(c, NULL);
	assert_int_equal(poll(&(struct pollfd){check_fd(c), POLLIN, 0}, 1, LONG_MS), 1);
	assert_true(recvmsg(check_fd(c), &message, MSG_PEEK) > 0);
	assert_non_null(CMSG_FIRSTHDR(&message));
	memcpy(&sender, CMSG_DATA(&control.header), sizeof(sender));
	assert_int_equal(finish_check(c), CHECK_PASSED);
	return sender.pid;
}

static struct check *make_tcp_check(int64_t timeout_ms, int *ret_server)
{
	char url[80];

	*ret_server = bind_loopback("tcp://127.0.0.1:%d", url);
	assert_int_equal(listen(*ret_server, 64), 0);
	return check_new("--check", url, timeout_ms, &(struct resource_error){0});
}

static void a_network_check_has_one_process_without_privileges(void **state)
{
	int server;
	struct check *c = make_tcp_check(LONG_MS, &server);
	pid_t worker = run_and_find_worker(c);

	(void)state;
	assert_int_equal(run_and_find_worker(c), worker);
	if (has_ability("users"))
		assert_null(strstr(read_proc_field(worker, "status", "\nUid:"), "\t0"));
	assert_string_equal(read_proc_field(worker, "status", "\nCapPrm:\t"), "0000000000000000");
	assert_string_equal(read_proc_field(worker, "status", "\nNoNewPrivs:\t"), "1");
	check_free(c);
	close(server);
}

static void a_process_that_dies_or_hangs_is_replaced(void **state)
{
	int server;
	struct check *c = make_tcp_check(SHORT_MS, &server);
	pid_t worker = run_and_find_worker(c);
	siginfo_t info;

	(void)state;
	assert_int_equal(kill(worker, SIGKILL), 0);
	assert_int_equal(waitid(P_PID, (id_t)worker, &info, WEXITED | WNOWAIT), 0);
	worker = run_and_find_worker(c); /* between runs, that is no failure */

	for (int is_killed = 0; is_killed <= 1; is_killed++) {
		assert_int_equal(kill(worker, SIGSTOP), 0);
		assert_int_equal(waitid(P_PID, (id_t)worker, &info, WSTOPPED | WNOWAIT), 0);
		check_start(c, NULL);
		assert_int_equal(kill(worker, is_killed ? SIGKILL : 0), 0);
		assert_int_equal(finish_check(c), CHECK_FAILED);
		assert_string_equal(check_reason(c), is_killed ? "its process died" : "its process does not respond");
		worker = run_and_find_worker(c);
	}
	check_free(c);
	close(server);
}

static void blanks_around_a_url_do_not_make_it_a_command(void **state)
{
	static const char *const urls[] = {" http://a/", "\thttp://a/ ", "\xc2\xa0tcp://a:1\n"};

	(void)state;
	for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
		struct check *c = check_new("--check", urls[i], LONG_MS, &(struct resource_error){0});

		assert_true(c && check_is_network(c));
		check_free(c);
	}
}

static void a_check_knows_which_address_it_names(void **state)
{
	static const struct {
		const char *text, *address;
		bool is_named;
	} cases[] = {
		{"http://10.0.0.1:8080/", "10.0.0.1", true},
		{"http://10.0.0.10/10.0.0.1", "10.0.0.1", false},
		{"tcp://[FD00:0::1]:80", "fd00::1", true},
		{"curl -f http://10.0.0.1:80/", "10.0.0.1", true},
		{"ping 10.0.0.12 110.0.0.1", "10.0.0.1", false},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct check *c = check_new("--check", cases[i].text, LONG_MS, &(struct resource_error){0});

		assert_int_equal(check_targets_address(c, cases[i].address), cases[i].is_named);
		check_free(c);
	}
}

static void a_malformed_check_is_refused_by_its_option(void **state)
{
	static const char *const bad[] = {"", " ", "tcp://127.0.0.1", "tcp://[::1]", "tcp://a:1/path", "tcp://a:0",
		"http://", "http://a:65536/", "http://user@a/", "http://a/b c", "udp://a:53"};
	static const char *const good[] = {"tcp://[::1]:5432", "HTTP://a", "https://a:8443/b?c", "curl http://a/"};
	struct resource_error error;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_null(check_new("--ready", bad[i], LONG_MS, &error));
		assert_int_equal(error.code, CLI_USAGE);
		assert_contains(error.message, "--ready ");
	}
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		struct check *c = check_new("--ready", good[i], LONG_MS, &error);

		assert_non_null(c);
		check_free(c);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_command_fails_with_its_most_telling_line),
		cmocka_unit_test(a_command_inherits_no_descriptor),
		cmocka_unit_test(processes_that_a_check_leaves_behind_are_killed),
		cmocka_unit_test(a_leftover_is_a_server_if_other_hosts_can_reach_it),
		cmocka_unit_test(a_hook_may_leave_a_daemon_which_is_reaped_later),
		cmocka_unit_test(a_cancelled_command_is_killed_and_other_children_are_not_reaped),
		cmocka_unit_test(a_rank_is_one_whole_number),
		cmocka_unit_test(an_http_check_passes_on_2xx_and_3xx),
		cmocka_unit_test(a_server_that_does_not_answer_fails_http_but_passes_tcp),
		cmocka_unit_test(a_network_check_has_one_process_without_privileges),
		cmocka_unit_test(a_process_that_dies_or_hangs_is_replaced),
		cmocka_unit_test(blanks_around_a_url_do_not_make_it_a_command),
		cmocka_unit_test(a_check_knows_which_address_it_names),
		cmocka_unit_test(a_malformed_check_is_refused_by_its_option),
		cmocka_unit_test(a_command_that_hangs_or_floods_is_killed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
