/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/backup.h"

#include <fnmatch.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "cli/local/tar.h"
#include "config/config.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/normalize.h"
#include "proto/base/rfc3339.h"
#include "proto/messages/archive.h"
#include "proto/p2pos/versions.h"
#include "proto/service/definition/definition.h"

#define FORMAT     1
#define MANIFEST   "backup.json"
#define SERVICES   BACKUP_ETC "services/"
#define HASH_SIZE  (2 * crypto_hash_sha256_BYTES + 1)
#define UNIT_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.@\\"

void backup_deinit(struct backup *b)
{
	for (size_t i = 0; i < b->count; i++) {
		free(b->entries[i].path);
		free(b->entries[i].user);
		free(b->entries[i].group);
		buf_deinit(&b->entries[i].content);
	}
	free(b->entries);
	json_decref(b->node);
	*b = (struct backup){0};
}

struct backup_entry *backup_add(struct backup *b, const char *path, unsigned mode, const char *user, const char *group)
{
	b->entries = xrealloc(b->entries, (b->count + 1) * sizeof(*b->entries));
	b->entries[b->count] = (struct backup_entry){.path = xstrdup(path),
		.user = xstrdup(user),
		.group = xstrdup(group),
		.mode = mode & 0777,
		.content = BUF_SECRET(BACKUP_BYTES_MAX)};
	return &b->entries[b->count++];
}

const struct backup_entry *backup_find(const struct backup *b, const char *path)
{
	for (size_t i = 0; i < b->count; i++)
		if (!b->entries[i].is_directory && strcmp(b->entries[i].path, path) == 0)
			return &b->entries[i];
	return NULL;
}

bool backup_is_generated(const struct backup *b)
{
	return backup_find(b, BACKUP_SNAPSHOT) && backup_find(b, BACKUP_KEY) && !backup_find(b, BACKUP_DATABASE);
}

const char *backup_path_below(const struct backup_entry *e, const char *prefix)
{
	return strncmp(e->path, prefix, strlen(prefix)) == 0 ? e->path + strlen(prefix) : NULL;
}

static bool matches(const struct backup_entry *e, const char *pattern)
{
	return fnmatch(pattern, e->path, FNM_PATHNAME | FNM_PERIOD) == 0;
}

static void append_units(json_t *units, struct bytes service_file)
{
	struct definition d;

	if (definition_parse(service_file, &d, &(struct definition_error){0}))
		return;
	for (size_t i = 0; i < d.resource_count; i++)
		if (d.resources[i].kind == DEFINITION_UNIT)
			json_array_append_new(units, json_string(d.resources[i].argument));
	definition_deinit(&d);
}

json_t *backup_describe(const struct backup *b)
{
	json_t *result = json_deep_copy(b->node), *services = json_array(), *units = json_array();

	for (size_t i = 0; i < b->count; i++) {
		const char *file = backup_path_below(&b->entries[i], SERVICES);

		if (!file || !matches(&b->entries[i], SERVICES "*.json"))
			continue;
		json_array_append_new(services, json_stringn(file, strlen(file) - strlen(".json")));
		append_units(units, buf_bytes(&b->entries[i].content));
	}
	json_object_set_new(result, "services", services);
	json_object_set_new(result, "service_units", units);
	json_object_set_new(result, "generated", json_boolean(backup_is_generated(b)));
	return result;
}

/* ---- validation ---- */

__attribute__((format(printf, 2, 3))) static bool fail(struct backup *b, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	(void)vsnprintf(b->error, sizeof(b->error), fmt, args);
	va_end(args);
	return false;
}

static bool is_allowed(const struct backup_entry *e)
{
	if (!archive_path_is_safe(bytes_str(e->path)))
		return false;
	if (backup_path_below(e, BACKUP_ETC))
		return true;
	if (e->is_directory)
		return matches(e, BACKUP_SYSTEMD "*.d");
	return matches(e, BACKUP_SYSTEMD "p2pos*.d/*") || matches(e, BACKUP_SYSTEMD "*.d/" BACKUP_GUARDS) ||
	       matches(e, BACKUP_KEY) || matches(e, BACKUP_DATABASE) || matches(e, BACKUP_CONTACTS) ||
	       matches(e, BACKUP_FLOOR) || matches(e, BACKUP_INVITATION) || matches(e, BACKUP_SNAPSHOT) ||
	       matches(e, BACKUP_KEY_RECORD);
}

static bool check_entry(struct backup *b, const struct backup_entry *e)
{
	struct definition_error error;
	struct definition d;

	if (!is_allowed(e))
		return fail(b, "the path %s is not allowed in a backup", e->path);
	if (!matches(e, SERVICES "*.json"))
		return true;
	if (definition_parse(buf_bytes(&e->content), &d, &error))
		return fail(b, "%s: %s", e->path, error.text);
	definition_deinit(&d);
	return true;
}

