/* SPDX-License-Identifier: Apache-2.0 */
/* file_watch.h: reports that a file may have changed: it was written or replaced, or its symbolic link was changed.
 *
 * The directory is watched, so the file may be created later, deleted and created again. A change behind a chain of
 * links is not noticed. A caller that must see every change also has to poll. */
#ifndef P2POS_IO_FILE_WATCH_H
#define P2POS_IO_FILE_WATCH_H

#include "daemon/io/uv_loop.h"

struct file_watch;

/* Returns P2P_ERR_NOT_FOUND if the directory does not exist, or P2P_ERR_IO. */
int file_watch_open(struct loop *l, const char *path, void (*on_change)(void *arg), void *arg,
	struct file_watch **ret);
/* No callback follows. Accepts NULL. */
void file_watch_close(struct file_watch *w);

#endif
