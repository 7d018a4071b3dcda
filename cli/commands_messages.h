/* SPDX-License-Identifier: Apache-2.0 */
/* commands_messages.h: the section of the command table for messages, contacts, groups and files. */
#ifndef P2POS_CLI_COMMANDS_MESSAGES_H
#define P2POS_CLI_COMMANDS_MESSAGES_H

#include "cli/commands.h"

extern const struct cli_section cli_message_commands;

#endif
