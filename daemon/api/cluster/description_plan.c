/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/api/cluster/description_plan.h"

#include <stdlib.h>

#include "daemon/api/cluster/description_status.h"
#include "daemon/control/known.h"
#include "daemon/control/peer_names.h"
#include "proto/description/diff.h"
#include "proto/description/edit.h"
#include "proto/p2pos/draft.h"
#include "proto/service/registry/registry.h"

#define UNUSED_TAGS_MAX 16 /* warnings in one plan */

static struct metadata read_claims(const struct control_node *n, const struct peer_id *peer)
{
	struct metadata claims = {.peer = *peer};

	(void)core_metadata(n->core, peer, &claims); /* it may have none */
	return claims;
}

/* ---- a whole file ---- */

static struct answer *import_file(struct call *c, json_t **ret)
{
	const struct control_node *n = call_node(c);
	struct description_cluster cluster = description_status_list_names(n);
	struct description_fault fault;
	struct answer *refused = NULL;

	*ret = description_import(&cluster, (json_t *)call_param(c, "description"), &fault);
	if (!*ret)
		refused = call_fail_with(c, RPC_ERR_PARAMS,
			json_pack("{s:s, s:O, s:b}", "param", "description", "path", fault.path, "differs",
				fault.is_difference),
			NULL, "%s", fault.text);
	json_decref(fault.path);
	free((void *)cluster.names);
	return refused;
}

/* ---- single tags ---- */

/* The message names the word instead of the parameter, because it is an argument of `member tag`. */
static struct answer *refuse_tag(struct call *c, const char *param, const json_t *word, const char *cause)
{
	return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", param), NULL, "'%.64s' %s",
		json_string_value(word), cause);
}

static struct answer *change_tags(struct call *c, json_t *d, const struct peer_id *peer)
{
	const struct metadata claims = read_claims(call_node(c), peer);
	char id[PEER_ID_TEXT_SIZE];
	struct metadata_tag tag;
	const json_t *word;
	size_t i;

	if (!core_is_member(call_node(c)->core, peer))
		return call_fail(c, RPC_ERR_NOT_FOUND, "%s is not a member", peer_id_text(peer, id));
	json_array_foreach (call_param(c, "remove_tags"), i, word) {
		tag = (struct metadata_tag){.key = bytes_str(json_string_value(word))};
		if (!metadata_name_is_valid(tag.key) && !description_parse_tag(json_string_value(word), &tag))
			return refuse_tag(c, "remove_tags", word, "is not a tag: write KEY or KEY=VALUE, such as role");
		description_remove_tag(d, &claims, tag);
	}
	json_array_foreach (call_param(c, "set_tags"), i, word) {
		if (!description_parse_tag(json_string_value(word), &tag))
			return refuse_tag(c, "set_tags", word,
				"is not a tag: write KEY=VALUE in printable ASCII, such as role=web");
		for (size_t k = 0; k < i; k++)
			if (bytes_starts(bytes_str(json_string_value(json_array_get(call_param(c, "set_tags"), k))),
				    bytes_of(tag.key.at, tag.key.len + 1))) /* with the '=' */
				return refuse_tag(c, "set_tags", word, "repeats a key, which can have only one value");
		if (!description_set_tag(d, peer, tag))
			return call_fail_with(c, RPC_ERR_PARAMS, json_pack("{s:s}", "param", "set_tags"), NULL,
				"a member can have at most %d tags, and %d bytes of them", METADATA_TAGS_MAX,
				METADATA_TAGS_BYTES_MAX);
	}
	return NULL;
}

static struct answer *tag_members(struct call *c, json_t *d)
{
	const char *word = call_text(c, "tag");
	struct known_choice ch;
	struct answer *refused;
	struct known known;

