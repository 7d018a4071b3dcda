/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/contact.h"

#include <sodium.h>
#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/normalize.h"
#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/keys/pb.h"
#include "proto/multi/endpoint.h"

/* A name beyond ASCII has its own field, because earlier releases reject the whole record for such a FIELD_NAME. */
enum {
	FIELD_NAME = 1,
	FIELD_ADDRESS,
	FIELD_NOTES,
	FIELD_FLAGS,
	FIELD_ADDED,
	FIELD_SEEN,
	FIELD_WIDE_NAME,
	FIELD_LEARNED,
	FIELD_OWN_NAME,
	FIELD_SECRET
};
enum { LEARNED_ADDRESS = 1 };
/* FLAG_BLOCKED comes with FLAG_BLOCK_ONLY or FLAG_WAS_CONTACT, except in the records of earlier releases. */
enum { FLAG_BLOCKED = 1, FLAG_REMOVED = 2, FLAG_VERIFIED = 4, FLAG_BLOCK_ONLY = 8, FLAG_WAS_CONTACT = 16 };

/* ---- user input ---- */

int contact_address_parse(struct bytes typed, struct maddr *ret, struct peer_id *ret_peer)
{
	struct bytes word;
	int err = plain_word(typed, &word);

	if (err)
		return P2P_ERR_INVALID;
	*ret = MADDR_NONE;
	if (peer_id_parse(word, ret_peer) == 0)
		return 0;
	*ret_peer = PEER_ID_NONE;
	if (endpoint_parse_single(word, ret))
		return P2P_ERR_INVALID;
	if (!maddr_split_peer(ret, ret_peer))
		return P2P_ERR_NOT_FOUND;
	if (ret->len == 0)
		return 0;
	return maddr_kind(ret) == MADDR_OTHER || maddr_kind(ret) == MADDR_DNSADDR || maddr_fault(ret)
		       ? P2P_ERR_UNSUPPORTED
		       : 0;
}

/* Controls, spaces, punctuation and invisible characters would make names that look alike or disturb a terminal. The
 * joiners U+200C and U+200D are part of the spelling in Persian and in Indic scripts. */
static bool is_name_character(uint32_t c)
{
	static const uint32_t excluded[][2] = {{0x80, 0xbf}, {0x61c, 0x61c}, {0x115f, 0x1160}, {0x1680, 0x1680},
		{0x180e, 0x180e}, {0x2000, 0x200b}, {0x200e, 0x206f}, {0x3000, 0x3002}, {0x3164, 0x3164},
		{0xe000, 0xf8ff}, {0xfeff, 0xfeff}, {0xfff0, 0xffff}, {0xe0000, 0x10ffff}};

	for (size_t i = 0; i < sizeof(excluded) / sizeof(excluded[0]); i++)
		if (c >= excluded[i][0] && c <= excluded[i][1])
			return false;
	return true;
}

bool contact_name_is_valid(struct bytes name)
{
	uint8_t ascii[NODE_NAME_SIZE];
	size_t count = 0;

	if (name.len >= NODE_NAME_SIZE || !text_is_utf8(name))
		return false;
	for (size_t len; name.len; name = bytes_from(name, len)) {
		const uint32_t c = unicode_decode(name, &len);

		if (!is_name_character(c) || (count == 0 && (c == 0x200c || c == 0x200d)))
			return false;
		ascii[count++] = len > 1 ? 'x' : (uint8_t)c; /* the rules for node names apply to the rest */
	}
	return metadata_name_is_valid(bytes_of(ascii, count));
}

bool contact_notes_are_valid(struct bytes notes)
{
	return notes.len <= CONTACT_NOTES_MAX && text_is_utf8(notes) &&
	       !(notes.len && memchr(notes.at, '\0', notes.len));
}

/* ---- the stored record ---- */

int contact_encode(struct buf *out, const struct contact *c)
{
	uint64_t flags = (c->is_blocked ? FLAG_BLOCKED : 0) | (c->is_removed ? FLAG_REMOVED : 0) |
			 (c->is_verified ? FLAG_VERIFIED : 0);
	size_t before = out->len;
	struct contact back;
	int err = pb_put_bytes(out, FIELD_ADDRESS, c->address);

	if (c->is_blocked)
		flags |= c->is_block_only ? FLAG_BLOCK_ONLY : FLAG_WAS_CONTACT;
	if (!err && c->name.len)
		err = pb_put_bytes(out, text_is_ascii(c->name) ? FIELD_NAME : FIELD_WIDE_NAME, c->name);
	if (!err && c->learned.len)
		err = pb_put_bytes(out, FIELD_LEARNED, c->learned);
	if (!err && c->own_name.len)
		err = pb_put_bytes(out, FIELD_OWN_NAME, c->own_name);
	if (!err && c->secret.len)
		err = pb_put_bytes(out, FIELD_SECRET, c->secret);
	if (!err && c->notes.len)
		err = pb_put_bytes(out, FIELD_NOTES, c->notes);
	if (!err)
		err = pb_put_uint(out, FIELD_FLAGS, flags);
	if (!err)
		err = pb_put_uint(out, FIELD_ADDED, (uint64_t)c->added_ms);
	if (!err)
		err = pb_put_uint(out, FIELD_SEEN, (uint64_t)c->seen_ms);
	if (!err)
		err = contact_parse(bytes_from(buf_bytes(out), before), &back);
	if (err)
		buf_truncate(out, before);
	return err;
}

