/* SPDX-License-Identifier: Apache-2.0 */
/* file_code.h: a code that lets a member fetch a file, such as "a3c5h-r4rbv-67yr2-1haqs-nf2w0".
 *
 * It contains a secret of 96 random bits, 16 bits of the hash of the node that has the file, so that only that node
 * is asked, and a 13-bit checksum against typing errors. The alphabet has digits and letters except i, l, o and u.
 * The parser also accepts those four, capitals, and spaces instead of dashes. */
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
/* Returns 0, or P2P_ERR_INVALID if the code is incomplete or mistyped. */
int file_code_parse(struct bytes text, struct file_code *ret);

/* Returns true if `holder` may have issued the code. */
bool file_code_matches_node(const struct file_code *c, const struct peer_id *holder);
/* Computes the proof that `requester` sends to `holder` instead of the secret. It is useless for any other pair of
 * nodes. */
void file_code_proof(
	const struct file_code *c, const struct peer_id *requester, const struct peer_id *holder, struct file_hash *ret);

#endif
