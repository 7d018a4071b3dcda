/* SPDX-License-Identifier: Apache-2.0 */
/* member.plan: an unsigned draft and the effect that it would have. Nothing is changed. */
#include <stdlib.h>

#include "daemon/api/cluster/description_plan.h"
#include "daemon/api/cluster/publication.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/effect.h"
#include "daemon/control/facts.h"
#include "daemon/control/history.h"
#include "daemon/control/known.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/description/edit.h"
#include "proto/p2pos/draft.h"

#define OFFLINE_MS_MIN 1000
#define OFFLINE_MS_MAX (365 * UINT64_C(86400000))

/* ---- the result ---- */

/* The document of draft.h as part of the answer. The base is lent, not copied: it is large. */
static json_t *draft_of(const struct control_node *n, const struct member_list *after, json_t *description)
{
	const struct snapshot *held = core_snapshot(n->core);
	struct buf text = BUF_WITH_MAX(DRAFT_BYTES_MAX);
	struct draft d = {.members = *after, .description = description};
	json_t *doc = NULL;

	(void)snprintf(d.cluster_id, sizeof(d.cluster_id), "%s", n->config->cluster_id);
	if (held) {
		d.has_base = true;
		d.base = snapshot_stamp(held);
		d.has_snapshot = true;
		d.snapshot = *held;
	}
	if (draft_print(&text, &d) == 0)
		doc = json_loadb((const char *)text.data, text.len, 0, NULL);
	buf_deinit(&text);
	return doc ? doc : json_null();
}

static json_t *two(const char *first, size_t a, const char *second, size_t b)
{
	return json_pack("{s:I, s:I}", first, (json_int_t)a, second, (json_int_t)b);
}

static void add_roles(json_t *plan, const struct member_diff *d)
{
	json_t *non_voting = json_array();

	for (size_t i = 0; i < d->added.count; i++)
		if (d->added.is_non_voting[i])
			json_array_append_new(non_voting, shape_peer(&d->added.peers[i]));
	json_object_set_new(plan, "added_non_voting", non_voting);
	json_object_set_new(plan, "promoted", shape_peers(d->promoted.peers, d->promoted.count));
	json_object_set_new(plan, "demoted", shape_peers(d->demoted.peers, d->demoted.count));
	json_object_set_new(plan, "voters", two("before", d->voters_before, "after", d->voters_after));
}

static size_t count_present_non_voters(const struct control_node *n, const struct member_list *after)
{
	size_t count = 0;

	for (size_t i = 0; i < after->count; i++)
		count += after->is_non_voting[i] && effect_is_present(n, &after->peers[i]);
	return count;
}

static json_t *plan_json(
	const struct control_node *n, const struct member_list *after, json_t *take_edited, json_t *kept)
{
	json_t *description = description_plan_finish(n, after, take_edited);
	struct effect e = effect_of(n, after, 0);
	struct consequences list;
	struct member_diff diff;
	const struct core_view view = node_read_view(n);
	bool changes_members;
	json_t *result;

	member_diff_make(view.snapshot, after, &diff);
	changes_members =
		diff.added.count + diff.removed.count + diff.odd_removed + diff.promoted.count + diff.demoted.count > 0;
	e.change.is_plan = true;
	/* A change of the description alone causes no lockout: the quorum is lost already. */
	if (!changes_members && description && !json_equal(description, core_description(n->core))) {
		e.change.lacks_quorum = e.change.effect.loses_quorum || view.state == CORE_DEGRADED;
		e.change.effect.loses_quorum = false;
	}
	list = effect_predict(n, &e);
	result = json_pack("{s:o, s:b, s:o, s:o, s:o, s:o, s:o, s:s, s:o}", "draft",
		draft_of(n, after, description), "changed", changes_members,
		"added", shape_peers(diff.added.peers, diff.added.count), "removed",
		shape_peers(diff.removed.peers, diff.removed.count), "members",
		two("before", diff.before, "after", diff.after), "quorum",
		two("before", diff.quorum_before, "after", diff.quorum_after), "online",
		two("now", view.online, "after", e.change.effect.quorum.online + count_present_non_voters(n, after)),
		"state_after", core_state_name(e.state), "warnings", consequences_encode(&list));
	add_roles(result, &diff);
	description_plan_explain(n, after, description, result);
	json_decref(description);
	if (json_array_size(kept) > 0)
		json_object_set(result, "kept", kept);
	json_object_set_new(
		result, "voters_online", two("now", view.voters_online, "after", e.change.effect.quorum.online));
	consequences_deinit(&list);
	member_diff_deinit(&diff);
	return result;
}

