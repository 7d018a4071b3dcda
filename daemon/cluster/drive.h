/* SPDX-License-Identifier: Apache-2.0 */
/* drive.h: drives the core of the cluster (proto/cluster/core.h) on real time.
 *
 * News of the network becomes facts, and at the end of each turn of the loop the decisions that
 * came of them are carried out: dials, closes, sends, rows, log lines. Whatever takes judgement
 * about membership belongs into the core; what is here only knows how things are done. */
#ifndef P2POS_CLUSTER_DRIVE_H
#define P2POS_CLUSTER_DRIVE_H

#include "daemon/net/dialer.h"
#include "daemon/net/identify.h"
#include "daemon/store/store.h"
#include "proto/cluster/core.h"
#include "proto/p2pos/status.h"

#define DRIVE_STATUS_KEEP_MS 5000 /* an answer about the cluster may be this old; who asks sooner gets it, too */

/* What a peer may have open and queued on its connection. The next stream is reset; a queue that is full
 * takes nothing more. */
#define DRIVE_GUEST_STREAMS    4               /* also of an admin session */
#define DRIVE_CONTACT_STREAMS  8               /* */
#define DRIVE_MEMBER_STREAMS   64              /* */
#define DRIVE_PROTOCOL_STREAMS 16              /* of a member's, for one protocol */
#define DRIVE_GUEST_BYTES      (256 * 1024)    /* */
#define DRIVE_MEMBER_BYTES     (1024 * 1024)   /* */

#define DRIVE_VERDICTS_MAX 64 /* pushed and local snapshots waiting for their verdict; beyond: refused */

struct drive;

/* Somebody who is no member. */
enum drive_stranger { DRIVE_STRANGER, DRIVE_CONTACT, DRIVE_BLOCKED };

struct drive_opts {
	struct loop *loop; /* all borrowed; all outlive the drive */
	struct core *core;
	struct swarm *swarm;
	struct streams *streams;
	struct dialer *dialer;
	struct identify_service *identify;
	struct self *self;
	struct store *store;
	const char *cluster_id;
	const char *kad_protocol; /* of the cluster's DHT: members are granted it; NULL: it has none */
	bool serves_perf; /* members are granted /perf/1.0.0; somebody else answers it */
};

/* News for those above; any may be NULL. */
struct drive_watch {
	void *arg;
	/* Each decision of the core in its order, before it is carried out. Borrowed. */
	void (*on_decision)(void *arg, const struct core_decision *d);
	/* A snapshot that came over the wire was refused. `from` may be none. */
	void (*on_rejected)(void *arg, enum snapshot_reason reason, enum snapshot_source source,
		const struct peer_id *from);
	/* submission_start(). Returns false, without a verdict, if that is not possible now. */
	bool (*submit)(void *arg, struct bytes json, uint64_t token,
		void (*on_verdict)(void *verdict_arg, const struct core_verdict *v), void *verdict_arg);
	/* A peer has opened an admin session with this proof. */
	void (*on_admin)(void *arg, const struct admin_proof *proof);
	/* A push to, or a pull from, a member is over. */
	void (*on_push)(void *arg, const struct peer_id *peer, int err, bool applied);
	void (*on_pull)(void *arg, const struct peer_id *peer, int err);
	/* Do people here know `peer`, or want nothing to do with it? Asked before it is let in. */
	enum drive_stranger (*who_is)(void *arg, const struct peer_id *peer);
	/* Does it come to prove one of our addresses? Then it is let in with `ret_grant`, and the core hears nothing of it. */
	bool (*expects)(void *arg, const struct swarm_conn *c, struct swarm_grant *ret_grant);
	/* Is this connection from a peer that is neither member nor contact to be refused? */
	bool (*refuses_stranger)(void *arg, const struct swarm_conn *c);
	/* May non-members ask this node to relay? */
	bool (*relays_for_guests)(void *arg);
	/* May the peer use the lease protocols, although it or this node is not a member? */
	bool (*may_use_leases)(void *arg, const struct peer_id *peer);
	/* Returns a new reference to the problems of node.status, or NULL. */
	json_t *(*list_problems)(void *arg);
};

