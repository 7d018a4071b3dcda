/* SPDX-License-Identifier: Apache-2.0 */
/* incident.h: decides which events of the timeline cause a notification, and which node sends it.
 *
 * The choice needs no lease, because a lost quorum must be reported too. A failover belongs to the new holder, and a
 * failed job to the node that ran it. For the other incidents, a node compares the timelines of the members that it
 * reaches. If it misses one of them, the result is a second notification and not a lost one. */
#ifndef P2POS_DIAGNOSE_INCIDENT_H
#define P2POS_DIAGNOSE_INCIDENT_H

#include <jansson.h>
#include <stdbool.h>

#define INCIDENT_SAME_MS 15000 /* nodes that lose quorum further apart have had two incidents */

enum incident_kind {
	INCIDENT_NONE,
	INCIDENT_FAILOVER,
	INCIDENT_JOB_FAILED,
	INCIDENT_JOB_UNKNOWN,
	INCIDENT_QUORUM_LOST,
	INCIDENT_OUTAGE, /* any start of this node after a crash, until the other timelines are known */
};

/* `event` is an EVENT in the timeline of the node with the peer id `self`. */
enum incident_kind incident_classify(const json_t *event, const char *self);
const char *incident_kind_name(enum incident_kind kind);
/* Must incident_elect() decide whether this node sends it? */
bool incident_is_shared(enum incident_kind kind);

enum incident_duty { INCIDENT_SEND, INCIDENT_SKIP, INCIDENT_UNDECIDED };
/* `nodes` is from status.nodes, with events. For an outage, this adds the field `outage` to `event`. */
enum incident_duty incident_elect(json_t *event, const char *self, const json_t *nodes);

#endif
