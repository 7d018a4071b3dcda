/* SPDX-License-Identifier: Apache-2.0 */
/* fault_watchdog.c: the part of libfault.so that emulates a watchdog, for test_service_resources.py.
 *
 * P2POS_FAULT_WATCHDOG names a directory. Its files replace those of /sys/class/watchdog/emulated, and its regular
 * file "emulated" is the device. Each request is appended to that file with the time, so the test can compute when a
 * real device would reset the machine. P2POS_FAULT_WATCHDOG_MIN is the shortest timeout; shorter ones are
 * rounded up. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/watchdog.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SYSFS "/sys/class/watchdog/emulated/"

static int device = -1, timeout = 30;

static void record(const char *request)
{
	struct timespec now;

	(void)syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &now);
	dprintf(device, "%s %d %lld.%09ld\n", request, timeout, (long long)now.tv_sec, now.tv_nsec);
}

static void set_active(const char *dir, int is_active)
{
	char path[PATH_MAX];
	FILE *f;

	record(is_active ? "enable" : "disable");
	(void)snprintf(path, sizeof(path), "%s/state", dir);
	f = fopen(path, "we");
	if (!f)
		abort();
	fputs(is_active ? "active\n" : "inactive\n", f);
	fclose(f);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int open(const char *path, int flags, ...)
{
	const char *dir = getenv("P2POS_FAULT_WATCHDOG");
	char other[PATH_MAX];
	mode_t mode = 0;
	va_list args;

	va_start(args, flags);
	if ((flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE)
		mode = va_arg(args, mode_t);
	va_end(args);
	if (dir && strncmp(path, SYSFS, strlen(SYSFS)) == 0) {
		(void)snprintf(other, sizeof(other), "%s/%s", dir, path + strlen(SYSFS));
		path = other;
	} else if (dir && strncmp(path, dir, strlen(dir)) == 0 && strcmp(path + strlen(dir), "/emulated") == 0) {
		device = (int)syscall(SYS_openat, AT_FDCWD, path, flags | O_APPEND);
		set_active(dir, 1);
		return device;
	}
	return (int)syscall(SYS_openat, AT_FDCWD, path, flags, mode);
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int ioctl(int fd, unsigned long request, ...)
{
	const char *min = getenv("P2POS_FAULT_WATCHDOG_MIN");
	va_list args;
	int *value;

	va_start(args, request);
	value = va_arg(args, int *);
	va_end(args);
	if (fd != device || _IOC_TYPE(request) != WATCHDOG_IOCTL_BASE)
		return (int)syscall(SYS_ioctl, fd, request, value);
	switch (request) {
	case WDIOC_GETSUPPORT: ((struct watchdog_info *)value)->options = WDIOF_SETTIMEOUT | WDIOF_MAGICCLOSE; return 0;
	case WDIOC_GETTIMEOUT: *value = timeout; return 0;
	case WDIOC_SETOPTIONS: set_active(getenv("P2POS_FAULT_WATCHDOG"), *value == WDIOS_ENABLECARD); return 0;
	case WDIOC_SETTIMEOUT:
		if (min && *value < strtol(min, NULL, 10))
			*value = (int)strtol(min, NULL, 10);
		timeout = *value;
		record("feed");
		return 0;
	default: errno = ENOTTY; return -1;
	}
}
