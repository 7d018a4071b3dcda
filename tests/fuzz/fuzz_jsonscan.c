/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_jsonscan.c: any text, whole and cut in two, before the scanner. What jansson makes of a text
 * that passes must be within the limits, and the cut may change nothing. */
#include "proto/base/jsonscan.h"

#include <assert.h>
#include <jansson.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

static const struct json_limits limits = {4096, 64, 256};

/* Returns the number of values. */
static size_t check_value(json_t *v, unsigned depth)
{
	size_t count = 1;

	assert(depth <= JSON_DEPTH_MAX || !(json_is_array(v) || json_is_object(v)));
	assert(json_string_length(v) <= limits.string_max);
	assert(json_integer_value(v) <= INT64_C(1) << 53 && json_integer_value(v) >= -(INT64_C(1) << 53));
	for (size_t i = 0; i < json_array_size(v); i++)
		count += check_value(json_array_get(v, i), depth + 1);
	for (void *at = json_object_iter(v); at; at = json_object_iter_next(v, at)) {
		assert(strlen(json_object_iter_key(at)) <= limits.string_max);
		count += check_value(json_object_iter_value(at), depth + 1);
	}
	return count;
}

/* The first byte says where to cut. */
int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	struct json_reader whole, parts;
	size_t cut = len > 1 ? at[0] % len : 0;
	int err, cut_err;

	if (!len)
		return 0;
	at++;
	len--;
	json_reader_init(&whole, &limits);
	json_reader_init(&parts, &limits);
	err = json_reader_feed(&whole, bytes_of(at, len), NULL);
	cut_err = json_reader_feed(&parts, bytes_of(at, cut), NULL);
	if (!cut_err)
		cut_err = json_reader_feed(&parts, bytes_of(at + cut, len - cut), NULL);
	assert(err == cut_err);
	assert(json_reader_is_complete(&whole) == json_reader_is_complete(&parts));
	if (json_reader_is_complete(&whole)) {
		struct bytes text = json_reader_text(&whole);
		json_t *o;

		assert(bytes_eq(text, json_reader_text(&parts)));
		assert(jsonscan_text(text, &limits) == 0);
		o = json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, NULL);
		assert(!o || check_value(o, 1) == whole.scan.values);
		assert(whole.scan.values <= limits.values_max);
		json_decref(o);
	}
	json_reader_deinit(&whole);
	json_reader_deinit(&parts);
	return 0;
}
