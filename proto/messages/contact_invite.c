/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/contact_invite.h"

#include <sodium.h>
#include <strings.h>

#include "proto/base/err.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/keys/pb.h"
#include "proto/p2pos/json.h"

#define BASE64      sodium_base64_VARIANT_URLSAFE_NO_PADDING
#define TIME_MS_MAX 253402300799000 /* the end of the year 9999 */
#define HASH_BYTES  sizeof(((struct contact_unused_invite *)NULL)->hash)

/* The secret comes last, so that a truncated string is invalid. */
enum { INVITE_ADDRESS = 1, INVITE_NAME, INVITE_EXPIRES, INVITE_SECRET, INVITE_RELAY };
/* Each STORED_HASH belongs to the STORED_EXPIRES before it. */
enum { STORED_OPEN_UNTIL = 1, STORED_EXPIRES, STORED_HASH };

const struct json_limits contact_request_limits = {CONTACT_REQUEST_BYTES, 16, JSON_TEXT_MAX};

/* ---- the invitation string ---- */

/* A name takes precedence over an ID wherever a user types one, so such a name could divert messages. */
bool contact_claim_is_valid(struct bytes name)
{
	static const char id_start[] = "12d3koo";

	return contact_name_is_valid(name) &&
	       (name.len < strlen(id_start) || strncasecmp((const char *)name.at, id_start, strlen(id_start)) != 0);
}

void contact_invite_print(struct buf *out, const struct contact_invite *invite)
{
	struct buf raw = BUF_INIT;
	size_t size;

	(void)pb_put_bytes(&raw, INVITE_ADDRESS, maddr_bytes(&invite->address));
	if (invite->relay.len)
		(void)pb_put_bytes(&raw, INVITE_RELAY, maddr_bytes(&invite->relay));
	(void)pb_put_bytes(&raw, INVITE_NAME, bytes_str(invite->name));
	(void)pb_put_uint(&raw, INVITE_EXPIRES, (uint64_t)invite->expires_ms);
	(void)pb_put_bytes(&raw, INVITE_SECRET, bytes_of(invite->secret, sizeof(invite->secret)));
	size = sodium_base64_encoded_len(raw.len, BASE64); /* with its NUL */
	(void)buf_put_str(out, CONTACT_INVITE_PREFIX);
	(void)sodium_bin2base64((char *)buf_grow(out, size), size, raw.data, raw.len, BASE64);
	buf_truncate(out, out->len - 1);
	buf_deinit(&raw);
}

/* A DNS name can contain any bytes, and an address is shown in terminals and stored as text. */
static bool is_printable(const struct maddr *address)
{
	char text[MADDR_TEXT_MAX + 1];
	const struct bytes printed = bytes_str(maddr_text(address, text));
	struct maddr back;

	for (size_t i = 0; i < printed.len; i++)
		if (printed.at[i] <= ' ' || printed.at[i] > '~')
			return false;
	return maddr_parse(printed, &back) == 0;
}

static bool is_dial_address(const struct maddr *address)
{
	char text[MADDR_TEXT_MAX + 1];
	struct peer_id peer;
	struct maddr rest;

	if (!is_printable(address))
		return false;
	return contact_address_parse(bytes_str(maddr_text(address, text)), &rest, &peer) == 0 && rest.len > 0;
}

/* Whether `named` has a DNS name, and the ID of the relay through which `circuit` leads. */
static bool names_relay(const struct maddr *named, const struct maddr *circuit)
{
	struct peer_id id, expected;
	struct maddr bare = *named;

	if (!maddr_split_circuit(circuit, NULL, &expected) || !maddr_split_peer(&bare, &id))
		return false;
	if (!maddr_dns_name(&bare).len || maddr_fault(&bare) || contact_find_relay(named, NULL))
		return false;
	return peer_id_eq(&id, &expected) && is_printable(named);
}

