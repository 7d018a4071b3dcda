/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/server/activity.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/postgres/server/server.h"
#include "cli/process/tree.h"
#include "config/file.h"
#include "proto/base/number.h"

/* Unlike that of the process, the file of its main thread leaves out the children that have ended. */
static uint64_t read_io_bytes(pid_t pid)
{
	char path[64], line[64];
	uint64_t bytes = 0;
	FILE *file;

	(void)snprintf(path, sizeof(path), "/proc/%d/task/%d/io", (int)pid, (int)pid);
	file = fopen(path, "re");
	if (!file)
		return 0;
	while (fgets(line, sizeof(line), file))
		if (strstr(line, "rchar:") || strstr(line, "wchar:"))
			bytes += number_first_unsigned(line + strlen("rchar:"), 10);
	(void)fclose(file);
	return bytes;
}

static bool works_in(pid_t pid, const char *dir)
{
	char link[32], target[PATH_MAX] = "";

	(void)snprintf(link, sizeof(link), "/proc/%d/cwd", (int)pid);
	return readlink(link, target, sizeof(target) - 1) > 0 && strcmp(target, dir) == 0;
}

uint64_t pg_measure_activity(const char *datadir, pid_t driver)
{
	struct tree all = tree_scan_below(0), programs = tree_scan_below(driver);
	uint64_t bytes = 0;

	for (size_t i = 0; i < all.count; i++)
		if (works_in(all.at[i].pid, datadir))
			bytes += read_io_bytes(all.at[i].pid);
	for (size_t i = 0; i < programs.count; i++)
		if (!works_in(programs.at[i].pid, datadir))
			bytes += read_io_bytes(programs.at[i].pid);
	tree_deinit(&all);
	tree_deinit(&programs);
	return bytes;
}

static void read_title(pid_t pid, char *to, size_t size)
{
	char path[32];

	(void)snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
	(void)file_read_start(path, to, size);
}

struct pg_startup pg_read_startup(pid_t postmaster, uint64_t segment_bytes)
{
	struct tree children = tree_scan_below(postmaster);
	struct pg_startup startup = {0};

	for (size_t i = 0; i < children.count; i++) {
		char title[256], segment[PG_SEGMENT_SIZE];
		const char *rest;

		read_title(children.at[i].pid, title, sizeof(title));
		startup.is_streaming |= strstr(title, ": walreceiver streaming ") != NULL;
		rest = strstr(title, ": startup "); /* then "recovering" or "waiting for", and a segment */
		if (!rest || sscanf(rest, ": %*[a-z ]%24s", segment) != 1)
			continue;
		startup.position = pg_locate_segment(segment, segment_bytes).position;
		startup.is_idle = children.at[i].state == 'S';
	}
	tree_deinit(&children);
	return startup;
}