/* Takes the swarm's judge, watches it, serves the protocols of p2pos.md section 3. */
struct drive *drive_new(const struct drive_opts *opts, const struct drive_watch *watch, const struct store_start *start);
/* Before streams_free() and swarm_free(): questions under way end without an answer. NULL is fine. */
void drive_free(struct drive *d);

/* The first tick: from here on the core acts. */
void drive_start(struct drive *d);

/* From now on snapshots are no longer taken; those that wait are answered as not applied. */
void drive_stop(struct drive *d);

/* --- facts from those above; what they lead to is done at the end of the turn --- */

void drive_addrs(struct drive *d, const struct peer_id *peer, const struct maddr *addrs,
	size_t count, enum core_addr_from from);
void drive_bootstrap_now(struct drive *d);
void drive_retry_dials(struct drive *d);
bool drive_confirm_sole_voter(struct drive *d);
void drive_note_backup(struct drive *d, bool is_saved);
/* Pulls from connected members now; returns how many are asked (the core chooses them). */
unsigned drive_sync_now(struct drive *d);
/* core_refresh_inventory() */
bool drive_refresh_inventory(struct drive *d, mono_t since);
/* core_begin_catch_up() */
struct core_round drive_catch_up(struct drive *d);
/* Runs `t` after the core has next processed an input. Call loop_turn_end_cancel() before freeing `t` or `d`. */
void drive_notify_once(struct drive *d, struct turn_end *t);
/* Tells the members that this node is about to restart; `on_done` is called once, now or within two
 * seconds, with how many there were and how many heard it; at the latest in drive_free().
 * P2P_ERR_BUSY while an earlier call is under way. */
int drive_restarting(struct drive *d, void (*on_done)(void *arg, size_t members, size_t told), void *arg);
void drive_stalled(struct drive *d, int64_t ms);
/* core_request_conn(), core_conn_idle() */
void drive_need(struct drive *d, const struct peer_id *member);
void drive_conn_idle(struct drive *d, uint64_t conn);
/* who_is() says something else of `peer` from now on. */
void drive_contact(struct drive *d, const struct peer_id *peer);
/* The core forgets this connection, which stays open. The caller grants it something else and supervises it. */
void drive_release(struct drive *d, uint64_t conn);
/* The core's options after a reload. */
void drive_configure(struct drive *d, const struct core_opts *opts);

/* core_add_revocations(). */
int drive_add_revocations(struct drive *d, const struct reset *resets, size_t count);

/* core_set_metadata() and core_accept_name(). */
void drive_describe(struct drive *d, const struct metadata *what);
int drive_accept_name(struct drive *d, const char *name, const struct peer_id *peer);

/* A snapshot from the operator. The verdict is told once, now or later. */
void drive_publish(struct drive *d, struct bytes json,
	void (*on_verdict)(void *arg, const struct core_verdict *v), void *arg);

/* --- status (p2pos.md section 3.4) --- */

/* This node's own records; P2P_ERR_REFUSED while unconfigured. The caller frees. */
int drive_status_local(struct drive *d, struct status_answer *ret);
/* Those of all connected members merged, told once within 15 s. `a` is borrowed. */
typedef void drive_status_fn(void *arg, int err, const struct status_answer *a);
void drive_status_cluster(struct drive *d, drive_status_fn *on_done, void *arg);

/* The database was lost and begun anew: the snapshot in force goes into it again. */
void drive_store_again(struct drive *d);

/* Writes the rows of all members, for a snapshot just stored and for a clean end. */
void drive_store_rows(struct drive *d);
/* Stores a sign of life, which dates a later crash even if no other member is online. */
void drive_store_own_row(struct drive *d);

#endif
