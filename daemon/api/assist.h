/* SPDX-License-Identifier: Apache-2.0 */
/* assist.h: "how do I reach that peer, or you?" (http.md H-10, H-11): the addresses that carry data now, measured for the
 * question. Measured are members, this node, and whoever asks, at the address from which it asks; nobody else. */
#ifndef P2POS_API_ASSIST_H
#define P2POS_API_ASSIST_H

#include <jansson.h>

#include "daemon/control/face.h"

struct assist_request {
	const json_t *params;         /* an object: "peer", "addresses"; the rest is none of ours */
	const struct peer_id *asker;  /* none: not a peer */
	const struct maddr_ip *from;  /* NULL: asked on this machine */
};

/* Told once, later. */
typedef void assist_done_fn(void *arg, json_t *take_result);

/* P2P_ERR_NOT_FOUND (not a member), P2P_ERR_INVALID (not an address), P2P_ERR_DENIED (another peer's address),
 * P2P_ERR_FULL, P2P_ERR_EXISTS ("peer" matches several members). */
int assist_start(const struct control_node *n, const struct assist_request *q, assist_done_fn *on_done, void *arg);

#endif
