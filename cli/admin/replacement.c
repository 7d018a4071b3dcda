/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/replacement.h"

#include <string.h>
#include <strings.h>

#include "cli/reply.h"
#include "cli/ui/out.h"
#include "proto/view/membership.h"
#include "proto/view/node.h"
#include "proto/view/operation.h"
#include "proto/view/peer.h"

/* Returns false after an error, and leaves `ret` untouched. */
static bool fetch_member(struct cli *c, const char *word, struct view_member_details *ret)
{
	json_t *result = reply_try(c, "member.get", json_pack("{s:s}", "peer", word));
	struct view_error error;
	int err = view_decode_member_details(result, ret, &error);

	json_decref(result);
	return !err;
}

static bool has_join_request(struct cli *c, const char *name)
{
	json_t *result = reply_try(c, "member.pending", NULL), *entry;
	struct view_requests requests = {0};
	bool is_found = view_decode_requests(result, &requests, &(struct view_error){0}) != 0;
	size_t i;

	json_array_foreach (requests.joining, i, entry) {
		const char *claimed = view_read_peer(entry).name;

		is_found |= strcasecmp(claimed ? claimed : "-", name) == 0;
	}
	json_decref(result);
	return is_found;
}

/* Returns whether the latest change exchanged one member for this one. */
static bool is_latest_successor(struct cli *c, const char *id)
{
	json_t *history = reply_try(c, "member.history", json_pack("{s:i}", "limit", 2));
	struct view_history h;
	struct view_error error;
	const char *hash = view_decode_history(history, &h, &error) ? NULL : view_get_history_entry(&h, 1).hash;
	json_t *undo = hash ? reply_try(c, "member.plan", json_pack("{s:s}", "rollback", hash)) : NULL;
	const struct view_plan plan = view_read_plan(undo);
	bool is_successor = json_array_size(plan.added) == 1 && json_array_size(plan.removed) == 1 &&
			    view_is_same(json_string_value(json_array_get(plan.removed, 0)), id);

	json_decref(undo);
	json_decref(history);
	return is_successor;
}

/* The name OLD belongs to `member`, which must be shown to be the new server. */
static bool has_inherited_name(struct cli *c, const struct view_member *member)
{
	if (!member->is_online)
		return false;
	if (strcmp(c->argv[0], member->peer_id) == 0)
		return false;
	if (has_join_request(c, member->name ? member->name : "-"))
		return false;
	if (c->argc == 2 && strcmp(c->argv[1], member->peer_id) == 0)
		return true;
	return is_latest_successor(c, member->peer_id);
}

json_t *replacement_find_done(struct cli *c)
{
	struct view_member_details old = {0}, successor = {0};
	bool has_old = fetch_member(c, c->argv[0], &old);
	const char *id = fetch_member(c, c->argv[c->argc - 1], &successor) ? successor.member.peer_id : NULL;
	json_t *params = NULL, *plan = NULL;

	if (id && !has_old)
		params = json_pack("{s:[s], s:[s]}", "add", id, "remove", c->argv[0]);
	else if (view_is_same(old.member.peer_id, id) && has_inherited_name(c, &successor.member))
		params = json_pack("{s:[s]}", "add", id);
	/* This rules out a mistyped name, and a selector that would remove other members. */
	if (params)
		plan = reply_try(c, "member.plan", json_incref(params));
	if (view_read_change(plan) != VIEW_UNCHANGED) {
		json_decref(params);
		params = NULL;
	}
	json_decref(plan);
	view_member_details_deinit(&old);
	view_member_details_deinit(&successor);
	return params;
}

int replacement_keep_vote(struct cli *c, json_t *added, json_t **ret_promoted)
{
	json_t *plan = reply_try(c, "member.plan", json_pack("{s:O}", "add", added));
	json_t *requests = reply_try(c, "member.pending", NULL), *entry;
	bool is_needed = json_array_size(view_read_plan(plan).added_non_voting) > 0;
	const char *id = json_string_value(json_array_get(added, 0));
	struct view_requests pending = {0};
	bool may_be_invited = view_decode_requests(requests, &pending, &(struct view_error){0}) != 0;
	size_t i;

	json_array_foreach (pending.joining, i, entry)
		if (view_is_same(view_read_peer(entry).id, id))
			may_be_invited |= view_read_peer(entry).invitation != NULL;
	json_decref(plan);
	json_decref(requests);
	/* Such an invitation is often kept in an image, so it does not vouch for a voter. Only the operator can. */
	if (is_needed && may_be_invited && !view_is_same(c->argv[c->argc - 1], id))
		return out_fail(c, CLI_FAILED, "to give it the vote, pass its full peer ID as the second argument",
			"nothing was changed: %s is a voter, but %s has joined with a non-voting invitation",
			c->argv[0], id);
	*ret_promoted = is_needed ? added : NULL;
	return 0;
}
