/* SPDX-License-Identifier: Apache-2.0 */
/* risks.h: arranges the fields `forecast` and `problems` of node.status for `status`, `explain` and `top`.
 * The daemon makes every judgement. This module only groups and shortens. */
#ifndef P2POS_CLI_UI_RISKS_H
#define P2POS_CLI_UI_RISKS_H

#include "cli/ui/top.h"

#define RISKS_NAMES_MAX   3 /* servers in one line; further ones are counted */
#define RISKS_REASONS_MAX 3 /* lines; one more counts the remaining servers */

/* Returns a new array of lines such as "web1 and web2 must not fail: the cluster would lose quorum". */
json_t *risks_describe_forecast(const json_t *status);

bool risks_are_reported(const json_t *status);

struct risk {
	const char *code, *text;
	const char *subject; /* may be NULL */
	const char *remedy;  /* NULL if there is none, or if an earlier entry has the same */
	bool is_note;
	bool is_in_verdict; /* the text adds nothing to it */
	bool is_in_service; /* a line in `service_problems` of node.explain stands for it */
	bool is_cause;      /* the first line of node.explain has the text */
	bool is_in_remedies; /* node.explain has the remedy */
};

struct risks {
	struct risk *at; /* the most serious first */
	size_t count;
};

/* Offline members are left out, because each view has a place for them. */
struct risks risks_list(const struct top *t);
void risks_deinit(struct risks *list);

/* Returns a new object with the arrays `problems`, `notes` and `remedies`, which `explain` prints. They leave out what
 * its verdict, its cause and its services say. */
json_t *risks_list_sections(const struct top *t);

#endif
