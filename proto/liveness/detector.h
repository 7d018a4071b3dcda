/* SPDX-License-Identifier: Apache-2.0 */
/* detector.h: the failure detector. It is SWIM with the Lifeguard extensions, with one state machine per member.
 *
 *              proof               probe timeout, or a flooded suspicion
 *     DEAD ------------> ALIVE ------------------------------------------> SUSPECT
 *      ^  ^               |  ^                                              |   |
 *      |  +-- connection -+  +-------------- proof or data -----------------+   |
 *      |      closed                                                            |
 *      +---------- suspicion timeout, or overdue while quorum depends on it ----+
 *
 * ALIVE and SUSPECT members are online. A connection that closes with a grace period, as in an announced restart, makes
 * its member SUSPECT until that period ends.
 *
 * It differs from SWIM in two ways:
 *
 * - Refutations are authenticated. A *proof* is a handshake, a response to a ping, or the member's signature on an
 *   indirect probe. It shows that the member was reachable when the request was *sent*. Other data may be old, or may
 *   come from a member that cannot hear this node, so it only restarts the suspicion timeout. Reports from other members
 *   trigger a probe and shorten that timeout, but never make a member dead.
 * - `healthy` has a hard time limit. A member is *overdue* when it has given no proof for too long (timeouts.h). If the
 *   other online voters are no quorum, all overdue members are dead at once, whatever their suspicion timeouts.
 *
 * Without a full mesh, a member cannot be probed indirectly. Its signed heartbeats take the place of the responses, and
 * a suspicion that is flooded through the cluster takes the place of the probe.
 *
 * Only voters count towards quorum. If this node connects to all of them, the rules of a full mesh apply to the voters,
 * and the other members are *peripheral*: no number of their failures counts as a sign that this node is cut off.
 *
 * The detector also tracks the member's connection, its *path*, because a member can be alive while its path has failed:
 *
 *     OK -- probe timeout --> LATE -- suspicion timeout --> BROKEN -- 30 s, or the member is dead --> closed
 *
 * A response to a ping returns any path to OK.
 *
 * The module sends nothing itself. After each input, call detector_next() until it returns false, and call
 * detector_tick() at detector_deadline(). */
#ifndef P2POS_LIVENESS_DETECTOR_H
#define P2POS_LIVENESS_DETECTOR_H

#include "proto/base/deadline_heap.h"
#include "proto/base/list.h"
#include "proto/liveness/alive.h"
#include "proto/liveness/local_health.h"
#include "proto/liveness/rtt.h"

/* So many reports give the shortest timeout, as in Lifeguard. Further ones are not counted. */
#define DETECTOR_CONFIRMATIONS 3
/* When one path falls silent, so many other members are probed at once, to find out whether quorum is lost. */
#define DETECTOR_SAMPLE 16

enum member_state { MEMBER_DEAD, MEMBER_ALIVE, MEMBER_SUSPECT };
enum path_state { PATH_NONE, PATH_OK, PATH_LATE, PATH_BROKEN };

/* In the order in which the events of one member are returned. */
enum detector_event_kind {
	DETECTOR_CHANGED,        /* the member may have gone online or offline */
	DETECTOR_CLOSE,          /* close the connection, and call detector_note_disconnect() */
	DETECTOR_PATH_BROKEN,    /* dial a replacement */
	DETECTOR_PATH_RECOVERED, /* no other path is needed any more */
	DETECTOR_TRY_BACKUP,     /* dial the member's other addresses */
	DETECTOR_PING,
	DETECTOR_PROBE_INDIRECTLY,
	DETECTOR_ANNOUNCE, /* tell all members that it is suspected; at most once per suspicion */
	DETECTOR_REPORT,   /* tell a few members, and the member itself */
};

/* The owner provides the storage, zeroed. The functions below ignore a member that has not been added. */
struct detector_member {
	/* Other modules may read these. MONO_ZERO means "never" or "none". */
	enum member_state state : 8;
	enum path_state path : 8;
	enum alive_kind evidence : 8; /* the newest sign of life of any kind */
	enum alive_loss loss : 8;     /* why it last went offline or lost its connection */
	uint8_t confirmations;
	bool is_excluded;    /* see detector_set_excluded() */
	mono_t seen_at;      /* the time of `evidence` */
	mono_t heard_at;     /* when data last arrived from it */
	mono_t pinged_since; /* the oldest unanswered ping */

