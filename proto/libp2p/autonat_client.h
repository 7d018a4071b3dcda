/* SPDX-License-Identifier: Apache-2.0 */
/* autonat_client.h: the asker of AutoNAT 2: one question about one address of ours. Which address is asked about, when
 * and whom, and what the answers come to, is in dialable.h. */
#ifndef P2POS_LIBP2P_AUTONAT_CLIENT_H
#define P2POS_LIBP2P_AUTONAT_CLIENT_H

#include "proto/libp2p/autonat.h"
#include "proto/libp2p/framed.h"

#define AUTONAT_REQUEST_MS 15000 /* for all of it; no answer by then says nothing about the address */

struct autonat_client {
	struct framed in;
	struct maddr addr;
	uint64_t nonce;
	uint64_t owed;    /* bytes of data that the server wants first */
	bool has_asked;
	bool has_paid;    /* it may ask for that once */
	bool was_dialled; /* the nonce has come back */
	struct autonat_message answer;
};

void autonat_client_init(struct autonat_client *a, const struct maddr *addr, uint64_t nonce);
void autonat_client_deinit(struct autonat_client *a);

/* Appends what is to be sent next: the question at first, then the data, in pieces. False: nothing for now. */
bool autonat_client_send(struct autonat_client *a, struct buf *out);

/* What arrived. 0: the answer is here, end the stream. P2P_ERR_AGAIN: it is not yet; there may be something to send.
 * Anything else: reset it. Without `may_pay` a server that wants data gets P2P_ERR_REFUSED. */
int autonat_client_recv(struct autonat_client *a, struct bytes in, bool may_pay);

/* Somebody has dialled us over this kind of transport and said that number. True when it is ours. */
bool autonat_client_accept_nonce(struct autonat_client *a, uint64_t nonce, enum maddr_kind over);

/* What the answer means; a server that claims a success that we saw nothing of has said nothing. */
enum autonat_result {
	AUTONAT_INCONCLUSIVE, /* it does not say */
	AUTONAT_REACHED,
	AUTONAT_NOT_REACHED,
};
enum autonat_result autonat_client_result(const struct autonat_client *a);

#endif
