/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/description/edit.h"

#include "proto/base/jsontext.h"

json_t *description_edit(const json_t *d)
{
	return d ? json_deep_copy(d) : json_object();
}

static json_t *open_object(json_t *parent, const char *key)
{
	if (!json_object_get(parent, key))
		json_object_set_new(parent, key, json_object());
	return json_object_get(parent, key);
}

static json_t *open_member(json_t *d, const struct peer_id *peer)
{
	char id[PEER_ID_TEXT_SIZE];

	return open_object(open_object(d, "members"), peer_id_text(peer, id));
}

static void put_tag(json_t *tags, struct metadata_tag tag)
{
	jsontext_set(tags, tag.key, json_stringn(tag.value.len ? (const char *)tag.value.at : "", tag.value.len));
}

bool description_set_tag(json_t *d, const struct peer_id *peer, struct metadata_tag tag)
{
	json_t *tags = open_object(open_member(d, peer), "tags");

	put_tag(tags, tag);
	return description_tags_are_valid(tags);
}

static bool matches(struct metadata_tag pattern, struct bytes key, struct bytes value)
{
	return bytes_eq(pattern.key, key) && (!pattern.value.at || bytes_eq(pattern.value, value));
}

void description_remove_tag(json_t *d, const struct metadata *claims, struct metadata_tag tag)
{
	json_t *entry = open_member(d, &claims->peer), *value;
	const char *key;
	void *next;

	json_object_foreach_safe(json_object_get(entry, "tags"), next, key,
		value) if (matches(tag, bytes_str(key), bytes_str(json_string_value(value))))
		json_object_del(json_object_get(entry, "tags"), key);
	for (size_t i = 0; i < claims->tag_count; i++)
		if (matches(tag, claims->tags[i].key, claims->tags[i].value))
			put_tag(open_object(entry, "denied"), claims->tags[i]);
}

void description_hand_over(json_t *d, const struct peer_id *from, const struct peer_id *to)
{
	json_t *old = description_get_member(d, from), *entry = open_member(d, to), *service, *word;
	char from_id[PEER_ID_TEXT_SIZE], to_id[PEER_ID_TEXT_SIZE];
	const char *name;
	size_t i;

	json_object_del(old, "denied");
	if (old)
		json_object_update(entry, old);
	json_object_foreach (json_object_get(d, "services"), name, service)
		json_array_foreach (json_object_get(service, "non_voting"), i, word)
			if (strcmp(json_string_value(word), peer_id_text(from, from_id)) == 0)
				json_string_set(word, peer_id_text(to, to_id));
}

void description_settle_claims(json_t *d, const json_t *before, const struct metadata *claims)
{
	const json_t *entry = description_get_member(d, &claims->peer);
	struct metadata denied = {0};

	for (size_t i = 0; i < claims->tag_count; i++) {
		const struct metadata_tag claim = claims->tags[i];

		if (description_has_tag(json_object_get(entry, "tags"), claim))
			continue;
		if (description_has_tag(json_object_get(entry, "denied"), claim) ||
			!description_is_undecided(before, &claims->peer, claim))
			denied.tags[denied.tag_count++] = claim;
	}
	if (entry || denied.tag_count > 0)
		json_object_set_new(open_member(d, &claims->peer), "denied", description_encode_tags(&denied));
}

static void drop_if_empty(json_t *parent, const char *key)
{
	const json_t *value = json_object_get(parent, key);

	if (json_object_size(value) + json_array_size(value) == 0)
		json_object_del(parent, key);
}

static bool is_listed(const struct member_list *members, const char *id)
{
	struct peer_id peer;

	return peer_id_parse(bytes_str(id), &peer) == 0 && member_list_has(members, &peer);
}

/* A name that stayed would give the service to the next member of that name. */
static void drop_former_candidates(const json_t *d, json_t *words, const struct member_list *members)
{
	for (size_t i = json_array_size(words); i-- > 0;) {
		const char *word = json_string_value(json_array_get(words, i));

		if (!strchr(word, '=') && !is_listed(members, word) &&
			!description_find_named(d, bytes_str(word), &(struct peer_id){0}))
			json_array_remove(words, i);
	}
}

void description_finish(json_t *d, const struct member_list *members)
{
	json_t *entries = open_object(d, "members"), *services = json_object_get(d, "services"), *entry;
	const char *key;
	void *next;

	json_object_foreach_safe(entries, next, key, entry)
	{
		drop_if_empty(entry, "tags");
		drop_if_empty(entry, "denied");
		if (json_object_size(entry) == 0 || !is_listed(members, key))
			json_object_del(entries, key);
	}
	json_object_foreach_safe(services, next, key, entry)
	{
		drop_former_candidates(d, json_object_get(entry, "non_voting"), members);
		drop_if_empty(entry, "non_voting");
		drop_if_empty(services, key);
	}
	drop_if_empty(d, "admins");
}