	/* Private. */
	bool is_reported, is_announced, is_flooded, is_confirmed_by_flood;
	bool is_non_voting;
	bool has_only_heartbeat; /* the newest proof is a heartbeat */
	bool was_isolated;       /* it is dead only because of detector_set_isolated() */
	uint8_t backoff;         /* probes since it died */
	uint16_t events;         /* one bit for each pending enum detector_event_kind */
	uint64_t reporters[DETECTOR_CONFIRMATIONS];
	int64_t rto_ms;
	mono_t proven_at;
	mono_t proof_ends_at;     /* the hard limit of that proof */
	mono_t lost_at;           /* a forwarded proof from this time or earlier does not revive it */
	mono_t waiting_since;     /* the oldest probe that no fresh proof has answered */
	mono_t silent_since;      /* while waiting: the start of the suspicion timeout */
	mono_t path_silent_since; /* while pinged: the same for the path */
	mono_t grace_until;       /* replaces the suspicion timeout after a disconnect */
	mono_t restart_until;
	mono_t probed_at, probe_at; /* the last probe; a requested one, or MONO_NEVER */
	struct deadline_handle deadline;
	struct list in_all, in_connected, in_overdue, in_pending;
};

struct detector_config {
	bool is_active;         /* this node is a member; otherwise it sends no probes */
	size_t members;         /* in the snapshot, including this node */
	int64_t dead_ms;        /* net.dead_after */
	int64_t idle_ms;        /* how long a connection counts without any data */
	int64_t backoff_ms_max; /* the longest interval between the probes of a dead member */
	int64_t heartbeat_ms;   /* how long a heartbeat counts as proof; 0 in a full mesh */

	/* All zero if all members vote. */
	size_t non_voting;      /* of `members` */
	bool is_non_voting;     /* this node */
	bool are_voters_meshed; /* this node connects to all voters, although `heartbeat_ms` is set */
	int64_t quiet_ms;       /* a peripheral member is probed after so long without data; 0 = only before `idle_ms` */
};

/* The fields are private. It must not be moved after detector_init(). */
struct detector {
	struct detector_config config;
	struct local_health health;
	struct deadline_heap deadlines;
	uint64_t deadline_order;
	struct list all;
	struct list connected; /* members with a path, the least recently probed first; no peripheral ones */
	struct list overdue;
	struct list pending; /* members with events */
	size_t online_count, overdue_count;                                 /* of the voters */
	size_t connected_count, silent_path_count, overdue_connected_count; /* of `connected` */
	mono_t quorum_lost_at;
	mono_t resumed_at;  /* the end of the last long stall; MONO_ZERO = never */
	mono_t isolated_at; /* MONO_ZERO = it is not isolated */
};

struct detector_event {
	enum detector_event_kind kind;
	struct detector_member *member;
};

void detector_init(struct detector *d);
/* All members must have been removed. */
void detector_deinit(struct detector *d);
void detector_configure(struct detector *d, const struct detector_config *config, mono_t now);

/* Adds a member other than this node. It starts as DEAD. */
void detector_add(struct detector *d, struct detector_member *m);
/* Drops its pending events and zeroes it. detector_configure() must follow, with the new number of members. */
void detector_remove(struct detector *d, struct detector_member *m);
/* A member votes by default. detector_configure() must be the next call after those to this function. */
void detector_set_non_voting(const struct detector *d, struct detector_member *m, bool is_non_voting);

bool detector_next(struct detector *d, struct detector_event *ret);
mono_t detector_deadline(const struct detector *d);
void detector_tick(struct detector *d, mono_t now);

/* ---- inputs ---- */

/* Requests a probe at `at` or soon after, and resets the backoff of a dead member. */
void detector_request_probe(struct detector *d, struct detector_member *m, mono_t at, mono_t now);

