/* SPDX-License-Identifier: Apache-2.0 */
/* start.c: starts a standby. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "cli/cli.h"
#include "cli/supervisor/postgres/server/promotion_marker.h"
#include "cli/supervisor/postgres/server/server.h"
#include "cli/process/cgroup.h"

#define UNIT_POLL_MS 100
#define OPEN_MS      5000 /* a server that takes longer to open may need a repair, or another primary */

enum { DEBIAN_WORDS = 4, PLAIN_WORDS = 7, WORDS_MAX = PLAIN_WORDS + 2 * PG_MINIMUMS + 1 };

static bool run_start(struct pg_server *s, const char *const *argv, bool is_system)
{
	struct pg_program start = {argv, is_system, .timeout_ms = OPEN_MS, .starts_server = true};

	return pg_run(s, &start) || pg_find_postmaster(s).pid;
}

/* Runs pg_ctl in a transient scope, because systemd kills all that is left in the service's unit when that stops.
 * `systemd-run --uid` would not set the supplementary groups. SIGINT is PostgreSQL's fast shutdown. */
static bool run_in_scope(struct pg_server *s, const char *const *pg_ctl)
{
	enum { SCOPE_WORDS = 12 };
	struct pg_path program = pg_path_in(s->bindir, pg_ctl[0]);
	char description[PG_PATH_SIZE + 48], home[PG_PATH_SIZE + 16], uid[32], gid[32];
	const char *argv[SCOPE_WORDS + WORDS_MAX] = {"systemd-run", "--scope", "--quiet", "--collect",
		"--property=KillSignal=SIGINT", description, home, "setpriv", uid, gid, "--init-groups", "--",
		program.text};

	if (!s->is_root || !cgroup_is_service_unit())
		return false;
	(void)snprintf(description, sizeof(description), "--description=PostgreSQL in %s", s->datadir);
	(void)snprintf(home, sizeof(home), "--setenv=HOME=%s", s->home);
	(void)snprintf(uid, sizeof(uid), "--reuid=%u", (unsigned)s->uid);
	(void)snprintf(gid, sizeof(gid), "--regid=%u", (unsigned)s->gid);
	for (size_t i = 1; pg_ctl[i]; i++)
		argv[SCOPE_WORDS + i] = pg_ctl[i];
	return run_start(s, argv, true);
}

/* A standby in the service's unit is better than none. */
static bool try_start(struct pg_server *s, const char *const *argv)
{
	if (s->cluster[0])
		return run_start(s, argv, true);
	return run_in_scope(s, argv) || run_start(s, argv, false);
}

/* A start would cancel the job that is still stopping the unit, and so fail the package script that waits for it. */
static void await_unit(struct pg_server *s)
{
	char unit[NAME_MAX + 48];
	const char *argv[] = {"systemctl", "is-active", unit, NULL};

	if (!s->cluster[0] || !pg_has_file("/run/systemd", "system"))
		return;
	(void)snprintf(unit, sizeof(unit), "postgresql@%s-%s.service", s->version, s->cluster);
	for (int64_t until = cli_clock_ms() + PG_QUERY_MS; cli_clock_ms() < until; cli_pause_ms(UNIT_POLL_MS)) {
		(void)pg_run(s, &(struct pg_program){argv, .is_system = true, .timeout_ms = PG_QUERY_MS});
		if (strcmp(buf_cstr(&s->output), "deactivating") != 0)
			return;
	}
}

static bool start_standby(struct pg_server *s)
{
	const char *debian[WORDS_MAX] = {"pg_ctlcluster", s->version, s->cluster, "start"};
	const char *plain[WORDS_MAX] = {"pg_ctl", "start", "-s", "-D", s->datadir, "-l", s->log.text};
	const char **next = s->cluster[0] ? debian + DEBIAN_WORDS : plain + PLAIN_WORDS;
	const char *const *argv = s->cluster[0] ? debian : plain;
	struct pg_minimums minimums;
	bool is_running;

	await_unit(s);
	/* Everything else relies on this: only a server in custody accepts writes. */
	if (!pg_has_file(s->datadir, "standby.signal"))
		return pg_fail(s, "%s has no standby.signal", s->datadir);
	if (!pg_make_standby(s))
		return false;
	is_running = try_start(s, argv);
	if (pg_find_postmaster(s).accepts_connections)
		return true;
	minimums = pg_find_minimums(s);
	for (size_t i = 0; i < minimums.count; i++) {
		*next++ = "-o";
		*next++ = minimums.options[i];
	}
	/* A server that is still flushing its data directory has yet to fail for these. */
	if (minimums.count)
		is_running = pg_stop(s) && try_start(s, argv);
	return is_running || pg_fail(s, "the standby did not start (%s); see %s", s->error, s->log.text);
}

/* The setting is read only at the start. It goes into the file because pg_ctlcluster bypasses systemd when it is given
 * options. */
static bool start_pinned(struct pg_server *s, uint32_t timeline)
{
	char target[16] = "current";
	bool ok;

	if (timeline)
		(void)snprintf(target, sizeof(target), "%" PRIu32, timeline);
	ok = pg_write_setting(s, PG_TIMELINE_SETTING, target) && start_standby(s);
	return pg_write_setting(s, PG_TIMELINE_SETTING, NULL) && ok;
}

bool pg_start_standby(struct pg_server *s, uint32_t timeline)
{
	bool reads_archive;

	if (!(timeline ? pg_enable_archive(s) : pg_disable_archive(s)) || !pg_read_setting(s, "restore_command"))
		return false;
	reads_archive = s->output.len > 0 && strcmp(buf_cstr(&s->output), PG_NO_ARCHIVE) != 0;
	if (reads_archive && timeline)
		return start_pinned(s, timeline);
	pg_forget_unused_timelines(s);
	/* A copy that has never been attached does not include the override. */
	return reads_archive ? start_pinned(s, pg_read_timeline(s)) : start_standby(s);
}
