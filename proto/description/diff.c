/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/description/diff.h"

#include <sodium.h>
#include <stdlib.h>

#include "proto/base/mem.h"

/* `subject` is a peer ID or the name of a service. */
static void add_statement(json_t *set, const char *kind, const char *subject, bool is_peer, json_t *take_value)
{
	json_t *key = json_sprintf("%d %s %s %s", !is_peer, subject, kind, json_string_value(take_value));

	json_object_set_new(set, json_string_value(key),
		json_pack("{s:s, s:s*, s:s*, s:o}", "kind", kind, "peer_id", is_peer ? subject : NULL, "service",
			is_peer || !*subject ? NULL : subject, "value", take_value));
	json_decref(key);
}

static void add_tags(json_t *set, const char *kind, const char *id, json_t *tags)
{
	const char *key;
	json_t *value;

	json_object_foreach (tags, key, value)
		add_statement(set, kind, id, true, json_sprintf("%s=%s", key, json_string_value(value)));
}

static json_t *list_statements(const json_t *d, bool with_denials)
{
	json_t *set = json_object(), *entry, *word;
	const char *key;
	size_t i;

	json_object_foreach (json_object_get(d, "admins"), key, entry)
		add_statement(set, "admin", json_string_value(entry), true, json_string(key));
	json_object_foreach (json_object_get(d, "members"), key, entry) {
		if (json_object_get(entry, "name"))
			add_statement(set, "name", key, true, json_incref(json_object_get(entry, "name")));
		add_tags(set, "tag", key, json_object_get(entry, "tags"));
		add_tags(set, "denial", key, with_denials ? json_object_get(entry, "denied") : NULL);
	}
	if (description_has_services(d))
		add_statement(set, "services", "", false, json_string(""));
	json_object_foreach (json_object_get(d, "services"), key, entry)
		json_array_foreach (json_object_get(entry, "non_voting"), i, word)
			add_statement(set, "candidate", key, false, json_incref(word));
	return set;
}

static void add_missing(json_t *changes, json_t *from, const json_t *in, const char *action)
{
	const char *key;
	json_t *statement;

	json_object_foreach (from, key, statement) {
		if (json_object_get(in, key))
			continue;
		json_object_set_new(statement, "action", json_string(action));
		json_object_set(changes, key, statement);
	}
}

static int compare_keys(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

json_t *description_diff(const json_t *before, const json_t *after)
{
	json_t *list = json_array(), *old, *next, *changes, *change;
	const char **keys, *key;
	size_t count = 0;

	if (json_equal(before, after))
		return list;
	old = list_statements(before, true);
	next = list_statements(after, true);
	changes = json_object();
	add_missing(changes, old, next, "remove");
	add_missing(changes, next, old, "add");
	keys = (const char **)xcalloc(json_object_size(changes) + 1, sizeof(*keys));
	json_object_foreach (changes, key, change)
		keys[count++] = key;
	qsort((void *)keys, count, sizeof(*keys), compare_keys);
	for (size_t i = 0; i < count; i++)
		json_array_append(list, json_object_get(changes, keys[i]));
	free((void *)keys);
	json_decref(changes);
	json_decref(old);
	json_decref(next);
	return list;
}

const char *description_get_revision(const json_t *d, char to[DESCRIPTION_REVISION_SIZE])
{
	json_t *statements = list_statements(d, false);
	uint8_t hash[DESCRIPTION_HASH_BYTES];

	json_object_set_new(statements, "serial", json_integer(json_integer_value(json_object_get(d, "serial"))));
	description_hash(statements, hash);
	json_decref(statements);
	return sodium_bin2hex(to, DESCRIPTION_REVISION_SIZE, hash, DESCRIPTION_REVISION_SIZE / 2);
}
