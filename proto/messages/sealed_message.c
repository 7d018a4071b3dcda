/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/sealed_message.h"

#include <sodium.h>

#include "proto/base/err.h"
#include "proto/keys/pb.h"

enum { SEALED_KEY = 1, SEALED_BOX };
enum { PAYLOAD_MESSAGE = 1, PAYLOAD_SIG, PAYLOAD_PREVIOUS, PAYLOAD_PREVIOUS_EXPIRES };
enum { HOLD_TO = 1, HOLD_SEALED };
enum { KEYS_OF = 1, KEYS_OFFER, KEYS_IS_REQUEST, KEYS_FALLBACK, KEYS_REPLACES_STOCK };
enum { OFFER_KEY = 1, OFFER_SIG };

void seal_secret_generate(struct rng *rng, struct seal_secret *ret)
{
	rng_fill(rng, ret->secret, sizeof(ret->secret));
	(void)crypto_scalarmult_base(ret->key.at, ret->secret); /* cannot fail */
}

/* ---- sealing and opening ---- */

static int derive_identity_key(const struct peer_id *peer, struct seal_key *ret)
{
	struct bytes key;
	int err = peer_id_ed25519(peer, &key);

	if (!err && crypto_sign_ed25519_pk_to_curve25519(ret->at, key.at) != 0)
		err = P2P_ERR_UNSUPPORTED;
	return err;
}

int sealed_message_encode(struct buf *out, struct bytes message, const struct key_pair *sender,
	const struct peer_id *to, const struct seal_key *key, const struct sealed_order *order)
{
	struct buf payload = BUF_INIT, box = BUF_INIT;
	struct signature sig;
	struct seal_key own;
	int err = key ? 0 : derive_identity_key(to, &own);

	if (err)
		return err;
	signature_make_as(sender, "p2pos-sealed|", message, &sig);
	(void)pb_put_bytes(&payload, PAYLOAD_MESSAGE, message); /* no maximum, cannot fail */
	(void)pb_put_bytes(&payload, PAYLOAD_SIG, bytes_of(sig.at, sizeof(sig.at)));
	if (order && order->expires_ms) {
		(void)pb_put_bytes(
			&payload, PAYLOAD_PREVIOUS, bytes_of(order->previous.at, sizeof(order->previous.at)));
		(void)pb_put_uint(&payload, PAYLOAD_PREVIOUS_EXPIRES, (uint64_t)order->expires_ms);
	}
	if (payload.len + crypto_box_SEALBYTES + 128 > MESSAGE_BODY_MAX)
		err = P2P_ERR_TOO_LARGE;
	if (!err)
		err = buf_reserve(&box, payload.len + crypto_box_SEALBYTES);
	if (!err && crypto_box_seal(box.data, payload.data, payload.len, key ? key->at : own.at) != 0)
		err = P2P_ERR_CRYPTO;
	if (!err && key)
		err = pb_put_bytes(out, SEALED_KEY, bytes_of(key->at, sizeof(key->at)));
	if (!err)
		err = pb_put_bytes(out, SEALED_BOX, bytes_of(box.data, payload.len + crypto_box_SEALBYTES));
	buf_deinit(&payload);
	buf_deinit(&box);
	return err;
}

/* Reads two byte fields. A missing field is empty, and of a repeated field the last value counts. */
static int read_two_fields(
	struct bytes raw, unsigned first, struct bytes *ret_first, unsigned second, struct bytes *ret_second)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;

	*ret_first = *ret_second = BYTES_NONE;
	while (pb_next(&pb, &f))
		if (pb_is(&f, first, PB_BYTES))
			*ret_first = f.data;
		else if (pb_is(&f, second, PB_BYTES))
			*ret_second = f.data;
	return pb.err ? P2P_ERR_INVALID : 0;
}

bool sealed_get_key(struct bytes sealed, struct seal_key *ret)
{
	struct bytes key, box;

	if (read_two_fields(sealed, SEALED_KEY, &key, SEALED_BOX, &box) || key.len != sizeof(ret->at))
		return false;
	memcpy(ret->at, key.at, key.len);
	return true;
}

