/* SPDX-License-Identifier: Apache-2.0 */
#include "config/key_record.h"

#include <stdio.h>
#include <string.h>

#include "config/file.h"

#define PATH_FORMAT "%s/" KEY_RECORD_FILE
#define BYTES_MAX   65536 /* over 600 replacements; a larger file counts as empty */

static bool is_recorded(const char *data_dir, const char *text)
{
	struct buf path = BUF_INIT, record = BUF_WITH_MAX(BYTES_MAX);
	bool is_found;

	(void)buf_printf(&path, PATH_FORMAT, data_dir);
	is_found = file_read_nofollow(buf_cstr(&path), &record, NULL) == 0 && strstr(buf_cstr(&record), text);
	buf_deinit(&record);
	buf_deinit(&path);
	return is_found;
}

void key_record_add(const char *data_dir, const struct system_keys *keys)
{
	char text[SYSTEM_KEYS_TEXT_SIZE];
	struct buf path = BUF_INIT;
	FILE *file;

	if (keys->count < 2 || is_recorded(data_dir, system_keys_text(keys, text)))
		return;
	(void)buf_printf(&path, PATH_FORMAT, data_dir);
	file = fopen(buf_cstr(&path), "ae");
	buf_deinit(&path);
	if (!file)
		return;
	(void)fprintf(file, "%s\n", text);
	(void)fclose(file);
}

bool key_record_is_related(const char *data_dir, const struct system_keys *configured, const struct key_public *key)
{
	char text[KEY_TEXT_SIZE];

	if (system_keys_has(configured, key))
		return true;
	if (configured->count == 0 || !is_recorded(data_dir, key_public_text(&configured->at[0], text)))
		return false;
	return is_recorded(data_dir, key_public_text(key, text));
}

bool key_record_is_replaced(const char *data_dir, const struct key_public *key)
{
	char text[KEY_TEXT_SIZE], listed[KEY_TEXT_SIZE + 1];

	(void)snprintf(listed, sizeof(listed), "%s,", key_public_text(key, text));
	return is_recorded(data_dir, listed);
}
