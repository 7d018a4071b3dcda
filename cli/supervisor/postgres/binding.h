/* SPDX-License-Identifier: Apache-2.0 */
/* binding.h: ties a data directory to one service. The drivers of two services would stop each other's primary. */
#ifndef P2POS_SUPERVISOR_POSTGRES_BINDING_H
#define P2POS_SUPERVISOR_POSTGRES_BINDING_H

#include "cli/supervisor/postgres/replication/node.h"

/* Writes the name of the service to DATADIR.p2pos. Fails with `server.error` while this node is a candidate of another
 * service with that directory. Takes the lock. */
bool pg_bind_directory(struct pg_node *n);
/* Does a service on this node have the directory? If p2posd does not answer, one that has had it counts. */
bool pg_may_be_managed(struct pg_node *n);

#endif
