/* SPDX-License-Identifier: Apache-2.0 */
/* Making and signing a snapshot. */
#include "proto/base/err.h"

#include <assert.h>

#include "proto/p2pos/snapshot_inside.h"

static void fill_members(struct snapshot *s, const struct member_list *members)
{
	struct buf texts = BUF_INIT;

	for (size_t i = 0; i < members->count; i++) {
		(void)member_list_print_entry(&texts, members, i); /* no limit */
		(void)buf_put_u8(&texts, '\0');
	}
	snapshot_take_texts(s, &texts, members->count);
}

static enum snapshot_reason judge(const struct snapshot *s, const struct member_list *members)
{
	enum snapshot_reason reason;

	if (wall_is_zero(s->issued_at))
		return SNAPSHOT_ISSUED_AT_MISSING;
	if (!members->count)
		return SNAPSHOT_MEMBERS_EMPTY;
	if (member_list_voter_count(members) == 0)
		return SNAPSHOT_NO_VOTER;
	reason = snapshot_check_proof_fields(s, s->cluster_id);
	if (reason == SNAPSHOT_OK && s->proof.sig.form != SIGNATURE_GIVEN)
		return SNAPSHOT_PROOF_SIGNATURE;
	return reason;
}

int snapshot_prepare(struct snapshot *ret, const char *cluster_id, wall_t issued_at,
	const struct member_list *members, const struct admin_proof *proof,
	const struct peer_id *issuer, enum snapshot_reason *ret_reason)
{
	struct snapshot s = {.issued_at = issued_at, .proof = *proof, .issuer = *issuer};
	enum snapshot_reason reason = SNAPSHOT_FIELD_INVALID;
	int err = cluster_id_parse(bytes_str(cluster_id), s.cluster_id);

	if (!err) {
		reason = judge(&s, members);
		if (reason >= SNAPSHOT_PROOF_MISSING)
			err = P2P_ERR_REFUSED;
		else if (reason != SNAPSHOT_OK)
			err = P2P_ERR_INVALID;
	}
	if (!err) {
		fill_members(&s, members);
		snapshot_hash(&s);
		*ret = s;
	}
	if (ret_reason)
		*ret_reason = reason;
	return err;
}

int snapshot_seal(struct snapshot *s, const uint8_t sig[KEY_SIGNATURE_BYTES])
{
	struct buf text = BUF_INIT;
	int err;

	assert(s->member_count > 0 && s->raw.len == 0);
	s->sig.form = SIGNATURE_GIVEN;
	memcpy(s->sig.at, sig, KEY_SIGNATURE_BYTES);
	(void)snapshot_signed_text(&text, s); /* no limit of its own */
	err = signature_verify_peer(&s->issuer, buf_bytes(&text), &s->sig);
	buf_deinit(&text);
	if (err)
		return err;
	return snapshot_print_again(s);
}

int snapshot_build(struct snapshot *ret, const char *cluster_id, wall_t issued_at,
	const struct member_list *members, const struct admin_proof *proof,
	const struct key_pair *admin, enum snapshot_reason *ret_reason)
{
	struct buf text = BUF_INIT;
	struct signature sig;
	struct peer_id issuer;
	struct snapshot s;
	int err;

	key_pair_peer_id(admin, &issuer);
	err = snapshot_prepare(&s, cluster_id, issued_at, members, proof, &issuer, ret_reason);
	if (err)
		return err;
	(void)snapshot_signed_text(&text, &s); /* no limit of its own */
	signature_make(admin, buf_bytes(&text), &sig);
	buf_deinit(&text);
	err = snapshot_seal(&s, sig.at);
	if (err && ret_reason)
		*ret_reason = SNAPSHOT_TOO_LARGE;
	if (err)
		snapshot_deinit(&s);
	else
		*ret = s;
	return err;
}

void snapshot_link(struct snapshot *s, struct chain ch, const struct key_pair *admin)
{
	struct buf text = BUF_INIT;

	chain_signed_text(&text, &ch, s->cluster_id, s->hash);
	signature_make(admin, buf_bytes(&text), &ch.sig);
	buf_deinit(&text);
	(void)snapshot_put_chain(s, &ch); /* without room for it the list is as good */
}
