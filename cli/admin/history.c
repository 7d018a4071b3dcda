/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/history.h"

#include <stdlib.h>
#include <string.h>

#include "cli/query.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/rpc/errors.h"

#define PLACE_DIGITS_MAX 3 /* more is the beginning of a hash */

static bool is_place(const char *which, size_t *ret_at)
{
	uint64_t at = 0;
	const bool is_number = number_parse(bytes_str(which), SIZE_MAX, &at);

	*ret_at = (size_t)at;
	return is_number && strlen(which) <= PLACE_DIGITS_MAX;
}

bool history_is_relative(const char *which)
{
	size_t at;

	return is_place(which, &at) && at > 0;
}

static int fail_unknown(struct cli *c, const char *which)
{
	return out_fail_error(c, RPC_ERR_NOT_FOUND,
		"list the accepted snapshots: p2posctl member history; or check a snapshot file: p2posctl member "
		"verify @FILE", NULL,
		"snapshot %s is not in this node's history", which);
}

int history_list_all(struct cli *c, bool with_admins, json_t **ret)
{
	return rpc_call(c, "member.history", json_pack("{s:b,s:b}", "all", 1, "admins", with_admins), 0, ret);
}

/* The list with an entry at that place. */
static int list_with(struct cli *c, const char *which, size_t at, json_t **ret_list)
{
	json_t *r = NULL, *list;
	int code = history_list_all(c, false, &r);

	if (code)
		return code;
	list = json_incref(json_object_get(r, "snapshots"));
	json_decref(r);
	if (at < json_array_size(list)) {
		*ret_list = list;
		return 0;
	}
	json_decref(list);
	return fail_unknown(c, which);
}

int history_fetch_current(struct cli *c, struct snapshot *ret)
{
	json_t *r = NULL;
	int code = rpc_call(c, "member.export", NULL, 0, &r);

	return code ? code : history_parse(c, r, ret);
}

static int fetch_current_hash(struct cli *c, char **ret)
{
	struct view_export current;
	json_t *r = NULL;
	int code = query_export(c, &r, &current);

	if (code)
		return code;
	*ret = xstrdup(current.hash);
	json_decref(r);
	return 0;
}

int history_hash(struct cli *c, const char *which, char **ret)
{
	json_t *list;
	size_t at;
	int code;

	if (!is_place(which, &at)) {
		*ret = xstrdup(which);
		return 0;
	}
	if (at == 0)
		return fetch_current_hash(c, ret);
	code = list_with(c, which, at, &list);
	if (code)
		return code;
	*ret = xstrdup(out_text(json_array_get(list, at), "hash"));
	json_decref(list);
	return 0;
}

int history_find(struct cli *c, const char *which, json_t **ret_list, size_t *ret_at)
{
	size_t at, found = 0;
	bool by_place = is_place(which, &at);
	json_t *list;
	int code = list_with(c, which, by_place ? at : 0, &list);

	if (code)
		return code;
	for (size_t i = 0; !by_place && i < json_array_size(list); i++) {
		if (strncmp(out_text(json_array_get(list, i), "hash"), which, strlen(which)) != 0)
			continue;
		at = i;
		found++;
	}
	if (by_place || found == 1) {
		*ret_list = list;
		*ret_at = at;
		return 0;
	}
	json_decref(list);
	return found ? out_fail(c, CLI_USAGE, "enter more characters of the hash", "%zu snapshot hashes start with %s",
		found, which)
		     : fail_unknown(c, which);
}

int history_parse(struct cli *c, json_t *take_export, struct snapshot *ret)
{
	char *text = json_dumps(json_object_get(take_export, "snapshot"), JSON_COMPACT);
	int code = 0;

	if (!text || snapshot_parse(bytes_str(text), ret, NULL))
		code = out_fail(c, CLI_PROTOCOL, NULL, "the daemon's response contains no valid snapshot");
	free(text);
	json_decref(take_export);
	return code;
}

