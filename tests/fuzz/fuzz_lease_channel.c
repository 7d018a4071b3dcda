/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of a lease channel, after one byte that sets the size of the pieces in which they arrive. Every frame must
 * survive encoding, and a client that receives the bytes must end each of its requests exactly once. */
#include <stdlib.h>

#include "proto/lease/channel.h"

#define REQUESTS 4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static void check_frames(struct bytes in)
{
	struct channel_reader reader = {0}, second = {0};
	struct channel_frame f, again;
	struct buf out = BUF_INIT;

	while (channel_reader_next(&reader, &in, &f) == 0) {
		struct bytes printed;

		buf_reset(&out);
		must(channel_frame_print(&out, &f) == 0);
		printed = buf_bytes(&out);
		must(channel_reader_next(&second, &printed, &again) == 0 && printed.len == 0);
		must(again.number == f.number && again.kind == f.kind && bytes_eq(again.text, f.text));
	}
	buf_deinit(&out);
	channel_reader_deinit(&reader);
	channel_reader_deinit(&second);
}

static void check_client(struct bytes in, size_t piece)
{
	const mono_t now = {NS_PER_SEC};
	struct channels *cs = channels_new();
	unsigned outcomes[REQUESTS] = {0};
	struct channel_decision d;

	for (uint64_t id = 0; id < REQUESTS; id++)
		channels_send(cs, &(struct channel_request){1, id, id % 2 ? CHANNEL_VALUE : CHANNEL_LEASE, "db", BYTES_LIT("{}")}, now);
	must(channels_next(cs, &d) && d.action == CHANNEL_OPEN);
	for (size_t at = 0; at < in.len; at += piece)
		channels_received(cs, d.channel, bytes_of(in.at + at, in.len - at < piece ? in.len - at : piece), now);
	channels_tick(cs, mono_add_ms(now, CHANNEL_ANSWER_MS));
	while (channels_next(cs, &d))
		if (d.action == CHANNEL_DONE)
			outcomes[d.id]++;
	for (size_t id = 0; id < REQUESTS; id++)
		must(outcomes[id] == 1);
	channels_free(cs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size == 0)
		return 0;
	check_frames(bytes_of(data + 1, size - 1));
	check_client(bytes_of(data + 1, size - 1), (size_t)data[0] + 1);
	return 0;
}
