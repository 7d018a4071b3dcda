/* SPDX-License-Identifier: Apache-2.0 */
/* field.h: the option --field. A wrong path must not make a completed change look like a failure, because a script
 * would repeat the change. It is therefore refused beforehand where the result is declared. */
#ifndef P2POS_CLI_UI_FIELD_H
#define P2POS_CLI_UI_FIELD_H

#include <jansson.h>

#include "cli/cli.h"

/* Returns CLI_USAGE, after printing the error, if the command changes something and its result cannot have the field.
 * `words` name the command. */
int field_check(struct cli *c, const char *words);

/* Reports that the result lacks the field. Returns CLI_FAILED for a query, and the command's own `code` for a change.
 */
int field_report_missing(struct cli *c, const json_t *result, int code);

#endif
