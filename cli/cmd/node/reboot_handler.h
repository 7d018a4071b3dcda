/* SPDX-License-Identifier: Apache-2.0 */
/* reboot_handler.h: the recipient's side of `node reboot`. proto/diagnose/reboot.h describes the steps.
 *
 * It reads a JSON request from standard input, and prints a JSON reply:
 *
 *   {"action": "check"}       ->  {"ok": true, "boot_id", "drained", "holder", "warnings": [TEXT]}
 *   {"action": "reboot", ...} ->  {"ok": true}, after the reboot
 *
 * A failure is the reply {"ok": false, "reason"} with exit code 0, because the watcher would retry any other code.
 * The watcher stores such a request as failed. */
#ifndef P2POS_CLI_CMD_CLUSTER_REBOOT_HANDLER_H
#define P2POS_CLI_CMD_CLUSTER_REBOOT_HANDLER_H

#include "cli/cli.h"

/* `command` is the shell command that reboots this machine. Returns the exit code. */
int reboot_handler_run(struct cli *c, const char *command);

/* reboot_local.c: `node reboot` without servers, and `node reboot --resume`. Both return the exit code. */
int reboot_local_run(struct cli *c, int64_t timeout_ms);
int reboot_local_resume(struct cli *c);

#endif
