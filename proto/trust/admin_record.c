/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/trust/admin_record.h"

#include <assert.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdlib.h>

#include "proto/base/cursor.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/p2pos/json.h"

#define DAY_SEC 86400

struct recorded_proof {
	struct admin_proof proof;
	uint64_t hash;
	bool was_verified; /* when it was added; this only decides what a full record drops */
};

static const struct json_limits limits = ADMIN_RECORD_LIMITS;

void admin_record_deinit(struct admin_record *r)
{
	free(r->proofs);
}

static uint64_t hash_proof(const struct admin_proof *proof)
{
	uint8_t hash[crypto_hash_sha256_BYTES] = {0};
	struct cursor reader = cursor_of(bytes_of(hash, sizeof(hash)));
	struct buf text = BUF_INIT;

	(void)admin_proof_signed_text(&text, proof);
	(void)buf_put(&text, bytes_of(proof->sig.at, sizeof(proof->sig.at)));
	crypto_hash_sha256(hash, text.data, text.len);
	buf_deinit(&text);
	return cursor_u64be(&reader);
}

static int compare_expiry(const struct recorded_proof *a, const struct recorded_proof *b)
{
	int order = wall_cmp(a->proof.valid_to, b->proof.valid_to);

	return order ? order : (a->hash > b->hash) - (a->hash < b->hash);
}

static int compare_position(const struct recorded_proof *a, const struct recorded_proof *b)
{
	int order = peer_id_cmp(&a->proof.peer, &b->proof.peer);

	return order ? order : compare_expiry(b, a);
}

static bool is_dropped_before(const struct recorded_proof *a, const struct recorded_proof *b)
{
	if (a->was_verified != b->was_verified)
		return b->was_verified;
	return compare_expiry(a, b) < 0;
}

static void drop_one(struct admin_record *r)
{
	size_t at = 0;

	for (size_t i = 1; i < r->count; i++)
		if (is_dropped_before(&r->proofs[i], &r->proofs[at]))
			at = i;
	r->digest ^= r->proofs[at].hash;
	r->count--;
	memmove(&r->proofs[at], &r->proofs[at + 1], (r->count - at) * sizeof(*r->proofs));
}

void admin_record_add(struct admin_record *r, const struct admin_proof *proof)
{
	struct recorded_proof entry = {.proof = *proof};
	enum admin_proof_reason reason;
	size_t at = r->count;

	if (proof->sig.form != SIGNATURE_GIVEN || peer_id_is_none(&proof->peer) || wall_is_zero(proof->valid_to))
		return;
	entry.hash = hash_proof(proof);
	while (at > 0 && compare_position(&r->proofs[at - 1], &entry) > 0)
		at--;
	if (at > 0 && r->proofs[at - 1].hash == entry.hash)
		return;
	reason = r->check(r->arg, proof, proof->valid_to);
	entry.was_verified = reason == ADMIN_PROOF_OK || reason == ADMIN_PROOF_REVOKED;
	if (!entry.was_verified && reason != ADMIN_PROOF_SIGNATURE)
		return;
	r->proofs = xrealloc(r->proofs, (r->count + 1) * sizeof(entry));
	memmove(&r->proofs[at + 1], &r->proofs[at], (r->count - at) * sizeof(entry));
	r->proofs[at] = entry;
	r->digest ^= entry.hash;
	if (++r->count > ADMIN_RECORD_MAX)
		drop_one(r);
}

void admin_record_encode(const struct admin_record *r, struct buf *out)
{
	for (size_t i = 0; i < r->count; i++) {
		(void)admin_proof_print(out, &r->proofs[i].proof);
		(void)buf_put_u8(out, '\n');
	}
}

void admin_record_load(struct admin_record *r, struct bytes stored)
{
	struct admin_proof proof;
	size_t start = 0;

	for (size_t i = 0; i < stored.len; i++) {
		if (stored.at[i] != '\n')
			continue;
		if (admin_proof_parse(bytes_of(stored.at + start, i - start), &proof) == 0)
			admin_record_add(r, &proof);
		start = i + 1;
	}
}

/* ---- summaries ---- */

const char *admin_state_name(enum admin_state state)
{
	switch (state) {
	case ADMIN_REVOKED: return "revoked";
	case ADMIN_VALID: return "valid";
	case ADMIN_EXPIRING: return "expiring";
	case ADMIN_NOT_YET_VALID: return "not_yet_valid";
	case ADMIN_EXPIRED: return "expired";
	case ADMIN_UNTRUSTED: break;
	}
	return "untrusted";
}

enum admin_state admin_state_at(const struct admin_proof *proof, wall_t now)
{
	enum admin_proof_reason period = admin_proof_period(proof, now, 0);
	int64_t left_sec = proof->valid_to.sec - now.sec;

	if (period == ADMIN_PROOF_EXPIRED)
		return ADMIN_EXPIRED;
	if (period == ADMIN_PROOF_NOT_YET_VALID)
		return ADMIN_NOT_YET_VALID;
	if (left_sec >= (int64_t)ADMIN_RECORD_WARN_DAYS * DAY_SEC)
		return ADMIN_VALID;
	return left_sec < (proof->valid_to.sec - proof->valid_from.sec) / 3 ? ADMIN_EXPIRING : ADMIN_VALID;
}

