/* SPDX-License-Identifier: Apache-2.0 */
/* discarded.h: measures what a rewind or a forced promotion gives up, and keeps that for the status. */
#ifndef P2POS_SUPERVISOR_POSTGRES_DISCARDED_H
#define P2POS_SUPERVISOR_POSTGRES_DISCARDED_H

#include "cli/supervisor/postgres/replication/node.h"
#include "proto/service/postgres/loss.h"

/* Call it while the stopped copy still has its WAL after `fork`. */
void pg_note_rewind(struct pg_node *n, uint64_t fork);
/* For a forced copy that has stored `next`. */
void pg_note_forced(struct pg_server *s, const struct pg_record *previous, const struct pg_record *next);
/* Zero if there is none, or if it is older than PG_LOSS_SHOWN_MS. */
struct pg_loss pg_read_loss(const struct pg_server *s);

#endif
