/* SPDX-License-Identifier: Apache-2.0 */
/* private_copy.h: copies a received file or directory to where p2posd cannot change it. The source may change at any
 * time, so the caller must verify the copy. No link is followed. */
#ifndef P2POS_CLI_MESSAGES_PRIVATE_COPY_H
#define P2POS_CLI_MESSAGES_PRIVATE_COPY_H

#include <limits.h>
#include <sys/socket.h>

#include "cli/messages/file_source.h"

struct private_copy {
	const char *state_dir;
	struct ucred owner;  /* of the source, which is opened and removed with no more than that user's rights */
	uint64_t bytes_left; /* a larger source is EFBIG */
	void (*on_progress)(void *arg, uint64_t bytes);
	void *arg;
	char source[PATH_MAX], path[PATH_MAX]; /* set by private_copy_make() */
	int root;                              /* private */
};

/* Opens a path that p2posd has named. Returns as open() does. */
int private_copy_open_source(const struct private_copy *p, const char *source);
/* Makes a copy with the same name in a new directory below `state_dir`. Returns 0 or an errno. */
int private_copy_make(struct private_copy *p, const char *source);
/* Removes the source if the copy was made and is gone. Then removes the copy, and those of processes that have died. */
void private_copy_remove(struct private_copy *p);

#endif
