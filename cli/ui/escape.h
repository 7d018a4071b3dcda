/* SPDX-License-Identifier: Apache-2.0 */
/* escape.h: a stranger's text for people: letters of all languages as they are, whatever could steer a terminal
 * or turn the reading order shown as <1B>, <202E>. */
#ifndef P2POS_CLI_UI_ESCAPE_H
#define P2POS_CLI_UI_ESCAPE_H

#include "proto/base/buf.h"

/* Appends it. With `lines` a line feed and a tab stay what they are. */
void escape_text(struct buf *out, struct bytes text, bool lines);

/* The character at the front of `in`, and how many bytes it has; of bytes that are no UTF-8 the first. */
unsigned escape_decode_char(struct bytes in, size_t *ret_len);

/* The columns that a character takes on a UTF-8 terminal: 0, 1 or 2. */
int escape_char_width(unsigned c);

/* Is it a control character, or one that changes the direction of the text around it? */
bool escape_is_control(unsigned c);

#endif
