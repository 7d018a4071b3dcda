/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/supervisor/resource/address/thread.h"

#include <signal.h>

#define THREAD_STACK 262144 /* the default would be 8 MB of locked memory */

int thread_start(pthread_t *ret, void *(*run)(void *), void *arg)
{
	pthread_attr_t attributes;
	sigset_t all, before;
	int error;

	(void)pthread_attr_init(&attributes);
	(void)pthread_attr_setstacksize(&attributes, THREAD_STACK);
	sigfillset(&all);
	(void)pthread_sigmask(SIG_SETMASK, &all, &before);
	error = pthread_create(ret, &attributes, run, arg);
	(void)pthread_sigmask(SIG_SETMASK, &before, NULL);
	(void)pthread_attr_destroy(&attributes);
	return error;
}
