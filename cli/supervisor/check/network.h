/* SPDX-License-Identifier: Apache-2.0 */
/* network.h: HTTP, HTTPS and TCP checks, and the process that runs them. Private to check.c.
 *
 * The process parses what servers send, so it has no privileges, and the supervisor does not trust its results. It
 * gets the number of a run as a uint32_t, and answers with a struct network_result. A new run ends the previous one. */
#ifndef P2POS_SUPERVISOR_CHECK_NETWORK_H
#define P2POS_SUPERVISOR_CHECK_NETWORK_H

#include "cli/supervisor/check/host.h"
#include "proto/base/buf.h"

#define NETWORK_USER "p2pos-check"

enum network_scheme { NETWORK_TCP, NETWORK_HTTP, NETWORK_HTTPS };

struct network_target {
	enum network_scheme scheme;
	struct check_host host;
	struct buf request; /* owned */
	int64_t timeout_ms;
};

struct network_result {
	uint32_t run;
	char address[INET6_ADDRSTRLEN];  /* the last one that was tried; may be empty */
	char reason[RESOURCE_TEXT_SIZE]; /* empty if the check has passed */
};

/* Drops all privileges, and then serves runs until the socket is closed. For child_start_worker(). */
void network_serve(void *target, int control_fd);

#endif