static int parse_time(uint64_t ms, int64_t *ret)
{
	*ret = (int64_t)ms;
	return ms > INT64_MAX / 2 ? P2P_ERR_INVALID : 0;
}

static int parse_field(const struct pb_field *f, struct contact *c, uint64_t *flags)
{
	if (f->wire == PB_BYTES)
		switch (f->number) {
		case FIELD_NAME: c->name = f->data; return metadata_name_is_valid(f->data) ? 0 : P2P_ERR_INVALID;
		case FIELD_WIDE_NAME: c->name = f->data; return contact_name_is_valid(f->data) ? 0 : P2P_ERR_INVALID;
		case FIELD_LEARNED:
			c->learned = f->data;
			return f->data.len > CONTACT_LEARNED_BYTES_MAX ? P2P_ERR_INVALID : 0;
		case FIELD_OWN_NAME: c->own_name = f->data; return contact_name_is_valid(f->data) ? 0 : P2P_ERR_INVALID;
		case FIELD_SECRET: c->secret = f->data; return f->data.len == CONTACT_SECRET_BYTES ? 0 : P2P_ERR_INVALID;
		case FIELD_ADDRESS: c->address = f->data; return 0;
		case FIELD_NOTES: c->notes = f->data; return contact_notes_are_valid(f->data) ? 0 : P2P_ERR_INVALID;
		default: return 0;
		}
	if (f->wire == PB_VARINT)
		switch (f->number) {
		case FIELD_FLAGS: *flags = f->value; return 0;
		case FIELD_ADDED: return parse_time(f->value, &c->added_ms);
		case FIELD_SEEN: return parse_time(f->value, &c->seen_ms);
		default: return 0;
		}
	return 0; /* fields of later versions are ignored */
}

/* Earlier releases stored only the ID of a blocked peer that was not a contact. Anything more comes from a contact. */
static bool has_only_id(const struct contact *c)
{
	if (c->name.len || c->notes.len || c->own_name.len || c->secret.len || c->learned.len)
		return false;
	return !c->seen_ms && bytes_starts(c->address, BYTES_LIT("/p2p/"));
}

static void apply_flags(struct contact *c, uint64_t flags)
{
	c->is_blocked = flags & FLAG_BLOCKED;
	c->is_removed = flags & FLAG_REMOVED;
	c->is_verified = flags & FLAG_VERIFIED;
	if (c->is_blocked && !(flags & FLAG_WAS_CONTACT))
		c->is_block_only = (flags & FLAG_BLOCK_ONLY) || has_only_id(c);
}

int contact_parse(struct bytes raw, struct contact *ret)
{
	struct pb_reader pb = pb_begin(raw);
	struct pb_field f;
	struct maddr addr;
	uint64_t flags = 0;
	int err = raw.len > CONTACT_BYTES_MAX ? P2P_ERR_INVALID : 0;

	*ret = (struct contact){0};
	while (!err && pb_next(&pb, &f))
		err = parse_field(&f, ret, &flags);
	if (err || pb.err || ret->address.len == 0 || ret->address.at[0] != '/')
		return P2P_ERR_INVALID;
	apply_flags(ret, flags);
	return contact_address_parse(ret->address, &addr, &ret->peer) ? P2P_ERR_INVALID : 0;
}

/* ---- search ---- */

bool contact_matches(const struct contact *c, struct bytes text)
{
	const struct bytes fields[] = {c->name, c->address, c->notes};
	struct buf folded_text = BUF_INIT, folded_field = BUF_INIT;
	const struct bytes wanted = unicode_fold(&folded_text, text);
	bool is_found = wanted.len == 0;

	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]) && !is_found; i++) {
		const struct bytes in = unicode_fold(&folded_field, fields[i]);

		is_found = in.len && memmem(in.at, in.len, wanted.at, wanted.len);
	}
	buf_deinit(&folded_text);
	buf_deinit(&folded_field);
	return is_found;
}

/* ---- changes of a peer's rights ---- */

struct contact contact_for_stranger(
	const struct peer_id *peer, int64_t now_ms, char ret_address[CONTACT_BARE_ADDRESS_SIZE])
{
	char id[PEER_ID_TEXT_SIZE];

	(void)snprintf(ret_address, CONTACT_BARE_ADDRESS_SIZE, "/p2p/%s", peer_id_text(peer, id));
	return (struct contact){
		.peer = *peer, .address = bytes_str(ret_address), .is_removed = true, .added_ms = now_ms};
}

