/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/json_input.h"

#include <stdio.h>

#include "config/file.h"

json_t *json_input_parse(struct bytes text, size_t flags, json_error_t *error)
{
	size_t values = 0, containers = 0;
	bool is_quoted = false;
	int line = 1;

	for (size_t i = 0; i < text.len; i++) {
		const uint8_t c = text.at[i];
		const bool opens = !is_quoted && (c == '{' || c == '[');

		containers += opens;
		values += opens || (!is_quoted && c == ','); /* one of these precedes each value */
		line += c == '\n';
		i += is_quoted && c == '\\';
		is_quoted ^= c == '"';
		if (values <= JSON_INPUT_VALUES_MAX && containers <= JSON_INPUT_CONTAINERS_MAX)
			continue;
		if (error) {
			*error = (json_error_t){.line = line, .column = 1};
			(void)snprintf(error->text, sizeof(error->text),
				"it exceeds the limit of %d JSON values, or of %d objects and arrays",
				JSON_INPUT_VALUES_MAX, JSON_INPUT_CONTAINERS_MAX);
		}
		return NULL;
	}
	return json_loadb(text.len ? (const char *)text.at : "", text.len, flags, error);
}

json_t *json_input_load(const char *path, size_t flags)
{
	struct buf text = BUF_SECRET(JSON_INPUT_BYTES_MAX);
	json_t *doc = file_read(path, &text, NULL) ? NULL : json_input_parse(buf_bytes(&text), flags, NULL);

	buf_deinit(&text);
	return doc;
}