/* Call it in each turn of the regular probes. If the loss of two more voters would end quorum, it schedules a probe of
 * each voter early enough for the hard limit to hold exactly. In a small cluster, it also does so until each
 * connection has answered a ping. */
void detector_protect_quorum(struct detector *d, mono_t now);

/* The member has a new primary connection. One that is not `is_trusted` is BROKEN until it answers a ping. */
void detector_note_connect(struct detector *d, struct detector_member *m, bool is_trusted, mono_t now);
/* Its last connection has ended. The member is dead, unless it responds on another route, has announced a restart, or
 * gives a proof by `grace_until`. With LOSS_NONE, it keeps its state. */
void detector_note_disconnect(
	struct detector *d, struct detector_member *m, enum alive_loss loss, mono_t grace_until, mono_t now);
/* If the member closes its connection before `until`, it stays online until then. */
void detector_note_restart(struct detector_member *m, mono_t until);

/* A proof for a request that was sent at `sent_at`, on any route. */
void detector_note_proof(
	struct detector *d, struct detector_member *m, enum alive_kind kind, mono_t sent_at, mono_t now);
/* A proof on the primary connection. `rto_ms` is that of the path, and a slow or late `response` lowers local
 * health. */
void detector_note_pong(struct detector *d, struct detector_member *m, mono_t sent_at, int64_t rto_ms,
	enum rtt_response response, mono_t now);
/* Data arrived on the primary connection at `at`. `is_stream` says that the sender would stop without acknowledgements,
 * so that the data also shows that the path works in both directions. */
void detector_note_data(
	struct detector *d, struct detector_member *m, enum alive_kind kind, bool is_stream, mono_t at, mono_t now);
/* A heartbeat that is newer than all earlier ones. In a full mesh, it only updates `seen_at`. */
void detector_note_heartbeat(
	struct detector *d, struct detector_member *m, enum alive_kind kind, mono_t signed_at, mono_t now);

/* Another member suspects it. `reporter` is any number that identifies that member. */
void detector_note_report(struct detector *d, struct detector_member *m, uint64_t reporter, mono_t now);
/* A suspicion of its newest heartbeat is being flooded. That counts as all confirmations if `is_reliable`, which says
 * that a refutation would spread quickly. */
void detector_note_flood(struct detector *d, struct detector_member *m, bool is_reliable, mono_t now);

/* While its snapshot does not list this node, the member is dead whatever it sends. */
void detector_set_excluded(struct detector *d, struct detector_member *m, bool is_excluded, mono_t now);
/* While this node is cut off from most neighbours, heartbeats that were signed before that do not count. */
void detector_set_isolated(struct detector *d, bool is_isolated, mono_t now);
/* The event loop did not run for `ms`. Call it before any other input. */
void detector_note_stall(struct detector *d, int64_t ms, mono_t now);

/* ---- queries ---- */

static inline bool detector_is_online(const struct detector_member *m)
{
	return m->state != MEMBER_DEAD;
}

bool detector_is_restarting(const struct detector_member *m);
/* Is it online only because of what other members have forwarded? */
bool detector_is_indirect(const struct detector_member *m);

/* The end of the last stall of a second or more; MONO_ZERO if there was none. */
mono_t detector_resumed_at(const struct detector *d);
/* Two signs of a local fault. Reports do not shorten any timeout meanwhile. */
bool detector_has_just_resumed(const struct detector *d, mono_t now);
bool detector_sees_mass_failure(const struct detector *d);
/* Should the regular probes be more frequent? In a small cluster on a lossy network, two or three late responses could
 * otherwise cost the node its quorum. */
bool detector_needs_fresh_proofs(const struct detector *d, mono_t now);
/* Should a turn probe two members? Without a full mesh, each node has another ring, so one probe per turn would leave a
 * third of the members unprobed. With a raised score the timeouts are long anyway, and the load matters more. */
bool detector_needs_second_probe(const struct detector *d, mono_t now);
/* Does this node keep waiting for a CPU, in a cluster that is large enough for its own messages to be the cause? */
bool detector_is_overloaded(const struct detector *d, mono_t now);

/* Asserts the invariants. It takes linear time, and is meant for tests. */
void detector_check(const struct detector *d);

#endif
