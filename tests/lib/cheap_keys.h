/* SPDX-License-Identifier: Apache-2.0 */
/* cheap_keys.h: fast fake signatures, for simulating whole clusters in one process. */
#ifndef P2POS_TESTS_LIB_CHEAP_KEYS_H
#define P2POS_TESTS_LIB_CHEAP_KEYS_H

/* Enables them for the rest of the program, unless the environment has SIGNATURES=real. */
void cheap_keys_begin(void);

#endif