void contact_invite_name_relay(struct contact_invite *invite, const struct maddr *via, size_t via_count)
{
	for (size_t i = 0; i < via_count && !invite->relay.len; i++)
		if (names_relay(&via[i], &invite->address))
			invite->relay = via[i];
}

bool contact_invite_get_relay(const struct contact_invite *invite, struct maddr *ret)
{
	struct maddr relay;
	struct peer_id id;

	if (!maddr_split_circuit(&invite->address, &relay, &id) || maddr_append_peer(&relay, &id))
		return false;
	*ret = invite->relay.len ? invite->relay : relay;
	return true;
}

struct maddr contact_invite_get_address(const struct contact_invite *invite)
{
	struct maddr named = invite->relay, bare = invite->address, circuit;
	struct peer_id inviter;

	if (!named.len || !maddr_split_peer(&bare, &inviter) || maddr_parse(BYTES_LIT("/p2p-circuit"), &circuit))
		return invite->address;
	if (maddr_append(&named, &circuit) || maddr_append_peer(&named, &inviter))
		return invite->address;
	return is_dial_address(&named) ? named : invite->address; /* a /dnsaddr name can only be in relay.via */
}

static int parse_invite_fields(struct bytes raw, struct contact_invite *ret)
{
	struct bytes address = BYTES_NONE, name = BYTES_NONE, secret = BYTES_NONE, relay = BYTES_NONE;
	struct pb_reader pb = pb_begin(raw);
	struct contact_invite invite = {0};
	uint64_t expires_ms = 0;
	struct pb_field f;

	while (pb_next(&pb, &f)) {
		if (pb_is(&f, INVITE_ADDRESS, PB_BYTES))
			address = f.data;
		else if (pb_is(&f, INVITE_NAME, PB_BYTES))
			name = f.data;
		else if (pb_is(&f, INVITE_EXPIRES, PB_VARINT))
			expires_ms = f.value;
		else if (pb_is(&f, INVITE_SECRET, PB_BYTES))
			secret = f.data;
		else if (pb_is(&f, INVITE_RELAY, PB_BYTES))
			relay = f.data;
	}
	if (pb.err || secret.len != sizeof(invite.secret) || !expires_ms || expires_ms > TIME_MS_MAX ||
		!contact_claim_is_valid(name) || !address.len || maddr_from_bytes(address, &invite.address) ||
		!is_dial_address(&invite.address))
		return P2P_ERR_INVALID;
	if (relay.len && (maddr_from_bytes(relay, &invite.relay) || !names_relay(&invite.relay, &invite.address)))
		return P2P_ERR_INVALID;
	(void)text_copy(invite.name, sizeof(invite.name), name);
	memcpy(invite.secret, secret.at, sizeof(invite.secret));
	invite.expires_ms = (int64_t)expires_ms;
	*ret = invite;
	return 0;
}

int contact_invite_parse(struct bytes text, struct contact_invite *ret)
{
	uint8_t raw[CONTACT_INVITE_TEXT_MAX];
	struct bytes word;
	size_t len;

	if (text.len > CONTACT_INVITE_TEXT_MAX || plain_word(text, &word) || !text_is_ascii(word) ||
		!bytes_starts(word, BYTES_LIT(CONTACT_INVITE_PREFIX)))
		return P2P_ERR_INVALID;
	word = bytes_from(word, strlen(CONTACT_INVITE_PREFIX));
	if (!word.len ||
		sodium_base642bin(raw, sizeof(raw), (const char *)word.at, word.len, " \t\r\n", &len, NULL, BASE64))
		return P2P_ERR_INVALID;
	return parse_invite_fields(bytes_of(raw, len), ret);
}

/* ---- the request and its answer ---- */

