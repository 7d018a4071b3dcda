/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/json_input.h"
#include "cli/local/secret.h"
#include "cli/local/tar.h"
#include "config/config.h"
#include "config/file.h"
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
#define PIECE_SIZE 65536
#define OTHER_MAX  ((size_t)2 << 20) /* of the files that are not parsed; the rest goes to the spool */
#define UNIT_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789:-_.@\\"

void backup_deinit(struct backup *b)
{
	for (size_t i = 0; i < b->count; i++) {
		free(b->entries[i].path);
		free(b->entries[i].user);
		free(b->entries[i].group);
		buf_deinit(&b->entries[i].content);
		if (b->entries[i].file && b->entries[i].file != b->spool)
			(void)fclose(b->entries[i].file);
	}
	if (b->spool)
		(void)fclose(b->spool);
	free(b->manifest);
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
		.content = BUF_SECRET(BACKUP_PARSED_MAX)};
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

/* ---- content ---- */

static bool fail_spool(struct backup *b, int error)
{
	b->has_io_error = true;
	return fail(b, "cannot write a temporary file in %s: %s", b->spool_dir, strerror(error));
}

static bool open_spool(struct backup *b)
{
	char *path = secret_path(b->spool_dir, ".p2pos-backup.XXXXXX");
	const int fd = mkostemp(path, O_CLOEXEC);

	b->spool = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "r+") : NULL;
	free(path);
	return b->spool || fail_spool(b, errno);
}

bool backup_reserve(struct backup *b, struct backup_entry *e, size_t size)
{
	if (matches(e, BACKUP_CONFIG) || matches(e, BACKUP_KEY) || matches(e, SERVICES "*.json")) {
		b->parsed_bytes += size;
		return b->parsed_bytes <= BACKUP_PARSED_MAX ||
		       fail(b, "%s exceeds the limit of %zu MiB for the configuration and the services", e->path,
			       BACKUP_PARSED_MAX >> 20);
	}
	if (b->other_bytes + size <= OTHER_MAX) {
		b->other_bytes += size;
		return true;
	}
	e->size = size;
	if (!b->spool && b->spool_dir && !open_spool(b))
		return false;
	e->file = b->spool;
	e->offset = b->spool ? (size_t)lseek(fileno(b->spool), 0, SEEK_CUR) : 0;
	return true;
}

static size_t get_size(const struct backup_entry *e)
{
	return e->file ? e->size : e->content.len;
}

/* Passes the content to `put` piece by piece. Returns false with errno set. */
static bool read_content(const struct backup_entry *e, bool (*put)(void *to, struct bytes piece), void *to)
{
	uint8_t piece[PIECE_SIZE];
	ssize_t n;

	for (size_t done = 0; e->file && done < e->size; done += (size_t)n) {
		errno = ENODATA; /* if the file ends too early */
		n = pread(fileno(e->file), piece, MIN(sizeof(piece), e->size - done), (off_t)(e->offset + done));
		if (n <= 0 || !put(to, bytes_of(piece, (size_t)n)))
			return false;
	}
	return e->content.len == 0 || put(to, buf_bytes(&e->content));
}

static bool put_hash(void *state, struct bytes piece)
{
	return crypto_hash_sha256_update(state, piece.at, piece.len) == 0;
}

static bool put_file(void *fd, struct bytes piece)
{
	return (errno = file_write_all(*(const int *)fd, piece)) == 0;
}

static const char *finish_hash(crypto_hash_sha256_state *state, char to[BACKUP_HASH_SIZE])
{
	uint8_t hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256_final(state, hash);
	return sodium_bin2hex(to, BACKUP_HASH_SIZE, hash, sizeof(hash));
}

static bool hash_content(struct backup_entry *e)
{
	crypto_hash_sha256_state state;

	crypto_hash_sha256_init(&state);
	return e->sha256[0] || (read_content(e, put_hash, &state) && finish_hash(&state, e->sha256));
}

bool backup_write_content(void *entry, int fd)
{
	return read_content(entry, put_file, &fd);
}

bool backup_has_content(const struct backup_entry *e, const char *path)
{
	struct backup_entry wanted = *e, found = {.size = get_size(e)};
	struct stat st;
	bool is_same;

	if (stat(path, &st) || !S_ISREG(st.st_mode) || (uint64_t)st.st_size != found.size)
		return false;
	found.file = fopen(path, "re");
	if (!found.file)
		return false;
	is_same = hash_content(&wanted) && hash_content(&found) && strcmp(wanted.sha256, found.sha256) == 0;
	(void)fclose(found.file);
	return is_same;
}

/* ---- encoding ---- */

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
	char *text;
	bool ok = true;

	for (size_t i = 0; ok && i < b->count; i++) {
		struct backup_entry *e = &b->entries[i];

		if (!e->is_directory && !hash_content(e))
			ok = fail(b, "cannot read %s: %s", e->path, strerror(errno));
		else if (json_array_append_new(
			    files, json_pack("{s:s, s:i, s:s, s:s, s:s*}", "path", e->path, "mode", (int)e->mode,
					   "user", e->user, "group", e->group, "sha256",
					   e->is_directory ? NULL : e->sha256)))
			ok = fail(b, "the name of %s is not valid UTF-8", e->path);
	}
	json_object_set_new(manifest, "files", files);
	text = ok ? json_dumps(manifest, JSON_INDENT(2)) : NULL;
	json_decref(manifest);
	return text;
}

