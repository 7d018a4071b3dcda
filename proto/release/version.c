/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/release/version.h"

#include "proto/base/rfc3339.h"

#define MINUTE_BYTES 13 /* YYYYMMDD-HHMM */

int64_t version_rank(struct bytes text)
{
	static const char form[] = "0000-00-00T00:00:00Z";
	static const uint8_t place[MINUTE_BYTES] = {0, 1, 2, 3, 5, 6, 8, 9, 0, 11, 12, 14, 15};
	char time[sizeof(form)];
	bool is_dev;
	wall_t at;

	if (text.len > 0 && text.at[0] == 'v')
		text = bytes_from(text, 1);
	is_dev = bytes_eq(bytes_from(text, MINUTE_BYTES), BYTES_LIT("-dev"));
	if (text.len != MINUTE_BYTES + (is_dev ? 4 : 0) || text.at[8] != '-')
		return 0;
	memcpy(time, form, sizeof(form));
	for (size_t i = 0; i < MINUTE_BYTES; i++)
		if (i != 8)
			time[place[i]] = (char)text.at[i];
	/* rfc3339_parse() checks the digits and the length of the month. */
	if (rfc3339_parse(bytes_of(time, sizeof(form) - 1), &at) || at.sec <= 0)
		return 0;
	return at.sec / 60 * 2 + (is_dev ? 0 : 1);
}
