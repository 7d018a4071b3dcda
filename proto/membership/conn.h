/* SPDX-License-Identifier: Apache-2.0 */
/* conn.h: what the membership protocol is told about a connection.
 *
 * The owner keeps the table of connections. It fills in this description for each call, and the modules do not keep it,
 * so there is no copy that could become outdated. */
#ifndef P2POS_MEMBERSHIP_CONN_H
#define P2POS_MEMBERSHIP_CONN_H

#include "proto/base/clock.h"
#include "proto/multi/maddr.h"
#include "proto/multi/peer_id.h"

struct spread_conn;
struct verify_conn;

enum membership_role {
	MEMBERSHIP_ROLE_GUEST,
	MEMBERSHIP_ROLE_CONTACT,
	MEMBERSHIP_ROLE_ADMIN,
	MEMBERSHIP_ROLE_OPEN, /* any peer, while this node is not a member */
	MEMBERSHIP_ROLE_MEMBER,
};

struct membership_conn {
	uint64_t id; /* names the connection in events; never 0 */
	const struct peer_id *peer;
	const struct maddr *remote; /* needed only by accept_pushed() */
	enum membership_role role;
	bool is_non_voting; /* only for a member */
	mono_t up;          /* when it was established */
	bool is_dialer;     /* this node dialled it */
	bool is_identified; /* the peer has listed its protocols */
	bool speaks_pull, speaks_push;
	bool is_leaving; /* the peer has just been removed, and the connection is about to be closed */
	bool was_member; /* the peer is known to be a former member */

	/* The state that the modules keep for the connection. The owner provides the storage, initially zero. */
	struct spread_conn *spread;
	struct verify_conn *verify;
};

#endif
