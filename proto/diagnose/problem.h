/* SPDX-License-Identifier: Apache-2.0 */
/* problem.h: the rows of problem_list.h. */
#ifndef P2POS_DIAGNOSE_PROBLEM_H
#define P2POS_DIAGNOSE_PROBLEM_H

#include <stdbool.h>

#include "proto/diagnose/problem_list.h"

enum problem_id {
#define X(id, ...) PROBLEM_##id,
	PROBLEM_LIST(X)
#undef X
		PROBLEM_COUNT
};

enum problem_level {
	PROBLEM_LEVEL_CRITICAL,
	PROBLEM_LEVEL_WARNING,  /* it needs an operator */
	PROBLEM_LEVEL_NOTE,     /* it needs none, or it is the cause of a problem that has its own row */
	PROBLEM_LEVEL_EXTERNAL, /* only a Prometheus rule detects it */
};

struct problem {
	const char *code;
	/* Either a summary, or what follows "NOUN NAME" and "NOUN NAME and N more". The default noun is "service". */
	const char *summary, *noun, *one, *many;
	const char *remedy; /* %s is the subject; NULL if there is nothing to do */
	const char *alias;  /* another released name, of an alert or a finding */
	const char *rules;  /* its Prometheus rules, separated by spaces; NULL: P2posProblem, unless it is a note */
	const char *event;  /* the notification that covers it; NULL: `problem`, unless it is a note */
	/* The codes that it causes or includes, separated by spaces; "*" for all that are not local. While it is
	 * listed, those need no action of their own. Between two problems of a service, this holds only for the same
	 * service. */
	const char *causes;
	enum problem_level level;
	unsigned wait_min; /* how long it lasts before the notification `problem`; 0 means 1 */
	bool is_local;     /* each server has its own; otherwise the voters all see the same one */
	bool is_first_hand; /* it is not local, but a server needs neither a vote nor quorum to be sure of it */
	bool is_intended;  /* an operator has caused it, so neither `problem` nor P2posProblem reports it */
};

const struct problem *problem_get(enum problem_id id);
/* Finds a code or an alias. Returns PROBLEM_UNKNOWN_ALERT for any other name. */
enum problem_id problem_parse(const char *name);
const char *problem_level_name(enum problem_level level);
const char *problem_get_noun(enum problem_id id);
/* Whether `cause` names `effect` in its `causes`. A "*" does not include the problems that name `cause`. */
bool problem_causes(enum problem_id cause, enum problem_id effect);
/* The minutes until the notification `problem`; 0 if this row never causes one. */
unsigned problem_get_wait_min(enum problem_id id);

#endif
