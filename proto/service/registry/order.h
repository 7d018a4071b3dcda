/* SPDX-License-Identifier: Apache-2.0 */
/* order.h: decides whether a service can be stopped, started or restarted, and when that has succeeded or failed.
 *
 * An order is a record of the registry, and its `seq` is its number. Each supervisor reports the number of the last
 * order that it has seen, so a report with that number shows the effect of the order. The module is pure. */
#ifndef P2POS_SERVICE_ORDER_H
#define P2POS_SERVICE_ORDER_H

#include "proto/lease/leases.h"
#include "proto/service/registry/move.h"
#include "proto/service/postgres/restart.h"

enum order_kind { ORDER_STOP, ORDER_START, ORDER_RESTART };
const char *order_kind_name(enum order_kind kind);

struct order {
	enum order_kind kind;
	char name[LEASE_NAME_SIZE];
	bool is_change;
	struct peer_id holder;  /* when the order began */
	uint64_t restart_token; /* 0 for the other kinds */
	uint64_t number;        /* set by the owner, once the order is published */
	char refusal[PG_RESTART_TEXT_SIZE]; /* the outcome of order_validate() may borrow it */
	struct working working;             /* as for move_check() */
};

/* The restart of a stopped service is a start. */
struct order order_begin(const struct registry_view *v, enum order_kind kind);
/* The order may be published if the outcome is pending. proto/diagnose/consequences.h judges a stop. */
struct move_outcome order_validate(struct order *o, const struct registry *r, mono_t now);
struct move_outcome order_check(struct order *o, const struct registry *r, bool has_quorum, mono_t now);
/* For leases_set_order(), at each REGISTRY_CHANGED. */
struct leases_order order_describe(const struct registry *r, const char *name);

#endif
