/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/handshake.h"

#include "tests/lib/p2ptest.h"

#define SOCKS_OK "\5\0\0\1\0\0\0\0\0\0"

static const struct proxy_credentials none, alice = {"alice", "a:b"};

struct exchange {
	enum proxy_kind kind;
	const struct proxy_credentials *credentials;
	struct bytes response;
	enum proxy_outcome outcome;
};

static const struct exchange exchanges[] = {
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.0 200 Connection established\r\nProxy-agent: x\r\n\r\n"), PROXY_OPEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 200\r\n\r\n"), PROXY_OPEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 200\n\n"), PROXY_OPEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 204 \x1b[2J\r\nContent-Length: 3\r\n\r\n"), PROXY_OPEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\n\r\n"), PROXY_OPEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 403 "), PROXY_FORBIDDEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 407 "), PROXY_NEEDS_CREDENTIALS},
	{PROXY_HTTP, &alice, BYTES_LIT("HTTP/1.1 407 "), PROXY_WRONG_CREDENTIALS},
	{PROXY_HTTP, &alice, BYTES_LIT("HTTP/1.0 401 "), PROXY_WRONG_CREDENTIALS},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 302 "), PROXY_FORBIDDEN},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 502 "), PROXY_TARGET_FAILED},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 2000"), PROXY_MALFORMED},
	{PROXY_HTTP, &none, BYTES_LIT("HTTP/1.1 099 "), PROXY_MALFORMED},
	{PROXY_HTTP, &none, BYTES_LIT("\5"), PROXY_MALFORMED},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0" SOCKS_OK), PROXY_OPEN},
	{PROXY_SOCKS5, &alice, BYTES_LIT("\5\0" SOCKS_OK), PROXY_OPEN},
	{PROXY_SOCKS5, &alice, BYTES_LIT("\5\2\1\0" SOCKS_OK), PROXY_OPEN},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\0\0\3\2xy\1\1"), PROXY_OPEN},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\0\0\3\0\1\1"), PROXY_OPEN},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\0\0\4sixteen bytes...\1\1"), PROXY_OPEN},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\377"), PROXY_NEEDS_CREDENTIALS},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\2"), PROXY_NEEDS_CREDENTIALS},
	{PROXY_SOCKS5, &alice, BYTES_LIT("\5\2\1\1"), PROXY_WRONG_CREDENTIALS},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\1"), PROXY_MALFORMED},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\2"), PROXY_FORBIDDEN},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\5"), PROXY_TARGET_FAILED},
	{PROXY_SOCKS5, &none, BYTES_LIT("\5\0\5\0\0\7\0"), PROXY_MALFORMED},
	{PROXY_SOCKS5, &none, BYTES_LIT("H"), PROXY_MALFORMED},
};

static void begin(struct proxy_handshake *h, enum proxy_kind kind, const char *host, const struct proxy_credentials *c)
{
	struct proxy_target target;

	assert_ok(proxy_target_from_name(bytes_str(host), 443, &target));
	proxy_handshake_init(h, kind, &target, c);
}

/* Reads as a driver does, from a socket that has the first `split` bytes early. Returns the bytes read. */
static size_t read_split(struct proxy_handshake *h, struct bytes all, size_t split)
{
	size_t at = 0;

	while (proxy_handshake_wants(h) && at < all.len) {
		struct bytes ready = bytes_from(bytes_head(all, at < split ? split : all.len), at);
		struct bytes piece = bytes_head(ready, proxy_handshake_wants(h));

		(void)proxy_handshake_recv(h, piece);
		at += piece.len;
	}
	return at;
}

static void every_split_has_the_same_outcome_and_leaves_the_tunnel_unread(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(exchanges) / sizeof(exchanges[0]); i++) {
		const struct exchange *x = &exchanges[i];
		struct buf all = BUF_INIT;

		assert_ok(buf_put(&all, x->response));
		assert_ok(buf_put_str(&all, "\n\n/multistream/1.0.0\n"));
		for (size_t split = 0; split <= all.len; split++) {
			struct proxy_handshake h;
			size_t used;

			begin(&h, x->kind, "example.org", x->credentials);
			used = read_split(&h, buf_bytes(&all), split);
			assert_int_equal(h.result.outcome, x->outcome);
			if (x->outcome == PROXY_OPEN)
				assert_int_equal(used, x->response.len);
			proxy_handshake_deinit(&h);
		}
		buf_deinit(&all);
	}
}