bool history_parse_stamp(const json_t *info, struct snapshot_stamp *ret)
{
	struct buf hash = BUF_INIT;
	bool is_valid = rfc3339_parse(bytes_str(out_text(info, "issued_at")), &ret->issued_at) == 0 &&
			text_unhex(&hash, bytes_str(out_text(info, "hash"))) == 0 && hash.len == SNAPSHOT_HASH_BYTES;

	if (is_valid)
		memcpy(ret->hash, hash.data, SNAPSHOT_HASH_BYTES);
	buf_deinit(&hash);
	return is_valid;
}

int history_fetch(struct cli *c, const char *which, struct snapshot *ret)
{
	char *hash = NULL;
	json_t *r = NULL;
	int code = history_hash(c, which, &hash);

	if (!code)
		code = rpc_call(c, "member.export", json_pack("{s:s}", "hash", hash), 0, &r);
	free(hash);
	return code ? code : history_parse(c, r, ret);
}

int history_each(struct cli *c, int (*on_list)(void *arg, const json_t *list), void *arg)
{
	static const char *const kinds[] = {"snapshots", "lost"};
	json_t *history = NULL, *row, *r;
	int code = history_list_all(c, false, &history);
	size_t i;

	for (size_t k = 0; k < 2 && !code; k++)
		json_array_foreach(json_object_get(history, kinds[k]), i, row) {
			code = rpc_call(c, "member.export", json_pack("{s:O}", "hash", json_object_get(row, "hash")), 0, &r);
			if (!code) {
				code = on_list(arg, json_object_get(r, "snapshot"));
				json_decref(r);
			}
			if (code)
				break;
		}
	json_decref(history);
	return code;
}

json_t *history_names(struct cli *c)
{
	json_t *names = json_object(), *r = NULL;
	const json_t *m;
	char reason[32];
	size_t i;

	if (rpc_try(c, "member.history", json_pack("{s:i}", "limit", 1), 0, &r, reason) == 0)
		(void)json_object_update(names, json_object_get(r, "former_names"));
	json_decref(r);
	r = NULL;
	if (rpc_try(c, "member.list", NULL, 0, &r, reason) == 0)
		json_array_foreach(json_object_get(r, "members"), i, m)
			if (json_is_string(json_object_get(m, "name")))
				json_object_set(names, out_text(m, "peer_id"), json_object_get(m, "name"));
	json_decref(r);
	return names;
}

static void put_ids(json_t *o, const char *key, const struct member_list *l, const json_t *names)
{
	json_t *ids = json_array(), *beside = json_array(), *name;
	char id[PEER_ID_TEXT_SIZE], at[64];
	bool any = false;

	for (size_t i = 0; i < l->count; i++) {
		name = json_object_get(names, peer_id_text(&l->peers[i], id));
		json_array_append_new(ids, json_string(id));
		json_array_append_new(beside, name ? json_incref(name) : json_null());
		any = any || name;
	}
	json_object_set_new(o, key, ids);
	(void)snprintf(at, sizeof(at), "%s_names", key);
	if (any)
		json_object_set(o, at, beside);
	json_decref(beside);
}

void history_put_diff(json_t *o, const struct member_diff *d, const json_t *names)
{
	struct member_list non_voting = {0};

	for (size_t i = 0; i < d->added.count; i++)
		if (d->added.is_non_voting[i])
			(void)member_list_add(&non_voting, &d->added.peers[i]); /* it comes from a list */
	put_ids(o, "added", &d->added, names);
	put_ids(o, "removed", &d->removed, names);
	if (non_voting.count > 0)
		put_ids(o, "added_non_voting", &non_voting, NULL);
	if (d->promoted.count > 0)
		put_ids(o, "promoted", &d->promoted, names);
	if (d->demoted.count > 0)
		put_ids(o, "demoted", &d->demoted, names);
	member_list_deinit(&non_voting);
}
