/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/key_policy.h"

#include "proto/base/err.h"

/* ---- system keys ---- */

const struct key_public *key_policy_get_system_key(struct key_policy p)
{
	return p.system->count > 0 ? &p.system->at[p.current_key] : NULL;
}

const struct key_public *key_policy_select_system_key(struct key_policy p, const struct snapshot *s)
{
	if (!p.current)
		return system_keys_select(p.system, 0, &s->proof);
	if (snapshot_is_later_generation(s, p.current))
		return system_keys_select(p.system, p.current_key, &s->proof);
	return key_policy_get_system_key(p);
}

bool key_policy_refuses_proof(struct key_policy p, const struct snapshot *s)
{
	const struct key_public *key = key_policy_select_system_key(p, s);

	return key && admin_proof_verify(&s->proof, key) != 0;
}

/* ---- admin keys ---- */

bool key_policy_is_revoked(struct key_policy p, const struct peer_id *admin)
{
	if (revoked_keys_has(p.revoked, admin))
		return true;
	return p.current && reset_is_revoked(&p.current->reset, admin);
}

bool key_policy_refuses_issuer(struct key_policy p, const struct snapshot *s, const struct reset *r)
{
	return revoked_keys_refuses(p.revoked, &s->issuer, s->hash, r);
}

bool key_policy_refuses_basis(struct key_policy p, const struct snapshot *s, const struct reset *r)
{
	if (!s->basis)
		return false;
	if (reset_is_exempt(r, s->hash))
		return false;
	if (reset_is_void(r, s->basis->hash))
		return true;
	return key_policy_refuses_issuer(p, s->basis, r);
}

bool key_policy_shows_admin(struct key_policy p, const struct snapshot *s, const struct peer_id *peer)
{
	if (!peer_id_eq(peer, &s->issuer))
		return false;
	if (admin_proof_is_limited(&s->proof))
		return false;
	return !key_policy_is_revoked(p, peer);
}

int key_policy_check_admin(
	struct key_policy p, const struct admin_claim *c, wall_t wall, enum admin_proof_reason *ret_reason)
{
	const struct admin_proof_rules rules = {.cluster_id = c->cluster_id,
		.peer = c->peer,
		.system = key_policy_get_system_key(p),
		.at = wall,
		.slack_sec = ADMIN_PROOF_SLACK_SEC,
		.accepts_limited = c->accepts_limited};
	int err = admin_proof_check(c->proof, &rules, ret_reason);

	if (err)
		return err;
	if (!key_policy_is_revoked(p, c->peer))
		return 0;
	*ret_reason = ADMIN_PROOF_REVOKED;
	return P2P_ERR_REFUSED;
}
