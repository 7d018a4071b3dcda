/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a series of broker responses: "HEAD\0BODY\0HEAD\0BODY…". No input has a valid signature of our
 * challenge, so the client must never send its token or addresses, and never succeed. */
#include <string.h>

#include "proto/autotls/broker.h"
#include "proto/base/err.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes next_part(struct bytes *rest)
{
	const uint8_t *end = rest->len ? memchr(rest->at, '\0', rest->len) : NULL;
	struct bytes part = end ? bytes_head(*rest, (size_t)(end - rest->at)) : *rest;

	*rest = end ? bytes_from(*rest, part.len + 1) : BYTES_NONE;
	return part;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes rest = bytes_of(data, size);
	struct rng_seeded rng;
	struct key_pair us;
	struct maddr addr = MADDR_NONE;
	struct broker b;
	uint8_t seed[32] = {2};

	rng_seed(&rng, 1);
	key_from_seed(seed, &us);
	broker_init(&b, &(struct broker_opts){"https://registration.test", &us, &rng.rng, "token", "value", &addr, 1});
	while (rest.len && b.state == BROKER_REQUESTING) {
		struct https_request q = HTTPS_REQUEST_INIT;
		struct http1_head h;
		struct bytes head = next_part(&rest), body = next_part(&rest);

		broker_build_request(&b, &q);
		CHECK(!q.body.len && !memmem(q.fields.data, q.fields.len, "\r\nForge-Authorization:", 22));
		CHECK(q.fields.len > 2 && memcmp(q.fields.data + q.fields.len - 2, "\r\n", 2) == 0);
		https_request_deinit(&q);
		if (http1_response_head(head, &h))
			break;
		broker_handle_response(&b, &(struct https_response){.head = &h, .body = body});
	}
	CHECK(b.state != BROKER_DONE);
	for (const char *c = b.why; *c; c++)
		CHECK(*c >= ' ' && *c < 0x7f);
	broker_deinit(&b);
	return 0;
}
