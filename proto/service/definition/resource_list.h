/* SPDX-License-Identifier: Apache-2.0 */
/* resource_list.h: the resources of a candidate, in a form that other nodes can compare.
 *
 * A resource is identified by a key: a hash of its entry in the summary, without what may differ between servers. So
 * the reports of earlier releases can be compared too. A report whose summary is cut also carries the keys. Nodes of
 * different releases compare keys, so the hashed text must not change. */
#ifndef P2POS_SERVICE_RESOURCE_LIST_H
#define P2POS_SERVICE_RESOURCE_LIST_H

#include "proto/base/buf.h"
#include "proto/service/definition/definition_kinds.h"

#define RESOURCE_LIST_MAX       272 /* those of a definition; further ones are ignored */
#define RESOURCE_LIST_TEXT_MAX  ((size_t)8 * RESOURCE_LIST_MAX)
#define RESOURCE_LIST_LOSS_SIZE 320

/* A zeroed list is empty. */
struct resource_list {
	uint64_t *keys; /* owned, and sorted, with the addresses first */
	size_t count, address_count;
	bool is_complete;
};

/* `keys` is from resource_list_encode(). If it is NULL or invalid, `summary` is read, which may be NULL too. */
struct resource_list resource_list_parse(const char *summary, const char *keys);
void resource_list_deinit(struct resource_list *l);
void resource_list_encode(struct buf *out, const struct resource_list *l);

/* `argument` is that of --address. */
uint64_t resource_list_hash_address(const char *argument);
uint64_t resource_list_hash(enum definition_kind kind, const char *argument);
bool resource_list_has(const struct resource_list *l, uint64_t key);
/* Do both have one of the same addresses? Appends the keys of all of those to `out`, unless that is NULL. */
bool resource_list_overlaps(const struct resource_list *a, const struct resource_list *b, struct buf *out);

/* Returns whether `to` is known to lack a resource of `from`, and names them as far as the summary of `from` does. */
bool resource_list_describe_loss(const struct resource_list *from, const char *summary, const struct resource_list *to,
	char ret[RESOURCE_LIST_LOSS_SIZE]);

#endif
