/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/request.h"

#include <stdio.h>

#include "proto/http/mode.h"
#include "tests/lib/p2ptest.h"

static struct request read_good(const char *text)
{
	struct request r;
	struct refusal why;

	assert_ok(request_read(bytes_str(text), &r, &why));
	assert_int_equal(why.status, 0);
	return r;
}

static void a_request_survives_any_fragmentation(void **state)
{
	static const char text[] = "POST /events?mode=sse&x=1 HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nbody";
	struct request r;
	struct refusal why;

	(void)state;
	for (size_t cut = 0; cut < sizeof(text) - 1; cut++)
		assert_err(request_read(bytes_of(text, cut), &r, &why), P2P_ERR_AGAIN);
	r = read_good(text);
	assert_bytes(r.path, BYTES_LIT("/events"));
	assert_bytes(r.query, BYTES_LIT("mode=sse&x=1"));
	assert_bytes(r.body, BYTES_LIT("body"));
}

static void invalid_requests_get_the_right_status(void **state)
{
	static const struct {
		const char *text;
		unsigned status;
	} bad[] = {
		{"GET / HTTP/2.0\r\n\r\n", 505},
		{"GET /\r\n\r\n", 400},
		{"GET / HTTP/1.1\nHost: a\n\n", 400},
		{"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", 411},
		{"POST / HTTP/1.1\r\nContent-Length: 16385\r\n\r\n", 413},
		{"POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n", 413},
		{"POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nab", 413},
		{"POST / HTTP/1.1\r\nContent-Length: 99999999999999999999\r\n\r\n", 413},
	};
	struct request r;
	struct refusal why;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		assert_err(request_read(bytes_str(bad[i].text), &r, &why), P2P_ERR_REFUSED);
		assert_that(why.status == bad[i].status, bad[i].text);
	}
}

static void a_query_is_decoded(void **state)
{
	struct request r = read_good("GET /a?one=a%20b+c&two=%C3%A9&&three&one=second HTTP/1.1\r\n\r\n");
	char to[16];

	(void)state;
	assert_ok(request_value(&r, "one", to, sizeof(to)));
	assert_string_equal(to, "a b c");
	assert_ok(request_value(&r, "two", to, sizeof(to)));
	assert_string_equal(to, "\xc3\xa9");
	assert_ok(request_value(&r, "three", to, sizeof(to)));
	assert_string_equal(to, "");
	assert_err(request_value(&r, "four", to, sizeof(to)), P2P_ERR_NOT_FOUND);
	assert_err(request_value(&r, "one", to, 3), P2P_ERR_TOO_LARGE);
	assert_true(request_has(&r, "three"));
}

static void invalid_percent_encoding_is_an_error(void **state)
{
	static const char *const bad[] = {"GET /?x=%2 HTTP/1.1\r\n\r\n", "GET /?x=%zz HTTP/1.1\r\n\r\n", "GET /?x=%00 HTTP/1.1\r\n\r\n",
		"GET /?%=x HTTP/1.1\r\n\r\n"};
	char to[16];

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct request r = read_good(bad[i]);

		assert_err(request_value(&r, "x", to, sizeof(to)), P2P_ERR_INVALID);
	}
}

