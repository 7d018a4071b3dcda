/* SPDX-License-Identifier: Apache-2.0 */
/* description.h: prints tags, and the changes of a cluster description. */
#ifndef P2POS_CLI_UI_DESCRIPTION_H
#define P2POS_CLI_UI_DESCRIPTION_H

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

/* Prints a line for each entry of the array `key` in `result`. Those that are in effect already share one line. */
void description_show_changes(FILE *to, const json_t *result, const char *key);
/* Prints the heading and the tags in one line, if there are any. */
void description_show_tags(const char *heading, json_t *tags);
/* Does the plan change the tag `word`, which is KEY or KEY=VALUE? */
bool description_changes_tag(const json_t *plan, const char *word);

#endif
