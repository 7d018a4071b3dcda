/* SPDX-License-Identifier: Apache-2.0 */
/* escape.h: makes untrusted text safe to print. Letters of all scripts are kept. Characters that could control a
 * terminal or change the reading direction are printed as <1B> or <202E>. */
#ifndef P2POS_CLI_UI_ESCAPE_H
#define P2POS_CLI_UI_ESCAPE_H

#include "proto/base/buf.h"

/* Appends the escaped text. If `lines` is set, line feeds and tabs are kept. */
void escape_text(struct buf *out, struct bytes text, bool lines);

/* Returns true for control characters and for characters that change the direction of the surrounding text. */
bool escape_is_control(unsigned c);

#endif
