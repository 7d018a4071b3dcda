/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/handover.h"

#include <assert.h>

bool handover_lacks_standby(const struct handover_facts *f)
{
	assert(f->is_candidate || !f->is_holder);
	/* A service with a single candidate can never be handed over, so waiting for it would be pointless. */
	return f->is_holder && f->standby_count == 0 && f->candidate_count > 1;
}

bool handover_is_pending(const struct handover_facts *f)
{
	if (!f->is_candidate)
		return false;
	return f->state == REGISTRY_STATE_STARTING || (f->state == REGISTRY_STATE_NO_HOLDER && f->standby_count > 0);
}
