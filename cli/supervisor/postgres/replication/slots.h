/* SPDX-License-Identifier: Apache-2.0 */
/* slots.h: replication slots. The decisions are in proto/service/postgres/slots.h. Each function needs the view. */
#ifndef P2POS_SUPERVISOR_POSTGRES_SLOTS_H
#define P2POS_SUPERVISOR_POSTGRES_SLOTS_H

#include "cli/supervisor/postgres/replication/node.h"

/* For a copy that is about to become the primary. Returns true if the standbys must attach to their slots, which then
 * exist. A failure does not prevent the promotion. */
bool pg_prepare_slots(struct pg_node *n);
/* For the primary: creates, advances and drops the slots of the standbys. Needs the record. */
bool pg_keep_slots(struct pg_node *n);
/* For a primary with attached standbys: sets synchronized_standby_slots. */
bool pg_hold_back_subscribers(struct pg_server *s);
/* For a streaming standby: if it was the primary, drops its unused slots, as pg_rewind would. */
bool pg_drop_old_slots(struct pg_node *n);

#endif
