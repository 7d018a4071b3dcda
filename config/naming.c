/* SPDX-License-Identifier: Apache-2.0 */
/* naming.c: the configuration value types for node metadata: the node's name and its tags. */
#include "config/keys.h"

#include "proto/base/text.h"

#include <stdio.h>

/* ---- name ---- */

static bool set_name(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct bytes text = key_text(v);
	char digits[24];

	if (json_is_integer(v)) { /* `config set node.name 12` */
		(void)snprintf(digits, sizeof(digits), "%lld", (long long)json_integer_value(v));
		text = bytes_str(digits);
	} else if (!json_is_string(v)) {
		return key_wrong_type(k, -1, "a string", r);
	}
	if (text.len && !metadata_name_is_valid(text))
		return key_fault(k, r,
			"must be 1 to 63 characters from A-Z a-z 0-9 . _ -, start with a letter or digit, and not be "
			"a peer ID", text);
	return text_copy(at, k->size, text);
}

static json_t *get_name(const struct config_key *k, const void *at)
{
	(void)k;
	return key_new_text(at);
}

static json_t *schema_name(const struct config_key *k)
{
	(void)k;
	return json_pack("{s:s, s:s}", "type", "string", "pattern", "^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$");
}

const struct key_kind kind_name = {set_name, get_name, schema_name};

/* ---- tags ---- */

static bool add_tag(const struct config_key *k, struct config_tags *tags, struct metadata *so_far,
	const char *key, const json_t *v, struct config_report *r)
{
	struct metadata_tag t = {bytes_str(key), key_text(v)};
	struct config_tag *to = &tags->at[tags->count];

	if (!json_is_string(v) || !metadata_tag_is_valid(&t))
		return key_fault(k, r,
			"each tag needs a key in the format of a node name and a value of up to 255 printable ASCII "
			"characters", t.key);
	if (!metadata_can_add_tag(so_far, &t))
		return key_fault(k, r, "exceeds the limit of 16 tags or 1 KiB at this tag", t.key);
	(void)text_copy(to->key, sizeof(to->key), t.key);       /* a valid tag always fits */
	(void)text_copy(to->value, sizeof(to->value), t.value);
	tags->count++;
	so_far->tags[so_far->tag_count++] = t;
	return true;
}

static bool set_tags(const struct config_key *k, const json_t *v, void *at,
	struct config_report *r)
{
	struct config_tags fresh = {0};
	struct metadata so_far = {0};
	const char *key;
	json_t *value;

	if (!json_is_object(v))
		return key_wrong_type(k, -1, "an object, such as {\"role\":\"db\"}", r);
	json_object_foreach((json_t *)v, key, value)
		if (!add_tag(k, &fresh, &so_far, key, value, r))
			return false;
	*(struct config_tags *)at = fresh;
	return true;
}

static json_t *get_tags(const struct config_key *k, const void *at)
{
	const struct config_tags *tags = at;
	json_t *o = json_object();

	(void)k;
	for (size_t i = 0; i < tags->count; i++)
		json_object_set_new(o, tags->at[i].key, key_new_text(tags->at[i].value));
	return o;
}

static json_t *schema_tags(const struct config_key *k)
{
	(void)k;
	return json_pack("{s:s, s:i, s:{s:s, s:i}}", "type", "object", "maxProperties", METADATA_TAGS_MAX,
		"additionalProperties", "type", "string", "maxLength", METADATA_VALUE_MAX);
}

const struct key_kind kind_tags = {set_tags, get_tags, schema_tags};