static int unseal(
	struct buf *payload, struct bytes box, const struct seal_secret *secret, const struct key_pair *identity)
{
	struct seal_secret own;
	struct key_public id;
	int err = box.len > crypto_box_SEALBYTES ? buf_reserve(payload, box.len) : P2P_ERR_INVALID;

	if (err)
		return P2P_ERR_INVALID;
	if (!secret) {
		key_public_of(identity, &id);
		if (crypto_sign_ed25519_pk_to_curve25519(own.key.at, id.at) != 0 ||
			crypto_sign_ed25519_sk_to_curve25519(own.secret, identity->secret) != 0)
			return P2P_ERR_CRYPTO;
		secret = &own;
	}
	if (crypto_box_seal_open(payload->data, box.at, box.len, secret->key.at, secret->secret) != 0)
		err = P2P_ERR_CRYPTO;
	sodium_memzero(&own, sizeof(own));
	payload->len = err ? 0 : box.len - crypto_box_SEALBYTES;
	return err;
}

static struct sealed_order parse_order(struct bytes payload)
{
	struct pb_reader pb = pb_begin(payload);
	struct sealed_order order = {0};
	bool has_previous = false;
	struct pb_field f;

	while (pb_next(&pb, &f))
		if (pb_is(&f, PAYLOAD_PREVIOUS, PB_BYTES) && f.data.len == sizeof(order.previous.at)) {
			memcpy(order.previous.at, f.data.at, f.data.len);
			has_previous = true;
		} else if (pb_is(&f, PAYLOAD_PREVIOUS_EXPIRES, PB_VARINT) && f.value <= INT64_MAX) {
			order.expires_ms = (int64_t)f.value;
		}
	return has_previous ? order : (struct sealed_order){0};
}

int sealed_message_open(struct buf *out, struct bytes sealed, const struct seal_secret *secret,
	const struct key_pair *identity, struct sealed_order *ret_order)
{
	struct bytes key, box, message, sig;
	struct buf payload = BUF_INIT;
	struct message m;
	int err = read_two_fields(sealed, SEALED_KEY, &key, SEALED_BOX, &box);

	if (!err)
		err = unseal(&payload, box, secret, identity);
	if (!err)
		err = read_two_fields(buf_bytes(&payload), PAYLOAD_MESSAGE, &message, PAYLOAD_SIG, &sig);
	if (!err && message_parse(message, &m))
		err = P2P_ERR_INVALID;
	if (!err)
		err = signature_verify_as(&m.from, "p2pos-sealed|", message, sig);
	if (!err)
		err = buf_put(out, message);
	if (!err && ret_order)
		*ret_order = parse_order(buf_bytes(&payload));
	buf_deinit(&payload);
	return err;
}

/* ---- messages to and from a mailbox node ---- */

void sealed_encode_hold(struct buf *out, const struct peer_id *to, struct bytes sealed)
{
	(void)pb_put_bytes(out, HOLD_TO, peer_id_bytes(to)); /* no maximum, cannot fail */
	(void)pb_put_bytes(out, HOLD_SEALED, sealed);
}

int sealed_parse_hold(struct bytes raw, struct peer_id *ret_to, struct bytes *ret)
{
	struct bytes to;
	int err = read_two_fields(raw, HOLD_TO, &to, HOLD_SEALED, ret);

	return err || ret->len == 0 || peer_id_from_bytes(to, ret_to) ? P2P_ERR_INVALID : 0;
}

/* The two kinds of key are signed under different labels, so a mailbox node cannot pass one off as the other. */
#define ONE_TIME_LABEL "p2pos-key|"
#define FALLBACK_LABEL "p2pos-fallback-key|"

static void sign_key(
	const struct key_pair *owner, const char *label, const struct seal_key *key, struct signed_prekey *ret)
{
	struct signature sig;

	signature_make_as(owner, label, bytes_of(key->at, sizeof(key->at)), &sig);
	ret->key = *key;
	memcpy(ret->sig, sig.at, sizeof(ret->sig));
}

