/* SPDX-License-Identifier: Apache-2.0 */
/* Datagrams of a router, or of who pretends to be one, each behind its length: whatever it says, it is asked in its time and
 * no more, and no promise outlives PORTMAP_SECONDS.
 *
 * Seconds pass between two of them: the byte before the length. */
#include "proto/portmap/portmap.h"
#include "tests/fuzz/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct maddr_ip router = {.family = 4, .ip = {192, 168, 7, 1}}, client = {.family = 4, .ip = {192, 168, 7, 2}};
	const struct portmap_port wanted[] = {{.is_udp = true, .inside = 4100}, {.inside = 4100}};
	struct bytes in = bytes_of(data, size);
	struct rng_seeded rng;
	struct buf out = BUF_INIT;
	struct portmap p;
	mono_t now = {NS_PER_SEC};

	rng_seed(&rng, 1);
	portmap_init(&p, &rng.rng);
	portmap_set_ports(&p, wanted, 2, now);
	portmap_set_router(&p, &router, &client, now);
	memset(p.ports[0].nonce, 0, sizeof(p.ports[0].nonce)); /* so that an answer can be right */
	while (in.len >= 2) {
		struct bytes one = bytes_head(bytes_from(in, 2), in.at[1]);
		unsigned sent = 0;

		now = mono_add_ms(now, in.at[0] * 1000);
		while (portmap_send(&p, &out, now))
			CHECK(out.len <= 60 && ++sent <= 2 * PORTMAP_PORTS_MAX);
		(void)portmap_recv(&p, one, now);
		for (size_t i = 0; i < p.count; i++)
			CHECK(!p.ports[i].outside.family || mono_since_ms(p.ports[i].until, now) <= PORTMAP_SECONDS * INT64_C(1000));
		in = bytes_from(in, 2 + one.len);
	}
	buf_deinit(&out);
	return 0;
}
