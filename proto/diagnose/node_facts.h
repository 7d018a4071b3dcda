/* SPDX-License-Identifier: Apache-2.0 */
/* node_facts.h: what a node knows about the members, services and leases at one instant, as the input of
 * forecast.h, consequences.h and safe_drain.h. */
#ifndef P2POS_DIAGNOSE_NODE_FACTS_H
#define P2POS_DIAGNOSE_NODE_FACTS_H

#include "proto/cluster/gaps.h"
#include "proto/diagnose/self_check.h"
#include "proto/lease/leases.h"
#include "proto/libp2p/relay_table.h"
#include "proto/view/node.h"
#include "proto/service/registry/working.h"

/* A server is identified by its index in `servers`. */
#define NO_SERVER SIZE_MAX

#define NODE_FACTS_OUTSIDERS_MAX 32 /* a path through a further one does not count */

/* Both need their quorum. They differ while a membership change is under way, or a voter cannot grant leases. */
enum electorate { ELECTORATE_MEMBERS, ELECTORATE_LEASES, ELECTORATE_COUNT };

/* A server has no direct connection to `other`. They are connected while one of the relays runs. */
struct gap_facts {
	size_t other;
	size_t relays[CORE_GAP_RELAYS_MAX];
	size_t relay_count;
};

struct server_facts {
	struct peer_id peer;
	const char *name; /* borrowed; may be NULL */
	bool is_self, is_online, is_drained;
	bool is_restarting; /* it is down, and counts as online only during the grace period that it announced */
	bool is_outsider;   /* a relay that is not a member */
	bool cannot_vote;   /* for leases, also after a membership change */
	bool votes[ELECTORATE_COUNT];
	bool has_known_paths; /* it is connected to every voting member to which it has no gap */

	/* Set by node_facts_add_gap(). */
	bool is_relay;
	struct gap_facts *gaps;
	size_t gap_count;
};

struct candidate_facts {
	size_t server;
	bool is_holder, has_tiebreaker;
	bool misses_tiebreaker;     /* it has one that does not answer */
	enum report_state state;    /* as corrected by the registry */
	enum report_state reported; /* by the candidate itself */
	bool has_rank, is_hook_behind;
	bool is_last_choice;                /* it has evidence against it, so nothing may rely on it */
	const char *start_error;            /* borrowed: its validation shows that a start would fail; may be NULL */
	char loss[RESOURCE_LIST_LOSS_SIZE]; /* the resources of the running service that a standby lacks */
	bool has_copy;                      /* of a PostgreSQL database */
	struct pg_status copy;
	char peer_id[PEER_ID_TEXT_SIZE]; /* only if the service has copies, which name each other by it */
};

struct service_facts {
	char name[LEASE_NAME_SIZE];
	enum registry_state state;
	bool is_paused, is_stopped, is_without_quorum;
	bool is_down;        /* it is in an outage */
	struct working_facts working;
	bool has_silent_supervisor;
	const char *problem; /* static: why it has no holder; may be NULL */
	const char *restart_error; /* borrowed: why this node's next supervisor would not run it; may be NULL */

	/* Set by node_facts_add_candidate(). */
	bool has_copies;
	bool is_candidate, is_holder, is_standby; /* the roles of this node */
	struct candidate_facts *candidates;
	size_t candidate_count;
	size_t standby_count;    /* those that are ready */
	size_t starting_count;   /* other nodes that report that they have won the lease, perhaps before its news */
	size_t live_count;       /* candidates whose supervisor runs */
	size_t tiebreaker_count; /* live candidates that have a tiebreaker which answers */
	size_t lacking_count;    /* standbys that lack resources of the running service */
	bool has_ranks;          /* so such a standby may win over the others */
	char lacking_name[PEER_ID_TEXT_SIZE], loss[RESOURCE_LIST_LOSS_SIZE]; /* of one of them */
	size_t hook_behind_count; /* other standbys whose --on-change command has not succeeded */
	char hook_behind_name[PEER_ID_TEXT_SIZE];
	size_t last_choice_count; /* among the standbys */
	char last_choice_name[PEER_ID_TEXT_SIZE];
};

