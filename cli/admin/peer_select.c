/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/admin/peer_select.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "cli/query.h"
#include "cli/reply.h"
#include "cli/rpc.h"
#include "cli/ui/out.h"
#include "proto/base/buf.h"
#include "proto/base/mem.h"
#include "proto/multi/peer_id.h"
#include "proto/p2pos/metadata.h"
#include "proto/p2pos/short_id.h"
#include "proto/view/peer.h"

#define CANDIDATES_MAX 8      /* listed in the error for an ambiguous argument */
#define ID_START      "12D3" /* of every Ed25519 peer ID */
#define MISTYPED       "'%s' is mistyped; the known peer ID is %s"
#define LIST_REQUESTS "list the join requests: p2posctl member pending"

static int by_text(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

/* `advice` may be NULL. */
static int refuse_ambiguous(struct cli *c, const char *arg, json_t *take_found, const char *advice)
{
	struct buf names = BUF_INIT;
	const json_t *id;
	size_t i;
	int code;

	json_array_foreach(take_found, i, id)
		(void)buf_printf(&names, "%s%s", i ? ", " : "", json_string_value(id));
	code = out_fail_reason(c, CLI_USAGE, 0, "ambiguous", advice ? advice : "give a longer prefix, or the full ID",
		json_pack("{s:o}", "candidates", take_found), "'%s' matches several peers: %s", arg, buf_cstr(&names));
	buf_deinit(&names);
	return code;
}

/* A mistyped ID would otherwise count as a peer that is not there, or not there yet. */
static int refuse_typo(struct cli *c, const char *arg, const json_t *peers)
{
	const char *meant = NULL;

	for (size_t i = 0; i < json_array_size(peers); i++) {
		const char *id = view_read_peer(json_array_get(peers, i)).id;

		if (strcmp(id, arg) == 0)
			return 0;
		if (short_id_is_mistyped(bytes_str(arg), id))
			meant = id;
	}
	return meant ? out_fail(c, CLI_USAGE, "copy the ID again", MISTYPED, arg, meant) : 0;
}

/* `ids` are sorted. */
static int expand_id(struct cli *c, const char *arg, const char *const *ids, size_t count, json_t *to)
{
	json_t *found = json_array();
	struct short_id s;

	if (short_id_parse(bytes_str(arg), &s) == 0)
		for (size_t i = short_id_first(&s, ids, count, sizeof(*ids));
			i < count && bytes_starts(bytes_str(ids[i]), s.head) && json_array_size(found) < CANDIDATES_MAX; i++)
			if (short_id_fits(&s, ids[i]))
				json_array_append_new(found, json_string(ids[i]));
	if (json_array_size(found) > 1)
		return refuse_ambiguous(c, arg, found, NULL);
	if (json_array_size(found))
		json_array_extend(to, found);
	else
		json_array_append_new(to, json_string(arg));
	json_decref(found);
	return 0;
}

static bool has_full_name(const json_t *peer, const char *arg)
{
	const char *name = view_read_peer(peer).name;

	return name && strcasecmp(name, arg) == 0;
}

static bool has_short_name(const json_t *peer, const char *arg)
{
	const char *name = view_read_peer(peer).name;

	return name && metadata_name_has_short_form(bytes_str(name), bytes_str(arg));
}

/* Names take precedence, because a name such as "12" is also a prefix of every id. */
static bool is_name(const json_t *peers, const char *arg)
{
	const json_t *p;
	size_t i;

	json_array_foreach(peers, i, p)
		if (has_full_name(p, arg))
			return true;
	return false;
}

int peer_select_from(struct cli *c, const json_t *peers, json_t **ret)
{
	const json_t *p;
	const char **ids;
	json_t *full;
	size_t i, count = 0;
	int code = 0;

	ids = xcalloc(json_array_size(peers) + 1, sizeof(*ids));
	json_array_foreach(peers, i, p)
		if (view_read_peer(p).id[0])
			ids[count++] = view_read_peer(p).id;
	qsort(ids, count, sizeof(*ids), by_text);
	full = json_array();
	for (int k = 0; k < c->argc && !code; k++)
		if (is_name(peers, c->argv[k]))
			json_array_append_new(full, json_string(c->argv[k]));
		else if ((code = refuse_typo(c, c->argv[k], peers)) == 0)
			code = expand_id(c, c->argv[k], ids, count, full);
	free(ids);
	if (code)
		json_decref(full);
	else
		*ret = full;
	return code;
}

int peer_select_members(struct cli *c, json_t **ret)
{
	struct view_members members;
	int code = reply_fetch_members(c, &members);

	if (code)
		return code;
	code = peer_select_from(c, members.json, ret);
	view_members_deinit(&members);
	return code;
}

/* Appends the IDs of the peers that `arg` matches, by name or by a part of the ID. Returns how many have that name. */
static size_t find_named(const json_t *peers, const char *arg, json_t *ids)
{
	struct short_id s;
	bool is_short_id = short_id_parse(bytes_str(arg), &s) == 0;
	size_t i, named = 0;
	const json_t *p;

	json_array_foreach(peers, i, p) {
		bool has_name = has_full_name(p, arg);

		named += has_name;
		if (has_name || (is_short_id && short_id_fits(&s, view_read_peer(p).id)))
			json_array_append_new(ids, json_string(view_read_peer(p).id));
	}
	return named;
}

const char *peer_select_advise_replacement(const json_t *members, const char *name, char to[PEER_SELECT_HINT_SIZE])
{
	const json_t *m;
	size_t i;

	json_array_foreach (members, i, m) {
		const char *own = view_read_peer(m).name;

		if (!own || strcasecmp(own, name) != 0 || !view_read_peer(m).is_offline)
			continue;
		(void)snprintf(to, PEER_SELECT_HINT_SIZE,
			"to replace the offline member: p2posctl member replace %s --admin-key @admin.key", own);
		return to;
	}
	return NULL;
}

/* The daemon takes such a word for a mistyped peer ID, which does not help someone who meant a name. */
static bool is_unknown_name(const json_t *members, const char *arg)
{
	json_t *found = json_array();
	struct peer_id peer;
	bool is_unknown;

	(void)find_named(members, arg, found);
	is_unknown = !json_array_size(found) && strncmp(arg, ID_START, strlen(ID_START)) != 0 &&
		     metadata_name_is_valid(bytes_str(arg)) && peer_id_parse(bytes_str(arg), &peer) != 0;
	json_decref(found);
	return is_unknown;
}

static void note_name(struct cli *c, const char *name, const char *id, const json_t *requests)
{
	const char *invitation = NULL;
	const json_t *p;
	size_t i;

	json_array_foreach (requests, i, p)
		if (strcmp(view_read_peer(p).id, id) == 0)
			invitation = view_read_peer(p).invitation;
	if (invitation)
		out_note(c, "%s is %s (invited)", name, id);
	else
		out_note(c, "%s is %s (the name is not verified)", name, id);
}

static int resolve_request(struct cli *c, const char *arg, const json_t *requests, const json_t *members, json_t *to)
{
	char text[PEER_SELECT_HINT_SIZE];
	const char *advice = peer_select_advise_replacement(members, arg, text);
	int code = refuse_typo(c, arg, requests);
	const json_t *p;
	json_t *found;
	size_t i;

	if (!code)
		code = refuse_typo(c, arg, members);
	if (code)
		return code;
	if (arg[0] == '@')
		return out_fail(
			c, CLI_USAGE, LIST_REQUESTS, "%s selects members, and not servers that ask to join", arg);
	found = json_array();
	/* A peer must not get itself approved by taking a shortened form of another peer's ID as its name. */
	if (strncmp(arg, ID_START, strlen(ID_START)) == 0 || strstr(arg, "..")) {
		struct short_id s;

		json_array_foreach(requests, i, p)
			if (short_id_parse(bytes_str(arg), &s) == 0 && short_id_fits(&s, view_read_peer(p).id))
				json_array_append_new(found, json_string(view_read_peer(p).id));
	} else if (find_named(requests, arg, found)) {
		(void)find_named(members, arg, found);
		if (json_array_size(found) == 1)
			note_name(c, arg, json_string_value(json_array_get(found, 0)), requests);
	}
	if (json_array_size(found) > 1)
		return refuse_ambiguous(c, arg, found, advice);
	if (advice && !json_array_size(found)) {
		json_decref(found);
		return out_fail(c, CLI_TEMPFAIL, advice,
			"%s is a member, and no new server has asked to join under that name yet", arg);
	}
	if (members && !json_array_size(found) && is_unknown_name(members, arg)) {
		json_decref(found);
		return out_fail(c, CLI_DATAERR, LIST_REQUESTS, "no server has asked to join as %s", arg);
	}
	json_array_append_new(to, json_array_size(found) ? json_incref(json_array_get(found, 0)) : json_string(arg));
	json_decref(found);
	return 0;
}

/* Replaces a short host name by the full name that it stands for, which is borrowed from one of the lists. */
static int expand_short_name(struct cli *c, const char **arg, const json_t *requests, const json_t *members)
{
	const json_t *lists[] = {requests, members}, *p;
	const char *full = NULL;
	bool is_ambiguous = false;
	json_t *found;
	size_t i;

	if (strncmp(*arg, ID_START, strlen(ID_START)) == 0 || is_name(requests, *arg) || is_name(members, *arg))
		return 0;
	found = json_array();
	for (size_t k = 0; k < 2; k++)
		json_array_foreach (lists[k], i, p) {
			if (!has_short_name(p, *arg))
				continue;
			is_ambiguous |= full && strcasecmp(full, view_read_peer(p).name) != 0;
			full = view_read_peer(p).name;
			json_array_append_new(found, json_string(view_read_peer(p).id));
		}
	if (is_ambiguous)
		return refuse_ambiguous(c, *arg, found, NULL);
	json_decref(found);
	if (full)
		*arg = full;
	return 0;
}

int peer_select_requests(struct cli *c, json_t **ret)
{
	json_t *pending = NULL, *list = NULL, *ids = json_array();
	struct view_requests requests;
	int code = query_requests(c, &pending, &requests);
	struct view_members members = {0};
	struct view_error error;

	if (!code)
		list = reply_try(c, "member.list", NULL); /* a node without a membership has no members */
	if (list && view_decode_members(list, &members, &error))
		code = reply_fail(c, "member.list", &error);
	for (int k = 0; k < c->argc && !code; k++) {
		const char *arg = c->argv[k];

		code = expand_short_name(c, &arg, requests.joining, members.json);
		if (!code)
			code = resolve_request(c, arg, requests.joining, members.json, ids);
	}
	json_decref(pending);
	json_decref(list);
	view_members_deinit(&members);
	if (code)
		json_decref(ids);
	else
		*ret = ids;
	return code;
}

int peer_select_refuse_rebuilt(struct cli *c, const json_t *ids)
{
	json_t *pending = NULL, *request, *id;
	char text[PEER_SELECT_HINT_SIZE];
	struct view_requests requests;
	struct view_members members;
	size_t i, k;
	int code = reply_fetch_members(c, &members);

	if (code)
		return code;
	code = query_requests(c, &pending, &requests);
	json_array_foreach (code ? NULL : requests.joining, i, request) {
		const struct view_peer peer = view_read_peer(request);

		json_array_foreach (ids, k, id)
			if (!code && peer.name && strcmp(peer.id, json_string_value(id)) == 0 &&
				peer_select_advise_replacement(members.json, peer.name, text))
				code = out_fail(c, CLI_FAILED, text,
					"the new server %s has the name of an offline member; to keep both, approve it "
					"by its ID",
					peer.id);
	}
	json_decref(pending);
	view_members_deinit(&members);
	return code;
}

static int refuse_member(struct cli *c, const struct view_member *old, json_t *take_reply)
{
	struct view_member_details found;
	struct view_error error;
	char hint[320] = LIST_REQUESTS;
	int code = view_decode_member_details(take_reply, &found, &error);

	json_decref(take_reply);
	if (code)
		return reply_fail(c, "member.get", &error);
	if (!old->is_non_voting && found.member.is_non_voting)
		(void)snprintf(hint, sizeof(hint),
			"to give it the vote: p2posctl member role voting %s --admin-key @admin.key; then remove the "
			"old "
			"voter: p2posctl member remove %s --admin-key @admin.key",
			found.member.peer_id, old->peer_id);
	code = out_fail(c, CLI_FAILED, hint, "%s is already a member", found.member.peer_id);
	view_member_details_deinit(&found);
	return code;
}

/* Appends the full ID of a non-member. Anything else would turn the replacement into a removal. */
static int find_successor(struct cli *c, const struct view_member *old, const char *arg, json_t *to)
{
	json_t *pending = NULL, *member = NULL;
	struct view_requests requests;
	int code = query_requests(c, &pending, &requests);
	struct peer_id peer;
	char reason[32];
	const char *id, *name = arg;

	if (!code && c->argc > 1) /* a successor that was not named needs exactly the name of the old member */
		code = expand_short_name(c, &name, requests.joining, NULL);
	if (!code)
		code = resolve_request(c, name, requests.joining, NULL, to);
	json_decref(pending);
	if (code)
		return code;
	id = json_string_value(json_array_get(to, 0));
	if (id && short_id_is_mistyped(bytes_str(id), old->peer_id))
		return out_fail(c, CLI_USAGE, "copy the ID again", MISTYPED, id, old->peer_id);
	if (id && c->argc > 1 && rpc_try(c, "member.get", json_pack("{s:s}", "peer", id), 0, &member, reason) == 0)
		return refuse_member(c, old, member);
	if (!id || peer_id_parse(bytes_str(id), &peer))
		return out_fail_error(c, RPC_ERR_NOT_FOUND, LIST_REQUESTS, NULL,
			"no server has asked to join as %s", arg);
	return 0;
}

int peer_select_replacement(struct cli *c, json_t **ret_removed, json_t **ret_added, bool *ret_is_non_voting)
{
	struct view_member_details old;
	const char *name;
	json_t *added;
	int code = reply_fetch_member(c, c->argv[0], &old);

	if (code)
		return code;
	name = old.member.name;
	added = json_array();
	if (c->argc == 1 && (!name || !old.member.is_offline))
		code = out_fail(c, CLI_FAILED, LIST_REQUESTS,
			"%s %s; to replace it, give the new server's peer ID as the second argument", c->argv[0],
			name ? "is online" : "has no known name");
	else
		code = find_successor(c, &old.member, c->argc > 1 ? c->argv[1] : name, added);
	if (code) {
		json_decref(added);
	} else {
		*ret_removed = json_pack("[s]", old.member.peer_id);
		*ret_added = added;
		*ret_is_non_voting = old.member.is_non_voting;
	}
	view_member_details_deinit(&old);
	return code;
}
