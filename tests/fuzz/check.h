/* SPDX-License-Identifier: Apache-2.0 */
/* check.h: what a fuzzer holds true of every input. One for which it is not ends the program, and is kept. */
#ifndef P2POS_TESTS_FUZZ_CHECK_H
#define P2POS_TESTS_FUZZ_CHECK_H

#include <stdlib.h>

#define CHECK(claim) ((claim) ? (void)0 : abort())

#endif
