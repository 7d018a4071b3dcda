/* SPDX-License-Identifier: Apache-2.0 */
/* Nodes and programs of different releases compare these hashes, so the hashed text must not change. */
#include <sodium.h>
#include <string.h>

#include "proto/base/jsontext.h"
#include "proto/service/definition/definition_private.h"

#define HASH_DIGITS (DEFINITION_HASH_SIZE - 1)

static void put_setting(struct buf *b, const char *key, const char *text, size_t len)
{
	(void)buf_printf(b, "%s %zu %.*s\n", key, len, (int)len, text);
}

void definition_put_route(struct buf *b, const char *text)
{
	bool is_interface = false;

	while (*(text += strspn(text, " \t"))) {
		size_t len = strcspn(text, " \t");

		put_setting(b, "route", text, is_interface ? 0 : len);
		is_interface = len == 3 && (memcmp(text, "dev", len) == 0 || memcmp(text, "oif", len) == 0);
		text += len;
	}
}

static void put_resource(struct buf *b, const struct definition_resource *r)
{
	const char *name = definition_kind_name(r->kind);

	switch (definition_kind_properties(r->kind)->local_part) {
	case DEFINITION_LOCAL_NOTHING: put_setting(b, name, r->argument, strlen(r->argument)); break;
	case DEFINITION_LOCAL_INTERFACE: put_setting(b, name, r->argument, strcspn(r->argument, "@")); break;
	case DEFINITION_LOCAL_DEVICE: definition_put_route(b, r->argument); break;
	case DEFINITION_LOCAL_ALL: put_setting(b, name, r->argument, 0); break;
	}
	if (r->words)
		(void)jsontext_put(b, r->words);
}

static void put_field(struct buf *b, const struct definition *d, const struct field *f)
{
	const void *at = (const char *)d + f->offset;
	const struct definition_texts *texts = at;
	const char *const *text = at;

	switch (f->type) {
	case FIELD_RESOURCES:
		for (size_t i = 0; i < d->resource_count; i++)
			put_resource(b, &d->resources[i]);
		break;
	case FIELD_TEXTS:
		for (size_t i = 0; i < texts->count; i++)
			put_setting(b, f->key, texts->at[i], strlen(texts->at[i]));
		break;
	case FIELD_TEXT:
		if (*text)
			put_setting(b, f->key, *text, f->scope == SCOPE_SHARED_PRESENCE ? 0 : strlen(*text));
		break;
	case FIELD_BOOL: (void)buf_printf(b, "%s %d\n", f->key, *(const bool *)at); break;
	case FIELD_NUMBER:
	case FIELD_DURATION:
	case FIELD_SIZE: (void)buf_printf(b, "%s %lld\n", f->key, (long long)*(const int64_t *)at); break;
	}
}

static bool is_set(const struct definition *d, const struct field *f)
{
	const void *at = (const char *)d + f->offset;

	switch (f->type) {
	case FIELD_RESOURCES: break;
	case FIELD_TEXTS: return ((const struct definition_texts *)at)->count > 0;
	case FIELD_TEXT: return *(const char *const *)at != NULL;
	case FIELD_BOOL: return *(const bool *)at;
	case FIELD_NUMBER:
	case FIELD_DURATION:
	case FIELD_SIZE: return *(const int64_t *)at != 0;
	}
	return true;
}

static bool is_hashed(const struct definition *d, const struct field *f)
{
	switch (f->scope) {
	case SCOPE_SHARED:
	case SCOPE_SHARED_PRESENCE: return true;
	case SCOPE_SHARED_IF_SET: return is_set(d, f);
	case SCOPE_LOCAL: break;
	}
	return false;
}

static bool is_in_reload_key(const struct definition *d, const struct field *f, enum settings_effect least)
{
	/* A later option counts only if it is set, so that the key of a running supervisor stays valid. */
	if (f->offset > AT(no_sync) && !is_set(d, f))
		return false;
	/* The guarantee of a tiebreaker needs the same term on all servers. */
	if (d->tiebreaker && f->offset == AT(term_ms))
		return true;
	return f->effect >= least;
}

static void finish_hash(struct buf *take_text, char ret[DEFINITION_HASH_SIZE])
{
	uint8_t hash[crypto_hash_sha256_BYTES];

	crypto_hash_sha256(hash, take_text->data, take_text->len);
	sodium_bin2hex(ret, DEFINITION_HASH_SIZE, hash, HASH_DIGITS / 2);
	buf_deinit(take_text);
}

void definition_hash(const struct definition *d, char ret[DEFINITION_HASH_SIZE])
{
	struct buf b = BUF_INIT;

	for (size_t i = 0; i < definition_field_count; i++)
		if (is_hashed(d, &definition_fields[i]))
			put_field(&b, d, &definition_fields[i]);
	finish_hash(&b, ret);
}

static void hash_settings(
	const struct definition *d, const char *context, enum settings_effect least, char ret[DEFINITION_HASH_SIZE])
{
	struct buf b = BUF_INIT;

	(void)buf_printf(&b, "%s\n%s\n", context, d->watchdog ? d->watchdog : "");
	(void)jsontext_put(&b, json_object_get(d->json, "resources")); /* with the interfaces and paths */
	for (size_t i = 0; i < definition_field_count; i++)
		if (is_in_reload_key(d, &definition_fields[i], least))
			put_field(&b, d, &definition_fields[i]);
	if (least == SETTINGS_AFTER_MOVE && d->planned_stop_ms == d->margin_ms) /* the default reads the same */
		(void)buf_put_str(&b, "stop_timeout was given\n");
	finish_hash(&b, ret);
}

void definition_make_reload_key(const struct definition *d, const char *context, char ret[DEFINITION_KEY_SIZE])
{
	hash_settings(d, context, SETTINGS_AFTER_MOVE, ret);
	hash_settings(d, context, SETTINGS_RESTART, ret + HASH_DIGITS);
}

enum settings_effect definition_find_effect(const struct definition *d, const char *context, const char *reload_key)
{
	char key[DEFINITION_KEY_SIZE];

	definition_make_reload_key(d, context, key);
	if (strncmp(key, reload_key, HASH_DIGITS) == 0)
		return SETTINGS_AT_ONCE;
	if (strlen(reload_key) == strlen(key) && strcmp(key + HASH_DIGITS, reload_key + HASH_DIGITS) == 0)
		return SETTINGS_AFTER_MOVE;
	return SETTINGS_RESTART;
}
