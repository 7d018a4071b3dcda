/* SPDX-License-Identifier: Apache-2.0 */
/* record.h: the unit that the service registry replicates and stores. service-protocol.md describes the fields.
 *
 * A record is one JSON object. Of two records with the same key, the one with the larger `seq` wins, and then the one
 * with the larger text. A record is passed on with the fields that this release does not know. */
#ifndef P2POS_SERVICE_RECORD_H
#define P2POS_SERVICE_RECORD_H

#include "proto/lease/wire.h"
#include "proto/p2pos/author_list.h"
#include "proto/service/report.h"
#include "proto/service/definition/resource_list.h"

#define RECORD_BYTES_MAX     4096 /* a longer one is refused */
#define RECORD_FAILOVERS_MAX 10   /* older ones are dropped */

enum record_kind {
	RECORD_CANDIDATE, /* the report of `peer`; the only kind with one record for each peer */
	RECORD_PAUSE,     /* whether the service is paused; `peer` is the operator's node */
	RECORD_START,     /* `peer` was the last node to start the service */
	RECORD_DISMISS,   /* an operator dismissed a plain lease that has no holder */
	RECORD_ORDER,     /* the last stop, start or restart; `peer` is the operator's node */
	RECORD_OUTAGE,    /* the present or last outage; `peer` has noticed its beginning or end */
	RECORD_ORPHAN,    /* its last candidate, `peer`, was removed from the cluster */
};

struct failover {
	uint64_t token; /* of the new holder */
	uint64_t time_ms; /* when the service ran again; Unix time on the new holder's clock */
	struct peer_id from, to;
	enum report_cause cause;
	int64_t gap_ms; /* how long the service did not run; -1 if that is unknown */
};

struct record_outage {
	uint64_t since_ms; /* Unix time on the clock of the node that noticed it */
	enum report_cause cause;
	struct peer_id subject;        /* the node that `reason` is about; may be none */
	char reason[REPORT_TEXT_SIZE]; /* follows the name of `subject` */
	bool has_ended;
	bool was_stopped; /* an operator's stop has ended it */
	uint64_t gap_ms;  /* its length, once it has ended */
};

struct record {
	enum record_kind kind;
	char name[LEASE_NAME_SIZE];
	struct peer_id peer;
	uint64_t seq;
	bool is_removed; /* a tombstone; the fields below are zero */

	struct report report; /* RECORD_CANDIDATE */
	bool is_paused;       /* RECORD_PAUSE */
	bool is_stopped;      /* RECORD_ORDER */
	const char *author;   /* of these two, for author_list_next(); borrowed from `json`; may be NULL */
	json_t *seen;         /* likewise: see registry_users.c */
	uint64_t token;       /* RECORD_START and RECORD_DISMISS; for RECORD_ORDER, the holder to restart, or 0 */
	uint64_t time_ms;     /* RECORD_START, as are the failovers */
	size_t failover_count;
	struct failover failovers[RECORD_FAILOVERS_MAX]; /* newest first */
	struct record_outage outage;                     /* RECORD_OUTAGE */

	/* Set by record_parse(), and owned. */
	char *text;
	json_t *json;
	struct resource_list resources; /* of the report */
};

const char *record_kind_name(enum record_kind kind);

/* Returns 0, P2P_ERR_UNSUPPORTED for a kind of a later release, P2P_ERR_INVALID or P2P_ERR_TOO_LARGE. `ret` keeps a
 * reference to `object`, until record_deinit(). */
int record_parse(json_t *object, struct record *ret);
void record_deinit(struct record *r);

/* A new object. `text` and `json` are not read. */
json_t *record_encode(const struct record *r);

/* Compares two parsed records with the same key. The result is positive if `a` wins. */
int record_compare(const struct record *a, const struct record *b);

#endif
