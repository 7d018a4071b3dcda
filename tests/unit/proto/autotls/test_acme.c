/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the ACME client against a scripted certificate authority, with valid and invalid responses. */
#include <string.h>

#include "proto/autotls/acme.h"
#include "tests/unit/proto/autotls/web.h"

#define PROBLEM(type, detail) "{\"type\":\"urn:ietf:params:acme:error:" type "\",\"detail\":\"" detail "\"}"

/* The expected request of each step, and a valid response. */
struct row {
	enum acme_step step;
	const char *method, *url, *head, *body;
};
static const struct row good[] = {
	{ACME_DIRECTORY, "GET", "https://ca.test/dir", "200 OK\r\nX: y",
		"{\"newNonce\":\"https://ca.test/n\",\"newAccount\":\"https://ca.test/a\",\"newOrder\":\"https://ca.test/o\"}"},
	{ACME_NONCE, "HEAD", "https://ca.test/n", "200 OK\r\nReplay-Nonce: 1", ""},
	{ACME_ACCOUNT, "POST", "https://ca.test/a", "201 Made\r\nReplay-Nonce: 2\r\nLocation: https://ca.test/a/7", "{}"},
	{ACME_ORDER, "POST", "https://ca.test/o", "201 Made\r\nReplay-Nonce: 3\r\nLocation: https://ca.test/o/1",
		"{\"status\":\"pending\",\"authorizations\":[\"https://ca.test/z/1\"],\"finalize\":\"https://ca.test/f/1\"}"},
	{ACME_AUTHORIZATION, "POST", "https://ca.test/z/1", "200 OK\r\nReplay-Nonce: 4",
		"{\"status\":\"pending\",\"challenges\":[{\"type\":\"http-01\",\"token\":\"no\",\"url\":\"https://ca.test/x\"},"
		"{\"type\":\"dns-01\",\"token\":\"tok\",\"url\":\"https://ca.test/c/1\"}]}"},
	{ACME_RESPONSE, "POST", "https://ca.test/c/1", "200 OK\r\nReplay-Nonce: 5", "{\"status\":\"processing\"}"},
	{ACME_VALIDATION, "POST", "https://ca.test/z/1", "200 OK\r\nReplay-Nonce: 6", "{\"status\":\"valid\"}"},
	{ACME_FINALIZATION, "POST", "https://ca.test/f/1", "200 OK\r\nReplay-Nonce: 7\r\nRetry-After: 2",
		"{\"status\":\"processing\"}"},
	{ACME_ISSUE, "POST", "https://ca.test/o/1", "200 OK\r\nReplay-Nonce: 8",
		"{\"status\":\"valid\",\"certificate\":\"https://ca.test/cert/1\"}"},
	{ACME_DOWNLOAD, "POST", "https://ca.test/cert/1", "200 OK\r\nReplay-Nonce: 9", "PEM"},
};

struct run {
	struct es256 account, key;
	struct acme a;
	struct response_storage storage;
};

static void begin(struct run *r, const char *directory)
{
	const struct acme_opts opts = {directory, "*.k51.test", "me@test", &r->account, &r->key};

	memset(r, 0, sizeof(*r));
	assert_ok(es256_generate(&r->account));
	assert_ok(es256_generate(&r->key));
	acme_init(&r->a, &opts);
}

static void end(struct run *r)
{
	acme_deinit(&r->a);
	es256_deinit(&r->account);
	es256_deinit(&r->key);
}

static void answer(struct run *r, const char *head, const char *body)
{
	acme_handle_response(&r->a, make_response(&r->storage, head, body), t0);
}

static void play(struct run *r, const struct row *row)
{
	struct https_request q = HTTPS_REQUEST_INIT;

	if (r->a.state == ACME_CHALLENGED)
		acme_published(&r->a);
	if (r->a.state == ACME_WAITING)
		acme_tick(&r->a);
	assert_that(r->a.state == ACME_REQUESTING && r->a.step == row->step, row->url);
	acme_build_request(&r->a, &q);
	assert_string_equal(q.method, row->method);
	assert_string_equal(q.url, row->url);
	assert_that((q.body.len > 0) == (row->step > ACME_NONCE), row->url);
	https_request_deinit(&q);
	answer(r, row->head, row->body);
}

/* Runs the order until the request of `step` is due. */
static void play_until(struct run *r, enum acme_step step)
{
	begin(r, "https://ca.test/dir");
	for (size_t i = 0; good[i].step != step; i++)
		play(r, &good[i]);
	acme_published(&r->a);
	acme_tick(&r->a);
	assert_int_equal(r->a.state, ACME_REQUESTING);
	assert_int_equal(r->a.step, step);
}

static void a_certificate_is_issued(void **state)
{
	struct run r;

	(void)state;
	begin(&r, "https://ca.test/dir");
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
		play(&r, &good[i]);
		assert_int_equal(r.a.state == ACME_CHALLENGED, good[i].step == ACME_AUTHORIZATION);
		if (good[i].step == ACME_FINALIZATION)
			assert_int_equal(mono_since_ms(r.a.until, t0), 2000); /* from Retry-After */
	}
	assert_int_equal(r.a.state, ACME_DONE);
	assert_bytes(buf_bytes(&r.a.chain), BYTES_LIT("PEM"));
	end(&r);
}

static void an_authorized_name_needs_no_challenge(void **state)
{
	struct run r;

	(void)state;
	play_until(&r, ACME_AUTHORIZATION);
	answer(&r, "200 OK\r\nReplay-Nonce: 4", "{\"status\":\"valid\",\"challenges\":[]}");
	assert_int_equal(r.a.step, ACME_FINALIZATION);
	end(&r);
}

