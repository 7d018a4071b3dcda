/* SPDX-License-Identifier: Apache-2.0 */
/* Round-trip tests for the formats of messages and files. tests/lib/both_ways.h describes the method. */
#include <stdio.h>

#include "proto/messages/contact.h"
#include "proto/messages/file.h"
#include "proto/messages/file_code.h"
#include "proto/messages/group.h"
#include "proto/messages/message.h"
#include "proto/messages/sealed_message.h"
#include "tests/lib/both_ways.h"

static void offer(struct rng *rng, struct texts *t)
{
	struct file_offer v = {.size = rng_below(rng, FILE_BYTES_MAX + 1)}, w;
	char type[MESSAGE_TYPE_MAX + 1];

	rng_fill(rng, v.root.at, sizeof(v.root.at));
	any_word(rng, v.name, FILE_NAME_MAX);
	if (v.name[0] == '.')
		v.name[0] = '~';
	v.attributes = (struct file_attributes){.is_known = true, .kind = (enum file_kind)rng_below(rng, 3),
		.has_mtime = true, .mtime_ns = rng_below(rng, INT64_MAX)};
	assert_filled(v, FIELD(name), FIELD(size), FIELD(root), FIELD(attributes), LOCAL_FIELD(is_pack));
	assert_ok(file_offer_print(&t->meant, &v));
	assert_ok(file_offer_parse(buf_bytes(&t->meant), &w));
	file_attributes_parse(file_attributes_print(&v.attributes, type), &w.attributes);
	assert_true(w.attributes.is_known && w.attributes.kind == v.attributes.kind && w.attributes.has_mtime &&
		    w.attributes.mtime_ns == v.attributes.mtime_ns);
	assert_string_equal(v.name, w.name);
	assert_true(v.size == w.size && file_hash_eq(&v.root, &w.root));
	assert_ok(file_offer_print(&t->read, &w));
}

static void request(struct rng *rng, struct texts *t)
{
	struct file_request v = {.has_code = coin(rng), .number = (uint32_t)rng_below(rng, FILE_PIECES_MAX), .allows_referral = coin(rng),
		.new_piece = (uint32_t)rng_below(rng, FILE_PIECES_MAX), .pieces_stored = (uint32_t)rng_below(rng, FILE_PIECES_MAX)}, w;

	rng_fill(rng, v.root.at, sizeof(v.root.at));
	assert_filled(v, FIELD(has_code), FIELD(root), FIELD(number), FIELD(allows_referral), FIELD(new_piece),
		FIELD(pieces_stored));
	file_request_encode(&t->meant, &v);
	assert_ok(file_request_parse(buf_bytes(&t->meant), &w));
	assert_true(v.has_code == w.has_code && v.number == w.number && v.allows_referral == w.allows_referral && v.new_piece == w.new_piece &&
		    v.pieces_stored == w.pieces_stored && file_hash_eq(&v.root, &w.root));
	file_request_encode(&t->read, &w);
}

static void response(struct rng *rng, struct texts *t)
{
	struct file_response v = {.number = (uint32_t)rng_below(rng, FILE_PIECES_MAX), .is_throttled = coin(rng)}, w;
	uint8_t data[300];

	rng_fill(rng, data, sizeof(data));
	if (coin(rng))
		v.is_gone = true;
	else if (coin(rng))
		v.referral = any_peer(rng);
	else
		v.data = bytes_of(data, rng_below(rng, sizeof(data) + 1));
	assert_filled(v, FIELD(number), FIELD(is_gone), FIELD(data), FIELD(referral), FIELD(is_throttled));
	file_response_encode(&t->meant, &v);
	assert_ok(file_response_parse(buf_bytes(&t->meant), &w));
	assert_true(v.number == w.number && v.is_gone == w.is_gone && v.is_throttled == w.is_throttled && peer_id_eq(&v.referral, &w.referral));
	assert_bytes(v.data, w.data);
	file_response_encode(&t->read, &w);
}

static void code(struct rng *rng, struct texts *t)
{
	struct file_code v, w;
	struct peer_id holder = any_peer(rng);
	char text[FILE_CODE_TEXT_SIZE];

	file_code_make(&v, &holder, rng);
	assert_filled(v, FIELD(secret), FIELD(node));
	assert_ok(buf_put_str(&t->meant, file_code_text(&v, text)));
	assert_ok(file_code_parse(buf_bytes(&t->meant), &w));
	assert_memory_equal(v.secret, w.secret, sizeof(v.secret));
	assert_int_equal(v.node, w.node);
	assert_ok(buf_put_str(&t->read, file_code_text(&w, text)));
}

