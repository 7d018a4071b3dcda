/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/reader.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/err.h"

/* JSON_TRUE stands for both booleans. */
static bool has_type(const json_t *value, json_type type)
{
	return type == JSON_TRUE ? json_is_boolean(value) : value && json_typeof(value) == type;
}

static const char *describe_mismatch(json_type type)
{
	static const char *const texts[] = {[JSON_OBJECT] = "is not an object",
		[JSON_ARRAY] = "is not an array",
		[JSON_STRING] = "is not a string",
		[JSON_INTEGER] = "is not an integer",
		[JSON_TRUE] = "is not a boolean"};

	return texts[type];
}

static void note_error(const struct view_reader *r, const char *key, const char *problem)
{
	if (!r->error->text[0])
		(void)snprintf(r->error->text, sizeof(r->error->text), "field '%s%s' %s", r->path, key, problem);
}

static json_t *read_field(const struct view_reader *r, const char *key, enum view_presence presence, json_type type)
{
	json_t *value = json_object_get(r->object, key);

	if (!r->object)
		return NULL;
	if (has_type(value, type))
		return value;
	if (!value && presence == VIEW_OPTIONAL)
		return NULL;
	if (json_is_null(value) && presence != VIEW_REQUIRED)
		return NULL;
	note_error(r, key, value ? describe_mismatch(type) : "is missing");
	return NULL;
}

static const json_t *read_item(
	const struct view_reader *r, const char *key, size_t i, json_type type, char name[VIEW_PATH_SIZE])
{
	const json_t *value = json_array_get(json_object_get(r->object, key), i);

	(void)snprintf(name, VIEW_PATH_SIZE, "%s[%zu]", key, i);
	if (has_type(value, type))
		return value;
	note_error(r, name, describe_mismatch(type));
	return NULL;
}

static struct view_reader open_child(const struct view_reader *r, const char *name, const json_t *object)
{
	struct view_reader child = {.object = object, .error = r->error};

	if (snprintf(child.path, sizeof(child.path), "%s%s.", r->path, name) < 0)
		child.path[0] = '\0';
	return child;
}

struct view_reader view_open(const json_t *reply, struct view_error *error)
{
	error->text[0] = '\0';
	if (json_is_object(reply))
		return (struct view_reader){.object = reply, .error = error};
	(void)snprintf(error->text, sizeof(error->text), "the reply is not an object");
	return (struct view_reader){.error = error};
}

struct view_reader view_open_field(const struct view_reader *r, const char *key, enum view_presence presence)
{
	return open_child(r, key, read_field(r, key, presence, JSON_OBJECT));
}

struct view_reader view_open_item(const struct view_reader *r, const char *key, size_t i)
{
	char name[VIEW_PATH_SIZE];
	const json_t *object = read_item(r, key, i, JSON_OBJECT, name);

	return open_child(r, name, object);
}

int view_check(const struct view_reader *r)
{
	return r->error->text[0] ? P2P_ERR_PROTOCOL : 0;
}

const char *view_read_text(const struct view_reader *r, const char *key, enum view_presence presence)
{
	return json_string_value(read_field(r, key, presence, JSON_STRING));
}

bool view_read_flag(const struct view_reader *r, const char *key, enum view_presence presence)
{
	const json_t *value = read_field(r, key, presence, JSON_TRUE);

	return json_is_true(value);
}

int64_t view_read_number(const struct view_reader *r, const char *key, enum view_presence presence)
{
	return json_integer_value(read_field(r, key, presence, JSON_INTEGER));
}

json_t *view_read_array(const struct view_reader *r, const char *key, enum view_presence presence)
{
	return read_field(r, key, presence, JSON_ARRAY);
}

json_t *view_read_texts(const struct view_reader *r, const char *key, enum view_presence presence)
{
	json_t *texts = view_read_array(r, key, presence);

	for (size_t i = 0; i < json_array_size(texts); i++)
		(void)view_read_text_item(r, key, i);
	return texts;
}

size_t view_read_count(const struct view_reader *r, const char *key, enum view_presence presence)
{
	return json_array_size(read_field(r, key, presence, JSON_ARRAY));
}

const char *view_read_text_item(const struct view_reader *r, const char *key, size_t i)
{
	char name[VIEW_PATH_SIZE];

	return json_string_value(read_item(r, key, i, JSON_STRING, name));
}

void view_check_items(const struct view_reader *r, const char *key, const char *field)
{
	for (size_t i = 0; i < view_read_count(r, key, VIEW_REQUIRED); i++) {
		const struct view_reader item = view_open_item(r, key, i);

		(void)view_read_text(&item, field, VIEW_REQUIRED);
	}
}

bool view_has_value(const struct view_reader *r, const char *key)
{
	const json_t *value = json_object_get(r->object, key);

	return value && !json_is_null(value);
}

bool view_is_same(const char *a, const char *b)
{
	return a && b && strcmp(a, b) == 0;
}

const char *view_keep(json_t *texts, json_t *take_string)
{
	return json_array_append_new(texts, take_string) == 0 ? json_string_value(take_string) : NULL;
}
