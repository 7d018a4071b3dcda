/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/key_change.h"

#include <assert.h>

#include "proto/base/err.h"

/* Batch 0 has the most recently revoked keys and the highest number, so the order of the revocations is kept. */
static struct reset make_batch(const struct key_change *k, wall_t from, size_t batch)
{
	const int64_t first_number = (reset_generation(k->current->reset.number) + 1) * RESET_GENERATION_SIZE;
	struct reset r = {.number = first_number + KEY_CHANGE_RESETS_MAX - (int64_t)batch, .from = from, .until = from};
	size_t end = k->revoked_count - batch * RESET_REVOKED_MAX;

	assert(batch < KEY_CHANGE_RESETS_MAX && end <= k->revoked_count);
	for (size_t i = end > RESET_REVOKED_MAX ? end - RESET_REVOKED_MAX : 0; i < end; i++)
		(void)reset_revoke(&r, &k->revoked[i]); /* they fit */
	return r;
}

int key_change_sign_snapshot(const struct key_change *k, struct snapshot *next)
{
	struct reset r = make_batch(k, next->issued_at, 0);
	struct key_public system, former;

	if (r.number > RESET_NUMBER_MAX)
		return P2P_ERR_FULL;
	key_public_of(k->system, &system);
	if (!key_public_eq(&system, &k->current_key))
		reset_put_former_key(&r, &k->current_key);
	else if (reset_get_former_key(&k->current->reset, &former))
		reset_put_former_key(&r, &former);
	reset_sign(&r, next->cluster_id, k->system);
	return snapshot_put_reset(next, &r);
}

bool key_change_sign_revocations(const struct key_change *k, const struct snapshot *next, size_t i, struct reset *ret)
{
	if ((i + 1) * RESET_REVOKED_MAX >= k->revoked_count)
		return false;
	*ret = make_batch(k, next->issued_at, i + 1);
	reset_sign(ret, next->cluster_id, k->system);
	return true;
}
