/* SPDX-License-Identifier: Apache-2.0 */
/* The rules that a snapshot must keep, each with its own word, and the order of snapshots. */
#include "proto/base/err.h"

#include <assert.h>

#include "proto/base/enum.h"
#include "proto/p2pos/snapshot_inside.h"

static const struct enum_label reasons[] = {SNAPSHOT_REASONS(ENUM_LABEL)};

const char *snapshot_reason_name(enum snapshot_reason reason)
{
	return ENUM_GET(reasons, reason).name;
}

const char *snapshot_source_name(enum snapshot_source source)
{
	switch (source) {
	case SNAPSHOT_STORED: return "stored";
	case SNAPSHOT_PULLED: return "sync";
	case SNAPSHOT_PUSHED: return "push";
	case SNAPSHOT_LOCAL: return "local";
	}
	return "unknown";
}

const char *snapshot_reason_text(enum snapshot_reason reason)
{
	return ENUM_GET(reasons, reason).text;
}

static enum snapshot_reason check_fields(const struct snapshot *s)
{
	struct bytes key;

	if (wall_is_zero(s->issued_at))
		return SNAPSHOT_ISSUED_AT_MISSING;
	if (peer_id_is_none(&s->issuer))
		return SNAPSHOT_ISSUER_MISSING;
	if (s->sig.form == SIGNATURE_NONE)
		return SNAPSHOT_SIGNATURE_MISSING;
	if (!s->member_count)
		return SNAPSHOT_MEMBERS_EMPTY;
	if (s->member_count > MEMBERS_MAX)
		return SNAPSHOT_MEMBERS_TOO_MANY;
	if (snapshot_voter_count(s) == 0)
		return SNAPSHOT_NO_VOTER;
	return peer_id_ed25519(&s->issuer, &key) ? SNAPSHOT_ISSUER_KEY : SNAPSHOT_OK;
}

static bool is_handed_in(const struct snapshot_rules *rules)
{
	return rules->source == SNAPSHOT_PUSHED || rules->source == SNAPSHOT_LOCAL;
}

/* A stored one was within the bound when it was accepted; if the clock has been set back since,
 * the node must still know its members. */
static bool is_from_future(const struct snapshot *s, const struct snapshot_rules *rules)
{
	return rules->source != SNAPSHOT_STORED &&
		wall_cmp(s->issued_at, wall_add_sec(rules->now, SNAPSHOT_FUTURE_SEC)) > 0;
}

enum snapshot_reason snapshot_check_proof_fields(const struct snapshot *s, const char *cluster_id)
{
	struct admin_proof_rules rules = {
		.cluster_id = cluster_id,
		.peer = &s->issuer,
		.at = s->issued_at,
		.accepts_limited = true, /* check_basis() enforces the limit */
	};

	switch (admin_proof_check_fields(&s->proof, &rules)) {
	case ADMIN_PROOF_OK:
		return SNAPSHOT_OK;
	case ADMIN_PROOF_MISSING:
		return SNAPSHOT_PROOF_MISSING;
	case ADMIN_PROOF_ROLE:
		return SNAPSHOT_PROOF_ROLE;
	case ADMIN_PROOF_CLUSTER:
		return SNAPSHOT_PROOF_CLUSTER;
	case ADMIN_PROOF_PEER:
		return SNAPSHOT_PROOF_PEER;
	case ADMIN_PROOF_NOT_YET_VALID:
	case ADMIN_PROOF_EXPIRED:
		return SNAPSHOT_PROOF_WINDOW;
	case ADMIN_PROOF_NO_SYSTEM_PUBKEY:
	case ADMIN_PROOF_SIGNATURE:
	case ADMIN_PROOF_REVOKED:
		break; /* not a matter of fields */
	}
	return SNAPSHOT_PROOF_SIGNATURE;
}

static enum snapshot_reason check_proof_now(const struct snapshot *s, wall_t now)
{
	enum admin_proof_reason period = snapshot_proof_now(s, now);

	if (period == ADMIN_PROOF_OK)
		return SNAPSHOT_OK;
	if (period == ADMIN_PROOF_EXPIRED)
		return SNAPSHOT_PROOF_EXPIRED;
	return SNAPSHOT_PROOF_NOT_YET_VALID;
}

