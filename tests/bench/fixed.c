/* SPDX-License-Identifier: Apache-2.0 */
/* Fixed workloads whose instructions fixed.py counts. The count does not depend on the host or its load. The setup
 * of a workload is not counted. */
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

/* Valgrind counts the instructions inside this function, which it finds by name. */
__attribute__((noinline)) void bench_counted(void (*work)(void *arg), void *arg)
{
	work(arg);
	__asm__ volatile("" ::: "memory"); /* prevents a tail call */
}

struct workload {
	struct tie_pair pair;
	struct tie t;
	uint32_t streams[STREAMS_MAX];
	unsigned count;
	size_t each, total; /* bytes per write; bytes on all streams together */
	uint8_t text[WRITE_BYTES];
};

static void open_streams(struct workload *k, unsigned count)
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

/* Sends an equal share on each stream, as fast as flow control allows. */
static void send_all(void *arg)
{
	struct workload *k = arg;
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

static void count_transfer(struct workload *k, const char *what, unsigned streams, size_t each, size_t total)
{
	open_streams(k, streams);
	k->each = each;
	k->total = total;
	send_all(k); /* warms up the windows, the buffers and QUIC's path MTU */
	bench_counted(send_all, k);
	puts(what);
	tie_free(&k->t);
}

static void run_handshakes(void *arg)
{
	struct workload *k = arg;
	struct tie t;

	for (int i = 0; i < HANDSHAKES; i++) {
		tie_open(&t, &k->pair);
		tie_free(&t);
	}
}

static void count_handshakes(struct workload *k, enum tie_stack stack, const char *what)
{
	k->pair.stack = stack;
	run_handshakes(k);
	bench_counted(run_handshakes, k);
	puts(what);
}

void bench_fixed(void)
{
	struct workload *k = calloc(1, sizeof(*k));

	bench_need(k != NULL);
	tie_pair_init(&k->pair);
	count_transfer(k, "bytes, Noise", 1, WRITE_BYTES, BULK_BYTES);
	count_transfer(k, "bytes, eight streams, Noise", STREAMS_MAX, WRITE_BYTES, BULK_BYTES);
	count_transfer(k, "messages of 64 bytes", 1, MESSAGE_BYTES, MESSAGE_BYTES * MESSAGES);
	k->pair.stack = TIE_TLS;
	count_transfer(k, "bytes, TLS", 1, WRITE_BYTES, BULK_BYTES);
	k->pair.stack = TIE_QUIC;
	count_transfer(k, "bytes, QUIC", 1, WRITE_BYTES, BULK_BYTES);
	count_handshakes(k, TIE_NOISE, "set-up, Noise");
	count_handshakes(k, TIE_TLS, "set-up, TLS");
	count_handshakes(k, TIE_QUIC, "set-up, QUIC");
	tie_pair_deinit(&k->pair);
	free(k);
	bench_fixed_heartbeats();
}