static void a_rejected_nonce_is_retried_up_to_a_limit(void **state)
{
	struct run r;

	(void)state;
	play_until(&r, ACME_ORDER);
	for (int i = 1; i < ACME_NONCES_MAX; i++) {
		answer(&r, "400 Bad\r\nReplay-Nonce: again", PROBLEM("badNonce", "used"));
		assert_int_equal(r.a.state, ACME_REQUESTING);
		assert_int_equal(r.a.step, ACME_ORDER);
		assert_string_equal(r.a.nonce, "again");
	}
	answer(&r, "400 Bad\r\nReplay-Nonce: again", PROBLEM("badNonce", "used"));
	assert_int_equal(r.a.state, ACME_FAILED);
	end(&r);
}

static void server_errors_are_quoted(void **state)
{
	struct run r;

	(void)state;
	play_until(&r, ACME_ORDER);
	answer(&r, "429 Slow\r\nReplay-Nonce: 1\r\nRetry-After: 7200",
		PROBLEM("rateLimited", "too many\\ncertificates \\u001b[31m"));
	assert_int_equal(r.a.state, ACME_FAILED);
	assert_int_equal(r.a.retry_after, 7200);
	assert_string_equal(r.a.why,
		"creating the ACME order: rateLimited: too many certificates \\x1b[31m");
	end(&r);

	play_until(&r, ACME_VALIDATION);
	answer(&r, "200 OK\r\nReplay-Nonce: 1",
		"{\"status\":\"invalid\",\"challenges\":[{\"type\":\"dns-01\",\"error\":" PROBLEM("dns", "no TXT") "}]}");
	assert_string_equal(r.a.why, "validating the DNS challenge: dns: no TXT");
	end(&r);

	play_until(&r, ACME_ACCOUNT);
	answer(&r, "500 Oops\r\nX: y", "<html>");
	assert_string_equal(r.a.why, "creating the ACME account: HTTP status 500");
	end(&r);
}

static void polling_ends_after_three_minutes(void **state)
{
	struct run r;
	mono_t now = t0;

	(void)state;
	play_until(&r, ACME_VALIDATION);
	for (int i = 0; r.a.state == ACME_REQUESTING; i++) {
		assert_true(i < 10);
		acme_handle_response(&r.a, make_response(&r.storage, "200 OK\r\nReplay-Nonce: 1", "{\"status\":\"pending\"}"), now);
		now = r.a.until;
		acme_tick(&r.a);
	}
	assert_int_equal(r.a.state, ACME_FAILED);
	assert_non_null(strstr(r.a.why, "within three minutes"));
	assert_true(mono_since_ms(now, t0) > 60000);
	end(&r);
}

static void incomplete_responses_fail_the_order(void **state)
{
	static const struct {
		enum acme_step step;
		const char *head, *body;
	} rows[] = {
		{ACME_DIRECTORY, "200 OK\r\nX: y", "{}"},
		{ACME_DIRECTORY, "200 OK\r\nX: y", "[]"},
		{ACME_DIRECTORY, "200 OK\r\nX: y",
			"{\"newNonce\":\"http://ca.test/n\",\"newAccount\":\"https://ca.test/a\",\"newOrder\":\"https://ca.test/o\"}"},
		{ACME_NONCE, "200 OK\r\nX: y", ""},
		{ACME_ACCOUNT, "201 Made\r\nReplay-Nonce: 2", "{}"},
		{ACME_ORDER, "201 Made\r\nReplay-Nonce: 2\r\nLocation: https://ca.test/o/1", "{\"finalize\":\"https://ca.test/f\"}"},
		{ACME_ORDER, "201 Made\r\nReplay-Nonce: 2\r\nLocation: https://ca.test/o/1",
			"{\"finalize\":\"https://ca.test/f\",\"authorizations\":\"https://ca.test/z\"}"},
		{ACME_AUTHORIZATION, "200 OK\r\nReplay-Nonce: 2", "{\"status\":\"pending\",\"challenges\":[7,{\"type\":\"http-01\"}]}"},
		{ACME_AUTHORIZATION, "200 OK\r\nReplay-Nonce: 2", "{\"challenges\":[{\"type\":\"dns-01\",\"url\":\"https://ca.test/c\"}]}"},
		{ACME_ISSUE, "200 OK\r\nReplay-Nonce: 2", "{\"status\":\"valid\"}"},
		{ACME_ISSUE, "200 OK\r\nReplay-Nonce: 2", "{\"status\":\"invalid\"}"},
		{ACME_DOWNLOAD, "200 OK\r\nReplay-Nonce: 2", ""},
	};
	struct run r;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		play_until(&r, rows[i].step);
		answer(&r, rows[i].head, rows[i].body);
		assert_that(r.a.state == ACME_FAILED && r.a.why[0], rows[i].body);
		end(&r);
	}
}

static void a_network_error_or_invalid_url_fails_the_order(void **state)
{
	const struct https_response none = {.why = "cannot connect to the server: refused"};
	struct run r;

	(void)state;
	begin(&r, "https://ca.test/dir");
	acme_handle_response(&r.a, &none, t0);
	assert_string_equal(r.a.why, "fetching the ACME directory: cannot connect to the server: refused");
	end(&r);
	begin(&r, "http://ca.test/dir");
	assert_int_equal(r.a.state, ACME_FAILED);
	end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_certificate_is_issued),
		cmocka_unit_test(an_authorized_name_needs_no_challenge),
		cmocka_unit_test(a_rejected_nonce_is_retried_up_to_a_limit),
		cmocka_unit_test(server_errors_are_quoted),
		cmocka_unit_test(polling_ends_after_three_minutes),
		cmocka_unit_test(incomplete_responses_fail_the_order),
		cmocka_unit_test(a_network_error_or_invalid_url_fails_the_order),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
