/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/rpc.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/supervisor/lease/lease_link.h"
#include "proto/rpc/jsonrpc.h"

struct daemon {
	char dir[32];
	struct sockaddr_un at;
	int listener;
	struct cli c;
};

static int set_up(void **state)
{
	static struct daemon d;

	d = (struct daemon){.dir = "/tmp/p2pos-rpc-XXXXXX",
		.at = {.sun_family = AF_UNIX},
		.listener = socket(AF_UNIX, SOCK_STREAM, 0),
		.c = {.socket = d.at.sun_path}};
	assert_non_null(mkdtemp(d.dir));
	snprintf(d.at.sun_path, sizeof(d.at.sun_path), "%s/socket", d.dir);
	assert_int_equal(bind(d.listener, (struct sockaddr *)&d.at, sizeof(d.at)), 0);
	assert_int_equal(listen(d.listener, 1), 0);
	*state = &d;
	return 0;
}

static int tear_down(void **state)
{
	struct daemon *d = *state;

	rpc_close(&d->c);
	close(d->listener);
	unlink(d->at.sun_path);
	return rmdir(d->dir);
}

/* Connects the client, and queues `lines` for its next call, which has the id 2. Returns the daemon's end. */
static int connect_client(struct daemon *d, const char *lines)
{
	long long id;
	int server;

	assert_int_equal(rpc_ask(&d->c, "rpc.hello", NULL, &id), 0);
	server = accept(d->listener, NULL, NULL);
	assert_int_equal(write(server, lines, strlen(lines)), strlen(lines));
	return server;
}

static void an_event_that_arrives_during_a_call_is_the_next_reply(void **state)
{
	static const char lines[] = "{\"jsonrpc\":\"2.0\",\"method\":\"event\",\"params\":{\"type\":\"service\"}}\n"
				    "{\"jsonrpc\":\"2.0\",\"id\":2,\"result\":{}}\n";
	struct daemon *d = *state;
	int server = connect_client(d, lines);
	struct rpc_reply reply;
	char reason[32];
	json_t *result;

	assert_int_equal(rpc_try(&d->c, "rpc.hello", NULL, 0, &result, reason), 0);

	assert_true(rpc_has_more(&d->c));
	assert_int_equal(rpc_next_reply(&d->c, &reply), 0);
	assert_int_equal(reply.kind, RPC_REPLY_NOTIFICATION);
	assert_string_equal(json_string_value(json_object_get(reply.params, "type")), "service");
	assert_false(rpc_has_more(&d->c));

	rpc_reply_deinit(&reply);
	json_decref(result);
	close(server);
}

static void the_lease_link_reports_a_connection_that_its_owner_closed(void **state)
{
	struct daemon *d = *state;
	int server = connect_client(d, "{\"jsonrpc\":\"2.0\",\"id\":2,\"result\":{}}\n");
	struct lease_link_opts o = {.c = &d->c, .lease = "web", .term_ms = 10000};
	struct lease_link_event e;
	struct lease_link *link;

	assert_int_equal(lease_link_open(&o, &link), 0);
	assert_int_equal(lease_link_next(link, &e), LEASE_LINK_CONNECTED);
	lease_link_compete(link, true); /* a request is due */
	rpc_close(&d->c);
	assert_int_equal(lease_link_next(link, &e), LEASE_LINK_DISCONNECTED);
	lease_link_close(link, false);
	close(server);
}

static void asking_does_not_wait_for_a_daemon_whose_backlog_is_full(void **state)
{
	struct daemon *d = *state;
	long long id;
	int code = 0;

	for (int i = 0; i < 16 && !code; i++) {
		code = rpc_ask(&d->c, "rpc.hello", NULL, &id);
		rpc_close(&d->c);
	}
	assert_int_equal(code, CLI_UNAVAILABLE);
}

#define WAIT_MS 600000

