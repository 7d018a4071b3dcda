/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `doctor` for processes and members that still run a program that an upgrade has replaced. */
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/diag/doctor.h"
#include "cli/ui/out.h"
#include "proto/base/bytes.h"
#include "proto/release/version.h"

#define UNIT_SIZE 256
#define DELETED   " (deleted)"

/* Reads the link /proc/PID/NAME. The result is empty if the process has ended or may not be inspected. */
static char *read_process_link(const char *pid, const char *name, char ret[PATH_MAX])
{
	char path[64];
	ssize_t len;

	(void)snprintf(path, sizeof(path), "/proc/%.20s/%.20s", pid, name);
	len = readlink(path, ret, PATH_MAX - 1);
	ret[len > 0 ? len : 0] = '\0';
	return ret;
}

static bool starts_with(const char *text, const char *prefix)
{
	return bytes_starts(bytes_str(text), bytes_str(prefix));
}

static bool runs_replaced_program(const char *pid, const char *prefix)
{
	char program[PATH_MAX], theirs[PATH_MAX], ours[PATH_MAX];
	const char *name = program + strlen(prefix);

	if (!strstr(read_process_link(pid, "exe", program), DELETED) || !starts_with(program, prefix))
		return false;
	/* A container has its own installation under the same path. */
	return (starts_with(name, "/bin/p2posctl") || starts_with(name, "/libexec/p2pos/")) &&
	       strcmp(read_process_link(pid, "ns/pid", theirs), read_process_link("self", "ns/pid", ours)) == 0;
}

/* Finds the shipped unit in whose control group the process runs. The name has no suffix. */
static bool find_unit(const char *pid, char ret[UNIT_SIZE])
{
	char path[64], line[PATH_MAX], *rest;
	FILE *file;

	(void)snprintf(path, sizeof(path), "/proc/%.20s/cgroup", pid);
	file = fopen(path, "re");
	if (!file)
		return false;
	ret[0] = '\0';
	while (!ret[0] && fgets(line, sizeof(line), file)) {
		/* Users can name their own groups, and the name becomes part of a command for root. */
		if (!strstr(line, ":/system.slice/") || strstr(line, "/user.slice/"))
			continue;
		for (char *part = strtok_r(line, "/\n", &rest); part; part = strtok_r(NULL, "/\n", &rest)) {
			const char *suffix = strrchr(part, '.');

			if (!suffix || strcmp(suffix, ".service") != 0)
				continue;
			if (starts_with(part, "p2pos-"))
				(void)snprintf(ret, UNIT_SIZE, "%.*s", (int)(suffix - part), part);
			break;
		}
	}
	(void)fclose(file);
	return ret[0] != '\0';
}

/* A unit with several processes is reported once, because doctor_say() drops repetitions. */
static void report_process(struct doctor *d, const char *pid)
{
	char unit[UNIT_SIZE], fix[UNIT_SIZE + 128];

	if (!find_unit(pid, unit)) {
		doctor_say(d, DOCTOR_WARN, "old program", NULL, "process %s runs p2pos from before an upgrade", pid);
		return;
	}
	/* These end with the unit or the state that they belong to, and must not be restarted alone. */
	if (starts_with(unit, "p2pos-guard-") || starts_with(unit, "p2pos-hold@"))
		return;
	(void)snprintf(fix, sizeof(fix), "restart it, which hands over or interrupts its work: systemctl restart %s",
		unit);
	doctor_say(d, DOCTOR_WARN, "old program", fix, "%s runs p2pos from before an upgrade", unit);
}

void doctor_check_programs(struct doctor *d)
{
	char self[PATH_MAX], *bindir = dirname(read_process_link("self", "exe", self));
	char *last = strrchr(bindir, '/');
	glob_t found = {0};

	if (!last || strcmp(last, "/bin") != 0) /* a build tree is no installation */
		return;
	*last = '\0';
	if (glob("/proc/[0-9]*", 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++) {
			const char *pid = found.gl_pathv[i] + strlen("/proc/");

			if (runs_replaced_program(pid, bindir))
				report_process(d, pid);
		}
	globfree(&found);
}

/* The daemon's file tells nothing: after an automatic update, it runs the new version from a deleted trial copy. */
void doctor_check_daemon_version(struct doctor *d, const json_t *hello)
{
	if (strcmp(out_text(hello, "version"), P2POS_VERSION) != 0)
		doctor_say(d, DOCTOR_WARN, "old program", "run the installed version: systemctl restart p2posd",
			"p2posd runs version %s, but version %s is installed", out_text(hello, "version"),
			P2POS_VERSION);
}

/* A member whose updater is stuck cannot report that it is behind. */
void doctor_check_member_versions(struct doctor *d, const struct view_members *members)
{
	const int64_t installed = version_rank(bytes_str(P2POS_VERSION));
	const struct view_member *example = NULL;
	size_t count = 0;

	for (size_t i = 0; i < members->count; i++) {
		const struct view_member *m = &members->at[i];
		const int64_t rank = m->version ? version_rank(bytes_str(m->version)) : 0;

		if (m->is_self || !m->is_online || rank <= 0 || rank >= installed)
			continue;
		example = m;
		count++;
	}
	if (example)
		doctor_say(d, DOCTOR_WARN, "old member",
			"finish the upgrade; if an updater keeps waiting, see 'Older versions' in the manual",
			"%zu member%s not upgraded: %s runs version %s", count, count == 1 ? " is" : "s are",
			example->name ? example->name : example->peer_id, example->version);
}
