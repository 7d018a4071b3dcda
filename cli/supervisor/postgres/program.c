/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/program.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"

#define QUIET_SEC 2 /* without a change to the programs or libraries, the upgrade counts as complete */

/* A comparison with the installed file would restart the server for ever if that file is a wrapper. */
static bool is_replaced(pid_t pid)
{
	char link[32], target[PATH_MAX] = "";

	(void)snprintf(link, sizeof(link), "/proc/%d/exe", (int)pid);
	return readlink(link, target, sizeof(target) - 1) > 0 && fnmatch("* (deleted)", target, 0) == 0;
}

static bool is_changing(const char *dir)
{
	struct stat st;

	return stat(dir, &st) == 0 && llabs(cli_now().sec - st.st_mtime) < QUIET_SEC;
}

enum pg_program_state pg_inspect_program(struct pg_server *s, pid_t postmaster, bool may_restart)
{
	if (!is_replaced(postmaster))
		return PG_PROGRAM_CURRENT;
	if (!may_restart)
		return PG_PROGRAM_REPLACED;
	if (is_changing(s->bindir) || is_changing(pg_path_in(s->bindir, "../lib").text))
		return PG_PROGRAM_REPLACED;
	if (!pg_has_right_version(s))
		return PG_PROGRAM_REPLACED;
	/* This fails if the new program rejects the configuration. */
	return pg_read_setting(s, "port") ? PG_PROGRAM_RENEWABLE : PG_PROGRAM_REPLACED;
}
