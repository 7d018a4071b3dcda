/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/indirect_probe.h"

#include "tests/lib/golden.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define PROBER 0x21
#define TARGET 0x22

static struct indirect_probe make_request(void)
{
	struct indirect_probe a = {.asker = person_id(PROBER), .peer = person_id(TARGET)};

	memset(a.nonce, 0xa5, sizeof(a.nonce));
	return a;
}

static struct indirect_probe make_response(void)
{
	struct key_pair k = person(TARGET);
	struct indirect_probe a = make_request();

	indirect_probe_sign(&a, "prod", &k);
	return a;
}

static void messages_round_trip(void **state)
{
	const struct indirect_probe said[] = {make_request(), make_response()};

	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct indirect_probe back = {0};
		struct buf out = BUF_INIT;

		assert_ok(indirect_probe_encode(&out, &said[i]));
		assert_int_equal(out.data[out.len - 1], '\n');
		assert_ok(indirect_probe_parse(buf_bytes(&out), &back));
		assert_true(peer_id_eq(&back.asker, &said[i].asker) && peer_id_eq(&back.peer, &said[i].peer));
		assert_memory_equal(back.nonce, said[i].nonce, sizeof(back.nonce));
		assert_int_equal(back.sig.form, i ? SIGNATURE_GIVEN : SIGNATURE_NONE);
		assert_int_equal(indirect_probe_verify(&back, "prod"), i ? 0 : P2P_ERR_SIGNATURE);
		for (size_t len = 0; len < out.len - 2; len++)
			assert_err(indirect_probe_parse(bytes_of(out.data, len), &back), P2P_ERR_TRUNCATED);
		buf_deinit(&out);
	}
}

/* Any change by the intermediary invalidates the signature. */
static void a_response_is_bound_to_its_nonce_peers_and_cluster(void **state)
{
	struct key_pair other = person(PROBER);
	struct indirect_probe a = make_response();

	(void)state;
	assert_ok(indirect_probe_verify(&a, "prod"));
	assert_err(indirect_probe_verify(&a, "prod2"), P2P_ERR_SIGNATURE);
	a.nonce[31] ^= 1;
	assert_err(indirect_probe_verify(&a, "prod"), P2P_ERR_SIGNATURE);
	a = make_response();
	a.asker = person_id(0x23);
	assert_err(indirect_probe_verify(&a, "prod"), P2P_ERR_SIGNATURE);
	a = make_response();
	a.peer = person_id(0x23);
	assert_err(indirect_probe_verify(&a, "prod"), P2P_ERR_SIGNATURE);
	a = make_request();
	indirect_probe_sign(&a, "prod", &other);
	assert_err(indirect_probe_verify(&a, "prod"), P2P_ERR_SIGNATURE);
}

static void missing_or_malformed_fields_are_refused(void **state)
{
	static const char *const changes[][2] = {
		{"\"asker\"", "\"askem\""},
		{"\"peer_id\"", "\"peer_ib\""},
		{"\"nonce\"", "\"nance\""},
		{"\"nonce\":\"pa", "\"nonce\":\"p="},
		{"\"sig\":\"", "\"sig\":\"="},
	};
	struct indirect_probe a = make_response(), back;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(indirect_probe_encode(&out, &a));
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		struct buf odd = BUF_INIT;
		const char *text = buf_cstr(&out), *at = strstr(text, changes[i][0]);

		assert_non_null(at);
		assert_ok(buf_put(&odd, bytes_of(text, (size_t)(at - text))));
		assert_ok(buf_put_str(&odd, changes[i][1]));
		assert_ok(buf_put_str(&odd, at + strlen(changes[i][0])));
		assert_that(indirect_probe_parse(buf_bytes(&odd), &back) == P2P_ERR_INVALID, changes[i][1]);
		buf_deinit(&odd);
	}
	assert_err(indirect_probe_parse(BYTES_LIT("[]"), &back), P2P_ERR_JSON);
	assert_err(indirect_probe_parse(BYTES_LIT("{\"nonce\":\"AAAA\"}"), &back), P2P_ERR_INVALID);
	buf_deinit(&out);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(messages_round_trip),
		cmocka_unit_test(a_response_is_bound_to_its_nonce_peers_and_cluster),
		cmocka_unit_test(missing_or_malformed_fields_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
