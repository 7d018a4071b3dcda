/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/resource_summary.h"

#include <string.h>

#define SEPARATOR ", "
#define ELLIPSIS  "..."

/* Returns NULL unless the text ends with `suffix`. */
static const char *find_suffix(const char *text, const char *suffix)
{
	if (strlen(text) < strlen(suffix))
		return NULL;
	text += strlen(text) - strlen(suffix);
	return strcmp(text, suffix) == 0 ? text : NULL;
}

bool resource_summary_is_cut(const char *summary)
{
	return find_suffix(summary, ELLIPSIS) != NULL;
}

/* Returns DEFINITION_KINDS unless the text begins with a kind and a space. */
static enum definition_kind read_kind(const char *text)
{
	for (enum definition_kind kind = 0; kind < DEFINITION_KINDS; kind++) {
		size_t len = strlen(definition_kind_name(kind));

		if (strncmp(text, definition_kind_name(kind), len) == 0 && text[len] == ' ')
			return kind;
	}
	return DEFINITION_KINDS;
}

bool resource_summary_read_entry(const char **at, struct resource_summary_entry *ret)
{
	const char *begin = *at, *end;

	if (!begin)
		return false;
	end = strstr(begin, SEPARATOR);
	*at = end ? end + strlen(SEPARATOR) : NULL;
	if (!end) /* a cut within the separator leaves the entry whole */
		end = find_suffix(begin, "," ELLIPSIS);
	*ret = (struct resource_summary_entry){.kind = read_kind(begin),
		.text = end ? bytes_of(begin, (size_t)(end - begin)) : bytes_str(begin),
		.is_cut = !end && resource_summary_is_cut(begin)};
	if (ret->kind != DEFINITION_KINDS)
		ret->argument = bytes_from(ret->text, strlen(definition_kind_name(ret->kind)) + 1);
	return true;
}
