/* SPDX-License-Identifier: Apache-2.0 */
/* The commands that need a service's resources run in p2pos-supervisor, which gets the same command line. */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cmd.h"
#include "cli/ui/out.h"

#define PROGRAM "p2pos-supervisor"

int cmd_supervisor(struct cli *c)
{
	/* Relative to this program: in a build tree, and as installed. */
	static const char *const places[] = {PROGRAM, "../libexec/p2pos/" PROGRAM};
	char self[PATH_MAX], path[PATH_MAX + 64];
	int err = ENOENT;

	/* Not /proc/self/exe, because /proc may be missing. */
	if (!realpath((const char *)getauxval(AT_EXECFN), self)) /* NOLINT(performance-no-int-to-ptr) */
		return out_fail(c, CLI_SOFTWARE, NULL, "cannot find the path of p2posctl: %s", strerror(errno));
	*strrchr(self, '/') = '\0';
	umask(c->caller_umask);
	(void)signal(SIGPIPE, c->caller_ignores_sigpipe ? SIG_IGN : SIG_DFL);
	c->command_line[0] = PROGRAM;
	for (size_t i = 0; i < sizeof(places) / sizeof(places[0]) && err == ENOENT; i++) {
		(void)snprintf(path, sizeof(path), "%s/%s", self, places[i]);
		execv(path, c->command_line);
		err = errno;
	}
	return out_fail(c, CLI_SOFTWARE, NULL, "cannot run %s: %s; install p2pos again", path, strerror(err));
}