void contact_admit(struct contact *c)
{
	if (c->is_removed)
		c->is_blocked = false; /* earlier releases left the flag on a removed contact */
	c->is_removed = false;
	c->is_block_only = false;
}

void contact_block(struct contact *c)
{
	if (c->is_removed)
		c->is_block_only = true;
	c->is_removed = false;
	c->is_blocked = true;
}

void contact_unblock(struct contact *c)
{
	if (c->is_block_only)
		c->is_removed = true;
	c->is_block_only = false;
	c->is_blocked = false;
}

void contact_remove(struct contact *c)
{
	c->is_removed = true;
	c->is_block_only = false;
	c->is_blocked = false;
	c->notes = c->own_name = c->secret = BYTES_NONE;
}

bool contact_needs_record(const struct contact *c)
{
	return !c->is_removed || c->name.len > 0;
}

/* ---- dialling ---- */

static bool is_dialable(const struct maddr *a)
{
	return a->len && maddr_kind(a) != MADDR_OTHER && maddr_kind(a) != MADDR_DNSADDR && !maddr_fault(a) &&
	       maddr_reach(a) != MADDR_REACH_NONE && maddr_reach(a) != MADDR_REACH_LINK;
}

bool contact_find_relay(const struct maddr *address, struct peer_id *ret)
{
	struct maddr resolved = *address;

	/* Any IP address gives the same result. An address without a name stays as it is. */
	if (maddr_replace_dns(&resolved, &(struct maddr_ip){.family = 4}))
		(void)maddr_replace_dns(&resolved, &(struct maddr_ip){.family = 6});
	return maddr_split_circuit(&resolved, NULL, ret);
}

size_t contact_learned(const struct contact *c, struct maddr ret[CONTACT_LEARNED_MAX])
{
	struct pb_reader pb = pb_begin(c->learned);
	struct pb_field f;
	size_t count = 0;

	while (count < CONTACT_LEARNED_MAX && pb_next(&pb, &f))
		if (pb_is(&f, LEARNED_ADDRESS, PB_BYTES) && maddr_from_bytes(f.data, &ret[count]) == 0)
			count += is_dialable(&ret[count]);
	return count;
}

static size_t add_address(struct maddr list[CONTACT_LEARNED_MAX], size_t count, const struct maddr *a)
{
	for (size_t i = 0; i < count; i++)
		if (maddr_eq(&list[i], a))
			return count;
	if (count < CONTACT_LEARNED_MAX && is_dialable(a))
		list[count++] = *a;
	return count;
}

void contact_learn(struct buf *out, const struct contact *c, const struct maddr *fresh, size_t count)
{
	struct maddr list[CONTACT_LEARNED_MAX], old[CONTACT_LEARNED_MAX];
	size_t old_count = contact_learned(c, old), kept = 0, bytes = 0;

	for (size_t i = 0; i < count; i++)
		if (maddr_reach(&fresh[i]) == MADDR_REACH_PUBLIC)
			kept = add_address(list, kept, &fresh[i]);
	for (size_t i = 0; i < count; i++)
		kept = add_address(list, kept, &fresh[i]);
	for (size_t i = 0; i < old_count; i++)
		kept = add_address(list, kept, &old[i]);
	for (size_t i = 0; i < kept; i++) {
		bytes += pb_bytes_len(LEARNED_ADDRESS, list[i].len);
		if (bytes <= CONTACT_LEARNED_BYTES_MAX)
			(void)pb_put_bytes(out, LEARNED_ADDRESS, maddr_bytes(&list[i])); /* the buffer has no maximum */
	}
}

int64_t contact_retry_ms(unsigned failures)
{
	int64_t ms = CONTACT_RETRY_MS_MIN;

	for (unsigned i = 0; i < failures && ms < CONTACT_RETRY_MS_MAX; i++)
		ms *= 2;
	return ms < CONTACT_RETRY_MS_MAX ? ms : CONTACT_RETRY_MS_MAX;
}

/* ---- fingerprints ---- */

void contact_fingerprint(const struct peer_id *peer, char *groups, char *words)
{
	uint8_t print[CONTACT_FINGERPRINT_BYTES];

	(void)crypto_generichash(print, sizeof(print), peer->at, peer->len, NULL, 0);
	for (size_t i = 0; i < sizeof(print); i += 2)
		groups += snprintf(groups, 6, "%s%02x%02x", i ? " " : "", print[i], print[i + 1]);
	for (size_t i = 0; i < sizeof(print); i++)
		words += snprintf(words, 10, "%s%s", i ? " " : "", contact_words[print[i]]);
}
