/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/approver.h"

enum approver_need approver_find_need(struct key_policy p, const struct admin_proof *proof, wall_t now)
{
	const struct snapshot *basis = snapshot_basis(p.current);
	const struct key_public *system = key_policy_get_system_key(p);

	if (key_policy_is_revoked(p, &proof->peer))
		return APPROVER_NEEDS_KEY;
	if (admin_proof_period(proof, now, 0) != ADMIN_PROOF_OK)
		return APPROVER_NEEDS_PROOF;
	if (system && admin_proof_verify(proof, system))
		return APPROVER_NEEDS_PROOF;
	if (!admin_proof_is_limited(proof))
		return APPROVER_NEEDS_NOTHING;
	if (reset_is_void(&p.current->reset, basis->hash))
		return APPROVER_NEEDS_SIGNATURE;
	if (key_policy_refuses_issuer(p, basis, &p.current->reset))
		return APPROVER_NEEDS_SIGNATURE;
	return APPROVER_NEEDS_NOTHING;
}
