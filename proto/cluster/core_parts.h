/* SPDX-License-Identifier: Apache-2.0 */
/* core_parts.h: what the parts of the core do for each other.
 * Nobody outside proto/cluster includes it.
 *
 * Each part is a file with a few functions on `struct core`; core.c calls them and tells nobody
 * else. A fact changes the tables, and core_settle() at its end draws the conclusions, once. */
#ifndef P2POS_CLUSTER_CORE_PARTS_H
#define P2POS_CLUSTER_CORE_PARTS_H

#include "proto/cluster/core_tables.h"
#include "proto/cluster/gaps.h"
#include "proto/cluster/trust.h"
#include "proto/p2pos/indirect_probe.h"

/* ---- peers and links (peers.c) ------------------------------------------------------------ */

struct peer *peer_find(const struct core *c, const struct peer_id *id);
/* Finds or makes; NULL when it would be a stranger too many. */
struct peer *peer_get(struct core *c, const struct peer_id *id);
/* Forgets a stranger that nothing holds on to. */
void peer_let_go(struct core *c, struct peer *p);
/* Iterates over all peers from a random start, so that a peer that does not fit into one message fits into a later one.
 * Returns NULL after the last. */
const struct peer *peer_any(const struct core *c);
const struct peer *peer_after(const struct core *c, const struct peer *p, const struct peer *first);
void peer_free(struct core *c, struct peer *p);

struct link *link_find(const struct core *c, uint64_t conn); /* none that is closing */
struct link *link_new(struct core *c, uint64_t conn, struct peer *p, enum conn_side side, mono_t now);
/* Takes it out of the lists and counts of its class, and into those of `klass`. */
void link_set_class(struct core *c, struct link *l, enum core_class klass);
/* Forgets that it stands for its peer; it stays only to be closed. */
void link_detach(struct core *c, struct link *l);
void link_free(struct core *c, struct link *l);
void link_want(struct core *c, struct link *l, enum link_want what);

/* A member whose conn answers for it: class member, and not given up. */
static inline bool link_is_member(const struct link *l)
{
	return l && !l->closing && l->admission.klass == CORE_MEMBER;
}

/* Is it a member's primary connection whose ping is late, or that does not count any more (enum path_state)? */
static inline bool link_is_late(const struct link *l)
{
	return l->peer && l->peer->link == l && l->peer->liveness.path >= PATH_LATE;
}

static inline bool link_is_broken(const struct link *l)
{
	return link_is_late(l) && l->peer->liveness.path == PATH_BROKEN;
}

/* A suspected heartbeat is not forwarded as evidence. */
static inline bool peer_has_trusted_beat(const struct peer *p)
{
	return p->is_member && p->beat && p->online && !p->beat_suspected;
}

static inline struct peer *peer_of_member(struct detector_member *m)
{
	return (struct peer *)((char *)m - offsetof(struct peer, liveness));
}

static inline struct link *link_of_admission(struct admission_conn *conn)
{
	return (struct link *)((char *)conn - offsetof(struct link, admission));
}

/* `node` is in core.admission.non_members. */
static inline struct link *link_of_non_member(struct list *node)
{
	return link_of_admission(list_entry(node, struct admission_conn, in_order));
}

/* Picks up to `max` links of members that speak `speaks`, evenly, none of them of `but`. */
size_t links_pick(
	struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but);
/* The same among the voters. */
size_t links_pick_voters(struct core *c, struct link **ret, size_t max, unsigned speaks, const struct peer *but);

/* ---- decisions (news.c) ------------------------------------------------------------------- */

struct news {
	struct list node;
	struct core_decision d;
	struct buf bytes;               /* behind d.json, d.text, d.u.state.reason */
	struct peer_id *ids, *more_ids; /* owned, behind the lists of peers */
	struct core_dial *dial;
	struct buf key; /* behind the text of a note */
};

/* Appends one; the caller fills in the rest at once. Alerts may be dropped (NULL). */
struct news *news_add(struct core *c, enum core_decision_kind kind);
struct news *news_link(
	struct core *c, enum core_decision_kind kind, const struct link *l, const char *why);
