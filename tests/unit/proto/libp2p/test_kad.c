/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/libp2p/kad.h"

#include "proto/multi/varint.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"
#include "tests/lib/vectors.h"

static struct peer_id key_of(const json_t *v)
{
	struct buf b = BUF_INIT;
	struct peer_id id;

	assert_ok(peer_id_from_bytes(vectors_hex(v, "key_hex", &b), &id));
	buf_deinit(&b);
	return id;
}

static void distances_match_the_vectors(void **state)
{
	const json_t *v;
	struct kad_id at[3];
	size_t i;

	(void)state;
	json_array_foreach(vectors_list("kad_distance", "vectors"), i, v) {
		struct peer_id id = key_of(v);
		struct buf want = BUF_INIT;

		kad_id_of(&id, &at[i]);
		assert_bytes(bytes_of(at[i].at, 32), vectors_hex(v, "kad_id", &want));
		buf_deinit(&want);
	}
	/* The ids start with 2e, 75 and df, so the first two share one more leading bit than either does with the
	 * third. */
	assert_true(kad_cmp(&at[0], &at[1], &at[2]) < 0);
	assert_true(kad_cmp(&at[0], &at[2], &at[1]) > 0);
	assert_int_equal(kad_cmp(&at[0], &at[1], &at[1]), 0);
}

static void requests_match_the_vectors(void **state)
{
	const json_t *v;
	size_t i, seen = 0;

	(void)state;
	json_array_foreach(vectors_list("app_messages", "vectors"), i, v) {
		const char *what = vectors_text(v, "what");
		struct buf message = BUF_INIT, framed = BUF_INIT, out = BUF_INIT;
		struct peer_id id;
		int err;

		if (strncmp(what, "kad ", 4) != 0)
			continue;
		seen++;
		err = kad_parse_find(vectors_hex(v, "message", &message), &id);
		if (strncmp(what, "kad FIND_NODE", 13) == 0) {
			assert_ok(err);
			assert_ok(kad_encode_find(&out, &id));
			assert_bytes(buf_bytes(&out), vectors_hex(v, "framed", &framed));
		} else {
			assert_int_equal(err, P2P_ERR_UNSUPPORTED);
		}
		buf_deinit(&message);
		buf_deinit(&framed);
		buf_deinit(&out);
	}
	assert_int_equal(seen, 3);
}

static struct kad_peer peer_at(uint8_t who, size_t addrs)
{
	struct kad_peer p = {.id = person_id(who), .addr_count = addrs};

	for (size_t i = 0; i < addrs; i++)
		maddr_from_ip_tcp(&(struct maddr_ip){.family = 4, .ip = {10, 0, who, (uint8_t)(i + 1)}, .port = 4100}, &p.addrs[i]);
	return p;
}

static void a_response_has_up_to_twenty_peers_with_four_addresses(void **state)
{
	struct kad_peer got[KAD_PEERS_MAX], p;
	struct peer_id target = person_id(1);
	struct buf out = BUF_INIT;
	struct kad_answer a;
	uint64_t len;
	size_t head, count;

	(void)state;
	kad_answer_begin(&a, &target);
	for (uint8_t i = 0; i < KAD_PEERS_MAX; i++) {
		p = peer_at(i + 2, i % (KAD_ADDRS_MAX + 1));
		assert_true(kad_answer_add(&a, &p));
	}
	assert_false(kad_answer_add(&a, &p));
	assert_ok(kad_answer_end(&a, &out));
	assert_ok(varint_read(buf_bytes(&out), VARINT_BYTES_MAX, &len, &head));
	assert_int_equal(len + head, out.len);
	assert_ok(kad_parse_answer(bytes_from(buf_bytes(&out), head), got, &count));
	assert_int_equal(count, KAD_PEERS_MAX);
	for (uint8_t i = 0; i < KAD_PEERS_MAX; i++) {
		p = peer_at(i + 2, i % (KAD_ADDRS_MAX + 1));
		assert_true(peer_id_eq(&got[i].id, &p.id));
		assert_int_equal(got[i].addr_count, p.addr_count);
		for (size_t k = 0; k < p.addr_count; k++)
			assert_true(maddr_eq(&got[i].addrs[k], &p.addrs[k]));
	}
	for (size_t cut = 1; cut < len; cut++) {
		int err = kad_parse_answer(bytes_of(out.data + head, cut), got, &count);

		assert_true(err == 0 || count == 0); /* a cut between two fields leaves a valid message */
	}
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(distances_match_the_vectors),
		cmocka_unit_test(requests_match_the_vectors),
		cmocka_unit_test(a_response_has_up_to_twenty_peers_with_four_addresses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
