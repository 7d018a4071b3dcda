/* SPDX-License-Identifier: Apache-2.0 */
/* definition_private.h: the table of definition_options.h as an array, for definition.c and definition_hash.c. */
#ifndef P2POS_SERVICE_DEFINITION_PRIVATE_H
#define P2POS_SERVICE_DEFINITION_PRIVATE_H

#include <stddef.h>

#include "proto/service/definition/definition.h"

#define AT(member) offsetof(struct definition, member)

enum field_type { FIELD_RESOURCES, FIELD_TEXTS, FIELD_TEXT, FIELD_BOOL, FIELD_NUMBER, FIELD_DURATION, FIELD_SIZE };

enum field_scope { SCOPE_SHARED, SCOPE_SHARED_IF_SET, SCOPE_SHARED_PRESENCE, SCOPE_LOCAL };
enum field_needs { NEEDS_ANY, NEEDS_POSTGRES, NEEDS_COMMAND, NEEDS_HOOK };

struct field {
	const char *key, *argument;
	size_t offset;
	int64_t min, max;
	const char *default_text; /* may be NULL */
	bool is_computed;         /* the value is UNSET until the other options are known */
	enum field_type type;
	enum field_scope scope;
	enum settings_effect effect;
	enum field_needs needs;
};

/* The list "resources", and then the options. */
extern const struct field definition_fields[];
extern const size_t definition_field_count;

#endif
