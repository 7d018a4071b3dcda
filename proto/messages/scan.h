/* SPDX-License-Identifier: Apache-2.0 */
/* scan.h: reads fixed text and decimal numbers from the front of a byte string. Each function advances `in` and
 * returns true, or leaves it unchanged and returns false. */
#ifndef P2POS_MESSAGES_SCAN_H
#define P2POS_MESSAGES_SCAN_H

#include "proto/base/buf.h"

static inline bool scan_text(struct bytes *in, const char *text)
{
	size_t len = strlen(text);

	if (in->len < len || memcmp(in->at, text, len) != 0)
		return false;
	*in = bytes_from(*in, len);
	return true;
}

static inline bool scan_number(struct bytes *in, uint64_t max, uint64_t *ret)
{
	uint64_t value = 0;
	size_t i = 0;

	for (; i < in->len && in->at[i] >= '0' && in->at[i] <= '9'; i++) {
		uint64_t digit = (uint64_t)(in->at[i] - '0');

		if (value > max / 10 || digit > max - value * 10)
			return false;
		value = value * 10 + digit;
	}
	if (i == 0)
		return false;
	*in = bytes_from(*in, i);
	*ret = value;
	return true;
}

#endif
