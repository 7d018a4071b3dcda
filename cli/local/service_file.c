/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/local/service_file.h"

#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "config/file.h"
#include "proto/base/err.h"

/* Why another user can change this file or directory, as a phrase; NULL if none can. */
static const char *find_other_writer(const char *path)
{
	struct stat st, root;

	if (stat(path, &st) || stat("/", &root))
		return NULL;
	/* In a user namespace, root's files seem to belong to an unknown user. */
	if (st.st_uid != 0 && st.st_uid != geteuid() && st.st_uid != root.st_uid)
		return "belongs to another user";
	if (S_ISDIR(st.st_mode) && (st.st_mode & S_ISVTX))
		return NULL;
	if (st.st_mode & S_IWOTH)
		return "is writable by everyone";
	if ((st.st_mode & S_IWGRP) && st.st_gid != (geteuid() == 0 ? 0 : getegid()))
		return "is writable by its group";
	if ((st.st_mode & S_IWGRP) && getxattr(path, "system.posix_acl_access", NULL, 0) > 0)
		return "is writable through an access control list";
	return NULL;
}

enum cli_exit service_file_check_access(const char *path, char ret_error[SERVICE_FILE_ERROR_SIZE])
{
	char name[PATH_MAX], real[PATH_MAX];

	/* Any part of the name may be a symbolic link, so each is followed, and checked up to the root. */
	(void)snprintf(name, sizeof(name), "%s", path);
	for (char *part = name; strcmp(part, "/") != 0 && strcmp(part, ".") != 0; part = dirname(part))
		for (char *at = realpath(part, real); at && strcmp(at, "/") != 0; at = dirname(at)) {
			const char *flaw = find_other_writer(at);

			if (!flaw)
				continue;
			(void)snprintf(ret_error, SERVICE_FILE_ERROR_SIZE,
				"refusing %.400s, because it names commands to run and other users can change it: "
				"%.400s %s",
				path, at, flaw);
			return CLI_CONFIG;
		}
	return CLI_OK;
}

enum cli_exit service_file_read(const char *path, struct definition *ret, char ret_error[SERVICE_FILE_ERROR_SIZE])
{
	struct buf text = BUF_WITH_MAX(DEFINITION_BYTES_MAX);
	struct definition_error error;
	int err = file_read(path, &text, NULL);
	enum cli_exit code = CLI_CONFIG;

	if (err == P2P_ERR_TOO_LARGE) {
		(void)snprintf(ret_error, SERVICE_FILE_ERROR_SIZE, "%s is larger than %d bytes", path,
			DEFINITION_BYTES_MAX);
	} else if (err) {
		code = err == P2P_ERR_DENIED ? CLI_NOPERM : CLI_NOINPUT;
		(void)snprintf(ret_error, SERVICE_FILE_ERROR_SIZE, "cannot read %s: %s", path,
			err == P2P_ERR_IO ? "it is not a readable regular file" : err_text(err));
	} else if (service_file_check_access(path, ret_error) == CLI_OK) {
		if (definition_parse(buf_bytes(&text), ret, &error))
			(void)snprintf(ret_error, SERVICE_FILE_ERROR_SIZE, "%s: %s", path, error.text);
		else
			code = CLI_OK;
	}
	buf_deinit(&text);
	return code;
}

const char *service_file_describe_installation(
	const char *path, bool is_sandboxed, char ret[SERVICE_FILE_INSTALLATION_SIZE])
{
	char resolved[PATH_MAX];

	(void)snprintf(
		ret, SERVICE_FILE_INSTALLATION_SIZE, "%d %s", is_sandboxed, realpath(path, resolved) ? resolved : "");
	return ret;
}

const char *service_file_name_marker(const char *service, char ret[PATH_MAX])
{
	(void)snprintf(ret, PATH_MAX, CLI_SERVICES_DEFAULT "/%s.removed", service);
	return ret;
}

bool service_file_is_removed(const char *service)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), CLI_SERVICES_DEFAULT "/%s.json", service);
	return access(path, F_OK) != 0 && access(service_file_name_marker(service, path), F_OK) == 0;
}
