/* SPDX-License-Identifier: Apache-2.0 */
/* remedy.h: the parts of a remedy or hint, which has the form "purpose: COMMAND; other purpose: COMMAND". */
#ifndef P2POS_DIAGNOSE_REMEDY_H
#define P2POS_DIAGNOSE_REMEDY_H

#include <jansson.h>

/* Returns the colon and space before the first command, or NULL. */
char *remedy_find_command(char *text);

/* Appends a Step (rpc-methods.md) to `steps` for each part of `remedy`, which may be NULL. */
void remedy_add_steps(json_t *steps, const char *remedy);

#endif
