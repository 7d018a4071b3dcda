/* SPDX-License-Identifier: Apache-2.0 */
/* group create, list, add, remove, leave. */
#include <stdio.h>

#include "cli/cmd.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"

static void print_members(struct cli *c, const json_t *group)
{
	char who[OUT_WHO_SIZE];

	for (size_t i = 0; i < json_array_size(json_object_get(group, "members")); i++)
		printf("%s%s", i ? ", " : "", out_who_at(c, group, "members", i, who));
	putchar('\n');
	for (size_t i = 0; i < json_array_size(json_object_get(group, "left_out")); i++)
		printf("  %s is left out: it is blocked, or no contact of this node has introduced it\n",
			out_who_at(c, group, "left_out", i, who));
}

static void print_list(struct cli *c, json_t *r)
{
	const json_t *list = json_object_get(r, "groups"), *group;
	char who[OUT_WHO_SIZE];
	size_t i;

	if (!json_array_size(list)) {
		printf("this node is not in any group\n");
		return;
	}
	json_array_foreach(list, i, group) {
		printf("%s%%%s (%s), created by %s\n  ", i ? "\n" : "", out_text(group, "name"), out_text(group, "id"),
			out_who(c, group, "creator", who));
		print_members(c, group);
	}
}

int cmd_group_list(struct cli *c)
{
	return reply_print(c, "group.list", NULL, print_list);
}

static void print_group(struct cli *c, json_t *r)
{
	const json_t *group = json_object_get(r, "group");

	printf("%%%s: ", out_text(group, "name"));
	print_members(c, group);
}

static int change_group(struct cli *c, const char *method, const char *param)
{
	json_t *r, *to = json_array();
	int code;

	for (int i = 1; i < c->argc; i++)
		json_array_append_new(to, json_string(c->argv[i]));
	code = rpc_call(c, method, json_pack("{s:s, s:o}", param, c->argv[0], "to", to), 0, &r);
	return code ? code : out_result(c, r, CLI_OK, print_group);
}

int cmd_group_create(struct cli *c)
{
	return change_group(c, "group.create", "name");
}

int cmd_group_add(struct cli *c)
{
	return change_group(c, "group.add", "group");
}

int cmd_group_remove(struct cli *c)
{
	return change_group(c, "group.remove", "group");
}

static void print_left(struct cli *c, json_t *r)
{
	(void)r;
	printf("this node has left %s\n", c->argv[0]);
}

int cmd_group_leave(struct cli *c)
{
	return reply_print(c, "group.leave", json_pack("{s:s}", "group", c->argv[0]), print_left);
}
