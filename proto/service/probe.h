/* SPDX-License-Identifier: Apache-2.0 */
/* probe.h: which ports of the other candidates a supervisor tests, and which results count against them.
 *
 * A standby probes the virtual IP, and the same port at the holder's own address. The holder probes that port of each
 * standby. A firewall may keep the servers from a port that clients can use, so silence counts only in these cases:
 *
 * - The virtual IP has answered before, on any holder, or --probe names the port.
 * - The holder answers at its own address, and a standby that runs the application does not.
 * - The holder answers at its own address, and a standby that used to refuse the connection no longer responds.
 *
 * The module is pure. All paths are probed in one round. The owner calls probes_begin_round() at probes_deadline(),
 * and reports each outcome, at the latest after EVIDENCE_PROBE_TIMEOUT_MS. */
#ifndef P2POS_SERVICE_PROBE_H
#define P2POS_SERVICE_PROBE_H

#include <stddef.h>

#include "proto/base/clock.h"
#include "proto/service/definition/probe_targets.h"
#include "proto/service/report_evidence.h"

#define PROBE_PATHS_MAX  (PROBE_TARGETS_MAX * EVIDENCE_SILENT_MAX)
#define PROBE_ID_SIZE    64
#define PROBE_GAP_MS     500  /* the least time between the starts of two rounds */
#define PROBE_FAILING_MS 2000 /* that time while a result counts against a candidate */

/* A bit for each target. */
struct probe_expectation {
	uint64_t answered; /* at any time */
	uint64_t direct;   /* the present holder answers at its own address */
};

struct probe_peer {
	const char *id, *ip; /* `ip` may be NULL */
};

/* The peers have this node's definition. A standby lists only the holder. */
struct probe_view {
	uint64_t token; /* under which the service is running; 0: it is not, and the last results stand */
	bool is_holder;
	struct probe_peer peers[EVIDENCE_SILENT_MAX];
	size_t count;
	struct probe_expectation expected;
};

enum probe_outcome { PROBE_UNKNOWN, PROBE_ACCEPTED, PROBE_REFUSED, PROBE_SILENT };

struct probe_path {
	char ip[PROBE_IP_SIZE];
	uint16_t port;

	/* Private. */
	char id[PROBE_ID_SIZE];
	size_t target;
	bool is_for_clients;             /* they use this address */
	enum probe_outcome last, result; /* a failure becomes the result when it is repeated */
};

/* A standby is remembered while it is offline, because a firewall often changes with a reboot. */
struct probe_responder {
	char id[PROBE_ID_SIZE];
	uint64_t targets; /* a bit for each whose port it has accepted or refused */
};

struct probes {
	struct probe_path paths[PROBE_PATHS_MAX];
	size_t count;
	struct evidence_probes evidence;
	uint64_t answered;

	/* Private. */
	struct probe_targets targets;
	struct probe_expectation expected;
	uint64_t token;
	bool is_holder;
	struct probe_responder responders[EVIDENCE_SILENT_MAX]; /* further ones are not remembered */
	size_t responder_count;
	size_t pending; /* outcomes of the round in progress */
	mono_t began_at;
};

void probes_init(struct probes *p, const struct probe_targets *targets);
/* Returns true if the paths have changed. The round in progress has then ended, and its outcomes are not wanted. */
bool probes_set_view(struct probes *p, const struct probe_view *v);
/* MONO_NEVER during a round, and without paths. */
mono_t probes_deadline(const struct probes *p);
void probes_begin_round(struct probes *p, mono_t now);
void probes_finish(struct probes *p, size_t index, enum probe_outcome outcome);

#endif