static enum snapshot_reason check_signature(const struct snapshot *s)
{
	struct buf text = BUF_INIT;
	int err = snapshot_signed_text(&text, s);

	if (!err)
		err = signature_verify_peer(&s->issuer, buf_bytes(&text), &s->sig);
	buf_deinit(&text);
	return err ? SNAPSHOT_SIGNATURE : SNAPSHOT_OK;
}

/* Whoever has an old list could put a reset beside it, so the reset says itself which it is not for. */
static bool is_of_its_reset(const struct snapshot *s, const struct snapshot_rules *rules)
{
	return !s->reset.number ||
		(wall_cmp(s->issued_at, s->reset.from) >= 0 && !reset_is_void(&s->reset, s->hash) &&
			(!rules->system || !reset_verify(&s->reset, s->cluster_id, rules->system)));
}

static enum snapshot_reason check_proven(const struct snapshot *s,
	const struct snapshot_rules *rules)
{
	enum snapshot_reason reason = snapshot_check_proof_fields(s, rules->cluster_id);

	assert(rules->system);
	if (reason == SNAPSHOT_OK && is_handed_in(rules))
		reason = check_proof_now(s, rules->now);
	if (reason == SNAPSHOT_OK)
		reason = check_signature(s);
	if (reason == SNAPSHOT_OK && admin_proof_verify(&s->proof, rules->system))
		reason = SNAPSHOT_PROOF_SIGNATURE;
	return reason;
}

/* Under a limited proof, a full admin must have signed the same voters before. */
static enum snapshot_reason check_basis(const struct snapshot *s, const struct snapshot_rules *rules)
{
	struct snapshot_rules past = *rules;

	if (!admin_proof_is_limited(&s->proof))
		return SNAPSHOT_OK;
	if (!s->basis)
		return SNAPSHOT_PROOF_LIMITED;
	if (!snapshot_has_same_voters(s, s->basis))
		return SNAPSHOT_PROOF_LIMITED;
	if (admin_proof_is_limited(&s->basis->proof))
		return SNAPSHOT_BASIS;
	if (strcmp(s->basis->cluster_id, s->cluster_id) != 0)
		return SNAPSHOT_BASIS;
	if (wall_cmp(s->basis->issued_at, s->issued_at) >= 0)
		return SNAPSHOT_BASIS;
	past.source = SNAPSHOT_STORED;
	return check_proven(s->basis, &past) == SNAPSHOT_OK ? SNAPSHOT_OK : SNAPSHOT_BASIS;
}

static enum snapshot_reason judge(const struct snapshot *s, const struct snapshot_rules *rules)
{
	enum snapshot_reason reason = check_fields(s);

	if (reason != SNAPSHOT_OK)
		return reason;
	if (strcmp(s->cluster_id, rules->cluster_id) != 0)
		return SNAPSHOT_CLUSTER_MISMATCH;
	if (is_from_future(s, rules))
		return SNAPSHOT_FUTURE;
	if (!rules->system && !rules->insecure_accept_any_issuer)
		return SNAPSHOT_NO_SYSTEM_PUBKEY;
	reason = rules->system ? check_proven(s, rules) : check_signature(s);
	if (reason == SNAPSHOT_OK && rules->system)
		reason = check_basis(s, rules);
	/* A peer could have attached it, but an operator must learn that it would not count. */
	if (reason == SNAPSHOT_OK && rules->source == SNAPSHOT_LOCAL && !snapshot_is_description_authentic(s))
		return SNAPSHOT_SIGNATURE;
	if (reason == SNAPSHOT_OK && !is_of_its_reset(s, rules))
		return SNAPSHOT_RESET;
	return reason == SNAPSHOT_OK && reset_refuses(&s->reset, &s->issuer, s->hash) ? SNAPSHOT_ISSUER_REVOKED : reason;
}

