/* SPDX-License-Identifier: Apache-2.0 */
/* A paced session sends bulk data into a slow pipe whose buffer has no limit. Time advances in steps of 1 ms. */
#include "proto/yamux/yamux.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/seeds.h"

#define DELAY_MS_MAX 256

static const uint8_t zeros[64 * 1024];
static struct scene {
	struct rng_seeded random;
	struct yamux sender, receiver;
	struct buf queue, replies[DELAY_MS_MAX]; /* the whole delay is on the way back */
	size_t bytes_per_ms, rtt_ms, ms, received;
	size_t delivered; /* the first bytes of `queue` */
	uint32_t bulk, urgent;
	size_t request_ms; /* 0: none is under way */
} s;

static void begin(uint64_t seed)
{
	struct yamux_opts opts = {.rng = &s.random.rng,
		.limits = {.inbound_max = 2, .outbound_max = 2, .queue_bytes_max = 1 << 20, .unread_bytes_max = 1 << 20,
			.window_max = 1 << 20, .grown_bytes_max = 1 << 20, .is_paced = true}};

	s = (struct scene){.bytes_per_ms = 1000, .rtt_ms = 1};
	rng_seed(&s.random, seed);
	yamux_init(&s.receiver, &opts);
	opts.is_client = true;
	yamux_init(&s.sender, &opts);
	assert_ok(yamux_open(&s.sender, &s.bulk));
	assert_ok(yamux_open(&s.sender, &s.urgent));
	yamux_prioritize(&s.sender, s.urgent);
}

static void end(void)
{
	yamux_deinit(&s.sender);
	yamux_deinit(&s.receiver);
	buf_deinit(&s.queue);
	for (size_t i = 0; i < DELAY_MS_MAX; i++)
		buf_deinit(&s.replies[i]);
}

static void deliver(struct yamux *to, struct bytes in, mono_t now)
{
	struct yamux_event ev;

	if (in.len == 0)
		return;
	assert_ok(yamux_recv(to, in, now));
	while (yamux_next(to, &ev)) {
		assert_int_not_equal(ev.kind, YAMUX_CLOSED);
		if (ev.kind != YAMUX_DATA)
			continue;
		s.received += ev.data.len;
		if (ev.stream == s.urgent)
			s.request_ms = 0;
		assert_ok(yamux_consumed(to, ev.stream, ev.data.len));
	}
}

/* The queue is rarely compacted, because ASan moves memory byte by byte. */
static void deliver_queue(size_t most, mono_t now)
{
	struct bytes in = bytes_head(bytes_of(s.queue.data + s.delivered, s.queue.len - s.delivered), most);

	deliver(&s.receiver, in, now);
	s.delivered += in.len;
	if (s.delivered >= 1 << 20) {
		buf_drop(&s.queue, s.delivered);
		s.delivered = 0;
	}
}

/* Returns the longest time for which a request was under way. */
static size_t run(size_t ms)
{
	size_t longest_ms = 0;

	for (s.received = 0; ms > 0; ms--) {
		mono_t now = mono_add_ms(t0, (int64_t)++s.ms);

		deliver(&s.sender, buf_bytes(&s.replies[s.ms % DELAY_MS_MAX]), now);
		buf_truncate(&s.replies[s.ms % DELAY_MS_MAX], 0);
		assert_true(yamux_write(&s.sender, s.bulk, bytes_of(zeros, sizeof(zeros))) >= 0);
		if (s.request_ms == 0) {
			assert_int_equal(yamux_write(&s.sender, s.urgent, bytes_of(zeros, 1)), 1);
			s.request_ms = s.ms;
		}
		if (s.ms - s.request_ms > longest_ms)
			longest_ms = s.ms - s.request_ms;
		if (s.ms % 150 == 0)
			assert_ok(yamux_ping(s.ms % 300 ? &s.sender : &s.receiver));
		while (yamux_has_output(&s.sender))
			assert_ok(yamux_send(&s.sender, &s.queue, 4096 + rng_below(&s.random.rng, 60000), now));
		deliver_queue(s.bytes_per_ms, now);
		assert_ok(yamux_send(&s.receiver, &s.replies[(s.ms + s.rtt_ms) % DELAY_MS_MAX], 4096, now));
	}
	return longest_ms;
}

/* The run covers several periods, in which the sender must not get used to its own queue. */
static void bulk_data_fills_the_pipe_but_not_its_buffer(void **state)
{
	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(4); seed++) {
		begin(seed);
		s.bytes_per_ms = 500 + rng_below(&s.random.rng, 500);
		s.rtt_ms = 1 + rng_below(&s.random.rng, seed % 2 ? 5 : 200);
		assert_in_range(run(200000), 0, 90 + s.rtt_ms);
		assert_in_range(s.received / s.bytes_per_ms, 180000, 200000);
		end();
	}
}

static void the_rate_recovers_when_the_path_has_become_longer(void **state)
{
	(void)state;
	begin(1);
	(void)run(1000);
	s.rtt_ms = 200;
	(void)run(2 * DELAY_WINDOW_PERIOD_MS + 3000);
	(void)run(10000);
	assert_in_range(s.received / s.bytes_per_ms, 9000, 10000);
	end();
}

static void a_peer_that_only_answers_the_offer_gets_no_further_ping(void **state)
{
	(void)state;
	begin(1);
	s.receiver.pacing.state = YAMUX_PACING_IGNORED; /* it will not return the offer */
	(void)run(20);
	for (int ms = 0; ms < 2000; ms++) {
		(void)run(1);
		assert_in_range(s.sender.pacing.marked, 1, DELAY_WINDOW_BYTES_MIN);
		assert_true(s.received > 0);
	}
	end();
}

static void data_pays_for_one_ping_only(void **state)
{
	uint8_t ping[YAMUX_HEADER_BYTES];
	struct yamux_event ev;
	int count = 0;

	(void)state;
	begin(1);
	(void)run(100);
	deliver_queue(SIZE_MAX, mono_add_ms(t0, 100));
	yamux_frame_write(&(struct yamux_frame){.type = YAMUX_FRAME_PING, .flags = YAMUX_FLAG_SYN}, ping);
	do {
		assert_in_range(++count, 1, YAMUX_PINGS_BURST + 2);
		assert_ok(yamux_recv(&s.receiver, bytes_of(ping, sizeof(ping)), mono_add_ms(t0, 100)));
	} while (!yamux_next(&s.receiver, &ev));
	assert_int_equal(ev.why, YAMUX_WHY_CHURN);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(bulk_data_fills_the_pipe_but_not_its_buffer),
		cmocka_unit_test(the_rate_recovers_when_the_path_has_become_longer),
		cmocka_unit_test(a_peer_that_only_answers_the_offer_gets_no_further_ping),
		cmocka_unit_test(data_pays_for_one_ping_only),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
