/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/http/reply.h"

#include "tests/lib/p2ptest.h"

#define OK      "HTTP/1.1 200 OK\r\n"
#define CHUNKED OK "Transfer-Encoding: chunked\r\n\r\n"
#define BODY_MAX 100

/* Feeds all of `in` to the parser, in pieces of `cut` bytes. */
static int read_cut(struct reply *r, struct bytes in, size_t cut)
{
	int err = 0;

	reply_init(r, false, BODY_MAX);
	for (; !err && in.len; in = bytes_from(in, cut))
		err = reply_recv(r, bytes_head(in, cut));
	return err;
}

static void the_body_survives_any_framing_and_fragmentation(void **state)
{
	static const char *const answers[] = {
		OK "Content-Length: 11\r\nX-A: b\r\n\r\nhello world",
		OK "content-length: 11\r\n\r\nhello worldand more that nobody asked for",
		OK "X-A: b\r\n\r\nhello world",
		CHUNKED "5\r\nhello\r\n6\r\n world\r\n0\r\n\r\n",
		CHUNKED "00B;name=\"v\"\r\nhello world\r\n0\r\nExpires: never\r\n\r\n",
		"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n"
		OK "Content-Length: 11\r\n\r\nhello world",
	};

	(void)state;
	for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++)
		for (size_t cut = 1; cut <= strlen(answers[i]); cut++) {
			struct reply r;

			assert_ok(read_cut(&r, bytes_str(answers[i]), cut));
			assert_ok(reply_end(&r));
			assert_int_equal(r.head.status, 200);
			assert_bytes(buf_bytes(&r.body), BYTES_LIT("hello world"));
			reply_deinit(&r);
		}
}

static void some_responses_have_no_body(void **state)
{
	struct reply r;

	(void)state;
	reply_init(&r, true, BODY_MAX);
	assert_ok(reply_recv(&r, BYTES_LIT(OK "Content-Length: 5000\r\nReplay-Nonce: abc\r\n\r\n")));
	assert_int_equal(r.state, REPLY_WHOLE);
	assert_bytes(http1_field(&r.head, "replay-nonce", 0)->value, BYTES_LIT("abc"));
	reply_deinit(&r);
	assert_ok(read_cut(&r, BYTES_LIT("HTTP/1.1 204 No Content\r\n\r\n"), 9));
	assert_int_equal(r.state, REPLY_WHOLE);
	reply_deinit(&r);
	assert_ok(read_cut(&r, BYTES_LIT(OK "Content-Length: 0\r\n\r\n"), 9));
	assert_int_equal(r.state, REPLY_WHOLE);
	reply_deinit(&r);
}

static void a_truncated_response_is_an_error(void **state)
{
	static const char *const cut[] = {"", "HTTP/1.1 200 OK\r\n", OK "Content-Length: 11\r\n\r\nhello worl",
		CHUNKED "5\r\nhello\r\n", CHUNKED "5\r\nhello\r\n0\r\n", "HTTP/1.1 100 Continue\r\n\r\n"};
	struct reply r;

	(void)state;
	for (size_t i = 0; i < sizeof(cut) / sizeof(cut[0]); i++) {
		assert_ok(read_cut(&r, bytes_str(cut[i]), 4));
		assert_err(reply_end(&r), P2P_ERR_TRUNCATED);
		reply_deinit(&r);
	}
}

static void ambiguous_responses_are_refused(void **state)
{
	static const struct {
		const char *text;
		int err;
	} bad[] = {
		{OK "Content-Length: 1\r\nContent-Length: 1\r\n\r\na", P2P_ERR_PROTOCOL},
		{OK "Content-Length: 1, 1\r\n\r\na", P2P_ERR_PROTOCOL},
		{OK "Content-Length: +1\r\n\r\na", P2P_ERR_PROTOCOL},
		{OK "Content-Length:\r\n\r\na", P2P_ERR_PROTOCOL},
		{OK "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{OK "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n", P2P_ERR_UNSUPPORTED},
		{OK "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{"HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{"HTTP/1.1 101 Switching Protocols\r\n\r\n", P2P_ERR_PROTOCOL},
		{CHUNKED "\r\n\r\n", P2P_ERR_PROTOCOL},
		{CHUNKED "0x1\r\na\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{CHUNKED "1\na\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{CHUNKED "1\r\nab\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{CHUNKED "1;\ra\r\na\r\n0\r\n\r\n", P2P_ERR_PROTOCOL},
		{"SSH-2.0-OpenSSH\r\n", P2P_ERR_PROTOCOL},
	};
	struct reply r;

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		for (size_t cut = 1; cut < 100; cut += 13) {
			assert_that(read_cut(&r, bytes_str(bad[i].text), cut) == bad[i].err, bad[i].text);
			reply_deinit(&r);
		}
}

static void size_limits_are_enforced(void **state)
{
	struct buf text = BUF_INIT;
	struct reply r;

	(void)state;
	assert_err(read_cut(&r, BYTES_LIT(OK "Content-Length: 101\r\n\r\n"), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);
	assert_err(read_cut(&r, BYTES_LIT(OK "Content-Length: 99999999999999999999\r\n\r\n"), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);
	assert_err(read_cut(&r, BYTES_LIT(CHUNKED "65\r\n"), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);
	assert_err(read_cut(&r, BYTES_LIT(CHUNKED "100000000000000001\r\n"), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);

	assert_ok(buf_put_str(&text, OK "\r\n"));
	memset(buf_grow(&text, BODY_MAX), 'a', BODY_MAX);
	assert_ok(read_cut(&r, buf_bytes(&text), 30));
	assert_err(reply_recv(&r, BYTES_LIT("a")), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);

	buf_reset(&text);
	assert_ok(buf_put_str(&text, CHUNKED "1;"));
	memset(buf_grow(&text, REPLY_LINE_BYTES_MAX), 'a', REPLY_LINE_BYTES_MAX);
	assert_err(read_cut(&r, buf_bytes(&text), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);

	buf_reset(&text);
	assert_ok(buf_put_str(&text, CHUNKED "0\r\n"));
	for (int i = 0; i <= HTTP1_FIELDS_MAX; i++)
		assert_ok(buf_put_str(&text, "a: b\r\n"));
	assert_err(read_cut(&r, buf_bytes(&text), 30), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);

	buf_reset(&text);
	assert_ok(buf_put_str(&text, OK "X: "));
	memset(buf_grow(&text, HTTP1_HEAD_BYTES_MAX), 'a', HTTP1_HEAD_BYTES_MAX);
	assert_err(read_cut(&r, buf_bytes(&text), 1000), P2P_ERR_TOO_LARGE);
	reply_deinit(&r);

	buf_reset(&text);
	for (int i = 0; i <= REPLY_INTERIM_MAX; i++)
		assert_ok(buf_put_str(&text, "HTTP/1.1 100 Continue\r\n\r\n"));
	assert_err(read_cut(&r, buf_bytes(&text), 1000), P2P_ERR_PROTOCOL);
	reply_deinit(&r);
	buf_deinit(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_body_survives_any_framing_and_fragmentation),
		cmocka_unit_test(some_responses_have_no_body),
		cmocka_unit_test(a_truncated_response_is_an_error),
		cmocka_unit_test(ambiguous_responses_are_refused),
		cmocka_unit_test(size_limits_are_enforced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
