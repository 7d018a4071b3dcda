/* SPDX-License-Identifier: Apache-2.0 */
/* registry.h: what every member knows about every service.
 *
 * The registry is a set of last-writer-wins records (record.h) that spreads by flooding. A node sends each new record
 * to every connected member, and all records over each new connection, until the receiver has acknowledged them. There
 * is no periodic traffic. A node that receives a report about itself that would win over its own issues its own again
 * with a larger number, like a SWIM member that refutes a suspicion. So the order of reports depends neither on clocks
 * nor on the database. service-protocol.md has the rules.
 *
 * The lease decides which node holds a service, and the views follow the lease. The registry also carries the
 * announcements that keep two services from holding one address (network/exclusion.h).
 *
 * The module is pure. The owner reports facts, calls registry_tick(), pulls registry_next() until that returns false,
 * and arms one timer at registry_deadline(). An empty registry needs no facts. */
#ifndef P2POS_SERVICE_REGISTRY_H
#define P2POS_SERVICE_REGISTRY_H

#include "proto/service/postgres/status.h"
#include "proto/service/probe.h"
#include "proto/service/registry/record.h"

#define REGISTRY_SERVICES_MAX   64   /* in the cluster; the first report of one more is refused */
#define REGISTRY_CANDIDATES_MAX 32   /* of one service; the first report of one more is refused */
#define REGISTRY_RECORDS_MAX    4096 /* the oldest tombstone makes room; without one, the record is dropped */
#define REGISTRY_MESSAGE_BYTES  32768 /* further records go into the next message */
#define REGISTRY_LIMITS         {REGISTRY_MESSAGE_BYTES + 64, REGISTRY_MESSAGE_BYTES / 2, RECORD_BYTES_MAX}
#define REGISTRY_FORWARD_MS     100  /* records of other nodes wait so long, and then travel together */
#define REGISTRY_RESUME_MS      3000 /* after a start, a supervisor has so long to repeat its report */
#define REGISTRY_CAUSE_MS       1000 /* the description of a failover waits so long for the old holder's report */
#define REGISTRY_VACANCY_MS     2000 /* REGISTRY_NO_HOLDER is not reported for a shorter gap */
#define REGISTRY_NO_STANDBY_MS  10000 /* nor is REGISTRY_NO_STANDBY */
#define REGISTRY_SPREAD_MS      2000 /* for a record to reach the members to which this node has no connection */
#define REGISTRY_TOMBSTONE_MS   (INT64_C(30) * 24 * 3600 * 1000)
#define REGISTRY_KEY_SIZE       (16 + LEASE_NAME_SIZE + PEER_ID_TEXT_SIZE)

struct registry;

/* Never returns NULL. */
struct registry *registry_new(const struct peer_id *self);
void registry_free(struct registry *r);
bool registry_is_empty(const struct registry *r);

/* ---- facts ---- */

/* Restores the text of a REGISTRY_STORE. Returns 0, or the reason why it is unreadable. */
int registry_load(struct registry *r, struct bytes text, wall_t wall, mono_t now);

/* This node has started after an unclean shutdown, and was last known to run at `alive_at`. */
void registry_note_crash(struct registry *r, wall_t alive_at);
/* This node was restored from a backup, which has brought back its service files. If it learns that one of those
 * services has ended since, it lists itself as a candidate again and stops the service. */
void registry_note_restore(struct registry *r);
/* The lease of this node's supervisor is no longer renewed, because the supervisor shows no progress. */
void registry_note_stall(struct registry *r, const char *name, mono_t now);
/* This daemon has not run for the last `ms`. Call it before any other fact. */
void registry_note_own_stall(struct registry *r, int64_t ms, mono_t now);

struct registry_member {
	struct peer_id peer;
	bool is_online, is_drained, is_non_voting;
	bool can_probe;  /* it answers a REGISTRY_PROBE */
	mono_t heard_at; /* the last sign of life; MONO_ZERO if there was none */
	uint64_t conn;   /* a connection on which it accepts records; 0 if there is none */
};

/* Reports all members. The reports of other nodes are deleted. Call it before registry_report() and, for an empty
 * registry, before registry_receive(), and whenever membership, liveness or connections have changed. */
void registry_set_members(struct registry *r, const struct registry_member *members, size_t count, mono_t now);

