/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/multi/endpoint.h"

#include "tests/lib/p2ptest.h"

#define ID    "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"
#define OTHER "QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N"
#define LABEL "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"

static void each_form_becomes_multiaddrs(void **state)
{
	static const char *const rows[][3] = {
		{"192.0.2.7", "/ip4/192.0.2.7/udp/7/quic-v1", "/ip4/192.0.2.7/tcp/7"},
		{"192.0.2.7:65535", "/ip4/192.0.2.7/udp/65535/quic-v1", "/ip4/192.0.2.7/tcp/65535"},
		{"fd00::1:80", "/ip6/fd00::1:80/udp/7/quic-v1", "/ip6/fd00::1:80/tcp/7"},
		{"[fd00::1]", "/ip6/fd00::1/udp/7/quic-v1", "/ip6/fd00::1/tcp/7"},
		{"[fd00::1]:80", "/ip6/fd00::1/udp/80/quic-v1", "/ip6/fd00::1/tcp/80"},
		{"vm.example.", "/dns/vm.example/udp/7/quic-v1", "/dns/vm.example/tcp/7"},
		{"web1:80", "/dns/web1/udp/80/quic-v1", "/dns/web1/tcp/80"},
		{ID "@a.b", "/dns/a.b/udp/7/quic-v1/p2p/" ID, "/dns/a.b/tcp/7/p2p/" ID},
		{"/dns4/a/tcp/1/ws", "/dns4/a/tcp/1/ws", ""},
		{ID "@/dns4/a/tcp/1/p2p/" ID, "/dns4/a/tcp/1/p2p/" ID, ""},
	};
	char text[MADDR_TEXT_MAX + 1];
	struct endpoint_addrs a;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		assert_null(endpoint_parse_node(bytes_str(rows[i][0]), 7, &a));
		assert_int_equal(a.count, rows[i][2][0] ? 2 : 1);
		for (size_t k = 0; k < a.count; k++)
			assert_string_equal(maddr_text(&a.at[k], text), rows[i][k + 1]);
	}
	assert_null(endpoint_parse_single(BYTES_LIT("192.0.2.7"), &a.at[0]));
	assert_string_equal(maddr_text(&a.at[0], text), "/ip4/192.0.2.7/tcp/4100");
}

static void an_error_names_the_wrong_part(void **state)
{
	static const char *const rows[][2] = {{"", "neither"}, {":", "neither"}, {":80", "neither"}, {"[]", "neither"},
		{"word", "neither"}, {"4100", "neither"}, {"10.0.0.256", "neither"}, {"10.0.1:80", "neither"},
		{"10.0.0.1/24", "neither"}, {"[10.0.0.1]:80", "neither"}, {"[::1:80", "neither"}, {"a..b", "neither"},
		{"fe80::1%eth0", "neither"}, {LABEL "aa.b", "neither"}, {ID "@", "neither"}, {"a.b:", "port"},
		{"a.b:0", "port"}, {"a.b:65536", "port"}, {"a.b:4294967297", "port"}, {"a.b:-1", "port"},
		{"/ip4/a", "multiaddr"}, {"root@a.b", "peer ID"}, {"@a.b", "peer ID"},
		{ID "@/dns/a/tcp/1/p2p/" OTHER, "different"}, {LABEL "." LABEL "." LABEL "." LABEL, "long"}};
	struct endpoint_addrs a = {0};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *problem = endpoint_parse_node(bytes_str(rows[i][0]), 7, &a);

		if (!problem || !strstr(problem, rows[i][1]))
			fail_msg("'%s' %s", rows[i][0], problem ? problem : "was accepted");
		assert_int_equal(a.count, 0);
	}
	assert_string_equal(endpoint_parse_node(BYTES_LIT("a.b"), 0, &a), "needs a port");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_form_becomes_multiaddrs),
		cmocka_unit_test(an_error_names_the_wrong_part),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
