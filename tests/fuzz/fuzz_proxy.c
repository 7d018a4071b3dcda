/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a proxy's response, for both protocols, with and without credentials. It is also parsed as a URL, an
 * exception, a credentials file and a host name. */
#include "proto/proxy/handshake.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Reading the wanted amounts gives the same result as one large read, and consumes no byte of the tunnel. */
static void check_handshake(enum proxy_kind kind, const struct proxy_credentials *credentials, struct bytes in)
{
	static const struct proxy_target target = {.name = "x.test", .ip.port = 443};
	struct proxy_handshake whole, pieces;
	size_t used, read = 0;

	proxy_handshake_init(&whole, kind, &target, credentials);
	proxy_handshake_init(&pieces, kind, &target, credentials);
	used = proxy_handshake_recv(&whole, in);
	while (read < in.len && proxy_handshake_wants(&pieces)) {
		struct bytes piece = bytes_head(bytes_from(in, read), proxy_handshake_wants(&pieces));

		(void)proxy_handshake_recv(&pieces, piece);
		read += piece.len;
	}
	CHECK(used <= PROXY_RESPONSE_BYTES_MAX + 1);
	CHECK(whole.result.outcome == pieces.result.outcome);
	CHECK(whole.result.outcome != PROXY_OPEN || read == used);
	CHECK(bytes_eq(buf_bytes(&whole.out), buf_bytes(&pieces.out)));
	proxy_handshake_deinit(&whole);
	proxy_handshake_deinit(&pieces);
}

static void check_settings(struct bytes in)
{
	char url[PROXY_URL_SIZE], again[PROXY_URL_SIZE], host[PROXY_TARGET_SIZE];
	struct proxy_settings s = {0};
	struct proxy_credentials c;
	struct proxy_target t;

	if (!proxy_parse_url(in, &s)) {
		CHECK(!strchr(proxy_format_url(&s, url), '@'));
		CHECK(!proxy_parse_url(bytes_str(url), &s));
		CHECK(strcmp(url, proxy_format_url(&s, again)) == 0);
	}
	if (proxy_parse_credentials(in, &c) == 0)
		CHECK(c.user[0] && !strpbrk(c.user, ":\r\n") && !strpbrk(c.password, "\r\n"));
	s.kind = PROXY_HTTP;
	if (proxy_target_from_name(in, 443, &t))
		return;
	CHECK(!strpbrk(proxy_format_target(&t, host), " \r\n"));
	if (!proxy_add_exception(&s, in))
		CHECK(!proxy_covers(&s, &t));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct proxy_credentials credentials[] = {{"", ""}, {"alice", "secret"}};
	struct proxy_settings s = {0};

	for (size_t i = 0; i < 2; i++) {
		check_handshake(PROXY_HTTP, &credentials[i], bytes_of(data, size));
		check_handshake(PROXY_SOCKS5, &credentials[i], bytes_of(data, size));
	}
	check_settings(bytes_of(data, size));
	CHECK((proxy_add_exception(&s, bytes_of(data, size)) == NULL) == (s.exception_count == 1));
	return 0;
}
