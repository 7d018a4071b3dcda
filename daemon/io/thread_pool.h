/* SPDX-License-Identifier: Apache-2.0 */
/* thread_pool.h: work that would hold up the loop, such as reading from a disk, on a thread of libuv's, which is there from
 * the first time on. */
#ifndef P2POS_IO_THREAD_POOL_H
#define P2POS_IO_THREAD_POOL_H

#include "daemon/io/uv_loop.h"

/* Runs `work` on another thread, then `done` on the loop: always, once, never from inside, at the latest from loop_free().
 * What `work` touches nobody else touches meanwhile. */
void thread_pool_run(struct loop *l, void (*work)(void *arg), void (*done)(void *arg), void *arg);

#endif