static bool check_key(struct backup *b, const struct config *config, const struct peer_id *node)
{
	const struct backup_entry *file = backup_find(b, BACKUP_KEY);
	struct bytes text = bytes_str(config->node_private_key);
	struct key_pair key;
	struct peer_id id;

	if (!text.len && !file)
		return fail(b, "%s is missing", BACKUP_KEY);
	if (plain_word(text.len ? text : buf_bytes(&file->content), &text) || key_private_parse_text(text, &key))
		return fail(b, "the node key is not an Ed25519 private key");
	key_pair_peer_id(&key, &id);
	key_pair_deinit(&key);
	return peer_id_eq(&id, node) || fail(b, "the node key belongs to another node");
}

static bool fail_config(struct backup *b, const struct config_report *report)
{
	struct buf text = BUF_INIT;

	for (unsigned i = 0; i < report->count && text.len == 0; i++)
		if (report->faults[i].is_error)
			(void)config_fault_text(&report->faults[i], &text);
	(void)fail(b, "%s: %s", BACKUP_CONFIG, text.len ? buf_cstr(&text) : "it is invalid");
	buf_deinit(&text);
	return false;
}

static bool check_config(struct backup *b, struct bytes text, const struct peer_id *node)
{
	struct config_report *report = xcalloc(1, sizeof(*report));
	struct config *config = xcalloc(1, sizeof(*config));
	bool ok;

	config_init(config);
	if (config_parse(text, config, report))
		ok = fail_config(b, report);
	else
		ok = json_is_true(json_object_get(b->node, "external_key")) || check_key(b, config, node);
	config_deinit(config);
	free(config);
	free(report);
	return ok;
}

/* The names are passed to systemd, and printed in a command. */
static bool are_own_units(const json_t *units)
{
	for (size_t i = 0; i < json_array_size(units); i++) {
		const char *unit = json_string_value(json_array_get(units, i));

		if (!unit || !bytes_starts(bytes_str(unit), BYTES_LIT("p2pos")) || unit[strspn(unit, UNIT_CHARS)])
			return false;
	}
	return json_is_array(units);
}

static bool check_backup(struct backup *b)
{
	const struct backup_entry *config = backup_find(b, BACKUP_CONFIG);
	const char *id, *name = json_string_value(json_object_get(b->node, "name")), *created;
	struct peer_id peer;
	int data_format;
	wall_t time;

	if (json_unpack(
		    b->node, "{s:s, s:s, s:i}", "peer_id", &id, "created_at", &created, "data_format", &data_format) ||
		peer_id_parse(bytes_str(id), &peer) || rfc3339_parse(bytes_str(created), &time) ||
		(name && !metadata_name_is_valid(bytes_str(name))) || !are_own_units(json_object_get(b->node, "units")))
		return fail(b, "the description of the node in %s is invalid", MANIFEST);
	if (data_format > DATA_FORMAT_VERSION)
		return fail(b, "the database has format %d, which needs a newer version of p2pos", data_format);
	for (size_t i = 0; i < b->count; i++)
		if (!check_entry(b, &b->entries[i]))
			return false;
	if (!config)
		return fail(b, "%s is missing", BACKUP_CONFIG);
	if (!backup_find(b, BACKUP_DATABASE) && !backup_is_generated(b))
		return fail(b, "%s is missing", BACKUP_DATABASE);
	return check_config(b, buf_bytes(&config->content), &peer);
}

/* ---- encoding ---- */

static const char *hash_content(struct bytes content, char to[HASH_SIZE])
{
	uint8_t hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(hash, content.len ? content.at : (const uint8_t *)"", content.len);
	return sodium_bin2hex(to, HASH_SIZE, hash, sizeof(hash));
}

/* A path that is too long for a tar header is only in the manifest. */
static const char *name_entry(const char *path, size_t index, char to[TAR_NAME_MAX + 1])
{
	(void)snprintf(to, TAR_NAME_MAX + 1, "long-names/%zu", index);
	return strlen(path) <= TAR_NAME_MAX ? path : to;
}

