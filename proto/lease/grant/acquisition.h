/* SPDX-License-Identifier: Apache-2.0 */
/* acquisition.h: the leases that local clients hold or wait for. Private to proto/lease.
 *
 * Each is a want, which is first a candidate and then a holder. */
#ifndef P2POS_LEASE_ACQUISITION_H
#define P2POS_LEASE_ACQUISITION_H

#include "proto/lease/leases.h"

struct want;

struct wants *wants_new(void);
void wants_free(struct leases *l);
size_t wants_count(const struct leases *l);
/* The largest token that this node has asked for. */
uint64_t wants_get_last_token(const struct leases *l);
struct want *want_find(const struct leases *l, const char *name);
/* Iterates from the oldest want to the newest. NULL is the start and the end. */
const struct want *want_next(const struct leases *l, const struct want *w);
const char *want_get_name(const struct want *w);
/* The token under which this node holds the lease now; 0 if it does not. */
uint64_t holder_find_token(const struct leases *l, const char *name, mono_t now);

/* ---- requests of local clients; leases.h describes them ---- */

void want_start(struct leases *l, const char *name, const struct leases_want *how, mono_t now);
/* Frees the want. `next` may be NULL. */
void want_leave(struct leases *l, struct want *w, const struct peer_id *next, mono_t now);
/* May free the want. */
void want_abandon(struct leases *l, struct want *w, mono_t now);
void wants_drain(struct leases *l, bool on, mono_t now);
void extension_start(struct leases *l, mono_t now);
void extension_confirm(struct want *w, mono_t now);

/* ---- events ---- */

/* Returns the want that sent the request; NULL if none awaits the answer. */
struct want *wants_handle_answer(struct leases *l, uint64_t id, int err, const struct lease_answer *a, mono_t now);
/* Another node has given the lease back, and may have named this node. */
void candidate_handle_release(struct leases *l, const struct lease_ask *give, wall_t wall, mono_t now);
/* The mirror shows that the lease has lost its holder. */
void candidate_handle_vacancy(struct leases *l, const char *name, mono_t now);
/* The electorate has changed. Promises of different epochs never count together (L-08). */
void wants_change_voters(struct leases *l, bool is_new_epoch, mono_t now);
/* Asks this voter again at once; NULL means all. */
void wants_wake(struct leases *l, const struct peer_id *peer, mono_t now);
/* May free the want. */
void want_tick(struct leases *l, struct want *w, wall_t wall, mono_t now);
void wants_tick(struct leases *l, wall_t wall, mono_t now);
mono_t wants_deadline(const struct leases *l);

#endif
