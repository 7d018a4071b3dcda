/* SPDX-License-Identifier: Apache-2.0 */
/* normalize.h: normalizes text that a user saved with an editor or copied from a web page or an email.
 *
 * Files, standard input and arguments all pass through this module, so they accept the same input. A byte order mark,
 * Windows line endings and surrounding white space are allowed. Other encodings than UTF-8 are reported instead of
 * being misread. */
#ifndef P2POS_BASE_NORMALIZE_H
#define P2POS_BASE_NORMALIZE_H

#include "proto/base/bytes.h"

/* Describes why a text was rejected. */
struct plain_error {
	const char *what; /* static; completes a sentence about the text: "is empty" */
	size_t line;      /* starts at 1; 0 means the whole text */
	bool is_empty;    /* otherwise the encoding is wrong */
};

/* Strips the byte order mark and surrounding white space, including non-breaking and invisible characters. Leading line
 * breaks are kept so that line numbers stay correct. `ret` borrows from `in`. Returns P2P_ERR_INVALID and sets
 * `ret_error` if the text is empty, is not UTF-8, or contains a NUL byte. */
int plain_text(struct bytes in, struct bytes *ret, struct plain_error *ret_error);

/* Like plain_text(), for a single value. It also strips leading line breaks, and gives no error details. */
int plain_word(struct bytes in, struct bytes *ret);

#endif
