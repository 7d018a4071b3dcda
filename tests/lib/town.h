/* SPDX-License-Identifier: Apache-2.0 */
/* town.h: N cores on a pretend network (net.h): what the daemon does on real time, done on virtual
 * time, and after every event the invariants of reliability.md 3.4.
 *
 * Each node has a disk (its snapshot, floor, marks, records), a clock that may be wrong, and a key.
 * There are two admins under one system key. A run follows from its seed alone; its trace hash
 * covers every decision of every node. When a check fails, the seed is printed: run the program
 * with SEED=number to see that run again. */
#ifndef P2POS_TESTS_LIB_TOWN_H
#define P2POS_TESTS_LIB_TOWN_H

#include "proto/cluster/core.h"
#include "tests/lib/net.h"

#define TOWN_TOKENS_MAX 16384
#define TOWN_ADMINS     2

struct town;
struct town_app;

struct town_opts {
	unsigned nodes;
	uint64_t seed;
	unsigned members; /* nodes 0 … members-1 hold a first list of themselves; 0: nobody does */
	unsigned bootstraps; /* nodes 0 … that every configuration names; 0 means 2 */
	int64_t latency_us_min, latency_us_max; /* 0: 200 to 800 us */
	unsigned loss_percent;
	unsigned full_limit, degree; /* 0: 128, 24 */
	unsigned guests;             /* 0: 16 */
	bool dont_start;             /* all nodes are down at first */
	bool unchecked;              /* invariants are not looked at: it is for large towns, which are measured */
	bool untimed;                /* town_busy_ns() is not needed, which saves two system calls per event */
	bool quic;                   /* all addresses are QUIC's */
	bool spare; /* each has a second address, which town_renumber() leaves as it is */
	bool both; /* TCP and QUIC are spoken; the configuration knows TCP alone */
	uint64_t plain; /* a bit a node: speaks what the original does, and nothing else */
	uint64_t no_beat_sync; /* bitmap of the nodes whose release has no heartbeat sync */
	uint64_t no_rosters;   /* the same for rosters */
	uint64_t liars; /* a bit a node: lies whenever it can (town_liar.c) */
	const struct town_app *app; /* further modules on every node (town_app.h); borrowed; may be NULL */
	bool coreless;              /* the nodes run only `app` */
};

/* What became of a snapshot that was handed in. */
struct town_verdict {
	bool known, applied, unchanged;
	enum snapshot_reason reason;
};

struct town *town_new(const struct town_opts *o);
void town_free(struct town *t);

struct net *town_net(struct town *t);
mono_t town_now(const struct town *t);
wall_t town_wall(const struct town *t, unsigned node); /* as that node's clock has it */
uint64_t town_trace(const struct town *t);

/* Goes on for so long. */
void town_run(struct town *t, int64_t ms);
/* Goes on until `holds` does; false when it does not within `ms`. Looked at after every event. */
bool town_run_until(struct town *t, bool (*holds)(struct town *t, void *of), void *of, int64_t ms);

/* Nodes. */
void town_start(struct town *t, unsigned node); /* with what its disk has */
void town_wipe(struct town *t, unsigned node);  /* its disk; the node is down */
void town_give(
	struct town *t, unsigned node, const struct snapshot *s); /* its disk has that list */
void town_lose_list(struct town *t, unsigned node); /* the database is gone, the floor is not */
void town_tear_list(struct town *t, unsigned node); /* a part of the database is; the floor is not */
/* The database, perhaps the whole disk, is as it was when the node last started. */
void town_roll_back(struct town *t, unsigned node, bool whole);
void town_kill(struct town *t, unsigned node);
void town_crash(struct town *t, unsigned node); /* the same over QUIC: nobody is told */
void town_vanish(struct town *t, unsigned node);
/* Announces a restart, and ends cleanly a moment later; town_start() brings it back. */
void town_restart(struct town *t, unsigned node);
/* Its machine has another address from now on, and says so to whom it meets. */
void town_renumber(struct town *t, unsigned node);
void town_freeze(struct town *t, unsigned node);
void town_thaw(struct town *t, unsigned node);
void town_tidy(struct town *t); /* each node offers its conns as idle, as the daemon does once a minute */
void town_need(struct town *t, unsigned node, unsigned other); /* core_request_conn() */
void town_call(struct town *t, unsigned node, const char *name); /* it says so of itself */
void town_skew(struct town *t, unsigned node, int64_t ms); /* its clock is ahead by that now */
/* The disk of this node dies or the node is killed, at the n-th store from now: before the write
 * (0), after it but before it is said (1), or the write fails (2). `nth` UINT_MAX: nothing of the kind. */
