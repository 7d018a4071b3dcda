/* SPDX-License-Identifier: Apache-2.0 */
/* history_problem.h: the facts of the timeline events `problem` and `problem_ended`. They are kept in the event's
 * `reason`, as "CODE[ SUBJECT]: TEXT", which every release stores, passes on and prints. */
#ifndef P2POS_P2POS_HISTORY_PROBLEM_H
#define P2POS_P2POS_HISTORY_PROBLEM_H

#include "proto/p2pos/history.h"

/* Longer strings are cut. */
struct history_problem {
	char code[40];
	char subject[65]; /* may be empty */
	char text[HISTORY_TEXT_MAX];
};

/* Replaces what the format cannot hold with '?'. */
struct history_problem history_make_problem(const char *code, const char *subject, const char *text);
/* Returns `to`. */
const char *history_problem_text(const struct history_problem *p, char to[HISTORY_TEXT_MAX]);
/* Returns false if `reason` has another format. */
bool history_read_problem(struct bytes reason, struct history_problem *ret);

#endif
