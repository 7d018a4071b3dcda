/* SPDX-License-Identifier: Apache-2.0 */
/* child_helper.h: the helper process of child.h. Private to child.c. */
#ifndef P2POS_SERVICE_CHILD_HELPER_H
#define P2POS_SERVICE_CHILD_HELPER_H

#include "cli/service/child.h"

/* The only message of the helper. The caller sends none: it shuts the socket down to have the command killed. */
struct child_report {
	struct child_result result;
	bool stays; /* the helper keeps running, because processes are left */
};

/* Call it in a new process, with all signals blocked. */
_Noreturn void child_helper_run(const struct child_opts *o, int fd);

void child_describe_timeout(char ret[RESOURCE_TEXT_SIZE], int64_t timeout_ms);

#endif
