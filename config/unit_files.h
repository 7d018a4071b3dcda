/* SPDX-License-Identifier: Apache-2.0 */
/* unit_files.h: whether systemd would start one of our own units again.
 *
 * Their sandboxes permit no systemctl, so this reads the unit files. That also shows a change before
 * `systemctl daemon-reload`, as the next boot would see it. The calls block, and may run on any thread.
 * `root` is "" outside of tests. */
#ifndef P2POS_CONFIG_UNIT_FILES_H
#define P2POS_CONFIG_UNIT_FILES_H

#include <stdbool.h>

#define UNIT_FILES_PROGRAM_SIZE 200 /* a longer path is cut */

enum unit_file_state {
	UNIT_FILE_ENABLED, /* or an enabled unit pulls it in */
	UNIT_FILE_DISABLED,
	UNIT_FILE_MASKED,
	UNIT_FILE_MASKED_RUNTIME,
	UNIT_FILE_MISSING,
};

enum unit_file_state unit_files_read_state(const char *root, const char *unit);
/* Returns false, and the path, if the program of ExecStart= is missing or not executable. */
bool unit_files_check_program(const char *root, const char *unit, char ret_missing[UNIT_FILES_PROGRAM_SIZE]);

#endif
