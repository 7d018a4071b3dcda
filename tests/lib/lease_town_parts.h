/* SPDX-License-Identifier: Apache-2.0 */
/* lease_town_parts.h: what the files of the town of leases share: its clock and its chances
 * (lease_town.c), its machines (lease_machine.c), and what goes wrong (lease_faults.c). */
#ifndef P2POS_TESTS_LIB_LEASE_TOWN_PARTS_H
#define P2POS_TESTS_LIB_LEASE_TOWN_PARTS_H

#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/lease/leases.h"
#include "proto/p2pos/member_list.h"
#include "tests/lib/lease_town.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NODES       7
#define NAMES       2
#define LISTS       4096
#define ANSWER_MS   3000  /* the daemon gives a question up */
#define JOURNAL_MAX 4000  /* calls of one life that can be lived again */
#define DAY_MS      86400000.0
#define NEVER       INT64_MAX

/* ---- what happens ---- */

/* When: true time in ns, and in what order at one moment. */
struct turn {
	int64_t at;
	uint64_t seq;
};

/* One call of a node's life. */
struct entry {
	enum { J_ASKED, J_ANSWERED, J_STORED, J_TICK, J_LIST, J_TAKE, J_LEAVE, J_DRAIN } what;
	wall_t wall;
	mono_t now;
	uint64_t id;
	unsigned from;
	int err, name;
	union {
		struct lease_ask ask;
		struct lease_answer answer;
		struct leases_want want;
	} u;
};

enum event_kind { EV_ASK, EV_ANSWER, EV_SILENCE, EV_STORED, EV_LIST, EV_CLIENT, EV_FAULT, EV_MEND };

struct event {
	int64_t at;
	enum event_kind kind;
	unsigned to, from, life; /* `life`: of the node it is for; 0 = any */
	uint64_t id;
	int name;
	bool ok;
	struct leases_kept kept;
	struct entry call; /* the question or answer that it brings */
};

/* A question that nobody will answer. */
struct silence {
	struct turn turn;
	unsigned to, life;
	uint64_t id;
};

struct client {
	enum { IDLE, WAITS, RUNS, ENDS } state;
	uint64_t token;
	mono_t until; /* by its daemon's last word */
	int64_t term_ms, margin_ms;
	struct lease_promise own;
	int64_t turn_at; /* its next step */
};

struct machine {
	struct leases *l;
	struct rng_seeded rng;
	uint64_t life_seed;
	unsigned life;
	bool up, asleep, drained;
	double rate;         /* of its monotonic clock */
	int64_t mono_at, mono_was; /* true time and its clock, when that was last set */
	int64_t wall_off;    /* of its wall clock, ns */
	int list;            /* in force; -1 = none */
	struct leases_kept disk[LEASES_NAMES_MAX];
	size_t disk_count;
	struct client clients[NAMES];
	unsigned side; /* of a cut */
	bool deaf;     /* hears nobody, is heard */
	/* an earlier state of the whole machine */
	struct entry *journal;
	size_t journal_count;
	bool journal_full;
	struct leases_kept start_disk[8]; /* at the start of this life */
	size_t start_disk_count;
	wall_t start_wall;
	mono_t start_mono;
	struct {
		bool there;
		unsigned life;
		size_t entries;
		mono_t mono;
		struct client clients[NAMES];
		struct leases_kept disk[8];
		size_t disk_count;
		int list;
	} still;
};

struct ltown {
	const struct lease_town_opts *o;
	struct lease_town_tally *tally;
	int64_t now, end;
	uint64_t rnd, seq;
	struct {
		struct turn turn;
		struct event *event;
	} *heap;
	size_t heap_count, heap_size;
	/* All wait equally long, so the first in is the first out; a ring, its size a power of two. */
	struct silence *silences;
	size_t silence_first, silence_count, silence_size;
	struct turn ticks[NODES]; /* when each node's rules want to be called; `at` NEVER = not */
	struct event **spare;
	size_t spare_count, spare_size;
	struct machine nodes[NODES];
	struct key_pair keys[NODES];
	struct peer_id ids[NODES];
	struct snapshot lists[LISTS];
	unsigned masks[LISTS];
	int newest;
	int64_t terms[NAMES], margins[NAMES];
	char names[NAMES][16];
	double loss;
	int64_t delay_ns;
	unsigned wanters;
	int64_t calm_ms; /* between two faults, at most */
};

/* ---- lease_town.c ---- */

uint64_t ltown_rnd(struct ltown *t);
int64_t ltown_below(struct ltown *t, int64_t n); /* 0 to n - 1 */
double ltown_fraction(struct ltown *t);
bool ltown_chance(struct ltown *t, double p);
/* It happens at `at_ns`; the caller fills in the rest at once. */
struct event *ltown_event(struct ltown *t, enum event_kind kind, int64_t at_ns, unsigned to);

/* The question `id` of that life has no answer. */
void ltown_silence(struct ltown *t, unsigned who, unsigned life, uint64_t id);
/* Its rules are called then, and not when it was said before. */
void ltown_tick(struct ltown *t, unsigned i, int64_t at_ns);

/* ---- lease_machine.c ---- */

int64_t ltown_trip(struct ltown *t); /* how long a message takes */
mono_t machine_mono(const struct ltown *t, const struct machine *n);
/* Tells its rules a fact, and carries out what they decide. */
void machine_call(struct ltown *t, unsigned i, struct entry *e);
void machine_write(struct leases_kept *disk, size_t *count, size_t max, const struct leases_kept *k);
/* A list travels between two that have different ones. */
void machine_sync(struct ltown *t, unsigned a, unsigned b);
void machine_client_at(struct ltown *t, unsigned i, int name, int64_t in_ns);
void machine_start(struct ltown *t, unsigned i);
void machine_stop(struct ltown *t, unsigned i, bool machine); /* the daemon alone, or all of it */
/* Its present state is kept; it is put back whole into that. */
void machine_keep_still(struct ltown *t, struct machine *n);
void machine_wake_still(struct ltown *t, unsigned i);

/* ---- lease_faults.c ---- */

/* A new list with these machines; returns its number. */
int ltown_publish(struct ltown *t, unsigned mask);
void machine_take_list(struct ltown *t, unsigned i, int list);
void ltown_fault(struct ltown *t);
/* A program's turn: it ends, or begins to wait. */
void machine_client_turn(struct ltown *t, unsigned i, int name);

#endif
