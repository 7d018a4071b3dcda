/* SPDX-License-Identifier: Apache-2.0 */
/* lease.h: a lease, its events and its stored value, as the daemon describes them.
 * README.md has the rules of all decoders. These structs borrow their strings from the reply. */
#ifndef P2POS_VIEW_LEASE_H
#define P2POS_VIEW_LEASE_H

#include "proto/lease/leases.h"
#include "proto/view/reader.h"

/* The reply to lease.get, or an entry of lease.list. */
struct view_lease {
	VIEW_OF(Lease, lease.get);
	const json_t *json; /* for printing */
	const char *name FROM(lease), *holder_id FROM(holder), *last_holder_id FROM(last_holder), *reason, *promise;
	enum leases_state here; /* an unknown state reads as LEASES_WAITING, which grants and extends nothing */
	enum leases_why why FROM(reason_code); /* an unknown one reads as LEASES_WHY_NONE */
	int64_t left_ms, hard_ms, waited_ms;
	size_t waiting_count FROM(waiting);
	int64_t member_count FROM(members); /* 0: this node is not a member */
	bool is_pinned, is_service;
	bool is_disowned FROM(mine == false); /* the calling client neither holds the lease nor waits for it */
	bool is_unconfirmed, is_daemon_stopping FROM(stopping);
	bool is_node_removed FROM(removed); /* false on a node that has yet to get its first snapshot */
	VIEW_DERIVED;
	uint64_t token; /* 0: none */
};

int view_decode_lease(const json_t *reply, struct view_lease *ret, struct view_error *ret_error);

/* The reply to lease.renewal. It sets only the token, the times, `is_pinned` and `promise`. `here` is LEASES_HELD if
 * there is a token, and otherwise LEASES_WAITING. */
int view_decode_lease_renewal(const json_t *reply, struct view_lease *ret, struct view_error *ret_error);

struct view_lease_event {
	const char *lease;        /* NULL: the event is of another type */
	bool is_wanted;           /* the holder is asked to hand the lease over ... */
	bool is_drained;          /* ... because its node is drained */
	const char *successor_id; /* ... to this peer; NULL: to the first in the queue */
};

int view_decode_lease_event(const json_t *event, struct view_lease_event *ret, struct view_error *ret_error);

/* The reply to lease.value. */
struct view_lease_value {
	VIEW_OF(StoredValue);
	const char *value; /* NULL: none is stored */
	uint64_t token;    /* of the holder that stored it */
};

int view_decode_lease_value(const json_t *reply, struct view_lease_value *ret, struct view_error *ret_error);

/* Why lease.take has failed with RPC_ERR_BUSY. If neither is set, another client on this node has the name. */
struct view_lease_refusal {
	bool is_node_full, is_queue_full;
};

/* `data` belongs to the error, and may be NULL. */
struct view_lease_refusal view_read_lease_refusal(const json_t *data);

#endif
