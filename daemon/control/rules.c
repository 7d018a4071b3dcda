/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/rules.h"

#include <string.h>

#include "proto/cluster/trust.h"

static struct snapshot_rules local(const struct control_node *n, const struct snapshot *s)
{
	return (struct snapshot_rules){
		.cluster_id = n->config->cluster_id,
		.system = core_select_system_key(n->core, s),
		.insecure_accept_any_issuer = n->config->insecure_accept_any_issuer,
		.source = SNAPSHOT_LOCAL,
		.now = loop_wall(n->loop),
	};
}

static bool is_proof_reason(enum snapshot_reason reason)
{
	return reason == SNAPSHOT_PROOF_MISSING || reason == SNAPSHOT_PROOF_ROLE || reason == SNAPSHOT_PROOF_CLUSTER ||
	       reason == SNAPSHOT_PROOF_PEER || reason == SNAPSHOT_PROOF_WINDOW ||
	       reason == SNAPSHOT_PROOF_NOT_YET_VALID || reason == SNAPSHOT_PROOF_EXPIRED ||
	       reason == SNAPSHOT_PROOF_SIGNATURE;
}

enum rpc_error_code rules_error(enum snapshot_reason reason)
{
	if (reason == SNAPSHOT_STALE)
		return RPC_ERR_SNAPSHOT_STALE;
	if (is_proof_reason(reason))
		return RPC_ERR_ADMIN_PROOF_INVALID;
	return RPC_ERR_SNAPSHOT_REJECTED;
}

const char *rules_detail(enum snapshot_reason reason)
{
	const char *name = snapshot_reason_name(reason);

	return is_proof_reason(reason) ? name + strlen("proof_") : name;
}

enum snapshot_reason rules_judge(const struct control_node *n, const struct snapshot *s)
{
	struct snapshot_rules rules = local(n, s);
	enum snapshot_reason reason;

	if (snapshot_check(s, &rules, &reason) == 0 &&
		key_policy_refuses_issuer(core_key_policy(n->core), s, &s->reset))
		return SNAPSHOT_ISSUER_REVOKED;
	return reason;
}

const char *rules_cure(enum snapshot_reason reason)
{
	if (reason == SNAPSHOT_BASIS)
		return "sign the membership as a full admin: p2posctl member re-sign --admin-key @admin.key";
	return reason == SNAPSHOT_ISSUER_REVOKED ? RPC_HINT_REVOKED : NULL;
}

const char *rules_cure_of_stale(const struct snapshot *held, wall_t now)
{
	return wall_cmp(held->issued_at, wall_add_sec(now, SNAPSHOT_FUTURE_SEC)) > 0 ? RPC_HINT_AHEAD : NULL;
}
