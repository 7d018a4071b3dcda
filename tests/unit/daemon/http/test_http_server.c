/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/http/server.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "daemon/io/budget.h"
#include "tests/lib/p2ptest.h"

#define REQUEST_MS    3600000 /* reached only by loop_skip_ms() */
#define REQUEST_BYTES 8

struct fixture {
	struct loop *loop;
	struct http_server *server;
	enum http_input_result result; /* what the handler returns */
	unsigned calls;
	uint64_t last_turn; /* of the last call */
	size_t length;
	bool is_truncated;
	struct http_conn *taken;
};

static void ignore_data(void *arg, struct bytes in)
{
	(void)arg;
	(void)in;
}

static void ignore_end(void *arg)
{
	(void)arg;
}

static enum http_input_result on_input(void *arg, const struct http_input *in)
{
	static const struct http_conn_handler handler = {.on_data = ignore_data, .on_end = ignore_end};
	struct fixture *f = arg;

	f->calls++;
	loop_skip_ms(f->loop, BUDGET_MS);
	f->last_turn = loop_count_turns(f->loop);
	f->length = in->data.len;
	f->is_truncated = in->is_truncated;
	if (f->result == HTTP_INPUT_REJECTED)
		http_conn_write(in->conn, BYTES_LIT("E"));
	if (f->result == HTTP_INPUT_TAKEN) {
		f->taken = in->conn;
		http_conn_start(in->conn, &handler, f);
	}
	return f->result;
}

static void open_server(struct fixture *f, unsigned pending_max, unsigned pending_per_ip_max)
{
	const struct maddr_ip loopback = {.family = 4, .ip = {127, 0, 0, 1}};
	struct http_server_opts opts = {.pending_max = pending_max,
		.pending_per_ip_max = pending_per_ip_max,
		.request_ms = REQUEST_MS,
		.request_bytes_max = REQUEST_BYTES,
		.on_input = on_input,
		.arg = f};

	*f = (struct fixture){.result = HTTP_INPUT_INCOMPLETE};
	assert_int_equal(loop_new(&f->loop), 0);
	opts.loop = f->loop;
	assert_int_equal(http_server_open(&opts, &loopback, &f->server), 0);
}

static void close_server(struct fixture *f)
{
	http_server_close(f->server);
	loop_free(f->loop);
}

static int connect_client(const struct fixture *f)
{
	struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	struct maddr_ip addr;
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert(fd >= 0);
	http_server_get_addr(f->server, &addr);
	to.sin_port = htons(addr.port);
	assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof(to)), 0);
	return fd;
}

/* Sends `text` and runs the loop until the handler has been called. */
static void send_text(struct fixture *f, int fd, const char *text)
{
	unsigned calls = f->calls;

	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	while (f->calls == calls)
		loop_turn(f->loop);
}

static void set_flag(void *arg)
{
	*(bool *)arg = true;
}

/* Runs the loop until the client can read, and returns the next byte, or -1 if the server has closed. */
static int receive_byte(struct fixture *f, int fd)
{
	struct fd_watch *watch = NULL;
	bool is_readable = false;
	uint8_t byte;

	assert_int_equal(fd_watch_open(f->loop, fd, set_flag, &is_readable, &watch), 0);
	while (!is_readable)
		loop_turn(f->loop);
	fd_watch_close(watch);
	return read(fd, &byte, 1) == 1 ? byte : -1;
}

static void requests_beyond_the_budget_wait_for_later_turns(void **state)
{
	struct fixture f;
	uint64_t first;
	int fds[4];

	(void)state;
	open_server(&f, 4, 4);
	f.result = HTTP_INPUT_REJECTED;
	first = loop_count_turns(f.loop);
	for (size_t i = 0; i < 4; i++) {
		fds[i] = connect_client(&f);
		assert_int_equal(write(fds[i], "GET", 3), 3);
		assert_int_equal(shutdown(fds[i], SHUT_WR), 0);
	}
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(receive_byte(&f, fds[i]), 'E');
		close(fds[i]);
	}
	assert_true(f.last_turn - first >= 4);
	assert_int_equal(f.length, 3);
	close_server(&f);
}

static void input_accumulates_up_to_the_limit_and_the_deadline(void **state)
{
	struct fixture f;
	int fd;

	(void)state;
	open_server(&f, 1, 1);
	fd = connect_client(&f);
	send_text(&f, fd, "1234");
	send_text(&f, fd, "5678");
	assert_int_equal(f.length, REQUEST_BYTES);
	assert_false(f.is_truncated);
	send_text(&f, fd, "9");
	assert_int_equal(f.length, REQUEST_BYTES);
	assert_true(f.is_truncated);
	loop_skip_ms(f.loop, REQUEST_MS);
	assert_int_equal(receive_byte(&f, fd), -1);
	close(fd);
	close_server(&f);
}

static void a_connection_beyond_either_limit_is_closed(void **state)
{
	(void)state;
	for (unsigned total = 1; total <= 2; total++) {
		struct fixture f;
		int first, second;

		open_server(&f, total, 3 - total);
		first = connect_client(&f);
		send_text(&f, first, "1");
		second = connect_client(&f);
		assert_int_equal(receive_byte(&f, second), -1);
		close(first);
		close(second);
		close_server(&f);
	}
}

static void a_rejected_client_gets_the_response_and_is_closed_later(void **state)
{
	struct fixture f;
	int fd;

	(void)state;
	open_server(&f, 1, 1);
	f.result = HTTP_INPUT_REJECTED;
	fd = connect_client(&f);
	send_text(&f, fd, "1");
	assert_int_equal(write(fd, "2", 1), 1);
	assert_int_equal(receive_byte(&f, fd), 'E');
	loop_skip_ms(f.loop, HTTP_LINGER_MS);
	assert_int_equal(receive_byte(&f, fd), -1);
	assert_int_equal(f.calls, 1);
	close(fd);
	close_server(&f);
}

static void closing_the_server_closes_pending_but_not_taken_connections(void **state)
{
	struct fixture f;
	int taken, pending;

	(void)state;
	open_server(&f, 1, 1);
	f.result = HTTP_INPUT_TAKEN;
	taken = connect_client(&f);
	send_text(&f, taken, "1");
	f.result = HTTP_INPUT_INCOMPLETE;
	pending = connect_client(&f); /* fits, because a taken connection no longer counts */
	send_text(&f, pending, "1");
	http_server_close(f.server);
	f.server = NULL;
	assert_int_equal(receive_byte(&f, pending), -1);
	http_conn_write(f.taken, BYTES_LIT("R"));
	http_conn_close(f.taken, HTTP_LINGER_MS);
	assert_int_equal(receive_byte(&f, taken), 'R');
	close(taken);
	close(pending);
	close_server(&f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(requests_beyond_the_budget_wait_for_later_turns),
		cmocka_unit_test(input_accumulates_up_to_the_limit_and_the_deadline),
		cmocka_unit_test(a_connection_beyond_either_limit_is_closed),
		cmocka_unit_test(a_rejected_client_gets_the_response_and_is_closed_later),
		cmocka_unit_test(closing_the_server_closes_pending_but_not_taken_connections),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
