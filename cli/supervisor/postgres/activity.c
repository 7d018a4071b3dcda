/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/postgres/activity.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/supervisor/process/tree.h"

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
			bytes += strtoull(line + strlen("rchar:"), NULL, 10);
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
