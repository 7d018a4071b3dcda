/* SPDX-License-Identifier: Apache-2.0 */
/* service_file.h: reads a service file. It names commands that run as root, so only root and the calling user may be
 * able to change or replace it. */
#ifndef P2POS_CLI_LOCAL_SERVICE_FILE_H
#define P2POS_CLI_LOCAL_SERVICE_FILE_H

#include <limits.h>

#include "cli/cli.h"
#include "proto/service/definition/definition.h"

#define SERVICE_FILE_ERROR_SIZE 1024

/* Returns CLI_OK, or an exit code and a sentence that names the file. */
enum cli_exit service_file_read(const char *path, struct definition *ret, char ret_error[SERVICE_FILE_ERROR_SIZE]);

/* Checks only who can change the file and the directories above it, as far as they exist. Returns as above. */
enum cli_exit service_file_check_access(const char *path, char ret_error[SERVICE_FILE_ERROR_SIZE]);

/* The file that replaces the service file while a removed service still guards its units. Returns `ret`. */
const char *service_file_name_marker(const char *service, char ret[PATH_MAX]);
/* Does the default directory have that marker, and no service file? */
bool service_file_is_removed(const char *service);

/* The `context` of the reload key of a supervisor that has read the file at `path`. Returns `ret`. */
#define SERVICE_FILE_INSTALLATION_SIZE (PATH_MAX + 8)
const char *service_file_describe_installation(
	const char *path, bool is_sandboxed, char ret[SERVICE_FILE_INSTALLATION_SIZE]);

#endif
