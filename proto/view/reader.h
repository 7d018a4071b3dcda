/* SPDX-License-Identifier: Apache-2.0 */
/* reader.h: reads the typed fields of one JSON object, for the decoders of this folder.
 *
 * A read that fails returns zero, and the first error is kept. So a decoder reads all its fields and checks once. */
#ifndef P2POS_VIEW_READER_H
#define P2POS_VIEW_READER_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define VIEW_PATH_SIZE  64  /* a longer path is cut */
#define VIEW_ERROR_SIZE 160

/* These tie a struct to the schema (README.md). Only readers.awk reads their arguments. */
#define VIEW_OF(...) _Static_assert(true, "")
#define VIEW_DERIVED _Static_assert(true, "")
#define VIEW_END     _Static_assert(true, "")
#define FROM(field)

/* For example "field 'candidates[1].online' is missing". It contains no text of the reply. */
struct view_error {
	char text[VIEW_ERROR_SIZE];
};

enum view_presence {
	VIEW_REQUIRED,
	VIEW_NULLABLE, /* it is present, but may be null */
	VIEW_OPTIONAL, /* it may also be absent */
};

struct view_reader {
	const json_t *object; /* NULL: the object is null, absent or invalid, and all its fields read as zero */
	char path[VIEW_PATH_SIZE];
	struct view_error *error;
};

/* Clears `error`. */
struct view_reader view_open(const json_t *reply, struct view_error *error);
struct view_reader view_open_field(const struct view_reader *r, const char *key, enum view_presence presence);
/* The object number `i` of the array `key`. */
struct view_reader view_open_item(const struct view_reader *r, const char *key, size_t i);
/* Returns 0, or P2P_ERR_PROTOCOL if any read has failed. */
int view_check(const struct view_reader *r);
/* Ends a decoder: like view_check(), and stores `value` in `*ret` only after success. */
#define VIEW_FINISH(r, ret, value) (view_check(r) ? view_check(r) : (*(ret) = (value), 0))

/* Each returns NULL, false or 0 for a field that is null or absent. A wrong type is an error for every presence. */
const char *view_read_text(const struct view_reader *r, const char *key, enum view_presence presence);
bool view_read_flag(const struct view_reader *r, const char *key, enum view_presence presence);
int64_t view_read_number(const struct view_reader *r, const char *key, enum view_presence presence);
json_t *view_read_array(const struct view_reader *r, const char *key, enum view_presence presence);
/* The same for an array of strings. */
json_t *view_read_texts(const struct view_reader *r, const char *key, enum view_presence presence);
/* The length of an array. */
size_t view_read_count(const struct view_reader *r, const char *key, enum view_presence presence);
/* The string number `i` of the array `key`. */
const char *view_read_text_item(const struct view_reader *r, const char *key, size_t i);
/* Requires each object in the array `key` to have the string `field`. */
void view_check_items(const struct view_reader *r, const char *key, const char *field);

/* Is the field present, and not null? */
bool view_has_value(const struct view_reader *r, const char *key);
/* False if either is NULL. */
bool view_is_same(const char *a, const char *b);

/* For a view that is built instead of decoded: stores a string in the array `texts`, and returns its text. Anything
 * else, also NULL, yields NULL. */
const char *view_keep(json_t *texts, json_t *take_string);

#endif
