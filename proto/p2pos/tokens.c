/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/tokens.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/multi/endpoint.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/passphrase_box.h"

#define VERSION       1
#define SEALED        2 /* of a bundle under a passphrase */
#define SEED_BYTES    32

static const struct json_limits join_limits = {JOIN_TEXT_MAX, 64, BOOTSTRAP_TEXT_MAX};
static const struct json_limits bundle_limits = {BUNDLE_TEXT_MAX, 64, BUNDLE_TEXT_MAX};

static bool is_address_character(uint8_t c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || (c && strchr("-_/.:", c));
}

bool bootstrap_is_valid(struct bytes text)
{
	struct maddr addr;

	if (text.len && text.at[0] == '/')
		return text.len <= BOOTSTRAP_TEXT_MAX && maddr_parse(text, &addr) == 0;
	return endpoint_is_dns_name(text);
}

void join_token_deinit(struct join_token *t)
{
	for (size_t i = 0; i < t->bootstrap_count; i++)
		free(t->bootstrap[i]);
	invite_deinit(&t->invite);
	mem_wipe(t, sizeof(*t));
}

int join_token_add_bootstrap(struct join_token *t, struct bytes text)
{
	if (!bootstrap_is_valid(text))
		return P2P_ERR_INVALID;
	if (t->bootstrap_count == JOIN_BOOTSTRAP_MAX)
		return P2P_ERR_FULL;
	t->bootstrap[t->bootstrap_count++] = xstrndup((const char *)text.at, text.len);
	return 0;
}

bool join_token_is_local(const struct join_token *t)
{
	bool has_private = false;

	for (size_t i = 0; i < t->bootstrap_count; i++) {
		struct maddr addr;
		enum maddr_reach reach =
			maddr_parse(bytes_str(t->bootstrap[i]), &addr) ? MADDR_REACH_PUBLIC /* a name */ : maddr_reach(&addr);

		if (reach == MADDR_REACH_PUBLIC)
			return false;
		has_private |= reach == MADDR_REACH_PRIVATE;
	}
	return has_private;
}

/* Appends `prefix` and `json` in base64 of that libsodium variant. */
static int print_token(struct buf *out, const char *prefix, struct bytes json, int variant)
{
	size_t start = out->len;
	size_t size = sodium_base64_encoded_len(json.len, variant); /* with its NUL */
	char *to;
	int err = buf_put_str(out, prefix);

	to = err ? NULL : (char *)buf_grow(out, size);
	if (!to) {
		buf_truncate(out, start);
		return P2P_ERR_TOO_LARGE;
	}
	(void)sodium_bin2base64(to, size, json.at, json.len, variant); /* returns `to` */
	buf_truncate(out, out->len - 1);
	return 0;
}

/* Decodes the part behind `prefix`, appended; either base64 alphabet as the variant says. Mails and
 * terminals break such long lines: the breaks mean nothing. */
static int decode_token(struct bytes text, struct buf *out, int variant)
{
	uint8_t *to = text.len ? buf_grow(out, text.len) : NULL;
	size_t got;

	assert(out->len == text.len); /* it was empty */
	if (!to)
		return P2P_ERR_INVALID;
	if (!text_is_ascii(text) || sodium_base642bin(to, text.len, (const char *)text.at, text.len, " \t\r\n", &got, NULL,
		    variant)) {
		buf_reset(out);
		return P2P_ERR_INVALID;
	}
	buf_truncate(out, got);
	return 0;
}

/* 0 when `v` is the version that this file knows. */
static int check_version(const json_t *o)
{
	const json_t *v = json_object_get(o, "v");

	if (!json_is_integer(v) || json_integer_value(v) < VERSION)
		return P2P_ERR_INVALID;
	return json_integer_value(v) == VERSION ? 0 : P2P_ERR_UNSUPPORTED;
}

static int print_key(struct buf *out, const struct key_public *k)
{
	char text[KEY_TEXT_SIZE];

	return message_put_string(out, bytes_str(key_public_text(k, text)));
}

static int print_invite(struct buf *json, const struct join_token *t)
{
	return buf_put_str(json, ",\"invite\":") || invite_print(json, &t->invite) ||
			       buf_put_str(json, ",\"secret\":\"") ||
			       text_base64(json, bytes_of(t->secret.secret, SEED_BYTES)) || buf_put_u8(json, '"')
		       ? P2P_ERR_TOO_LARGE
		       : 0;
}