	known_init(&known, call_node(c));
	known_choose(&known, word, &ch);
	refused = known_refuse(c, &known, "tag", word, &ch);
	for (size_t i = 0; !refused && i < ch.count; i++)
		refused = change_tags(c, d, &ch.peers[i]);
	known_choice_deinit(&ch);
	known_deinit(&known);
	return refused;
}

/* ---- new members ---- */

static void grant_invited_tags(const struct control_node *n, json_t *d, const struct peer_id *peer)
{
	const struct invite *i =
		n->invites ? invites_find_grant(invite_drive_table(n->invites), peer, core_snapshot(n->core)) : NULL;
	struct bytes rest = bytes_str(i ? i->tags : "");
	struct metadata_tag tag;

	while (invite_tag_next(&rest, &tag))
		(void)description_set_tag(d, peer, tag); /* description_plan_edit() checks the limits */
}

static void grant_listed_tags(json_t *tags, json_t *d, const struct peer_id *peer)
{
	const char *key;
	json_t *value;

	json_object_foreach (tags, key, value)
		(void)description_set_tag(d, peer,
			(struct metadata_tag){bytes_str(key), bytes_str(json_string_value(value))}); /* likewise */
}

static struct answer *describe_added(struct call *c, const struct member_diff *diff, json_t *d)
{
	char id[PEER_ID_TEXT_SIZE];

	if (call_flag(c, "hand_over") && diff->added.count == 1 && diff->removed.count == 1)
		description_hand_over(d, diff->removed.peers, diff->added.peers);
	for (size_t i = 0; i < diff->added.count; i++) {
		const struct peer_id *peer = &diff->added.peers[i];
		json_t *listed = json_object_get(call_param(c, "added_tags"), peer_id_text(peer, id));

		if (listed && !description_tags_are_valid(listed))
			return call_refuse_param(c, "added_tags", "must map peer IDs to valid tags");
		if (listed)
			grant_listed_tags(listed, d, peer);
		else
			grant_invited_tags(call_node(c), d, peer);
		if (description_get_tags(d, peer) && !description_tags_are_valid(description_get_tags(d, peer)))
			return call_fail(c, RPC_ERR_PARAMS, "%s would have more tags than a member can have", id);
	}
	return NULL;
}

static bool has_changes(const json_t *before, const json_t *after)
{
	json_t *changes = description_diff(before, after);
	const bool has_any = json_array_size(changes) > 0;

	json_decref(changes);
	return has_any;
}

static struct answer *check_revision(struct call *c, const struct member_list *after, const json_t *edited)
{
	const json_t *current = core_description(call_node(c)->core);
	json_t *next;
	bool is_change;

	if (call_flag(c, "overwrite") || !description_is_stale(current, call_param(c, "description")))
		return NULL;
	next = description_plan_finish(call_node(c), after, description_edit(edited));
	is_change = has_changes(current, next);
	json_decref(next);
	if (!is_change)
		return NULL;
	return call_fail_with(c, RPC_ERR_NOT_FOUND, json_pack("{s:s}", "detail", "unseen_change"),
		"compare them with `cluster diff`; then edit a new export, or add --overwrite",
		json_object_get(call_param(c, "description"), "revision")
			? "nothing was changed: the cluster has a newer description than the one that this file is "
			  "based on"
			: "nothing was changed: this file has no \"revision\", so it could undo a change of the "
			  "description");
}

/* This node was too old to read the description when an old tool signed the snapshot without it. */
static struct answer *check_keeper(struct call *c, const json_t *edited)
{
	const struct peer_id *keeper = core_find_description_keeper(call_node(c)->core);
	char id[PEER_ID_TEXT_SIZE];

	if (!keeper || call_flag(c, "overwrite") || !has_changes(NULL, edited))
		return NULL;
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL,
		"first sign it again on that server: p2posctl member re-sign --admin-key @admin.key",
		"nothing was changed: this would replace the cluster description, which %s has and this node lacks",
		peer_names_label(call_node(c), keeper, id));
}

