/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a series of ACME responses: "HEAD\0BODY\0HEAD\0BODY…". The client must stay within its limits, send
 * requests only to valid URLs, and produce printable one-line errors. */
#include <string.h>

#include "proto/autotls/acme.h"
#include "proto/base/err.h"
#include "proto/http/url.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes next_part(struct bytes *rest)
{
	const uint8_t *end = rest->len ? memchr(rest->at, '\0', rest->len) : NULL;
	struct bytes part = end ? bytes_head(*rest, (size_t)(end - rest->at)) : *rest;

	*rest = end ? bytes_from(*rest, part.len + 1) : BYTES_NONE;
	return part;
}

static void check_request(struct acme *a)
{
	struct https_request q = HTTPS_REQUEST_INIT;
	struct url url;

	acme_build_request(a, &q);
	CHECK(url_parse(bytes_str(q.url), &url) == 0);
	CHECK(a->step <= ACME_NONCE || q.body.len);
	https_request_deinit(&q);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct es256 key;
	const struct acme_opts opts = {"https://ca.test/dir", "*.k51.test", "", &key, &key};
	struct bytes rest = bytes_of(data, size);
	mono_t now = {NS_PER_SEC};
	struct acme a;

	if (!key.key)
		CHECK(es256_generate(&key) == 0);
	acme_init(&a, &opts);
	while (rest.len && a.state != ACME_DONE && a.state != ACME_FAILED) {
		struct http1_head h;
		struct bytes head = next_part(&rest), body = next_part(&rest);

		acme_published(&a);
		if (a.state == ACME_WAITING) {
			CHECK(mono_before(now, a.until) && !mono_before(a.give_up, a.until));
			now = a.until;
			acme_tick(&a);
		}
		check_request(&a);
		if (http1_response_head(head, &h))
			break;
		acme_handle_response(&a, &(struct https_response){.head = &h, .body = body}, now);
		CHECK(a.nonces < ACME_NONCES_MAX || a.state == ACME_FAILED);
	}
	for (const char *c = a.why; *c; c++)
		CHECK(*c >= ' ' && *c < 0x7f);
	CHECK((a.state == ACME_FAILED) == (a.why[0] != '\0'));
	acme_deinit(&a);
	return 0;
}
