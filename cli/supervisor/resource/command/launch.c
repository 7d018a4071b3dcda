/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/command/launch.h"

#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "cli/process/child.h"
#include "cli/supervisor/resource/program.h"
#include "proto/base/text.h"
#include "proto/service/definition/definition.h"

#define VALIDATE_MS 10000 /* the user may come from a directory server */
#define NOT_FOUND   "the command '%.150s' was not found or is not executable"

struct attempt {
	const struct definition *d;
	char *const *argv;
	bool follows_work;
};

static bool refuse(const char *option, const char *value, const char *reason)
{
	dprintf(STDERR_FILENO, "%s %s: %s\n", option, value, reason);
	return false;
}

static bool become_user(const char *name)
{
	const struct passwd *user = getpwnam(name);
	const pid_t parent = getppid();

	if (!user)
		return refuse("--user", name, "no such user");
	(void)setenv("HOME", user->pw_dir, 1);
	(void)setenv("USER", user->pw_name, 1);
	(void)setenv("LOGNAME", user->pw_name, 1);
	(void)setenv("SHELL", user->pw_shell, 1);
	if (user->pw_uid == geteuid())
		return true;
	if (initgroups(name, user->pw_gid) || setgid(user->pw_gid) || setuid(user->pw_uid))
		return refuse("--user", name, strerror(errno));
	/* The change of the user has cleared this signal. */
	return prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && getppid() == parent;
}

bool launch_prepare(const void *definition)
{
	const struct definition *d = definition;

	if (d->user && !become_user(d->user))
		return false;
	if (d->workdir && chdir(d->workdir) != 0)
		return refuse("--workdir", d->workdir, strerror(errno));
	if (d->workdir)
		(void)setenv("PWD", d->workdir, 1);
	if (!d->no_fencing)
		(void)putenv((char *)PROCESS_NO_SESSION);
	for (size_t i = 0; i < d->env.count; i++)
		(void)putenv((char *)d->env.at[i]);
	for (size_t i = 0; i < d->local_env.count; i++)
		(void)putenv((char *)d->local_env.at[i]);
	return true;
}

static bool has_variables(const struct definition *d)
{
	return d->env.count > 0 || d->local_env.count > 0;
}

/* As the command's user. Its own PATH may lead into a file system that an earlier resource mounts. */
static enum resource_validity assess_program(const struct attempt *a, char ret[RESOURCE_TEXT_SIZE])
{
	const struct program_scope scope = {.path = a->follows_work && has_variables(a->d) ? NULL : process_get_path(),
		.dir = a->d->workdir,
		.may_be_supplied = a->follows_work};
	char missing[RESOURCE_TEXT_SIZE];

	if (!process_finds_program(a->argv[0])) {
		resource_format(ret, NOT_FOUND, a->argv[0]);
		return RESOURCE_REFUSED;
	}
	if (!program_find_missing((const char *const *)a->argv, &scope, missing))
		return RESOURCE_VALID;
	resource_format(ret, PROGRAM_NEEDS, a->argv[0], missing);
	return RESOURCE_CANNOT_START;
}

/* Its exit code is an enum resource_validity. */
static int try_launch(const void *arg)
{
	const struct attempt *a = arg;
	char text[RESOURCE_TEXT_SIZE] = "";
	enum resource_validity validity;

	if (a->follows_work && a->d->workdir && access(a->d->workdir, F_OK) != 0)
		return a->d->user && !become_user(a->d->user) ? RESOURCE_REFUSED : RESOURCE_VALID;
	if (!launch_prepare(a->d))
		return RESOURCE_REFUSED;
	validity = assess_program(a, text);
	dprintf(STDERR_FILENO, "%s\n", text);
	return (int)validity;
}

enum resource_validity launch_validate(
	const struct definition *d, char *const *argv, bool follows_work, struct resource_error *ret)
{
	const struct attempt attempt = {d, argv, follows_work};
	struct child child = CHILD_INIT;
	struct bytes error;

	*ret = (struct resource_error){.code = CLI_NOINPUT};
	if (!d->user && !d->workdir && !has_variables(d)) /* the usual case needs no process */
		return assess_program(&attempt, ret->message);
	child_start(&child, &(struct child_opts){.function = try_launch, .arg = &attempt, .timeout_ms = VALIDATE_MS});
	child_wait(&child);
	if (child.result.code == RESOURCE_VALID)
		return RESOURCE_VALID;
	error = text_trim(bytes_of(child.result.errors, child.result.errors_len));
	if (error.len)
		resource_format(ret->message, "%.*s", (int)error.len, error.at);
	else
		resource_format(ret->message, "the test of --user and --workdir %s", child.result.reason);
	return child.result.code == RESOURCE_CANNOT_START ? RESOURCE_CANNOT_START : RESOURCE_REFUSED;
}
