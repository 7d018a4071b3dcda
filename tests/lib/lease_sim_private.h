/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_private.h: what the files of the lease simulator share. Tests include lease_sim.h. */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_PRIVATE_H
#define P2POS_TESTS_LIB_LEASE_SIM_PRIVATE_H

#include "tests/lib/lease_sim.h"

#define CLOCKS(s, n) sim_wall(s, n), sim_mono(s, n)

enum event_kind { EVENT_REQUEST, EVENT_ANSWER, EVENT_STORED, EVENT_GOSSIP, EVENT_CLIENT };

struct sim_event {
	int64_t at;
	uint64_t serial;
	enum event_kind kind;
	unsigned from, to, life; /* `life` is that of the node which sent the request or the write */
	uint64_t id;
	bool is_voters, is_value; /* it belongs to one of these two protocols */
	int err;
	struct leases_kept kept;
	struct buf text;
};

/* ---- lease_sim_events.c ---- */

/* Returns the copy of the event that is in the queue. */
struct sim_event *sim_schedule(struct lease_sim *s, int64_t in_ns, struct sim_event event);
/* Executes the decisions of the node's lease module. Call it after every call into the module. */
void sim_pump(struct lease_sim *s, unsigned node);
/* Gives the node the snapshot with this index; -1 means none. */
void sim_set_list(struct lease_sim *s, unsigned node, int list);
bool sim_is_awake(const struct sim_node *n);

/* ---- lease_sim_io.c ---- */

void sim_send_request(struct lease_sim *s, unsigned node, const struct leases_decision *d);
void sim_send_answer(struct lease_sim *s, unsigned node, const struct leases_decision *d);
void sim_fail_request(struct lease_sim *s, const struct sim_event *request, unsigned sender, int err);
void sim_handle_request(struct lease_sim *s, const struct sim_event *e);
void sim_handle_answer(struct lease_sim *s, const struct sim_event *e);
void sim_start_write(struct lease_sim *s, unsigned node, const struct leases_decision *d);
void sim_finish_write(struct lease_sim *s, const struct sim_event *e);

/* ---- lease_sim_clients.c ---- */

void sim_request_lease(struct lease_sim *s, unsigned node, unsigned name);
void sim_notify_client(struct lease_sim *s, unsigned node, const struct leases_decision *d);
void sim_finish_stop(struct lease_sim *s, unsigned node, unsigned name);

#endif
