/* SPDX-License-Identifier: Apache-2.0 */
/* emulator.h: skips a test that needs a kernel feature which qemu-user does not pass through. */
#ifndef P2POS_TESTS_LIB_EMULATOR_H
#define P2POS_TESTS_LIB_EMULATOR_H

#include <stdlib.h>
#include <sys/prctl.h>

#include "tests/lib/p2ptest.h"

static inline void skip_without(const char *feature)
{
	print_message("needs %s, which this kernel or emulator lacks\n", feature);
	skip();
}

/* Never skips without an emulator, where a missing feature must fail the test. */
static inline void require_subreaper(void)
{
	const char *emulator = getenv("P2POS_EMULATOR");

	if (emulator && *emulator && prctl(PR_GET_CHILD_SUBREAPER, &(int){0}) != 0)
		skip_without("PR_SET_CHILD_SUBREAPER");
}

#endif
