/* SPDX-License-Identifier: Apache-2.0 */
/* number.h: whole numbers in text. No function depends on the locale or changes errno, and none wraps around or
 * saturates: a value that does not fit is not a number. */
#ifndef P2POS_BASE_NUMBER_H
#define P2POS_BASE_NUMBER_H

#include "proto/base/bytes.h"

/* Returns the value of a decimal or hexadecimal digit of either case, or -1. */
int number_decode_digit(uint8_t c);

/* Reads the decimal digits at the front and advances `text`. If there are none, or their value exceeds `max`, it
 * returns false and changes nothing. */
bool number_take(struct bytes *text, uint64_t max, uint64_t *ret);
/* The same for a text that consists only of digits. */
bool number_parse(struct bytes text, uint64_t max, uint64_t *ret);
/* The same with an optional sign, for the range of int64_t. */
bool number_parse_signed(struct bytes text, int64_t *ret);

/* The rest is for text that a program wrote: the kernel, PostgreSQL, or p2pos itself. White space before the number is
 * skipped, and anything may follow it. The result is 0 if there is no number, or if `text` is NULL. */
int64_t number_first(const char *text);
uint64_t number_first_unsigned(const char *text, unsigned base); /* 10 or 16, without a prefix */
/* These also advance `text` if there is a number. */
int64_t number_next(const char **text);
uint64_t number_next_unsigned(const char **text, unsigned base);

#endif
