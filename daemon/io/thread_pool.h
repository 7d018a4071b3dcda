/* SPDX-License-Identifier: Apache-2.0 */
/* thread_pool.h: runs blocking work, such as disk I/O, in libuv's thread pool. The threads start on first use. */
#ifndef P2POS_IO_THREAD_POOL_H
#define P2POS_IO_THREAD_POOL_H

#include "daemon/io/uv_loop.h"

/* Runs `work` on another thread, and then `done` on the event loop. `done` runs exactly once, never from inside this
 * call, and at the latest during loop_free(). No other code may access the data of `work` in the meantime. */
void thread_pool_run(struct loop *l, void (*work)(void *arg), void (*done)(void *arg), void *arg);

#endif
