/* SPDX-License-Identifier: Apache-2.0 */
/* watch.h: how a non-voting member learns what a voter learns from the requests. Private to proto/lease.
 *
 * The member keeps a mirror of one voter's holders, queues and stored values:
 *
 *   member  -- WATCH -->    voter   the reply has the voter set and the table
 *   member  <-- CHANGED --  voter   once, when any of that has changed; the member then sends WATCH again
 *
 * Renewals change nothing, so they cause no traffic. The mirror serves views and the choice of a successor. No vote and
 * no holder's deadline depends on it. */
#ifndef P2POS_LEASE_WATCH_H
#define P2POS_LEASE_WATCH_H

#include "proto/lease/grant/voter.h"

#define WATCH_REFRESH_MS 25000 /* a member repeats WATCH so often; the voter forgets it after twice that time */
#define WATCHERS_MAX     4096  /* of one voter; a further member is refused, and tries the next voter */

/* ---- watchers.c: the voter's side ---- */

struct watchers *watchers_new(void);
void watchers_free(struct leases *l);
/* Adds the table to `reply`. Returns false if this node cannot serve the request. */
bool watchers_add(struct leases *l, const struct peer_id *from, const struct voters_message *request,
	struct voters_message *reply, mono_t now);
/* Call it after anything that may have changed the table. */
void watchers_tick(struct leases *l, mono_t now);
mono_t watchers_deadline(const struct leases *l);

/* ---- mirror.c: the non-voting member's side ---- */

struct mirror *mirror_new(void);
void mirror_free(struct leases *l);
/* Does the mirror take the place of this node's own table? */
bool mirror_is_filled(const struct leases *l);
/* Has its source shown that there is no agreed voter set? */
bool mirror_is_unagreed(const struct leases *l);
/* Is this node a member that neither its snapshot nor its voter set makes a voter? */
bool mirror_is_needed(const struct leases *l);
void mirror_refresh(struct leases *l, mono_t now);
void mirror_note_conn(struct leases *l, const struct peer_id *voter, mono_t now);
void mirror_note_loss(struct leases *l, const struct peer_id *peer, mono_t now);
/* Returns false if `id` is not its request. */
bool mirror_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now);
void mirror_tick(struct leases *l, mono_t now);
mono_t mirror_deadline(const struct leases *l);

/* Like table_find() and table_find_after(), but they read the mirror if this node has one. */
const struct lease_name *lease_find_known(const struct leases *l, const char *name);
const struct lease_name *lease_find_known_after(const struct leases *l, const char *name);

#endif
