/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a series of datagrams from a real or spoofed router. Each is preceded by a delay in seconds and its
 * length, one byte each. The number of requests must stay limited, and no mapping may outlive PORTMAP_SECONDS. */
#include "proto/portmap/portmap.h"
#include "tests/fuzz/check.h"

#define NONCE_AT 24

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct maddr_ip router = {.family = 4, .ip = {192, 168, 7, 1}}, client = {.family = 4, .ip = {192, 168, 7, 2}};
	const struct portmap_port wanted[] = {{.is_udp = true, .inside = 4100}, {.inside = 4100}};
	struct bytes in = bytes_of(data, size);
	struct buf out = BUF_INIT;
	struct portmap p;
	uint8_t nonce[PORTMAP_NONCE_BYTES] = {0}, answer[UINT8_MAX] = {0};
	mono_t now = {NS_PER_SEC};

	portmap_init(&p, (const uint8_t[PORTMAP_SECRET_BYTES]){1});
	portmap_set_ports(&p, wanted, 2, now);
	portmap_set_router(&p, &router, &client, now);
	while (in.len >= 2) {
		struct bytes one = bytes_head(bytes_from(in, 2), in.at[1]);
		unsigned sent = 0;

		now = mono_add_ms(now, in.at[0] * 1000);
		while (portmap_send(&p, &out, now)) {
			CHECK(out.len <= 60 && ++sent <= 2 * PORTMAP_PORTS_MAX);
			if (out.len == 60 && sent == 1)
				memcpy(nonce, out.data + NONCE_AT, sizeof(nonce));
		}
		/* XOR in the correct PCP nonce, which the fuzzer could not guess, so that zeros match it. */
		for (size_t i = 0; i < one.len; i++)
			answer[i] = one.at[i] ^ (i >= NONCE_AT && i < NONCE_AT + sizeof(nonce) ? nonce[i - NONCE_AT] : 0);
		(void)portmap_recv(&p, bytes_of(answer, one.len), now);
		for (size_t i = 0; i < p.count; i++)
			CHECK(!p.ports[i].outside.family || mono_since_ms(p.ports[i].until, now) <= PORTMAP_SECONDS * INT64_C(1000));
		in = bytes_from(in, 2 + one.len);
	}
	buf_deinit(&out);
	return 0;
}
