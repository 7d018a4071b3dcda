/* SPDX-License-Identifier: Apache-2.0 */
/* prober.h: performs the probes of proto/service/probe.h, without blocking.
 *
 * A probe ends the TCP handshake with a reset instead of the last acknowledgement. The application thus sees no
 * connection, which matters for servers that block a client after many empty ones, as MariaDB and sshd do.
 *
 * Poll `fd` for POLLIN until prober_wakeup(), then call prober_step(). Times are on the clock of process_now(). */
#ifndef P2POS_SUPERVISOR_PROBER_H
#define P2POS_SUPERVISOR_PROBER_H

#include "cli/supervisor/plan.h"

struct prober {
	struct probes probes;
	int fd; /* -1 without targets */

	/* Private. */
	int sockets[PROBE_PATHS_MAX]; /* of the round in progress; -1 once a path has its outcome */
	size_t socket_count;
	int64_t ends_at;
	char hash[DEFINITION_HASH_SIZE];
};

void prober_init(struct prober *p);
void prober_deinit(struct prober *p);

/* Call it after every change of the plan or the view. */
void prober_update(struct prober *p, const struct plan *plan, const struct probe_targets *targets,
	const struct view_service *view);
int64_t prober_wakeup(const struct prober *p);
void prober_step(struct prober *p);

#endif
