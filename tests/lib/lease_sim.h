/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim.h: leases and services on the simulated cluster of town.h, with its network and disks.
 *
 * Each node has the daemon's lease module, clocks with their own rate, and clients that run work while they hold a
 * lease. Whenever work starts, the simulator checks that it runs nowhere else and that its fencing token has grown.
 * Tests inject faults by calling the functions below and by setting the fields marked "fault".
 *
 * With sim_new_with_cores(), each node also runs the cluster core and the service registry, and the daemon's stream
 * limits apply. With sim_new(), the simulator spreads the snapshots itself, and messages are datagrams. That is much
 * faster, and loses and reorders messages in more ways than a connection does. */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_H
#define P2POS_TESTS_LIB_LEASE_SIM_H

#include "proto/lease/channel.h"
#include "proto/service/registry/registry.h"
#include "tests/lib/lease_sim_trace.h"
#include "tests/lib/town_app.h"
#include "tests/lib/value_history.h"

#define SIM_NODES 7
#define SIM_NAMES     2 /* that most tests use */
/* Added to a mask of members, it makes those in `mask` non-voting. */
#define SIM_NON_VOTING(mask) ((mask) << 8)
#define SIM_VOTERS_OF(mask)  ((mask) & ~((mask) >> 8) & 0xffu)
#define SIM_LISTS 256
#define SIM_NAMES_MAX LEASES_WANTS_MAX
#define SIM_VIOLATION_SIZE 200

/* A seeded bug, to show that the simulator notices it. */
enum sim_bug {
	SIM_BUG_NONE,
	SIM_BUG_DOUBLE_PROMISE, /* a voter says yes although another node has its promise */
	SIM_BUG_FORGETFUL_DISK, /* a restarted voter has no records and does not wait */
	SIM_BUG_WRONG_TOKENS,   /* messages about values and imported promises have wrong tokens and rounds */
	SIM_BUG_NO_IMPORT,      /* new voters receive no promises */
	SIM_BUG_NO_COPY,        /* voters receive no stored values */
};

struct sim_client {
	enum { CLIENT_IDLE, CLIENT_WAITING, CLIENT_RUNNING, CLIENT_STOPPING } state;
	struct leases_want want;
	bool restarts; /* it asks for the lease again after it has ended, as a systemd unit does */
	bool is_external; /* the test stops the work, and then calls sim_leave() */
	mono_t until;  /* while its daemon is down: its supervisor kills the work then */
	struct peer_id successor;
	unsigned starts, losses;
	int64_t started_at;
};

struct sim_node {
	struct leases *leases; /* NULL while the daemon is down */
	struct registry *registry; /* NULL also without cores */
	struct channels *channels; /* NULL while the daemon is down */
	struct peer_id id;
	struct rng_seeded rng;
	unsigned overdue_ticks;
	uint64_t ticks;            /* of the lease module, at its deadline */
	enum leases_origin origin; /* of its next start */
	int64_t timer_at[3];       /* of the lease module, the registry and the channels; 0 = not set */
	int64_t started_at, sync_after;
	bool is_registry_due, is_powered_off, is_drained;
	bool has_registry_changed; /* its reader clears it */
	mono_t frozen_at;
	int list; /* the snapshot that it holds; -1 = none */
	struct sim_client clients[SIM_NAMES_MAX];

	double rate;         /* of its monotonic clock */
	int64_t mono_offset; /* ns */
	int64_t wall_offset; /* fault: ns */
	bool is_frozen;      /* fault: it handles nothing, and its clocks go on */
	bool misses_records; /* fault: no record of the registry reaches it */
	bool disk_fails;     /* fault: it is full */
	int64_t disk_delay_ms; /* fault: added to each write */
	bool is_foreign;       /* like a Go node, it speaks no lease protocol; set it while the daemon is down */
	uint64_t channel_writes, channel_bytes; /* of its requests */
	uint64_t written_channel; /* the one that it wrote to last */
	uint64_t stalled_channel; /* fault: what it writes to this one never arrives */
};

struct lease_sim {
	struct town *town; /* for queries; faults go through this header */
	struct town_app app;
	bool has_cores, is_quic;
	bool is_running; /* the network is delivering events, so the faults have been applied */
	mono_t began;
	int64_t now; /* true time, ns */
	int64_t spread_at; /* without cores: when snapshots next spread */
	struct rng_seeded rng;
	enum sim_bug bug;
	bool traces; /* prints every encoded message; set by LEASE_TRACE=json */
	struct sim_node nodes[SIM_NODES];
	bool cut[SIM_NODES][SIM_NODES]; /* fault: [from][to] */
	unsigned loss_percent;          /* fault */
	int64_t delay_ms;               /* fault: the longest usual delay of a message */
	int64_t round_trip_ms;          /* fault: half of it is added to each message */

