/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/unit/guard.h"

#include <errno.h>
#include <fnmatch.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/local/service_file.h"
#include "cli/supervisor/resource/resource.h"
#include "config/protection.h"
#include "proto/base/number.h"
#include "proto/base/text.h"

#define DROP_IN_SUFFIX_LEN (sizeof("01234567.conf") - 1)
#define KILL_FOR_US        (30 * UINT64_C(1000000)) /* then the guard gives up on processes that survive SIGKILL */
#define WAIT_FOR_US        (600 * UINT64_C(1000000)) /* TimeoutStopSec= of p2pos-service@ */
#define PAUSED_NS          (50 * NS_PER_MS)

/* The scripts are files in the guard's directory, because a reload of systemd 252 loses transient commands that
 * switch off the expansion of variables. */
static const char start_script[] = "cd \"$RUNTIME_DIRECTORY\" && : >held && echo \"$$ $NOTIFY_SOCKET\" >&0 || exit 1\n"
				   "read -r line || :\n";

/* $1 is the time until SIGKILL. An irreversible job cannot be cancelled by a start. The loop also kills the ExecStop=
 * commands of the members, and processes that KillMode= spares. */
static const char stop_script[] =
	"set -f\n"
	"cd \"$RUNTIME_DIRECTORY\" && rm -f held wait && [ -e units ] && units=$(cat units) || exit 0\n"
	"echo \"the supervisor no longer confirms the lease: stopping $units\" >&2\n"
	"timeout \"$1\" systemctl stop --job-mode=replace-irreversibly -- $units\n"
	"while\n"
	"  systemctl kill --signal=KILL -- $units 2>/dev/null\n"
	"  systemctl show --value -p ActiveState -- $units | grep -qvxE 'inactive|failed|'\n"
	"do\n"
	"  systemctl stop --job-mode=replace-irreversibly --no-block -- $units\n"
	"  sleep 0.05\n"
	"done\n";

/* It waits for its own removal. $1 is the supervisor's unit and $2 its process. systemd does not signal the supervisor
 * if a member has to stop first, as with After=multi-user.target, so the script does that after a second. */
static const char wait_script[] =
	"n=0\n"
	"while [ -e \"$0\" ]; do\n"
	"  n=$((n + 1))\n"
	"  [ $n != 20 ] || [ \"$(systemctl show --value -p ActiveState \"$1\")\" = deactivating ] || kill \"$2\"\n"
	"  sleep 0.05\n"
	"done\n";

void unit_guard_init(struct unit_guard *g, const char *service, const char *argument)
{
	*g = (struct unit_guard){.service = service, .hash = resource_hash(argument), .fd = -1};
	resource_format(g->directory, "p2pos-guard-%s-%08" PRIx32, service, g->hash);
	resource_format(g->name, "%s.service", g->directory);
	resource_format(g->run_path, "/run/p2pos-started-%s-%08" PRIx32, service, g->hash);
	resource_format(g->order_name, "p2pos-order-%s-%08" PRIx32 ".service", service, g->hash);
}

/* ---- files ---- */

static bool has_content(const char *path, const char *text)
{
	char found[1024];
	FILE *f = fopen(path, "re");
	size_t len;

	if (!f)
		return false;
	len = fread(found, 1, sizeof(found), f);
	(void)fclose(f);
	return bytes_eq(bytes_of(found, len), bytes_str(text));
}

/* Returns 0 or an errno value. */
static int replace_file(const char *path, const char *text)
{
	char temporary[PATH_MAX + 8];
	FILE *f;
	int err;

	(void)snprintf(temporary, sizeof(temporary), "%s.new", path);
	f = fopen(temporary, "we");
	if (!f)
		return errno;
	err = fchmod(fileno(f), 0644) || fputs(text, f) < 0 || fflush(f) || fsync(fileno(f)) ? errno : 0;
	(void)fclose(f);
	if (!err && rename(temporary, path))
		err = errno;
	if (err)
		(void)unlink(temporary);
	return err;
}

/* Each argument may be a pattern. The caller calls globfree(). */
static glob_t list_drop_ins(const char *unit, const char *service)
{
	char pattern[PATH_MAX];
	glob_t found = {0};

	(void)snprintf(
		pattern, sizeof(pattern), "/{etc,run}/systemd/system/%s.d/p2pos-%s@????????.conf", unit, service);
	(void)glob(pattern, GLOB_BRACE | GLOB_NOESCAPE, NULL, &found);
	return found;
}