/* Reports the cluster description, or NULL. Call registry_set_members() next. */
void registry_set_description(struct registry *r, json_t *description);

struct registry_lease {
	struct peer_id holder; /* none if the lease module knows of no holder */
	uint64_t token;        /* of the holder; without one, the newest that this node has seen */
	int64_t left_ms;       /* until the lease ends, unless it is renewed; 0 if that is unknown */
	int64_t lag_ms;        /* if this node hears no renewals: the last one was at most so long ago */
	int64_t unsure_ms;     /* this node has just started, and may not hear of a holder for so long */
	const char *why;       /* static: why the first candidate does not get the lease; may be NULL */
};

/* Reports the lease of a service, whenever it may have changed and at registry_deadline(). */
void registry_set_lease(struct registry *r, const char *name, const struct registry_lease *lease, mono_t now);

/* Takes a message that a member sent on `conn`. Returns 0 or a parse error. Invalid records in it are skipped. */
int registry_receive(
	struct registry *r, const struct peer_id *from, uint64_t conn, struct bytes text, wall_t wall, mono_t now);

/* The answer to the message that registry_receive() has just taken. It is static. */
struct bytes registry_answer(const struct registry *r);

/* Writes a message for registry_receive() with as many of this node's reports as fit, the last change first. */
void registry_write_own_reports(const struct registry *r, struct buf *out);

/* Returns a service that this member has been refused for lack of a grant, and has not removed since, or NULL. */
const char *registry_find_barred_service(const struct registry *r, const struct peer_id *peer);

/* Reports the answer to a REGISTRY_SEND, before registry_sent(). */
void registry_read_answer(struct registry *r, uint64_t conn, struct bytes answer);
/* Reports the outcome of a REGISTRY_SEND. Every send must have one within a few seconds. */
void registry_sent(struct registry *r, uint64_t conn, bool ok, mono_t now);

/* Reports the outcome of a REGISTRY_PROBE, which each must have within a few seconds. */
void registry_probed(struct registry *r, const char *name, uint64_t request, enum probe_outcome outcome, bool is_near);

void registry_tick(struct registry *r, wall_t wall, mono_t now);
mono_t registry_deadline(const struct registry *r);

/* ---- requests of local clients ---- */

/* Publishes the report of this node's supervisor. Returns 0, P2P_ERR_FULL (too many services), P2P_ERR_REFUSED (too
 * many candidates) or P2P_ERR_TOO_LARGE. */
int registry_report(struct registry *r, const char *name, const struct report *report, wall_t wall, mono_t now);

/* Takes the evidence of this node's supervisor, which must then repeat it (proto/base/evidence.h). This and the
 * next return 0, P2P_ERR_NOT_FOUND, or P2P_ERR_EXISTS if nothing changes. */
int registry_set_evidence(
	struct registry *r, const char *name, const struct report_evidence *sent, wall_t wall, mono_t now);
/* Forgets the failures of this node's candidate. A closed port fails again if another server shows that it should be
 * open. */
int registry_clear_failure(struct registry *r, const char *name, mono_t now);

/* The supervisor has disconnected, so this node's candidate is stopped. */
void registry_detach(struct registry *r, const char *name, mono_t now);

/* Each returns 0, P2P_ERR_NOT_FOUND, P2P_ERR_EXISTS if nothing changes, or P2P_ERR_FULL. */
int registry_pause(struct registry *r, const char *name, bool on, const char *author, wall_t wall, mono_t now);
/* Publishes a stop, or else a start, which with `restart_token` is a restart of that holder (order.h). It is written
 * even if nothing changes, so that it wins over an earlier order that has not arrived yet. */
int registry_order(struct registry *r, const char *name, bool stop, uint64_t restart_token, const char *author,
	wall_t wall, mono_t now);
/* Also P2P_ERR_BUSY while the candidate's supervisor runs. The service disappears with its last candidate, unless it
 * has not run since its candidates were removed from the cluster. `peer` NULL means this node, and ends it even then.
 */
int registry_forget(struct registry *r, const char *name, const struct peer_id *peer, wall_t wall, mono_t now);

/* Tells all members to stop listing the plain lease that expired with `token`. Returns 0 or P2P_ERR_FULL. */
int registry_dismiss(struct registry *r, const char *lease, uint64_t token, wall_t wall, mono_t now);

/* ---- decisions ---- */

