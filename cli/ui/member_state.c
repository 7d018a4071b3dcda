/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/member_state.h"

const char *member_state_get(const struct view_member *member)
{
	if (member->is_offline)
		return member->is_drained ? "away" : "offline";
	return member->is_drained ? "drained" : "online";
}
