/* SPDX-License-Identifier: Apache-2.0 */
/* nomem.c: an LD_PRELOAD library that fails selected allocations (FM-27).
 *
 * The test controls it through the file named by P2POS_NOMEM_FILE, which both map. Unlike tests/e2e/fault.c, it does
 * not work under the sanitizers, which have their own allocator. */
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

struct orders {
	_Atomic uint32_t from, to; /* the range of allocations that fail; 0 = none */
	_Atomic uint32_t seen;     /* allocations so far */
};
static struct orders *orders;

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

__attribute__((constructor)) static void find_orders(void)
{
	const char *path = getenv("P2POS_NOMEM_FILE");
	int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
	void *at;

	if (fd < 0)
		return;
	(void)backtrace(&at, 1); /* the first call allocates */
	at = mmap(NULL, sizeof(*orders), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	close(fd);
	if (at != MAP_FAILED)
		orders = at;
}

/* These libraries ignore a failed allocation or call abort(), so a failure there tests none of our code. */
static int is_careless(const void *caller)
{
	static const char *const names[] = {"libtasn1", "libgmp", "libnettle", "libhogweed"};
	Dl_info from;

	if (!dladdr(caller, &from) || !from.dli_fname)
		return 0;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strstr(from.dli_fname, names[i]))
			return 1;
	return 0;
}

/* GMP allocates through a function of GnuTLS, which aborts too, so the nearest caller is not enough. */
static int has_careless_caller(void)
{
	void *callers[6];
	int count = backtrace(callers, 6);

	for (int i = 0; i < count; i++)
		if (is_careless(callers[i]))
			return 1;
	return 0;
}

static int fails(const void *caller)
{
	uint32_t n = orders ? atomic_fetch_add(&orders->seen, 1) + 1 : 0;

	if (!orders || n < atomic_load(&orders->from) || n > atomic_load(&orders->to) || is_careless(caller) ||
		has_careless_caller())
		return 0;
	errno = ENOMEM;
	return 1;
}

void *malloc(size_t size)
{
	return fails(__builtin_return_address(0)) ? NULL : __libc_malloc(size);
}

void *calloc(size_t nmemb, size_t size)
{
	return fails(__builtin_return_address(0)) ? NULL : __libc_calloc(nmemb, size);
}

void *realloc(void *ptr, size_t size)
{
	return fails(__builtin_return_address(0)) ? NULL : __libc_realloc(ptr, size);
}
