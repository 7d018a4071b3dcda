/* SPDX-License-Identifier: Apache-2.0 */
/* commands.h: the commands that p2posctl passes on to p2pos-supervisor. Each returns the exit code. */
#ifndef P2POS_SUPERVISOR_COMMANDS_H
#define P2POS_SUPERVISOR_COMMANDS_H

#include "cli/cli.h"

struct definition;

int cmd_service_run(struct cli *c);     /* loop.c */
int cmd_service_add(struct cli *c);     /* add.c */
int cmd_service_set(struct cli *c);     /* add.c */
int cmd_service_reload(struct cli *c);  /* reload.c */
int cmd_service_export(struct cli *c);  /* add.c */
int cmd_service_remove(struct cli *c);  /* add.c */
int cmd_service_cleanup(struct cli *c); /* add.c */
int cmd_service_sandbox(struct cli *c); /* sandbox.c */

/* Steps that they share. Each returns 0, or the exit code of an error that has been printed. */

/* Writes the sandbox of the command's service if `d` allows one, and otherwise removes it. `d` may be NULL. */
int sandbox_update(struct cli *c, const struct definition *d, bool *ret_is_changed);

/* Does the definition run no commands? `d` may be NULL. */
bool sandbox_fits(const struct definition *d);
bool sandbox_exists(const char *service);

/* removal_preview.c: prints what cmd_service_remove() would do. Returns the exit code. */
int removal_preview(struct cli *c, const char *service, const char *path);

#endif
