/* SPDX-License-Identifier: Apache-2.0 */
/* random_cluster.h: draws a cluster of 2 to 7 servers with services and lasting faults, and observes what happens
 * when servers go. It predicts nothing, and uses no code of proto/diagnose.
 *
 * Sets of servers and of services are bitmaps. */
#ifndef P2POS_TESTS_LIB_RANDOM_CLUSTER_H
#define P2POS_TESTS_LIB_RANDOM_CLUSTER_H

#include "tests/lib/copies_sim.h"

#define RANDOM_SERVICES_MAX 3

#define CLUSTER_TRAITS(X)                                                                                              \
	X(NON_VOTING, "a non-voting member")                                                                           \
	X(OFFLINE, "an offline member")                                                                                \
	X(CUT, "a cut link")                                                                                           \
	X(CIRCUIT, "a relayed connection")                                                                             \
	X(TIEBREAKER, "a tiebreaker")                                                                                  \
	X(SILENT_TIEBREAKER, "a silent tiebreaker")                                                                    \
	X(DRAINED, "a drained member")                                                                                 \
	X(BROKEN, "a broken candidate")                                                                                \
	X(EXITED, "a stopped supervisor")                                                                              \
	X(INCOMPLETE, "a candidate that lacks an address")                                                             \
	X(DATABASE, "a database")                                                                                      \
	X(OLD, "a member that reports no paths")                                                                       \
	X(PAUSED, "a paused service")                                                                                  \
	X(MAINTENANCE, "a failing check that a pause suspends")                                                        \
	X(STOPPED, "a stopped service")
enum cluster_trait {
#define X(id, text) TRAIT_##id,
	CLUSTER_TRAITS(X)
#undef X
		TRAIT_COUNT
};

struct random_cluster {
	struct lease_sim *s;
	struct service_sim services;
	uint64_t seed;
	unsigned size, voters, running;
	unsigned paused, stopped; /* services, by an operator */
	int64_t terms_ms[RANDOM_SERVICES_MAX];
	unsigned databases; /* services */
	struct copies_sim copies[RANDOM_SERVICES_MAX];
	unsigned incomplete[RANDOM_SERVICES_MAX];     /* candidates that lack an address which clients use */
	unsigned in_maintenance[RANDOM_SERVICES_MAX]; /* holders */
	bool has_trait[TRAIT_COUNT];
};

/* The cluster has settled when this returns. */
struct random_cluster *random_cluster_new(uint64_t seed);
/* Accepts NULL. */
void random_cluster_free(struct random_cluster *c);
void random_cluster_print(const struct random_cluster *c);
/* Returns `count` of the servers in `set`, or all if there are fewer. */
unsigned random_cluster_choose(struct random_cluster *c, unsigned set, unsigned count);
void random_cluster_run(struct random_cluster *c, int64_t ms);
void random_cluster_drain(struct random_cluster *c, unsigned node);
/* The services that would answer a client at this instant. */
unsigned random_cluster_find_served(const struct random_cluster *c);

/* ---- random_cluster_outcome.c ---- */

enum removal { REMOVAL_POWER_OFF, REMOVAL_DRAIN_AND_STOP };

struct outcome {
	bool has_quorum; /* some voter can get a new lease */
	unsigned served; /* the services that answer their clients steadily */
};

/* Removes the servers from a copy of the cluster, in a child process. */
struct outcome random_cluster_observe(struct random_cluster *c, unsigned servers, enum removal how);

#endif
