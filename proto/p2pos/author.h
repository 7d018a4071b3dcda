/* SPDX-License-Identifier: Apache-2.0 */
/* author.h: the person behind an operation, and the reason that they gave.
 *
 * An author is stored and exchanged as one text, "by NAME" or "by NAME: REASON". It is the claim of the node on which
 * the operation was requested, and grants no rights. */
#ifndef P2POS_P2POS_AUTHOR_H
#define P2POS_P2POS_AUTHOR_H

#include <jansson.h>

#include "proto/base/bytes.h"

#define AUTHOR_NAME_MAX   48  /* bytes; a longer name is cut */
#define AUTHOR_REASON_MAX 200 /* bytes; a longer reason is refused */
#define AUTHOR_TEXT_SIZE  (sizeof("by : ") + AUTHOR_NAME_MAX + AUTHOR_REASON_MAX)

/* Both parts are borrowed. An empty name means that the author is unknown. */
struct author {
	struct bytes name, reason;
};

/* Returns whether `reason` is one line of UTF-8 within the limit, without control characters, and without those that
 * change the direction of the text around it. */
bool author_reason_is_valid(struct bytes reason);

/* Writes the text and returns `to`. Characters that a name cannot have become '?'. `reason` is valid, or NULL. */
const char *author_format(const char *name, const char *reason, char to[AUTHOR_TEXT_SIZE]);
/* Writes the text of a known author and returns `to`. */
const char *author_write(struct author a, char to[AUTHOR_TEXT_SIZE]);

/* These two return an unknown author for invalid input, so their results are safe to print. */
struct author author_parse(struct bytes text);
struct author author_read_fields(const json_t *object);

/* Adds `author` and `author_reason` to `object`, each only if it is known. Returns `object`. */
json_t *author_add_fields(json_t *object, struct author a);

#endif