/* ---- the members as they shall be ---- */

static struct answer *refuse_member(struct call *c, size_t index, const char *text, const char *why)
{
	return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED,
		json_pack("{s:s, s:I}", "detail", "member_invalid", "index", (json_int_t)index),
		"peer IDs start with 12D3KooW or Qm and have 46 to 52 characters",
		"member %zu %s: %.80s", index + 1, why, text);
}

/* Could the word be a name or a selector? What is neither, nor an id, is a mistake in a list. */
static bool may_name(struct bytes word)
{
	return metadata_name_is_valid(word) || word.at[0] == '@' || memchr(word.at, '=', word.len);
}

#define NAMED_MAX (4 * MEMBERS_MAX) /* with those that several words name; one more is refused */

struct named {
	struct peer_id *peers;
	size_t count, cap;
};

static struct answer *refuse_too_many(struct call *c)
{
	return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "members_too_many"), NULL,
		"a cluster can have at most %d members", MEMBERS_MAX);
}

/* For a word that matches no member: is that the result of a removal, and not a typing mistake? */
static bool is_already_removed(struct call *c, const char *text)
{
	if (strcmp(text, "@offline") == 0 || strcmp(text, "@non-voting") == 0)
		return true;
	if (call_param(c, "offline_for_ms") && strchr(text, '=')) /* a timer repeats this after the last one is gone */
		return true;
	return core_is_former_name(call_node(c)->core, bytes_str(text));
}

static bool selects_members(const char *param)
{
	return strcmp(param, "remove") == 0 || strcmp(param, "promote") == 0 || strcmp(param, "demote") == 0;
}

/* Returns the rest of an entry of a snapshot that marks a non-voting member, or NULL. */
static const char *skip_role(const char *text)
{
	return bytes_starts(bytes_str(text), BYTES_LIT(MEMBER_NON_VOTING)) ? text + strlen(MEMBER_NON_VOTING) : NULL;
}

/* Appends whom a word means. NULL, or the refusal. */
static struct answer *read_word(struct call *c, const struct known *known, const char *param, size_t index,
	const char *text, struct named *list)
{
	struct answer *refused = NULL;
	char names[KNOWN_NAMES_SIZE];
	struct known_choice ch;
	struct bytes key;

	if (strcmp(param, "set") == 0 && skip_role(text))
		text = skip_role(text);
	known_choose(known, text, &ch);
	if (ch.claim_count > 0)
		refused = known_refuse(c, known, param, text, &ch);
	else if (ch.count == 0 && strcmp(param, "remove") == 0 && is_already_removed(c, text))
		refused = NULL;
	else if (ch.count == 0 && (!*text || !selects_members(param) || !may_name(bytes_str(text))))
		refused = refuse_member(c, index, text, "is not a valid peer ID");
	else if (ch.count > 1 && !may_name(bytes_str(text)))
		refused = call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED,
			json_pack("{s:s, s:I, s:o}", "detail", "member_invalid", "index", (json_int_t)index,
				"candidates", shape_peers(ch.peers, ch.count)),
			"enter more characters of the peer ID", "member %zu, %.24s, matches several peers: %s",
			index + 1, text,
			known_names(ch.peers, ch.count, names));
	else
		refused = known_refuse(c, known, param, text, &ch);
	if (!refused && list->count + ch.count > NAMED_MAX)
		refused = refuse_too_many(c);
	if (!refused && list->count + ch.count > list->cap) {
		list->cap = 2 * (list->count + ch.count);
		list->peers = xrealloc(list->peers, list->cap * sizeof(*list->peers));
	}
	for (size_t i = 0; i < ch.count && !refused; i++) {
		if (peer_id_ed25519(&ch.peers[i], &key))
			refused = refuse_member(c, index, text, "has no Ed25519 key and cannot be a member");
		else
			list->peers[list->count++] = ch.peers[i];
	}
	known_choice_deinit(&ch);
	return refused;
}

/* Whom the texts of a parameter name; the caller frees ret->peers. NULL, or the refusal. */
static struct answer *read_members(struct call *c, const struct known *known, const char *param, struct named *ret)
{
	const json_t *texts = call_param(c, param), *text;
	struct answer *refused = call_limit_selectors(c, param);
	size_t i;