const char *contact_answer_name(enum contact_answer answer)
{
	switch (answer) {
	case CONTACT_ANSWER_NONE: break;
	case CONTACT_ANSWER_ACCEPTED: return "accepted";
	case CONTACT_ANSWER_WAITING: return "waiting";
	case CONTACT_ANSWER_BUSY: return "busy";
	case CONTACT_ANSWER_CLOSED: return "closed";
	}
	return NULL;
}

void contact_request_print(struct buf *out, const struct contact *to)
{
	(void)buf_put_str(out, "{\"name\":");
	(void)message_put_string(out, to->own_name.len ? to->own_name : BYTES_LIT(""));
	(void)buf_put_str(out, ",\"secret\":\"");
	if (to->secret.len)
		(void)text_hex(out, to->secret);
	(void)buf_put_str(out, "\"}");
}

void contact_answer_print(struct buf *out, enum contact_answer answer)
{
	(void)buf_printf(out, "{\"answer\":\"%s\"}", contact_answer_name(answer));
}

int contact_request_parse(struct bytes json, struct contact_request *ret)
{
	struct contact_request request = {0};
	struct buf secret = BUF_INIT;
	struct bytes name, hex;
	json_t *o;
	bool is_valid;

	if (message_load(json, &contact_request_limits, &o))
		return P2P_ERR_INVALID;
	is_valid = json_is_object(o) && message_text(o, "name", NODE_NAME_SIZE - 1, &name) == 0 &&
		   (!name.len || contact_claim_is_valid(name)) && message_text(o, "secret", JSON_TEXT_MAX, &hex) == 0 &&
		   (!hex.len || (text_unhex(&secret, hex) == 0 && secret.len == sizeof(request.secret)));
	if (is_valid) {
		(void)text_copy(request.name, sizeof(request.name), name);
		request.has_secret = secret.len > 0;
		if (request.has_secret)
			memcpy(request.secret, secret.data, sizeof(request.secret));
		*ret = request;
	}
	buf_deinit(&secret);
	json_decref(o);
	return is_valid ? 0 : P2P_ERR_INVALID;
}

enum contact_answer contact_answer_parse(struct bytes json)
{
	static const enum contact_answer all[] = {
		CONTACT_ANSWER_ACCEPTED, CONTACT_ANSWER_WAITING, CONTACT_ANSWER_BUSY, CONTACT_ANSWER_CLOSED};
	enum contact_answer found = CONTACT_ANSWER_NONE;
	struct bytes word;
	json_t *o;

	if (message_load(json, &contact_request_limits, &o))
		return found;
	if (message_text(o, "answer", JSON_TEXT_MAX, &word) == 0)
		for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
			if (bytes_eq(word, bytes_str(contact_answer_name(all[i]))))
				found = all[i];
	json_decref(o);
	return found;
}

/* ---- the inviter's state ---- */

static void hash_secret(const uint8_t *secret, uint8_t *ret)
{
	(void)crypto_generichash(ret, HASH_BYTES, secret, CONTACT_SECRET_BYTES, NULL, 0);
}

static void drop_expired(struct contact_invites *t, int64_t now_ms)
{
	for (size_t i = t->unused_count; i-- > 0;)
		if (t->unused[i].expires_ms <= now_ms)
			t->unused[i] = t->unused[--t->unused_count];
}

int contact_invites_add(struct contact_invites *t, const struct contact_invite *invite, int64_t now_ms)
{
	drop_expired(t, now_ms);
	if (t->unused_count == CONTACT_INVITES_MAX)
		return P2P_ERR_FULL;
	hash_secret(invite->secret, t->unused[t->unused_count].hash);
	t->unused[t->unused_count++].expires_ms = invite->expires_ms;
	if (invite->expires_ms > t->open_until_ms)
		t->open_until_ms = invite->expires_ms;
	return 0;
}