static int verify_key(const struct peer_id *owner, const char *label, const struct signed_prekey *offer)
{
	return signature_verify_as(
		owner, label, bytes_of(offer->key.at, sizeof(offer->key.at)), bytes_of(offer->sig, sizeof(offer->sig)));
}

void seal_sign_one_time_key(const struct key_pair *owner, const struct seal_key *key, struct signed_prekey *ret)
{
	sign_key(owner, ONE_TIME_LABEL, key, ret);
}

void seal_sign_fallback_key(const struct key_pair *owner, const struct seal_key *key, struct signed_prekey *ret)
{
	sign_key(owner, FALLBACK_LABEL, key, ret);
}

static void encode_offer(struct buf *out, unsigned field, const struct signed_prekey *from)
{
	struct buf offer = BUF_INIT;

	(void)pb_put_bytes(&offer, OFFER_KEY, bytes_of(from->key.at, sizeof(from->key.at)));
	(void)pb_put_bytes(&offer, OFFER_SIG, bytes_of(from->sig, sizeof(from->sig)));
	(void)pb_put_bytes(out, field, buf_bytes(&offer));
	buf_deinit(&offer);
}

void seal_keys_encode(struct buf *out, const struct seal_keys *k)
{
	(void)pb_put_bytes(out, KEYS_OF, peer_id_bytes(&k->of)); /* no maximum, cannot fail */
	if (k->is_request)
		(void)pb_put_uint(out, KEYS_IS_REQUEST, 1);
	for (size_t i = 0; i < k->count; i++)
		encode_offer(out, KEYS_OFFER, &k->keys[i]);
	if (k->has_fallback)
		encode_offer(out, KEYS_FALLBACK, &k->fallback);
	if (k->replaces_stock)
		(void)pb_put_uint(out, KEYS_REPLACES_STOCK, 1);
}

static int parse_offer(struct bytes raw, struct signed_prekey *ret)
{
	struct bytes key, sig;

	if (read_two_fields(raw, OFFER_KEY, &key, OFFER_SIG, &sig) || key.len != sizeof(ret->key.at) ||
		sig.len != sizeof(ret->sig))
		return P2P_ERR_INVALID;
	memcpy(ret->key.at, key.at, key.len);
	memcpy(ret->sig, sig.at, sig.len);
	return 0;
}

static int parse_one_time_key(struct bytes raw, struct seal_keys *k)
{
	return k->count == SEALED_KEYS_MAX ? P2P_ERR_INVALID : parse_offer(raw, &k->keys[k->count++]);
}

static int parse_fallback(struct bytes raw, struct seal_keys *k)
{
	k->has_fallback = true;
	return parse_offer(raw, &k->fallback);
}

int seal_keys_parse(struct bytes raw, struct seal_keys *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	int err = 0;

	*ret = (struct seal_keys){0};
	while (!err && pb_next(&pb, &f))
		if (pb_is(&f, KEYS_OF, PB_BYTES))
			err = peer_id_from_bytes(f.data, &ret->of);
		else if (pb_is(&f, KEYS_IS_REQUEST, PB_VARINT))
			ret->is_request = f.value != 0;
		else if (pb_is(&f, KEYS_OFFER, PB_BYTES))
			err = parse_one_time_key(f.data, ret);
		else if (pb_is(&f, KEYS_FALLBACK, PB_BYTES))
			err = parse_fallback(f.data, ret);
		else if (pb_is(&f, KEYS_REPLACES_STOCK, PB_VARINT))
			ret->replaces_stock = f.value != 0;
	if (err || pb.err || peer_id_is_none(&ret->of))
		return P2P_ERR_INVALID;
	for (size_t i = 0; i < ret->count && !err; i++)
		err = verify_key(&ret->of, ONE_TIME_LABEL, &ret->keys[i]);
	if (!err && ret->has_fallback)
		err = verify_key(&ret->of, FALLBACK_LABEL, &ret->fallback);
	return err;
}
