/* SPDX-License-Identifier: Apache-2.0 */
/* autonat.h: the messages of AutoNAT (nat.md): "dial me there, and say how it went".
 *
 * Version 2, on a stream of the asker's:
 *
 *	asker                                    server
 *	DIAL_REQUEST addresses, nonce      ──►
 *	                                   ◄──   DATA_REQUEST how many bytes    only where the address is not the
 *	DATA …                             ──►                                   asker's own, see autonat_server.h
 *	              ◄── a new connection to the address, with the nonce on a stream of its own ──
 *	                                   ◄──   DIAL_RESPONSE which address, how it went
 *
 * Of version 1 there is what a server needs. All functions that write append a message behind its length. */
#ifndef P2POS_LIBP2P_AUTONAT_H
#define P2POS_LIBP2P_AUTONAT_H

#include "proto/base/buf.h"
#include "proto/multi/maddr.h"

#define AUTONAT_PROTOCOL      "/libp2p/autonat/2/dial-request"
#define AUTONAT_BACK_PROTOCOL "/libp2p/autonat/2/dial-back"
#define AUTONAT_1_PROTOCOL    "/libp2p/autonat/1.0.0"

#define AUTONAT_BYTES_MAX      8192 /* of a message; the stream of a longer one is reset */
#define AUTONAT_BACK_BYTES_MAX 1024 /* of one on the dial-back stream */
#define AUTONAT_ADDRS_MAX      16   /* looked at; further ones are passed over */
#define AUTONAT_DATA_MIN       30000  /* what a server asks for where it asks for data … */
#define AUTONAT_DATA_MAX       100000 /* …and the most that an asker sends */
#define AUTONAT_CHUNK_BYTES    4000   /* in one DATA */

enum autonat_kind {
	AUTONAT_DIAL_REQUEST = 1,
	AUTONAT_DIAL_RESPONSE = 2,
	AUTONAT_DATA_REQUEST = 3,
	AUTONAT_DATA = 4,
};

enum autonat_status {
	AUTONAT_INTERNAL_ERROR = 0,
	AUTONAT_REJECTED = 100, /* too many questions, or too large */
	AUTONAT_REFUSED = 101,  /* it dials none of these addresses */
	AUTONAT_OK = 200,       /* one was dialled; autonat_message.dial has the result */
};

enum autonat_dial {
	AUTONAT_DIAL_UNUSED = 0,
	AUTONAT_DIAL_ERROR = 100, /* nobody could be reached there */
	AUTONAT_BACK_ERROR = 101, /* somebody was, but the nonce could not be told */
	AUTONAT_DIAL_OK = 200,
};

struct autonat_message {
	enum autonat_kind kind;
	/* DIAL_REQUEST. What is no address that we know keeps its place, empty. */
	uint64_t nonce;
	struct maddr addrs[AUTONAT_ADDRS_MAX];
	size_t addr_count;
	/* DIAL_RESPONSE; as sent, which may be no number of the lists above. */
	uint32_t status, dial;
	uint32_t addr;  /* place in the request; DATA_REQUEST, too */
	uint64_t bytes; /* wanted by DATA_REQUEST, contained in DATA */
};

/* P2P_ERR_INVALID, P2P_ERR_TRUNCATED; P2P_ERR_UNSUPPORTED for none of the four. */
int autonat_read(struct bytes message, struct autonat_message *ret);
int autonat_put(struct buf *out, const struct autonat_message *m);

/* On the dial-back stream: the server's message, and the answer to it. */
int autonat_back_read(struct bytes message, uint64_t *ret_nonce);
int autonat_back_put(struct buf *out, uint64_t nonce);
int autonat_back_answer_read(struct bytes message); /* 0: taken; P2P_ERR_REFUSED */
int autonat_back_answer_put(struct buf *out);

/* ---- version 1 ---- */

#define AUTONAT_1_BYTES_MAX 4096

enum autonat_1_status {
	AUTONAT_1_OK = 0,
	AUTONAT_1_DIAL_ERROR = 100,
	AUTONAT_1_REFUSED = 101,
	AUTONAT_1_BAD_REQUEST = 200,
	AUTONAT_1_INTERNAL_ERROR = 300,
};

struct autonat_1_dial {
	struct peer_id peer; /* whom to dial */
	struct maddr addrs[AUTONAT_ADDRS_MAX];
	size_t addr_count;
};

/* Errors as above; whoever asks must be `peer`. */
int autonat_1_read(struct bytes message, struct autonat_1_dial *ret);
/* `addr`, where it worked, may be NULL. */
int autonat_1_put(struct buf *out, enum autonat_1_status status, const char *text, const struct maddr *addr);

#endif
