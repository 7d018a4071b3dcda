/* SPDX-License-Identifier: Apache-2.0 */
/* inspect.h: read-only views of the core for proto/diagnose, beyond those in core.h.
 *
 * The views report observations. Conclusions and their thresholds belong to the diagnosis. All pointers in a view are
 * borrowed until the next call that takes a non-const core. */
#ifndef P2POS_CLUSTER_INSPECT_H
#define P2POS_CLUSTER_INSPECT_H

#include "proto/cluster/core.h"
#include "proto/liveness/rtt.h"
#include "proto/membership/accept.h"
#include "proto/mesh/failures.h"

/* This node. */
struct core_details {
	const char *cluster_id;
	bool has_system_key, accepts_any_issuer;
	bool has_unconfirmed_snapshot; /* its admin proof has expired, so it waits for a second source */
	int64_t uptime_ms;
	const struct addrs *seeds;              /* bootstrap addresses without a peer id */
	const struct accept_rejection *rejection; /* the last one */
	unsigned guests_max;
	wall_t guests_full_at; /* when a guest was last refused; WALL_ZERO = never */
	struct {
		struct maddr addr; /* MADDR_NONE = it has never happened */
		struct peer_id expected;
		wall_t at;
	} mismatch; /* the last dial that reached another peer than the expected one */
};
void core_inspect(const struct core *c, mono_t now, struct core_details *ret);

/* One peer, which may be a member, a non-member or this node. */
struct core_peer {
	const struct peer_id *id;
	bool is_self, is_member, is_online, is_drained;
	bool is_restarting, is_non_voting;
	bool was_unresponsive;    /* it was last lost because it did not respond to probes */
	mono_t heard_at;          /* when it was last heard on a connection of its own; MONO_ZERO = never */
	const char *close_detail; /* the reason code of its last closed connection; "" if there is none */
	const struct addrs *addrs;
	const struct failures *failures;
	struct {
		enum core_class klass; /* CORE_REFUSED: it has no connection */
		bool is_silent;        /* the connection no longer counts, and a replacement is being dialled */
		bool has_snapshot;     /* the peer is known to hold the current snapshot */
		int64_t age_ms;
		int64_t unanswered_ms; /* the age of the unanswered probe while the peer is suspected; otherwise 0 */
	} conn;
	const void *next; /* private */
};

/* Iterates over all peers in the order in which they became known. The table always contains this node, so the first
 * call succeeds. core_peer_next() returns false after the last peer. */
/* It skips the offline non-voting members without a connection or an address, of which there may be thousands. */
bool core_peer_first(const struct core *c, mono_t now, struct core_peer *ret);
bool core_peer_next(const struct core *c, mono_t now, struct core_peer *peer);
/* Returns false if the peer is unknown. */
bool core_peer_get(const struct core *c, const struct peer_id *id, mono_t now, struct core_peer *ret);

/* failures_classify_dials() for the recent dials to a peer from one of the views above. */
enum dial_failure core_peer_dial_failure(const struct core *c, const struct peer_id *id,
	const struct addr **ret_example);

/* One connection to a member. A member has two while a duplicate connection is being resolved. */
struct core_conn {
	const struct peer_id *peer;
	const struct addrs *peer_addrs;
	enum maddr_kind transport;
	wall_t up_since;
	const struct rtt *rtt;
	bool is_path_narrow; /* the fallback of proto/mesh/mtu_fallback.h is active for the peer */
	const void *next;    /* private */
};

/* Iterates over the connections to members, beginning with the one that has been quiet for the longest time. Both
 * return false if there is no further connection. */
bool core_member_conn_first(const struct core *c, struct core_conn *ret);
bool core_member_conn_next(const struct core *c, struct core_conn *conn);

/* Returns the peer's name for use in a sentence. If it has no uncontested name, writes its id to `to`, which has
 * PEER_ID_TEXT_SIZE bytes, and returns that. */
const char *core_display_name(const struct core *c, const struct peer_id *id, char *to);

#endif
