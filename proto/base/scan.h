/* SPDX-License-Identifier: Apache-2.0 */
/* scan.h: reads fixed text from the front of a byte string. Like number_take(), it advances `in` and returns true,
 * or leaves it unchanged and returns false. */
#ifndef P2POS_BASE_SCAN_H
#define P2POS_BASE_SCAN_H

#include "proto/base/buf.h"

static inline bool scan_text(struct bytes *in, const char *text)
{
	size_t len = strlen(text);

	if (in->len < len || memcmp(in->at, text, len) != 0)
		return false;
	*in = bytes_from(*in, len);
	return true;
}

/* Returns the text before the first `end`, or all of it, and advances `in` past both. */
static inline struct bytes scan_until(struct bytes *in, char end)
{
	const uint8_t *found = in->len ? memchr(in->at, end, in->len) : NULL;
	const struct bytes head = found ? bytes_head(*in, (size_t)(found - in->at)) : *in;

	*in = bytes_from(*in, head.len + (found != NULL));
	return head;
}

#endif
