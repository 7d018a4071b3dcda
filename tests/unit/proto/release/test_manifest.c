/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/release/manifest.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/base/rfc3339.h"
#include "tests/lib/p2ptest.h"

/* Signed with the keys of the seeds 01… and 02… by tests/e2e/signing.py, an independent implementation. */
static const char known[] =
	"p2pos release 1\n"
	"version 20261120-0800\n"
	"channels stable develop\n"
	"since 20260101-0000\n"
	"valid 2026-11-20T08:00:00Z 2026-12-20T08:00:00Z\n"
	"file linux-amd64 p2pos-20261120-0800-linux-amd64.tar.gz 1512345 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\n"
	"file linux-arm64 p2pos-20261120-0800-linux-arm64.tar.gz 1412345 fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210\n"
	"signed CAESIIqI4910CfGV/VLbLTy6XXLKZwm/HZQSG/N0iAG0D29c Bnmd7pY3/w8ezmH35/iSTZb8gTFw3wJJ0CWAYfe98cPc7989+oJA9cg3zHhVgStmC59YmucGPC4gkmJr7xiZBA==\n"
	"signed CAESIIE5dw6ofRdfVqNUZsNMfszLjYqRtO43ol32D1uPybOU NDw2zBuy6vm/QYY/RzOmAwxoTvu4NtbfUpujjCYnuKND/4adclsz+zjJQCbsSV3zB0/nGImRxxVkqq8Iz+ipDQ==\n";

/* A host on 2026-11-25 that has the previous version and trusts keys 1 to 3. */
static struct release_host here(void)
{
	struct release_host h = {.key_count = 3, .channel = BYTES_LIT("stable"), .system = BYTES_LIT("linux-amd64"),
		.installed = BYTES_LIT("20261104-0910"), .seen = BYTES_LIT("20261104-0910")};

	(void)rfc3339_parse(BYTES_LIT("2026-11-25T00:00:00Z"), &h.now);
	for (uint8_t n = 1; n <= 3; n++) {
		struct key_pair k;
		uint8_t seed[32];

		memset(seed, n, sizeof(seed));
		key_from_seed(seed, &k);
		key_public_of(&k, &h.keys[n - 1]);
	}
	return h;
}

static void sign_by(struct buf *text, uint8_t n)
{
	struct key_pair k;
	uint8_t seed[32];

	memset(seed, n, sizeof(seed));
	key_from_seed(seed, &k);
	assert_ok(manifest_sign(text, &k));
}

/* Returns the verdict for `lines` signed with keys 1 and 2. */
static enum release_verdict verdict_of(const char *lines, const struct release_host *h)
{
	struct buf text = BUF_INIT;
	struct release r;
	enum release_verdict v;

	assert_ok(buf_put_str(&text, lines));
	sign_by(&text, 1);
	sign_by(&text, 2);
	v = release_validate(buf_bytes(&text), h, &r);
	buf_deinit(&text);
	return v;
}

/* Returns `known` without its signatures, and with `from` replaced by `to`. */
static char *changed(const char *from, const char *to)
{
	static char text[1024];
	size_t len = (size_t)(strstr(known, "signed ") - known);
	const char *at = strstr(known, from);

	assert_non_null(at);
	(void)snprintf(text, sizeof(text), "%.*s%s%.*s", (int)(at - known), known, to, (int)(len - (size_t)(at - known) - strlen(from)),
		at + strlen(from));
	return text;
}

static void a_manifest_with_two_signatures_is_accepted(void **state)
{
	struct release_host h = here();
	struct release r;

	(void)state;
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_NEWER);
	assert_bytes(r.version, BYTES_LIT("20261120-0800"));
	assert_bytes(r.file, BYTES_LIT("p2pos-20261120-0800-linux-amd64.tar.gz"));
	assert_int_equal(r.size, 1512345);
	assert_bytes(bytes_head(r.sha256, 6), BYTES_LIT("012345"));
	h.system = BYTES_LIT("linux-arm64");
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_NEWER);
	assert_int_equal(r.size, 1412345);
}

static void one_key_is_not_enough_however_often_it_signs(void **state)
{
	const char *second = strstr(strstr(known, "signed ") + 1, "signed ");
	struct release_host h = here();
	struct buf text = BUF_INIT;
	struct release r;

	(void)state;
	assert_ok(buf_put(&text, bytes_of(known, (size_t)(second - known))));
	assert_int_equal(release_validate(buf_bytes(&text), &h, &r), RELEASE_UNSIGNED);
	assert_ok(buf_put(&text, bytes_of(strstr(known, "signed "), (size_t)(second - strstr(known, "signed ")))));
	h.keys[1] = h.keys[2] = h.keys[0];
	assert_int_equal(release_validate(buf_bytes(&text), &h, &r), RELEASE_UNSIGNED);
	sign_by(&text, 9); /* an untrusted key */
	assert_int_equal(release_validate(buf_bytes(&text), &h, &r), RELEASE_UNSIGNED);
	buf_deinit(&text);
	h = here();
	h.key_count = 0;
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_UNSIGNED);
}

