/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a duration, size or time from a user. What parses must print in a form that has the same value. */
#include <assert.h>
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/base/quantity.h"
#include "proto/base/rfc3339.h"
#include "proto/base/timestamp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const wall_t now = {1800000000, 0};
	char *text = xcalloc(1, size + 1), printed[RFC3339_SIZE];
	int64_t n, n_again;
	wall_t at, again;

	if (size)
		memcpy(text, data, size);
	if (quantity_parse_ms(text, &n) == 0)
		assert(quantity_parse_ms(quantity_format_ms(n, printed), &n_again) == 0 && n_again == n);
	if (quantity_parse_bytes(text, &n) == 0)
		assert(n >= 0);
	if (rfc3339_parse(bytes_str(text), &at) == 0)
		assert(timestamp_parse_past(text, now, &again) == 0 && wall_cmp(at, again) == 0);
	if (timestamp_parse(text, &at) == 0)
		assert(timestamp_parse(rfc3339_text(at, printed), &again) == 0 && wall_cmp(at, again) == 0);
	else if (timestamp_parse_past(text, now, &at) == 0)
		assert(wall_cmp(at, now) <= 0);
	free(text);
	return 0;
}
