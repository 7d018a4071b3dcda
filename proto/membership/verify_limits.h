/* SPDX-License-Identifier: Apache-2.0 */
/* verify_limits.h: limits the CPU time that peers can make this node spend on snapshots and admin proofs before it
 * knows that they are genuine (rule R-14). Beyond a limit, the sender is asked to retry later. */
#ifndef P2POS_MEMBERSHIP_VERIFY_LIMITS_H
#define P2POS_MEMBERSHIP_VERIFY_LIMITS_H

#include "proto/base/bucket.h"
#include "proto/base/clock.h"
#include "proto/multi/maddr.h"

/* Each pair is a token bucket: its size, and the time in which one token returns. */
#define VERIFY_SOURCE_BURST 20   /* signature checks for one IP address */
#define VERIFY_SOURCE_MS    250  /* */
#define VERIFY_ALL_BURST    20   /* signature checks for all addresses together */
#define VERIFY_ALL_MS       50   /* */
#define VERIFY_FORGED_BURST 10   /* invalid signatures on one connection */
#define VERIFY_FORGED_MS    5000 /* slow enough to leave a share to other connections from the same address */
#define VERIFY_READ_KIB     1100 /* snapshot text parsed for one guest; the largest snapshot takes 20 ms */
#define VERIFY_READ_MS      50   /* */

#define VERIFY_BUSY_TEXT "busy, try again in %lld s"

struct verify_source;

/* The fields of both structs are private. Zero is the initial state. */
struct verify_limits {
	struct verify_source *sources; /* owned; NULL before the first check */
	struct bucket all;
};

/* The owner stores this with each connection. */
struct verify_conn {
	struct bucket forged, read;
	bool has_claimed;
};

void verify_limits_deinit(struct verify_limits *v);

/* These two return 0 if the work may be done, and count it. Otherwise they return the milliseconds until a retry. */
int64_t verify_take_check(
	struct verify_limits *v, const struct verify_conn *conn, const struct maddr *remote, mono_t now);
int64_t verify_take_read(struct verify_conn *conn, size_t bytes, mono_t now);

/* Whether a guest's claim to be a former member may be verified. That is allowed once for each connection. */
bool verify_take_claim(struct verify_conn *conn);

/* An invalid signature counts against its connection, and not against other peers behind the same address. */
void verify_note_forged(struct verify_conn *conn, mono_t now);

#endif
