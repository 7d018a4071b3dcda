/* SPDX-License-Identifier: Apache-2.0 */
/* Records of a peer that has the keys of a session: for each its type, a length, and so many bytes. Nothing but content is
 * handed on, and all of it until the session ends. */
#include "proto/tls/session.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* One that has shaken hands with another. */
static const struct tls *ready(void)
{
	static struct tls_identity own;
	static struct tls ends[2];
	struct buf flight = BUF_INIT, answer = BUF_INIT;
	struct rng_seeded rng;
	struct key_pair identity;

	if (tls_is_ready(&ends[1]))
		return &ends[1];
	rng_seed(&rng, 1);
	key_generate(&rng.rng, &identity);
	CHECK(!tls_global_init() && !tls_identity_init(&own, &identity, &rng.rng, TLS_AES_FIRST));
	for (int i = 0; i < 2; i++)
		tls_init(&ends[i], &(struct tls_opts){.initiator = i == 0, .own = &own, .now = {1800000000, 0}});
	CHECK(!tls_begin(&ends[0], &flight));
	for (int to = 1; flight.len; to = !to) {
		for (size_t len = 0; flight.len; buf_drop(&flight, len))
			CHECK(!tls_message_len(&ends[to], buf_bytes(&flight), &len) && !tls_handshake(&ends[to], bytes_of(flight.data, len), &answer));
		buf_swap(&flight, &answer);
	}
	buf_deinit(&flight);
	buf_deinit(&answer);
	return &ends[1];
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tls t = *ready(); /* it owns nothing by now */
	struct buf out = BUF_INIT;
	struct bytes in = bytes_of(data, size);

	while (in.len >= 2 && tls_is_ready(&t)) {
		uint8_t record[TLS_HEADER_BYTES + UINT8_MAX + TLS_BEHIND_BYTES], *body = record + TLS_HEADER_BYTES, type = in.at[0];
		struct bytes what = bytes_head(bytes_from(in, 2), in.at[1]);
		struct tls_way peer = t.from;
		size_t len;

		in = bytes_from(in, 2 + what.len);
		if (what.len)
			memcpy(body, what.at, what.len);
		CHECK(!tls_way_seal(&peer, (enum tls_type)type, record, what.len));
		if (tls_open(&t, bytes_of(record, TLS_HEADER_BYTES + what.len + TLS_BEHIND_BYTES), body, &out, &len))
			CHECK(t.why && !tls_is_ready(&t));
		else if (type != 0) /* else it is padding, and the type is among its bytes */
			CHECK(bytes_eq(bytes_of(body, len), type == TLS_APPLICATION ? what : BYTES_NONE));
	}
	CHECK(out.len <= TLS_HEADER_BYTES + 2 + TLS_BEHIND_BYTES); /* an alert: nothing else is answered by itself */
	CHECK(!tls_is_ready(&t) || !tls_seal(&t, BYTES_LIT("x"), &out));
	buf_deinit(&out);
	tls_deinit(&t);
	return 0;
}
