/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a pasted contact address or a stored contact. Whatever parses must round-trip through the stored
 * form. */
#include "proto/messages/contact.h"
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_of(data, size);
	char text[MADDR_TEXT_MAX + 1];
	struct contact c = {0};
	struct maddr a;

	if (contact_parse(in, &c) == 0)
		check_kept(&c);
	c = (struct contact){0};
	if (contact_address_parse(in, &a, &c.peer) == 0 && maddr_append_peer(&a, &c.peer) == 0) {
		c.address = bytes_str(maddr_text(&a, text));
		check_kept(&c);
	}
	return 0;
}
