/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "proto/libp2p/relay.h"
#include "proto/multi/varint.h"
#include "tests/lib/identify_wire.h"
#include "tests/lib/vectors.h"

#define EXPIRES UINT64_C(1700003600) /* as in the vectors */

/* Returns the length-prefixed message of the named vector. */
static struct bytes framed(const char *what, struct buf *out)
{
	const json_t *row;
	size_t i;

	json_array_foreach (vectors_list("app_messages", "vectors"), i, row)
		if (strcmp(vectors_text(row, "what"), what) == 0)
			return vectors_hex(row, "framed", out);
	fail_msg("no vector \"%s\"", what);
	return BYTES_NONE;
}

static struct bytes message(struct bytes in)
{
	struct cursor c = cursor_of(in);
	struct bytes text = varint_take_bytes(&c);

	assert_ok(c.err);
	assert_true(cursor_at_end(&c));
	return text;
}

static struct peer_id edpeer(void)
{
	struct peer_id id;

	assert_ok(peer_id_parse(bytes_str(vectors_text(vectors_group("app_messages"), "edpeer")), &id));
	return id;
}

static void hop_messages_match_the_vectors(void **state)
{
	struct buf known = BUF_INIT, out = BUF_INIT;
	struct relay_message reserve = {.type = RELAY_RESERVE}, connect = {.type = RELAY_CONNECT, .peer = edpeer()},
			     ok = {.type = RELAY_STATUS, .status = RELAY_OK, .has_limit = true, .limit = {120, 131072}},
			     none = {.type = RELAY_STATUS, .status = RELAY_NO_RESERVATION}, got;
	const struct {
		const char *what;
		const struct relay_message *m;
	} rows[] = {
		{"relay hop RESERVE", &reserve},
		{"relay hop CONNECT to edpeer", &connect},
		{"relay hop STATUS OK with limit", &ok},
		{"relay hop STATUS NO_RESERVATION", &none},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes want = framed(rows[i].what, &known);

		buf_reset(&out);
		assert_ok(relay_hop_put(&out, rows[i].m, NULL));
		assert_bytes(buf_bytes(&out), want);
		assert_ok(relay_hop_parse(message(want), &got));
		assert_that(got.type == rows[i].m->type && got.status == rows[i].m->status, rows[i].what);
		assert_true(peer_id_eq(&got.peer, &rows[i].m->peer));
		assert_int_equal(got.limit.duration_sec, rows[i].m->limit.duration_sec);
		assert_int_equal(got.limit.bytes, rows[i].m->limit.bytes);
	}
	buf_deinit(&known);
	buf_deinit(&out);
}

static void stop_messages_use_their_own_field_numbers(void **state)
{
	struct buf known = BUF_INIT, out = BUF_INIT;
	struct relay_message m;

	(void)state;
	assert_ok(relay_stop_parse(message(framed("relay stop CONNECT from A with limit", &known)), &m));
	assert_int_equal(m.type, RELAY_CONNECT);
	assert_true(m.has_limit && m.limit.duration_sec == 120 && m.limit.bytes == 131072);
	assert_ok(relay_stop_put(&out, &m));
	assert_bytes(buf_bytes(&out), buf_bytes(&known));
	buf_reset(&out);
	m = (struct relay_message){.type = RELAY_STATUS, .status = RELAY_OK};
	assert_ok(relay_stop_put(&out, &m));
	assert_bytes(buf_bytes(&out), framed("relay stop STATUS OK", &known));
	assert_ok(relay_stop_parse(message(buf_bytes(&known)), &m));
	assert_true(m.type == RELAY_STATUS && m.status == RELAY_OK);
	buf_deinit(&known);
	buf_deinit(&out);
}

static void a_reservation_is_parsed_and_its_voucher_verified(void **state)
{
	struct peer_id relay, self = edpeer(), other = iw_author(9).id;
	struct buf known = BUF_INIT, out = BUF_INIT;
	struct relay_message m;
	struct maddr at;

	(void)state;
	assert_ok(relay_hop_parse(message(framed("relay hop STATUS OK with reservation and limit", &known)), &m));
	assert_true(m.has_reservation && m.expires == EXPIRES && m.addr_count == 1 && m.voucher.len > 0);
	/* The parser removes the relay's peer id from each address. */
	assert_int_equal(maddr_kind(&m.addrs[0]), MADDR_TCP);
	assert_ok(peer_id_from_key(bytes_head(bytes_from(m.voucher, 2), 36), &relay));
	assert_ok(relay_reservation_check(&m, &relay, &self, (wall_t){(int64_t)EXPIRES - 1, 0}));
	assert_err(relay_reservation_check(&m, &relay, &self, (wall_t){(int64_t)EXPIRES, 0}), P2P_ERR_STALE);
	assert_err(relay_reservation_check(&m, &relay, &other, WALL_ZERO), P2P_ERR_MISMATCH);
	assert_err(relay_reservation_check(&m, &other, &self, WALL_ZERO), P2P_ERR_MISMATCH);
	assert_ok(relay_hop_put(&out, &m, &relay));
	assert_bytes(buf_bytes(&out), buf_bytes(&known));
	assert_ok(maddr_to_circuit(&m.addrs[0], &relay, &at));
	m.has_reservation = false;
	assert_err(relay_reservation_check(&m, &relay, &self, WALL_ZERO), P2P_ERR_STALE);
	buf_deinit(&known);
	buf_deinit(&out);
}

static void our_own_voucher_verifies(void **state)
{
	struct iw_author relay = iw_author(1), guest = iw_author(2);
	struct relay_message m = {.has_reservation = true, .expires = EXPIRES};
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(relay_voucher_seal(&out, &relay.pair, &guest.id, EXPIRES));
	m.voucher = buf_bytes(&out);
	assert_ok(relay_reservation_check(&m, &relay.id, &guest.id, WALL_ZERO));
	out.data[out.len - 1] ^= 1;
	assert_err(relay_reservation_check(&m, &relay.id, &guest.id, WALL_ZERO), P2P_ERR_SIGNATURE);
	buf_deinit(&out);
}

static void invalid_messages_are_refused(void **state)
{
	static const struct {
		struct bytes in;
		int err;
	} rows[] = {
		{BYTES_LIT("\x08\x03"), P2P_ERR_INVALID},             /* unknown type */
		{BYTES_LIT("\x08\x01"), P2P_ERR_INVALID},             /* CONNECT without a peer */
		{BYTES_LIT("\x08\x01\x12\x02\x0a\x00"), P2P_ERR_INVALID}, /* CONNECT with an empty peer id */
		{BYTES_LIT("\x08\x01\x12\x7f"), P2P_ERR_TRUNCATED},
	};
	struct relay_message m;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		assert_err(relay_hop_parse(rows[i].in, &m), rows[i].err);
	assert_ok(relay_hop_parse(BYTES_NONE, &m)); /* encoders may omit a zero type */
	assert_int_equal(m.type, RELAY_RESERVE);
	assert_err(relay_stop_parse(BYTES_LIT("\x08\x02"), &m), P2P_ERR_INVALID); /* valid only in hop messages */
	assert_string_equal(relay_status_name(204), "no_reservation");
	assert_string_equal(relay_status_name(205), "unknown");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(hop_messages_match_the_vectors),
		cmocka_unit_test(stop_messages_use_their_own_field_numbers),
		cmocka_unit_test(a_reservation_is_parsed_and_its_voucher_verified),
		cmocka_unit_test(our_own_voucher_verifies),
		cmocka_unit_test(invalid_messages_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