bool contact_invites_use(struct contact_invites *t, const uint8_t *secret, int64_t now_ms)
{
	uint8_t hash[HASH_BYTES];

	hash_secret(secret, hash);
	for (size_t i = 0; i < t->unused_count; i++)
		if (sodium_memcmp(t->unused[i].hash, hash, sizeof(hash)) == 0 && t->unused[i].expires_ms > now_ms) {
			t->unused[i] = t->unused[--t->unused_count];
			return true;
		}
	return false;
}

enum contact_answer contact_invites_receive(struct contact_invites *t, const struct peer_id *from,
	const struct contact_request *request, int64_t now_ms, mono_t now)
{
	struct contact_waiting_request *waiting;

	if (now_ms >= t->open_until_ms)
		return CONTACT_ANSWER_CLOSED;
	if (request->has_secret && contact_invites_use(t, request->secret, now_ms))
		return CONTACT_ANSWER_ACCEPTED;
	/* The name must not change between `contact requests` and `contact accept`. */
	if (contact_invites_find_request(t, from))
		return CONTACT_ANSWER_WAITING;
	if (t->request_count == CONTACT_REQUESTS_MAX ||
		!bucket_take(&t->rate, CONTACT_REQUESTS_BURST, CONTACT_REQUEST_MS, now))
		return CONTACT_ANSWER_BUSY;
	waiting = &t->requests[t->request_count++];
	*waiting = (struct contact_waiting_request){.peer = *from, .received_ms = now_ms};
	memcpy(waiting->name, request->name, sizeof(waiting->name));
	return CONTACT_ANSWER_WAITING;
}

bool contact_invites_refuses_removed(
	const struct contact_invites *t, const struct peer_id *from, const struct contact_request *request)
{
	return !request->has_secret && !contact_invites_find_request(t, from);
}

const struct contact_waiting_request *contact_invites_find_request(
	const struct contact_invites *t, const struct peer_id *peer)
{
	for (size_t i = 0; i < t->request_count; i++)
		if (peer_id_eq(&t->requests[i].peer, peer))
			return &t->requests[i];
	return NULL;
}

void contact_invites_drop_request(struct contact_invites *t, const struct peer_id *peer)
{
	const struct contact_waiting_request *found = contact_invites_find_request(t, peer);
	size_t at;

	if (!found)
		return;
	at = (size_t)(found - t->requests);
	t->request_count--;
	memmove(t->requests + at, t->requests + at + 1, (t->request_count - at) * sizeof(*found));
}

void contact_invites_encode(struct buf *out, const struct contact_invites *t)
{
	(void)pb_put_uint(out, STORED_OPEN_UNTIL, (uint64_t)t->open_until_ms);
	for (size_t i = 0; i < t->unused_count; i++) {
		(void)pb_put_uint(out, STORED_EXPIRES, (uint64_t)t->unused[i].expires_ms);
		(void)pb_put_bytes(out, STORED_HASH, bytes_of(t->unused[i].hash, HASH_BYTES));
	}
}

int contact_invites_parse(struct bytes raw, struct contact_invites *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct contact_invites t = {0};
	int64_t expires_ms = 0;
	struct pb_field f;

	while (pb_next(&pb, &f)) {
		if (pb_is(&f, STORED_HASH, PB_BYTES)) {
			if (f.data.len != HASH_BYTES || t.unused_count == CONTACT_INVITES_MAX)
				return P2P_ERR_INVALID;
			memcpy(t.unused[t.unused_count].hash, f.data.at, HASH_BYTES);
			t.unused[t.unused_count++].expires_ms = expires_ms;
		} else if (pb_is(&f, STORED_OPEN_UNTIL, PB_VARINT) || pb_is(&f, STORED_EXPIRES, PB_VARINT)) {
			if (f.value > TIME_MS_MAX)
				return P2P_ERR_INVALID;
			*(f.number == STORED_EXPIRES ? &expires_ms : &t.open_until_ms) = (int64_t)f.value;
		}
	}
	if (pb.err)
		return P2P_ERR_INVALID;
	*ret = t;
	return 0;
}
