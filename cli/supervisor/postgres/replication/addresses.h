/* SPDX-License-Identifier: Apache-2.0 */
/* addresses.h: the address at which this copy reaches each other one. It is the first of these:
 *
 * 1. The address at which that copy has accepted a replication connection. It is kept in DATADIR.p2pos. It changes only
 *    to a --replication-address that works, or if it fails while another one works.
 * 2. Until there is one, that copy's --replication-address.
 * 3. The address that p2posd uses, which can change with each of its connections.
 *
 * The side that connects makes the choice, because only it can test a route, a firewall and pg_hba.conf. So the other
 * copy may run an earlier release. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ADDRESSES_H
#define P2POS_SUPERVISOR_POSTGRES_ADDRESSES_H

#include <netinet/in.h>

#include "cli/process/child.h"
#include "proto/service/postgres/host.h"
#include "proto/service/postgres/machine.h"
#include "proto/service/postgres/status.h"

#define PG_ADDRESSES_MAX 32 /* for further copies, only 2 and 3 apply */

struct pg_node;
struct view_candidate;

/* Private. Begin with zero. */
struct pg_addresses {
	struct pg_address {
		struct pg_name name;         /* empty: the entry is free */
		char host[PG_HOST_SIZE];     /* empty: none has worked yet */
		char seen[INET6_ADDRSTRLEN]; /* what p2posd used when the last search began */
		bool is_confirmed;           /* by that search */
		int64_t due_ms;
	} at[PG_ADDRESSES_MAX];
	bool is_loaded;
	struct pg_address *searched; /* by `child`; or NULL */
	struct child child;
};

/* The host name or IP address of another candidate that is online, valid as long as the view; or NULL. */
const char *pg_find_address(const struct pg_node *n, const struct pg_name *name);
/* Its --replication-address, whether or not that works; or NULL. */
const char *pg_find_named_address(const struct view_candidate *candidate);
/* Reads the file, once. Needs an open server. */
void pg_load_addresses(struct pg_node *n);
/* Searches in the background for an address of a copy that has none that works. `status` is that of this copy. */
void pg_maintain_addresses(struct pg_node *n, enum pg_state state, const struct pg_status *status);

#endif
