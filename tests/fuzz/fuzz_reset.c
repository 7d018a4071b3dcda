/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_reset.c: the input is a reset in JSON, and also the raw pieces of its `void` field. Whatever parses must
 * round-trip, and the next reset must keep the revocations. */
#include <stdlib.h>

#include "proto/p2pos/json.h"
#include "proto/p2pos/reset.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
	if (!holds)
		abort();
}

static void check(const struct reset *r)
{
	static const struct json_limits limits = {8192, 64, 512};
	uint8_t hash[32] = "whatever they stand for";
	struct reset next = reset_after(r, r->until, hash), again;
	struct peer_id admin = {0};
	struct buf text = BUF_INIT;
	json_t *o = NULL;
	size_t i;

	for (i = 0; reset_revoked_at(r, i, &admin); i++) {
		require(reset_is_revoked(r, &admin));
		require(i >= RESET_REVOKED_MAX || reset_is_revoked(&next, &admin));
	}
	require(i <= RESET_VOID_MAX / 5);
	require(reset_is_exempt(&next, hash) && !reset_refuses(&next, &admin, hash));
	reset_inherit_voided(&next, r);
	require(reset_print(&text, r) == 0 && message_load(buf_bytes(&text), &limits, &o) == 0);
	require(reset_from_json(o, &again) == 0 && again.void_count == r->void_count);
	require(memcmp(again.voided, r->voided, r->void_count * RESET_VOID_BYTES) == 0);
	json_decref(o);
	buf_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static const struct json_limits limits = {8192, 64, 512};
	struct reset r = {.number = 1, .from = {1771672261, 0}, .until = {1771672262, 0}};
	json_t *o;

	if (message_load(bytes_of(data, size), &limits, &o) == 0) {
		struct reset read;

		if (json_is_object(o) && reset_from_json(o, &read) == 0)
			check(&read);
		json_decref(o);
	}
	r.void_count = size / RESET_VOID_BYTES < RESET_VOID_MAX ? size / RESET_VOID_BYTES : RESET_VOID_MAX;
	if (r.void_count > 0)
		memcpy(r.voided, data, r.void_count * RESET_VOID_BYTES);
	check(&r);
	return 0;
}
