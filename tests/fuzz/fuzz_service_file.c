/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_service_file.c: any text as a service file. What parses must print, and parse again to the same settings. */
#include <assert.h>
#include <string.h>

#include "proto/base/text.h"
#include "proto/service/definition/definition.h"

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	char hashes[2][DEFINITION_HASH_SIZE], summary[DEFINITION_SUMMARY_SIZE];
	struct definition_error error = {""};
	struct definition first, again;
	struct buf text = BUF_INIT;
	int err;

	if (definition_parse(bytes_of(at, len), &first, &error)) {
		assert(error.text[0] && text_is_ascii(bytes_str(error.text)));
		return 0;
	}
	assert(first.resource_count > 0 && first.margin_ms <= first.term_ms / 2);
	definition_summarize(&first, summary);
	assert(text_is_ascii(bytes_str(summary)));
	(void)definition_print(&text, &first);
	err = definition_parse(buf_bytes(&text), &again, &error);
	assert(!err || text.len > DEFINITION_BYTES_MAX);
	if (!err) {
		definition_hash(&first, hashes[0]);
		definition_hash(&again, hashes[1]);
		assert(strcmp(hashes[0], hashes[1]) == 0);
		definition_deinit(&again);
	}
	definition_deinit(&first);
	buf_deinit(&text);
	return 0;
}
