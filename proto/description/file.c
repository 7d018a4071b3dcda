/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/description/file.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "proto/base/text.h"
#include "proto/description/diff.h"
#include "proto/lease/wire.h"

#define NAME_RULE "use 1 to 63 characters from A-Z a-z 0-9 . _ -, starting with a letter or digit"

/* ---- export ---- */

static json_t *copy_or_empty(const json_t *object)
{
	return object ? json_deep_copy(object) : json_object();
}

json_t *description_export(const struct description_cluster *cluster, const json_t *d)
{
	const struct snapshot *s = cluster->snapshot;
	char respelled[PEER_ID_TEXT_SIZE], revision[DESCRIPTION_REVISION_SIZE];
	json_t *members = json_object();

	for (size_t i = 0; i < s->member_count; i++) {
		const char *id = s->members[i].text;
		const json_t *entry;

		if (peer_id_is_none(&s->members[i].peer))
			continue;
		if (id[0] != '1' && id[0] != 'Q') /* the snapshot does not spell it in base58 */
			id = peer_id_text(&s->members[i].peer, respelled);
		entry = json_object_get(json_object_get(d, "members"), id);
		if (!entry && s->member_count > DESCRIPTION_LISTED_MAX)
			continue;
		json_object_set_new(members, cluster->names[i] ? cluster->names[i] : id,
			json_pack("{s:s, s:o}", "peer_id", id, "tags", copy_or_empty(json_object_get(entry, "tags"))));
	}
	return json_pack("{s:s, s:s, s:o, s:o, s:o}", "cluster_id", s->cluster_id, "revision",
		description_get_revision(s->granted, revision), "admins", copy_or_empty(json_object_get(d, "admins")),
		"members", members, "services", copy_or_empty(json_object_get(d, "services")));
}

/* ---- import ---- */

struct reader {
	const struct description_cluster *cluster;
	struct description_fault *fault;
	json_t *ids;   /* of the members, by their present names in lower case */
	json_t *named; /* the names that the file gives to members, likewise */
	json_t *d;
};

static void enter(struct reader *r, const char *key)
{
	json_array_append_new(r->fault->path, json_string(key));
}

static bool leave(struct reader *r)
{
	json_array_remove(r->fault->path, json_array_size(r->fault->path) - 1);
	return true;
}

/* The error is at `key`, or at the present path if that is NULL. Returns false. */
__attribute__((format(printf, 3, 4))) static bool refuse(struct reader *r, const char *key, const char *fmt, ...)
{
	struct buf escaped = BUF_INIT;
	va_list args;

	if (key)
		enter(r, key);
	va_start(args, fmt);
	(void)vsnprintf(r->fault->text, sizeof(r->fault->text), fmt, args);
	va_end(args);
	(void)text_escape(&escaped, bytes_str(r->fault->text), sizeof(r->fault->text) - 8); /* no limit */
	(void)snprintf(r->fault->text, sizeof(r->fault->text), "%s", buf_cstr(&escaped));
	buf_deinit(&escaped);
	return false;
}

/* `allowed` has its keys in quotes. */
static bool check_keys(struct reader *r, json_t *object, const char *allowed)
{
	const char *key;
	json_t *value;

	if (!json_is_object(object))
		return refuse(r, NULL, "expected an object, with the keys %s", allowed);
	json_object_foreach (object, key, value) {
		char quoted[32];

		if (snprintf(quoted, sizeof(quoted), "\"%s\"", key) >= (int)sizeof(quoted) || !strstr(allowed, quoted))
			return refuse(r, key, "unknown key \"%.64s\"; the keys here are %s", key, allowed);
	}
	return true;
}

static const char *fold_case(const char *name, char to[NODE_NAME_SIZE])
{
	size_t i = 0;

	for (; name[i] && i < NODE_NAME_SIZE - 1; i++)
		to[i] = (char)tolower((unsigned char)name[i]);
	to[i] = '\0';
	return to;
}

static bool parse_id(const char *text, struct peer_id *ret)
{
	return text && peer_id_parse(bytes_str(text), ret) == 0 && peer_id_ed25519(ret, &(struct bytes){0}) == 0;
}

static bool read_admin(struct reader *r, const char *name, json_t *value)
{
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id peer;

	if (!metadata_name_is_valid(bytes_str(name)))
		return refuse(r, NULL, "\"%.64s\" is not a valid name: " NAME_RULE, name);
	if (!parse_id(json_string_value(value), &peer))
		return refuse(r, NULL, "%s needs the full ID of an admin key, as `admin list --json` shows it", name);
	if (description_find_admin_name(r->d, &peer))
		return refuse(r, NULL, "%s has the same key as %s", name, description_find_admin_name(r->d, &peer));
	json_object_set_new(json_object_get(r->d, "admins"), name, json_string(peer_id_text(&peer, id)));
	return true;
}