void news_alert(struct core *c, const char *kind, const struct peer_id *peer, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
/* Translates the events of proto/membership into decisions and timers. Call it after each call that can emit one. */
void news_from_membership(struct core *c);
void news_free_all(struct core *c);

/* ---- gate.c: admission -------------------------------------------------------------------- */

/* What a peer may do now, not looking at numbers. */
enum core_class gate_class(const struct core *c, const struct peer *p);
/* True if the node is in no cluster and cannot join one, because it has no system key. */
bool gate_is_standalone(const struct core *c);
/* The class that there is room for; CORE_REFUSED with a reason when there is none. May close an
 * idle stranger to make room. */
enum core_class gate_room(struct core *c, enum core_class wish, enum conn_side side,
	enum close_reason *ret_why, wall_t wall, mono_t now);
/* Grants an admin session. Returns false if there are too many. */
bool gate_admin(struct core *c, struct link *l, mono_t now);
/* A list came into force: everyone gets the class that it gives. */
void gate_review(struct core *c, wall_t wall, mono_t now);
/* Arms the clock of its class. */
void gate_arm(struct core *c, struct link *l);
/* Marks the peer's join request if the peer is known to have been a member. */
void gate_mark_if_former(struct core *c, const struct peer_id *peer);
void gate_timer(struct core *c, struct link *l, wall_t wall, mono_t now);

/* ---- identity_conflict.c ------------------------------------------------------------------------------ */

/* Compares the two conns of `p`. A duplicate identity is marked and reported. */
enum identity_verdict identity_compare(struct core *c, struct peer *p, mono_t now);
/* The member `from` has proof that two processes use the key of `p`, which may be this node. */
void identity_note_report(struct core *c, const struct peer *p, const struct peer *from, const struct maddr *where,
	mono_t now);
void identity_expire_marks(struct core *c, mono_t now); /* TIMER_DUPLICATES */
/* The last connection to `p` has ended, possibly because `p` is connected to a duplicate of this node. */
void identity_note_close(struct core *c, struct peer *p, mono_t now);

/* ---- conns.c ------------------------------------------------------------------------------ */

/* Records a join request if the guest supports the protocols of a node. An admin, or a client that only pushes a
 * snapshot, makes no request. */
void conn_note_join_request(struct core *c, const struct link *l, wall_t wall);
/* Emits CORE_CLOSE, and treats the connection as closed. With LOSS_NONE, both ends keep each other online. */
void conn_give_up(struct core *c, struct link *l, enum close_reason why, enum alive_loss loss, wall_t wall,
	mono_t now);

/* ---- second_conn.c: the choice between two connections to one peer ------------------------ */

/* Whether a new connection from that side must be refused, because the peer has two already. */
bool second_conn_is_refused(const struct core *c, const struct peer *p, enum conn_side side);
/* `l` has come up, and its peer has a primary connection already. It may be closed at once. */
void second_conn_begin(struct core *c, struct link *l, wall_t wall, mono_t now);
/* The next four take any open connection, and may close it or the other one of its peer. */
void second_conn_note_data(struct core *c, struct link *l, wall_t wall, mono_t now);
void second_conn_note_pong(struct core *c, struct link *l, mono_t sent_at, wall_t wall, mono_t now);
/* The peer reports on `l` that this node does not answer it. */
void second_conn_note_complaint(struct core *c, struct link *l, wall_t wall, mono_t now);
/* A heartbeat on `l` named the instance id of the process at its other end. */
void second_conn_note_instance(struct core *c, struct link *l, uint32_t instance, wall_t wall, mono_t now);
void second_conn_timer(struct core *c, struct peer *p, wall_t wall, mono_t now); /* TIMER_LINK of `p->rival` */

/* ---- liveness.c: the failure detector ----------------------------------------------------- */

void liveness_configure(struct core *c, mono_t now); /* after a reload or a new snapshot */
/* The peer of this primary connection has become a member, or this node has. */
void liveness_adopt_link(struct core *c, struct link *l, mono_t now);
void liveness_note_data(struct core *c, const struct link *l, enum alive_kind kind, mono_t now);
void liveness_note_pong(struct core *c, struct link *l, int64_t rtt_ns, wall_t wall, mono_t now);
/* Updates `p->online` and `c->online`. Only a change of the membership needs to call it. */
void liveness_count(struct core *c, struct peer *p, wall_t wall, mono_t now);
/* Carries out the detector's events. It may close connections. core_settle() calls it. */
void liveness_run(struct core *c, wall_t wall, mono_t now);

/* ---- probe.c ------------------------------------------------------------------------------ */

void probe_voters(struct core *c, mono_t now);             /* all of them, at once */
void probe_next(struct core *c, wall_t wall, mono_t now); /* TIMER_PROBE */
/* Returns the nodes that take part in the rotation, in the order of the snapshot. The caller frees the array. */
struct peer **probe_list_ring(const struct core *c, mono_t now, struct rotation *ret);

/* ---- indirect.c ---------------------------------------------------------------------------- */

void indirect_probe_member(struct core *c, struct peer *p, mono_t now);
/* Probes the offline members soon, because there is a new forwarder or a new member. */
void indirect_probe_missing(struct core *c, mono_t now);
void indirect_forget(struct peer *p);
void indirect_send_message(struct core *c, const struct link *to, const struct indirect_probe *what);

static inline enum topology core_topology(const struct core *c)
{
	return topology_choose(c->members.held.member_count, c->members.held.non_voting_count, c->full_limit);
}

/* Whether all members connect to each other. Otherwise heartbeats and suspicions are forwarded. */
static inline bool core_is_mesh(const struct core *c)
{
	return core_topology(c) == TOPOLOGY_FULL;
}

static inline bool core_is_star(const struct core *c)
{
	return core_topology(c) == TOPOLOGY_STAR;
}

/* Whether this node is a voter in a star, on which the non-voting members depend for all news of each other. */
static inline bool core_is_hub(const struct core *c)
{
	return core_is_star(c) && !c->me->is_non_voting;
}

static inline bool core_is_spoke(const struct core *c)
{
	return core_is_star(c) && c->me->is_non_voting;
}

/* Whether this node keeps a connection to every voter. */
bool core_are_voters_meshed(const struct core *c);
/* Whether the rules of a full mesh apply to the peer: it is always dialled, and only responses keep it online. */
bool peer_is_meshed(const struct core *c, const struct peer *p);
/* Whether it is a non-voting member, and this node does not need it to know of quorum. */
bool peer_is_peripheral(const struct core *c, const struct peer *p);

/* Whether a cluster beyond a full mesh is still forming, which takes many handshakes and signatures, or this node is
 * overloaded. Work that can wait is postponed meanwhile. */
bool core_is_forming(const struct core *c, mono_t now);
/* Whether this node has just started, and more of its many voters keep connecting. Missing members and late responses
 * are then usually due to the handshakes, which further messages would only delay. */
bool core_is_meeting_voters(const struct core *c, mono_t now);

/* ---- rumour.c: suspicions in a full mesh --------------------------------------------------- */

void suspicion_send(struct core *c, const struct link *to, const struct peer *about);
/* Tells a few members or all of them, and the suspected member. */
void suspicion_report(struct core *c, struct peer *about, bool to_all, wall_t wall, mono_t now);

/* ---- heartbeat_push.c: heartbeats for nodes of build 2af065a ------------------------------- */

void heartbeat_push_enqueue(struct core *c, struct peer *about, mono_t now);
void heartbeat_push_timer(struct core *c, mono_t now); /* TIMER_PUSH_BEATS */

/* ---- anti_entropy.c: heartbeats of members that are not neighbours ------------------------ */

void anti_entropy_timer(struct core *c, wall_t wall, mono_t now); /* TIMER_ANTI_ENTROPY */
void anti_entropy_request(struct core *c, struct link *l, wall_t wall, mono_t now);
void anti_entropy_schedule(struct core *c, mono_t now);  /* after a new snapshot or a new neighbour */

/* ---- flood.c: suspicions beyond a full mesh ----------------------------------------------- */

void flood_suspect(struct core *c, struct peer *about, mono_t now); /* this node suspects it */
/* So many members of a star have fallen silent at once that this voter tells nobody about any of them. */
bool flood_is_paused(const struct core *c, mono_t now);
void flood_mark_suspected(struct core *c, struct peer *about, mono_t now); /* also without a heartbeat to flood */
void flood_enqueue(struct core *c, struct peer *about, mono_t now); /* its suspicion or refutation */
uint32_t flood_checksum(const struct heartbeat *h, bool is_suspicion);
void flood_timer(struct core *c, mono_t now); /* TIMER_FLOOD */
/* Another member suspects `about`, whose newest heartbeat there is from `ts`. A newer heartbeat is added to `answer`,
 * which flood_send_reply() sends. */
void flood_receive(struct core *c, struct peer *about, wall_t ts, const struct link *from, struct buf *answer,
	wall_t wall, mono_t now);
void flood_send_reply(struct core *c, const struct link *to, struct buf *take_answer);
/* Call it after each entry of a flood that `from` has forwarded. */
void flood_note_source(struct core *c, struct peer *about, const struct link *from);
/* A heartbeat has arrived that is newer than the suspected one. */
void flood_note_refutation(struct core *c, struct peer *about, mono_t now);

/* ---- beat.c ------------------------------------------------------------------------------- */

void beat_timer(struct core *c, wall_t wall, mono_t now);  /* TIMER_BEAT */
void beat_to_all(struct core *c, wall_t wall, mono_t now); /* TIMER_REFUTE, and after a new snapshot */
void beat_to(struct core *c, struct link *l, wall_t wall, mono_t now);
/* Receives a heartbeat of the member `p` that `from` (may be NULL) has forwarded. Returns an error if it is forged. */
int beat_receive_forwarded(struct core *c, struct peer *p, const struct heartbeat *h, struct link *from, wall_t wall,
	mono_t now);
/* Refutes a flooded suspicion of this node with a new heartbeat, at a limited rate. */
void beat_refute(struct core *c, wall_t wall, mono_t now);

/* ---- clocks.c ----------------------------------------------------------------------------- */

/* Returns the timestamp for this node's next heartbeat. It is remembered unless the other members will reject it. */
wall_t clocks_next_ts(struct core *c, wall_t wall, mono_t now);
/* Raises alerts about wrong clocks. */
void clocks_review(struct core *c, wall_t wall, mono_t now);

/* ---- neighbours.c ------------------------------------------------------------------------- */

void neighbours_choose(struct core *c); /* a list came into force */
void neighbours_note_loss(struct core *c, struct peer *p, mono_t now); /* its connection has failed */
void neighbours_review(struct core *c, mono_t now); /* TIMER_CUT_OFF */
void neighbours_request_fallback(struct core *c, mono_t now); /* TIMER_PROBE */

/* ---- mesh.c: the dial scheduler ----------------------------------------------------------- */

void mesh_plan(struct core *c, struct peer *p, mono_t now); /* a fact about the peer has changed */
void mesh_plan_all(struct core *c, mono_t now);
void mesh_lost(struct core *c, struct peer *p, mono_t now); /* its connection has ended or is broken */
/* Its connection does not respond, but another path may. */
void mesh_request_backup(struct core *c, struct peer *p, mono_t now);
void mesh_dial_timer(struct core *c, struct peer *p, mono_t now); /* TIMER_DIAL */
void mesh_seeds(struct core *c, mono_t now);                      /* TIMER_SEEDS */
void mesh_resolve(struct core *c, mono_t now);                    /* TIMER_RESOLVE */
void mesh_retry_isolated(struct core *c, mono_t now);             /* TIMER_ISOLATED */
bool mesh_needs(const struct core *c);                            /* is this node still searching for peers? */
bool mesh_needs_removed_voter(const struct core *c, const struct peer *p);

/* ---- lookup.c: asks other members for the addresses of missing members -------------------- */

void lookup_schedule(struct core *c, mono_t now);                /* a member was lost */
void lookup_note_conn(struct core *c, struct link *l, mono_t now); /* it can now receive lookups */
void lookup_prefetch(struct core *c, struct link *l, mono_t now); /* addresses of non-neighbours, in advance */
void lookup_timer(struct core *c, mono_t now);               /* TIMER_PEERS */

/* ---- addresses.c -------------------------------------------------------------------------- */

/* core_record(); `store`: it is news, not memory. */
/* `teller`: where the one is who passed it on; NONE = the peer itself. */
int record_learn(
	struct core *c, struct bytes sealed, bool store, enum maddr_reach teller, mono_t now);
void records_note_conn(struct core *c, const struct link *l, mono_t now); /* a member's protocols are known */
void records_timer(struct core *c, mono_t now);                           /* TIMER_RECORDS */

/* ---- metadata.c --------------------------------------------------------------------------- */

/* Follows a change of the description, and translates the pending events. */
void metadata_apply_description(struct core *c, wall_t wall);
void metadata_load(struct core *c, const struct core_note *notes, size_t count, wall_t wall, mono_t now);
void metadata_compare(struct core *c, struct link *l);              /* sends the checksum of all records */
void metadata_flush(struct core *c, mono_t now);                    /* TIMER_METADATA */
void metadata_forward_addresses(struct core *c, const struct buf *json); /* to the non-voting members */
wall_t peer_drained_at(const struct peer *p);                            /* WALL_ZERO: it is not drained */

/* ---- snapshots.c -------------------------------------------------------------------------- */

/* The peer's protocols are known. */
void snapshots_note_conn(struct core *c, struct link *l, mono_t now);
/* Starts or queues a pull. Returns false if the connection allows none. */
bool snapshots_pull_from(struct core *c, struct link *l);
/* Sends the snapshot whose change was lost, if the peer is a member. */
void snapshots_forward_lost(struct core *c, struct link *l);
/* The peer's heartbeat carried this mark of its snapshot; 0 = none. */
void snapshots_note_mark(struct core *c, struct link *l, uint32_t mark);
/* The peer has shown that it counts this node as a member. */
void snapshots_note_included(struct core *c, struct link *l, mono_t now);
/* Gives a member a short time to show that. The second function runs when the time is over. */
void snapshots_await_inclusion(struct core *c, struct link *l, mono_t now);
void snapshots_exclusion_timer(struct core *c, struct link *l, mono_t now);
/* The peer's main connection is closing, which ends that time early. */
void snapshots_note_close(struct core *c, struct link *l, mono_t now);
/* Lets a snapshot that waits for further sources proceed. `time_is_up` is set for TIMER_JOIN. */
void snapshots_review(struct core *c, bool time_is_up, mono_t now);
void snapshots_store_next(struct core *c, mono_t now);            /* TIMER_APPLY */
void snapshots_announce(struct core *c, wall_t wall, mono_t now); /* a new snapshot has been applied */
void snapshots_offer_to_members(struct core *c);                  /* TIMER_SPREAD */
void snapshots_start_pulls(struct core *c, mono_t now);           /* TIMER_PULLS */
void snapshots_sync(struct core *c, bool force, mono_t now);      /* TIMER_SYNC; see spread_sync_with() */

/* ---- restore.c ---------------------------------------------------------------------------- */

void restore_load(struct core *c, const struct core_note *note, mono_t now);
/* The others do nothing on a node that was not restored. */
void restore_start_round(struct core *c, mono_t now);
void restore_ask(struct core *c, struct link *l, mono_t now);
/* Call this after accept.h has read the pushed snapshot, or the response to a pull. */
void restore_note_snapshot(struct core *c, struct link *l, enum snapshot_source source, struct bytes json, mono_t now);
void restore_note_change(struct core *c, const struct snapshot *old, wall_t wall, mono_t now);
void restore_review(struct core *c, mono_t now);
enum core_outdated restore_find_outdated(const struct core *c);

/* ---- trust.c ------------------------------------------------------------------------------ */

void trust_configure(struct core *c, const struct system_keys *keys, mono_t now);
/* Another system key has become current. Call gate_review() afterwards. */
void trust_note_new_key(struct core *c);
/* Counts the online voters whose newer snapshot this node cannot accept. A node that is not healthy also counts those
 * with which it has not compared snapshots yet. */
size_t trust_count_ahead(const struct core *c, mono_t now, enum core_outdated *ret_why);
/* Do online voters have a newer snapshot that is dated in the future, and are the others no quorum? */
bool trust_needs_voters_from_future(const struct core *c, wall_t wall);

/* ---- revocations.c ------------------------------------------------------------------------ */

/* Call this after the stored snapshot has been loaded. */
void revocations_load(struct core *c, const struct core_note *notes, size_t count);
/* Acts on a change of the set, if there was one. This may close connections. */
void revocations_apply(struct core *c, wall_t wall, mono_t now);
/* Both start the exchanges that are due. The second also repeats those that have failed. */
void revocations_sync_with(struct core *c, struct link *l);
void revocations_sync_all(struct core *c);
/* Starts or continues an exchange, even if none is due. */
void revocations_request_page(struct core *c, struct link *l);
/* Raises an alert, once, if a revocation has invalidated the current snapshot. */
void revocations_review_issuer(struct core *c);
void revocations_review(struct core *c, wall_t wall, mono_t now); /* TIMER_REVIEW */
/* Whether the members may know older revocations than this node. It then accepts no admin over the network. */
bool revocations_are_partial(const struct core *c);

/* ---- catch_up.c --------------------------------------------------------------------------- */

/* Call this when the peer's protocols are known, and when an exchange of revocations has ended. */
void catch_up_advance(struct core *c, struct link *l, mono_t now);
void catch_up_note_pull(struct core *c, struct link *l, bool is_answered, mono_t now);
void catch_up_note_close(struct core *c, const struct link *l, mono_t now);

/* ---- apply.c: a list comes into force ------------------------------------------------------ */

/* The list in members.held is new; `old` is the one before (empty: none). */
void apply_held(struct core *c, const struct snapshot *old, wall_t wall, mono_t now);

/* ---- state.c: unconfigured, degraded or healthy ------------------------------------------- */

void state_init(struct core *c, wall_t wall);
/* Makes the next state_update() derive the state again. */
void state_invalidate(struct core *c);
/* Like state_invalidate(), and records the offline member or the new snapshot as the possible reason for a change. */
void state_note_loss(struct core *c, const struct peer *p);
void state_note_snapshot(struct core *c, bool removes_self);
/* Raises alerts before and when the admin proof of the current snapshot expires. */
void state_review_proof(struct core *c, wall_t wall);
/* Emits CORE_STATE if the state or its reason has changed. core_settle() calls it. */
void state_update(struct core *c, wall_t wall, mono_t now);

/* ---- core.c ------------------------------------------------------------------------------- */

void core_settle(struct core *c, wall_t wall, mono_t now);

static inline void core_arm(struct core *c, enum core_timer t, mono_t at)
{
	timer_arm(&c->timers, &c->global[t], at);
}

/* Arms it unless it would ring earlier anyway. */
static inline void core_arm_by(struct core *c, enum core_timer t, mono_t at)
{
	if (!timer_is_armed(&c->global[t]) || mono_before(at, c->global[t].at))
		timer_arm(&c->timers, &c->global[t], at);
}

/* ---- peer_failures.c ------------------------------------------------------------------------------ */

/* The peer's primary connection has ended. */
void peer_note_close(const struct core *c, struct peer *p, const struct link *l, enum alive_loss loss, mono_t now);
/* A dial has failed, and the peer has no connection. */
void peer_note_failed_dial(struct peer *p, mono_t now);

/* ---- gaps.c ------------------------------------------------------------------------------- */

void gaps_load(struct core *c);                            /* the gaps of the last run hold until they are disproved */
void gaps_review(struct core *c, wall_t wall, mono_t now); /* TIMER_PROBE and TIMER_GAPS */
void gaps_note_change(struct core *c, struct peer *p, mono_t now); /* it may have a new or recovered connection */
/* These two accept NULL. */
bool gaps_is_present(const struct peer *p);   /* online and not restarting */
bool gaps_is_connected(const struct peer *p); /* directly or by a relay */
bool gaps_has_report(const struct core *c, const struct peer *p);
/* `in_use` is the relay that connects the two, or NULL. A relay through which `from` could dial `to` is added. */
struct core_gap gaps_describe(
	const struct core *c, const struct peer *from, const struct peer *to, const struct peer_id *in_use);

/* ---- survey.c ----------------------------------------------------------------------------- */

void survey_review(struct core *c, mono_t now);
void survey_note_member(struct core *c, const struct peer *p, mono_t now); /* its connection or record may be new */
void survey_drop_unneeded(struct core *c);                                 /* outside a review, that is every pair */
/* Ignores a response that the survey does not wait for. Returns 0 or P2P_ERR_SIGNATURE. */
int survey_accept_response(struct core *c, const struct link *from, const struct indirect_probe *response, mono_t now);
/* Whether tests, or the reports of the voters, show all paths of a member that has no report. */
bool survey_covers(const struct core *c, const struct peer *member, mono_t now);
void survey_visit_gaps(const struct core *c, mono_t now, core_gap_fn *visit, void *arg);

/* ---- relays (relays.c) -------------------------------------------------------------------- */

/* Marks the relay that a circuit address names. Other addresses are ignored. */
void relays_note_address(struct core *c, const struct maddr *addr);
/* Whether `p` is an unreachable relay at which this node wants a reservation. */
bool relays_is_awaited(const struct core *c, const struct peer *p);

#endif