static int print_join(struct buf *json, const struct join_token *t)
{
	char at[RFC3339_SIZE];

	if (buf_printf(json, "{\"v\":%d,\"cluster_id\":\"%s\",\"system_pubkey\":", VERSION,
		    t->cluster_id) ||
		print_key(json, &t->system) || buf_put_str(json, ",\"bootstrap\":["))
		return P2P_ERR_TOO_LARGE;
	for (size_t i = 0; i < t->bootstrap_count; i++)
		if ((i && buf_put_u8(json, ',')) ||
			message_put_string(json, bytes_str(t->bootstrap[i])))
			return P2P_ERR_TOO_LARGE;
	if (buf_put_u8(json, ']'))
		return P2P_ERR_TOO_LARGE;
	if (t->expires.sec && buf_printf(json, ",\"exp\":\"%s\"", rfc3339_text(t->expires, at)))
		return P2P_ERR_TOO_LARGE;
	if (t->is_invitation && print_invite(json, t))
		return P2P_ERR_TOO_LARGE;
	return buf_put_u8(json, '}');
}

int join_token_print(struct buf *out, const struct join_token *t)
{
	struct buf json = BUF_SECRET(JOIN_TEXT_MAX);
	int err;

	if (!cluster_id_is_valid(bytes_str(t->cluster_id)))
		return P2P_ERR_INVALID;
	err = print_join(&json, t);
	if (!err)
		err = print_token(out, JOIN_PREFIX, buf_bytes(&json),
			sodium_base64_VARIANT_URLSAFE_NO_PADDING);
	buf_deinit(&json);
	return err;
}

/* jansson frees its strings as they are, so a secret is overwritten where it lies. */
static void wipe_text(json_t *o, const char *key)
{
	json_t *v = json_object_get(o, key);

	if (json_is_string(v))
		mem_wipe((char *)(uintptr_t)json_string_value(v), json_string_length(v));
}

static int read_secret(const json_t *o, struct key_pair *ret)
{
	struct buf seed = BUF_SECRET(JSON_TEXT_MAX);
	struct bytes text;
	int err = message_text(o, "secret", JSON_TEXT_MAX, &text);

	if (!err)
		err = text_unbase64(&seed, text) || seed.len != SEED_BYTES ? P2P_ERR_INVALID : 0;
	if (!err)
		key_from_seed(seed.data, ret);
	buf_deinit(&seed);
	return err;
}

/* The invitation, if it is one. */
static int read_invite(const json_t *o, struct join_token *t)
{
	const json_t *invite = json_object_get(o, "invite");
	struct key_public key;

	if (!invite)
		return 0;
	t->is_invitation = true;
	if (invite_from_json(invite, &t->invite) || read_secret(o, &t->secret))
		return P2P_ERR_INVALID;
	key_public_of(&t->secret, &key);
	return memcmp(&key, &t->invite.key, sizeof(key)) == 0 && strcmp(t->invite.cluster_id, t->cluster_id) == 0 &&
			       wall_cmp(t->invite.until, t->expires) == 0 && t->invite.request_count == 0
		       ? invite_verify(&t->invite)
		       : P2P_ERR_INVALID;
}

static int join_from_json(const json_t *o, struct join_token *t)
{
	const json_t *list = json_object_get(o, "bootstrap"), *v;
	struct bytes key;
	size_t i;
	int err = check_version(o);

	if (err)
		return err;
	if (message_cluster_id(o, t->cluster_id) || !t->cluster_id[0] ||
		message_text(o, "system_pubkey", JSON_TEXT_MAX, &key) ||
		key_public_parse_text(key, &t->system) || !json_is_array(list))
		return P2P_ERR_INVALID;
	if (json_object_get(o, "exp") &&
		(message_time(o, "exp", &t->expires) || t->expires.sec <= 0))
		return P2P_ERR_INVALID;
	json_array_foreach(list, i, v)
		if (join_token_add_bootstrap(t,
			    bytes_of(json_string_value(v), json_string_length(v))))
			return P2P_ERR_INVALID;
	return read_invite(o, t) ? P2P_ERR_INVALID : 0;
}

int join_token_parse(struct bytes text, struct join_token *ret)
{
	struct buf json = BUF_SECRET(JOIN_TEXT_MAX);
	struct join_token t = {0};
	json_t *o = NULL;
	int err = P2P_ERR_INVALID;

	text = text_trim(text);
	if (text.len > JOIN_TEXT_MAX || !bytes_starts(text, BYTES_LIT(JOIN_PREFIX)))
		return P2P_ERR_INVALID;
	text = bytes_from(text, strlen(JOIN_PREFIX));
	while (text.len && text.at[text.len - 1] == '=')
		text.len--;
	if (!decode_token(text, &json, sodium_base64_VARIANT_URLSAFE_NO_PADDING) &&
		!message_load(buf_bytes(&json), &join_limits, &o))
		err = join_from_json(o, &t);
	wipe_text(o, "secret");
	json_decref(o);
	buf_deinit(&json);
	if (err)
		join_token_deinit(&t);
	else
		*ret = t;
	return err;
}

