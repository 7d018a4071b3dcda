/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/sys/memory.h"

#include <malloc.h>

#include "config/protection.h"

#define KEPT_BYTES  (2 * 1024 * 1024)
#define LARGE_BYTES (1024 * 1024) /* an allocation that is the kernel's alone, and goes back at once */

void memory_share(void)
{
#ifdef __GLIBC__
	(void)mallopt(M_ARENA_MAX, 1); /* refused, it costs what it did before, as do the others */
	(void)mallopt(M_TRIM_THRESHOLD, KEPT_BYTES);
	(void)mallopt(M_MMAP_THRESHOLD, LARGE_BYTES);
#endif
}

void memory_give_back(void)
{
#ifdef __GLIBC__
	protection_unlock_memory();
	(void)malloc_trim(0); /* whether there was something to give back does not matter */
	protection_lock_memory();
#endif
}
