/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/description.h"

#include <sodium.h>

#include "proto/base/err.h"
#include "proto/base/jsontext.h"

/* ---- the format ---- */

static bool is_name(const char *text)
{
	return text && metadata_name_is_valid(bytes_str(text));
}

/* Entries are looked up by their text, so no other spelling will do. */
static bool is_id(const char *text)
{
	struct peer_id peer;

	return text && text[0] == '1' && peer_id_parse(bytes_str(text), &peer) == 0;
}

bool description_parse_tag(const char *text, struct metadata_tag *ret)
{
	const char *equals = text ? strchr(text, '=') : NULL;

	if (!equals)
		return false;
	*ret = (struct metadata_tag){bytes_of(text, (size_t)(equals - text)), bytes_str(equals + 1)};
	return metadata_tag_is_valid(ret);
}

bool description_tags_are_valid(const json_t *tags)
{
	struct metadata so_far = {0};
	const char *key;
	json_t *value;

	json_object_foreach ((json_t *)tags, key, value) {
		struct metadata_tag t = {bytes_str(key), bytes_of(json_string_value(value), json_string_length(value))};

		if (!json_is_string(value) || !metadata_tag_is_valid(&t) || !metadata_can_add_tag(&so_far, &t))
			return false;
		so_far.tags[so_far.tag_count++] = t;
	}
	return json_is_object(tags);
}

static bool is_admin(const char *name, const json_t *id)
{
	return is_name(name) && is_id(json_string_value(id));
}

static bool is_member(const char *id, const json_t *entry)
{
	const json_t *name = json_object_get(entry, "name"), *tags = json_object_get(entry, "tags"),
		     *denied = json_object_get(entry, "denied");

	return is_id(id) && json_is_object(entry) && (!name || is_name(json_string_value(name))) &&
	       (!tags || description_tags_are_valid(tags)) && (!denied || description_tags_are_valid(denied));
}

static bool is_service(const char *name, const json_t *entry)
{
	const json_t *words = json_object_get(entry, "non_voting");
	const size_t len = strlen(name);

	for (size_t i = 0; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i));

		if (!is_name(word) && !is_id(word) && !description_parse_tag(word, &(struct metadata_tag){0}))
			return false;
	}
	if (len == 0 || strspn(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-") != len)
		return false;
	return json_is_object(entry) && (!words || json_is_array(words));
}

static bool is_section(const json_t *d, const char *name, bool (*is_entry)(const char *, const json_t *))
{
	json_t *section = json_object_get(d, name), *entry;
	const char *key;

	json_object_foreach (section, key, entry)
		if (!is_entry(key, entry))
			return false;
	return !section || json_is_object(section);
}

bool description_is_valid(const json_t *d)
{
	return json_is_object(d) && is_section(d, "admins", is_admin) && is_section(d, "members", is_member) &&
	       is_section(d, "services", is_service);
}

json_t *description_encode_tags(const struct metadata *m)
{
	json_t *tags = json_object();

	for (size_t i = 0; i < m->tag_count; i++)
		jsontext_set(
			tags, m->tags[i].key, json_stringn((const char *)m->tags[i].value.at, m->tags[i].value.len));
	return tags;
}

static int append_text(const char *text, size_t len, void *out)
{
	return buf_put(out, bytes_of(text, len)) ? -1 : 0;
}

int description_print(struct buf *out, const json_t *d)
{
	return json_dump_callback(d, append_text, out, JSON_COMPACT | JSON_SORT_KEYS) ? P2P_ERR_TOO_LARGE : 0;
}

void description_hash(const json_t *d, uint8_t ret[DESCRIPTION_HASH_BYTES])
{
	struct buf text = BUF_INIT;

	(void)description_print(&text, d); /* the buffer has no limit */
	crypto_hash_sha256(ret, text.data, text.len);
	buf_deinit(&text);
}

/* ---- queries ---- */

json_t *description_get_member(const json_t *d, const struct peer_id *peer)
{
	const json_t *members = json_object_get(d, "members");
	char id[PEER_ID_TEXT_SIZE];

	return members && !peer_id_is_none(peer) ? json_object_get(members, peer_id_text(peer, id)) : NULL;
}

json_t *description_get_tags(const json_t *d, const struct peer_id *peer)
{
	return json_object_get(description_get_member(d, peer), "tags");
}

const char *description_get_name(const json_t *d, const struct peer_id *peer)
{
	return json_string_value(json_object_get(description_get_member(d, peer), "name"));
}

const char *description_find_admin_name(const json_t *d, const struct peer_id *admin)
{
	char id[PEER_ID_TEXT_SIZE];
	const char *name;
	json_t *value;

	json_object_foreach (json_object_get(d, "admins"), name, value)
		if (!peer_id_is_none(admin) && strcmp(json_string_value(value), peer_id_text(admin, id)) == 0)
			return name;
	return NULL;
}

static bool has_name(const json_t *entry, struct bytes name)
{
	const char *granted = json_string_value(json_object_get(entry, "name"));

	return granted && metadata_name_eq(bytes_str(granted), name);
}

bool description_find_named(const json_t *d, struct bytes name, struct peer_id *ret)
{
	const char *id;
	json_t *entry;

	json_object_foreach (json_object_get(d, "members"), id, entry)
		if (has_name(entry, name))
			return peer_id_parse(bytes_str(id), ret) == 0;
	return false;
}

bool description_has_tag(const json_t *tags, struct metadata_tag tag)
{
	const json_t *value = tags ? jsontext_get(tags, tag.key) : NULL;

	return value && bytes_eq(bytes_str(json_string_value(value)), tag.value);
}

bool description_is_undecided(const json_t *d, const struct peer_id *peer, struct metadata_tag claim)
{
	const json_t *entry = description_get_member(d, peer);

	return !description_has_tag(json_object_get(entry, "tags"), claim) &&
	       !description_has_tag(json_object_get(entry, "denied"), claim);
}

json_t *description_list_undecided(const json_t *d, const struct metadata *claims)
{
	struct metadata undecided = {0};

	for (size_t i = 0; i < claims->tag_count; i++)
		if (description_is_undecided(d, &claims->peer, claims->tags[i]))
			undecided.tags[undecided.tag_count++] = claims->tags[i];
	return undecided.tag_count > 0 ? description_encode_tags(&undecided) : NULL;
}

bool description_has_services(const json_t *d)
{
	return json_object_get(d, "services") != NULL;
}

bool description_grants_service(const json_t *d, const char *service, const struct peer_id *peer)
{
	const json_t *words = json_object_get(json_object_get(json_object_get(d, "services"), service), "non_voting");
	const json_t *entry = words ? description_get_member(d, peer) : NULL;
	char id[PEER_ID_TEXT_SIZE];

	for (size_t i = 0; i < json_array_size(words); i++) {
		const char *word = json_string_value(json_array_get(words, i));
		struct metadata_tag tag;

		if (description_parse_tag(word, &tag) && description_has_tag(json_object_get(entry, "tags"), tag))
			return true;
		if (has_name(entry, bytes_str(word)))
			return true;
		if (is_id(word) && strcmp(word, peer_id_text(peer, id)) == 0)
			return true;
	}
	return false;
}