static void contact(struct rng *rng, struct texts *t)
{
	struct peer_id peer = any_peer(rng);
	char id[PEER_ID_TEXT_SIZE], address[200], name[31], notes[200];
	struct contact v = {.peer = peer, .is_blocked = coin(rng), .is_removed = coin(rng), .is_verified = coin(rng),
		.added_ms = (int64_t)rng_below(rng, INT64_C(1) << 42), .seen_ms = (int64_t)rng_below(rng, INT64_C(1) << 42)}, w;

	snprintf(address, sizeof(address), "/ip4/192.0.2.%u/tcp/4100/p2p/%s", (unsigned)rng_below(rng, 256), peer_id_text(&peer, id));
	any_name(rng, name, sizeof(name) - 1);
	any_word(rng, notes, sizeof(notes) - 1);
	v.address = bytes_str(address);
	v.is_block_only = v.is_blocked && coin(rng);
	if (coin(rng))
		v.name = bytes_str(name);
	if (coin(rng))
		v.notes = bytes_str(notes);
	if (coin(rng))
		v.learned = bytes_str(address); /* the codec does not look inside */
	if (coin(rng))
		v.own_name = bytes_str(name);
	if (coin(rng))
		v.secret = bytes_of(id, CONTACT_SECRET_BYTES);
	assert_filled(v, FIELD(peer), FIELD(name), FIELD(address), FIELD(learned), FIELD(notes), FIELD(own_name),
		FIELD(secret), FIELD(is_blocked), FIELD(is_block_only), FIELD(is_removed),
		FIELD(is_verified), FIELD(added_ms), FIELD(seen_ms));
	assert_ok(contact_encode(&t->meant, &v));
	assert_ok(contact_parse(buf_bytes(&t->meant), &w));
	assert_bytes(v.address, w.address);
	assert_bytes(v.name, w.name);
	assert_bytes(v.notes, w.notes);
	assert_bytes(v.learned, w.learned);
	assert_bytes(v.own_name, w.own_name);
	assert_bytes(v.secret, w.secret);
	assert_int_equal(v.is_block_only, w.is_block_only);
	assert_true(peer_id_eq(&v.peer, &w.peer) && v.is_blocked == w.is_blocked && v.is_removed == w.is_removed &&
		    v.is_verified == w.is_verified && v.added_ms == w.added_ms && v.seen_ms == w.seen_ms);
	assert_ok(contact_encode(&t->read, &w));
}

static void group(struct rng *rng, struct texts *t)
{
	uint8_t first = (uint8_t)rng_below(rng, 100);
	struct key_pair creator = person(first);
	struct group_list v = {.creator = person_id(first), .number = 1 + rng_below(rng, 1000),
		.count = coin(rng) ? 0 : 1 + rng_below(rng, GROUP_MEMBERS_MAX)}, w;

	rng_fill(rng, v.id.at, sizeof(v.id.at));
	any_name(rng, v.name, GROUP_NAME_MAX);
	for (size_t i = 0; i < v.count; i++)
		v.members[i] = person_id((uint8_t)(first + i));
	assert_filled(v, FIELD(id), FIELD(creator), FIELD(name), FIELD(number), FIELD(count), FIELD(members),
		LOCAL_FIELD(left));
	group_encode(&t->meant, &v, BYTES_NONE, &creator);
	assert_ok(group_parse(buf_bytes(&t->meant), &w));
	assert_string_equal(v.name, w.name);
	assert_true(v.number == w.number && v.count == w.count && peer_id_eq(&v.creator, &w.creator));
	assert_memory_equal(&v.id, &w.id, sizeof(v.id));
	for (size_t i = 0; i < v.count; i++)
		assert_true(peer_id_eq(&v.members[i], &w.members[i]));
	group_encode(&t->read, &w, BYTES_NONE, &creator);
}

static void hold_request(struct rng *rng, struct texts *t)
{
	struct peer_id to = any_peer(rng), to_read;
	uint8_t sealed[300];
	struct bytes v = bytes_of(sealed, 1 + rng_below(rng, sizeof(sealed))), w;

	rng_fill(rng, sealed, sizeof(sealed));
	sealed_encode_hold(&t->meant, &to, v);
	assert_ok(sealed_parse_hold(buf_bytes(&t->meant), &to_read, &w));
	assert_true(peer_id_eq(&to, &to_read));
	assert_bytes(v, w);
	sealed_encode_hold(&t->read, &to_read, w);
}