enum registry_decision_kind {
	/* For the owner to carry out. */
	REGISTRY_SEND,  /* send `text` on `conn`; report with registry_sent() */
	REGISTRY_STORE, /* store `text` under `key`, or delete the key if it is empty */
	REGISTRY_PROBE, /* ask the member on `conn` for `probe`; report with registry_probed() */
	/* Events about `name`. */
	REGISTRY_CHANGED, /* the view has changed, or the service has disappeared */
	REGISTRY_STARTED, /* it runs on `failover.to` for the first time, or again */
	REGISTRY_MOVED,
	REGISTRY_NO_HOLDER, /* `failover.from` and `failover.token` are those of the last holder, if there was one */
	REGISTRY_PAUSED,    /* `failover.to` is the operator's node, and `failover.token` identifies the change */
	REGISTRY_RESUMED,
	REGISTRY_STOPPED, /* by an operator; the fields of these two are as for a pause */
	REGISTRY_RESTARTED,
	REGISTRY_DOWN,       /* outage number `failover.token` has begun; `from` is the node that the cause is about */
	REGISTRY_UP,         /* it has ended after `gap_ms`, on `to` or with the cause REPORT_CAUSE_STOPPED */
	REGISTRY_NO_STANDBY, /* the holder `failover.to` has lost its last standby */
	REGISTRY_DISCARDED,  /* the copy on `failover.to` reports `loss` */
	REGISTRY_DISMISSED, /* the plain lease that expired with `failover.token` */
};

struct registry_request {
	uint64_t number;
	struct probe_target target;
	bool is_serving; /* at the virtual IP; otherwise at this server's own address in that network */
};

struct registry_decision {
	enum registry_decision_kind kind;
	char name[LEASE_NAME_SIZE];
	struct failover failover; /* `time_ms` is 0 if the event happens now */
	struct pg_loss loss;
	char author[AUTHOR_TEXT_SIZE]; /* of a pause, resume, stop or restart; "" if unknown */
	struct registry_request probe;
	uint64_t conn;
	char key[REGISTRY_KEY_SIZE];
	bool is_urgent;    /* the write must survive an immediate crash */
	struct bytes text; /* valid until the next call */
};

bool registry_next(struct registry *r, mono_t now, struct registry_decision *ret);

/* ---- views ---- */

enum registry_state { REGISTRY_STATE_NO_HOLDER, REGISTRY_STATE_STARTING, REGISTRY_STATE_RUNNING,
	REGISTRY_STATE_FAILING, REGISTRY_STATE_STOPPED };
enum registry_level { REGISTRY_LEVEL_OK, REGISTRY_LEVEL_WARNING, REGISTRY_LEVEL_CRITICAL };
const char *registry_state_name(enum registry_state state);
const char *registry_level_name(enum registry_level level);

/* What the probes say about the present run of the holder. Of two results, the later one in this list counts. */
enum registry_reach {
	REGISTRY_REACH_OFF,        /* it has no port to probe */
	REGISTRY_REACH_UNANSWERED, /* its ports are untested, or the observers disagree */
	REGISTRY_REACH_REACHED,
	REGISTRY_REACH_PENDING,
	REGISTRY_REACH_UNREACHABLE,
};
const char *registry_reach_name(enum registry_reach reach);

/* Clients have had no service for OUTAGE_AFTER_MS (outage.h). */
struct registry_outage_view {
	bool is_down;      /* otherwise the rest is zero */
	uint64_t since_ms; /* Unix time; 0 until the record is written */
	int64_t seen_ms;   /* how long this node has observed it */
	bool saw_begin;
	enum report_cause cause;
	struct peer_id subject; /* if set, `reason` follows the name of this node */
	const char *reason;
	uint64_t attempts; /* failed starts that this node has seen */
};

/* How long it has lasted. */
int64_t registry_measure_outage(const struct registry_outage_view *o, wall_t wall);

