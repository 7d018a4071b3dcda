/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/description.h"

#include <string.h>

#include "cli/ui/out.h"
#include "proto/base/bytes.h"

static void show_change(FILE *to, const json_t *change)
{
	const char *kind = out_text(change, "kind"), *value = out_text(change, "value");
	const char *who = out_text(change, json_object_get(change, "name") ? "name" : "peer_id");

	fputs(strcmp(out_text(change, "action"), "add") == 0 ? "  + " : "  - ", to);
	if (strcmp(kind, "admin") == 0)
		fprintf(to, "admin %s: %s\n", value, out_text(change, "peer_id"));
	else if (strcmp(kind, "name") == 0)
		fprintf(to, "name %s: %s\n", value, out_text(change, "peer_id"));
	else if (strcmp(kind, "tag") == 0)
		fprintf(to, "tag %s: %s\n", value, who);
	else if (strcmp(kind, "denial") == 0)
		fprintf(to, "ignore the claim to %s: %s\n", value, who);
	else if (strcmp(kind, "candidate") == 0)
		fprintf(to, "non-voting candidate of service %s: %s\n", out_text(change, "service"), value);
	else
		fputs("non-voting candidates need a grant\n", to);
}

void description_show_changes(FILE *to, const json_t *result, const char *key)
{
	const json_t *change;
	size_t i, names = 0;

	json_array_foreach (json_object_get(result, key), i, change) {
		if (!json_is_true(json_object_get(change, "in_effect")))
			show_change(to, change);
		else
			names += strcmp(out_text(change, "kind"), "name") == 0;
	}
	if (names > 0)
		fprintf(to, "  + the present name%s of %zu member%s\n", names == 1 ? "" : "s", names,
			names == 1 ? "" : "s");
}

void description_show_tags(const char *heading, json_t *tags)
{
	const char *key, *before = heading;
	json_t *value;

	json_object_foreach (tags, key, value) {
		printf("%s%s=%s", before, key, json_string_value(value));
		before = ", ";
	}
	if (json_object_size(tags) > 0)
		putchar('\n');
}

bool description_changes_tag(const json_t *plan, const char *word)
{
	const json_t *change;
	size_t i;

	json_array_foreach (json_object_get(plan, "description_changes"), i, change) {
		const char *value = out_text(change, "value");

		if (strcmp(value, word) == 0 ||
			(bytes_starts(bytes_str(value), bytes_str(word)) && value[strlen(word)] == '='))
			return true;
	}
	return false;
}
