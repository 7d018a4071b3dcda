/* SPDX-License-Identifier: Apache-2.0 */
/* seeds.h: which seeds a simulation runs: in the environment SEED=n means that one alone, SEEDS=n so many
 * of them, SEEDS=5000-5999 those, SEEDS=5000- the default number from there on.
 * SAMPLE=1 shortens the default run, for slow builds. */
#ifndef P2POS_TESTS_LIB_SEEDS_H
#define P2POS_TESTS_LIB_SEEDS_H

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/p2ptest.h"

/* SIM_TEST=PATTERN runs only the matching tests. */
__attribute__((constructor)) static void seeds_select_tests(void)
{
	cmocka_set_test_filter(getenv("SIM_TEST"));
}

/* The command that runs one of them again, for printf. */
#define SEEDS_AGAIN "%sSEED=%llu %s"
#define SEEDS_AGAIN_OF(seed)                                                                       \
	seeds_setting(), (unsigned long long)(seed), program_invocation_name

/* What else the run depends on. */
static inline const char *seeds_setting(void)
{
	static char text[64];
	const char *nodes = getenv("NODES"), *signatures = getenv("SIGNATURES");

	(void)snprintf(text, sizeof(text), "%s%s%s%.8s%s", signatures ? "SIGNATURES=" : "", signatures ? "real " : "",
		nodes ? "NODES=" : "", nodes ? nodes : "", nodes ? " " : "");
	return text;
}

static inline uint64_t seeds_first(void)
{
	const char *only = getenv("SEED"), *many = getenv("SEEDS");

	return only ? strtoull(only, NULL, 10) : many && strchr(many, '-') ? strtoull(many, NULL, 10) : 1;
}

static inline bool sample_only(void)
{
	return getenv("SAMPLE") != NULL;
}

/* How many of `count` seeds, cases or nodes this run uses: all, or a quarter with SAMPLE=1. */
static inline unsigned sample_count(unsigned count)
{
	return sample_only() ? (count + 3) / 4 : count;
}

/* One behind the last of `count`. */
static inline uint64_t seeds_end(unsigned count)
{
	const char *many = getenv("SEEDS"), *last = many ? strchr(many, '-') : NULL;

	if (getenv("SEED"))
		return seeds_first() + 1;
	if (last && last[1])
		return strtoull(last + 1, NULL, 10) + 1;
	return seeds_first() + (many && !last ? strtoull(many, NULL, 10) : sample_count(count));
}

#endif
