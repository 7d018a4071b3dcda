/* SPDX-License-Identifier: Apache-2.0 */
/* successor.h: before a planned move, the primary writes a WAL record, and waits until its successor has flushed it. */
#ifndef P2POS_SUPERVISOR_POSTGRES_SUCCESSOR_H
#define P2POS_SUPERVISOR_POSTGRES_SUCCESSOR_H

#include "proto/service/postgres/machine.h"

struct pg_server;

struct pg_successor_test {
	uint64_t number; /* 0: none is wanted */
	struct pg_name name;
};

/* Zeroed at first. */
struct pg_successor {
	uint64_t passed; /* the number of the last test that has succeeded */

	/* Private. */
	uint64_t begun, position;
	int64_t begun_ms;
};

/* Advances the test without waiting. Returns true if the next call should follow after PG_POLL_MS. */
bool pg_test_successor(
	struct pg_successor *t, const struct pg_successor_test *test, struct pg_server *s, const struct pg_facts *f);

#endif
