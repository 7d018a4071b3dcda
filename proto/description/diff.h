/* SPDX-License-Identifier: Apache-2.0 */
/* diff.h: compares two descriptions, as sets of single statements such as "web1 has the tag role=web". */
#ifndef P2POS_DESCRIPTION_DIFF_H
#define P2POS_DESCRIPTION_DIFF_H

#include "proto/p2pos/description.h"

#define DESCRIPTION_REVISION_SIZE 17

/* Returns a new array of the type DescriptionChange of the JSON-RPC API, ordered by subject. Both may be NULL. */
json_t *description_diff(const json_t *before, const json_t *after);
/* Identifies the statements that a file can make, and `serial`. */
const char *description_get_revision(const json_t *d, char to[DESCRIPTION_REVISION_SIZE]);

#endif
