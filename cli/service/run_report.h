/* SPDX-License-Identifier: Apache-2.0 */
/* run_report.h: tells the daemon the state of this candidate, and keeps the daemon's view of the others.
 * It shares the connection of the lease link, and sends nothing while nothing changes. */
#ifndef P2POS_SERVICE_RUN_REPORT_H
#define P2POS_SERVICE_RUN_REPORT_H

#include "cli/rpc.h"
#include "cli/service/plan.h"

struct reporter {
	json_t *view; /* the last reply to service.report or service.get */

	/* Private. */
	struct cli *c;
	const struct plan *plan;
	struct policy_status sent;
	bool is_connected, has_sent, is_outdated;
	long long request_id; /* 0: no request awaits its reply */
	int64_t retry_at;
};

/* Registers this candidate, and blocks for the reply. It fails if the service already has a supervisor on this node.
 * Returns 0, or the exit code of an error that has been printed. */
int reporter_init(struct reporter *r, struct cli *c, const struct plan *plan);
void reporter_deinit(struct reporter *r);

void reporter_set_connected(struct reporter *r, bool is_connected);
/* Takes an event or a reply from the lease link. Returns true if `view` is new. */
bool reporter_receive(struct reporter *r, const struct rpc_reply *reply);
/* Call it before every poll, and at reporter_wakeup(). */
void reporter_send(struct reporter *r, const struct policy_status *status);
int64_t reporter_wakeup(const struct reporter *r);

/* The other candidates that are online. */
void reporter_read_peers(const struct reporter *r, mono_t now, struct policy_view *ret);
/* The entry in `view` of this node, or of the other node that holds the service; NULL if there is none. */
const json_t *reporter_find_self(const struct reporter *r);
const json_t *reporter_find_holder(const struct reporter *r);

#endif
