/* SPDX-License-Identifier: Apache-2.0 */
/* systemctl.h: runs systemctl and waits for it. `unit` and `option` may be NULL. */
#ifndef P2POS_SUPERVISOR_SYSTEMCTL_H
#define P2POS_SUPERVISOR_SYSTEMCTL_H

#include "cli/cli.h"
#include "cli/process/child.h"

struct child_result try_systemctl(const char *verb, const char *unit, const char *option);
/* Returns 0, or the exit code of an error that has been printed. */
int run_systemctl(struct cli *c, const char *verb, const char *unit, const char *option);

#endif