static void keys_to_seal(struct rng *rng, struct texts *t)
{
	uint8_t who = (uint8_t)rng_below(rng, 256);
	struct key_pair owner = person(who);
	struct seal_keys v = {.of = person_id(who), .is_request = coin(rng), .count = rng_below(rng, 4)}, w;

	for (size_t i = 0; i < v.count; i++) {
		struct seal_key key;

		rng_fill(rng, key.at, sizeof(key.at));
		seal_sign_one_time_key(&owner, &key, &v.keys[i]);
	}
	v.replaces_stock = coin(rng);
	v.has_fallback = coin(rng);
	if (v.has_fallback) {
		struct seal_key key;

		rng_fill(rng, key.at, sizeof(key.at));
		seal_sign_fallback_key(&owner, &key, &v.fallback);
	}
	assert_filled(v, FIELD(of), FIELD(is_request), FIELD(count), FIELD(keys), FIELD(has_fallback), FIELD(fallback),
		FIELD(replaces_stock));
	seal_keys_encode(&t->meant, &v);
	assert_ok(seal_keys_parse(buf_bytes(&t->meant), &w));
	assert_true(peer_id_eq(&v.of, &w.of) && v.is_request == w.is_request && v.count == w.count);
	assert_memory_equal(v.keys, w.keys, sizeof(v.keys));
	assert_true(v.has_fallback == w.has_fallback && v.replaces_stock == w.replaces_stock);
	assert_memory_equal(&v.fallback, &w.fallback, sizeof(v.fallback));
	seal_keys_encode(&t->read, &w);
}

static void message(struct rng *rng, struct texts *t)
{
	uint8_t ids[3 * sizeof(struct message_id)], body[100];
	struct message v = {.from = any_peer(rng), .to = any_peer(rng), .created_ms = 1 + (int64_t)rng_below(rng, INT64_C(1) << 42),
		.has_group = coin(rng), .is_reply = coin(rng), .wants_receipt = coin(rng)}, w;

	rng_fill(rng, ids, sizeof(ids));
	rng_fill(rng, body, sizeof(body));
	rng_fill(rng, v.id.at, sizeof(v.id.at));
	rng_fill(rng, v.group.at, v.has_group ? sizeof(v.group.at) : 0);
	rng_fill(rng, v.in_reply_to.at, v.is_reply ? sizeof(v.in_reply_to.at) : 0);
	v.expires_ms = v.created_ms + MESSAGE_LIFE_MS_MIN + (int64_t)rng_below(rng, MESSAGE_LIFE_MS_DEFAULT);
	v.topic = coin(rng) ? BYTES_LIT("deploy") : BYTES_NONE;
	v.type = coin(rng) ? BYTES_LIT("application/json") : BYTES_NONE;
	if (coin(rng))
		v.body = bytes_of(body, 1 + rng_below(rng, sizeof(body)));
	else
		v.read = bytes_of(ids, sizeof(ids));
	v.attempt = 1 + (unsigned)rng_below(rng, 1000);
	v.rejection = MESSAGE_REJECTED + (unsigned)rng_below(rng, MESSAGE_WRONG_SENDER - MESSAGE_REJECTED + 1);
	v.output = bytes_of(body, 1 + rng_below(rng, sizeof(body)));
	v.errors = bytes_of(ids, 1 + rng_below(rng, sizeof(ids)));
	/* message_attach_signature() appends the signature later; test_message.c covers it. */
	assert_filled(v, FIELD(id), FIELD(from), FIELD(to), FIELD(topic), FIELD(type), FIELD(body),
		FIELD(created_ms), FIELD(expires_ms), FIELD(has_group), FIELD(group), FIELD(is_reply),
		FIELD(in_reply_to), FIELD(wants_receipt), FIELD(read), FIELD(attempt), FIELD(rejection), FIELD(output), FIELD(errors),
		LOCAL_FIELD(is_signed), LOCAL_FIELD(before_signature), LOCAL_FIELD(proof), LOCAL_FIELD(sig));
	assert_ok(message_encode(&t->meant, &v));
	assert_ok(message_parse(buf_bytes(&t->meant), &w));
	assert_true(message_id_eq(&v.id, &w.id) && peer_id_eq(&v.from, &w.from) && peer_id_eq(&v.to, &w.to));
	assert_true(v.created_ms == w.created_ms && v.expires_ms == w.expires_ms && v.wants_receipt == w.wants_receipt);
	assert_true(v.has_group == w.has_group && message_id_eq(&v.group, &w.group));
	assert_true(v.is_reply == w.is_reply && message_id_eq(&v.in_reply_to, &w.in_reply_to));
	assert_int_equal(v.rejection, w.rejection);
	assert_bytes(v.topic, w.topic);
	assert_bytes(v.type, w.type);
	assert_bytes(v.body, w.body);
	assert_bytes(v.read, w.read);
	assert_int_equal(v.attempt, w.attempt);
	assert_bytes(v.output, w.output);
	assert_bytes(v.errors, w.errors);
	assert_ok(message_encode(&t->read, &w));
}

#define KINDS(X) X(message) X(offer) X(request) X(response) X(code) X(contact) X(group) X(hold_request) X(keys_to_seal)

BOTH_WAYS_TESTS(KINDS)