	*ret = (struct named){.cap = json_array_size(texts) + 1};
	ret->peers = xcalloc(ret->cap, sizeof(*ret->peers));
	json_array_foreach(texts, i, text) {
		if (!refused)
			refused = read_word(c, known, param, i, json_string_value(text), ret);
	}
	return refused;
}

/* A member keeps its role. A new one gets that of its invitation, or its former one, however it is approved. */
static bool votes_by_default(const struct control_node *n, const struct peer_id *peer)
{
	if (core_is_member(n->core, peer))
		return snapshot_is_voter(core_snapshot(n->core), peer);
	return !n->invites || invite_drive_is_voting(n->invites, peer);
}

static struct answer *refuse_voter(struct call *c, const struct peer_id *peer)
{
	char id[PEER_ID_TEXT_SIZE];

	return call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED, json_pack("{s:s}", "detail", "member_invalid"),
		"to demote it: p2posctl member role non-voting ID --admin-key @admin.key",
		"%s is already a voting member", peer_id_text(peer, id));
}

/* Twice the same peer, in whatever spelling, is one member: what is signed is our own spelling. */
static struct answer *add_members(struct call *c, const struct known *known, const char *param,
	struct member_list *list)
{
	bool is_non_voting = strcmp(param, "add_non_voting") == 0;
	struct named named;
	struct answer *refused = read_members(c, known, param, &named);

	if (!refused && member_list_add_all(list, named.peers, named.count) != 0)
		refused = refuse_too_many(c);
	for (size_t i = 0; !refused && i < named.count; i++) {
		const struct peer_id *peer = &named.peers[i];
		bool is_voting = votes_by_default(call_node(c), peer);

		if (is_non_voting && is_voting && core_is_member(call_node(c)->core, peer))
			refused = refuse_voter(c, peer);
		(void)member_list_set_voting(list, peer, is_voting && !is_non_voting); /* it has been added */
	}
	free(named.peers);
	return refused;
}

static struct answer *set_members(struct call *c, const struct known *known, struct member_list *list)
{
	struct answer *refused = add_members(c, known, "set", list);
	const json_t *entry;
	struct peer_id peer;
	size_t i;

	if (refused)
		return refused;
	json_array_foreach (call_param(c, "set"), i, entry) {
		const char *id = skip_role(json_string_value(entry));

		if (id && (known_parse(id, &peer) || member_list_set_voting(list, &peer, false)))
			return refuse_member(c, i, id, "is not a full peer ID");
	}
	return NULL;
}

static struct answer *set_roles(struct call *c, const struct known *known, bool is_voting, struct member_list *list)
{
	struct named named;
	struct answer *refused = read_members(c, known, is_voting ? "promote" : "demote", &named);
	char id[PEER_ID_TEXT_SIZE];

	for (size_t i = 0; !refused && i < named.count; i++)
		if (member_list_set_voting(list, &named.peers[i], is_voting))
			refused = call_fail(c, RPC_ERR_NOT_FOUND, "%s is not a member", peer_id_text(&named.peers[i], id));
	free(named.peers);
	return refused;
}

/* Keeps the peers that meet all conditions of the removal. */
static struct answer *filter_removal(struct call *c, struct named *named)
{
	const struct control_node *n = call_node(c);
	struct answer *refused = NULL;
	uint64_t offline_ms = 0;
	size_t kept = 0;

	if (call_param(c, "offline_for_ms"))
		refused = call_uint(c, "offline_for_ms", OFFLINE_MS_MIN, OFFLINE_MS_MAX, 0, &offline_ms);
	if (refused)
		return refused;
	for (size_t i = 0; i < named->count; i++) {
		struct core_member m = {0};

		(void)core_member_get(n->core, &named->peers[i], loop_wall(n->loop), loop_now(n->loop), &m);
		if (call_flag(c, "only_non_voting") && !m.is_non_voting)
			continue;
		if (m.offline_ms < (int64_t)offline_ms)
			continue;
		named->peers[kept++] = named->peers[i];
	}
	named->count = kept;
	return NULL;
}

/* A timer must not remove the servers whose return would end an outage. They may have the only copy of its data. */
static void spare_awaited(const struct control_node *n, struct named *named, json_t *kept)
{
	struct node_facts facts = facts_collect(n);
	size_t count = 0;

	for (size_t i = 0; i < named->count; i++) {
		if (consequences_is_awaited(&facts, &named->peers[i]))
			json_array_append_new(kept, shape_peer(&named->peers[i]));
		else
			named->peers[count++] = named->peers[i];
	}
	named->count = count;
	node_facts_deinit(&facts);
}