	struct snapshot lists[SIM_LISTS];
	unsigned masks[SIM_LISTS];
	int list_count;
	unsigned absent_members; /* without cores: later snapshots have so many further non-voting members */

	uint64_t last_token[SIM_NAMES_MAX];
	struct value_history histories[SIM_NAMES];
	void (*on_membership_value)(unsigned node, const struct leases_decision *done);
	void (*on_core_decision)(unsigned node, const struct core_decision *d);
	uint64_t membership_ops, grants, messages, voters_messages;
	char violation[SIM_VIOLATION_SIZE]; /* the first; empty if there was none */
};

extern const char *const sim_names[SIM_NAMES_MAX];

/* All nodes are started with new keys. Those in `mask` are the first membership. */
struct lease_sim *sim_new(uint64_t seed, unsigned mask);
/* Only the nodes in `mask` are started. */
struct lease_sim *sim_new_with_cores(uint64_t seed, unsigned mask, bool is_quic);
/* The same, but until a power loss the leases and the registry of a node have the clock of its core, as in the daemon.
 */
struct lease_sim *sim_new_with_exact_clocks(uint64_t seed, unsigned mask, bool is_quic);
void sim_free(struct lease_sim *s);
uint64_t sim_random(struct lease_sim *s, uint64_t below);
void sim_run(struct lease_sim *s, int64_t ms);
/* The clocks of a node. */
mono_t sim_mono(const struct lease_sim *s, const struct sim_node *n);
wall_t sim_wall(const struct lease_sim *s, const struct sim_node *n);

void sim_start(struct lease_sim *s, unsigned node);
/* Stops the daemon. Its clients' work goes on for as long as the lease allows. */
void sim_stop(struct lease_sim *s, unsigned node);
/* Begins to extend the leases, as the daemon does before it stops for a restart. */
void sim_extend(struct lease_sim *s, unsigned node);
/* Stops the daemon and the work. */
void sim_power_off(struct lease_sim *s, unsigned node);
/* The daemon must be down. */
void sim_wipe(struct lease_sim *s, unsigned node);
/* Pauses the machine together with its clocks, as a hypervisor does. */
void sim_pause(struct lease_sim *s, unsigned node, int64_t ms);

/* Cuts or restores every link between the nodes in `mask` and all others. */
void sim_partition(struct lease_sim *s, unsigned mask);
void sim_heal(struct lease_sim *s);

/* Sends a request that the node's own module did not make. Its answer is dropped. */
void sim_send(struct lease_sim *s, unsigned from, unsigned to, bool is_voters, struct bytes text);

/* Publishes a membership at one node, from which it spreads. `reset` is the number that revocations raise.
 * With cores, `reset` must be 0 and `force` false. */
void sim_publish(struct lease_sim *s, unsigned node, unsigned mask, int64_t reset, bool force);
/* Signs a snapshot that is dated `back_ms` ago, without a chain. */
struct snapshot sim_sign(struct lease_sim *s, unsigned mask, int64_t back_ms);

void sim_take(struct lease_sim *s, unsigned node, unsigned name, struct leases_want want, bool restarts);
/* Ends the work and gives the lease back, or stops waiting. */
void sim_leave(struct lease_sim *s, unsigned node, unsigned name);
void sim_drain(struct lease_sim *s, unsigned node, bool on);
void sim_transfer(struct lease_sim *s, unsigned node, unsigned name, unsigned to);

/* Starts a read or a write of the stored value. Its outcome goes to `histories`. Returns as leases_use_value(). */
int sim_use_value(struct lease_sim *s, unsigned node, unsigned name, bool is_write);
/* Starts an operation on LEASE_VALUE_MEMBERSHIP. Its outcome goes to `on_membership_value`. */
void sim_use_membership_value(struct lease_sim *s, unsigned node, const struct leases_value_op *op);

/* With cores: publishes the report of a supervisor, and returns the up-to-date registry. The daemon must be running. */
void sim_report(struct lease_sim *s, unsigned node, unsigned name, const struct report *report);
const struct registry *sim_read_registry(struct lease_sim *s, unsigned node);

/* The voter state on the node's disk; empty if there is none. */
struct bytes sim_read_record(const struct lease_sim *s, unsigned node);
/* The node on which the work runs; -1 if there is none. */
int sim_holder(const struct lease_sim *s, unsigned name);
/* Runs until there is a holder. Returns the time that took in ms, or -1 after `limit_ms`. */
int64_t sim_await_holder(struct lease_sim *s, unsigned name, int64_t limit_ms);
struct leases_view sim_view(const struct lease_sim *s, unsigned node, unsigned name);
enum leases_phase sim_phase(const struct lease_sim *s, unsigned node);

#endif
