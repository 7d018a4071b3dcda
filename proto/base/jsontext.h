/* SPDX-License-Identifier: Apache-2.0 */
/* jsontext.h: jansson's parser and printer for `struct bytes` and `struct buf`, with the flags that p2pos uses. */
#ifndef P2POS_BASE_JSONTEXT_H
#define P2POS_BASE_JSONTEXT_H

#include <jansson.h>

#include "proto/base/buf.h"

/* Parses an object or an array, which the caller then owns. Returns NULL for invalid JSON or a duplicate key.
 * Check the limits of untrusted text with jsonscan.h first. */
json_t *jsontext_parse(struct bytes text);

/* After jansson has refused a text that a person wrote: if the cause is a comment or a trailing comma, `error` then
 * says so, and has its line and column. */
void jsontext_explain_error(struct bytes text, json_error_t *error);
/* Is it a string such as "10", where a number was meant? */
bool jsontext_is_quoted_number(const json_t *v);
/* A typed word as an integer. Any other word stays a string, so that the check of the field's type refuses it. */
json_t *jsontext_from_word(const char *word);

/* Appends a value as compact JSON. Real numbers have at most 12 digits. Returns P2P_ERR_TOO_LARGE if `out` is full;
 * a part of the text may have been appended. */
int jsontext_put(struct buf *out, const json_t *v);

/* Like jsontext_put(), for a string. `text` must be valid UTF-8. */
int jsontext_put_string(struct buf *out, struct bytes text);

/* json_object_get() and json_object_set_new() for a key that has no NUL, neither in it nor after it. Jansson has such
 * functions only from 2.14 on. */
json_t *jsontext_get(const json_t *object, struct bytes key);
void jsontext_set(json_t *object, struct bytes key, json_t *take_value);

#endif
