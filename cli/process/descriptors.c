/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/process/descriptors.h"

#include <sys/syscall.h>
#include <unistd.h>

void descriptors_close(int *fd)
{
	if (*fd >= 0)
		close(*fd);
	*fd = -1;
}

void descriptors_close_from(int first)
{
	if (syscall(__NR_close_range, first, ~0u, 0) == 0)
		return;
	/* Linux before 5.9 lacks the call, and an older system call filter refuses it. */
	for (long fd = sysconf(_SC_OPEN_MAX) - 1; fd >= first; fd--)
		close((int)fd);
}
