/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an Authorization header or a bearer token. Without a token from this server, it must be refused. */
#include "proto/base/err.h"
#include "proto/http/peer_check.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct http1_field said = {BYTES_LIT("Authorization"), bytes_of(data, size)};
	static const uint8_t seed[32] = {7};
	struct buf fields = BUF_INIT;
	struct rng_seeded rng;
	struct key_pair own;
	struct peer_check c;
	struct auth_params w;
	struct peer_id peer;

	rng_seed(&rng, 1);
	key_from_seed(seed, &own);
	peer_check_init(&c, &own, &rng.rng);
	CHECK(peer_check(&c, &said, BYTES_LIT("example.org"), MONO_ZERO, &peer, &fields) == P2P_ERR_REFUSED && fields.len == 0);
	CHECK(peer_check_bearer(&c, bytes_of(data, size), BYTES_LIT("example.org"), MONO_ZERO, &peer) == P2P_ERR_REFUSED);
	if (auth_params_parse(&said, &w) == 0)
		CHECK(w.opaque.len + w.bearer.len + w.sig.len + w.key.len <= size);
	peer_check_deinit(&c);
	return 0;
}
