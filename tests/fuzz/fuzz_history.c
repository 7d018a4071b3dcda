/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_history.c: the input is a history request, receipt or response. A response that parses must round-trip and
 * contain no control characters. */
#include "proto/p2pos/history.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static void take_receipt(struct bytes text)
{
	struct claims_table table = {0};

	(void)claims_table_set(&table, "hook", NULL, MONO_ZERO);
	(void)claims_table_take_receipt(&table, text, (wall_t){1800000000, 0});
	claims_table_deinit(&table);
}

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct history_request q;
	struct history_response a, again;
	struct buf out = BUF_INIT;

	take_receipt(bytes_of(at, len));
	if (history_request_parse(bytes_of(at, len), &q) == 0)
		assert(q.limit <= HISTORY_PAGE_EVENTS_MAX);
	if (history_response_parse(bytes_of(at, len), &a))
		return 0;
	assert(json_array_size(a.events) <= HISTORY_PAGE_EVENTS_MAX);
	assert(history_response_encode(&out, &a) == 0);
	for (size_t i = 0; i + 1 < out.len; i++)
		assert(out.data[i] >= 0x20 && out.data[i] < 0x7f);
	assert(history_response_parse(buf_bytes(&out), &again) == 0);
	assert(json_equal(a.events, again.events));
	assert(json_object_size(a.links) <= HISTORY_LINKS_MAX && json_object_size(a.links) == json_object_size(again.links));
	json_decref(a.links);
	json_decref(again.links);
	json_decref(a.problems);
	json_decref(again.problems);
	json_decref(a.events);
	json_decref(a.claims);
	json_decref(again.claims);
	json_decref(again.events);
	buf_deinit(&out);
	return 0;
}
