/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_publish_record.c: any text gives a record that can be printed, and that reads back unchanged. */
#include "proto/publish/record.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *at, size_t len)
{
	char text[PUBLISH_RECORD_SIZE];
	const struct publish_record first = publish_record_parse(bytes_of(at, len));
	const struct publish_record again = publish_record_parse(publish_record_print(&first, text));

	assert(snapshot_stamp_cmp(&first.confirmed, &again.confirmed) == 0);
	assert(snapshot_stamp_cmp(&first.reserved, &again.reserved) == 0);
	return 0;
}
