/* SPDX-License-Identifier: Apache-2.0 */
/* file_save.h: replaces a small file in libuv's thread pool, so that a slow disk does not block the event loop. */
#ifndef P2POS_IO_FILE_SAVE_H
#define P2POS_IO_FILE_SAVE_H

#include <sys/types.h>

#include "daemon/io/uv_loop.h"
#include "proto/base/bytes.h"

/* `err` is the result of file_replace(). Called once, never from inside file_save(). */
typedef void file_saved_fn(void *arg, int err);

/* Copies `path` and `text`. Files are written one at a time, in the order of the calls. `on_done` may be NULL. */
void file_save(struct loop *l, const char *path, struct bytes text, mode_t mode, file_saved_fn *on_done, void *arg);

#endif
