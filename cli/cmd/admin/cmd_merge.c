/* SPDX-License-Identifier: Apache-2.0 */
/* member merge: if two admins changed the same snapshot, this applies the change that lost to the snapshot that won. */
#include <string.h>

#include "cli/admin/history.h"
#include "cli/cmd.h"
#include "cli/cmd/admin/sign.h"
#include "cli/local/secret.h"
#include "cli/query.h"
#include "cli/rpc.h"
#include "cli/ui/description.h"
#include "cli/ui/out.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "proto/rpc/errors.h"

/* Finds the newest common ancestor of both snapshots. `ret` stays empty if this node does not have it. */
static int find_base(struct cli *c, const struct snapshot *change, const struct snapshot *current, struct snapshot *ret)
{
	struct buf hash = BUF_WITH_MAX(CHAIN_HASH_BYTES);
	const char *text = NULL;
	json_t *r = NULL;
	struct view_history history;
	int code = query_history(c, &r, &history);
	bool found = false;

	if (code)
		return code;
	for (size_t i = 0; i < json_array_size(history.snapshots); i++) {
		text = view_get_history_entry(&history, i).hash;
		buf_reset(&hash);
		if (text_unhex(&hash, bytes_str(text)) || hash.len != CHAIN_HASH_BYTES)
			continue;
		found = chain_has_ancestor(&change->chain, hash.data) &&
			(!current->chain.is_given || memcmp(current->hash, hash.data, hash.len) == 0 ||
				chain_has_ancestor(&current->chain, hash.data));
		if (found)
			break;
	}
	if (found)
		code = history_fetch(c, text, ret);
	buf_deinit(&hash);
	json_decref(r);
	return code;
}

/* Fetches the newest change that lost a conflict. Returns 0, or the exit code if there is none. */
static int fetch_newest_lost(struct cli *c, struct snapshot *ret)
{
	json_t *r = NULL;
	struct view_history history;
	int code = query_history(c, &r, &history);

	if (code)
		return code;
	code = history.lost_hash ? history_fetch(c, history.lost_hash, ret)
		    : out_fail_error(c, RPC_ERR_NOT_FOUND, "list the stored snapshots: p2posctl member history", NULL,
			      "this node knows of no change that lost a conflict");
	json_decref(r);
	return code;
}

static int read_file(struct cli *c, const char *where, struct snapshot *ret)
{
	struct buf text = BUF_WITH_MAX(SNAPSHOT_BYTES_MAX);
	enum snapshot_reason why;
	int code = secret_read(c, "the snapshot", where, SECRET_PLAIN, &text);

	if (!code && snapshot_parse(text_trim(buf_bytes(&text)), ret, &why))
		code = out_fail_error(c, RPC_ERR_SNAPSHOT_REJECTED,
			"sign a draft first: p2posctl member sign DRAFT --admin-key @admin.key",
			json_pack("{s:s}", "detail", snapshot_reason_name(why)), "%s is not a signed snapshot: %s",
			where,
			snapshot_reason_text(why));
	buf_deinit(&text);
	return code;
}

/* Returns the parameters of member.plan. Empty ones are omitted. */
static json_t *encode_params(const struct member_diff *d)
{
	static const char *const names[][2] = {{"added", "add"}, {"removed", "remove"},
		{"added_non_voting", "add_non_voting"}, {"promoted", "promote"}, {"demoted", "demote"}};
	json_t *lists = json_object(), *params = json_object();

	history_put_diff(lists, d, NULL);
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (json_array_size(json_object_get(lists, names[i][0])) > 0)
			json_object_set(params, names[i][1], json_object_get(lists, names[i][0]));
	json_decref(lists);
	return params;
}

/* ---- conflict check before publishing ---- */

static void note_ids(struct cli *c, const char *sign, const json_t *lost, const char *key)
{
	char who[OUT_WHO_SIZE];

	for (size_t i = 0; i < json_array_size(json_object_get(lost, key)); i++)
		out_note(c, "  %s %s", sign, out_who_at(c, lost, key, i, who));
}

static int fail_changed(struct cli *c, const struct snapshot *s, const struct snapshot *current, const char *hint)
{
	char issuer[PEER_ID_TEXT_SIZE], at[RFC3339_SIZE];
	struct snapshot base = {0};
	struct member_diff lost = {0};
	int code = find_base(c, s, current, &base);
	json_t *data = json_pack("{s:s,s:s,s:s}", "detail", "base_changed", "current_issuer",
		       peer_id_text(&current->issuer, issuer), "current_issued_at",
		       rfc3339_text(current->issued_at, at)),
	       *what, *names;

	if (!code && base.member_count) {
		member_diff_missing(&base, current, s, &lost);
		what = json_object();
		names = history_names(c);
		history_put_diff(what, &lost, names);
		json_decref(names);
		out_note(c, "Publishing this would undo what %s changed:", issuer);
		note_ids(c, "+", what, "added");
		note_ids(c, "-", what, "removed");
		note_ids(c, "promote", what, "promoted");
		note_ids(c, "demote", what, "demoted");
		json_object_set_new(data, "lost", what);
	}
	member_diff_deinit(&lost);
	snapshot_deinit(&base);
	return out_fail_error(c, RPC_ERR_SNAPSHOT_STALE, hint, data,
		"base changed: %s signed another snapshot at %s, after this change was planned", issuer, at);
}

