/* SPDX-License-Identifier: Apache-2.0 */
/* file_upload.h: hands a file, a directory or standard input to the daemon, for `file send` and `msg send --file`.
 * Functions return 0, or an exit code after the error was printed. */
#ifndef P2POS_CLI_MESSAGES_FILE_UPLOAD_H
#define P2POS_CLI_MESSAGES_FILE_UPLOAD_H

#include <jansson.h>

#include "cli/cli.h"
#include "proto/messages/file_pack.h"

#define FILE_UPLOAD_KEEP_MS (10 * 60000) /* for file.send and file.code, which wait for the daemon's disk */

/* Appends the name of what `path` refers to. Offers are UTF-8, so any other byte is percent-encoded. */
void file_upload_derive_name(const char *path, struct buf *out);

/* Checks that `path` ("-": standard input) can be sent as `name` (NULL: its own name), without reading its content. */
int file_upload_check(struct cli *c, const char *path, const char *name);

/* Copies it to the daemon. `ret_params` are the parameters of file.send or file.code that describe it. */
int file_upload(struct cli *c, const char *path, const char *name, struct file_offer *ret_offer, json_t **ret_params);

/* Like file_upload(), for `count` small files as one pack. `ret_files` gets an entry for each. */
int file_upload_pack(
	struct cli *c, char *const *paths, size_t count, struct file_offer *ret_files, json_t **ret_params);

/* A file that is uploaded several times, because each upload serves one call of file.send. Set `fd` to -1 at first. */
struct file_upload {
	struct file_offer offer;
	json_t *params; /* like `ret_params` above, for the latest upload */
	int fd;         /* of the daemon's copy, which stays readable after the daemon has deleted it */
};

/* Only the first call reads `path`. Later calls copy the previous upload, so the content stays the same. */
int file_upload_next(struct cli *c, const char *path, const char *name, struct file_upload *u);
void file_upload_deinit(struct file_upload *u);

#endif