static bool check_tags(struct reader *r, json_t *tags)
{
	const char *key;
	json_t *value;

	enter(r, "tags");
	if (!json_is_object(tags))
		return refuse(r, NULL, "\"tags\" must be an object, such as {\"role\": \"web\"}");
	json_object_foreach (tags, key, value) {
		if (!metadata_name_is_valid(bytes_str(key)))
			return refuse(r, key, "\"%.64s\" is not a valid tag: " NAME_RULE, key);
		if (!json_is_string(value) || !metadata_tag_is_valid(&(struct metadata_tag){
						      bytes_str(key), bytes_str(json_string_value(value))}))
			return refuse(r, key,
				"the value of %s must be in quotes, with at most %d printable ASCII characters", key,
				METADATA_VALUE_MAX);
	}
	if (!description_tags_are_valid(tags))
		return refuse(r, NULL, "a member can have at most %d tags, and %d bytes of them", METADATA_TAGS_MAX,
			METADATA_TAGS_BYTES_MAX);
	return leave(r);
}

/* Without `peer_id`, the key is the present name of a member, or its ID. */
static bool find_member(struct reader *r, const char *key, const json_t *id, struct peer_id *ret)
{
	char folded[NODE_NAME_SIZE];
	const char *present = json_string_value(json_object_get(r->ids, fold_case(key, folded)));

	if (id && !parse_id(json_string_value(id), ret))
		return refuse(r, "peer_id", "\"peer_id\" must be a full peer ID");
	if (!id && !parse_id(key, ret) && !parse_id(present, ret))
		return refuse(r, NULL, "no member is named %s; to rename a member, give its \"peer_id\"", key);
	if (snapshot_has_member(r->cluster->snapshot, ret))
		return true;
	r->fault->is_difference = true;
	if (present)
		return refuse(r, "peer_id", "%s now has the peer ID %s", key, present);
	return refuse(r, id ? "peer_id" : NULL,
		"%s is not a member with this peer ID; approve it first, or delete it from the file", key);
}

static bool read_member(struct reader *r, const char *key, json_t *entry)
{
	const bool is_name = !parse_id(key, &(struct peer_id){0});
	json_t *tags = json_object_get(entry, "tags");
	char id[PEER_ID_TEXT_SIZE], folded[NODE_NAME_SIZE];
	struct peer_id peer;

	if (is_name && !metadata_name_is_valid(bytes_str(key)))
		return refuse(r, NULL, "\"%.64s\" is not a valid name: " NAME_RULE, key);
	if (!check_keys(r, entry, "\"peer_id\", \"tags\"") || (tags && !check_tags(r, tags)) ||
		!find_member(r, key, json_object_get(entry, "peer_id"), &peer))
		return false;
	if (description_get_member(r->d, &peer))
		return refuse(r, NULL, "%s is the same member as an earlier entry", key);
	if (is_name && json_object_get(r->named, fold_case(key, folded)))
		return refuse(r, NULL, "the name %s is used twice; names ignore case", key);
	if (is_name)
		json_object_set_new(r->named, folded, json_true());
	json_object_set_new(json_object_get(r->d, "members"), peer_id_text(&peer, id),
		json_pack("{s:s*, s:o}", "name", is_name ? key : NULL, "tags", copy_or_empty(tags)));
	return true;
}

void description_insert_sorted(json_t *words, const char *word)
{
	size_t i = 0;
	int order = 1;

	while (i < json_array_size(words) && (order = strcmp(word, json_string_value(json_array_get(words, i)))) > 0)
		i++;
	if (order != 0)
		json_array_insert_new(words, i, json_string(word));
}

static bool read_candidate(struct reader *r, const char *word, json_t *words)
{
	char id[PEER_ID_TEXT_SIZE];
	struct peer_id peer;

	if (!word)
		return refuse(r, NULL, "each entry must be a name or a tag, in quotes");
	if (description_parse_tag(word, &(struct metadata_tag){0}) && strlen(word) <= SNAPSHOT_MEMBER_TEXT_MAX)
		description_insert_sorted(words, word);
	else if (description_find_named(r->d, bytes_str(word), &peer))
		description_insert_sorted(words, description_get_name(r->d, &peer));
	else if (parse_id(word, &peer) && snapshot_has_member(r->cluster->snapshot, &peer))
		description_insert_sorted(words, peer_id_text(&peer, id));
	else
		return refuse(
			r, word, "\"%.64s\" is neither a tag, such as role=db, nor a name under \"members\"", word);
	return true;
}

