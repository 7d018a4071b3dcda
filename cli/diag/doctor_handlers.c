/* SPDX-License-Identifier: Apache-2.0 */
/* The checks of `doctor` for message handlers. They inspect processes instead of units, and so also find a watcher
 * that runs in a unit of the operator's own, or that was started before its unit changed. */
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "cli/diag/doctor.h"
#include "cli/diag/open_handler.h"
#include "cli/rpc.h"
#include "config/file.h"
#include "proto/messages/outcome.h"

#define TEXT_BYTES_MAX 65536 /* of a command line, an environment or a script; the rest is not inspected */
#define BOOT_LINKS     "/etc/systemd/system/multi-user.target.wants/"
#define TIMER_LINKS    "/etc/systemd/system/timers.target.wants/"

/* Strings that each end with a NUL. */
struct strings {
	char text[TEXT_BYTES_MAX + 1];
	size_t len;
};

/* The result is empty if the process has ended or may not be inspected. */
static void read_strings(const char *process, const char *name, struct strings *ret)
{
	char path[64];
	FILE *file;

	(void)snprintf(path, sizeof(path), "%.30s/%.20s", process, name);
	file = fopen(path, "re");
	ret->len = file ? fread(ret->text, 1, TEXT_BYTES_MAX, file) : 0;
	ret->text[ret->len] = '\0';
	if (file)
		(void)fclose(file);
}

/* Returns the first value of "NAME=VALUE" or "NAME" "VALUE" that follows `previous`, which may be NULL. */
static const char *find_value(const struct strings *s, const char *name, const char *previous)
{
	const char *at = previous ? previous + strlen(previous) + 1 : s->text, *end = s->text + s->len;
	const size_t len = strlen(name);

	for (; at < end; at += strlen(at) + 1)
		if (strncmp(at, name, len) == 0 && at + len < end && (at[len] == '=' || at[len] == '\0'))
			return at + len + 1;
	return NULL;
}

static bool is_open_handler(const struct strings *args)
{
	const char *from = find_value(args, "--from", NULL);

	if (!find_value(args, "watch", NULL) || !find_value(args, "--exec", NULL))
		return false;
	if (!from)
		return true;
	for (; from; from = find_value(args, "--from", from))
		if (open_handler_matches_all(from))
			return true;
	return false;
}

/* The path alone does not tell, because a container has its own node under the same one. */
static bool uses_our_node(const struct doctor *d, const char *process, const struct strings *args)
{
	const char *socket = find_value(args, "--socket", NULL);
	struct strings environment;
	struct stat ours, theirs;
	char path[PATH_MAX];

	read_strings(process, "environ", &environment);
	if (!socket)
		socket = find_value(&environment, "P2POS_SOCKET", NULL);
	if (!socket || !socket[0])
		socket = CLI_SOCKET_DEFAULT;
	(void)snprintf(path, sizeof(path), "%.30s/%s/%.200s", process, socket[0] == '/' ? "root" : "cwd", socket);
	if (stat(path, &theirs) != 0 || stat(rpc_socket_path(d->c), &ours) != 0)
		return false;
	return ours.st_dev == theirs.st_dev && ours.st_ino == theirs.st_ino;
}

static void check_process(struct doctor *d, const char *process)
{
	struct strings args;
	const char *topic;

	/* Reading the command line of a process that hangs in the kernel can block, so the name comes first. */
	read_strings(process, "comm", &args);
	if (strcmp(args.text, "p2posctl\n") != 0)
		return;
	read_strings(process, "cmdline", &args);
	if (!is_open_handler(&args) || !uses_our_node(d, process, &args))
		return;
	topic = find_value(&args, "--topic", NULL);
	if (topic && !message_topic_is_valid(bytes_str(topic)))
		return;
	doctor_say(d, DOCTOR_WARN, "handler",
		"restart it with --from admins; its unit takes the senders in FROM, and the limits in LIMITS",
		"the handler for %s%s " OPEN_HANDLER_TEXT, topic ? "topic " : "messages without a topic",
		topic ? topic : "");
}

/* An upgrade does not replace a copy. */
static void check_script(struct doctor *d, const char *path)
{
	struct buf text = BUF_WITH_MAX(TEXT_BYTES_MAX);
	struct file_info info;

	if (file_read(path, &text, &info) == 0 && strstr(buf_cstr(&text), "\n/bin/sh \"$script\" </dev/null"))
		doctor_say(d, DOCTOR_WARN, "handler", "replace it with a link to the installed p2pos-shell-handler",
			"%s is a copy of an earlier shell handler, which ignores the #! line of a script", path);
	buf_deinit(&text);
}

static void check_each(struct doctor *d, const char *pattern, void (*check)(struct doctor *d, const char *path))
{
	glob_t found = {0};

	if (glob(pattern, 0, NULL, &found) == 0)
		for (size_t i = 0; i < found.gl_pathc; i++)
			check(d, found.gl_pathv[i]);
	globfree(&found);
}

static bool is_enabled_with(const struct stat *shell, const char *link)
{
	struct stat st;

	return lstat(link, &st) == 0 && llabs((long long)st.st_mtime - shell->st_mtime) <= 1;
}

/* Earlier releases had no preset file, so the first boot of a machine image enabled all optional units at once. The
 * operator may have enabled one of them before, or disabled one since. */
static void check_first_boot(struct doctor *d)
{
	struct stat shell;
	bool has_reboot, has_web, has_state, has_update;
	char fix[256];

	if (lstat(BOOT_LINKS "p2pos-shell.service", &shell) != 0)
		return;
	has_reboot = is_enabled_with(&shell, BOOT_LINKS "p2pos-reboot.service");
	has_web = is_enabled_with(&shell, BOOT_LINKS "p2pos-web.service");
	has_state = is_enabled_with(&shell, BOOT_LINKS "p2pos-state.service");
	has_update = is_enabled_with(&shell, TIMER_LINKS "p2pos-update.timer");
	if (has_reboot + has_web + has_state + has_update < 2)
		return;
	/* p2pos-state grants nothing, and stopping it would stop the units that are bound to a state. */
	(void)snprintf(fix, sizeof(fix),
		"unless you chose them: systemctl disable --now p2pos-shell%s%s%s; "
		"to keep the shell: systemctl reenable p2pos-shell",
		has_reboot ? " p2pos-reboot" : "", has_web ? " p2pos-web" : "",
		has_update ? " p2pos-update.timer" : "");
	doctor_say(d, DOCTOR_WARN, "root shell", fix,
		"p2pos-shell gives every admin a root shell here; it was enabled together with other optional units, "
		"as the first boot of a machine image did with earlier releases");
}

void doctor_check_handlers(struct doctor *d)
{
	check_each(d, "/proc/[0-9]*", check_process);
	if (strcmp(d->data_dir, CLI_STATE_DEFAULT) != 0)
		return;
	check_each(d, "/etc/p2pos/handlers.d/*", check_script);
	check_first_boot(d);
}