void admin_bundle_deinit(struct admin_bundle *b)
{
	key_pair_deinit(&b->admin);
	mem_wipe(b, sizeof(*b));
}

/* Do key, proof and cluster belong together? */
static bool is_consistent(const struct admin_bundle *b)
{
	struct admin_proof_rules rules = {.cluster_id = b->cluster_id, .at = b->proof.valid_from};
	struct peer_id admin;

	key_pair_peer_id(&b->admin, &admin);
	rules.peer = &admin;
	return cluster_id_is_valid(bytes_str(b->cluster_id)) &&
		(!b->bootstrap[0] || bootstrap_is_valid(bytes_str(b->bootstrap))) &&
		admin_proof_check_fields(&b->proof, &rules) == ADMIN_PROOF_OK &&
		(!b->has_system || admin_proof_verify(&b->proof, &b->system) == 0);
}

int admin_bundle_add_address(struct admin_bundle *b, struct bytes text)
{
	if (!bootstrap_is_valid(text))
		return P2P_ERR_INVALID;
	/* Characters that JSON escapes could make the bundle too long to print. */
	for (size_t i = 0; i < text.len; i++)
		if (!is_address_character(text.at[i]))
			return P2P_ERR_INVALID;
	if (text.len >= BUNDLE_ADDRESS_SIZE)
		return P2P_ERR_TOO_LARGE;
	if (b->address_count == BUNDLE_ADDRESSES_MAX)
		return P2P_ERR_FULL;
	(void)text_copy(b->addresses[b->address_count++], BUNDLE_ADDRESS_SIZE, text);
	return 0;
}

static int print_addresses(struct buf *json, const struct admin_bundle *b)
{
	int err = 0;

	for (size_t i = 0; i < b->address_count && !err; i++) {
		err = buf_put_str(json, i ? "," : ",\"addresses\":[");
		if (!err)
			err = message_put_string(json, bytes_str(b->addresses[i]));
	}
	return err || !b->address_count ? err : buf_put_u8(json, ']');
}

static int print_bundle(struct buf *json, const struct admin_bundle *b)
{
	char priv[KEY_TEXT_SIZE];
	int err = buf_printf(json, "{\"v\":%d,\"cluster_id\":\"%s\",\"bootstrap\":", VERSION,
		b->cluster_id);

	if (!err)
		err = message_put_string(json, bytes_str(b->bootstrap));
	if (!err)
		err = buf_put_str(json, ",\"admin_priv\":");
	if (!err)
		err = message_put_string(json, bytes_str(key_private_text(&b->admin, priv)));
	mem_wipe(priv, sizeof(priv));
	if (!err)
		err = buf_put_str(json, ",\"admin_proof\":");
	if (!err)
		err = admin_proof_print(json, &b->proof);
	if (!err && b->has_system)
		err = buf_put_str(json, ",\"system_pubkey\":");
	if (!err && b->has_system)
		err = print_key(json, &b->system);
	if (!err)
		err = print_addresses(json, b);
	return err ? err : buf_put_u8(json, '}');
}

int admin_bundle_print(struct buf *out, const struct admin_bundle *b)
{
	struct buf json = BUF_SECRET(BUNDLE_TEXT_MAX);
	int err;

	if (!is_consistent(b))
		return P2P_ERR_INVALID;
	err = print_bundle(&json, b);
	if (!err)
		err = print_token(out, BUNDLE_PREFIX, buf_bytes(&json),
			sodium_base64_VARIANT_ORIGINAL);
	buf_deinit(&json);
	return err;
}

int admin_bundle_seal(struct buf *out, const struct admin_bundle *b, struct bytes passphrase, struct rng *rng)
{
	struct buf text = BUF_SECRET(BUNDLE_TEXT_MAX), json = BUF_WITH_MAX(BUNDLE_TEXT_MAX);
	int err = is_consistent(b) ? print_bundle(&text, b) : P2P_ERR_INVALID;

	if (!err)
		err = buf_printf(&json, "{\"v\":%d,", SEALED);
	if (!err)
		err = locked_put(&json, buf_bytes(&text), passphrase, rng);
	if (!err)
		err = buf_put_u8(&json, '}');
	if (!err)
		err = print_token(out, BUNDLE_PREFIX, buf_bytes(&json), sodium_base64_VARIANT_ORIGINAL);
	buf_deinit(&text);
	buf_deinit(&json);
	return err;
}

