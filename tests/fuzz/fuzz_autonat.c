/* SPDX-License-Identifier: Apache-2.0 */
/* The input is an AutoNAT stream. The server must never dial a forbidden address, nor another IP without dial data. The
 * client must never send more than its limit.
 *
 * The first byte selects the reader (server, client, version 1 or dial-back), and the second the fragment size. */
#include "proto/base/err.h"
#include "proto/libp2p/autonat_client.h"
#include "proto/libp2p/autonat_server.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct maddr_ip client = {.family = 4, .ip = {8, 8, 8, 8}, .port = 50000};
static const struct maddr_ip own = {.family = 4, .ip = {9, 9, 9, 9}};
static const struct autonat_capabilities caps = {.tcp = true, .quic = true, .ip4 = true, .ip6 = true, .own = &own, .own_count = 1};

static void run_server(struct bytes in, size_t step)
{
	struct rng_seeded rng;
	struct autonat_server s;
	struct buf out = BUF_INIT;
	size_t taken = 0;
	int err = 0;

	rng_seed(&rng, 1);
	autonat_server_init(&s, &client);
	while (!err && in.len && s.phase != AUTONAT_DIALING) {
		struct bytes piece = bytes_head(in, step);

		err = autonat_server_recv(&s, piece, &caps, true, &rng.rng, &out);
		taken += piece.len;
		in = bytes_from(in, piece.len);
	}
	if (!err && s.phase == AUTONAT_DIALING) {
		struct maddr_ip to;

		CHECK(maddr_to_ip(&s.addr, &to) == 0 && maddr_reach(&s.addr) == MADDR_REACH_PUBLIC);
		CHECK(to.family != 4 || memcmp(to.ip, own.ip, 4) != 0);
		CHECK(autonat_is_client_ip(&s.addr, &client) || taken >= AUTONAT_DATA_MIN);
		CHECK(autonat_server_end(&s, AUTONAT_DIAL_OK, &out) == 0 && s.phase == AUTONAT_ENDED);
	}
	CHECK(s.in.part.len <= AUTONAT_BYTES_MAX);
	CHECK(out.len < 64); /* at most a data request and a response */
	autonat_server_deinit(&s);
	buf_deinit(&out);
}

static void run_client(struct bytes in, size_t step)
{
	struct maddr addr;
	struct autonat_client a;
	struct buf out = BUF_INIT;
	size_t sent = 0;
	int err = P2P_ERR_AGAIN;

	maddr_from_ip_tcp(&client, &addr);
	autonat_client_init(&a, &addr, 7);
	while (err == P2P_ERR_AGAIN && in.len) {
		struct bytes piece = bytes_head(in, step);

		err = autonat_client_recv(&a, piece, true);
		in = bytes_from(in, piece.len);
		for (; autonat_client_send(&a, &out); buf_reset(&out))
			sent += out.len;
	}
	CHECK(sent <= AUTONAT_DATA_MAX + AUTONAT_DATA_MAX / 100);
	CHECK(autonat_client_result(&a) != AUTONAT_REACHED); /* there was no dial-back */
	autonat_client_deinit(&a);
	buf_deinit(&out);
}

static void read_once(struct bytes in, size_t step, size_t bytes_max, bool is_old)
{
	struct autonat_1_dial d;
	struct bytes message;
	uint64_t nonce;
	struct framed f;

	framed_init(&f, bytes_max);
	while (in.len) {
		struct bytes piece = bytes_head(in, step);
		int err;

		in = bytes_from(in, piece.len);
		while ((err = framed_take(&f, &piece, &message)) == 0) {
			CHECK(message.len <= bytes_max);
			if (is_old && autonat_1_read(message, &d) == 0)
				CHECK(!peer_id_is_none(&d.peer) && d.addr_count <= AUTONAT_ADDRS_MAX);
			if (!is_old)
				(void)(autonat_back_read(message, &nonce) || autonat_back_answer_read(message));
		}
		if (err != P2P_ERR_AGAIN)
			break;
	}
	framed_deinit(&f);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in;
	size_t step;

	if (size < 2)
		return 0;
	in = bytes_of(data + 2, size - 2);
	step = data[1] ? data[1] : size;
	switch (data[0] % 4) {
	case 0: run_server(in, step); break;
	case 1: run_client(in, step); break;
	case 2: read_once(in, step, AUTONAT_1_BYTES_MAX, true); break;
	case 3: read_once(in, step, AUTONAT_BACK_BYTES_MAX, false); break;
	}
	return 0;
}
