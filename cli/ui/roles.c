/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/ui/roles.h"

#include <stdio.h>

#include "cli/ui/out.h"

bool roles_is_voting(const json_t *entry)
{
	return !json_is_false(json_object_get(entry, "voting"));
}

const char *roles_name(const json_t *entry)
{
	return roles_is_voting(entry) ? "voting" : "non-voting";
}

const char *roles_heading(const json_t *entries)
{
	for (size_t i = 0; i < json_array_size(entries); i++)
		if (!roles_is_voting(json_array_get(entries, i)))
			return "ROLE";
	return NULL;
}

static long long count_members(const json_t *counts)
{
	const json_t *members = json_object_get(counts, "members");

	return json_is_array(members) ? (long long)json_array_size(members) : json_integer_value(members);
}

bool roles_are_used(const json_t *counts)
{
	return json_object_get(counts, "voters") && out_number(counts, "voters") < count_members(counts);
}

const char *roles_describe_online(const json_t *counts, const char *noun, char to[ROLES_TEXT_SIZE])
{
	if (roles_are_used(counts))
		(void)snprintf(to, ROLES_TEXT_SIZE, "%lld of %lld voters online", out_number(counts, "voters_online"),
			out_number(counts, "voters"));
	else
		(void)snprintf(to, ROLES_TEXT_SIZE, "%lld of %lld %s%sonline", out_number(counts, "online"),
			count_members(counts), noun, *noun ? " " : "");
	return to;
}

const char *roles_describe_non_voting(const json_t *counts, char to[ROLES_TEXT_SIZE])
{
	(void)snprintf(to, ROLES_TEXT_SIZE, "%lld of %lld non-voting members online",
		out_number(counts, "online") - out_number(counts, "voters_online"),
		count_members(counts) - out_number(counts, "voters"));
	return to;
}

bool roles_are_planned(const json_t *plan)
{
	const json_t *voters = json_object_get(plan, "voters");

	return voters && !json_equal(voters, json_object_get(plan, "members"));
}

const char *roles_describe_added(const json_t *plan, size_t i)
{
	const json_t *id = json_array_get(json_object_get(plan, "added"), i);
	const json_t *non_voting = json_object_get(plan, "added_non_voting");

	for (size_t k = 0; k < json_array_size(non_voting); k++)
		if (json_equal(json_array_get(non_voting, k), id))
			return "  (non-voting)";
	return "";
}
