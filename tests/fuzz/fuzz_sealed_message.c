/* SPDX-License-Identifier: Apache-2.0 */
/* The first byte selects a store-and-forward message: a hold request, published keys, a sealed message or a summary.
 * Parsed values must respect the limits, and no sealed message from the fuzzer may decrypt. */
#include "proto/base/err.h"
#include "proto/messages/sealed_message.h"
#include "proto/messages/summary.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_hold(struct bytes in)
{
	struct buf again = BUF_INIT;
	struct peer_id to, back;
	struct bytes inner, same;

	if (sealed_parse_hold(in, &to, &inner))
		return;
	sealed_encode_hold(&again, &to, inner);
	CHECK(sealed_parse_hold(buf_bytes(&again), &back, &same) == 0 && peer_id_eq(&to, &back) && bytes_eq(inner, same));
	buf_deinit(&again);
}

static void check_keys(struct bytes in)
{
	static struct seal_keys k;

	if (seal_keys_parse(in, &k) == 0)
		CHECK(k.count <= SEALED_KEYS_MAX && !peer_id_is_none(&k.of));
}

static void check_open(struct bytes in)
{
	static const uint8_t seed[32] = {7};
	struct seal_secret secret = {{{9}}, {9}};
	struct buf out = BUF_INIT;
	struct key_pair self;

	key_from_seed(seed, &self);
	if (sealed_get_key(in, &secret.key))
		CHECK(sealed_message_open(&out, in, &secret, &self, NULL) != 0);
	CHECK(sealed_message_open(&out, in, NULL, &self, NULL) != 0);
	CHECK(out.len == 0);
	buf_deinit(&out);
}

static void check_summary(struct bytes in)
{
	static struct summary s;
	struct buf response = BUF_INIT;

	s.count = 1;
	if (summary_parse_response(in, &s) == 0)
		CHECK(s.entries[0].state <= SUMMARY_CLOSED && s.entries[0].command.state < COMMAND_STATE_COUNT);
	if (summary_parse_request(in, &s))
		return;
	summary_encode_response(&response, &s);
	CHECK(s.count <= SUMMARY_IDS_MAX && summary_parse_response(buf_bytes(&response), &s) == 0);
	buf_deinit(&response);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const checks[])(struct bytes in) = {check_hold, check_keys, check_open, check_summary};

	if (size)
		checks[data[0] % 4](bytes_of(data + 1, size - 1));
	return 0;
}
