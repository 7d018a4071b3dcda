/* SPDX-License-Identifier: Apache-2.0 */
/* file_pack.h: several small files under one offer, which share its messages, round trips and disk flushes. Pure.
 *
 * A *pack* is transferred like one file: the contents of its files, one after the other. The body of its offer has a
 * further line for each file, "MEDIA-TYPE<tab>ROOT SIZE NAME". */
#ifndef P2POS_MESSAGES_FILE_PACK_H
#define P2POS_MESSAGES_FILE_PACK_H

#include "proto/messages/file.h"

#define FILE_PACK_FILES_MAX 100
#define FILE_PACK_BYTES_MAX 65536 /* of each file */

struct file_list {
	size_t count;
	struct file_offer at[FILE_PACK_FILES_MAX];
};

/* Appends the line of `file` to `lines`, after a line break if it has one already. */
void file_pack_add(struct buf *lines, const struct file_offer *file);
/* Lists the files that the offer `m` brings: those of its pack, or its only one. Returns 0 or P2P_ERR_INVALID. */
int file_offer_list(const struct message *m, struct file_list *ret);
/* True if `content` is that of `file`, which belongs to a pack. */
bool file_pack_matches(const struct file_offer *file, struct bytes content);

#endif
