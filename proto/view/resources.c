/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/resources.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/service/definition/resource_summary.h"

/* The IP is whole if only the prefix length or the interface behind it is cut. */
static void trim_to_ip(struct resource_summary_entry *e)
{
	const size_t len = strcspn((const char *)e->argument.at, "/@");

	if (len >= e->argument.len)
		return;
	e->argument.len = len;
	e->is_cut = false;
}

struct view_resources view_decode_resources(const char *summary, const char *keys)
{
	struct view_resources list = {.keys = resource_list_parse(summary, keys)};
	struct resource_summary_entry e;

	if (!summary)
		return list;
	list.is_cut = resource_summary_is_cut(summary);
	list.is_complete = !list.is_cut;
	while (resource_summary_read_entry(&summary, &e)) {
		if (e.kind == DEFINITION_KINDS) {
			list.is_complete = false;
			continue;
		}
		if (e.kind == DEFINITION_ADDRESS)
			trim_to_ip(&e);
		if (e.is_cut)
			continue;
		list.at = xrealloc(list.at, (list.count + 1) * sizeof(*list.at));
		list.at[list.count++] = (struct view_resource){
			.kind = e.kind, .argument = xstrndup((const char *)e.argument.at, e.argument.len)};
	}
	return list;
}

void view_resources_deinit(struct view_resources *list)
{
	view_each_resource (list, r)
		free(r->argument);
	free(list->at);
	resource_list_deinit(&list->keys);
	*list = (struct view_resources){0};
}

bool view_has_address(const struct view_resources *list, const char *argument)
{
	return resource_list_has(&list->keys, resource_list_hash_address(argument));
}

bool view_has_only_addresses(const struct view_resources *list)
{
	if (!list->is_complete)
		return false;
	assert(list->count > 0);
	view_each_resource (list, r)
		if (!definition_kind_properties(r->kind)->is_fenced_by_kernel)
			return false;
	return true;
}
