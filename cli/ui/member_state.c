/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/member_state.h"

#include <string.h>

#include "cli/ui/out.h"

const char *member_state_get(const json_t *member)
{
	bool is_drained = json_is_string(json_object_get(member, "drained_at"));

	if (strcmp(out_text(member, "state"), "offline") == 0)
		return is_drained ? "away" : "offline";
	return is_drained ? "drained" : "online";
}
