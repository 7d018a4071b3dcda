/* SPDX-License-Identifier: Apache-2.0 */
/* member_file.h: a list of members out of a file, for `member set` and `member plan --set`. */
#ifndef P2POS_CLI_ADMIN_MEMBER_FILE_H
#define P2POS_CLI_ADMIN_MEMBER_FILE_H

#include <jansson.h>

#include "cli/cli.h"

/* One id a line, # begins a comment; a JSON array, or a snapshot with its "members", is taken too. A line
 * that cannot be an id is refused by its number: nobody is put out by a letter too much. 0 with `ret`, an
 * array (owned by the caller), or the exit code. */
int member_file_read(struct cli *c, const char *where, json_t **ret);

#endif
