/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/close_reason.h"

#include <assert.h>
#include <string.h>

static const char *const names[] = {
#define X(id, name) [CLOSE_##id] = name,
	CLOSE_REASONS(X)
#undef X
};
#define NAME_COUNT (sizeof(names) / sizeof(names[0]))

const char *close_reason_name(enum close_reason reason)
{
	assert((size_t)reason < NAME_COUNT);
	return names[reason];
}

enum close_reason close_reason_parse(const char *name)
{
	for (size_t i = CLOSE_NONE + 1; name && i < NAME_COUNT; i++)
		if (strcmp(name, names[i]) == 0)
			return (enum close_reason)i;
	return CLOSE_NONE;
}

bool close_reason_is_remote(enum close_reason reason)
{
	return reason >= CLOSE_REMOTE_CLOSE && reason <= CLOSE_TRANSPORT_FAILED;
}
