/* SPDX-License-Identifier: Apache-2.0 */
#include "config/protection.h"

#include <fcntl.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

static bool is_protected, is_locked;

void protection_init(void)
{
	const char *value = getenv(PROTECTION_VARIABLE);

	is_protected = value && strcmp(value, "1") == 0;
	(void)unsetenv(PROTECTION_VARIABLE);
	protection_lock_memory();
}

/* CAP_IPC_LOCK lifts the limit, but not in a user namespace, so only an attempt can tell. It touches no memory. */
static bool can_exceed_limit(void)
{
	struct rlimit limit;
	size_t size;
	void *area;

	if (getrlimit(RLIMIT_MEMLOCK, &limit) != 0)
		return false;
	if (limit.rlim_cur == RLIM_INFINITY)
		return true;
	size = (size_t)limit.rlim_cur + 1;
	area = mmap(NULL, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_LOCKED, -1, 0);
	return area != MAP_FAILED && munmap(area, size) == 0;
}

void protection_lock_memory(void)
{
	/* Without MCL_ONFAULT, every library and every thread's stack would become resident in full. */
	is_locked = is_protected && can_exceed_limit() && mlockall(MCL_CURRENT | MCL_FUTURE | MCL_ONFAULT) == 0;
}

void protection_unlock_memory(void)
{
	if (is_locked) /* otherwise this would unlock the keys for good */
		(void)munlockall();
	is_locked = false;
}

static void reset_oom_score(void)
{
	int fd = open("/proc/self/oom_score_adj", O_RDWR | O_CLOEXEC);
	char sign;

	if (fd < 0)
		return;
	if (read(fd, &sign, 1) == 1 && sign == '-')
		(void)!write(fd, "0", 1);
	close(fd);
}

void protection_drop(void)
{
	if (!is_protected)
		return;
	is_protected = false;
	if (getpriority(PRIO_PROCESS, 0) < 0)
		(void)setpriority(PRIO_PROCESS, 0, 0);
	reset_oom_score();
}
