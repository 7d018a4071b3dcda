/* SPDX-License-Identifier: Apache-2.0 */
/* incident.h: decides which events of a node's timeline cause a notification. election.h decides who sends it.
 *
 * Some events are incidents only if their condition lasts: a voter that is offline, and a quorum whose loss may be
 * intended. The later events of the timeline show whether it did, so a notifier that starts late finds the same
 * incidents as one that was running. */
#ifndef P2POS_DIAGNOSE_INCIDENT_H
#define P2POS_DIAGNOSE_INCIDENT_H

#include <jansson.h>
#include <stdbool.h>

#include "proto/base/clock.h"
#include "proto/p2pos/claims.h"

#define INCIDENT_OFFLINE_MS  10000  /* a member is lost after this time offline, while this node has quorum */
#define INCIDENT_FLAPPING_MS 120000 /* replaces that time for a member that keeps coming back */
#define INCIDENT_JOINING_MS  15000  /* new members have this time to connect and restore the quorum */
#define INCIDENT_ID_SIZE     160

enum incident_kind {
	INCIDENT_NONE,
	INCIDENT_FAILOVER,
	INCIDENT_JOB_FAILED,
	INCIDENT_JOB_UNKNOWN,
	INCIDENT_QUORUM_LOST,
	INCIDENT_OUTAGE, /* any start of this node after a crash, until incident_resolve_outage() has decided */
	INCIDENT_SERVICE_DOWN,
	INCIDENT_SERVICE_UP,
	INCIDENT_STANDBY_LOST,
	INCIDENT_MEMBER_LOST,
	INCIDENT_MEMBER_BACK, /* these two end a loss that was an incident */
	INCIDENT_QUORUM_BACK,
	INCIDENT_PROBLEM, /* one that has lasted (problem_watch.h), and that no other kind covers */
	INCIDENT_PROBLEM_ENDED,
};

struct incident_rule {
	const char *name;  /* the field `event` of the notification */
	int64_t settle_ms; /* for the other nodes to record and claim the incident */
	int64_t same_ms;   /* records with one key that are further apart are two incidents; 0: no limit */
	bool may_combine;  /* many at once make one notification; not for kinds that were released as single ones */
};
const struct incident_rule *incident_get_rule(enum incident_kind kind);

struct incident {
	enum incident_kind kind;
	json_t *event; /* the EVENT; borrowed */
	wall_t at;
	char id[INCIDENT_ID_SIZE]; /* unique on this node; state files store it */
	char key[CLAIM_KEY_SIZE];  /* equal on all nodes; empty for an outage that is not resolved */
	bool is_own;               /* this node is the new holder, or ran the job */
	int64_t confirm_in_ms;     /* if positive, the condition must last this much longer */
};

struct incident_source {
	const json_t *events; /* from timeline.get, oldest first */
	const char *self;     /* the peer id of this node */
	const json_t *voters; /* an object with their peer ids as keys; NULL: all members vote */
	bool has_quorum;
	bool needs_quorum; /* it has none, and planned work does not explain that */
	wall_t now;
	wall_t since;         /* earlier events are no incidents, but a later one may end the loss that they record */
	wall_t returns_since; /* likewise for the ends of losses, which earlier releases did not report */
};

/* Returns false if the event at `index` is no incident, or if its condition did not last. */
bool incident_read(const struct incident_source *s, size_t index, struct incident *ret);

/* Whether the incident is about the member in the field `peer_id`. */
bool incident_names_member(enum incident_kind kind);
/* Whether both are the beginning or the end of the same outage, loss or problem. */
bool incident_has_same_topic(const struct incident *a, const struct incident *b);
/* Whether one text describes both, apart from their subjects. */
bool incident_is_alike(const struct incident *a, const struct incident *b);

/* Whether notifiers that exchanged no claims have handled this incident. Their state files list no others. */
bool incident_predates_claims(const struct incident *x);

enum incident_outage { INCIDENT_OUTAGE_TOTAL, INCIDENT_OUTAGE_LOCAL, INCIDENT_OUTAGE_UNDECIDED };
/* Decides whether this node's start after a crash belongs to a total outage. `nodes` is from status.nodes, with events.
 * If it does, this sets the key, and `ret_start` is a new EVENT: the first start of any node, with the field `outage`.
 */
enum incident_outage incident_resolve_outage(
	struct incident *x, const char *self, const json_t *nodes, json_t **ret_start);

#endif
