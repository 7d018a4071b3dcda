/* SPDX-License-Identifier: Apache-2.0 */
/* assist.h: tells a client which addresses of a peer work, by probing them on request (http.md H-10, H-11). The only
 * possible targets are members, this node, and the client at its own IP address. */
#ifndef P2POS_API_ASSIST_H
#define P2POS_API_ASSIST_H

#include <jansson.h>

#include "daemon/control/face.h"

struct assist_request {
	const json_t *params;         /* an object; only "peer" and "addresses" select the target */
	const struct peer_id *client;  /* the client; none: it is not a peer */
	const struct maddr_ip *from;  /* the client's address; NULL: a local request */
};

/* Called once, after assist_start() has returned. */
typedef void assist_done_fn(void *arg, json_t *take_result);

/* Returns 0, P2P_ERR_NOT_FOUND (not a member), P2P_ERR_INVALID (a malformed address), P2P_ERR_DENIED (not the client's
 * address), P2P_ERR_FULL or P2P_ERR_EXISTS ("peer" matches several members). */
int assist_start(const struct control_node *n, const struct assist_request *q, assist_done_fn *on_done, void *arg);

#endif
