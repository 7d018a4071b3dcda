/* SPDX-License-Identifier: Apache-2.0 */
/* orders.c: what this node knows about an operator's stop of the service that has the name of a lease (L-30). */
#include "proto/base/text.h"
#include "proto/lease/internal.h"

static size_t find_index(const struct leases *l, const char *name)
{
	size_t i = 0;

	while (i < l->order_count && strcmp(l->orders[i].name, name) != 0)
		i++;
	return i;
}

struct leases_order lease_find_order(const struct leases *l, const char *name)
{
	const size_t i = find_index(l, name);

	return i < l->order_count ? l->orders[i].order : (struct leases_order){0};
}

void leases_set_order(struct leases *l, const char *name, struct leases_order order)
{
	const size_t i = find_index(l, name);

	if (i < l->order_count)
		l->orders[i] = l->orders[--l->order_count];
	if (order.stop == 0 && order.seen == 0)
		return;
	if (l->order_count == LEASES_NAMES_MAX)
		return;
	l->orders[l->order_count].order = order;
	(void)text_copy(l->orders[l->order_count++].name, LEASE_NAME_SIZE, bytes_str(name));
}
