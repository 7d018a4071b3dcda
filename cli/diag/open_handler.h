/* SPDX-License-Identifier: Apache-2.0 */
/* open_handler.h: the warning about a handler that every member can run without an admin's signature. */
#ifndef P2POS_CLI_DIAG_OPEN_HANDLER_H
#define P2POS_CLI_DIAG_OPEN_HANDLER_H

#include "cli/cli.h"

#define OPEN_HANDLER_TEXT "accepts unsigned commands from every member"

/* Does this value of --from match every member that can send a message? */
bool open_handler_matches_all(const char *from);

/* Prints the warning if it applies to this run of `msg watch --exec`. */
void open_handler_warn(const struct cli *c);

#endif