struct answer *description_plan_edit(struct call *c, const struct member_list *after, json_t **ret)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	struct answer *refused = NULL;
	struct member_diff diff;

	if (held && call_param(c, "description")) {
		refused = import_file(c, ret);
		if (!refused)
			refused = check_revision(c, after, *ret);
	} else {
		*ret = description_edit(held ? held->granted : NULL);
	}
	member_diff_make(held, after, &diff);
	if (!refused && held)
		refused = describe_added(c, &diff, *ret);
	member_diff_deinit(&diff);
	if (!refused && call_text(c, "tag"))
		refused = tag_members(c, *ret);
	if (!refused)
		refused = check_keeper(c, *ret);
	if (refused)
		json_decref(*ret);
	return refused;
}

json_t *description_plan_finish(const struct control_node *n, const struct member_list *after, json_t *take_edited)
{
	const json_t *current = core_description(n->core);
	const json_int_t serial = json_integer_value(json_object_get(current, "serial"));
	json_t *d = take_edited;
	bool is_change;

	for (size_t i = 0; current && i < after->count; i++) {
		struct metadata claims;

		if (core_metadata(n->core, &after->peers[i], &claims))
			description_settle_claims(d, current, &claims);
	}
	description_finish(d, after);
	is_change = has_changes(current, d);
	json_object_del(d, "serial");
	if (is_change || serial > 0)
		json_object_set_new(d, "serial", json_integer(serial % INT32_MAX + is_change));
	if (current || is_change)
		return d;
	json_decref(d);
	return NULL;
}

/* ---- the result ---- */

static size_t warn_of_lost_rights(
	const struct control_node *n, const struct member_list *after, const json_t *next, json_t *warnings)
{
	const struct registry *r = description_has_services(next) ? node_read_services(n) : NULL;
	struct registry_candidate c;
	char id[PEER_ID_TEXT_SIZE];
	size_t count = 0;

	for (const char *name = ""; r && (name = registry_after(r, name)) != NULL;)
		for (size_t i = 0; registry_candidate_at(r, name, i, loop_now(n->loop), &c); i++) {
			if (!member_list_has(after, &c.peer) || member_list_is_voter(after, &c.peer))
				continue;
			if (description_grants_service(next, name, &c.peer))
				continue;
			json_array_append_new(warnings,
				json_pack("{s:s, s:s, s:s, s:o}", "type", "service_stops", "severity", "blocking",
					"subject", name, "text",
					json_sprintf(
						"%s could no longer run service '%s'; remove the service there first, "
						"or list that server under \"non_voting\" in the description",
						peer_names_label(n, &c.peer, id), name)));
			count++;
		}
	return count;
}

/* Does the signature only confirm what every node already uses? */
static bool is_in_effect(const struct control_node *n, const json_t *change, size_t lost_rights)
{
	const char *kind = json_string_value(json_object_get(change, "kind")), *name;
	struct peer_id peer;

	if (strcmp(json_string_value(json_object_get(change, "action")), "add") != 0)
		return false;
	if (strcmp(kind, "services") == 0)
		return lost_rights == 0;
	if (strcmp(kind, "name") != 0 || known_parse(json_string_value(json_object_get(change, "peer_id")), &peer))
		return false;
	name = core_name(n->core, &peer);
	return name && strcmp(name, json_string_value(json_object_get(change, "value"))) == 0;
}

/* Such a grant may be meant for later members, but is more often a typo. */
static void warn_of_unused_tag(const json_t *next, const json_t *change, json_t *warnings)
{
	const char *service = json_string_value(json_object_get(change, "service")), *id;
	const char *word = json_string_value(json_object_get(change, "value"));
	struct metadata_tag tag;
	json_t *entry;

	if (!service || strcmp(json_string_value(json_object_get(change, "action")), "add") != 0)
		return;
	if (json_array_size(warnings) >= UNUSED_TAGS_MAX || !description_parse_tag(word, &tag))
		return;
	json_object_foreach (json_object_get(next, "members"), id, entry)
		if (description_has_tag(json_object_get(entry, "tags"), tag))
			return;
	json_array_append_new(warnings,
		json_pack("{s:s, s:s, s:s, s:o}", "type", "tag_unused", "severity", "warning", "subject", service,
			"text", json_sprintf("no member has the tag %s, which service '%s' lists", word, service)));
}

