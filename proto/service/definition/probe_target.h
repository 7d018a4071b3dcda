/* SPDX-License-Identifier: Apache-2.0 */
/* probe_target.h: one address and port that is probed. probe_targets.h lists them. */
#ifndef P2POS_SERVICE_PROBE_TARGET_H
#define P2POS_SERVICE_PROBE_TARGET_H

#include <stdbool.h>
#include <stdint.h>

#define PROBE_TARGETS_MAX 8 /* --probe refuses more; further networks and ports are not probed */
#define PROBE_IP_SIZE     46

struct probe_target {
	char ip[PROBE_IP_SIZE]; /* a virtual IP; empty if the service has none, so that clients use the holder's */
	uint16_t port;
	bool is_explicit;
	bool runs_everywhere; /* standbys listen on the port too */
	bool opens_late;      /* if it runs everywhere, a hook may open it only on the holder; otherwise a container */
	bool is_routed;       /* `ip` is empty or has no network of its own, like a floating IP */
	bool is_seen;         /* the port comes from the holder's clients, not from the definition */
};

#endif