static enum admin_state verify_state(const struct admin_record *r, const struct admin_proof *proof, wall_t now)
{
	enum admin_proof_reason reason;

	if (admin_state_at(proof, now) == ADMIN_EXPIRED) /* most are, in an old cluster, and a check holds up the loop */
		return ADMIN_EXPIRED;
	reason = r->check(r->arg, proof, proof->valid_to);
	if (reason == ADMIN_PROOF_REVOKED)
		return ADMIN_REVOKED;
	return reason == ADMIN_PROOF_OK ? admin_state_at(proof, now) : ADMIN_UNTRUSTED;
}

static bool is_of_admin(const struct admin_record *r, size_t i, const struct peer_id *admin)
{
	return i < r->count && peer_id_eq(&r->proofs[i].proof.peer, admin);
}

bool admin_record_next(const struct admin_record *r, size_t *position, wall_t now, struct admin_summary *ret)
{
	const struct admin_proof *proof;

	if (*position >= r->count)
		return false;
	proof = &r->proofs[(*position)++].proof;
	*ret = (struct admin_summary){
		proof->peer, verify_state(r, proof, now), proof->valid_to, admin_proof_is_limited(proof)};
	while (is_of_admin(r, *position, &ret->admin)) {
		enum admin_state state;

		proof = &r->proofs[(*position)++].proof;
		if (admin_state_at(proof, now) != ADMIN_EXPIRED)
			ret->is_limited &= admin_proof_is_limited(proof);
		/* In the other states, a proof with an earlier expiry cannot change the result. */
		if (ret->state != ADMIN_UNTRUSTED && ret->state != ADMIN_NOT_YET_VALID)
			continue;
		state = verify_state(r, proof, now);
		if (state < ret->state)
			*ret = (struct admin_summary){proof->peer, state, proof->valid_to, ret->is_limited};
	}
	return true;
}

bool admin_record_next_expiring(const struct admin_record *r, size_t *position, wall_t now, struct admin_summary *ret)
{
	while (*position < r->count) {
		size_t first = *position;
		bool may_expire = false;

		for (; is_of_admin(r, *position, &r->proofs[first].proof.peer); ++*position)
			may_expire |= admin_state_at(&r->proofs[*position].proof, now) == ADMIN_EXPIRING;
		if (may_expire && admin_record_next(r, &first, now, ret) && ret->state == ADMIN_EXPIRING)
			return true;
	}
	return false;
}

/* ---- the exchange ---- */

bool admin_push_request(struct admin_push *p, const struct admin_record *r, struct buf *out)
{
	if (p->digest != r->digest)
		*p = (struct admin_push){.digest = r->digest, .state = ADMIN_PUSH_COMPARING};
	if (p->state == ADMIN_PUSH_DONE)
		return false;
	assert(p->acknowledged <= r->count);
	p->sent = p->state == ADMIN_PUSH_SENDING ? p->acknowledged + ADMIN_RECORD_PAGE : 0;
	if (p->sent > r->count)
		p->sent = r->count;
	(void)buf_put_str(out, "{\"proofs\":[");
	for (size_t i = p->acknowledged; i < p->sent; i++) {
		(void)buf_put_str(out, i > p->acknowledged ? "," : "");
		(void)admin_proof_print(out, &r->proofs[i].proof);
	}
	(void)buf_put_str(out, "]}\n");
	return true;
}

int admin_push_receive(struct admin_push *p, const struct admin_record *r, struct bytes response)
{
	const char *digest;
	json_t *o;

	if (message_load(response, &limits, &o))
		return P2P_ERR_INVALID;
	digest = json_string_value(json_object_get(o, "digest"));
	if (!digest) {
		json_decref(o);
		return P2P_ERR_INVALID;
	}
	p->acknowledged = p->sent;
	p->state = ADMIN_PUSH_SENDING;
	if (number_first_unsigned(digest, 16) == p->digest || p->acknowledged == r->count)
		p->state = ADMIN_PUSH_DONE;
	json_decref(o);
	return 0;
}

int admin_record_respond(struct admin_record *r, struct bytes request, struct buf *out)
{
	struct admin_proof proof;
	json_t *o, *proofs, *entry;
	size_t i;

	if (message_load(request, &limits, &o))
		return P2P_ERR_INVALID;
	proofs = json_object_get(o, "proofs");
	if (!json_is_array(proofs) || json_array_size(proofs) > ADMIN_RECORD_PAGE) {
		json_decref(o);
		return P2P_ERR_INVALID;
	}
	json_array_foreach (proofs, i, entry)
		if (admin_proof_from_json(entry, &proof) == 0)
			admin_record_add(r, &proof);
	json_decref(o);
	return buf_printf(out, "{\"digest\":\"%016" PRIx64 "\"}\n", r->digest);
}
