/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/diagnose/problem.h"

#include <assert.h>
#include <string.h>

static const struct problem rows[PROBLEM_COUNT] = {
#define X(id, name, severity, ...) [PROBLEM_##id] = {.code = (name), .level = PROBLEM_LEVEL_##severity, __VA_ARGS__},
	PROBLEM_LIST(X)
#undef X
};

const struct problem *problem_get(enum problem_id id)
{
	assert(id < PROBLEM_COUNT);
	return &rows[id];
}

enum problem_id problem_parse(const char *name)
{
	for (enum problem_id id = 0; id < PROBLEM_COUNT; id++)
		if (strcmp(name, rows[id].code) == 0 || (rows[id].alias && strcmp(name, rows[id].alias) == 0))
			return id;
	return PROBLEM_UNKNOWN_ALERT;
}

const char *problem_level_name(enum problem_level level)
{
	static const char *const names[] = {[PROBLEM_LEVEL_CRITICAL] = "critical",
		[PROBLEM_LEVEL_WARNING] = "warning",
		[PROBLEM_LEVEL_NOTE] = "note",
		[PROBLEM_LEVEL_EXTERNAL] = "external"};

	return names[level];
}

const char *problem_get_noun(enum problem_id id)
{
	return rows[id].noun ? rows[id].noun : "service";
}

static bool names_problem(enum problem_id cause, enum problem_id effect)
{
	const char *code = rows[effect].code;
	const size_t len = strlen(code);

	for (const char *at = rows[cause].causes; at && *at; at += strcspn(at, " "), at += strspn(at, " "))
		if (strncmp(at, code, len) == 0 && (at[len] == ' ' || at[len] == '\0'))
			return true;
	return false;
}

bool problem_causes(enum problem_id cause, enum problem_id effect)
{
	if (!rows[cause].causes || cause == effect)
		return false;
	if (strcmp(rows[cause].causes, "*") == 0)
		return effect != PROBLEM_UNCONFIGURED && !rows[effect].is_local && !names_problem(effect, cause);
	return names_problem(cause, effect);
}

unsigned problem_get_wait_min(enum problem_id id)
{
	const struct problem *p = problem_get(id);

	if (p->level > PROBLEM_LEVEL_WARNING || p->event || p->is_intended)
		return 0;
	return p->wait_min ? p->wait_min : 1;
}
