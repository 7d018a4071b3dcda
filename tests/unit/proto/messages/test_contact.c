/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/contact.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/base/rng.h"
#include "proto/base/text.h"
#include "proto/keys/pb.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

static void both_address_forms_are_parsed(void **state)
{
	struct peer_id bob = person_id(0x12), peer;
	char id[PEER_ID_TEXT_SIZE], text[MADDR_TEXT_MAX + 1], typed[512];
	static const char *const forms[] = {"/ip4/192.0.2.7/tcp/4100/p2p/%s", "%s@/ip4/192.0.2.7/tcp/4100", " %s@/ip4/192.0.2.7/tcp/4100\n",
		"%s@/ip4/192.0.2.7/tcp/4100/p2p/%s", "%s@192.0.2.7"};
	struct maddr a;

	(void)state;
	(void)peer_id_text(&bob, id);
	for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
		struct buf t = BUF_INIT;

		/* Each form has the id once or twice. */
		for (const char *at = forms[i]; *at; at++)
			if (at[0] == '%' && at[1] == 's') {
				assert_ok(buf_put_str(&t, id));
				at++;
			} else {
				assert_ok(buf_put_u8(&t, (uint8_t)*at));
			}
		assert_ok(contact_address_parse(buf_bytes(&t), &a, &peer));
		assert_true(peer_id_eq(&peer, &bob));
		assert_string_equal(maddr_text(&a, text), "/ip4/192.0.2.7/tcp/4100");
		buf_deinit(&t);
	}
	assert_int_equal(contact_address_parse(BYTES_LIT("/ip4/192.0.2.7/tcp/4100"), &a, &peer), P2P_ERR_NOT_FOUND);
	(void)snprintf(typed, sizeof(typed), "/ip4/192.0.2.7/p2p/%s", id);
	assert_int_equal(contact_address_parse(bytes_str(typed), &a, &peer), P2P_ERR_UNSUPPORTED);
	(void)snprintf(typed, sizeof(typed), "%s@", id);
	assert_int_equal(contact_address_parse(bytes_str(typed), &a, &peer), P2P_ERR_INVALID);
	assert_int_equal(contact_address_parse(BYTES_LIT("bob@/ip4/192.0.2.7/tcp/4100"), &a, &peer), P2P_ERR_INVALID);
	assert_int_equal(contact_address_parse(BYTES_LIT("@"), &a, &peer), P2P_ERR_INVALID);
	assert_int_equal(contact_address_parse(BYTES_NONE, &a, &peer), P2P_ERR_INVALID);
	/* Two different ids. */
	(void)snprintf(typed, sizeof(typed), "%s@/ip4/192.0.2.7/tcp/4100/p2p/12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo", id);
	assert_int_equal(contact_address_parse(bytes_str(typed), &a, &peer), P2P_ERR_INVALID);
}

static struct contact bob_at(char text[256])
{
	struct peer_id bob = person_id(0x12);
	char id[PEER_ID_TEXT_SIZE];

	(void)snprintf(text, 256, "/dns4/Bob.example/tcp/4100/p2p/%s", peer_id_text(&bob, id));
	return (struct contact){.peer = bob, .name = BYTES_LIT("bob"), .address = bytes_str(text), .notes = BYTES_LIT("calls on Mondays"),
		.is_blocked = true, .is_verified = true, .added_ms = 1, .seen_ms = 1780000000000};
}

static void a_contact_survives_encoding(void **state)
{
	char text[256], long_notes[CONTACT_NOTES_MAX + 1];
	struct contact c = bob_at(text), back;
	struct buf raw = BUF_INIT;

	(void)state;
	assert_ok(contact_encode(&raw, &c));
	assert_ok(contact_parse(buf_bytes(&raw), &back));
	assert_true(peer_id_eq(&back.peer, &c.peer) && back.is_blocked && !back.is_removed && back.is_verified);
	assert_bytes(back.name, c.name);
	assert_bytes(back.address, c.address);
	assert_bytes(back.notes, c.notes);
	assert_true(back.added_ms == c.added_ms && back.seen_ms == c.seen_ms);
	for (size_t len = 0; len < raw.len; len++)
		(void)contact_parse(bytes_head(buf_bytes(&raw), len), &back); /* no more than an error */
	buf_reset(&raw);
	memset(long_notes, 'x', sizeof(long_notes));
	c.notes = bytes_of(long_notes, sizeof(long_notes));
	assert_int_equal(contact_encode(&raw, &c), P2P_ERR_INVALID);
	c = bob_at(text);
	c.name = BYTES_LIT("@all");
	assert_int_equal(contact_encode(&raw, &c), P2P_ERR_INVALID);
	assert_int_equal(raw.len, 0);
	buf_deinit(&raw);
}

