/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/settings.h"

#include <stdbool.h>

/* Returns the size of the list if it has no such resource at or after `from`. */
static size_t find_resource(const json_t *list, const char *kind, size_t from)
{
	while (from < json_array_size(list) && !json_object_get(json_array_get(list, from), kind))
		from++;
	return from;
}

static bool has_resource(const json_t *list, const char *kind, size_t from)
{
	return find_resource(list, kind, from) < json_array_size(list);
}

void settings_remove(json_t *settings, const char *key)
{
	json_t *list = json_object_get(settings, "resources");

	while (has_resource(list, key, 0))
		json_array_remove(list, find_resource(list, key, 0));
	json_object_del(settings, key);
}

static json_t *merge_resources(const json_t *old, json_t *given)
{
	json_t *merged = json_array(), *left = json_copy(given);

	for (size_t i = 0; i < json_array_size(old); i++) {
		const char *kind = json_object_iter_key(json_object_iter(json_array_get(old, i)));

		if (!has_resource(given, kind, 0))
			json_array_append(merged, json_array_get(old, i));
		while (has_resource(left, kind, 0)) {
			size_t at = find_resource(left, kind, 0);

			json_array_append(merged, json_array_get(left, at));
			json_array_remove(left, at);
			if (has_resource(old, kind, i + 1))
				break;
		}
	}
	json_array_extend(merged, left);
	json_decref(left);
	return merged;
}

void settings_merge(json_t *settings, json_t *take_changes)
{
	json_object_set_new(take_changes, "resources",
		merge_resources(json_object_get(settings, "resources"), json_object_get(take_changes, "resources")));
	json_object_update_new(settings, take_changes);
}
