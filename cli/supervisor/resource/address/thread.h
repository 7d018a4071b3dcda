/* SPDX-License-Identifier: Apache-2.0 */
/* thread.h: threads for requests to the kernel that may block. */
#ifndef P2POS_SUPERVISOR_ADDRESS_THREAD_H
#define P2POS_SUPERVISOR_ADDRESS_THREAD_H

#include <pthread.h>

/* The thread has a small stack, and receives no signals. Returns 0 or an errno value. */
int thread_start(pthread_t *ret, void *(*run)(void *), void *arg);

#endif
