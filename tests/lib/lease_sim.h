/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim.h: a simulated cluster that runs only the lease protocol, on encoded bytes.
 *
 * Each node has the daemon's lease module, clocks with their own rate, a disk, and clients that run work while they
 * hold a lease. Whenever work starts, the simulator checks that it runs nowhere else and that its fencing token has
 * grown. Tests inject faults by calling the functions below and by setting the fields marked "fault". */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_H
#define P2POS_TESTS_LIB_LEASE_SIM_H

#include "proto/lease/leases.h"
#include "tests/lib/value_history.h"

#define SIM_NODES 7
#define SIM_NAMES 2
#define SIM_LISTS 256

/* A seeded bug, to show that the simulator notices it. */
enum sim_bug {
	SIM_BUG_NONE,
	SIM_BUG_DOUBLE_PROMISE, /* a voter says yes although another node has its promise */
	SIM_BUG_FORGETFUL_DISK, /* a restarted voter has no records and does not wait */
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

struct sim_disk {
	struct leases_kept names[SIM_NAMES + 1];
	size_t count;
	struct buf record;
	struct buf values[SIM_NAMES];
};

struct sim_node {
	struct leases *leases; /* NULL while the daemon is down */
	struct key_pair key;
	struct peer_id id;
	struct rng_seeded rng;
	unsigned life, overdue_ticks;
	enum leases_origin origin; /* of its next start */
	struct sim_disk disk;
	int64_t disk_free_at, tick_at;
	int list; /* the snapshot that it holds; -1 = none */
	struct sim_client clients[SIM_NAMES];

	double rate;         /* of its monotonic clock */
	int64_t mono_offset; /* ns */
	int64_t wall_offset; /* fault: ns */
	bool is_frozen;      /* fault: it handles nothing, and its clocks go on */
	bool disk_fails;     /* fault */
	bool is_old;         /* it sends and understands only wire version 1; set it while the daemon is down */
};

struct lease_sim {
	int64_t now; /* true time, ns */
	struct rng_seeded rng;
	enum sim_bug bug;
	bool traces; /* prints every message; set by LEASE_TRACE=1 */
	struct sim_node nodes[SIM_NODES];
	bool cut[SIM_NODES][SIM_NODES]; /* fault: [from][to] */
	unsigned loss_percent;          /* fault */
	int64_t delay_ms;               /* fault: the longest usual delay of a message */

	struct snapshot lists[SIM_LISTS];
	unsigned masks[SIM_LISTS];
	int list_count;

	uint64_t last_token[SIM_NAMES];
	struct value_history histories[SIM_NAMES];
	uint64_t grants, messages, voters_messages;
	char violation[160]; /* the first; empty if there was none */

	struct sim_event **events; /* a heap */
	size_t event_count, event_size;
	uint64_t event_serial;
};

extern const char *const sim_names[SIM_NAMES];

/* All nodes are started with new keys. Those in `mask` are the first membership. */
struct lease_sim *sim_new(uint64_t seed, unsigned mask);
void sim_free(struct lease_sim *s);
uint64_t sim_random(struct lease_sim *s, uint64_t below);
void sim_run(struct lease_sim *s, int64_t ms);
/* The clocks of a node. */
mono_t sim_mono(const struct lease_sim *s, const struct sim_node *n);
wall_t sim_wall(const struct lease_sim *s, const struct sim_node *n);

void sim_start(struct lease_sim *s, unsigned node);
/* Stops the daemon. Its clients' work goes on for as long as the lease allows. */
void sim_stop(struct lease_sim *s, unsigned node);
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

/* Publishes a membership at one node, from which it spreads. `reset` is the number that revocations raise. */
void sim_publish(struct lease_sim *s, unsigned node, unsigned mask, int64_t reset, bool force);

void sim_take(struct lease_sim *s, unsigned node, unsigned name, struct leases_want want, bool restarts);
/* Ends the work and gives the lease back, or stops waiting. */
void sim_leave(struct lease_sim *s, unsigned node, unsigned name);
void sim_drain(struct lease_sim *s, unsigned node, bool on);
void sim_transfer(struct lease_sim *s, unsigned node, unsigned name, unsigned to);

/* Starts a read or a write of the stored value. Its outcome goes to `histories`. Returns as leases_use_value(). */
int sim_use_value(struct lease_sim *s, unsigned node, unsigned name, bool is_write);

/* The node on which the work runs; -1 if there is none. */
int sim_holder(const struct lease_sim *s, unsigned name);
/* Runs until there is a holder. Returns the time that took in ms, or -1 after `limit_ms`. */
int64_t sim_await_holder(struct lease_sim *s, unsigned name, int64_t limit_ms);
struct leases_view sim_view(const struct lease_sim *s, unsigned node, unsigned name);
enum leases_phase sim_phase(const struct lease_sim *s, unsigned node);

#endif
