/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a pasted contact address or invitation, a contact request or its answer, a stored contact or the stored
 * invitations. Whatever parses must round-trip. */
#include <sodium.h>

#include "proto/messages/contact_invite.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_kept(const struct contact *c)
{
	struct buf raw = BUF_INIT;
	struct maddr learned[CONTACT_LEARNED_MAX];
	struct contact again;

	CHECK(contact_learned(c, learned) <= CONTACT_LEARNED_MAX);
	CHECK(contact_encode(&raw, c) == 0 || c->address.len > CONTACT_BYTES_MAX / 2);
	if (raw.len) {
		CHECK(contact_parse(buf_bytes(&raw), &again) == 0);
		CHECK(peer_id_eq(&again.peer, &c->peer) && bytes_eq(again.name, c->name) && bytes_eq(again.notes, c->notes));
		CHECK(again.is_blocked == c->is_blocked && again.seen_ms == c->seen_ms);
	}
	buf_deinit(&raw);
}

static void check_invite(struct bytes text)
{
	struct contact_invite invite, again;
	struct buf printed = BUF_INIT;

	if (contact_invite_parse(text, &invite))
		return;
	CHECK(contact_name_is_valid(bytes_str(invite.name)));
	contact_invite_print(&printed, &invite);
	CHECK(contact_invite_parse(buf_bytes(&printed), &again) == 0);
	CHECK(maddr_eq(&again.address, &invite.address) && again.expires_ms == invite.expires_ms);
	CHECK(maddr_eq(&again.relay, &invite.relay));
	CHECK(contact_invite_get_address(&invite).len > 0);
	buf_deinit(&printed);
}

/* Lets the fuzzer change the fields without having to find their base64. */
static void check_invite_fields(struct bytes raw)
{
	char text[CONTACT_INVITE_TEXT_MAX] = CONTACT_INVITE_PREFIX;
	const size_t at = strlen(text);

	if (!raw.len || raw.len > sizeof(text) / 2)
		return;
	(void)sodium_bin2base64(text + at, sizeof(text) - at, raw.at, raw.len, sodium_base64_VARIANT_URLSAFE_NO_PADDING);
	check_invite(bytes_str(text));
}

static void check_invitations(struct bytes in)
{
	struct contact_invites table, again;
	struct contact_request request;
	struct buf raw = BUF_INIT;

	check_invite(in);
	check_invite_fields(in);
	(void)contact_answer_parse(in);
	if (contact_request_parse(in, &request) == 0)
		CHECK(!request.name[0] || contact_name_is_valid(bytes_str(request.name)));
	if (contact_invites_parse(in, &table))
		return;
	contact_invites_encode(&raw, &table);
	CHECK(contact_invites_parse(buf_bytes(&raw), &again) == 0);
	CHECK(again.unused_count == table.unused_count && again.open_until_ms == table.open_until_ms);
	buf_deinit(&raw);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size);
	char text[MADDR_TEXT_MAX + 1];
	struct contact c = {0};
	struct maddr a;

	check_invitations(in);
	if (contact_parse(in, &c) == 0)
		check_kept(&c);
	c = (struct contact){0};
	if (contact_address_parse(in, &a, &c.peer) == 0 && maddr_append_peer(&a, &c.peer) == 0) {
		c.address = bytes_str(maddr_text(&a, text));
		check_kept(&c);
	}
	return 0;
}
