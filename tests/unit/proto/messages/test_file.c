/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/messages/file.h"

#include <stdio.h>

#include "proto/base/err.h"
#include "proto/messages/frames.h"
#include "tests/lib/p2ptest.h"

#define ROOT "0000000000000000000000000000000000000000000000000000000000000001"

static void the_size_follows_from_the_spooled_size(void **state)
{
	static const uint64_t sizes[] = {0, 1, 31, 32, 33, FILE_PIECE_BYTES - 1, FILE_PIECE_BYTES, FILE_PIECE_BYTES + 1,
		3 * FILE_PIECE_BYTES, FILE_BYTES_MAX - 1, FILE_BYTES_MAX};
	uint64_t back;

	(void)state;
	for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
		assert_ok(file_size_from_spooled(sizes[i] + file_pieces(sizes[i]) * sizeof(struct file_hash), &back));
		assert_int_equal(back, sizes[i]);
	}
	/* A hash list without content, and a size beyond the limit. */
	assert_int_equal(file_size_from_spooled(sizeof(struct file_hash), &back), P2P_ERR_INVALID);
	assert_int_equal(file_size_from_spooled(7, &back), P2P_ERR_INVALID);
	assert_int_equal(file_size_from_spooled(UINT64_MAX / 2, &back), P2P_ERR_INVALID);
	assert_int_equal(file_size_from_spooled(UINT64_MAX, &back), P2P_ERR_INVALID);
}

static void only_the_last_piece_is_shorter(void **state)
{
	(void)state;
	assert_int_equal(file_pieces(0), 0);
	assert_int_equal(file_pieces(FILE_PIECE_BYTES), 1);
	assert_int_equal(file_piece_len(FILE_PIECE_BYTES, 0), FILE_PIECE_BYTES);
	assert_int_equal(file_piece_len(FILE_PIECE_BYTES + 5, 0), FILE_PIECE_BYTES);
	assert_int_equal(file_piece_len(FILE_PIECE_BYTES + 5, 1), 5);
}

/* Calculated with Python's hashlib: blake2b(digest_size=32). */
static void the_root_hash_matches_the_specification(void **state)
{
	struct file_hash piece, root;
	char text[FILE_HASH_TEXT_SIZE];

	(void)state;
	file_hash_piece(BYTES_LIT("hello\n"), &piece);
	assert_string_equal(file_hash_text(&piece, text), "93becc6e9882211c3ec3708c95bcd69baab7bb59c7f4bc84ce637b88a534b783");
	file_hash_list(6, &piece, 1, &root);
	assert_string_equal(file_hash_text(&root, text), "e48175d4aa7920d60abe7a1fc9457907782c94bcf9a1e6d8187bee6927f14b2f");
	file_hash_list(0, NULL, 0, &root);
	assert_string_equal(file_hash_text(&root, text), "81e47a19e6b29b0a65b9591762ce5143ed30d0261e5d24a3201752506b20f15c");
}

static void an_offer_survives_encoding(void **state)
{
	struct file_offer o, back;
	struct buf text = BUF_INIT;

	(void)state;
	assert_ok(file_offer_parse(bytes_str(ROOT " 17 a name \xc3\xbc.txt"), &o));
	assert_int_equal(o.size, 17);
	assert_string_equal(o.name, "a name \xc3\xbc.txt");
	assert_ok(file_offer_print(&text, &o));
	assert_ok(file_offer_parse(buf_bytes(&text), &back));
	assert_string_equal(back.name, o.name);
	assert_true(file_hash_eq(&back.root, &o.root) && back.size == o.size);
	buf_deinit(&text);
}

static void malformed_offers_are_rejected(void **state)
{
	static const char *const bad[] = {"", ROOT, ROOT " ", ROOT " 1", ROOT " 1 ", ROOT " x a", ROOT " -1 a", ROOT " 01 a",
		ROOT " 99999999999999999999999 a", ROOT " 8589934593 a", ROOT "0 1 a", "g" ROOT " 1 a", ROOT " 1 ..", ROOT " 1 .a",
		ROOT " 1 a/b", ROOT " 1 /a", ROOT " 1 a\nb", ROOT " 1 a\x7f", ROOT " 1 \xff"};
	struct file_offer o;
	char name[FILE_NAME_MAX + 2];

	(void)state;
	for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
		assert_int_equal(file_offer_parse(bytes_str(bad[i]), &o), P2P_ERR_INVALID);
	assert_false(file_name_is_safe(BYTES_LIT("a\0b")));
	memset(name, 'a', sizeof(name));
	assert_true(file_name_is_safe(bytes_of(name, FILE_NAME_MAX)));
	assert_false(file_name_is_safe(bytes_of(name, FILE_NAME_MAX + 1)));
}