static void a_peer_id_alone_is_an_address(void **state)
{
	struct peer_id bob = person_id(0x12), peer;
	char id[PEER_ID_TEXT_SIZE], text[256];
	struct contact c = {.peer = bob}, back;
	struct buf raw = BUF_INIT;
	struct maddr a;

	(void)state;
	assert_ok(contact_address_parse(bytes_str(peer_id_text(&bob, id)), &a, &peer));
	assert_true(a.len == 0 && peer_id_eq(&peer, &bob));
	(void)snprintf(text, sizeof(text), "/p2p/%s", id);
	c.address = bytes_str(text);
	c.name = BYTES_LIT("Иван");
	assert_ok(contact_encode(&raw, &c));
	assert_ok(contact_parse(buf_bytes(&raw), &back));
	assert_true(peer_id_eq(&back.peer, &bob));
	assert_bytes(back.name, c.name);
	buf_deinit(&raw);
}

static void a_name_may_use_any_script_but_nothing_invisible(void **state)
{
	static const char *const good[] = {"bob", "José", "Иван-2", "李明", "مریم", "𠮷田"};
	static const char *const bad[] = {"", "-я", "я я", "я=1", "@я", "a\xc2\xa0", "a\xc2\x9b", "a\xe2\x80\x8b",
		"\xe2\x80\x8d", "a\xd0", "12D3KooWя", "яяяяяяяяяяяяяяяяяяяяяяяяяяяяяяяя"};

	(void)state;
	for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++)
		assert_true(contact_name_is_valid(bytes_str(good[i])));
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_false(contact_name_is_valid(bytes_str(bad[i])));
}

static void new_addresses_replace_the_oldest_ones(void **state)
{
	struct maddr fresh[3], got[CONTACT_LEARNED_MAX];
	struct buf learned = BUF_INIT;
	struct contact c = {0};
	char text[MADDR_TEXT_MAX + 1];

	(void)state;
	assert_ok(maddr_parse(BYTES_LIT("/ip4/10.0.0.2/tcp/4100"), &fresh[0]));
	assert_ok(maddr_parse(BYTES_LIT("/ip4/0.0.0.0/tcp/4100"), &fresh[1]));
	for (int i = 1; i <= 20; i++) {
		struct buf next = BUF_INIT;

		(void)snprintf(text, sizeof(text), "/ip4/45.9.0.%d/tcp/4100", i);
		assert_ok(maddr_parse(bytes_str(text), &fresh[2]));
		contact_learn(&next, &c, fresh, 3);
		buf_deinit(&learned);
		learned = next;
		c.learned = buf_bytes(&learned);
	}
	assert_int_equal(contact_learned(&c, got), CONTACT_LEARNED_MAX);
	assert_string_equal(maddr_text(&got[0], text), "/ip4/45.9.0.20/tcp/4100");
	assert_string_equal(maddr_text(&got[1], text), "/ip4/10.0.0.2/tcp/4100");
	assert_string_equal(maddr_text(&got[CONTACT_LEARNED_MAX - 1], text), "/ip4/45.9.0.14/tcp/4100");
	buf_deinit(&learned);
}

static void the_backoff_doubles_up_to_its_limit(void **state)
{
	(void)state;
	assert_int_equal(contact_retry_ms(0), 1000);
	assert_int_equal(contact_retry_ms(3), 8000);
	assert_int_equal(contact_retry_ms(UINT32_MAX), CONTACT_RETRY_MS_MAX);
}

static void search_matches_name_address_and_notes(void **state)
{
	char text[256];
	struct contact c = bob_at(text);

	(void)state;
	assert_true(contact_matches(&c, BYTES_LIT("BO")));
	assert_true(contact_matches(&c, BYTES_LIT("bob.EXAMPLE")));
	assert_true(contact_matches(&c, BYTES_LIT("12d3koow")));
	assert_true(contact_matches(&c, BYTES_LIT("mondays")));
	assert_true(contact_matches(&c, BYTES_NONE));
	assert_false(contact_matches(&c, BYTES_LIT("tuesday")));
	c.name = BYTES_LIT("Борис");
	assert_true(contact_matches(&c, BYTES_LIT("бОР")));
}

/* Calculated with Python's hashlib: blake2b(id, digest_size=16). The words must never change: the other side may be of
 * another version. */
static void a_fingerprint_is_the_same_everywhere(void **state)
{
	char groups[CONTACT_GROUPS_SIZE], words[CONTACT_WORDS_SIZE];
	struct peer_id bob = person_id(0x12);

	(void)state;
	contact_fingerprint(&bob, groups, words);
	assert_string_equal(groups, "bcec 36d8 871b 015d bbd0 ca37 e340 ba71");
	assert_string_equal(words, "poet turkey cousin skeleton lizard blanket airport frozen plumber scissors ribbon cowboy syrup diamond "
				   "pizza iceberg");
}