/* Taking out who is not in changes nothing: so the same command can be run again. */
static struct answer *remove_members(struct call *c, const struct known *known,
	struct member_list *list, json_t *kept)
{
	struct named named;
	struct answer *refused = read_members(c, known, "remove", &named);

	if (!refused)
		refused = filter_removal(c, &named);
	if (!refused && call_param(c, "offline_for_ms"))
		spare_awaited(call_node(c), &named, kept);
	if (!refused)
		member_list_remove_all(list, named.peers, named.count);
	free(named.peers);
	return refused;
}

/* `described` is the description, or NULL if the parameters say how it changes. */
static struct answer *answer_plan(struct call *c, struct member_list *after, const json_t *described, json_t *take_kept)
{
	json_t *edited = NULL;
	struct answer *answer;

	if (after->count == 0)
		answer = call_fail_with(c, RPC_ERR_SNAPSHOT_REJECTED,
			json_pack("{s:s}", "detail", "members_empty"), NULL,
			"a cluster must have at least one member");
	else
		answer = refuse_roles(c, after);
	if (!answer && !described)
		answer = description_plan_edit(c, after, &edited);
	if (!answer)
		answer = call_ok(
			c, plan_json(call_node(c), after, edited ? edited : description_edit(described), take_kept));
	json_decref(take_kept);
	member_list_deinit(after);
	return answer;
}

static void on_rollback(struct ticket *t, const struct store_row *row)
{
	const json_t *description = core_description(ticket_node(t)->core);
	struct member_list after = {0};
	struct snapshot s;

	if (!ticket_is_wanted(t) || snapshot_parse(row->raw, &s, NULL) != 0) {
		ticket_fail(t, RPC_ERR_STORAGE, "the snapshot can no longer be read");
		return;
	}
	member_list_from_snapshot(&after, &s, NULL);
	if (snapshot_check_description(&s) && !s.is_kept) /* no admin has signed a kept one for this snapshot */
		description = s.granted;
	ticket_ok(t, plan_json(ticket_node(t), &after, description_edit(description), NULL));
	member_list_deinit(&after);
	snapshot_deinit(&s);
}

static struct answer *rollback(struct call *c)
{
	const char *hash = call_text(c, "rollback");
	struct answer *answer;
	struct ticket *t;

	if (!history_is_hash(hash))
		return call_refuse_param(c, "rollback", "must be 6 to 64 hex characters");
	answer = call_later(c, &t);
	history_find(t, hash, on_rollback);
	return answer;
}

static struct answer *plan_signed(struct call *c)
{
	struct member_list after;
	json_t *description = NULL;
	struct answer *answer = read_signed_members(c, &after, &description);

	if (!answer)
		answer = answer_plan(c, &after, description, NULL);
	json_decref(description);
	return answer;
}

struct answer *do_MEMBER_PLAN(struct call *c)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	bool edits = call_param(c, "add") || call_param(c, "add_non_voting") || call_param(c, "remove") ||
		     call_param(c, "promote") || call_param(c, "demote");
	struct member_list after = {0};
	struct answer *refused;
	struct known known;
	json_t *kept;

	if (call_param(c, "snapshot"))
		return plan_signed(c);
	if (call_param(c, "rollback"))
		return edits || call_param(c, "set") || call_param(c, "description") || call_param(c, "tag")
			       ? call_refuse_param(c, "rollback", "cannot be combined with other parameters")
			       : rollback(c);
	if (call_param(c, "set") && edits)
		return call_refuse_param(c, "set", "cannot be combined with add or remove, or with a change of roles");
	if (!held && !call_param(c, "set") && !call_param(c, "add"))
		return call_fail(c, RPC_ERR_UNCONFIGURED, "this node has no membership to change yet");
	kept = json_array();
	known_init(&known, call_node(c));
	if (call_param(c, "set")) {
		refused = set_members(c, &known, &after);
	} else {
		if (held)
			member_list_from_snapshot(&after, held, NULL);
		refused = add_members(c, &known, "add", &after);
		if (!refused)
			refused = add_members(c, &known, "add_non_voting", &after);
		if (!refused)
			refused = set_roles(c, &known, true, &after);
		if (!refused)
			refused = set_roles(c, &known, false, &after);
		if (!refused)
			refused = remove_members(c, &known, &after, kept);
	}
	known_deinit(&known);
	if (refused) {
		member_list_deinit(&after);
		json_decref(kept);
		return refused;
	}
	return answer_plan(c, &after, NULL, kept);
}
