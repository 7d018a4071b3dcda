/* SPDX-License-Identifier: Apache-2.0 */
/* json_input.h: parses the JSON of a file or of standard input under a cap on memory.
 *
 * jansson needs up to 80 times the size of a text. The values are therefore counted first, without allocating. Within
 * the limits, a document takes at most about 200 MB. The largest that p2posd sends, for 16,384 members, fits. */
#ifndef P2POS_CLI_LOCAL_JSON_INPUT_H
#define P2POS_CLI_LOCAL_JSON_INPUT_H

#include <jansson.h>

#include "proto/base/buf.h"

#define JSON_INPUT_BYTES_MAX      ((size_t)32 << 20)
#define JSON_INPUT_VALUES_MAX     1000000
#define JSON_INPUT_CONTAINERS_MAX 200000 /* objects and arrays, which cost the most */

/* As json_loadb(). Beyond a limit, the error names that limit, and its position is 0. `error` may be NULL. */
json_t *json_input_parse(struct bytes text, size_t flags, json_error_t *error);
/* The same for a regular file. Returns NULL for any failure. */
json_t *json_input_load(const char *path, size_t flags);

#endif
