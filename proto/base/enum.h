/* SPDX-License-Identifier: Apache-2.0 */
/* enum.h: looks up the names and texts of an enum's values.
 *
 * A header lists the values as X(ID, "name") or X(ID, "name", "text"), and derives its enum from that list. One source
 * file makes a table of the same list:
 *
 *   static const struct enum_label reasons[] = {DRAFT_REASONS(ENUM_LABEL)};
 *   … ENUM_GET(reasons, reason).text … */
#ifndef P2POS_BASE_ENUM_H
#define P2POS_BASE_ENUM_H

#include <stddef.h>
#include <string.h>

struct enum_label {
	const char *name; /* for programs; NULL in a gap between the values */
	const char *text; /* for people; NULL if the list has none */
};

#define ENUM_LABEL(id, ...) {.name = __VA_ARGS__},

/* Returns the label of a value. A value outside the enum has the name and the text "unknown". */
#define ENUM_GET(table, value) enum_get(table, sizeof(table) / sizeof((table)[0]), (size_t)(value))
/* Returns the value with this name, or -1. `name` may be NULL. */
#define ENUM_FIND(table, name) enum_find(table, sizeof(table) / sizeof((table)[0]), name)

static inline struct enum_label enum_get(const struct enum_label *table, size_t count, size_t value)
{
	return value < count && table[value].name ? table[value] : (struct enum_label){"unknown", "unknown"};
}

static inline int enum_find(const struct enum_label *table, size_t count, const char *name)
{
	for (size_t i = 0; name && i < count; i++)
		if (table[i].name && strcmp(table[i].name, name) == 0)
			return (int)i;
	return -1;
}

#endif
