/* SPDX-License-Identifier: Apache-2.0 */
/* escape.h: makes untrusted text safe to print. Letters of all scripts are kept. Characters that could control a
 * terminal or change the reading direction are printed as <1B> or <202E>. */
#ifndef P2POS_CLI_UI_ESCAPE_H
#define P2POS_CLI_UI_ESCAPE_H

#include "proto/base/buf.h"

/* Appends the escaped text. If `lines` is set, line feeds and tabs are kept. */
void escape_text(struct buf *out, struct bytes text, bool lines);

/* Returns the first character of `in` and its length in bytes. For invalid UTF-8 it returns the first byte. */
unsigned escape_decode_char(struct bytes in, size_t *ret_len);

/* The columns that a character takes on a UTF-8 terminal: 0, 1 or 2. */
int escape_char_width(unsigned c);

/* Returns true for control characters and for characters that change the direction of the surrounding text. */
bool escape_is_control(unsigned c);

#endif
