/* SPDX-License-Identifier: Apache-2.0 */
/* scheduler.h: the dial scheduler. It decides when a peer is dialled, and at which addresses (p2pos.md section 5;
 *
 *
 *     Dial      Condition                                    Addresses
 *     primary   a wanted peer has no working connection      the best ones that are not in backoff
 *     backup    a target's connection does not respond       other paths (second_path.h)
 *     upgrade   a target is connected without QUIC           QUIC to the same host, or direct ones (second_path.h)
 *     seed      this node is still searching for peers       one bootstrap address without a peer ID
 *
 * A member wants its targets (targets.h). Any other node wants every peer for which it has an address. If two nodes
 * want each other, the one with the smaller ID dials earlier, which avoids most simultaneous dials. A non-voting member
 * dials earlier than a voter, whatever their IDs.
 *
 * The owner keeps one timer for each peer. It sets the timer to scheduler_plan() whenever a fact about the peer has
 * changed, and calls scheduler_take_dial() when the timer fires. Every dial ends with scheduler_end_dial(). */
#ifndef P2POS_MESH_SCHEDULER_H
#define P2POS_MESH_SCHEDULER_H

#include "proto/base/bucket.h"
#include "proto/mesh/address_book.h"
#include "proto/mesh/second_path.h"

#define SCHEDULER_SEARCH_MS 60000 /* the interval of DNS resolution while peers are missing (P-048) */

/* The state of one peer. The owner provides the storage, which must stay valid while `dial_count` is not 0. */
struct scheduler_peer {
	uint8_t dial_count; /* dials in progress; other modules may read this */

	/* Private. */
	const struct peer_id *id;
	struct address_book *book;
	struct upgrade upgrade;
	mono_t earliest;    /* of the next primary dial, apart from any backoff; MONO_ZERO = not chosen yet */
	mono_t backup_from; /* MONO_ZERO = no backup is requested */
};

/* What the owner knows at the time of a call. */
struct scheduler_facts {
	/* This node. */
	bool is_member, is_self_non_voting;
	bool is_standalone; /* it is in no cluster, and cannot join one */
	bool is_overloaded;
	bool is_forming;    /* a large cluster is starting, so handshakes are expensive for all */
	bool awaits_many_voters; /* it has just started, voters keep connecting, and many are still missing */
	size_t member_conns, open_conns;
	size_t voters_needed; /* how many more must be online for a quorum */

	/* The peer. */
	bool is_self, is_contact, is_non_voting;
	bool is_target, is_requested; /* see targets.h */

	/* Its primary connection. */
	const struct place *remote; /* NULL if there is none */
	mono_t up;
	bool is_member_conn, is_broken;
	bool has_second; /* there is a second connection */
};

struct scheduler_dial {
	uint64_t id;                 /* 0 = a free slot */
	struct scheduler_peer *peer; /* NULL for a seed */
	struct place *seed;          /* owned; NULL for a peer */
	bool has_connected, is_backup;
};

struct scheduler {
	/* Other modules may read these. */
	struct addrs seeds;
	size_t dial_count;
	struct {
		struct place *addr; /* owned; NULL = never */
		struct peer_id expected;
		wall_t at;
	} mismatch; /* the last dial that was answered by another peer than the expected one */

	/* Private. */
	struct peer_id self;
	struct rng *rng;
	struct scheduler_dial dials[CORE_DIALS_MAX];
	uint64_t last_id;
	mono_t paced_until;
	struct bucket backup_rate, unauthenticated_rate;
	bool has_resolved;
	int64_t isolated_wait_ms; /* the last wait of scheduler_plan_isolated(); 0 after a reset */
};

/* `rng` is borrowed. */
void scheduler_init(struct scheduler *s, const struct peer_id *self, struct rng *rng);
void scheduler_deinit(struct scheduler *s);
/* `id` and `book` are borrowed for the lifetime of `p`. */
void scheduler_peer_init(struct scheduler_peer *p, const struct peer_id *id, struct address_book *book);

/* ---- peers ---- */

/* Returns the time of the peer's next dial, or MONO_NEVER. */
mono_t scheduler_plan(struct scheduler *s, struct scheduler_peer *p, const struct scheduler_facts *f, mono_t now);
/* The timer of a peer has fired. If it is late, a node that awaits many voters makes fewer dials for a while. */
void scheduler_note_timer(struct scheduler *s, mono_t due_at, mono_t now);
/* Begins the dial that is due, which the caller frees, or returns NULL. `*ret_retry_at` is always written: it is the
 * time of the next call if the dial was postponed, and otherwise MONO_NEVER. */
