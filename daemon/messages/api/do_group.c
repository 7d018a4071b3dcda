/* SPDX-License-Identifier: Apache-2.0 */
/* do_group.c: the group.* methods. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/client.h"
#include "daemon/control/server.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"

#define GROUPS_HINT "list this node's groups: p2posctl group list"

struct answer *call_group(struct call *c, const char *param, const struct group_list **ret)
{
	const char *word = call_text(c, param);

	word += word[0] == '%';
	switch (groups_find(messages_of(call_node(c))->groups, bytes_str(word), ret)) {
	case 0: return NULL;
	case P2P_ERR_EXISTS:
		return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param), GROUPS_HINT,
			"several groups are named %.64s: use the group ID", word);
	default: return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, GROUPS_HINT,
		"this node is not in a group named %.64s", word);
	}
}

static json_t *shape_group(const struct control_node *n, const struct group_list *g)
{
	json_t *members = json_array(), *strangers = json_array(), *left_out = json_array();
	char id[MESSAGE_ID_TEXT_SIZE];

	for (size_t i = 0; i < g->count; i++) {
		if (!groups_has_member(messages_of(n)->groups, g, &g->members[i]))
			continue;
		json_array_append_new(members, shape_peer(&g->members[i]));
		if (groups_can_reach(messages_of(n)->groups, &g->members[i]))
			continue;
		json_array_append_new(strangers, shape_peer(&g->members[i]));
		if (!groups_is_participant(messages_of(n)->groups, &g->members[i], &g->id))
			json_array_append_new(left_out, shape_peer(&g->members[i]));
	}
	return json_pack("{s:s, s:s, s:o, s:I, s:o, s:o, s:o}", "id", message_id_text(&g->id, id), "name", g->name,
		"creator", shape_peer(&g->creator), "number", (json_int_t)g->number, "members", members, "strangers",
		strangers, "left_out", left_out);
}

struct answer *do_GROUP_LIST(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	json_t *groups;
	const struct group_list *g;

	if (answer)
		return answer;
	groups = json_array();
	for (size_t i = 0; (g = groups_at(messages_of(call_node(c))->groups, i)); i++)
		json_array_append_new(groups, shape_group(call_node(c), g));
	return call_ok(c, json_pack("{s:o}", "groups", groups));
}

/* ---- changes ---- */

struct pending_change {
	struct ticket *ticket;
	struct message_id id;
};

static void on_stored(void *arg, const struct msgdb_result *a)
{
	struct pending_change *w = arg;
	const struct control_node *n = ticket_node(w->ticket);
	char id[MESSAGE_ID_TEXT_SIZE];
	const struct group_list *g;

	if (a->err)
		ticket_fail(w->ticket, RPC_ERR_STORAGE, NULL);
	else if (groups_find(messages_of(n)->groups, bytes_str(message_id_text(&w->id, id)), &g) == 0)
		ticket_ok(w->ticket, json_pack("{s:b, s:o}", "changed", 1, "group", shape_group(n, g)));
	else
		ticket_ok(w->ticket, json_pack("{s:b}", "changed", 1));
	free(w);
}

/* `err` is the result of a function in groups.h. After an error, its callback is not called. */
static struct answer *answer_change(struct call *c, int err, struct pending_change *take_w)
{
	struct answer *refused;

	if (!err)
		return call_later(c, &take_w->ticket);
	free(take_w);
	switch (err) {
	case P2P_ERR_EXISTS:
		refused = call_refuse_param(c, "name", "is already used by another group of this node");
		break;
	case P2P_ERR_FULL:
		refused = call_refuse_param(c, "to",
			"a group can have at most %d members, and a node at most %d groups", GROUP_MEMBERS_MAX,
			GROUPS_MAX);
		break;
	case P2P_ERR_INVALID:
		refused = call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", "to"),
			"to delete the group: p2posctl group leave NAME",
			"the node that created a group cannot be removed from it");
		break;
	case P2P_ERR_DENIED:
		refused = call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", "group"), GROUPS_HINT,
			"only the node that created a group can change its members");
		break;
	default: refused = call_fail(c, RPC_ERR_BUSY, NULL);
	}
	return refused;
}

struct answer *do_GROUP_CREATE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const char *name = call_text(c, "name");
	struct peer_id *to = NULL;
	struct pending_change *w;
	size_t count;

	name += name[0] == '%';
	if (!answer && !group_name_is_valid(bytes_str(name)))
		answer = call_refuse_param(
			c, "name", "must be 1 to 63 bytes of letters in any script, digits and . _ -");
	if (!answer)
		answer = call_receivers(c, "to", &to, &count);
	if (answer)
		return answer;
	w = xcalloc(1, sizeof(*w));
	answer = answer_change(
		c, groups_create(messages_of(call_node(c))->groups, name, to, count, &w->id, on_stored, w), w);
	free(to);
	return answer;
}

static struct answer *change_members(struct call *c, bool is_add)
{
	struct answer *answer = call_require_messaging(c);
	struct peer_id *to = NULL;
	const struct group_list *g;
	struct pending_change *w;
	size_t count;

	if (!answer)
		answer = call_group(c, "group", &g);
	if (!answer)
		answer = call_select_peers(c, "to", is_add ? SELECT_RECIPIENTS : SELECT_ANY, &to, &count);
	if (answer)
		return answer;
	w = xcalloc(1, sizeof(*w));
	w->id = g->id;
	answer = answer_change(
		c, groups_change(messages_of(call_node(c))->groups, &w->id, to, count, is_add, on_stored, w), w);
	free(to);
	return answer;
}

struct answer *do_GROUP_ADD(struct call *c)
{
	return change_members(c, true);
}

struct answer *do_GROUP_REMOVE(struct call *c)
{
	return change_members(c, false);
}

struct answer *do_GROUP_LEAVE(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	const struct group_list *g;
	struct pending_change *w;

	if (!answer)
		answer = call_group(c, "group", &g);
	if (answer)
		return answer;
	w = xcalloc(1, sizeof(*w));
	w->id = g->id;
	groups_leave(messages_of(call_node(c))->groups, &w->id, on_stored, w);
	return answer_change(c, 0, w);
}
