/* SPDX-License-Identifier: Apache-2.0 */
/* The drop-in that confines the unit of a service which runs no commands, and `service sandbox`. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/supervisor/check/check.h"
#include "cli/supervisor/commands.h"
#include "cli/supervisor/plan_source.h"
#include "cli/supervisor/systemctl.h"
#include "cli/ui/out.h"
#include "config/file.h"
#include "proto/base/err.h"

#define DROP_IN_DIR       "/etc/systemd/system/p2pos-service@%s.service.d"
#define DROP_IN_NAME      "/50-sandbox.conf"
#define CREDENTIAL_STORE  "/etc/credstore"
#define DROP_IN_BYTES_MAX 16384 /* a larger file is replaced */

/* The user is root because the service file is private. The group gives access to the control socket. CAP_SETUID,
 * CAP_SETGID and CAP_KILL are for the processes of checks. The memory limit stands in for CAP_IPC_LOCK. */
static const char settings[] = "SupplementaryGroups=p2pos\n"
			       "CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_SETUID CAP_SETGID CAP_KILL\n"
			       "NoNewPrivileges=yes\n"
			       "UMask=0077\n"
			       "LimitMEMLOCK=infinity\n"
			       "DevicePolicy=closed\n"
			       "PrivateDevices=yes\n"
			       "PrivateIPC=yes\n"
			       "PrivateTmp=yes\n"
			       "ProtectClock=yes\n"
			       "ProtectControlGroups=yes\n"
			       "ProtectHome=yes\n"
			       "ProtectHostname=yes\n"
			       "ProtectKernelLogs=yes\n"
			       "ProtectKernelModules=yes\n"
			       "ProtectKernelTunables=yes\n"
			       "ProtectProc=invisible\n"
			       "ProtectSystem=strict\n"
			       "InaccessiblePaths=-" CLI_STATE_DEFAULT " -/run/dbus -/run/systemd/private\n"
			       "InaccessiblePaths=-" CREDENTIAL_STORE " -/run/credstore -/usr/lib/credstore\n"
			       "InaccessiblePaths=-/usr/local/lib/credstore -/var/lib/systemd/credential.secret\n"
			       "InaccessiblePaths=-/var/lib/private -/var/backups -/etc/ssh -/etc/ssl/private\n"
			       "TemporaryFileSystem=/run/credentials:ro\n"
			       "RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK AF_PACKET\n"
			       "RestrictNamespaces=yes\n"
			       "RestrictRealtime=yes\n"
			       "RestrictSUIDSGID=yes\n"
			       "LockPersonality=yes\n"
			       "MemoryDenyWriteExecute=yes\n"
			       "SystemCallArchitectures=native\n"
			       "SystemCallFilter=@system-service\n"
			       "SystemCallErrorNumber=EPERM\n";

static bool are_network_checks(const struct definition_texts *list)
{
	bool are_all = true;

	for (size_t i = 0; i < list->count; i++) {
		struct check *check = check_new("", list->at[i], 0, &(struct resource_error){0});

		are_all &= check && check_is_network(check);
		check_free(check);
	}
	return are_all;
}

bool sandbox_fits(const struct definition *d)
{
	return d && definition_has_only_addresses(d) && !d->watchdog && !d->rank && !d->on_change &&
	       are_network_checks(&d->checks) && are_network_checks(&d->ready) && are_network_checks(&d->required);
}

bool sandbox_exists(const char *service)
{
	char path[PATH_MAX];

	(void)snprintf(path, sizeof(path), DROP_IN_DIR DROP_IN_NAME, service);
	return access(path, F_OK) == 0;
}

/* An empty /etc/p2pos also hides keys that arrive later. It would break a symbolic link to the service file. */
static const char *choose_hidden_configuration(const char *service)
{
	char path[PATH_MAX], real[PATH_MAX];

	(void)snprintf(path, sizeof(path), CLI_SERVICES_DEFAULT "/%s.json", service);
	if (realpath(path, real) && strcmp(path, real) != 0)
		return "InaccessiblePaths=-/etc/p2pos/approve -/etc/p2pos/notify.conf -" CLI_CONFIG_DEFAULT "\n";
	return "TemporaryFileSystem=/etc/p2pos:ro\nBindReadOnlyPaths=" CLI_SERVICES_DEFAULT "\n";
}

/* Configuration management may later add a command to the service file, so each start decides again. */
static bool format_drop_in(struct buf *out, const char *service)
{
	char self[PATH_MAX];

	return realpath("/proc/self/exe", self) &&
	       buf_printf(out,
		       "# Written by p2pos, and rewritten at each start. Override it in another drop-in.\n"
		       "[Service]\nExecStartPre=-+%s --quiet service sandbox %%i\n%s%s",
		       self, settings, choose_hidden_configuration(service)) == 0;
}

int sandbox_update(struct cli *c, const struct definition *d, bool *ret_is_changed)
{
	struct buf old = BUF_WITH_MAX(DROP_IN_BYTES_MAX), text = BUF_INIT;
	char dir[PATH_MAX], path[PATH_MAX + sizeof(DROP_IN_NAME)];
	int err = 0;

	(void)snprintf(dir, sizeof(dir), DROP_IN_DIR, c->argv[0]);
	(void)snprintf(path, sizeof(path), "%s" DROP_IN_NAME, dir);
	if (sandbox_fits(d) && format_drop_in(&text, c->argv[0])) {
		(void)mkdir(CREDENTIAL_STORE, 0700); /* systemd hides only what exists at the start */
		*ret_is_changed = file_read(path, &old, NULL) || !bytes_eq(buf_bytes(&old), buf_bytes(&text));
		if (mkdir(dir, 0755) == 0)
			(void)chmod(dir, 0755); /* despite the umask */
		else if (errno == EACCES)
			err = P2P_ERR_DENIED;
		if (!err && *ret_is_changed)
			err = file_replace(path, buf_bytes(&text), 0644);
	} else {
		*ret_is_changed = unlink(path) == 0;
		if (!*ret_is_changed && errno != ENOENT)
			err = errno == EACCES ? P2P_ERR_DENIED : P2P_ERR_IO;
		(void)rmdir(dir);
	}
	buf_deinit(&old);
	buf_deinit(&text);
	if (err)
		return out_fail(c, err == P2P_ERR_DENIED ? CLI_NOPERM : CLI_CANTCREAT, NULL, "cannot change %s: %s", path,
			err_text(err));
	return *ret_is_changed ? run_systemctl(c, "daemon-reload", NULL, NULL) : 0;
}

static void print_sandbox(struct cli *c, json_t *r)
{
	(void)c;
	if (json_is_true(json_object_get(r, "sandboxed")))
		printf("Service %s runs in a sandbox from its next start.\n", out_text(r, "service"));
	else
		printf("Service %s has no sandbox, because it needs more than addresses, routes and network checks.\n",
			out_text(r, "service"));
}

int cmd_service_sandbox(struct cli *c)
{
	struct definition d = {0};
	bool is_changed = false;
	char *path = NULL;
	int code = plan_find_file(c, &path);

	if (!code)
		code = plan_read_file(c, path, &d);
	if (!code)
		code = sandbox_update(c, &d, &is_changed);
	if (!code)
		code = out_result(c,
			json_pack("{s:s, s:b, s:b}", "service", c->argv[0], "sandboxed", sandbox_fits(&d), "changed",
				is_changed),
			CLI_OK, print_sandbox);
	definition_deinit(&d);
	free(path);
	return code;
}