struct core_dial *scheduler_take_dial(struct scheduler *s, struct scheduler_peer *p, const struct scheduler_facts *f,
	mono_t now, mono_t *ret_retry_at);

/* The peer's connection has ended or is broken. It is dialled again after a short random delay. */
void scheduler_note_loss(struct scheduler *s, struct scheduler_peer *p, bool is_overloaded, mono_t now);
/* Replaces the earliest time of the next primary dial; MONO_ZERO has it chosen anew. The backoff still applies. */
void scheduler_set_earliest(struct scheduler_peer *p, mono_t at);
/* The peer is known to be running again, so the backoff of its addresses is cut to the minimum. */
void scheduler_wake(struct scheduler_peer *p, mono_t now);
/* Requests backup dials until scheduler_cancel_backup(). Returns false if they were requested already. */
bool scheduler_request_backup(const struct scheduler *s, struct scheduler_peer *p, mono_t now);
/* The primary connection responds again, or has ended. */
void scheduler_cancel_backup(struct scheduler_peer *p);
/* Whether an address from an unauthenticated source may be added. All peers share one rate limit for new ones. */
bool scheduler_allow_unauthenticated(
	struct scheduler *s, const struct scheduler_peer *p, const struct maddr *addr, mono_t now);

/* ---- seeds ---- */

/* A trailing /p2p is removed. Beyond CORE_PEER_ADDRS_MAX seeds, the one that failed most is evicted. */
void scheduler_add_seed(struct scheduler *s, const struct maddr *addr, enum core_addr_from from, mono_t now);
/* Forgets the seeds that the configuration lists, before a reload adds them again. */
void scheduler_drop_configured_seeds(struct scheduler *s);
/* Forgets an address of `p`, or a seed if `p` is NULL, that the configuration or DNS no longer lists. Returns false if
 * it is unknown or has another source. A dial to it that has already begun runs to its end. */
bool scheduler_withdraw_address(struct scheduler *s, struct scheduler_peer *p, const struct maddr *addr);
/* This node has dialled a connection to `remote` that is still open. A seed at that address offers nothing new. */
void scheduler_postpone_seed(struct scheduler *s, const struct maddr *remote, mono_t now);
/* Begins a dial to a seed, which the caller frees. Call it until it returns NULL, and then again at
 * scheduler_plan_seeds(). */
struct core_dial *scheduler_take_seed(struct scheduler *s, bool is_overloaded, mono_t now);
mono_t scheduler_plan_seeds(const struct scheduler *s, mono_t now);

/* Returns whether the bootstrap entries are to be resolved now, and always writes the time of the next call. */
bool scheduler_take_resolve(struct scheduler *s, bool is_searching, mono_t now, mono_t *ret_next_at);
/* Makes the next scheduler_take_resolve() return true. */
void scheduler_force_resolve(struct scheduler *s);
/* Returns when a node without a connection to any member resolves the entries again. Each call extends the backoff.
 * If the node is not isolated, the call resets the backoff and returns MONO_NEVER. */
mono_t scheduler_plan_isolated(struct scheduler *s, bool is_isolated, mono_t now);

/* ---- results; each function accepts the id of a dial that is unknown or has ended ---- */

/* Returns NULL for a seed. */
struct scheduler_peer *scheduler_find_peer(struct scheduler *s, uint64_t dial);

/* This node has dialled a connection to `p`. Returns whether it is a backup. */
bool scheduler_note_success(struct scheduler *s, uint64_t dial, struct scheduler_peer *p, const struct maddr *remote,
	wall_t wall, mono_t now);
/* The dial has reached this node itself. */
void scheduler_note_self(struct scheduler *s, uint64_t dial, wall_t wall, mono_t now);

struct scheduler_failure {
	const struct maddr *addr;
	int err; /* P2P_ERR_MISMATCH: another peer answered */
	enum core_stage stage;
	bool is_awaited_relay; /* see relay_state.h */
	bool is_connected;     /* the peer has a connection that responds */
};
/* One address of the dial has failed. */
void scheduler_note_failure(
	struct scheduler *s, uint64_t dial, const struct scheduler_failure *f, wall_t wall, mono_t now);

enum scheduler_result { SCHEDULER_UNKNOWN_DIAL, SCHEDULER_CONNECTED, SCHEDULER_FAILED };
enum scheduler_result scheduler_end_dial(struct scheduler *s, uint64_t dial, mono_t now);

#endif
