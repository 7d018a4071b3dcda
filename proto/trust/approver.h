/* SPDX-License-Identifier: Apache-2.0 */
/* approver.h: what an operator must provide before an unattended approver can sign its next change. */
#ifndef P2POS_TRUST_APPROVER_H
#define P2POS_TRUST_APPROVER_H

#include "proto/trust/key_policy.h"

enum approver_need {
	APPROVER_NEEDS_NOTHING,
	APPROVER_NEEDS_KEY,       /* its own key is revoked */
	APPROVER_NEEDS_PROOF,     /* its proof is not valid now, or is not from the current system key */
	APPROVER_NEEDS_SIGNATURE, /* the last snapshot of a full admin can no longer be a basis */
};

/* The policy must have a current snapshot. */
enum approver_need approver_find_need(struct key_policy p, const struct admin_proof *proof, wall_t now);

#endif
