/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/postgres/profile.h"

#include <ctype.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "proto/base/text.h"
#include "proto/service/postgres/status.h"

#define DIGEST_BYTES 16
#define LINE_SIZE    (PG_ITEM_NAME_SIZE + 2 * DIGEST_BYTES + 4)

/* docs/reference/postgresql-checks.md has the same list, with the purpose of each group. */
static const char local_settings[] =
	"*_file *_directory *_directories *_dir krb_server_keyfile dynamic_library_path extension_control_path "
	"extension_destdir ssl_passphrase_* "
	"listen_addresses port unix_socket_* cluster_name bonjour_name "
	"*_mem *_buffers *_memory_type effective_cache_size huge_page* max_stack_depth min_dynamic_shared_memory "
	"vacuum_buffer_usage_limit "
	"max_parallel_* io_* *_io_concurrency *_wal_size *_keep_size "
	"log_destination log_filename log_rotation_* logging_collector syslog_* "
	"primary_* recovery_* restore_command archive_cleanup_command hot_standby_feedback max_standby_* "
	"synchronous_standby_names synchronized_standby_slots restart_after_crash "
	"application_name transaction_isolation transaction_read_only transaction_deferrable";

static bool matches(const char *pattern, size_t len, const char *name)
{
	size_t name_len = strlen(name);

	if (pattern[0] == '*')
		return name_len >= len && strncasecmp(name + name_len - (len - 1), pattern + 1, len - 1) == 0;
	if (pattern[len - 1] == '*')
		return strncasecmp(name, pattern, len - 1) == 0;
	return name_len == len && strncasecmp(name, pattern, len) == 0;
}

bool pg_is_listed(const char *patterns, const char *name)
{
	for (size_t len; *(patterns += strspn(patterns, ", ")); patterns += len) {
		len = strcspn(patterns, ", ");
		if (matches(patterns, len, name))
			return true;
	}
	return false;
}

enum pg_scope pg_classify_setting(const char *name, bool is_text)
{
	/* It belongs to an extension or an application, so its name says nothing about its purpose. */
	if (strchr(name, '.'))
		return is_text ? PG_SCOPE_SECRET : PG_SCOPE_SHARED;
	if (pg_is_listed(local_settings, name))
		return PG_SCOPE_LOCAL;
	return pg_is_listed("*_command", name) ? PG_SCOPE_SECRET : PG_SCOPE_SHARED;
}

bool pg_is_in_profile(const char *name)
{
	for (size_t i = 0; i < PG_STATUS_SETTINGS; i++)
		if (strcmp(name, pg_status_settings[i]) == 0)
			return false;
	return strcmp(name, PG_ACCEPT_SETTING) != 0 && pg_classify_setting(name, true) != PG_SCOPE_LOCAL;
}

/* ---- a profile ---- */

/* Makes a name fit for a list in the status line. */
static void put_name(struct buf *out, const char *name)
{
	for (size_t i = 0; name[i] && i < PG_ITEM_NAME_SIZE - 1; i++) {
		bool is_plain = name[i] > ' ' && name[i] <= '~' && name[i] != ',';

		(void)buf_put_u8(out, is_plain ? (uint8_t)tolower(name[i]) : '?');
	}
}

void pg_profile_set_key(struct pg_profile *p, struct bytes secret)
{
	(void)crypto_generichash(p->key, sizeof(p->key), secret.at, secret.len, NULL, 0);
}

void pg_profile_accept(struct pg_profile *p, const char *patterns)
{
	/* timescaledb-tune notes the time and the version of its run on each server. */
	(void)buf_printf(&p->accepted, "timescaledb.last_tuned*, %s", patterns);
	pg_profile_add(p, PG_DEMAND_NONE, PG_ACCEPT_SETTING, bytes_str(patterns));
}