static const char *name_service(const char *drop_in, char ret[RESOURCE_TEXT_SIZE])
{
	const char *service = strrchr(drop_in, '/') + strlen("/p2pos-");

	resource_format(ret, "%.*s", (int)strcspn(service, "@"), service);
	return ret;
}

static void unbind_removed_services(const char *unit)
{
	glob_t found = list_drop_ins(unit, "?*");
	char service[RESOURCE_TEXT_SIZE];

	for (size_t i = 0; i < found.gl_pathc; i++)
		if (service_file_is_removed(name_service(found.gl_pathv[i], service)))
			(void)unlink(found.gl_pathv[i]);
	globfree(&found);
}

int unit_guard_bind(const struct unit_guard *g, const char *member, bool is_permanent, bool is_fenced)
{
	char path[PATH_MAX], text[1024];
	int len = snprintf(path, sizeof(path), "/%s/systemd/system/%s.d", is_permanent ? "etc" : "run", member), err;

	if (fnmatch("*.scope", member, 0) == 0) /* its name is used only once, and its slice has the drop-in */
		return 0;
	if (mkdir(path, 0755) == 0)
		(void)chmod(path, 0755); /* despite our umask */
	(void)snprintf(path + len, sizeof(path) - (size_t)len, "/p2pos-%s@%08" PRIx32 ".conf", g->service, g->hash);
	(void)snprintf(text, sizeof(text),
		"# Written by p2pos. This unit starts only while this node holds the service %s.\n"
		"[Unit]\nAssertPathExists=/run/%s/held\n%s",
		g->service, g->directory,
		is_fenced && fnmatch("*.service", member, 0) == 0 ? "[Service]\nEnvironment=" PROCESS_NO_SESSION "\n"
								  : "");
	if (has_content(path, text))
		return 0;
	err = replace_file(path, text);
	if (!err && is_permanent)
		unbind_removed_services(member);
	return err ? -err : 1;
}

bool unit_guard_find_drop_in(const struct unit_guard *g, const char *unit, bool is_own, char ret[RESOURCE_TEXT_SIZE])
{
	glob_t found = list_drop_ins(unit, "?*");
	bool is_found = false;

	for (size_t i = 0; i < found.gl_pathc && !is_found; i++)
		if (strcmp(name_service(found.gl_pathv[i], ret), g->service) == 0)
			is_found = is_own;
		else
			is_found = !is_own && !service_file_is_removed(ret);
	globfree(&found);
	return is_found;
}

bool unit_guard_has_drop_ins(const char *service)
{
	glob_t found = list_drop_ins("*", service);
	const bool has_any = found.gl_pathc > 0;

	globfree(&found);
	return has_any;
}

bool unit_guard_unbind(
	const char *unit, const char *service, bool (*should_remove)(uint32_t hash, const void *arg), const void *arg)
{
	glob_t found = list_drop_ins(unit, service);
	bool has_removed = false;

	for (size_t i = 0; i < found.gl_pathc; i++) {
		char *path = found.gl_pathv[i];

		if (!should_remove(
			    (uint32_t)number_first_unsigned(path + strlen(path) - DROP_IN_SUFFIX_LEN, 16), arg) ||
			unlink(path) != 0)
			continue;
		has_removed = true;
		*strrchr(path, '/') = '\0';
		(void)rmdir(path); /* fails if the administrator has drop-ins there */
	}
	globfree(&found);
	return has_removed;
}

static void remove_runtime_file(const struct unit_guard *g, const char *name)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "/run/%s/%s", g->directory, name);
	(void)unlink(path);
}

static int write_runtime_file(const struct unit_guard *g, const char *name, const char *text)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), "/run/%s/%s", g->directory, name);
	return replace_file(path, text);
}

int unit_guard_set_members(const struct unit_guard *g, const struct unit_group *group)
{
	struct buf list = BUF_INIT;
	int err;

	for (size_t i = 0; i < group->count; i++)
		(void)buf_printf(&list, "%s%s", i ? " " : "", group->members[i].name);
	err = write_runtime_file(g, "units", buf_cstr(&list));
	buf_deinit(&list);
	return err;
}

