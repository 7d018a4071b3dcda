/* SPDX-License-Identifier: Apache-2.0 */
/* heap.h: heap usage for tests of memory limits. AddressSanitizer replaces malloc, so glibc's statistics stay at zero
 * in sanitizer builds and a limit that is checked against them can never fail. */
#ifndef P2POS_TESTS_LIB_HEAP_H
#define P2POS_TESTS_LIB_HEAP_H

#include <malloc.h>
#include <stddef.h>

/* The portable build has only the older function, whose counts are of type int. */
#if !__GLIBC_PREREQ(2, 33)
struct mallinfo2 {
	size_t uordblks, hblkhd;
};

static inline struct mallinfo2 mallinfo2(void)
{
	const struct mallinfo m = mallinfo();

	return (struct mallinfo2){(unsigned)m.uordblks, (unsigned)m.hblkhd};
}
#endif

/* Null unless the sanitizer runtime is linked. GCC ships no header for it. */
size_t sanitizer_allocated_bytes(void) __asm__("__sanitizer_get_current_allocated_bytes") __attribute__((weak));

static inline size_t heap_bytes_used(void)
{
	return sanitizer_allocated_bytes ? sanitizer_allocated_bytes() : mallinfo2().uordblks;
}

#endif