bool backup_prepare(struct backup *b)
{
	uint64_t total;

	b->manifest = check_backup(b) ? encode_manifest(b) : NULL;
	if (!b->manifest)
		return false;
	total = roundup(strlen(b->manifest), TAR_BLOCK) + (size_t)3 * TAR_BLOCK; /* its header, and the end */
	for (size_t i = 0; i < b->count; i++)
		total += b->entries[i].is_directory ? 0 : TAR_BLOCK + roundup(get_size(&b->entries[i]), TAR_BLOCK);
	return total <= BACKUP_BYTES_MAX || fail(b, "the files are larger than %zu MiB", BACKUP_BYTES_MAX >> 20);
}

bool backup_write(const struct backup *b, int64_t mtime_sec, bool compress, int fd)
{
	struct gzFile_s *out = tar_create(fd, compress);
	char name[TAR_NAME_MAX + 1];
	bool ok = out && tar_write_header(out, MANIFEST, strlen(b->manifest), mtime_sec) &&
		  tar_write(out, bytes_str(b->manifest));

	for (size_t i = 0; ok && i < b->count; i++) {
		const struct backup_entry *e = &b->entries[i];

		if (!e->is_directory)
			ok = tar_write_header(out, name_entry(e->path, i, name), get_size(e), mtime_sec) &&
			     read_content(e, tar_write, out);
	}
	return out && tar_finish(out) && ok;
}

/* ---- decoding ---- */

static bool decode_content(struct backup *b, struct backup_entry *e, struct tar_reader *tar)
{
	struct buf piece = BUF_SECRET(PIECE_SIZE);
	crypto_hash_sha256_state state;
	int error = 0;

	crypto_hash_sha256_init(&state);
	for (; !error && tar_read(tar, PIECE_SIZE, &piece); buf_reset(&piece)) {
		(void)put_hash(&state, buf_bytes(&piece));
		if (e->file)
			error = file_write_all(fileno(e->file), buf_bytes(&piece));
		else if (e->size == 0)
			(void)buf_put(&e->content, buf_bytes(&piece)); /* backup_reserve() has checked the size */
	}
	buf_deinit(&piece);
	(void)finish_hash(&state, e->sha256);
	if (error)
		return fail_spool(b, error);
	return tar->at == tar->end || fail(b, "%s is missing or truncated", e->path);
}

static bool decode_entry(struct backup *b, json_t *file, struct tar_reader *tar)
{
	char name[TAR_NAME_MAX + 1], expected[TAR_NAME_MAX + 1];
	const char *path, *user, *group, *sha256 = NULL;
	struct backup_entry *e;
	size_t size;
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
	if (!tar_next(tar, name, &size) || strcmp(name, name_entry(path, b->count - 1, expected)) != 0)
		return fail(b, "%s is missing or truncated", path);
	if (!backup_reserve(b, e, size) || !decode_content(b, e, tar))
		return false;
	return strcmp(e->sha256, sha256) == 0 || fail(b, "%s does not match its checksum", path);
}

static bool decode_tar(struct backup *b, struct tar_reader *tar)
{
	char name[TAR_NAME_MAX + 1];
	struct buf text = BUF_INIT;
	json_t *manifest, *files;
	json_error_t why;
	bool ok = true;
	size_t size;

	if (!tar_next(tar, name, &size) || strcmp(name, MANIFEST) != 0)
		return fail(b, "it was not written by 'node backup': it is no archive that starts with %s", MANIFEST);
	if (size > JSON_INPUT_BYTES_MAX)
		return fail(b, "%s exceeds the limit of %zu MiB", MANIFEST, JSON_INPUT_BYTES_MAX >> 20);
	(void)tar_read(tar, size, &text); /* a truncated text does not parse */
	manifest = json_input_parse(buf_bytes(&text), JSON_REJECT_DUPLICATES, &why);
	buf_deinit(&text);
	if (!manifest)
		return fail(b, "%s, line %d: %s", MANIFEST, why.line, why.text);
	if (json_integer_value(json_object_get(manifest, "format")) != FORMAT)
		ok = fail(b, "its format is unknown; it may need a newer version of p2pos");
	b->node = json_incref(json_object_get(manifest, "node"));
	files = json_object_get(manifest, "files");
	for (size_t i = 0; ok && i < json_array_size(files); i++)
		ok = decode_entry(b, json_array_get(files, i), tar);
	json_decref(manifest);
	if (ok && tar_next(tar, name, &size))
		return fail(b, "%s is not listed in %s", name, MANIFEST);
	return ok;
}

bool backup_decode(struct backup *b, int take_fd)
{
	struct tar_reader tar;
	bool ok;
	int err;

	tar_open(&tar, take_fd, BACKUP_BYTES_MAX);
	ok = decode_tar(b, &tar);
	err = tar_close(&tar, ok);
	if (err == P2P_ERR_IO)
		return fail(b, "%s", strerror(errno));
	if (err == P2P_ERR_TOO_LARGE)
		return fail(b, "it unpacks to more than %zu MiB", BACKUP_BYTES_MAX >> 20);
	if (err)
		return fail(b, "its compressed data is truncated or damaged");
	if (tar.at == 0)
		return fail(b, "it is empty");
	return ok && check_backup(b);
}
