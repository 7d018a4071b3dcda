/* SPDX-License-Identifier: Apache-2.0 */
/* admins.h: stores the admin record (proto/trust/admin_record.h), and exchanges it with the members. */
#ifndef P2POS_CLUSTER_ADMINS_H
#define P2POS_CLUSTER_ADMINS_H

#include "daemon/cluster/drive.h"
#include "proto/trust/admin_record.h"

struct admin_drive;

/* `start` is borrowed for the call. */
struct admin_drive *admin_drive_new(const struct drive_opts *o, const struct store_start *start);

/* In the other functions, NULL stands for an empty record. */
void admin_drive_free(struct admin_drive *d);
/* Records a proof that this node has accepted. */
void admin_drive_add(struct admin_drive *d, const struct admin_proof *proof);
/* Call this when a connection has been identified, or has changed its class. */
void admin_drive_note_conn(struct admin_drive *d, uint64_t conn);
/* Call this when the database has been replaced. */
void admin_drive_store_again(struct admin_drive *d);

/* As admin_record_next(). */
bool admin_drive_next(const struct admin_drive *d, size_t *position, struct admin_summary *ret);
/* As admin_record_next_expiring(), but without the proof of the current snapshot, which has its own warnings. */
bool admin_drive_next_expiring(const struct admin_drive *d, size_t *position, struct admin_summary *ret);

#endif