static void fingerprint_words_are_distinct(void **state)
{
	(void)state;
	for (int i = 0; i < 256; i++) {
		assert_in_range(strlen(contact_words[i]), 4, 8);
		for (int k = 0; k < i; k++) {
			assert_int_not_equal(strncmp(contact_words[i], contact_words[k], 4), 0);
			assert_int_equal(text_distance(contact_words[i], contact_words[k], 3), 3);
		}
	}
}

enum step { STEP_ADD, STEP_ADD_NAMED, STEP_BLOCK, STEP_UNBLOCK, STEP_REMOVE, STEP_COUNT };

/* Every step starts from the stored record, as after a restart. */
static void apply_step(struct buf *stored, enum step step)
{
	const struct peer_id bob = person_id(0x12);
	char address[CONTACT_BARE_ADDRESS_SIZE];
	struct contact c = contact_for_stranger(&bob, 1, address);
	struct buf next = BUF_INIT;

	if (stored->len)
		assert_ok(contact_parse(buf_bytes(stored), &c));
	if (step == STEP_ADD_NAMED)
		c.name = BYTES_LIT("bob");
	if (step == STEP_ADD || step == STEP_ADD_NAMED)
		contact_admit(&c);
	else if (step == STEP_BLOCK)
		contact_block(&c);
	else if (step == STEP_UNBLOCK)
		contact_unblock(&c);
	else
		contact_remove(&c);
	if (contact_needs_record(&c))
		assert_ok(contact_encode(&next, &c));
	buf_deinit(stored);
	*stored = next;
}

static void blocking_and_unblocking_never_change_who_is_a_contact(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 200; seed++) {
		struct buf stored = BUF_INIT;
		bool is_added = false, is_blocked = false, is_named = false;
		struct rng_seeded r;

		rng_seed(&r, seed);
		for (int i = 0; i < 30; i++) {
			const enum step step = (enum step)rng_below(&r.rng, STEP_COUNT);
			struct contact c = {.is_removed = true};

			apply_step(&stored, step);
			is_named |= step == STEP_ADD_NAMED;
			is_added = step == STEP_ADD || step == STEP_ADD_NAMED || (is_added && step != STEP_REMOVE);
			is_blocked = step == STEP_BLOCK || (is_blocked && step != STEP_UNBLOCK && step != STEP_REMOVE);
			if (stored.len)
				assert_ok(contact_parse(buf_bytes(&stored), &c));
			assert_int_equal(c.is_blocked, is_blocked);
			assert_int_equal(c.is_removed, !is_added && !is_blocked);
			assert_int_equal(c.is_block_only, !is_added && is_blocked);
			assert_int_equal(c.name.len > 0, is_named);
		}
		buf_deinit(&stored);
	}
}

/* Encodes a blocked record as the last release did: 1 is the name, 2 the address, 4 the flags, 6 the time last seen. */
static bool is_contact_after_unblocking(const char *host, const char *name, uint64_t seen_ms)
{
	const struct peer_id bob = person_id(0x12);
	char id[PEER_ID_TEXT_SIZE], address[200];
	struct buf raw = BUF_INIT;
	struct contact c;

	(void)snprintf(address, sizeof(address), "%s/p2p/%s", host, peer_id_text(&bob, id));
	assert_ok(pb_put_bytes(&raw, 2, bytes_str(address)));
	if (name)
		assert_ok(pb_put_bytes(&raw, 1, bytes_str(name)));
	assert_ok(pb_put_uint(&raw, 4, 1));
	assert_ok(pb_put_uint(&raw, 6, seen_ms));
	assert_ok(contact_parse(buf_bytes(&raw), &c));
	assert_true(c.is_blocked);
	contact_unblock(&c);
	buf_deinit(&raw);
	return !c.is_removed;
}

static void an_old_block_of_a_bare_id_makes_no_contact(void **state)
{
	(void)state;
	assert_false(is_contact_after_unblocking("", NULL, 0));
	assert_true(is_contact_after_unblocking("", "bob", 0));
	assert_true(is_contact_after_unblocking("", NULL, 1780000000000));
	assert_true(is_contact_after_unblocking("/ip4/192.0.2.7/tcp/4100", NULL, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_address_forms_are_parsed),
		cmocka_unit_test(a_contact_survives_encoding),
		cmocka_unit_test(a_peer_id_alone_is_an_address),
		cmocka_unit_test(a_name_may_use_any_script_but_nothing_invisible),
		cmocka_unit_test(new_addresses_replace_the_oldest_ones),
		cmocka_unit_test(the_backoff_doubles_up_to_its_limit),
		cmocka_unit_test(search_matches_name_address_and_notes),
		cmocka_unit_test(a_fingerprint_is_the_same_everywhere),
		cmocka_unit_test(fingerprint_words_are_distinct),
		cmocka_unit_test(blocking_and_unblocking_never_change_who_is_a_contact),
		cmocka_unit_test(an_old_block_of_a_bare_id_makes_no_contact),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
