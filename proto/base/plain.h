/* SPDX-License-Identifier: Apache-2.0 */
/* plain.h: text as people hand it over: saved by whatever editor, copied from a page or a mail.
 *
 * Every file, standard input and word that somebody gives us comes through here first, so that all
 * of them take the same: a byte-order mark, line ends of Windows and blanks around are fine;
 * another encoding is named instead of misread. */
#ifndef P2POS_BASE_PLAIN_H
#define P2POS_BASE_PLAIN_H

#include "proto/base/bytes.h"

/* Why a text cannot be read. */
struct plain_error {
	const char *what; /* static; follows the name of the text: "is empty" */
	size_t line;      /* from 1 on; 0 = the whole text */
};

/* The text without a byte-order mark and without blanks around, no-break and invisible ones too; line
 * breaks in front stay, so that the numbers of lines hold. Borrowed from `in`. P2P_ERR_INVALID with
 * `ret_flaw`: empty, UTF-16, another encoding than UTF-8, a zero byte. */
int plain_text(struct bytes in, struct bytes *ret, struct plain_error *ret_flaw);

/* The same of a single word, which has no lines; what is wrong with it is not told. */
int plain_word(struct bytes in, struct bytes *ret);

#endif