void town_fail_store(struct town *t, unsigned node, unsigned nth, unsigned how);
/* Every write fails while the disk is full, and takes `delay_ms` longer than usual. */
void town_set_disk(struct town *t, unsigned node, bool is_full, int64_t delay_ms);

bool town_is_up(const struct town *t, unsigned node);
struct core *town_core(struct town *t, unsigned node); /* NULL when it is down */
struct peer_id town_id(const struct town *t, unsigned node);

/* Circuit relays. The invariants know only direct paths, so the cluster must be `unchecked`. */
enum town_relay_role { TOWN_RELAY_NONE, TOWN_RELAY_SERVER, TOWN_RELAY_CLIENT };
void town_set_relay_role(struct town *t, unsigned node, enum town_relay_role role);

/* Cuts, both ways or one. */
void town_cut(struct town *t, unsigned a, unsigned b, bool cut);
void town_cut_one_way(struct town *t, unsigned from, unsigned to, bool cut);
/* Everyone in `side` (a bit a node, from the 65th on the same bits again) from everyone who is not. */
void town_split(struct town *t, uint64_t side);
void town_heal(struct town *t);

/* Lists. `members` is a bit a node; those beyond the 64th are in it. Signed by admin 0 or 1; `back_ms` before now on a
 * true clock. */
struct snapshot town_list(struct town *t, uint64_t members, unsigned admin, int64_t back_ms);
/* All of the first `n` nodes, for more than 64. */
struct snapshot town_list_of(struct town *t, unsigned n, unsigned admin, int64_t back_ms);
/* Such a list says that it was made from `base` (NULL: that it is the first). */
void town_link(struct town *t, struct snapshot *s, const struct snapshot *base, unsigned admin);
/* The system key ends the word of `admin`; `s` stands, and says so. `last`: the reset in force, so far. */
void town_revoke(struct town *t, struct snapshot *s, unsigned admin, const struct reset *last);
/* The proof of an admin ends then (a new one is signed for it). */
void town_proof_ends(struct town *t, unsigned admin, int64_t in_ms);
/* Hands it to a node on its control socket; returns a token. */
uint64_t town_publish(struct town *t, unsigned node, const struct snapshot *s);
struct town_verdict town_verdict(const struct town *t, uint64_t token);

/* What the nodes think. */
enum core_state town_state(struct town *t, unsigned node);
bool town_sees(struct town *t, unsigned node, unsigned other); /* online */
bool town_is_spare(const struct maddr *a); /* somebody's second address */
bool town_lists(struct town *t, unsigned node, unsigned other); /* names it in its list */
bool town_is_linked(struct town *t, unsigned node, unsigned other);
bool town_holds(struct town *t, unsigned node, const struct snapshot *s);
unsigned town_count_holding(struct town *t, const struct snapshot *s);
/* Every node that is up has this state. */
bool town_all(struct town *t, enum core_state s);

/* Does it reach more than half of its list, itself among them, who hold the same one and are honest? */
bool town_has_majority(struct town *t, unsigned node);
/* Prints the seed and ends the test. */
void town_fail(struct town *t, unsigned node, const char *why) __attribute__((noreturn));

/* Counters. */
struct town_count {
	uint64_t ups, downs; /* CORE_MEMBER_UP, _DOWN, all nodes */
	uint64_t states;     /* CORE_STATE */
	uint64_t pings, pokes, asks, suspects, heartbeats, digests, pulls, pushes, dials, closes;
	uint64_t lookups; /* CORE_ASK_PEERS, CORE_ASK_STATUS and CORE_FIND */
	uint64_t equivocations, lost_changes, conflicts, duplicates, alerts, verdicts;
	uint64_t events; /* facts told */
	uint64_t bytes, sync_bytes; /* of all received messages, without framing; of anti-entropy alone */
	uint64_t synced_beats;      /* heartbeats that anti-entropy has sent to non-voting members */
	uint64_t lies;
	uint64_t refused_streams; /* because too many were open */
	uint64_t churn_excesses;  /* streams opened or reset too fast; this closes the connection of a non-member */
};
struct town_count town_count(const struct town *t);
/* Processor time of all nodes so far, without that of the network and the checks; unchecked towns alone. */
int64_t town_busy_ns(const struct town *t);
/* Downs of members that lived, were not frozen and not cut off when they were told; what liars tell of themselves
 * does not count. */
uint64_t town_false_downs(const struct town *t);
/* The last alert of that kind at a node; "" when there was none. */
bool town_alerted(const struct town *t, unsigned node, const char *kind);

#endif
