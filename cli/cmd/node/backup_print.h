/* SPDX-License-Identifier: Apache-2.0 */
/* backup_print.h: the output that `node backup` and `node restore` share. */
#ifndef P2POS_CLI_CMD_BACKUP_PRINT_H
#define P2POS_CLI_CMD_BACKUP_PRINT_H

#include <jansson.h>

#include "cli/cli.h"

/* Prints a result of backup_describe(), and warns of what the backup lacks. */
void backup_print(const struct cli *c, const json_t *result);

/* Tells p2posd that a backup has been saved. */
void backup_report_saved(struct cli *c);

#endif
