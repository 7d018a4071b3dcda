/* SPDX-License-Identifier: Apache-2.0 */
/* autonat.h: the messages of AutoNAT (nat-protocol.md), with which a client asks a server to dial it back and report
 * the result.
 *
 * Version 2 uses a stream that the client opens:
 *
 *   client                                 server
 *   DIAL_REQUEST (addresses, nonce)  ──►
 *                                    ◄──   DATA_REQUEST (byte count)    only if the address is not at the
 *   DATA …                           ──►                                client's IP; see autonat_server.h
 *            ◄── a new connection to the address, with the nonce on a dial-back stream ──
 *                                    ◄──   DIAL_RESPONSE (address index, result)
 *
 * For version 1, only the server's part is implemented. All encoders append a length-prefixed message. */
#ifndef P2POS_LIBP2P_AUTONAT_H
#define P2POS_LIBP2P_AUTONAT_H

#include "proto/base/buf.h"
#include "proto/multi/maddr.h"

#define AUTONAT_PROTOCOL      "/libp2p/autonat/2/dial-request"
#define AUTONAT_BACK_PROTOCOL "/libp2p/autonat/2/dial-back"
#define AUTONAT_1_PROTOCOL    "/libp2p/autonat/1.0.0"

#define AUTONAT_BYTES_MAX      8192 /* message size; a longer message resets the stream */
#define AUTONAT_BACK_BYTES_MAX 1024 /* message size on the dial-back stream */
#define AUTONAT_ADDRS_MAX      16   /* further addresses are ignored */
#define AUTONAT_DATA_MIN       30000  /* the least data that our server requests */
#define AUTONAT_DATA_MAX       100000 /* the most data that our client sends */
#define AUTONAT_CHUNK_BYTES    4000   /* payload of one DATA message */

enum autonat_kind {
	AUTONAT_DIAL_REQUEST = 1,
	AUTONAT_DIAL_RESPONSE = 2,
	AUTONAT_DATA_REQUEST = 3,
	AUTONAT_DATA = 4,
};

enum autonat_status {
	AUTONAT_INTERNAL_ERROR = 0,
	AUTONAT_REJECTED = 100, /* too many requests, or a request too large */
	AUTONAT_REFUSED = 101,  /* the server will dial none of the addresses */
	AUTONAT_OK = 200,       /* an address was dialled; autonat_message.dial has the result */
};

enum autonat_dial {
	AUTONAT_DIAL_UNUSED = 0,
	AUTONAT_DIAL_ERROR = 100, /* the connection failed */
	AUTONAT_BACK_ERROR = 101, /* connected, but the nonce could not be delivered */
	AUTONAT_DIAL_OK = 200,
};

struct autonat_message {
	enum autonat_kind kind;
	/* DIAL_REQUEST. An unparsable address keeps its position as an empty entry. */
	uint64_t nonce;
	struct maddr addrs[AUTONAT_ADDRS_MAX];
	size_t addr_count;
	/* DIAL_RESPONSE. The values are as received, and may be outside the enums above. */
	uint32_t status, dial;
	uint32_t addr;  /* index into the request's addresses; also in DATA_REQUEST */
	uint64_t bytes; /* requested by DATA_REQUEST, or contained in DATA */
};

/* Returns P2P_ERR_INVALID or P2P_ERR_TRUNCATED for a malformed message, and P2P_ERR_UNSUPPORTED for an unknown kind. */
int autonat_read(struct bytes message, struct autonat_message *ret);
int autonat_put(struct buf *out, const struct autonat_message *m);

/* The dial-back stream: the server's nonce message and the client's response. */
int autonat_back_read(struct bytes message, uint64_t *ret_nonce);
int autonat_back_put(struct buf *out, uint64_t nonce);
int autonat_back_answer_read(struct bytes message); /* 0 if accepted, P2P_ERR_REFUSED if not */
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
	struct peer_id peer; /* the peer to dial */
	struct maddr addrs[AUTONAT_ADDRS_MAX];
	size_t addr_count;
};

/* Returns the same errors as autonat_read(). The caller must check that the sender is `peer`. */
int autonat_1_read(struct bytes message, struct autonat_1_dial *ret);
/* `addr` is the address that was reached, and may be NULL. */
int autonat_1_put(struct buf *out, enum autonat_1_status status, const char *text, const struct maddr *addr);

#endif
