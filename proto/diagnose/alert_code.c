/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/alert_code.h"

#include <string.h>

static const char *const names[] = {
#define X(id, name) [ALERT_##id] = (name),
	ALERT_CODES(X)
#undef X
};

enum alert_code alert_code_parse(const char *name)
{
	for (size_t i = ALERT_OTHER + 1; i < sizeof(names) / sizeof(names[0]); i++)
		if (strcmp(name, names[i]) == 0)
			return (enum alert_code)i;
	return ALERT_OTHER;
}