static void signing_twice_or_signing_other_text_is_refused(void **state)
{
	struct buf text = BUF_INIT;
	uint8_t seed[32] = {1, 1, 1};
	struct key_pair k;

	(void)state;
	key_from_seed(seed, &k);
	assert_ok(buf_put_str(&text, "something else\n"));
	assert_err(manifest_sign(&text, &k), P2P_ERR_INVALID);
	buf_reset(&text);
	assert_ok(buf_put_str(&text, "p2pos release 1\nno end"));
	assert_ok(manifest_sign(&text, &k));
	assert_err(manifest_sign(&text, &k), P2P_ERR_EXISTS);
	buf_deinit(&text);
}

static void each_rule_has_its_own_verdict(void **state)
{
	struct release_host h = here();
	struct release r;

	(void)state;
	assert_int_equal(verdict_of(changed("p2pos release 1", "p2pos release 1"), &h), RELEASE_NEWER);
	assert_int_equal(verdict_of(changed("linux-amd64 ", "linux-riscv64 "), &h), RELEASE_SYSTEM);
	assert_int_equal(verdict_of(changed("stable develop", "develop"), &h), RELEASE_CHANNEL);
	assert_int_equal(verdict_of(changed("version 20261120-0800", "version 20261120-0800-dev"), &h), RELEASE_CHANNEL);
	assert_int_equal(verdict_of(changed("since 20260101-0000", "since 20261105-0000"), &h), RELEASE_GAP);
	assert_int_equal(verdict_of(changed("since 20260101-0000\n", ""), &h), RELEASE_NEWER);
	h.seen = BYTES_LIT("20261121-0000");
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_OLDER);
	h.seen = h.installed = BYTES_LIT("20261120-0800");
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_CURRENT);
	h = here();
	(void)rfc3339_parse(BYTES_LIT("2026-11-20T07:59:59Z"), &h.now);
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_EARLY);
	(void)rfc3339_parse(BYTES_LIT("2026-12-20T08:00:00Z"), &h.now);
	assert_int_equal(release_validate(bytes_str(known), &h, &r), RELEASE_EXPIRED);
}

static void a_signed_but_malformed_manifest_is_refused(void **state)
{
	static const char *const odd[][2] = {{"version 20261120-0800", "version 1.2"}, {"version 20261120-0800", "version v20261120-0800"},
		{"version", "Version"}, {"channels", "channel"}, {"since 20260101-0000", "since ever"}, {"12-20T", "12-22T"}, {"12-20T08:00:00Z", "never"},
		{"valid 2026-11-20T08:00:00Z 2026-12-20T08:00:00Z\n", ""}, {" p2pos-20261120-0800-linux-amd64", " ../p2pos"},
		{" p2pos-20261120-0800-linux-amd64", " .p2pos"}, {" p2pos-20261120-0800-linux-amd64", " -p2pos"}, {"1512345", "0"},
		{"1512345", "67108865"}, {"1512345", "99999999999999999999999"}, {"1512345", "-1"}, {"1512345", ""}, {"0123456789abcdef\n", "0123456789abcde\n"},
		{"file linux-arm64", "note\nfile linux-arm64"}};
	struct release_host h = here();

	(void)state;
	for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++)
		assert_that(verdict_of(changed(odd[i][0], odd[i][1]), &h) == RELEASE_MALFORMED, odd[i][1]);
}

/* Flipping a bit in the signed lines or truncating the manifest makes it unsigned. */
static void any_modification_invalidates_the_signatures(void **state)
{
	struct release_host h = here();
	size_t lines = (size_t)(strstr(known, "signed ") - known), len = sizeof(known) - 1;
	char text[sizeof(known)];
	struct release r;

	(void)state;
	for (size_t i = 0; i < len; i++) {
		memcpy(text, known, sizeof(known));
		text[i] ^= (char)(1 << i % 7);
		if (i < lines || text[i] == '\n')
			assert_int_equal(release_validate(bytes_of(text, len), &h, &r), RELEASE_UNSIGNED);
		assert_int_equal(release_validate(bytes_of(known, i), &h, &r), RELEASE_UNSIGNED);
	}
}

static void an_oversized_manifest_is_refused_unread(void **state)
{
	struct release_host h = here();
	struct buf text = BUF_INIT;
	struct release r;

	(void)state;
	assert_ok(buf_put(&text, bytes_str(known)));
	while (buf_bytes(&text).len < MANIFEST_BYTES_MAX)
		assert_ok(buf_put_str(&text, "\n"));
	assert_int_equal(release_validate(buf_bytes(&text), &h, &r), RELEASE_NEWER);
	assert_ok(buf_put_str(&text, "\n"));
	assert_int_equal(release_validate(buf_bytes(&text), &h, &r), RELEASE_UNSIGNED);
	buf_deinit(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_manifest_with_two_signatures_is_accepted),
		cmocka_unit_test(one_key_is_not_enough_however_often_it_signs),
		cmocka_unit_test(signing_twice_or_signing_other_text_is_refused),
		cmocka_unit_test(each_rule_has_its_own_verdict),
		cmocka_unit_test(a_signed_but_malformed_manifest_is_refused),
		cmocka_unit_test(any_modification_invalidates_the_signatures),
		cmocka_unit_test(an_oversized_manifest_is_refused_unread),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