/* Returns NULL after an error. */
static char *encode_manifest(struct backup *b)
{
	json_t *files = json_array(), *manifest = json_pack("{s:i, s:O}", "format", FORMAT, "node", b->node);
	char hash[HASH_SIZE], *text;
	bool ok = true;

	for (size_t i = 0; ok && i < b->count; i++) {
		const struct backup_entry *e = &b->entries[i];

		if (json_array_append_new(
			    files, json_pack("{s:s, s:i, s:s, s:s, s:s*}", "path", e->path, "mode", (int)e->mode,
					   "user", e->user, "group", e->group, "sha256",
					   e->is_directory ? NULL : hash_content(buf_bytes(&e->content), hash))))
			ok = fail(b, "the name of %s is not valid UTF-8", e->path);
	}
	json_object_set_new(manifest, "files", files);
	text = ok ? json_dumps(manifest, JSON_INDENT(2)) : NULL;
	json_decref(manifest);
	return text;
}

bool backup_encode(struct backup *b, int64_t mtime_sec, struct buf *out)
{
	struct buf tar = BUF_SECRET(BACKUP_BYTES_MAX);
	char *manifest = check_backup(b) ? encode_manifest(b) : NULL, name[TAR_NAME_MAX + 1];
	int err;

	if (!manifest)
		return false;
	err = tar_put(&tar, MANIFEST, bytes_str(manifest), mtime_sec);
	for (size_t i = 0; !err && i < b->count; i++)
		if (!b->entries[i].is_directory)
			err = tar_put(&tar, name_entry(b->entries[i].path, i, name), buf_bytes(&b->entries[i].content),
				mtime_sec);
	if (!err)
		err = tar_end(&tar);
	if (!err)
		err = tar_gzip(buf_bytes(&tar), out);
	free(manifest);
	buf_deinit(&tar);
	return !err || fail(b, "the files are larger than %zu MiB", BACKUP_BYTES_MAX >> 20);
}

/* ---- decoding ---- */

static bool decode_entry(struct backup *b, json_t *file, struct bytes *tar)
{
	char name[TAR_NAME_MAX + 1], expected[TAR_NAME_MAX + 1], hash[HASH_SIZE];
	const char *path, *user, *group, *sha256 = NULL;
	struct backup_entry *e;
	struct bytes content;
	int mode;

	if (b->count == BACKUP_ENTRIES_MAX)
		return fail(b, "it has more than %d files", BACKUP_ENTRIES_MAX);
	if (json_unpack(file, "{s:s, s:i, s:s, s:s, s?s}", "path", &path, "mode", &mode, "user", &user, "group", &group,
		    "sha256", &sha256))
		return fail(b, "entry %zu of %s is invalid", b->count + 1, MANIFEST);
	e = backup_add(b, path, (unsigned)mode, user, group);
	e->is_directory = !sha256;
	if (!sha256)
		return true;
	if (!tar_next(tar, name, &content) || strcmp(name, name_entry(path, b->count - 1, expected)) != 0)
		return fail(b, "%s is missing or truncated", path);
	if (strcmp(hash_content(content, hash), sha256) != 0)
		return fail(b, "%s does not match its checksum", path);
	(void)buf_put(&e->content, content); /* it is smaller than the archive */
	return true;
}

static bool decode_tar(struct backup *b, struct bytes tar)
{
	char name[TAR_NAME_MAX + 1];
	json_t *manifest, *files;
	struct bytes text;
	json_error_t why;
	bool ok = true;

	if (!tar_next(&tar, name, &text) || strcmp(name, MANIFEST) != 0)
		return fail(b, "it was not written by 'node backup': it is no archive that starts with %s", MANIFEST);
	manifest = json_loadb((const char *)text.at, text.len, JSON_REJECT_DUPLICATES, &why);
	if (!manifest)
		return fail(b, "%s, line %d: %s", MANIFEST, why.line, why.text);
	if (json_integer_value(json_object_get(manifest, "format")) != FORMAT)
		ok = fail(b, "its format is unknown; it may need a newer version of p2pos");
	b->node = json_incref(json_object_get(manifest, "node"));
	files = json_object_get(manifest, "files");
	for (size_t i = 0; ok && i < json_array_size(files); i++)
		ok = decode_entry(b, json_array_get(files, i), &tar);
	json_decref(manifest);
	if (ok && tar_next(&tar, name, &text))
		return fail(b, "%s is not listed in %s", name, MANIFEST);
	return ok;
}

bool backup_decode(struct backup *b, struct bytes archive)
{
	struct buf tar = BUF_SECRET(BACKUP_BYTES_MAX);
	bool ok;
	int err;

	if (archive.len == 0)
		return fail(b, "it is empty");
	err = tar_unzip(archive, &tar);
	if (err == P2P_ERR_TOO_LARGE)
		ok = fail(b, "it unpacks to more than %zu MiB", BACKUP_BYTES_MAX >> 20);
	else if (err)
		ok = fail(b, "its compressed data is truncated or damaged");
	else
		ok = decode_tar(b, buf_bytes(&tar)) && check_backup(b);
	buf_deinit(&tar);
	return ok;
}