static int read_bundle_keys(const json_t *o, struct admin_bundle *b)
{
	struct bytes priv, system;

	if (message_text(o, "admin_priv", JSON_TEXT_MAX, &priv) ||
		key_private_parse_text(priv, &b->admin) ||
		message_text(o, "system_pubkey", JSON_TEXT_MAX, &system))
		return P2P_ERR_INVALID;
	b->has_system = system.len != 0;
	if (b->has_system && key_public_parse_text(system, &b->system))
		return P2P_ERR_INVALID;
	return 0;
}

static int bundle_from_json(const json_t *o, struct admin_bundle *b)
{
	struct bytes bootstrap;
	const json_t *address;
	size_t i;
	int err = check_version(o);

	if (err)
		return err;
	if (message_cluster_id(o, b->cluster_id) ||
		message_text(o, "bootstrap", BOOTSTRAP_TEXT_MAX, &bootstrap) ||
		admin_proof_from_json(json_object_get(o, "admin_proof"), &b->proof) ||
		read_bundle_keys(o, b))
		return P2P_ERR_INVALID;
	(void)text_copy(b->bootstrap, sizeof(b->bootstrap), bootstrap); /* its length was checked */
	/* The addresses are only hints, so a bad one does not invalidate the key. */
	json_array_foreach(json_object_get(o, "addresses"), i, address)
		if (json_is_string(address))
			(void)admin_bundle_add_address(b, bytes_str(json_string_value(address)));
	return is_consistent(b) ? 0 : P2P_ERR_INVALID;
}

/* The JSON of a bundle in either form, and what it says as far as it is open. */
static int parse_json(struct bytes json, struct admin_bundle *ret)
{
	struct admin_bundle b = {0};
	json_t *o = NULL;
	int err = message_load(json, &bundle_limits, &o) ? P2P_ERR_INVALID : 0;

	if (!err)
		err = bundle_from_json(o, &b);
	wipe_text(o, "admin_priv");
	json_decref(o);
	if (!err)
		*ret = b;
	admin_bundle_deinit(&b);
	return err;
}

/* Appends the JSON, which may stand in the text as it is. */
static int bundle_json(struct bytes text, struct buf *json)
{
	text = text_trim(text);
	if (text.len > BUNDLE_TEXT_MAX)
		return P2P_ERR_INVALID;
	if (bytes_starts(text, BYTES_LIT(BUNDLE_PREFIX)))
		return decode_token(bytes_from(text, strlen(BUNDLE_PREFIX)), json, sodium_base64_VARIANT_ORIGINAL);
	return bytes_starts(text, BYTES_LIT("{")) ? buf_put(json, text) : P2P_ERR_INVALID;
}

/* 0 when it is one that a passphrase opens. */
static int parse_sealed(struct bytes json, struct locked *ret)
{
	json_t *o = NULL;
	int err = message_load(json, &bundle_limits, &o) ? P2P_ERR_INVALID : 0;

	if (!err && json_integer_value(json_object_get(o, "v")) != SEALED)
		err = P2P_ERR_UNSUPPORTED;
	if (!err)
		err = locked_from_json(o, ret);
	json_decref(o);
	return err;
}

int admin_bundle_parse(struct bytes text, struct admin_bundle *ret)
{
	struct buf json = BUF_SECRET(BUNDLE_TEXT_MAX);
	struct locked s;
	int err = bundle_json(text, &json);

	if (!err)
		err = parse_json(buf_bytes(&json), ret);
	if (err == P2P_ERR_UNSUPPORTED) {
		err = parse_sealed(buf_bytes(&json), &s);
		err = err ? err : P2P_ERR_DENIED;
	}
	buf_deinit(&json);
	return err;
}

int admin_bundle_unseal(struct bytes text, struct bytes passphrase, struct admin_bundle *ret)
{
	struct buf json = BUF_WITH_MAX(BUNDLE_TEXT_MAX), inside = BUF_SECRET(LOCKED_BYTES_MAX);
	struct locked s;
	int err = bundle_json(text, &json);

	if (!err)
		err = parse_sealed(buf_bytes(&json), &s);
	if (!err)
		err = locked_open(&s, passphrase, &inside);
	if (!err)
		err = parse_json(buf_bytes(&inside), ret) ? P2P_ERR_INVALID : 0;
	buf_deinit(&json);
	buf_deinit(&inside);
	return err;
}
