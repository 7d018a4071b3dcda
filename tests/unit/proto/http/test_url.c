/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/url.h"

#include "proto/base/buf.h"
#include "tests/lib/p2ptest.h"

static void valid_urls_are_parsed_with_and_without_a_port(void **state)
{
	static const struct {
		const char *text, *host, *authority, *target;
		uint8_t family;
		uint16_t port;
	} good[] = {
		{"https://example.org", "example.org", "example.org", "/", 0, 443},
		{"https://example.org:8443/a/b?c=d&e", "example.org", "example.org:8443", "/a/b?c=d&e", 0, 8443},
		{"https://192.0.2.1/dns-query", "192.0.2.1", "192.0.2.1", "/dns-query", 4, 443},
		{"https://[2001:db8::1]/", "2001:db8::1", "[2001:db8::1]", "/", 6, 443},
		{"https://[2001:db8::1]:65535", "2001:db8::1", "[2001:db8::1]:65535", "/", 6, 65535},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		struct url u;

		assert_ok(url_parse(bytes_str(good[i].text), &u));
		assert_string_equal(u.host, good[i].host);
		assert_bytes(u.authority, bytes_str(good[i].authority));
		assert_bytes(u.target, bytes_str(good[i].target));
		assert_int_equal(u.family, good[i].family);
		assert_int_equal(u.port, good[i].port);
	}
}

static void invalid_urls_are_refused(void **state)
{
	static const char *const bad[] = {
		"", "https:", "https://", "https:///a", "http://example.org", "HTTPS://example.org", "example.org",
		"https://a b/", "https://a/b c", "https://a/\r\nX: y", "https://a/#b", "https://u@a/", "https://u:p@a/",
		"https://a:/", "https://a:0/", "https://a:65536/", "https://a:12x/", "https://a:123456/", "https://a?b",
		"https://[192.0.2.1]/", "https://[::1/", "https://[::1]443/", "https://2001:db8::1/", "https://[]/",
		"https://\xc3\xa4/",
	};
	struct buf longest = BUF_INIT;
	struct url u;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		if (url_parse(bytes_str(bad[i]), &u) != P2P_ERR_INVALID)
			fail_msg("taken: %s", bad[i]);
	assert_ok(buf_put_str(&longest, "https://a/"));
	memset(buf_grow(&longest, URL_BYTES_MAX - longest.len), 'x', URL_BYTES_MAX - strlen("https://a/"));
	assert_ok(url_parse(buf_bytes(&longest), &u));
	assert_ok(buf_put_u8(&longest, 'x'));
	assert_err(url_parse(buf_bytes(&longest), &u), P2P_ERR_TOO_LARGE);
	memset(longest.data + strlen("https://"), 'x', URL_HOST_SIZE);
	assert_err(url_parse(bytes_head(buf_bytes(&longest), 300), &u), P2P_ERR_INVALID);
	buf_deinit(&longest);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(valid_urls_are_parsed_with_and_without_a_port),
		cmocka_unit_test(invalid_urls_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
