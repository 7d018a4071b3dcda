/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cmd/status/cmd_status_networks.h"

#include <stdio.h>
#include <string.h>

#include "cli/ui/out.h"
#include "cli/ui/wrap.h"

#define NAMES_SHOWN_MAX 4 /* for one state of one network; further members are counted */

static const char *describe_state(const json_t *path)
{
	const char *state = out_text(path, "state");

	if (strcmp(state, "up") != 0)
		return state;
	return json_is_true(json_object_get(path, "active")) ? "in use" : "spare";
}

static const json_t *find_path(const json_t *member, const char *network)
{
	const json_t *path;
	size_t i;

	json_array_foreach (json_object_get(member, "paths"), i, path)
		if (strcmp(out_text(path, "network"), network) == 0)
			return path;
	return NULL;
}

/* Returns whether any member's path on that network has this state. */
static bool put_members(struct cli *c, const json_t *members, const char *network, const char *state, struct buf *out)
{
	const json_t *member;
	size_t i, count = 0;

	json_array_foreach (members, i, member) {
		const json_t *path = find_path(member, network);
		char who[OUT_WHO_SIZE];

		if (!path || strcmp(describe_state(path), state) != 0 || ++count > NAMES_SHOWN_MAX)
			continue;
		if (count == 1)
			(void)buf_printf(out, " %s to", state);
		(void)buf_printf(out, "%s %s", count > 1 ? "," : "", out_first(c, member, "peer_id", who));
	}
	if (count > NAMES_SHOWN_MAX)
		(void)buf_printf(out, " and %zu more", count - NAMES_SHOWN_MAX);
	return count > 0;
}

static void print_network(struct cli *c, const json_t *members, const json_t *path, const char *label)
{
	static const char *const states[] = {"in use", "spare", "down", "unverified"};
	const char *network = out_text(path, "network");
	struct buf line = BUF_INIT;

	(void)buf_printf(&line, "%s (%s%s):", network, out_text(path, "interface"),
		json_is_true(json_object_get(path, "preferred")) ? ", preferred" : "");
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++)
		if (put_members(c, members, network, states[i], &line))
			(void)buf_put_str(&line, ";");
	buf_truncate(&line, line.len - 1);
	if (c->tty)
		wrap_print(label, buf_cstr(&line));
	else
		printf("%s%s\n", label, buf_cstr(&line));
	buf_deinit(&line);
}

void status_print_networks(struct cli *c, const json_t *members)
{
	json_t *printed = json_object();
	const json_t *member, *path;
	size_t i, k;

	json_array_foreach (members, i, member) {
		json_array_foreach (json_object_get(member, "paths"), k, path) {
			if (json_object_get(printed, out_text(path, "network")))
				continue;
			print_network(c, members, path, json_object_size(printed) ? "          " : "Networks  ");
			json_object_set_new(printed, out_text(path, "network"), json_true());
		}
	}
	json_decref(printed);
}
