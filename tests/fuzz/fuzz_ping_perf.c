/* SPDX-License-Identifier: Apache-2.0 */
/* The input is a ping or perf stream. The first byte selects the protocol and the side. The rest is a series of
 * length-prefixed parts that are delivered separately. The pending output must never exceed what was requested. */
#include <stdlib.h>

#include "proto/libp2p/perf.h"
#include "proto/libp2p/ping.h"

#define WANTED 5000 /* bytes that the perf client requests in each direction */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static struct bytes next_part(struct bytes *in)
{
	size_t len = in->len ? in->at[0] : 0;
	struct bytes part;

	*in = bytes_from(*in, in->len > 0);
	part = bytes_head(*in, len < in->len ? len : in->len);
	*in = bytes_from(*in, part.len);
	return part;
}

static void run_ping_client(struct bytes in)
{
	struct rng_seeded rng;
	struct ping p;
	int64_t rtt;
	mono_t now = {NS_PER_SEC};

	rng_seed(&rng, 1);
	ping_init(&p, &rng.rng);
	must(ping_start(&p, now).len == PING_BYTES);
	while (in.len)
		if (ping_recv(&p, next_part(&in), now, &rtt) == 0) { /* a fuzzer can guess the payload */
			must(rtt == 0 && mono_is_never(ping_deadline(&p)));
			return;
		}
}

static void run_ping_server(struct bytes in)
{
	struct ping_echo e;
	mono_t now = {NS_PER_SEC};
	size_t heard = 0, said = 0;

	ping_echo_init(&e, now);
	while (in.len) {
		struct bytes part = next_part(&in), owed;

		if (ping_echo_recv(&e, part, now))
			return;
		heard += part.len;
		owed = ping_echo_owed(&e);
		must(owed.len <= PING_ECHO_BLOCKS_MAX * PING_BYTES);
		if (part.len % 2)
			continue; /* the peer is not reading now */
		ping_echo_sent(&e, owed.len);
		said += owed.len;
		must(said <= heard && said % PING_BYTES == 0);
	}
}

static void run_perf_server(struct bytes in)
{
	struct perf_server s;
	mono_t now = {NS_PER_SEC};

	perf_server_init(&s, now);
	while (in.len) {
		if (perf_server_recv(&s, next_part(&in), now))
			return;
		must(perf_server_owed(&s).len == 0);
	}
	if (perf_server_end(&s, now))
		return;
	for (int i = 0; i < 10 && !perf_server_is_done(&s); i++) {
		struct bytes owed = perf_server_owed(&s);

		must(owed.len > 0 && owed.len <= PERF_BYTES_MAX);
		perf_server_sent(&s, owed.len, now);
	}
}

static void run_perf_client(struct bytes in)
{
	struct perf_client c;
	struct perf_result r;
	mono_t now = {NS_PER_SEC};
	size_t heard = 0;

	perf_client_init(&c, WANTED, WANTED, now);
	while (!perf_client_is_done(&c))
		perf_client_sent(&c, perf_client_owed(&c).len, now);
	while (in.len) {
		struct bytes part = next_part(&in);

		heard += part.len;
		if (perf_client_recv(&c, part, now)) {
			must(heard > WANTED);
			return;
		}
	}
	must((perf_client_end(&c, now, &r) == 0) == (heard == WANTED));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static void (*const sides[])(struct bytes in) = {run_ping_client, run_ping_server, run_perf_server, run_perf_client};

	if (size)
		sides[data[0] % 4](bytes_of(data + 1, size - 1));
	return 0;
}
