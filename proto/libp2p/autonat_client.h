/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_client.h: the AutoNAT 2 client, for one request about one of our addresses. dialable.h schedules the requests
 * and evaluates their results. */
#ifndef P2POS_LIBP2P_AUTONAT_CLIENT_H
#define P2POS_LIBP2P_AUTONAT_CLIENT_H

#include "proto/libp2p/autonat.h"
#include "proto/libp2p/framed.h"

#define AUTONAT_REQUEST_MS 15000 /* for the whole exchange; a timeout is inconclusive */

struct autonat_client {
	struct framed in;
	struct maddr addr;
	uint64_t nonce;
	uint64_t owed;    /* bytes of dial data still to send */
	bool has_asked;
	bool has_data_request;    /* the server may request dial data only once */
	bool was_dialled; /* the dial-back delivered our nonce */
	struct autonat_message answer;
};

void autonat_client_init(struct autonat_client *a, const struct maddr *addr, uint64_t nonce);
void autonat_client_deinit(struct autonat_client *a);

/* Appends the next message: first the request, then dial data in chunks. Returns false if there is nothing to send. */
bool autonat_client_send(struct autonat_client *a, struct buf *out);

/* Handles input. Returns 0 when the response has arrived; the caller then closes the stream. Returns P2P_ERR_AGAIN if
 * it has not; there may then be data to send. On any other error, the caller resets the stream. Unless `may_send_data`
 * is set, a request for dial data fails with P2P_ERR_REFUSED. */
int autonat_client_recv(struct autonat_client *a, struct bytes in, bool may_send_data);

/* Handles a dial-back. Returns true if both the nonce and the transport match this request. */
bool autonat_client_accept_nonce(struct autonat_client *a, uint64_t nonce, enum maddr_kind over);

/* The outcome of a request. A reported success is inconclusive unless we received the dial-back. */
enum autonat_result {
	AUTONAT_INCONCLUSIVE,
	AUTONAT_REACHED,
	AUTONAT_NOT_REACHED,
};
enum autonat_result autonat_client_result(const struct autonat_client *a);

#endif
