/* SPDX-License-Identifier: Apache-2.0 */
/* commands_sections.h: the sections of the command table, and the options that they share. */
#ifndef P2POS_CLI_COMMANDS_SECTIONS_H
#define P2POS_CLI_COMMANDS_SECTIONS_H

#include "cli/commands.h"

#define MANY CLI_ARGS_MAX

#define OPT_DRY_RUN     {"dry-run", NULL, "show what would change, without changing anything", 0, false}
#define OPT_NON_VOTING  {"non-voting", NULL, "add the nodes as members that do not count for the quorum", 0, false}

extern const struct cli_section cli_admin_commands;
extern const struct cli_section cli_message_commands;

#endif