static void requests_and_responses_survive_encoding(void **state)
{
	struct file_request w = {.number = FILE_PIECES_MAX, .allows_referral = true, .new_piece = FILE_PIECES_MAX, .pieces_stored = 3}, w2;
	struct file_response p = {.number = 7, .data = BYTES_LIT("abc")}, p2;
	struct buf raw = BUF_INIT, whole = BUF_INIT;

	(void)state;
	memset(w.root.at, 9, sizeof(w.root.at));
	file_request_encode(&raw, &w);
	assert_true(raw.len <= FILE_REQUEST_MAX);
	assert_ok(file_request_parse(buf_bytes(&raw), &w2));
	assert_true(file_hash_eq(&w.root, &w2.root) && w2.number == w.number);
	assert_true(w2.allows_referral && w2.new_piece == w.new_piece && w2.pieces_stored == 3);
	assert_int_equal(file_request_parse(bytes_head(buf_bytes(&raw), 20), &w2), P2P_ERR_INVALID);
	buf_reset(&raw);
	file_response_encode(&raw, &p);
	assert_ok(file_response_parse(buf_bytes(&raw), &p2));
	assert_bytes(p2.data, p.data);
	assert_false(p2.is_gone);
	frames_put(&whole, buf_bytes(&raw));
	buf_reset(&raw);
	file_response_encode_header(&raw, p.number, p.data.len);
	(void)buf_put(&raw, p.data);
	assert_bytes(buf_bytes(&raw), buf_bytes(&whole));
	buf_deinit(&whole);
	buf_reset(&raw);
	assert_ok(peer_id_parse(BYTES_LIT("12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA"), &p.referral));
	file_response_encode(&raw, &p);
	assert_ok(file_response_parse(buf_bytes(&raw), &p2));
	assert_true(peer_id_eq(&p2.referral, &p.referral) && p2.data.len == 0);
	buf_reset(&raw);
	p.is_gone = true;
	file_response_encode(&raw, &p);
	assert_ok(file_response_parse(buf_bytes(&raw), &p2));
	assert_true(p2.is_gone && p2.data.len == 0);
	assert_int_equal(file_request_parse(BYTES_NONE, &w2), P2P_ERR_INVALID);
	buf_reset(&raw);
	w.has_code = true;
	file_request_encode(&raw, &w);
	assert_ok(file_request_parse(buf_bytes(&raw), &w2));
	assert_true(w2.has_code && file_hash_eq(&w.root, &w2.root));
	buf_deinit(&raw);
}

static void a_copy_keeps_its_extension(void **state)
{
	static const char *const cases[][2] = {{"IMG_1.jpg", "IMG_1.copy2.jpg"},
		{"app-1.5.tar.gz", "app-1.5.copy2.tar.gz"}, {"a.tar", "a.copy2.tar"}, {"tar.gz", "tar.copy2.gz"},
		{"a.7z", "a.copy2.7z"}, {"app", "app.2"}, {"app-1.5", "app-1.5.2"}, {"a.", "a..2"}};
	char to[FILE_STORED_MAX + 1];

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		assert_string_equal(file_copy_name(cases[i][0], 1, to), cases[i][0]);
		assert_string_equal(file_copy_name(cases[i][0], 2, to), cases[i][1]);
		assert_string_equal(file_candidate_name(cases[i][0], FILE_COPIES_MAX + 2, to), cases[i][1]);
	}
	assert_string_equal(file_candidate_name("IMG_1.jpg", 2, to), "IMG_1.jpg.2");
}

static void the_name_of_every_copy_can_be_reported(void **state)
{
	char name[FILE_NAME_MAX + 1], to[FILE_STORED_MAX + 1];
	struct message_id id = {{1}};
	struct buf report = BUF_INIT;
	struct bytes stored;

	(void)state;
	for (int digits = 1; digits + 4 <= FILE_NAME_MAX; digits++) {
		(void)snprintf(name, sizeof(name), "%0*d.jpg", digits, 0);
		buf_reset(&report);
		file_stored_print(&report, &id, file_copy_name(name, FILE_COPIES_MAX, to));
		assert_non_null(strstr(to, "1000"));
		assert_ok(file_stored_parse(buf_bytes(&report), &id, &stored));
	}
	buf_deinit(&report);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_size_follows_from_the_spooled_size),
		cmocka_unit_test(only_the_last_piece_is_shorter),
		cmocka_unit_test(the_root_hash_matches_the_specification),
		cmocka_unit_test(an_offer_survives_encoding),
		cmocka_unit_test(malformed_offers_are_rejected),
		cmocka_unit_test(a_copy_keeps_its_extension),
		cmocka_unit_test(the_name_of_every_copy_can_be_reported),
		cmocka_unit_test(requests_and_responses_survive_encoding),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