void pg_profile_add(struct pg_profile *p, enum pg_demand demand, const char *name, struct bytes value)
{
	uint8_t digest[DIGEST_BYTES];

	(void)crypto_generichash(digest, sizeof(digest), value.at, value.len, p->key, sizeof(p->key));
	(void)buf_printf(&p->text, "%c ", (int)demand);
	put_name(&p->text, name);
	(void)buf_put_u8(&p->text, ' ');
	(void)text_hex(&p->text, bytes_of(digest, sizeof(digest)));
	(void)buf_put_u8(&p->text, '\n');
}

/* Every spelling gets a line that demands nothing. Unlike one normal form, that also matches an earlier release. */
void pg_profile_add_setting(struct pg_profile *p, const char *name, const char *value)
{
	static const struct {
		const char *names, *values;
	} synonyms[] = {
		{"timezone log_timezone", "utc etc/utc uct etc/uct universal etc/universal zulu etc/zulu"},
		{"log_connections", "on true yes 1"}, /* a list since version 18, so PostgreSQL keeps the spelling */
	};

	if (strcmp(name, "log_connections") == 0 && pg_is_listed("off false no 0", value))
		return; /* as for any default */
	pg_profile_add(p, PG_DEMAND_EQUAL, name, bytes_str(value));
	for (size_t i = 0; i < sizeof(synonyms) / sizeof(synonyms[0]); i++) {
		if (!pg_is_listed(synonyms[i].names, name) || !pg_is_listed(synonyms[i].values, value))
			continue;
		for (const char *at = synonyms[i].values; *(at += strspn(at, " ")); at += strcspn(at, " "))
			pg_profile_add(p, PG_DEMAND_NONE, name, bytes_of(at, strcspn(at, " ")));
	}
}

void pg_profile_deinit(struct pg_profile *p)
{
	buf_deinit(&p->text);
	buf_deinit(&p->accepted);
	sodium_memzero(p->key, sizeof(p->key));
}

uint32_t pg_digest_profile(struct bytes text)
{
	uint8_t d[DIGEST_BYTES];

	(void)crypto_generichash(d, sizeof(d), text.at, text.len, NULL, 0);
	return (uint32_t)d[0] << 24 | (uint32_t)d[1] << 16 | (uint32_t)d[2] << 8 | d[3] | 1;
}

/* ---- the comparison ---- */

/* Adds the names of the lines of `from` that have one of `demands` and are not in `other`. */
static void list_unmatched(
	const char *from, const char *demands, const char *other, const char *accepted, struct buf *names)
{
	for (size_t len; *from; from += len + (from[len] != '\0')) {
		char line[LINE_SIZE], *name = line + 2;

		len = strcspn(from, "\n");
		if (len < 3 || !strchr(demands, from[0]))
			continue;
		(void)text_copy(line, sizeof(line), bytes_of(from, len));
		if (strstr(other, line + 1))
			continue;
		name[strcspn(name, " ")] = '\0';
		if (pg_is_listed(accepted, name) || pg_is_listed(buf_cstr(names), name))
			continue;
		if (names->len)
			(void)buf_put_u8(names, ',');
		put_name(names, name);
	}
}

void pg_list_differences(struct pg_profile *own, const char *primary, struct buf *names)
{
	const char *text = buf_cstr(&own->text), *accepted = buf_cstr(&own->accepted);

	list_unmatched(primary, (const char[]){PG_DEMAND_EQUAL, PG_DEMAND_PRESENT, 0}, text, accepted, names);
	list_unmatched(text, (const char[]){PG_DEMAND_EQUAL, 0}, primary, accepted, names);
}

void pg_shorten_list(const char *names, char *to, size_t size)
{
	size_t len = size - sizeof("+1000000"), others = 1;

	if (text_copy(to, size, bytes_str(names)))
		return;
	while (len > 0 && names[len - 1] != ',')
		len--;
	for (const char *c = names + len; *c; c++)
		others += *c == ',';
	(void)snprintf(to + len, size - len, "+%zu", others);
}