/* Pointers in a view are borrowed until the next call that changes the registry. */
struct registry_view {
	char name[LEASE_NAME_SIZE];
	enum registry_state state;
	enum registry_level level;
	/* Why the level is not ok: the name of the holder if `names_holder`, then `problem`, then `detail`. */
	bool names_holder;
	const char *problem, *detail; /* either may be NULL */
	struct peer_id copy;      /* if set, the problem is about this node or its PostgreSQL copy, after its name */
	struct pg_status primary; /* of the holder; zero if it reports none */
	struct peer_id holder;
	struct peer_id last_holder; /* the last node on which it has run; may be none, or no candidate any more */
	uint64_t token;    /* 0 without a holder */
	uint64_t since_ms; /* Unix time at which the holder started the service; 0 if it has not */
	bool is_paused, definitions_differ;
	bool is_unproven;    /* it is running, but see REPORT_UNPROVEN_KEY */
	size_t hooks_behind; /* candidates whose --on-change command has not succeeded for their present state */
	bool is_stopped;               /* by an operator; the state follows once the service has no holder */
	const struct record *pause, *stop; /* the records of the present pause and stop; each may be NULL */
	uint64_t order, restart_token; /* the number of the last order, and the holder that it restarts; 0: none */
	/* A tiebreaker decides. There is no token, and no holder if this node cannot reach the one that serves. */
	bool is_without_quorum;
	size_t candidate_count, standby_count; /* a last choice is not among the standbys */
	enum registry_reach reach;
	const char *summary;
	size_t failover_count;
	const struct failover *failovers; /* newest first */
	uint64_t failovers_seen, outages_seen; /* since this registry was created */
	struct registry_outage_view outage;    /* it makes the level critical, whatever the state */
};

struct registry_candidate {
	struct peer_id peer;
	bool is_self, is_online, is_drained;
	enum report_state state; /* as reported, but corrected by the lease and by the node's liveness */
	const char *reason;      /* may be empty */
	int64_t ready_ms;        /* how long this node has seen it as a standby */
	const struct report *report;
	uint64_t reported_ms; /* about when that was written, in Unix time */
	const struct port_proof *closed; /* the first port that has failed; may be NULL */
	bool lacks_route;     /* it lacks a default route that another candidate has */
	bool is_last_choice;  /* because of these two, a failed start or a failed validation */
};

/* May the member become a candidate of the service, give orders for it, and use its lease? */
bool registry_may_operate(const struct registry *r, const char *name, const struct peer_id *peer);
/* May this node have missed an order? True after a restart or a partition, until enough members have sent their
 * records. */
bool registry_is_catching_up(const struct registry *r);
/* Returns false for an unknown service. One whose candidates were all removed from the cluster stays, with none. */
bool registry_get(const struct registry *r, const char *name, mono_t now, struct registry_view *ret);
/* The name of the next service after `name` in byte order ("" for the first); NULL after the last. */
const char *registry_after(const struct registry *r, const char *name);
/* The candidate number `i`, from 0, in the order of peer ids. Returns false beyond the last. */
bool registry_candidate_at(const struct registry *r, const char *name, size_t i, mono_t now,
	struct registry_candidate *ret);
bool registry_find_candidate(
	const struct registry *r, const char *name, const struct peer_id *peer, mono_t now,
	struct registry_candidate *ret);
/* When the service last ran there with its present definition, in Unix time; 0 if it never did. */
uint64_t registry_find_last_run(const struct registry *r, const struct registry_candidate *c, wall_t wall, mono_t now);
/* Its PostgreSQL copy, compared with the primary. Returns false if it reports none, or if its report is outdated. */
bool registry_read_copy(const struct registry_view *v, const struct registry_candidate *c, struct pg_status *ret);
/* Has its supervisor stopped responding? The rest of its report is then outdated. */
bool registry_is_silent(const struct registry_candidate *c);
/* Returns whether the candidate lacks resources of the node that runs the service, or ran it last, and names them. */
bool registry_find_loss(
	const struct registry *r, const char *name, const struct peer_id *peer, char ret[RESOURCE_LIST_LOSS_SIZE]);

/* ---- addresses that more than one service defines ---- */

/* The announcement in this node's report, once a majority has that report and this node has every overlapping report
 * that those members had then. Otherwise 0. */
uint64_t registry_find_announced(const struct registry *r, const char *name, mono_t now);

/* A candidate on another node that defines an address of this node's candidate. */
struct registry_overlap {
	const struct record *record;
	const char *addresses; /* the keys of those that both define */
	bool is_online;
	bool is_current; /* the lease under which it reported is not known to have ended */
};

/* Visits those of other services and, if there are any, those of the same service. */
void registry_visit_overlaps(const struct registry *r, const char *name, mono_t now,
	void (*visit)(void *arg, const struct registry_overlap *o), void *arg);

#endif
