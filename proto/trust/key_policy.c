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

bool key_policy_has_old_revocations(struct key_policy p)
{
	const struct reset *oldest;

	if (!p.current || p.revoked->reset_count == 0)
		return false;
	oldest = revoked_keys_get_reset(p.revoked, p.revoked->reset_count - 1);
	return reset_generation(oldest->number) < reset_generation(p.current->reset.number);
}

static bool drops_former_key(struct key_policy p, const struct system_keys *keys)
{
	for (size_t i = 0; i < p.current_key; i++)
		if (!system_keys_has(keys, &p.system->at[i]))
			return true;
	return false;
}

/* A script that repeats an earlier step must not put a stolen key in a position to become current again. */
static bool revives_former_key(struct key_policy p, const struct system_keys *keys)
{
	struct key_public former;

	if (!reset_get_former_key(&p.current->reset, &former))
		return false;
	if (system_keys_allows_change(p.system, key_policy_get_system_key(p), &former)) /* it is not this change's doing */
		return false;
	return system_keys_allows_change(keys, key_policy_get_system_key(p), &former);
}

enum trust_verdict key_policy_check_system_keys(
	struct key_policy p, const struct system_keys *keys, const struct snapshot *next)
{
	if (p.system->count == 0)
		return TRUST_ALLOWED;
	if (next && !system_keys_has(keys, key_policy_select_system_key(p, next)))
		return TRUST_KEY_IS_CURRENT;
	if (!p.current)
		return TRUST_ALLOWED;
	if (!system_keys_has(keys, key_policy_get_system_key(p)))
		return TRUST_KEY_IS_CURRENT;
	if (revives_former_key(p, keys))
		return TRUST_KEY_WAS_REPLACED;
	if (drops_former_key(p, keys) && key_policy_has_old_revocations(p))
		return TRUST_REVOCATIONS_ARE_OLD;
	return TRUST_ALLOWED;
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

bool key_policy_reset_rejects(const struct reset *r, const struct snapshot *s)
{
	return reset_is_void(r, s->hash) || reset_refuses(r, &s->issuer, s->hash);
}

bool key_policy_refuses_under(struct key_policy p, const struct snapshot *s, const struct reset *r)
{
	return reset_is_void(r, s->hash) || key_policy_refuses_issuer(p, s, r) || key_policy_refuses_basis(p, s, r);
}

bool key_policy_is_standing(const struct snapshot *s)
{
	return reset_is_exempt(&s->reset, s->hash);
}

bool key_policy_has_live_proof(const struct snapshot *s, wall_t wall)
{
	return snapshot_proof_now(s, wall) == ADMIN_PROOF_OK;
}

bool key_policy_can_still_sign(struct key_policy p, const struct snapshot *s, wall_t wall)
{
	if (key_policy_is_revoked(p, &s->issuer))
		return false;
	if (reset_is_revoked(&s->reset, &s->issuer))
		return false;
	return admin_proof_period(&s->proof, wall, ADMIN_PROOF_SLACK_SEC) == ADMIN_PROOF_OK;
}

int key_policy_check_snapshot(
	struct key_policy p, const struct snapshot *s, struct snapshot_rules rules, enum snapshot_reason *ret_reason)
{
	rules.system = key_policy_select_system_key(p, s);
	return snapshot_check(s, &rules, ret_reason);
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
