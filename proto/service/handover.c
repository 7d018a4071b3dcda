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

enum handover_outcome handover_find_outcome(const struct handover_facts *f)
{
	if (f->is_holder)
		return HANDOVER_OPEN;
	if (f->candidate_count <= 1) /* the service ends with its only server */
		return HANDOVER_COMPLETE;
	switch (f->state) {
	case REGISTRY_STATE_RUNNING:
	case REGISTRY_STATE_STOPPED: return HANDOVER_COMPLETE;
	case REGISTRY_STATE_STARTING: return HANDOVER_OPEN;
	case REGISTRY_STATE_NO_HOLDER:
	case REGISTRY_STATE_FAILING: break;
	}
	return f->standby_count > 0 ? HANDOVER_OPEN : HANDOVER_FAILED;
}
