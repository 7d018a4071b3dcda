/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/definition/definition_kinds.h"

#include <assert.h>

static const struct definition_properties kinds[DEFINITION_KINDS] = {
	[DEFINITION_ADDRESS] = {.is_fenced_by_kernel = true,
		.stops_without_supervisor = true,
		.runs_beside_command = true,
		.has_public_argument = true,
		.local_part = DEFINITION_LOCAL_INTERFACE},
	[DEFINITION_ROUTE] = {.is_fenced_by_kernel = true,
		.stops_without_supervisor = true,
		.runs_beside_command = true,
		.has_public_argument = true,
		.local_part = DEFINITION_LOCAL_DEVICE},
	[DEFINITION_UNIT] = {.stops_without_supervisor = true,
		.runs_beside_command = true,
		.has_public_argument = true,
		.implied_suffix = ".service"},
	[DEFINITION_OCF] = {.runs_beside_command = true},
	[DEFINITION_POSTGRES] = {.stops_without_supervisor = true,
		.has_public_argument = true,
		.local_part = DEFINITION_LOCAL_ALL},
	[DEFINITION_COMMAND] = {.stops_without_supervisor = true, .has_public_argument = true},
};

const char *definition_kind_name(enum definition_kind kind)
{
	static const char *const names[DEFINITION_KINDS] = {
#define X(id, flag, argument, repeats, help) flag,
		DEFINITION_RESOURCE_OPTIONS(X)
#undef X
		"command",
	};

	assert(kind < DEFINITION_KINDS);
	return names[kind];
}

const struct definition_properties *definition_kind_properties(enum definition_kind kind)
{
	assert(kind < DEFINITION_KINDS);
	if (kinds[kind].is_fenced_by_kernel)
		assert(kinds[kind].stops_without_supervisor);
	return &kinds[kind];
}
