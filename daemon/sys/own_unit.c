/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/sys/own_unit.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "config/file.h"
#include "config/unit_files.h"

#define UNIT             "p2posd.service"
#define CGROUP_BYTES_MAX 65536

bool own_unit_is_running(void)
{
	struct buf cgroup = BUF_WITH_MAX(CGROUP_BYTES_MAX);
	const bool is_unit = file_read("/proc/self/cgroup", &cgroup, NULL) == 0 &&
			     strstr(buf_cstr(&cgroup), "/" UNIT "\n") && !strstr(buf_cstr(&cgroup), "/user@");

	buf_deinit(&cgroup);
	return is_unit && access("/etc/systemd/system", R_OK | X_OK) == 0 &&
	       access("/run/systemd/transient/" UNIT, F_OK) != 0;
}

enum start_obstacle own_unit_check(const char *root, char why[SELF_CHECK_TEXT_SIZE])
{
	const enum unit_file_state state = unit_files_read_state(root, UNIT);
	char program[UNIT_FILES_PROGRAM_SIZE];

	if (state == UNIT_FILE_MISSING) {
		(void)snprintf(why, SELF_CHECK_TEXT_SIZE, "the file " UNIT " is missing; install p2pos again");
		return START_UNIT;
	}
	if (state == UNIT_FILE_MASKED || state == UNIT_FILE_MASKED_RUNTIME) {
		(void)snprintf(why, SELF_CHECK_TEXT_SIZE, UNIT " is masked; run: systemctl unmask %sp2posd",
			state == UNIT_FILE_MASKED_RUNTIME ? "--runtime " : "");
		return START_UNIT;
	}
	if (!unit_files_check_program(root, UNIT, program)) {
		(void)snprintf(
			why, SELF_CHECK_TEXT_SIZE, "%.300s is missing or not executable; install p2pos again", program);
		return START_PROGRAM;
	}
	if (state == UNIT_FILE_DISABLED) {
		(void)snprintf(why, SELF_CHECK_TEXT_SIZE, UNIT " is not enabled; run: systemctl enable p2posd");
		return START_NOT_ENABLED;
	}
	return START_POSSIBLE;
}
