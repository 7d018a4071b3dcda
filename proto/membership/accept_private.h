/* SPDX-License-Identifier: Apache-2.0 */
/* accept_private.h: what accept.c needs of accept_queue.c. */
#ifndef P2POS_MEMBERSHIP_ACCEPT_PRIVATE_H
#define P2POS_MEMBERSHIP_ACCEPT_PRIVATE_H

#include "proto/membership/accept.h"

/* Answers one request; token 0 needs no answer. `error` is NULL if the snapshot was applied. */
void accept_verdict(struct accept *a, uint64_t token, enum snapshot_reason reason, bool unchanged, const char *error);
/* Stores an accepted snapshot as soon as the disk and its issuer's rate limit allow. */
void accept_commit(struct accept *a, struct judged *j, mono_t now);

#endif
