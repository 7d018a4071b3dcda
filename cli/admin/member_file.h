/* SPDX-License-Identifier: Apache-2.0 */
/* member_file.h: reads a member list from a file, for `member set` and `member plan --set`. */
#ifndef P2POS_CLI_ADMIN_MEMBER_FILE_H
#define P2POS_CLI_ADMIN_MEMBER_FILE_H

#include <jansson.h>

#include "cli/cli.h"

/* The file has one peer id per line, and # starts a comment. A JSON array, or a snapshot with "members", is also
 * accepted. An invalid line is an error that names the line number, so that a typo cannot remove a member. Returns 0
 * and an array that the caller owns, or the exit code. */
int member_file_read(struct cli *c, const char *where, json_t **ret);

#endif
