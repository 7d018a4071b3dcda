/* SPDX-License-Identifier: Apache-2.0 */
/* actions.h: carries out the actions of proto/service/postgres/machine.h. Each one blocks until it has ended. */
#ifndef P2POS_SUPERVISOR_POSTGRES_ACTIONS_H
#define P2POS_SUPERVISOR_POSTGRES_ACTIONS_H

#include "cli/supervisor/postgres/observe.h"
#include "cli/supervisor/postgres/postmaster.h"

struct pg_actor {
	struct pg_node *node;
	struct postmaster *postmaster;
	struct pg_observer *observer;
	const struct pg_machine *machine;
	bool has_slots; /* the fact of that name */
	struct pg_name successor; /* of a primary that stops; empty: unknown */

	/* Private. */
	bool is_promoting;
};

/* `f` has the facts that led to the step. All actions but PG_REBUILD need the lock. With PG_ERROR and PG_LATER, the
 * server has the reason. The driver itself waits, answers elections and releases the custody. */
enum pg_outcome pg_carry_out(struct pg_actor *a, const struct pg_step *step, const struct pg_facts *f);

#endif
