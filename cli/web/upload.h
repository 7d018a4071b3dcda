/* SPDX-License-Identifier: Apache-2.0 */
/* upload.h: a file that comes piece by piece, in any order, into the open file that `file.new` has given: the bytes, and the
 * hash of each piece behind them. */
#ifndef P2POS_CLI_WEB_UPLOAD_H
#define P2POS_CLI_WEB_UPLOAD_H

#include "proto/base/bytes.h"

struct upload {
	int fd;        /* owned; -1: there is none */
	char name[32]; /* as the daemon calls it */
	uint64_t size;
};
#define UPLOAD_NONE {.fd = -1}

/* Takes the place of the one before. */
void upload_begin(struct upload *u, int take_fd, const char *name, uint64_t size);
/* It is complete, and the daemon's. */
void upload_end(struct upload *u);
/* Nobody goes on with it: what it has filled of the disk is given back. */
void upload_give_up(struct upload *u);

/* `which` is "NAME/NUMBER", numbers from 0 on. 0, P2P_ERR_NOT_FOUND when that is another upload, P2P_ERR_INVALID, P2P_ERR_FULL,
 * P2P_ERR_IO. */
int upload_put(const struct upload *u, struct bytes which, struct bytes piece);

#endif