struct lease_facts {
	char name[LEASE_NAME_SIZE];
	enum leases_state here;
	size_t waiter_count;
	uint64_t holder_token;               /* 0 without a holder */
	struct peer_id holder;               /* none unless it is a member */
	char holder_name[PEER_ID_TEXT_SIZE]; /* its name, or else its ID */
	const char *obstacle;                /* static: why this node does not get it; may be NULL */
};

/* Starts zeroed. The arrays are owned, and grow through the functions node_facts_add_*(). */
struct node_facts {
	struct server_facts *servers; /* the members, and then the outsiders */
	size_t server_count, server_capacity;
	/* Includes voters that are not among the servers. It is 0 for ELECTORATE_LEASES unless that one differs. */
	size_t voter_count[ELECTORATE_COUNT];
	bool is_drained, is_non_voting; /* this node */
	const struct self_check *self_check; /* of this node; borrowed, and may be NULL */
	bool has_roles;                 /* some members do not vote */
	struct service_facts *services;
	size_t service_count;
	struct lease_facts *leases;
	size_t lease_count;
};

struct node_sources {
	const struct core *core;
	const struct registry *registry;      /* NULL: no services */
	const struct leases_status *leases;   /* NULL if the cluster uses no leases */
	const struct relay_circuit *circuits; /* that this node relays */
	size_t circuit_count;
	bool needs_all_members; /* otherwise it leaves out the non-voting ones on which nothing depends */
	wall_t wall;
	mono_t now;
};

/* Everything but `leases`. The result borrows from the core, and needs node_facts_deinit(). */
struct node_facts node_facts_collect(const struct node_sources *from);
void node_facts_deinit(struct node_facts *f);
/* Appends all that decides how many servers may fail. Facts with equal keys tolerate equally many. */
void node_facts_print_key(const struct node_facts *f, struct buf *out);

/* Returns its index. */
size_t node_facts_add_server(struct node_facts *f, const struct server_facts *server);
/* Adds it to both ends, or merges it with the one that they have. */
void node_facts_add_gap(struct node_facts *f, size_t server, const struct gap_facts *gap);
void node_facts_add_candidate(const struct node_facts *f, struct service_facts *s, const struct candidate_facts *c);
/* Each returns a zeroed entry with that name, which is valid until the next is added. */
struct service_facts *node_facts_add_service(struct node_facts *f, const char *name);
struct lease_facts *node_facts_add_lease(struct node_facts *f, const char *name);
/* Each returns NULL for an unknown name. */
const struct service_facts *node_facts_find_service(const struct node_facts *f, const char *name);
const struct lease_facts *node_facts_find_lease(const struct node_facts *f, const char *name);

/* Returns NO_SERVER if this node is not a member. */
size_t node_facts_find_self(const struct node_facts *f);
/* The holder of the restart lease has been told that it may stop, and does not ask again. May return NO_SERVER. */
size_t node_facts_find_turn(const struct node_facts *f);
/* At least 1. */
size_t node_facts_quorum(const struct node_facts *f, enum electorate e);

/* The facts once the lease voters have followed a membership change, for the caller to edit. The result borrows
 * everything from `f` but `servers`, which the caller frees. */
struct node_facts node_facts_begin_change(const struct node_facts *f);

/* May a planned stop of another server rely on it? A drained server may stop at any time without a further check. */
bool server_facts_is_dependable(const struct server_facts *server);
/* Does it have a gap that no relay bridges? */
bool server_facts_lacks_connection(const struct server_facts *server);

/* Returns whether the `details` of a report show a tiebreaker that answers. */
bool candidate_facts_show_tiebreaker(const json_t *details);
bool candidate_facts_is_standby(const struct candidate_facts *c);
/* Returns the holder if it runs the service, or NULL. */
const struct candidate_facts *service_facts_find_running(const struct service_facts *s);

/* Returns whether the work of the lease may still run on this node. */
bool lease_facts_is_held_here(const struct lease_facts *l);

#endif
