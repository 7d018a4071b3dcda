/* SPDX-License-Identifier: Apache-2.0 */
/* scan.h: reads fixed text from the front of a byte string. Like number_take(), it advances `in` and returns true,
 * or leaves it unchanged and returns false. */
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

#endif
