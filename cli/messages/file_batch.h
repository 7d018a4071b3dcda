/* SPDX-License-Identifier: Apache-2.0 */
/* file_batch.h: offers several files together, so that they share the disk flushes and the round trips. */
#ifndef P2POS_CLI_MESSAGES_FILE_BATCH_H
#define P2POS_CLI_MESSAGES_FILE_BATCH_H

#include "cli/messages/file_upload.h"

/* A batch ends at any of these limits, and the remaining paths need another one. */
#define FILE_BATCH_PATHS_MAX  100        /* also the limit of one command */
#define FILE_BATCH_BYTES_MAX  (16 << 20) /* the last file may exceed it; the spool must hold the whole batch */
#define FILE_BATCH_OFFERS_MAX 500        /* likewise; p2posd buffers their events until the batch is offered */

struct file_batch {
	size_t count; /* of the paths that were uploaded */
	struct file_offer offers[FILE_BATCH_PATHS_MAX];
	/* The entries of the results of file.send in the order of the paths, with the name in the inbox as `file`. The
	 * names in a batch differ, because p2posd can store concurrent offers in any order. */
	json_t *messages, *failed;
};

/* Uploads at least the first of `paths` and offers it with `params`, which has the other parameters of file.send.
 * With `may_pack`, a run of small files is a batch of its own with one offer, whose ID their entries share.
 * Returns 0, or an exit code after the first error was printed. In both cases, `ret` lists what was offered, and the
 * caller frees its two arrays. */
int file_batch_send(
	struct cli *c, char *const *paths, size_t count, json_t *params, bool may_pack, struct file_batch *ret);
/* Returns the file of an entry of `messages`. */
const struct file_offer *file_batch_get_offer(const struct file_batch *b, const json_t *message);

#endif
