/* SPDX-License-Identifier: Apache-2.0 */
/* loss.h: the last commits that a copy has given up. It is part of the copy's status for a day. */
#ifndef P2POS_SERVICE_POSTGRES_LOSS_H
#define P2POS_SERVICE_POSTGRES_LOSS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define PG_LOSS_SHOWN_MS (24 * 3600 * INT64_C(1000))

/* Each amount is 0 if it is not known. Only the copy that has written the commits can count them. */
struct pg_loss {
	uint64_t time_ms; /* Unix time; 0: there is no loss */
	uint64_t commits, bytes;
	bool is_forced; /* by `force` or `adopt` on this copy; otherwise it was rewound */
};

const char *pg_loss_cause(const struct pg_loss *l);
/* A new string that follows the name of the node. */
json_t *pg_loss_explain(const struct pg_loss *l);

#endif
