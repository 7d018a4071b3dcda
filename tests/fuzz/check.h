/* SPDX-License-Identifier: Apache-2.0 */
/* check.h: asserts an invariant in a fuzz target. A violation aborts the program, and libFuzzer saves the input. */
#ifndef P2POS_TESTS_FUZZ_CHECK_H
#define P2POS_TESTS_FUZZ_CHECK_H

#include <stdlib.h>

#define CHECK(claim) ((claim) ? (void)0 : abort())

#endif
