/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/ws/upgrade.h"

#include <stdio.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/vectors.h"

#define KEY  "dGhlIHNhbXBsZSBub25jZQ=="
#define GOOD                                                                                       \
	"Host: example.org\r\nUpgrade: WebSocket\r\nConnection: keep-alive, Upgrade\r\n"           \
	"Origin: https://admin.example.org\r\nSec-WebSocket-Version: 13\r\n"                       \
	"Sec-WebSocket-Extensions: permessage-deflate\r\nSec-WebSocket-Protocol: chat\r\n"         \
	"Sec-WebSocket-Key: " KEY "\r\n"

static const uint8_t *key_bytes(const char *text)
{
	return (const uint8_t *)text;
}

static void the_accept_value_matches_the_vectors(void **state)
{
	const json_t *v;
	size_t i;

	(void)state;
	json_array_foreach (vectors_list("websocket", "accept"), i, v) {
		uint8_t accept[WS_ACCEPT_BYTES];

		assert_ok(ws_accept(key_bytes(vectors_text(v, "key")), accept));
		assert_bytes(bytes_of(accept, sizeof(accept)), bytes_str(vectors_text(v, "accept")));
	}
}

static void a_browser_is_accepted_without_extensions(void **state)
{
	static const char request[] = "GET /any/path?at=all HTTP/1.1\r\n" GOOD "\r\n";
	struct buf out = BUF_INIT;
	size_t len = 0;

	(void)state;
	for (size_t cut = 0; cut < sizeof(request) - 1; cut++)
		assert_err(ws_handle_request(bytes_of(request, cut), &out, &len), P2P_ERR_AGAIN);
	assert_int_equal(out.len, 0);
	assert_ok(ws_handle_request(bytes_of(request, sizeof(request)), &out, &len));
	assert_int_equal(len, sizeof(request) - 1);
	assert_string_equal(buf_cstr(&out),
		"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
		"Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\r\n");
	buf_deinit(&out);
}

static void an_invalid_upgrade_gets_a_short_refusal(void **state)
{
	static const struct {
		const char *request, *status;
	} bad[] = {
		{"GET / HTTP/1.1\r\nHost: a\r\n\r\n", "426"},
		{"POST / HTTP/1.1\r\n" GOOD "\r\n", "400"},
		{"GET / HTTP/1.0\r\n" GOOD "\r\n", "400"},
		{"GET / HTTP/2.0\r\n" GOOD "\r\n", "400"},
		{"GET / HTTP/1.1\n" GOOD "\r\n", "400"},
		{"GET / HTTP/1.1\r\n" GOOD " folded: 1\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\n" GOOD "Host: b\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\n" GOOD "Content-Length: 5\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\n" GOOD "Transfer-Encoding: chunked\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\n" GOOD "Sec-WebSocket-Key: " KEY "\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: upgrade\r\n"
		 "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dG9vIHNob3J0\r\n\r\n", "400"},
		{"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: upgrade\r\n"
		 "Sec-WebSocket-Version: 8\r\nSec-WebSocket-Key: " KEY "\r\n\r\n", "426"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct buf out = BUF_INIT;
		size_t len;
		int err = ws_handle_request(bytes_str(bad[i].request), &out, &len);

		assert_that(err && err != P2P_ERR_AGAIN, bad[i].request);
		assert_that(memcmp(buf_cstr(&out) + 9, bad[i].status, 3) == 0, bad[i].request);
		assert_true(out.len < 200);
		buf_deinit(&out);
	}
}

static void an_oversized_head_is_refused(void **state)
{
	struct buf in = BUF_INIT, out = BUF_INIT;
	size_t len;

	(void)state;
	assert_ok(buf_put_str(&in, "GET / HTTP/1.1\r\n" GOOD "X: "));
	while (in.len < 8192)
		assert_ok(buf_put_u8(&in, 'x'));
	assert_err(ws_handle_request(buf_bytes(&in), &out, &len), P2P_ERR_TOO_LARGE);
	assert_int_equal(memcmp(out.data, "HTTP/1.1 431", 12), 0);
	buf_deinit(&in);
	buf_deinit(&out);
}

static void our_server_accepts_our_request(void **state)
{
	struct buf request = BUF_INIT, response = BUF_INIT;
	size_t len;

	(void)state;
	ws_put_request(&request, BYTES_LIT("[::1]:4100"), key_bytes(KEY));
	assert_non_null(strstr(buf_cstr(&request), "\r\nHost: [::1]:4100\r\n"));
	assert_ok(ws_handle_request(buf_bytes(&request), &response, &len));
	assert_int_equal(len, request.len);
	for (size_t cut = 0; cut < response.len; cut++)
		assert_err(ws_check_response(bytes_head(buf_bytes(&response), cut), key_bytes(KEY), &len),
			P2P_ERR_AGAIN);
	assert_ok(ws_check_response(buf_bytes(&response), key_bytes(KEY), &len));
	assert_int_equal(len, response.len);
	/* A response to a different key is refused. */
	assert_err(ws_check_response(buf_bytes(&response), key_bytes("AAAAAAAAAAAAAAAAAAAAAA=="), &len),
		P2P_ERR_PROTOCOL);
	buf_deinit(&request);
	buf_deinit(&response);
}

#define ACCEPT_FIELDS "Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n"

static void invalid_responses_are_refused(void **state)
{
	static const struct {
		const char *response;
		int err;
	} bad[] = {
		{"HTTP/1.1 200 OK\r\n\r\n", P2P_ERR_REFUSED},
		{"HTTP/1.1 301\r\nLocation: https://example.org/\r\n\r\n", P2P_ERR_REFUSED},
		{"HTTP/1.1 404 Not Found\r\n" ACCEPT_FIELDS "\r\n", P2P_ERR_REFUSED},
		{"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n",
			P2P_ERR_PROTOCOL},
		{"HTTP/1.1 101 Switching Protocols\r\n" ACCEPT_FIELDS "Sec-WebSocket-Extensions: x\r\n\r\n", P2P_ERR_PROTOCOL},
		{"HTTP/1.1 101 Switching Protocols\r\n" ACCEPT_FIELDS "Sec-WebSocket-Protocol: x\r\n\r\n", P2P_ERR_PROTOCOL},
		{"HTTP/1.1 0101 Switching\r\n" ACCEPT_FIELDS "\r\n", P2P_ERR_PROTOCOL},
		{"\x13/multistream/1.0.0\n", P2P_ERR_PROTOCOL},
	};
	size_t len;

	(void)state;
	assert_ok(ws_check_response(BYTES_LIT("HTTP/1.1 101\r\n" ACCEPT_FIELDS "\r\n"), key_bytes(KEY), &len));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_that(ws_check_response(bytes_str(bad[i].response), key_bytes(KEY), &len) == bad[i].err,
			bad[i].response);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_accept_value_matches_the_vectors),
		cmocka_unit_test(a_browser_is_accepted_without_extensions),
		cmocka_unit_test(an_invalid_upgrade_gets_a_short_refusal),
		cmocka_unit_test(an_oversized_head_is_refused),
		cmocka_unit_test(our_server_accepts_our_request),
		cmocka_unit_test(invalid_responses_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
