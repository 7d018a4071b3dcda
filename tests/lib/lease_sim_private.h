/* SPDX-License-Identifier: Apache-2.0 */
/* lease_sim_private.h: what the files of the lease simulator share. Tests include lease_sim.h. */
#ifndef P2POS_TESTS_LIB_LEASE_SIM_PRIVATE_H
#define P2POS_TESTS_LIB_LEASE_SIM_PRIVATE_H

#include "tests/lib/lease_sim.h"
#include "tests/lib/town_app.h"

#define CLOCKS(s, n) sim_wall(s, n), sim_mono(s, n)

/* Keys on the disk, or their prefixes. */
#define ROW_LEASE   "lease:"
#define ROW_VOTERS  "voters"
#define ROW_VALUE   "value:"
#define ROW_SERVICE "service:"

/* The number of a lease name is added to TIMER_STOPPED. */
enum { TIMER_LEASES, TIMER_REGISTRY, TIMER_CHANNELS, TIMER_STOPPED };

/* ---- lease_sim.c ---- */

unsigned sim_find_node(const struct lease_sim *s, const struct peer_id *id);
/* Passes the fields that tests set to the network and the disks. */
void sim_apply_faults(struct lease_sim *s);
/* Sets `now` from the network's clock. */
void sim_read_clock(struct lease_sim *s);

/* ---- lease_sim_io.c ---- */

void sim_init_app(struct lease_sim *s);
/* Executes the decisions of the node's modules. Call it after every call into them. */
void sim_pump(struct lease_sim *s, unsigned node);

/* Pass a request or an answer to the node's modules. The answer to a request with SIM_CHANNEL_REF in its id goes to
 * sim_answer_on_channel(). */
void sim_deliver_request(struct lease_sim *s, unsigned node, const struct town_request *r);
void sim_deliver_answer(struct lease_sim *s, unsigned node, const struct town_request *r, int err);

/* ---- lease_sim_channels.c ---- */

#define SIM_CHANNEL_REF (UINT64_C(1) << 58)

void sim_receive_channel_data(void *arg, unsigned node, const struct town_request *r, bool is_inbound);
void sim_answer_on_channel(struct lease_sim *s, unsigned node, uint64_t id, struct bytes text);
/* Executes the decisions of the node's channels. Returns whether there were any. */
bool sim_pump_channels(struct lease_sim *s, unsigned node);

/* ---- lease_sim_registry.c ---- */

void sim_start_registry(struct lease_sim *s, unsigned node);
void sim_receive_records(struct lease_sim *s, unsigned node, const struct town_request *r);
void sim_pump_registry(struct lease_sim *s, unsigned node);

/* ---- lease_sim_clients.c ---- */

void sim_request_lease(struct lease_sim *s, unsigned node, unsigned name);
void sim_notify_client(struct lease_sim *s, unsigned node, const struct leases_decision *d);
void sim_finish_stop(struct lease_sim *s, unsigned node, unsigned name);

/* ---- lease_sim_trace.c ---- */

void sim_start_trace(const struct lease_sim *s, uint64_t seed);
void sim_end_trace(const struct lease_sim *s);
/* Records what has changed in the fields that tests set. */
void sim_trace_faults(const struct lease_sim *s);
void sim_trace_decision(const struct lease_sim *s, unsigned node, const struct leases_decision *d);
/* `vote` is NULL in the voter set and value protocols. */
void sim_trace_answer(unsigned node, const struct town_request *r, int err, const struct lease_answer *vote);

#endif