/* systemd takes the directory over, and removes it when the guard has ended. Returns 0 or an errno value. */
static int create_directory(const struct unit_guard *g, const struct unit_group *group)
{
	char path[PATH_MAX];
	int err;

	(void)snprintf(path, sizeof(path), "/run/%s", g->directory);
	if (mkdir(path, 0755) != 0 && errno != EEXIST)
		return errno;
	err = write_runtime_file(g, "start", start_script);
	if (!err)
		err = write_runtime_file(g, "stop", stop_script);
	if (!err)
		err = write_runtime_file(g, "wait", wait_script);
	if (!err)
		err = replace_file(g->run_path, "");
	return err ? err : unit_guard_set_members(g, group);
}

void unit_guard_remove_directory(const struct unit_guard *g)
{
	char path[PATH_MAX];

	remove_runtime_file(g, "start");
	remove_runtime_file(g, "stop");
	remove_runtime_file(g, "wait");
	remove_runtime_file(g, "units");
	(void)snprintf(path, sizeof(path), "/run/%s", g->directory);
	(void)rmdir(path);
}

bool unit_guard_has_open_run(const struct unit_guard *g)
{
	return access(g->run_path, F_OK) == 0;
}

void unit_guard_close_run(const struct unit_guard *g)
{
	(void)unlink(g->run_path);
}

void unit_guard_forbid_start(const struct unit_guard *g)
{
	remove_runtime_file(g, "held");
}

void unit_guard_allow_stop(const struct unit_guard *g)
{
	remove_runtime_file(g, "wait");
}

/* ---- the transient services ---- */

/* At least 1, because 0 turns the timer off. */
static uint64_t microseconds_until(int64_t at, int64_t now)
{
	return at > now + 1000 ? (uint64_t)(at - now) / 1000 : 1;
}

int unit_guard_prepare(struct unit_guard *g, sd_bus *bus, const struct unit_group *group, int64_t margin_ms,
	int64_t expires_at, sd_bus_message **ret)
{
	char description[RESOURCE_TEXT_SIZE], start[RESOURCE_TEXT_SIZE], stop[RESOURCE_TEXT_SIZE], grace[32];
	int64_t reserved_ms = margin_ms / 2 > UNIT_GUARD_KILL_MS ? margin_ms / 2 : UNIT_GUARD_KILL_MS;
	int64_t grace_ms = margin_ms > reserved_ms ? margin_ms - reserved_ms : 1;
	sd_bus_message *m = NULL;
	int pair[2], err = create_directory(g, group);

	if (err)
		return -err;
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return -errno;
	resource_format(description, "Guard that stops %s when the p2pos service %s is not held",
		group->members[0].name, g->service);
	resource_format(start, "/run/%s/start", g->directory);
	resource_format(stop, "/run/%s/stop", g->directory);
	(void)snprintf(grace, sizeof(grace), "%" PRId64 ".%03d", grace_ms / 1000, (int)(grace_ms % 1000));
	err = sd_bus_message_new_method_call(bus, &m, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER,
		"StartTransientUnit");
	/* Without default dependencies, a shutdown leaves it running until the supervisor has stopped the members.
	 * A restart, as by needrestart, would kill the members although the lease is held, so it is refused. */
	if (err >= 0)
		err = sd_bus_message_append(m, "ssa(sv)a(sa(sv))", g->name, "fail", 17,
			"Description", "s", description,
			"DefaultDependencies", "b", 0,
			"IgnoreOnIsolate", "b", 1,
			"RefuseManualStop", "b", 1,
			"CollectMode", "s", "inactive-or-failed",
			"RuntimeDirectory", "as", 1, g->directory,
			"StandardInputFileDescriptor", "h", pair[1],
			"StandardError", "s", "journal",
			"Nice", "i", PROTECTION_NICE,
			"CPUWeight", "t", (uint64_t)PROTECTION_CPU_WEIGHT,
			"OOMScoreAdjust", "i", PROTECTION_OOM_SCORE,
			"NotifyAccess", "s", "main",
			"WatchdogUSec", "t", microseconds_until(expires_at, process_now()),
			"WatchdogSignal", "i", SIGKILL,
			"TimeoutStopUSec", "t", (uint64_t)margin_ms * 1000 + KILL_FOR_US,
			"ExecStart", "a(sasb)", 1, "/bin/sh", 2, "/bin/sh", start, 0,
			"ExecStopPost", "a(sasb)", 1, "/bin/sh", 3, "/bin/sh", stop, grace, 0,
			0);
	close(pair[1]);
	if (err < 0) {
		sd_bus_message_unref(m);
		close(pair[0]);
		return err;
	}
	g->fd = pair[0];
	*ret = m;
	return 0;
}

