/* SPDX-License-Identifier: Apache-2.0 */
/* wrap.h: measures text in terminal columns, and breaks it into lines between words. */
#ifndef P2POS_CLI_UI_WRAP_H
#define P2POS_CLI_UI_WRAP_H

#include "proto/base/buf.h"

/* Appends untrusted text in a form that is safe to print. Control characters are escaped as by escape_text(). Unless the
 * locale is UTF-8, every byte beyond ASCII is escaped too, as \xNN. */
void wrap_escape(struct buf *out, const char *text);

/* The width of UTF-8 text without control characters. A Chinese character takes two columns. */
int wrap_measure(const char *text);

/* Returns the length in bytes of the first line of at most `width` columns. It ends before a space, or next to a wide
 * character. A longer word is split if `may_split` is set, and otherwise overflows. Never 0, unless `text` is empty. */
size_t wrap_find_break(const char *text, int width, bool may_split);

/* Appends `lead` and the escaped `text` as lines of `width` columns. Further lines are indented as far as `lead`.
 * Words are never split, so that ids and addresses can be copied. */
void wrap_put(struct buf *out, const char *lead, const char *text, int width);

/* Like wrap_put(), for advice of the form "purpose: COMMAND; purpose: COMMAND". Each command gets a line of its own,
 * continued with a backslash if it is too long. */
void wrap_put_advice(struct buf *out, const char *lead, const char *text, int width);

/* Print the same on standard output, at the width of the terminal. */
void wrap_print(const char *lead, const char *text);
void wrap_print_advice(const char *lead, const char *text);

#endif