/* An older release uses what the members claim. An upgraded member announces its granted name itself. */
static bool differs_from_claims(const struct control_node *n, const struct peer_id *peer, const json_t *next)
{
	const struct metadata claims = read_claims(n, peer);
	const json_t *granted = description_get_tags(next, peer);
	const char *name = description_get_name(next, peer);

	if (json_object_size(granted) != claims.tag_count)
		return true;
	for (size_t i = 0; i < claims.tag_count; i++)
		if (!description_has_tag(granted, claims.tags[i]))
			return true;
	if (!name || !claims.name.len || claims.protocol >= DESCRIPTION_PROTOCOL)
		return false;
	return !bytes_eq(claims.name, bytes_str(name));
}

/* It is no longer listed as a candidate once the description has withdrawn the service. */
static bool keeps_withdrawn_service(const struct control_node *n, const struct peer_id *peer, const json_t *next)
{
	const char *service = n->services ? registry_find_barred_service(node_read_services(n), peer) : NULL;

	if (!service || read_claims(n, peer).protocol >= DESCRIPTION_PROTOCOL)
		return false;
	return !description_grants_service(next, service, peer);
}

static void warn_of_older_members(const struct control_node *n, const struct member_list *after, const json_t *next,
	size_t lost_rights, json_t *warnings)
{
	json_t *text = description_status_explain_older(n);
	bool differs = lost_rights > 0;

	if (!text)
		return;
	for (size_t i = 0; i < after->count && !differs; i++)
		differs = differs_from_claims(n, &after->peers[i], next) ||
			  (!member_list_is_voter(after, &after->peers[i]) &&
				  keeps_withdrawn_service(n, &after->peers[i], next));
	json_array_append_new(
		warnings, json_pack("{s:s, s:s, s:o}", "type", differs ? "description_pending" : "description_ignored",
				  "severity", "warning", "text", text));
}

void description_plan_explain(
	const struct control_node *n, const struct member_list *after, const json_t *next, json_t *plan)
{
	const struct snapshot *held = core_snapshot(n->core);
	const size_t lost_rights = warn_of_lost_rights(n, after, next, json_object_get(plan, "warnings"));
	char revision[DESCRIPTION_REVISION_SIZE];
	json_t *changes, *added_tags, *item;
	struct peer_id peer;
	size_t i;

	if (!held || !next)
		return;
	if (json_is_false(json_object_get(plan, "changed"))) /* the members stay as they are */
		warn_of_older_members(n, after, next, lost_rights, json_object_get(plan, "warnings"));
	changes = description_diff(held->granted, next);
	json_array_foreach (changes, i, item) {
		if (is_in_effect(n, item, lost_rights))
			json_object_set_new(item, "in_effect", json_true());
		warn_of_unused_tag(next, item, json_object_get(plan, "warnings"));
	}
	if (json_array_size(changes) > 0 || held->is_kept)
		json_object_set_new(plan, "changed", json_true());
	added_tags = json_object();
	json_array_foreach (json_object_get(plan, "added"), i, item)
		if (known_parse(json_string_value(item), &peer) == 0 && description_get_tags(next, &peer))
			json_object_set_new(
				added_tags, json_string_value(item), json_deep_copy(description_get_tags(next, &peer)));
	json_object_set_new(plan, "description_changes", changes);
	json_object_set_new(plan, "revision", json_string(description_get_revision(next, revision)));
	json_object_set_new(plan, "added_tags", added_tags);
}