int unit_guard_prepare_order(
	const struct unit_guard *g, sd_bus *bus, const struct unit_group *group, sd_bus_message **ret)
{
	char description[RESOURCE_TEXT_SIZE], command[4 * RESOURCE_TEXT_SIZE];
	sd_bus_message *m = NULL;
	int err = sd_bus_message_new_method_call(
		bus, &m, SYSTEMD_NAME, SYSTEMD_PATH, SYSTEMD_MANAGER, "StartTransientUnit");

	resource_format(
		description, "Shutdown order of %s in the p2pos service %s", group->members[0].name, g->service);
	(void)snprintf(command, sizeof(command),
		"test ! -e /run/%s/wait || exec sh /run/%s/wait p2pos-service@%s.service %ld", g->directory,
		g->directory, g->service, (long)getpid());
	if (err >= 0)
		err = sd_bus_message_append(m, "ss", g->order_name, "fail");
	if (err >= 0)
		err = sd_bus_message_open_container(m, 'a', "(sv)");
	if (err >= 0)
		err = sd_bus_message_append(m, "(sv)(sv)(sv)(sv)(sv)(sv)(sv)(sv)",
			"Description", "s", description,
			"BindsTo", "as", 1, g->name,
			"RefuseManualStop", "b", 1,
			"CollectMode", "s", "inactive-or-failed",
			"Type", "s", "oneshot",
			"RemainAfterExit", "b", 1,
			"TimeoutStopUSec", "t", WAIT_FOR_US,
			"ExecStop", "a(sasb)", 1, "/bin/sh", 3, "/bin/sh", "-c", command, 1);
	for (size_t i = 0; i < group->count && err >= 0; i++)
		err = sd_bus_message_append(m, "(sv)", "After", "as", 1, group->members[i].name);
	if (err >= 0)
		err = sd_bus_message_close_container(m);
	if (err >= 0)
		err = sd_bus_message_append(m, "a(sa(sv))", 0);
	if (err < 0) {
		sd_bus_message_unref(m);
		return err;
	}
	*ret = m;
	return 0;
}

bool unit_guard_is_running(struct unit_guard *g)
{
	char line[sizeof(g->notify.sun_path) + 16];
	const char *path = line;
	ssize_t n = g->pid || g->fd < 0 ? 0 : recv(g->fd, line, sizeof(line) - 1, MSG_DONTWAIT);

	if (n > 0) {
		line[n] = '\0';
		g->pid = (pid_t)number_next(&path);
		g->notify.sun_family = AF_UNIX;
		(void)text_copy(g->notify.sun_path, sizeof(g->notify.sun_path), text_trim(bytes_str(path)));
	}
	return g->pid > 0;
}

/* The protocol of sd_pid_notify(), which could block and reads the address from our own environment. */
static int notify_as_guard(const struct unit_guard *g, const char *text)
{
	struct ucred sender = {g->pid, getuid(), getgid()};
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof(struct ucred))];
	} control = {.space = {0}};
	struct msghdr m = {.msg_name = (void *)&g->notify, .msg_namelen = sizeof(g->notify),
		.msg_iov = &(struct iovec){(void *)text, strlen(text)}, .msg_iovlen = 1, .msg_control = &control,
		.msg_controllen = sizeof(control)};
	int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0), err;

	if (fd < 0)
		return errno;
	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_CREDENTIALS;
	control.header.cmsg_len = CMSG_LEN(sizeof(sender));
	memcpy(CMSG_DATA(&control.header), &sender, sizeof(sender));
	err = sendmsg(fd, &m, MSG_DONTWAIT | MSG_NOSIGNAL) < 0 ? errno : 0;
	close(fd);
	return err;
}

int unit_guard_set_expiry(const struct unit_guard *g, int64_t expires_at)
{
	char text[64];
	int64_t now;
	int err;

	do { /* the time is relative, so it is wrong if this process was paused before it sent it */
		now = process_now();
		(void)snprintf(text, sizeof(text), "WATCHDOG_USEC=%" PRIu64, microseconds_until(expires_at, now));
		err = notify_as_guard(g, text);
	} while (!err && process_now() - now > PAUSED_NS);
	return err;
}

void unit_guard_end(struct unit_guard *g, bool are_stopped)
{
	if (g->fd < 0)
		return;
	if (are_stopped)
		remove_runtime_file(g, "units");
	(void)shutdown(g->fd, SHUT_RDWR); /* a process that we forked may have a copy */
	close(g->fd);
	g->fd = -1;
	g->pid = 0;
}
