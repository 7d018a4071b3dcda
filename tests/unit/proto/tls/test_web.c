/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/tls/web.h"

#include <time.h>

#include "proto/tls/tls.h"
#include "proto/autotls/schedule.h"
#include "tests/lib/authority.h"
#include "tests/lib/p2ptest.h"

static struct authority ca;
static struct web client, server;

static int setup(void **state)
{
	(void)state;
	authority_init(&ca);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	web_deinit(&client);
	web_deinit(&server);
	authority_deinit(&ca);
	return 0;
}

static struct web_cert *server_cert(const char *names, int days)
{
	struct buf cert = BUF_INIT, key = BUF_INIT;
	struct web_cert *c;
	const char *why;

	authority_sign(&ca, names, days, &cert, &key);
	assert_ok(web_cert_server(buf_bytes(&cert), buf_bytes(&key), &c, &why));
	buf_deinit(&cert);
	buf_deinit(&key);
	return c;
}

/* Delivers the pending output of one side to the other, in pieces of `cut` bytes. */
static int deliver(struct web *from, struct web *to, size_t cut, struct buf *out)
{
	struct buf wire = BUF_INIT;
	int err = 0;

	buf_swap(&wire, &from->wire);
	for (struct bytes in = buf_bytes(&wire); !err && in.len; in = bytes_from(in, cut))
		err = web_recv(to, bytes_head(in, cut), out);
	buf_deinit(&wire);
	return err;
}

/* Runs a handshake between a client for `host` and a server for `names`. Returns the client's result. */
static int run_handshake(const char *host, const char *names, int days, size_t cut)
{
	struct web_cert *theirs = server_cert(names, days), *ours;
	struct buf out = BUF_INIT;
	int err = 0;

	assert_ok(web_cert_client(buf_bytes(&ca.pem), &ours));
	web_init(&client, ours, host);
	web_init(&server, theirs, NULL);
	web_cert_release(ours);
	web_cert_release(theirs); /* the sessions hold their own references */
	for (int i = 0; i < 3 && !err; i++) {
		assert_ok(deliver(&client, &server, cut, &out));
		err = deliver(&server, &client, cut, &out);
	}
	assert_int_equal(out.len, 0);
	buf_deinit(&out);
	return err;
}

static void data_flows_both_ways_with_any_fragmentation(void **state)
{
	static uint8_t much[100000];

	(void)state;
	for (size_t cut = 1; cut < 20000; cut = 3 * cut + 1) {
		struct buf out = BUF_INIT;

		assert_ok(run_handshake("node.example.org", "other.example.org,node.example.org", 30, cut));
		assert_true(client.is_ready && server.is_ready);
		assert_ok(web_seal(&client, bytes_of(much, sizeof(much))));
		assert_ok(deliver(&client, &server, cut, &out));
		assert_bytes(buf_bytes(&out), bytes_of(much, sizeof(much)));
		buf_reset(&out);
		assert_ok(web_seal(&server, BYTES_LIT("answer")));
		web_shutdown(&server);
		assert_err(deliver(&server, &client, cut, &out), P2P_ERR_CLOSED);
		assert_string_equal(client.why, "web_closed");
		assert_bytes(buf_bytes(&out), BYTES_LIT("answer"));
		buf_deinit(&out);
		web_deinit(&client);
		web_deinit(&server);
	}
}

static void a_certificate_for_an_ip_address_is_verified(void **state)
{
	(void)state;
	assert_ok(run_handshake("192.0.2.7", "192.0.2.7", 30, 5000));
	assert_true(client.is_ready);
}

static void a_certificate_for_another_host_is_refused(void **state)
{
	(void)state;
	assert_err(run_handshake("node.example.org", "example.org", 30, 5000), P2P_ERR_SIGNATURE);
	assert_string_equal(client.why, "web_cert");
	assert_false(client.is_ready);
}

static void an_expired_certificate_is_refused(void **state)
{
	(void)state;
	assert_err(run_handshake("example.org", "example.org", 0, 5000), P2P_ERR_SIGNATURE);
}