int change_check_base(struct cli *c, const json_t *list, const char *hint)
{
	char *text = json_dumps(list, JSON_COMPACT);
	struct snapshot s = {0}, current = {0};
	json_t *r = NULL;
	char reason[32];
	int code = 0;

	/* The daemon reports any other problem with the snapshot. */
	if (text && snapshot_parse(bytes_str(text), &s, NULL) == 0 && s.chain.is_given &&
		rpc_try(c, "member.export", NULL, 0, &r, reason) == 0) {
		code = history_parse(c, r, &current);
		if (!code && snapshot_is_unaware(&s, &current))
			code = fail_changed(c, &s, &current, hint);
	}
	free(text);
	snapshot_deinit(&s);
	snapshot_deinit(&current);
	return code;
}

/* Returns the current description with the tags that add_tags() grants, without the members that `change` lacks. */
static json_t *predict_description(
	const struct snapshot *change, const struct snapshot *current, const struct member_diff *d)
{
	json_t *merged = description_edit(current->granted), *value;
	struct member_list members;
	const char *key;

	for (size_t i = 0; i < d->added.count; i++)
		json_object_foreach (description_get_tags(change->granted, &d->added.peers[i]), key, value)
			(void)description_set_tag(merged, &d->added.peers[i],
				(struct metadata_tag){
					bytes_str(key), bytes_str(json_string_value(value))}); /* they are valid */
	member_list_from_snapshot(&members, change, NULL);
	description_finish(merged, &members);
	member_list_deinit(&members);
	return merged;
}

/* The current description stays. Refuses a merge that would thereby drop a grant or a withdrawal of `change`. */
static int check_description(struct cli *c, const struct snapshot *base, const struct snapshot *change,
	const struct snapshot *current, const struct member_diff *d)
{
	json_t *merged = predict_description(change, current, d), *lost = json_array(), *x, *y;
	json_t *made = description_diff(base->granted, change->granted);
	json_t *lacking = description_diff(merged, change->granted);
	json_t *data = json_pack("{s:o}", "description_changes", lost);
	size_t i, k;

	json_array_foreach (made, i, x)
		json_array_foreach (lacking, k, y)
			if (json_equal(x, y))
				json_array_append(lost, x);
	json_decref(merged);
	json_decref(made);
	json_decref(lacking);
	if (json_array_size(lost) == 0) {
		json_decref(data);
		return 0;
	}
	if (!c->json) {
		fputs("The current description stays. It lacks these changes of that snapshot:\n", stderr);
		description_show_changes(stderr, data, "description_changes");
	}
	return out_fail_reason(c, CLI_FAILED, 0, "description_conflict", NULL, data,
		"nothing was changed: a change of the description cannot be merged; repeat its command instead");
}

/* The join requests, from which the daemon takes the tags, are used up. */
static json_t *add_tags(json_t *params, const struct member_diff *d, const struct snapshot *change)
{
	json_t *tags = json_object();
	char id[PEER_ID_TEXT_SIZE];

	for (size_t i = 0; i < d->added.count; i++)
		if (description_get_tags(change->granted, &d->added.peers[i]))
			json_object_set(tags, peer_id_text(&d->added.peers[i], id),
				description_get_tags(change->granted, &d->added.peers[i]));
	if (json_object_size(tags) > 0)
		json_object_set(params, "added_tags", tags);
	json_decref(tags);
	return params;
}

int cmd_member_merge(struct cli *c)
{
	const char *which = c->argc ? c->argv[0] : NULL;
	struct snapshot change = {0}, current = {0}, base = {0};
	struct member_diff d = {0};
	int code = !which                                     ? fetch_newest_lost(c, &change)
		   : *which == '@' || strcmp(which, "-") == 0 ? read_file(c, which, &change)
							      : history_fetch(c, which, &change);

	if (!code)
		(void)snapshot_check_description(&change); /* a forged one is gone */
	if (!code)
		code = history_fetch_current(c, &current);
	if (!code)
		code = find_base(c, &change, &current, &base);
	if (!code && !base.member_count)
		code = out_fail_error(c, RPC_ERR_SNAPSHOT_STALE, NULL, NULL,
			"this node does not have the snapshot that the change was based on");
	if (!code) {
		member_diff_missing(&base, &change, &current, &d);
		code = change.description.body ? check_description(c, &base, &change, &current, &d) : 0;
		if (!code)
			code = change_members(c, add_tags(encode_params(&d), &d, &change));
		member_diff_deinit(&d);
	}
	snapshot_deinit(&change);
	snapshot_deinit(&current);
	snapshot_deinit(&base);
	return code;
}