/* http.md H-02: query, then X-Connect-Mode, then an upgrade, then Accept, else binary. */
static void the_mode_is_selected_in_order_of_precedence(void **state)
{
	static const struct {
		const char *query, *fields;
		int mode; /* -1: refused */
	} rows[] = {
		{"", "", HTTP_BINARY},
		{"?mode=binary", "Accept: text/event-stream\r\n", HTTP_BINARY},
		{"?mode=stream", "", HTTP_LINES},
		{"?mode=sse", "", HTTP_SSE},
		{"?mode=event-stream", "", HTTP_SSE},
		{"?transport=eventstream", "", HTTP_SSE},
		{"?mode=long-poll", "", HTTP_LONG_POLL},
		{"?mode=longpoll", "", HTTP_LONG_POLL},
		{"?transport=poll", "", HTTP_LONG_POLL},
		{"?mode=websocket", "", HTTP_WEBSOCKET},
		{"?mode=WS", "", HTTP_WEBSOCKET},
		{"?mode=sse&transport=ws", "X-Connect-Mode: poll\r\n", HTTP_SSE},
		{"?transport=ws", "X-Connect-Mode: poll\r\n", HTTP_WEBSOCKET},
		{"", "X-Connect-Mode: poll\r\nUpgrade: websocket\r\n", HTTP_LONG_POLL},
		{"", "Upgrade: websocket\r\nAccept: text/event-stream\r\n", HTTP_WEBSOCKET},
		{"", "Accept: text/html, text/event-stream;q=0.5\r\n", HTTP_SSE},
		{"?mode=fast", "", -1},
		{"?mode=", "", -1},
		{"?mode=a-word-that-is-far-too-long-to-be-one", "", -1},
		{"", "X-CommuCat-Connect-Mode: sse\r\nUpgrade: websocket\r\n", HTTP_SSE},
		{"", "X-CommuCat-Connect-Mode: sse\r\nX-Connect-Mode: poll\r\n", HTTP_LONG_POLL},
		{"", "X-CommuCat-Connect-Mode: carrier pigeon\r\n", -1},
		{"", "X-Connect-Mode: carrier pigeon\r\n", -1},
	};
	char text[256];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		enum http_mode mode;
		struct request r;
		int err;

		(void)snprintf(text, sizeof(text), "GET /events%s HTTP/1.1\r\n%s\r\n", rows[i].query, rows[i].fields);
		r = read_good(text);
		err = http_mode_of(&r, &mode);
		assert_that(rows[i].mode < 0 ? err == P2P_ERR_INVALID : err == 0 && (int)mode == rows[i].mode, text);
	}
}

static void content_length_is_one_number_within_the_limit(void **state)
{
	static const struct {
		const char *fields;
		size_t length;
	} rows[] = {
		{"", 0},
		{"Content-Length: 0\r\n", 0},
		{"Content-Length: 0100\r\n", 100},
		{"Content-Length: 101\r\n", SIZE_MAX},
		{"Content-Length: 18446744073709551617\r\n", SIZE_MAX},
		{"Content-Length: -1\r\n", SIZE_MAX},
		{"Content-Length:\r\n", SIZE_MAX},
		{"Content-Length: 1\r\nContent-Length: 1\r\n", SIZE_MAX},
	};
	char text[128];

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct http1_head head;

		(void)snprintf(text, sizeof(text), "POST / HTTP/1.1\r\n%s\r\n", rows[i].fields);
		assert_int_equal(http1_request_head(bytes_str(text), &head), 0);
		assert_that(request_content_length(&head, 100) == rows[i].length, text);
	}
}

static void the_same_origin_has_the_same_scheme_host_and_port(void **state)
{
	const struct bytes host = BYTES_LIT("localhost:80");

	(void)state;
	assert_true(request_is_same_origin(BYTES_LIT("http://localhost:80"), host, false));
	assert_true(request_is_same_origin(BYTES_LIT("https://localhost:80"), host, true));
	assert_false(request_is_same_origin(BYTES_LIT("http://localhost:80"), host, true));
	assert_false(request_is_same_origin(BYTES_LIT("http://localhost:8080"), host, false));
	assert_false(request_is_same_origin(BYTES_NONE, host, false));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_request_survives_any_fragmentation),
		cmocka_unit_test(invalid_requests_get_the_right_status),
		cmocka_unit_test(a_query_is_decoded),
		cmocka_unit_test(invalid_percent_encoding_is_an_error),
		cmocka_unit_test(the_mode_is_selected_in_order_of_precedence),
		cmocka_unit_test(content_length_is_one_number_within_the_limit),
		cmocka_unit_test(the_same_origin_has_the_same_scheme_host_and_port),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
