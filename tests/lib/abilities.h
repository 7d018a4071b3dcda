/* SPDX-License-Identifier: Apache-2.0 */
/* abilities.h: skips a test that this machine does not permit. tests/lib/abilities has the names and the probes. */
#ifndef P2POS_TESTS_LIB_ABILITIES_H
#define P2POS_TESTS_LIB_ABILITIES_H

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tests/lib/p2ptest.h"

/* Prints the reason if it is missing. Unit tests run in the root of the source tree. */
static inline bool has_ability(const char *name)
{
	char *argv[] = {"tests/lib/abilities", (char *)name, NULL};
	int status;
	pid_t pid;

	assert_int_equal(posix_spawn(&pid, argv[0], NULL, NULL, argv, environ), 0);
	assert_int_equal(waitpid(pid, &status, 0), pid);
	assert_true(WIFEXITED(status));
	assert_in_range(WEXITSTATUS(status), 0, 1);
	return WEXITSTATUS(status) == 0;
}

static inline void require_ability(const char *name)
{
	if (!has_ability(name))
		skip();
}

#endif