/* The daemon after a restart: it answers the first request of a new connection. */
static pid_t start_next_daemon(const struct daemon *d)
{
	static const char result[] = "{\"jsonrpc\":\"2.0\",\"id\":1,\"result\":{}}\n";
	const pid_t pid = fork();
	char request[256];
	int server;

	assert_true(pid >= 0);
	if (pid > 0)
		return pid;
	server = accept(d->listener, NULL, NULL);
	_exit(read(server, request, sizeof(request)) <= 0 || write(server, result, strlen(result)) <= 0);
}

static int request_across_restart(struct daemon *d, int64_t wait_ms, const char *method, json_t *take_params)
{
	const pid_t pid = start_next_daemon(d);
	json_t *result = NULL;
	char reason[32];
	int code;

	d->c.wait_ms = wait_ms;
	code = rpc_try(&d->c, method, take_params, WAIT_MS, &result, reason);
	rpc_close(&d->c);
	json_decref(result);
	assert_int_equal(kill(pid, SIGKILL), 0);
	assert_int_equal(waitpid(pid, NULL, 0), pid);
	return code;
}

static int call_across_restart(struct daemon *d, int64_t wait_ms)
{
	return request_across_restart(d, wait_ms, "msg.take", NULL);
}

static void a_waiting_call_is_repeated_after_a_stopping_daemon_has_refused_it(void **state)
{
	static const char refusal[] = "{\"jsonrpc\":\"2.0\",\"id\":2,\"error\":{\"code\":1001,\"message\":\"no\"}}\n";
	struct daemon *d = *state;
	int server = connect_client(d, refusal);

	assert_int_equal(call_across_restart(d, WAIT_MS), 0);
	close(server);

	server = connect_client(d, refusal);
	assert_int_equal(call_across_restart(d, 0), CLI_TEMPFAIL);
	close(server);
}

static void a_waiting_call_is_repeated_if_the_daemon_has_exited_since_the_last_one(void **state)
{
	struct daemon *d = *state;

	close(connect_client(d, ""));
	assert_int_equal(call_across_restart(d, WAIT_MS), 0);

	close(connect_client(d, ""));
	assert_int_equal(call_across_restart(d, 0), CLI_UNAVAILABLE);
}

static void a_move_is_repeated_only_if_it_names_its_target(void **state)
{
	static const char *const methods[] = {"service.move", "lease.move"};
	struct daemon *d = *state;

	for (size_t i = 0; i < sizeof(methods) / sizeof(methods[0]); i++) {
		close(connect_client(d, ""));
		assert_int_equal(request_across_restart(d, WAIT_MS, methods[i], json_object()), CLI_UNAVAILABLE);

		close(connect_client(d, ""));
		assert_int_equal(request_across_restart(d, WAIT_MS, methods[i], json_pack("{s:s}", "peer", "web2")), 0);
	}
}

static void a_long_poll_does_not_use_up_the_wait_for_the_daemon(void **state)
{
	const int wait_ms = 500;
	struct daemon *d = *state;
	const int server = connect_client(d, "");
	const pid_t polled = fork();

	if (polled == 0)
		_exit(poll(NULL, 0, 2 * wait_ms)); /* it has the only copy of `server` */
	close(server);
	assert_int_equal(call_across_restart(d, wait_ms), 0);
	assert_int_equal(waitpid(polled, NULL, 0), polled);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_event_that_arrives_during_a_call_is_the_next_reply),
		TEST(the_lease_link_reports_a_connection_that_its_owner_closed),
		TEST(asking_does_not_wait_for_a_daemon_whose_backlog_is_full),
		TEST(a_waiting_call_is_repeated_after_a_stopping_daemon_has_refused_it),
		TEST(a_waiting_call_is_repeated_if_the_daemon_has_exited_since_the_last_one),
		TEST(a_move_is_repeated_only_if_it_names_its_target),
		TEST(a_long_poll_does_not_use_up_the_wait_for_the_daemon),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
