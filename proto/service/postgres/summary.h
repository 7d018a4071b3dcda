/* SPDX-License-Identifier: Apache-2.0 */
/* summary.h: the part of a copy's status that follows from the facts of the state machine. */
#ifndef P2POS_SERVICE_POSTGRES_SUMMARY_H
#define P2POS_SERVICE_POSTGRES_SUMMARY_H

#include "proto/service/postgres/machine.h"
#include "proto/service/postgres/status.h"

/* Call it after each step. The fields that need queries are kept until the role changes. */
void pg_update_status(struct pg_status *status, const struct pg_machine *machine, const struct pg_facts *f);

#endif
