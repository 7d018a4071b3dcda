/* SPDX-License-Identifier: Apache-2.0 */
/* effect.h: what another list of members would mean for this cluster, judged before anybody signs
 * (member.plan) and once more before it is taken (member.publish). */
#ifndef P2POS_CONTROL_EFFECT_H
#define P2POS_CONTROL_EFFECT_H

#include <jansson.h>

#include "daemon/control/face.h"
#include "proto/lease/change.h"

/* A server that asks to join is sent away after a minute and comes again at once. Between the two it
 * counts as present, unless it went by itself. */
#define EFFECT_KNOCK_SEC 10

#define EFFECT_NODES_MAX 64 /* other nodes that a first list is held against */

/* A clock that is further off the median of the members' clocks signs nothing that would be in
 * order with what others sign (N-15). */
#define EFFECT_SKEW_MS 5000

struct effect {
	size_t members, quorum;  /* after */
	size_t online;           /* of them, now: online, connected, or knocking */
	size_t cut_off;          /* online now, but only through a relay that is removed; not in `online` */
	enum core_state state;   /* after; of this node */
	bool locks_out_self;     /* this node is a member and would not be */
	bool locks_out_issuer;   /* the same of whoever issued the snapshot in force */
	bool locks_out_quorum;   /* there is a cluster, and it would have no majority present */
	size_t left_out;         /* this node holds no list, and sees or seeks so many nodes that… */
	struct peer_id stranger; /* …would be none: one of them */
	bool is_alone;           /* likewise, but it met nobody yet: there may be a cluster already */
	bool no_spare;           /* healthy, but not with one less */
	struct lease_risks lease_risks;
	size_t members_up_to_date; /* members that are online and hold the current snapshot */
	bool uses_leases;          /* otherwise the lease risks do not refuse the change */
	int64_t skew_ms;         /* of this clock, when it is off; 0 = it is not. Positive: ahead */
};

/* `text_count` entries are counted (N of the quorum rule), of which `peers` are peer ids. */
struct effect effect_of(const struct control_node *n, const struct peer_id *peers,
	size_t peer_count, size_t text_count);

/* The word for data.detail of would_lock_out ("self", "issuer", "quorum", "others"), NULL when nobody
 * is. */
const char *effect_lock_out(const struct effect *e);

/* The word for data.detail of leases_at_risk ("spreading", "majorities"), NULL when they are not. */
const char *effect_on_leases(const struct effect *e);

/* [{"type","text"}] */
json_t *effect_warnings(const struct effect *e);
/* Appends the one warning that --force does not silence, if it applies. */
void effect_warn_of_reset(const struct effect *e, json_t *list);

#endif