static bool read_service(struct reader *r, const char *name, json_t *entry)
{
	json_t *given = json_object_get(entry, "non_voting"), *words, *word;
	size_t i;

	if (!lease_name_is_valid(bytes_str(name)))
		return refuse(
			r, NULL, "\"%.64s\" is not the name of a service: use 1 to 64 of A-Z a-z 0-9 . _ -", name);
	if (!check_keys(r, entry, "\"non_voting\""))
		return false;
	enter(r, "non_voting");
	if (given && !json_is_array(given))
		return refuse(r, NULL, "\"non_voting\" must be a list, such as [\"worker1\", \"role=db\"]");
	words = json_array();
	json_object_set_new(json_object_get(r->d, "services"), name, json_pack("{s:o}", "non_voting", words));
	json_array_foreach (given, i, word)
		if (!read_candidate(r, json_string_value(word), words))
			return false;
	return leave(r);
}

static bool read_section(
	struct reader *r, json_t *file, const char *name, bool (*read_entry)(struct reader *, const char *, json_t *))
{
	json_t *section = json_object_get(file, name), *entry;
	const char *key;

	enter(r, name);
	if (section && !json_is_object(section))
		return refuse(r, NULL, "\"%s\" must be an object, with names as its keys", name);
	json_object_foreach (section, key, entry) {
		enter(r, key);
		if (!read_entry(r, key, entry))
			return false;
		(void)leave(r);
	}
	return leave(r);
}

static bool read_file(struct reader *r, json_t *file)
{
	const json_t *cluster_id = json_object_get(file, "cluster_id"), *revision = json_object_get(file, "revision");
	const char *ours = r->cluster->snapshot->cluster_id;

	if (!check_keys(r, file, "\"$schema\", \"admins\", \"cluster_id\", \"members\", \"revision\", \"services\""))
		return false;
	if (cluster_id && (!json_is_string(cluster_id) || strcmp(json_string_value(cluster_id), ours) != 0))
		return refuse(r, "cluster_id", "the file is for another cluster; this one is %s", ours);
	if (revision && !json_is_string(revision))
		return refuse(r, "revision", "\"revision\" must be the text that `cluster export` has written");
	return read_section(r, file, "admins", read_admin) && read_section(r, file, "members", read_member) &&
	       read_section(r, file, "services", read_service);
}

json_t *description_import(const struct description_cluster *cluster, json_t *file, struct description_fault *ret_fault)
{
	struct reader r = {cluster, ret_fault, json_object(), json_object(),
		json_pack("{s:{}, s:{}, s:{}}", "admins", "members", "services")};
	char folded[NODE_NAME_SIZE];

	ret_fault->path = json_array();
	ret_fault->is_difference = false;
	for (size_t i = 0; i < cluster->snapshot->member_count; i++)
		if (cluster->names[i])
			json_object_set_new(r.ids, fold_case(cluster->names[i], folded),
				json_string(cluster->snapshot->members[i].text));
	if (!read_file(&r, file)) {
		json_decref(r.d);
		r.d = NULL;
	}
	json_decref(r.ids);
	json_decref(r.named);
	return r.d;
}

bool description_is_stale(const json_t *current, const json_t *file)
{
	const char *base = json_string_value(json_object_get(file, "revision"));
	char revision[DESCRIPTION_REVISION_SIZE];

	if (!current)
		return false;
	return !base || strcmp(base, description_get_revision(current, revision)) != 0;
}

/* ---- positions; jansson keeps none ---- */

size_t description_find_line(struct bytes text, const json_t *path)
{
	size_t line = 1, found = 1, depth = 0, matched = 0;
	uint8_t last = 0;

	for (size_t i = 0; i < text.len && matched < json_array_size(path); i++) {
		const uint8_t c = text.at[i];
		const size_t start = i + 1;

		line += c == '\n';
		depth += c == '{' || c == '[';
		if ((c == '}' || c == ']') && --depth <= matched)
			break;
		while (c == '"' && ++i < text.len && text.at[i] != '"')
			i += text.at[i] == '\\';
		if (c == '"' && last != ':' && depth == matched + 1 && i < text.len &&
			bytes_eq(bytes_of(text.at + start, i - start),
				bytes_str(json_string_value(json_array_get(path, matched))))) {
			matched++;
			found = line;
		}
		last = isspace(c) ? last : c;
	}
	return found;
}
