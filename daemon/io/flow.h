/* SPDX-License-Identifier: Apache-2.0 */
/* flow.h: bytes in order to and from one other end, over TCP or a Unix socket alike.
 *
 * Born by tcp_listen(), tcp_dial() (uv_tcp.h) and pipe_listen() (uv_pipe.h); whoever gets one closes
 * it. It reads nothing until flow_start(). Writes go to the kernel at once as far as it takes
 * them; the rest is kept here, so the owner offers more only while flow_queued() is small. */
#ifndef P2POS_IO_FLOW_H
#define P2POS_IO_FLOW_H

#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"

#define FLOW_SOON_BYTES_MAX  (64u * 1024)        /* gathered during a turn */
#define FLOW_QUEUE_BYTES_MAX (16u * 1024 * 1024) /* kept for one flow; beyond: flow_write() fails */
#define FLOW_FILES_MAX       2                   /* received and not taken yet; further ones are closed */

struct flow;

struct flow_handler {
	/* Arrived; `in` is borrowed until the call returns. */
	void (*on_data)(void *arg, struct bytes in);
	/* All that was kept has left. May be NULL. */
	void (*on_room)(void *arg);
	/* It is over: P2P_ERR_CLOSED for the other side's plain end, else what failed. Told once, the
	 * last callback; the flow still has to be closed. */
	void (*on_end)(void *arg, int err);
	/* Unix sockets only; may be NULL. The other side sends nothing more, but may still read. Writes continue to
	 * work, and on_end follows as soon as it has closed its socket. Without this, the end of input is the end. */
	void (*on_input_end)(void *arg);
};

/* Starts reading. `handler` is static; `arg` is handed to each callback. */
void flow_start(struct flow *f, const struct flow_handler *handler, void *arg);

/* Sends all of `data` or keeps it. P2P_ERR_FULL over FLOW_QUEUE_BYTES_MAX, P2P_ERR_CLOSED after an
 * error (on_end tells which). Never calls back. */
int flow_write(struct flow *f, struct bytes data);

/* The same at the end of this turn, in one piece with all that comes until then; what is written at once
 * goes after it. Beyond FLOW_SOON_BYTES_MAX nothing waits. */
int flow_write_soon(struct flow *f, struct bytes data);

/* Hands an open file over a Unix socket, with a space in front of what is written next. The file stays
 * the caller's, too. P2P_ERR_BUSY while bytes are kept, P2P_ERR_IO. */
int flow_give_file(struct flow *f, int fd);

/* The oldest open file that the other side passed over a Unix socket, now the caller's; -1 if there is none. */
int flow_take_file(struct flow *f);

/* The kernel takes about so many bytes that the other side has not, and no more: for one that may stop reading and stay. */
void flow_limit_unread(struct flow *f, int bytes);

/* TCP only: marks the packets that leave from now on. */
void flow_set_dscp(struct flow *f, uint8_t dscp);
/* TCP only: the bytes that the kernel has taken and the other side has not acknowledged. */
size_t flow_count_unacked(const struct flow *f);

/* Bytes kept because the kernel did not take them yet. */
size_t flow_queued(const struct flow *f);

/* Stops reading, so that the other side is slowed down by its own window; and goes on. */
void flow_pause(struct flow *f);
void flow_resume(struct flow *f);

/* Each later read takes at most `bytes` from the kernel, so that a handshake does not consume what follows it. */
void flow_limit_reads(struct flow *f, size_t bytes);

/* Prepares a flow for a new owner, who calls flow_start(): stops reading, lifts the limit on reads and resets the byte
 * counters. */
void flow_restart(struct flow *f);

/* Bytes so far: read, and taken by the kernel. */
uint64_t flow_bytes_in(const struct flow *f);
uint64_t flow_bytes_out(const struct flow *f);

/* Ends it. No callback follows, what the kernel has not taken is dropped, and the pointer is dead
 * when this returns. NULL is fine. */
void flow_close(struct flow *f);

/* The other side reads the end of the stream, but its writes still succeed. Drops what is kept. */
void flow_end_output(struct flow *f);

/* Ends it after what is kept has left, or after `linger_ms`. No callback follows either way. */
void flow_close_after_write(struct flow *f, int64_t linger_ms);

#endif
