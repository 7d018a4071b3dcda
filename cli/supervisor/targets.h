/* SPDX-License-Identifier: Apache-2.0 */
/* targets.h: keeps the list of probe targets current. The rules are in proto/service/definition/probe_targets.h.
 *
 * On the holder, a thread scans the sockets for clients, because the kernel walks its whole table within one call. */
#ifndef P2POS_SUPERVISOR_TARGETS_H
#define P2POS_SUPERVISOR_TARGETS_H

#include <pthread.h>

#include "cli/supervisor/plan.h"
#include "proto/service/definition/probe_targets.h"

struct targets {
	struct probe_targets list;

	/* Private. */
	const char *socket_path;
	char hash[DEFINITION_HASH_SIZE];
	bool is_running, is_scanning;
	int64_t due_at, limit_at;
	uint16_t database_port; /* the last one that was known */
	struct probe_seen seen;
	struct mnl_socket *closes; /* collects the sockets that were closed since the last scan; may be NULL */
	pthread_t thread;
	struct targets_scan { /* the thread owns it while `is_scanning` */
		struct probe_host host;
		struct probe_seen seen;
		struct mnl_socket *closes;
		uid_t daemon_uid;
		unsigned lookups;
	} scan;
};

/* The path of the daemon's control socket is borrowed until targets_deinit(), which waits for a scan. */
void targets_init(struct targets *t, const char *socket_path);
void targets_deinit(struct targets *t);
/* Call it in every turn of the loop. It refreshes `list` every few seconds, and at once for a new definition or role.
 */
void targets_update(struct targets *t, const struct plan *plan, bool is_running);

#endif
