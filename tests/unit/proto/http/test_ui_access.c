/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/ui_access.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/buf.h"
#include "proto/base/err.h"
#include "tests/lib/p2ptest.h"

#define PAGE "GET / HTTP/1.1\r\nHost: 127.0.0.1:4180\r\n"

static struct ui_access fresh(void)
{
	struct rng_seeded r;
	struct ui_access d;

	rng_seed(&r, 7);
	ui_access_init(&d, &r.rng);
	return d;
}

static struct ui_request ask(struct ui_access *d, const char *text)
{
	struct ui_request q = {0};

	for (size_t cut = 0; cut < strlen(text); cut++)
		if (ui_access_read_request(d, bytes_of(text, cut), &q))
			return q; /* refused as soon as that is clear */
	assert_that(ui_access_read_request(d, bytes_str(text), &q), text);
	return q;
}

/* Builds a request from the page itself. */
static struct ui_request post(struct ui_access *d, const char *target, const char *key, const char *body)
{
	static char text[1024];

	(void)snprintf(text, sizeof(text),
		"POST %s HTTP/1.1\r\nHost: localhost:1\r\nOrigin: http://localhost:1\r\nAuthorization: Bearer %s\r\n"
		"Content-Length: %zu\r\n\r\n%s", target, key, strlen(body), body);
	return ask(d, text);
}

static void the_link_works_only_once(void **state)
{
	struct ui_access d = fresh();
	char secret[UI_TOKEN_SIZE];

	(void)state;
	(void)snprintf(secret, sizeof(secret), "%s", d.secret);
	assert_string_not_equal(d.secret, d.key);
	assert_int_equal(ask(&d, PAGE "\r\n").kind, UI_REQUEST_PAGE);
	assert_int_equal(post(&d, "/open", "", "").status, 403);
	assert_int_equal(post(&d, "/open", "", d.key).status, 403);
	assert_int_equal(post(&d, "/open", "", secret).kind, UI_REQUEST_OPEN);
	assert_int_equal(post(&d, "/open", "", secret).status, 403);
	assert_int_equal(post(&d, "/open", "", "").status, 403);
}

static void requests_need_the_session_key(void **state)
{
	struct ui_access d = fresh();
	struct ui_request q = post(&d, "/call", d.key, "{\"a\":1}");

	(void)state;
	assert_int_equal(q.kind, UI_REQUEST_CALL);
	assert_bytes(q.body, BYTES_LIT("{\"a\":1}"));
	assert_int_equal(post(&d, "/call", d.secret, "{}").status, 403);
	assert_int_equal(post(&d, "/call", "", "{}").status, 403);
	assert_int_equal(post(&d, "/news", d.key, "7").kind, UI_REQUEST_EVENTS);
	assert_int_equal(post(&d, "/news", d.secret, "7").status, 403);
	q = post(&d, "/piece/.new-x/3", d.key, "bytes");
	assert_int_equal(q.kind, UI_REQUEST_PIECE);
	assert_bytes(q.which, BYTES_LIT(".new-x/3"));
	assert_bytes(q.body, BYTES_LIT("bytes"));
	assert_int_equal(post(&d, "/piece/.new-x/3", "", "bytes").status, 403);
}

static void a_read_only_server_needs_its_token_for_every_call(void **state)
{
	static const char token[] = "0123456789abcdef0123456789abcdef";
	struct ui_access d;

	(void)state;
	assert_int_equal(ui_access_init_read_only(&d, BYTES_NONE), P2P_ERR_INVALID);
	assert_int_equal(ui_access_init_read_only(&d, BYTES_LIT("0123456789abcdef0123456789abcdeg")), P2P_ERR_INVALID);
	assert_ok(ui_access_init_read_only(&d, bytes_str(token)));
	assert_int_equal(ask(&d, "GET /?token=x HTTP/1.1\r\nHost: proxy.example\r\n\r\n").kind, UI_REQUEST_PAGE);
	assert_int_equal(post(&d, "/call", token, "{}").kind, UI_REQUEST_CALL);
	assert_int_equal(post(&d, "/call", "", "{}").status, 403);
	assert_int_equal(post(&d, "/call", "0123456789abcdef0123456789abcdee", "{}").status, 403);
	assert_int_equal(post(&d, "/open", token, token).status, 404);
	assert_int_equal(post(&d, "/news", token, "").status, 404);
	assert_int_equal(post(&d, "/piece/x/0", token, "bytes").status, 404);
}

static void foreign_hosts_origins_and_invalid_requests_are_refused(void **state)
{
	static const struct {
		unsigned status;
		const char *text;
	} bad[] = {
		{421, "GET / HTTP/1.1\r\n\r\n"},
		{421, "GET / HTTP/1.1\r\nHost: evil.example:4180\r\n\r\n"},
		{421, "GET / HTTP/1.1\r\nHost: localhost.evil.example\r\n\r\n"},
		{421, "GET / HTTP/1.1\r\nHost: 127.0.0.1:\r\n\r\n"},
		{421, "GET / HTTP/1.1\r\nHost: 127.0.0.1:4180.example\r\n\r\n"},
		{421, "GET / HTTP/1.1\r\nHost: localhost\r\nHost: localhost\r\n\r\n"},
		{403, PAGE "Origin: http://evil.example\r\n\r\n"},
		{403, PAGE "Origin: null\r\n\r\n"},
		{403, "POST /call HTTP/1.1\r\nHost: localhost\r\nContent-Length: 2\r\n\r\n{}"},
		{404, "GET /etc/passwd HTTP/1.1\r\nHost: localhost\r\n\r\n"},
		{405, "HEAD / HTTP/1.1\r\nHost: localhost\r\n\r\n"},
		{411, "POST /call HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n\r\n"},
		{411, PAGE "Transfer-Encoding: chunked\r\n\r\n"},
		{413, "POST /call HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nContent-Length: 327681\r\n\r\n"},
		{413, "POST /call HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nContent-Length: -1\r\n\r\n"},
		{413, "POST /call HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\n"
		      "Content-Length: 1\r\nContent-Length: 1\r\n\r\n"},
		{400, "hello\r\n\r\n"},
		{505, "GET / HTTP/2.0\r\n\r\n"},
	};
	struct ui_access d = fresh();

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
		struct ui_request q = ask(&d, bad[i].text);

		assert_that(q.kind == UI_REQUEST_REFUSED && q.status == bad[i].status && q.text[0], bad[i].text);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_link_works_only_once),
		cmocka_unit_test(requests_need_the_session_key),
		cmocka_unit_test(a_read_only_server_needs_its_token_for_every_call),
		cmocka_unit_test(foreign_hosts_origins_and_invalid_requests_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
