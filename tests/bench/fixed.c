/* SPDX-License-Identifier: Apache-2.0 */
/* The same work each time, for fixed.py, which has its instructions counted: more of them are more work, on whatever
 * machine and however busy that is. What is prepared is not counted. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/bench.h"
#include "tests/bench/tie.h"

#define STREAMS_MAX   8
#define WRITE_BYTES   65536
#define BULK_BYTES    (4u * 1024 * 1024)
#define MESSAGE_BYTES 64
#define MESSAGES      16384u
#define HANDSHAKES    8

/* Valgrind counts what happens within this function, and knows it by its name. */
__attribute__((noinline)) void bench_counted(void (*work)(void *arg), void *arg)
{
	work(arg);
	__asm__ volatile("" ::: "memory"); /* so that it is a call that comes back here */
}

struct talk {
	struct tie_pair pair;
	struct tie t;
	uint32_t streams[STREAMS_MAX];
	unsigned count;
	size_t each, total; /* of a write; of all streams together */
	uint8_t text[WRITE_BYTES];
};

static void open_streams(struct talk *k, unsigned count)
{
	tie_open(&k->t, &k->pair);
	k->count = count;
	for (unsigned i = 0; i < count; i++) {
		k->t.is_agreed = false;
		bench_need(!conn_open_stream(k->t.conn[0], TIE_PROTOCOL, k->t.now, &k->streams[i]));
		tie_run(&k->t);
		bench_need(k->t.is_agreed);
	}
}

/* Each stream says its share, as much at a time as is taken. */
static void say(void *arg)
{
	struct talk *k = arg;
	size_t left[STREAMS_MAX] = {0}, share = k->total / k->count;
	uint64_t end = k->t.arrived[1] + k->total;

	for (unsigned i = 0; i < k->count; i++)
		left[i] = share;
	while (k->t.arrived[1] < end) {
		for (unsigned i = 0; i < k->count; i++) {
			size_t want, took = 1;

			while (left[i] && took) {
				want = left[i] < k->each ? left[i] : k->each;
				took = conn_write(k->t.conn[0], k->streams[i], bytes_of(k->text, want));
				left[i] -= took;
			}
		}
		(void)tie_flight(&k->t, 0);
		(void)tie_flight(&k->t, 1); /* credit */
	}
}

static void count_talk(struct talk *k, const char *what, unsigned streams, size_t each, size_t total)
{
	open_streams(k, streams);
	k->each = each;
	k->total = total;
	say(k); /* windows, buffers and, over QUIC, the path's size are then as in the middle of work */
	bench_counted(say, k);
	puts(what);
	tie_free(&k->t);
}

static void shake(void *arg)
{
	struct talk *k = arg;
	struct tie t;

	for (int i = 0; i < HANDSHAKES; i++) {
		tie_open(&t, &k->pair);
		tie_free(&t);
	}
}

static void count_handshakes(struct talk *k, enum tie_stack stack, const char *what)
{
	k->pair.stack = stack;
	shake(k);
	bench_counted(shake, k);
	puts(what);
}

void bench_fixed(void)
{
	struct talk *k = calloc(1, sizeof(*k));

	bench_need(k != NULL);
	tie_pair_init(&k->pair);
	count_talk(k, "bytes, Noise", 1, WRITE_BYTES, BULK_BYTES);
	count_talk(k, "bytes, eight streams, Noise", STREAMS_MAX, WRITE_BYTES, BULK_BYTES);
	count_talk(k, "messages of 64 bytes", 1, MESSAGE_BYTES, MESSAGE_BYTES * MESSAGES);
	k->pair.stack = TIE_TLS;
	count_talk(k, "bytes, TLS", 1, WRITE_BYTES, BULK_BYTES);
	k->pair.stack = TIE_QUIC;
	count_talk(k, "bytes, QUIC", 1, WRITE_BYTES, BULK_BYTES);
	count_handshakes(k, TIE_NOISE, "set-up, Noise");
	count_handshakes(k, TIE_TLS, "set-up, TLS");
	count_handshakes(k, TIE_QUIC, "set-up, QUIC");
	tie_pair_deinit(&k->pair);
	free(k);
	bench_fixed_heartbeats();
}
