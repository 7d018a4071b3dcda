/* SPDX-License-Identifier: Apache-2.0 */
/* file_code.h: what somebody is told to get a file: "a3c5h-r4rbv-67yr2-1haqs-nf2w0".
 *
 * In it are 96 random bits, which are the secret; 16 bits of the hash of the node that has the file, so that only that one
 * is asked; and 13 that catch a typing error. Figures and letters, but for i, l, o and u: who writes those is
 * understood, too, as are capitals, and blanks for the dashes. */
#ifndef P2POS_MESSAGES_FILE_CODE_H
#define P2POS_MESSAGES_FILE_CODE_H

#include "proto/base/rng.h"
#include "proto/messages/file.h"

#define FILE_CODE_TEXT_SIZE 30

struct file_code {
	uint8_t secret[12];
	uint16_t node;
};

void file_code_make(struct file_code *ret, const struct peer_id *holder, struct rng *rng);
/* `to` has FILE_CODE_TEXT_SIZE bytes. Returns `to`. */
char *file_code_text(const struct file_code *c, char *to);
/* P2P_ERR_INVALID: something of it is missing or wrong. */
int file_code_parse(struct bytes text, struct file_code *ret);

/* May it be a code of this node? */
bool file_code_matches_node(const struct file_code *c, const struct peer_id *holder);
/* What `asker` shows to `holder` instead of the secret; of no use to anybody else. */
void file_code_proof(const struct file_code *c, const struct peer_id *asker, const struct peer_id *holder, struct file_hash *ret);

#endif
