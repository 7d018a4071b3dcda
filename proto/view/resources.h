/* SPDX-License-Identifier: Apache-2.0 */
/* resources.h: the resources of a service or a candidate. Decide on these, and only print the summary. */
#ifndef P2POS_VIEW_RESOURCES_H
#define P2POS_VIEW_RESOURCES_H

#include "proto/service/definition/definition_kinds.h"
#include "proto/service/definition/resource_list.h"

struct view_resource {
	enum definition_kind kind;
	char *argument; /* as the summary shows it; of an address, only the IP */
};

/* It owns its memory. A zeroed one says that nothing is known. */
struct view_resources {
	struct view_resource *at; /* those that the summary names in full, in their order */
	size_t count;
	bool is_cut;      /* the summary ends early */
	bool is_complete; /* `at` has all resources: the summary is not cut, and every kind is known */
	struct resource_list keys; /* for a candidate, also of those behind the cut */
};

#define view_each_resource(resources, r)                                                                               \
	for (const struct view_resource *r = (resources)->at; r && r < (resources)->at + (resources)->count; r++)

/* `keys` is from resource_list_encode(). Each may be NULL. Any program can report a summary, so no text is an error. */
struct view_resources view_decode_resources(const char *summary, const char *keys);
void view_resources_deinit(struct view_resources *list);

/* Is it known to be among them? `argument` is that of --address, or an IP. */
bool view_has_address(const struct view_resources *list, const char *argument);
/* Is definition_has_only_addresses() known to be true? */
bool view_has_only_addresses(const struct view_resources *list);

#endif