static int error_of(enum snapshot_reason reason)
{
	if (reason == SNAPSHOT_OK)
		return 0;
	if (reason == SNAPSHOT_SIGNATURE || reason == SNAPSHOT_PROOF_SIGNATURE)
		return P2P_ERR_SIGNATURE;
	if (reason == SNAPSHOT_FUTURE)
		return P2P_ERR_FUTURE;
	return reason == SNAPSHOT_CLUSTER_MISMATCH ? P2P_ERR_MISMATCH : P2P_ERR_REFUSED;
}

int snapshot_check(const struct snapshot *s, const struct snapshot_rules *rules,
	enum snapshot_reason *ret_reason)
{
	enum snapshot_reason reason = judge(s, rules);

	if (ret_reason)
		*ret_reason = reason;
	return error_of(reason);
}

bool snapshot_check_chain(struct snapshot *s)
{
	const struct chain none = {0};
	struct buf text = BUF_INIT;
	int err;

	if (!s->chain.is_given)
		return true;
	chain_signed_text(&text, &s->chain, s->cluster_id, s->hash);
	err = signature_verify_peer(&s->issuer, buf_bytes(&text), &s->chain.sig);
	buf_deinit(&text);
	if (err)
		(void)snapshot_put_chain(s, &none); /* it becomes shorter */
	return !err;
}

bool snapshot_is_unaware(const struct snapshot *s, const struct snapshot *held)
{
	return s->chain.is_given && memcmp(s->hash, held->hash, sizeof(s->hash)) != 0 &&
	       (reset_is_void(&held->reset, s->chain.prev) ||
		       (!chain_has_ancestor(&s->chain, held->hash) && !chain_has_ancestor(&held->chain, s->hash)));
}

bool snapshot_left_out(const struct snapshot *s, const struct snapshot *lost)
{
	return s->reset.number == lost->reset.number && !chain_has_ancestor(&s->chain, lost->hash) &&
	       chain_shares_ancestor(&lost->chain, &s->chain);
}

enum admin_proof_reason snapshot_proof_now(const struct snapshot *s, wall_t now)
{
	return reset_is_exempt(&s->reset, s->hash) ? ADMIN_PROOF_OK
						 : admin_proof_period(&s->proof, now, ADMIN_PROOF_SLACK_SEC);
}

struct snapshot_stamp snapshot_stamp(const struct snapshot *s)
{
	struct snapshot_stamp stamp = {.reset = s->reset.number, .issued_at = s->issued_at};

	memcpy(stamp.hash, s->hash, sizeof(stamp.hash));
	return stamp;
}

int snapshot_stamp_cmp(const struct snapshot_stamp *a, const struct snapshot_stamp *b)
{
	int c = a->reset != b->reset ? (a->reset > b->reset) - (a->reset < b->reset)
				     : wall_cmp(a->issued_at, b->issued_at);

	return c ? c : memcmp(b->hash, a->hash, sizeof(a->hash));
}

int snapshot_cmp(const struct snapshot *a, const struct snapshot *b)
{
	struct snapshot_stamp x = snapshot_stamp(a), y = snapshot_stamp(b);

	return snapshot_stamp_cmp(&x, &y);
}

bool snapshot_is_later_generation(const struct snapshot *s, const struct snapshot *than)
{
	return reset_generation(s->reset.number) > reset_generation(than->reset.number);
}

bool snapshot_has_older_basis(const struct snapshot *s, const struct snapshot *other)
{
	struct snapshot_stamp ours = snapshot_stamp(snapshot_basis(s)), theirs = snapshot_stamp(snapshot_basis(other));

	if (!s->basis)
		return false;
	if (reset_is_exempt(&s->reset, s->hash)) /* the system key has chosen this snapshot */
		return false;
	if (reset_is_void(&s->reset, theirs.hash))
		return false;
	if (reset_refuses(&s->reset, &snapshot_basis(other)->issuer, theirs.hash))
		return false;
	if (snapshot_is_later_generation(s, other))
		return false;
	theirs.reset = ours.reset; /* a basis is stored without its reset */
	return snapshot_stamp_cmp(&ours, &theirs) < 0;
}

bool snapshot_is_conflict(const struct snapshot *a, const struct snapshot *b)
{
	return wall_cmp(a->issued_at, b->issued_at) == 0 &&
		memcmp(a->hash, b->hash, sizeof(a->hash)) != 0;
}
