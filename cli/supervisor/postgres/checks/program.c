/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/checks/program.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/server/tree.h"
#include "proto/base/number.h"

#define QUIET_SEC             2  /* without a change to the programs or libraries, the upgrade counts as complete */
#define REHEARSAL_VERSION_MIN 15 /* the first in which `postgres -C` can compute a setting as a start does */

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

/* PostgreSQL locks the data directory, so it gets one with links to everything but the lock file. */
static bool link_datadir(const struct pg_server *s, const char *to)
{
	DIR *dir = opendir(s->datadir);
	bool ok = dir && mkdir(to, 0700) == 0;

	for (const struct dirent *e; ok && (e = readdir(dir));)
		if (fnmatch("@(.|..|postmaster.*)", e->d_name, FNM_EXTMATCH) != 0)
			ok = symlink(pg_path_in(s->datadir, e->d_name).text, pg_path_in(to, e->d_name).text) == 0;
	if (dir)
		(void)closedir(dir);
	return ok;
}

static bool run_rehearsal(struct pg_server *s, const char *dir, bool skips_tls)
{
	char config[PATH_MAX + 24], data[PATH_MAX + 24];
	const char *argv[] = {"postgres", "-C", "shared_memory_size", "-D", dir, config, data, "--lc_messages=C",
		skips_tls ? "--ssl=off" : NULL, NULL};
	const char *error;

	(void)snprintf(config, sizeof(config), "--config_file=%s", s->config.text);
	(void)snprintf(data, sizeof(data), "--data_directory=%s", dir);
	if (pg_run(s, &(struct pg_program){argv, .timeout_ms = PG_QUERY_MS, .variables = pg_read_environment(s)}))
		return true;
	error = strstr(buf_cstr(&s->errors), "FATAL");
	if (!error)
		return false;
	/* These come from the scratch directory. */
	if (strstr(error, "lock file") || strstr(error, "\"../"))
		return true;
	return pg_fail(s, "%.*s", (int)strcspn(error, "\n"), error);
}

bool pg_rehearse_start(struct pg_server *s, const char *scratch)
{
	struct pg_path dir = pg_path_in(s->statedir, scratch);
	bool has_passphrase, ok;

	/* This fails if the program rejects the configuration. */
	if (!pg_read_setting(s, "ssl_passphrase_command"))
		return false;
	has_passphrase = s->output.len > 0;
	if (number_first(s->version) < REHEARSAL_VERSION_MIN)
		return true;
	ok = !pg_remove_tree(s, dir.text) || !link_datadir(s, dir.text) || run_rehearsal(s, dir.text, has_passphrase);
	(void)pg_remove_tree(s, dir.text);
	return ok;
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
	return pg_rehearse_start(s, "upgrade-test") ? PG_PROGRAM_RENEWABLE : PG_PROGRAM_REPLACED;
}
