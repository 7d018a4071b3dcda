/* SPDX-License-Identifier: Apache-2.0 */
/* owner.h: shares the netlink socket that owns a copy of the fence (copies.h) between the supervisors of a server.
 *
 * An owned table lasts while any process has its socket open. Each supervisor gets that socket before it uses an
 * address, so its fence survives a flush whatever becomes of the others.
 *
 * A thread passes the socket to each process of the same user, or of root, that connects to an abstract Unix socket.
 * The name is random, so that no other user can take it first, and is published in the claim (address_lock.h). A supervisor
 * connects only to those with an earlier claim, so several that start together agree on one socket.
 *
 * Functions return 0 or an errno value, and may block. */
#ifndef P2POS_SUPERVISOR_ADDRESS_OWNER_H
#define P2POS_SUPERVISOR_ADDRESS_OWNER_H

#include "cli/supervisor/resource/address/address_lock.h"

struct owner {
	struct mnl_socket *socket; /* only for nft_commit_shared() */
	int listener;
	uint64_t contact; /* names the listener */
};

/* Call it before the claim is made. owner_close() is needed after a failure too. */
int owner_listen(struct owner *o);
/* Uses a duplicate of `inherited`, unless that is -1. Opens a new socket if no supervisor answers. */
int owner_acquire(struct owner *o, struct mnl_socket *queries, int inherited);
/* The body of the thread. It returns after a shutdown(2) of the listener. */
void *owner_serve(void *owner);
void owner_close(struct owner *o);

#endif