static void a_truncated_response_never_opens_the_tunnel(void **state)
{
	(void)state;
	for (size_t i = 0; i < sizeof(exchanges) / sizeof(exchanges[0]); i++)
		for (size_t len = 0; len < exchanges[i].response.len; len++) {
			struct proxy_handshake h;

			begin(&h, exchanges[i].kind, "example.org", exchanges[i].credentials);
			assert_int_equal(proxy_handshake_recv(&h, bytes_head(exchanges[i].response, len)), len);
			assert_int_equal(h.result.outcome, PROXY_PENDING);
			(len % 2 ? proxy_handshake_eof : proxy_handshake_expire)(&h);
			assert_true(h.result.outcome > PROXY_OPEN);
			proxy_handshake_deinit(&h);
		}
}

static void assert_sends(enum proxy_kind kind, const char *host, const struct proxy_credentials *c,
	struct bytes response, struct bytes expected)
{
	struct proxy_handshake h;

	begin(&h, kind, host, c);
	(void)proxy_handshake_recv(&h, response);
	assert_bytes(buf_bytes(&h.out), expected);
	proxy_handshake_deinit(&h);
}

static void requests_follow_the_specifications(void **state)
{
	(void)state;
	assert_sends(PROXY_HTTP, "::2", &none, BYTES_NONE,
		BYTES_LIT("CONNECT [::2]:443 HTTP/1.1\r\nHost: [::2]:443\r\n\r\n"));
	assert_sends(PROXY_HTTP, "x.org", &alice, BYTES_NONE,
		BYTES_LIT("CONNECT x.org:443 HTTP/1.1\r\nHost: x.org:443\r\n"
			  "Proxy-Authorization: Basic YWxpY2U6YTpi\r\n\r\n"));
	assert_sends(PROXY_SOCKS5, "1.2.3.4", &none, BYTES_LIT("\5\0"), BYTES_LIT("\5\1\0\5\1\0\1\1\2\3\4\1\273"));
	assert_sends(PROXY_SOCKS5, "x.org", &alice, BYTES_LIT("\5\2\1\0"),
		BYTES_LIT("\5\2\0\2\1\5alice\3a:b\5\1\0\3\5x.org\1\273"));
	/* A proxy that does not ask for the password does not get it. */
	assert_sends(PROXY_SOCKS5, "::2", &alice, BYTES_LIT("\5\0"),
		BYTES_LIT("\5\2\0\2\5\1\0\4\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\2\1\273"));
}

static void an_endless_response_is_refused_at_the_limit(void **state)
{
	struct proxy_handshake h;
	size_t total;

	(void)state;
	begin(&h, PROXY_HTTP, "x.org", &none);
	total = proxy_handshake_recv(&h, BYTES_LIT("HTTP/1.1 200 OK\r\n"));
	while (proxy_handshake_wants(&h))
		total += proxy_handshake_recv(&h, BYTES_LIT("a: b\r\n"));
	assert_int_equal(h.result.outcome, PROXY_MALFORMED);
	assert_int_equal(total, PROXY_RESPONSE_BYTES_MAX + 1);
	proxy_handshake_deinit(&h);
}

static void silence_is_a_general_failure_only_before_the_destination_is_sent(void **state)
{
	struct proxy_handshake h;

	(void)state;
	for (size_t answered = 0; answered <= 2; answered += 2) {
		begin(&h, PROXY_SOCKS5, "x.org", &none);
		(void)proxy_handshake_recv(&h, bytes_of("\5\0", answered));
		proxy_handshake_expire(&h);
		assert_int_equal(proxy_outcome_is_general(h.result.outcome), answered == 0);
		proxy_handshake_deinit(&h);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_split_has_the_same_outcome_and_leaves_the_tunnel_unread),
		cmocka_unit_test(a_truncated_response_never_opens_the_tunnel),
		cmocka_unit_test(requests_follow_the_specifications),
		cmocka_unit_test(an_endless_response_is_refused_at_the_limit),
		cmocka_unit_test(silence_is_a_general_failure_only_before_the_destination_is_sent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