static void an_untrusted_issuer_is_refused_with_an_alert(void **state)
{
	struct authority untrusted = ca;
	struct web_cert *theirs = server_cert("example.org", 30), *ours;
	struct buf out = BUF_INIT;

	(void)state;
	authority_init(&ca);
	assert_ok(web_cert_client(buf_bytes(&ca.pem), &ours));
	web_init(&client, ours, "example.org");
	web_init(&server, theirs, NULL);
	web_cert_release(ours);
	web_cert_release(theirs);
	assert_ok(deliver(&client, &server, 5000, &out));
	assert_err(deliver(&server, &client, 5000, &out), P2P_ERR_SIGNATURE);
	assert_err(deliver(&client, &server, 5000, &out), P2P_ERR_REFUSED);
	assert_string_equal(server.why, "web_alert");
	authority_deinit(&untrusted);
}

static void non_tls_input_ends_the_session(void **state)
{
	struct web_cert *c = server_cert("example.org", 30);
	struct buf out = BUF_INIT;

	(void)state;
	web_init(&server, c, NULL);
	web_cert_release(c);
	assert_err(web_recv(&server, BYTES_LIT("GET / HTTP/1.1\r\nHost: a\r\n\r\n"), &out), P2P_ERR_PROTOCOL);
	assert_string_equal(server.why, "web_protocol");
	assert_err(web_recv(&server, BYTES_LIT("x"), &out), P2P_ERR_CLOSED);
}

static void names_and_expiry_are_read_from_the_certificate(void **state)
{
	struct web_cert *c = server_cert("*.example.org,a.example.org,192.0.2.1,b.example.org", 30);

	(void)state;
	assert_int_equal(c->name_count, 2);
	assert_string_equal(c->names[0], "a.example.org");
	assert_string_equal(c->names[1], "b.example.org");
	assert_in_range(c->until.sec - time(NULL), 28 * 86400, 29 * 86400);
	web_cert_release(c);
}

static void an_invalid_certificate_or_key_is_explained(void **state)
{
	struct buf cert = BUF_INIT, key = BUF_INIT, other = BUF_INIT;
	struct web_cert *c;
	const char *why;

	(void)state;
	authority_sign(&ca, "example.org", 30, &cert, &key);
	authority_sign(&ca, "example.org", 30, &other, &other);
	assert_err(web_cert_server(buf_bytes(&key), buf_bytes(&key), &c, &why), P2P_ERR_INVALID);
	assert_string_equal(why, "the certificate is not in PEM format");
	assert_err(web_cert_server(buf_bytes(&cert), buf_bytes(&cert), &c, &why), P2P_ERR_INVALID);
	assert_string_equal(why, "the key is not an unencrypted PEM key");
	assert_err(web_cert_server(buf_bytes(&cert), buf_bytes(&other), &c, &why), P2P_ERR_MISMATCH);
	assert_string_equal(why, "the certificate does not match the key");
	assert_err(web_cert_server(BYTES_NONE, BYTES_NONE, &c, &why), P2P_ERR_INVALID);
	assert_err(web_cert_client(BYTES_LIT("nobody"), &c), P2P_ERR_INVALID);
	buf_deinit(&cert);
	buf_deinit(&key);
	buf_deinit(&other);
}

static void the_notice_of_expiry_depends_on_the_lifetime(void **state)
{
	static const struct {
		int64_t lifetime_h, notice_h;
	} cases[] = {{160, 40}, {1080, 270}, {2160, 336}, {8760, 336}};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct web_cert c = {.from = {.sec = 1800000000}};

		c.until = wall_add_sec(c.from, cases[i].lifetime_h * 3600);
		assert_false(web_cert_is_expiring(&c, autotls_renewal_time(c.from, c.until)));
		assert_false(web_cert_is_expiring(&c, wall_add_sec(c.until, -cases[i].notice_h * 3600 - 1)));
		assert_true(web_cert_is_expiring(&c, wall_add_sec(c.until, -cases[i].notice_h * 3600 + 1)));
		assert_true(web_cert_is_expiring(&c, wall_add_sec(c.until, 1)));
	}
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(data_flows_both_ways_with_any_fragmentation),
		TEST(a_certificate_for_an_ip_address_is_verified),
		TEST(a_certificate_for_another_host_is_refused),
		TEST(an_expired_certificate_is_refused),
		TEST(an_untrusted_issuer_is_refused_with_an_alert),
		TEST(non_tls_input_ends_the_session),
		TEST(names_and_expiry_are_read_from_the_certificate),
		TEST(an_invalid_certificate_or_key_is_explained),
		cmocka_unit_test(the_notice_of_expiry_depends_on_the_lifetime),
	};

	return tls_global_init() ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
