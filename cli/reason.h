/* SPDX-License-Identifier: Apache-2.0 */
/* reason.h: warns if no request of rpc.c has carried --reason. Call it after the command has succeeded. */
#ifndef P2POS_CLI_REASON_H
#define P2POS_CLI_REASON_H

#include "cli/cli.h"

void reason_warn_if_ignored(const struct cli *c);

#endif
