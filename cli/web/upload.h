/* SPDX-License-Identifier: Apache-2.0 */
/* upload.h: writes a file whose pieces arrive in any order into the descriptor returned by `file.new`. The content
 * comes first, followed by the hash of each piece. */
#ifndef P2POS_CLI_WEB_UPLOAD_H
#define P2POS_CLI_WEB_UPLOAD_H

#include "proto/base/bytes.h"

struct upload {
	int fd;        /* owned; -1 if no upload is in progress */
	char name[32]; /* assigned by the daemon */
	uint64_t size;
};
#define UPLOAD_NONE {.fd = -1}

/* Starts an upload, and abandons the previous one. */
void upload_begin(struct upload *u, int take_fd, const char *name, uint64_t size);
/* Closes a complete upload. The file now belongs to the daemon. */
void upload_end(struct upload *u);
/* Abandons an upload and frees its disk space. */
void upload_give_up(struct upload *u);

/* Writes one piece. `which` is "NAME/NUMBER", counted from 0. Returns 0, P2P_ERR_NOT_FOUND if NAME is not the current
 * upload, P2P_ERR_INVALID, P2P_ERR_FULL or P2P_ERR_IO. */
int upload_put(const struct upload *u, struct bytes which, struct bytes piece);

#endif
