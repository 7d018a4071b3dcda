/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/proxy/settings.h"

#include "tests/lib/p2ptest.h"

#define COUNT(a) (sizeof(a) / sizeof((a)[0]))
#define RELAY    "/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA/p2p-circuit"

static void urls_are_parsed_and_normalised(void **state)
{
	static const char *const good[][2] = {{"", ""}, {"http://proxy.test:3128/", "http://proxy.test:3128"},
		{"socks5h://127.0.0.1:1080", "socks5://127.0.0.1:1080"}, {"socks5://[::1]:1", "socks5://[::1]:1"}};
	static const char *const bad[] = {"proxy:3128", "https://proxy:3128", "http://proxy", "http://proxy:0",
		"http://proxy:65536", "http://:1", "http://::1:1", "http://[proxy]:1", "http://a b:1",
		"http://p:1/path", "http://user:hunter2@proxy:1", "user:hunter2@proxy", "http://user:hunter2"};
	struct proxy_settings s = {0};
	char url[PROXY_URL_SIZE];

	(void)state;
	for (size_t i = 0; i < COUNT(good); i++) {
		assert_null(proxy_parse_url(bytes_str(good[i][0]), &s));
		assert_string_equal(proxy_format_url(&s, url), good[i][1]);
	}
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_that(proxy_parse_url(bytes_str(bad[i]), &s) != NULL, bad[i]);
}

static void exceptions_match_whole_labels_and_prefixes(void **state)
{
	static const char *const exceptions[] = {"corp.test", ".Lab.test", "10.64.0.0/10", "11.0.0.7", "fd00::/8"};
	static const char *const direct[] = {"corp.test", "a.b.CORP.test.", "_dnsaddr.corp.test", "lab.test",
		"localhost", "10.64.0.0", "10.127.255.255", "11.0.0.7", "fd12::1", "127.0.0.9", "::1"};
	static const char *const proxied[] = {"xcorp.test", "corp.test.org", "test", "10.63.255.255", "10.128.0.0",
		"11.0.0.8", "x.11.0.0.7", "fe00::1", "a40::1"};
	static const char *const bad[] = {"", ".", "*", "*.test", "10.0.0", "10.0.0.0/33", "10.0.0.0/", "x.test:443"};
	struct proxy_settings s = {.kind = PROXY_HTTP};
	struct proxy_target t;

	(void)state;
	for (size_t i = 0; i < COUNT(exceptions); i++)
		assert_null(proxy_add_exception(&s, bytes_str(exceptions[i])));
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_that(proxy_add_exception(&s, bytes_str(bad[i])) != NULL, bad[i]);
	for (size_t i = 0; i < COUNT(direct); i++) {
		assert_ok(proxy_target_from_name(bytes_str(direct[i]), 1, &t));
		assert_that(!proxy_covers(&s, &t), direct[i]);
	}
	for (size_t i = 0; i < COUNT(proxied); i++) {
		assert_ok(proxy_target_from_name(bytes_str(proxied[i]), 1, &t));
		assert_that(proxy_covers(&s, &t), proxied[i]);
	}
	while (!proxy_add_exception(&s, BYTES_LIT("more.test")))
		continue;
	assert_int_equal(s.exception_count, PROXY_EXCEPTIONS_MAX);
	s.kind = PROXY_NONE;
	assert_false(proxy_covers(&s, &t));
}

static void credentials_are_one_line_with_a_colon(void **state)
{
	static const char *const bad[] = {"", "alice", ":x", "a:b\nc:d", "a:\tb"};
	char longest[PROXY_CREDENTIAL_MAX + 3];
	struct proxy_credentials c;

	(void)state;
	assert_ok(proxy_parse_credentials(BYTES_LIT("alice: a:b \r\n"), &c));
	assert_string_equal(c.user, "alice");
	assert_string_equal(c.password, " a:b ");
	for (size_t i = 0; i < COUNT(bad); i++)
		assert_err(proxy_parse_credentials(bytes_str(bad[i]), &c), P2P_ERR_INVALID);
	memset(longest, 'x', sizeof(longest));
	longest[1] = ':';
	assert_ok(proxy_parse_credentials(bytes_of(longest, sizeof(longest) - 1), &c));
	assert_err(proxy_parse_credentials(bytes_of(longest, sizeof(longest)), &c), P2P_ERR_INVALID);
}

static void the_target_is_the_first_hop_of_a_multiaddr(void **state)
{
	static const char *const cases[][2] = {{"/ip4/11.0.0.1/tcp/443", "11.0.0.1:443"},
		{"/ip6/2001::1/tcp/1/ws", "[2001::1]:1"}, {"/dns6/x.test/tcp/2/tls/ws", "x.test:2"},
		{"/dns4/relay.test/tcp/3" RELAY, "relay.test:3"}, {"/dnsaddr/x.test", NULL}, {"/dns/x.test", NULL}};
	char text[PROXY_TARGET_SIZE];
	struct proxy_target t;
	struct maddr m;

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++) {
		assert_ok(maddr_parse(bytes_str(cases[i][0]), &m));
		assert_int_equal(proxy_target_from_maddr(&m, &t), cases[i][1] ? 0 : P2P_ERR_INVALID);
		if (cases[i][1])
			assert_string_equal(proxy_format_target(&t, text), cases[i][1]);
	}
	/* A peer's name must not add a field to the request. */
	assert_err(proxy_target_from_name(BYTES_LIT("x.test\r\nVia: y"), 1, &t), P2P_ERR_INVALID);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(urls_are_parsed_and_normalised),
		cmocka_unit_test(exceptions_match_whole_labels_and_prefixes),
		cmocka_unit_test(credentials_are_one_line_with_a_colon),
		cmocka_unit_test(the_target_is_the_first_hop_of_a_multiaddr),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
