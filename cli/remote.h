/* SPDX-License-Identifier: Apache-2.0 */
/* remote.h: which commands accept --host.
 *
 * Invariant: with --host, all state of the node comes from the server. A command may use the keys, definitions
 * and drafts that the user names, but no file, socket or process of a node on this machine. A command refuses --host
 * unless remote.c lists it. */
#ifndef P2POS_CLI_REMOTE_H
#define P2POS_CLI_REMOTE_H

#include "cli/cli.h"

/* Whether the command accepts --host, at least with some of its options. */
bool remote_accepts(const struct cli_command *command);

/* Refuses a command line that cannot run with --host, and otherwise connects to the server. Returns 0, or the exit
 * code of an error that has been printed. */
int remote_begin(struct cli *c);

/* Whether the command line has --host and needs the server's own files. remote_begin() then does not connect, and
 * remote_run() takes the place of the command. It returns the exit code. */
bool remote_runs_on_server(const struct cli *c);
int remote_run(struct cli *c);

#endif
