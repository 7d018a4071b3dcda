/* SPDX-License-Identifier: Apache-2.0 */
/* do_msg_receivers.c: resolves the recipients of a message, and msg.receivers. */
#include <stdlib.h>

#include "daemon/api/dispatch.h"
#include "daemon/messages/api/message_clients.h"
#include "daemon/control/known.h"
#include "daemon/control/shape.h"
#include "proto/base/mem.h"
#include "proto/p2pos/protocols.h"

/* A name is searched among all members. This limits the product, and lets a list name each of 1,024 members. */
#define SEARCHED_MAX ((size_t)1024 * 1024)

static bool has_peer(const struct peer_id *peers, size_t count, const struct peer_id *peer)
{
	for (size_t i = 0; i < count; i++)
		if (peer_id_eq(&peers[i], peer))
			return true;
	return false;
}

static void add_peer(struct peer_id **peers, size_t *count, const struct peer_id *peer)
{
	if (has_peer(*peers, *count, peer))
		return;
	*peers = xrealloc(*peers, (*count + 1) * sizeof(**peers));
	(*peers)[(*count)++] = *peer;
}

static int compare_peers(const void *a, const void *b)
{
	const struct peer_id *x = *(struct peer_id *const *)a, *y = *(struct peer_id *const *)b;
	const int order = peer_id_cmp(x, y);

	return order ? order : (x > y) - (x < y);
}

/* Keeps the first of each, in their order. Returns how many are left. */
static size_t drop_duplicates(struct peer_id *peers, size_t count)
{
	struct peer_id **sorted = xcalloc(count + 1, sizeof(struct peer_id *));
	size_t kept = 0;

	for (size_t i = 0; i < count; i++)
		sorted[i] = &peers[i];
	qsort(sorted, count, sizeof(struct peer_id *), compare_peers);
	for (size_t i = count; i-- > 1;)
		if (peer_id_eq(sorted[i], sorted[i - 1]))
			*sorted[i] = PEER_ID_NONE;
	for (size_t i = 0; i < count; i++)
		if (!peer_id_is_none(&peers[i]))
			peers[kept++] = peers[i];
	free(sorted);
	return kept;
}

static bool is_recipient(const struct control_node *n, const struct peer_id *peer)
{
	if (core_is_member(n->core, peer))
		return true;
	/* A node without a cluster is in its own groups. */
	return messages_of(n)->contacts &&
	       (contacts_get_status(messages_of(n)->contacts, peer) == CONTACTS_KNOWN ||
		       (contacts_has_any(messages_of(n)->contacts) && peer_id_eq(peer, swarm_self(n->swarm))));
}

static struct answer *refuse_recipient(struct call *c, const char *word, const struct peer_id *peer)
{
	const struct control_node *n = call_node(c);

	if (messages_of(n)->contacts && contacts_get_status(messages_of(n)->contacts, peer) == CONTACTS_BLOCKED)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "unblock it: p2posctl contact unblock NAME",
			"%.64s is blocked", word);
	return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the members: p2posctl member list",
		"%.64s is neither a member nor a contact", word);
}

/* Adds the recipients that one selector matches. */
static struct answer *add_selector(struct call *c, struct known *known, const char *param, const char *word,
	enum peer_selection which, struct peer_id **ret, size_t *ret_count)
{
	const struct control_node *n = call_node(c);
	struct answer *refused;
	struct known_choice ch;

	known_choose(known, word, &ch);
	if (which == SELECT_SENDERS) /* a claim must not stop a handler; the claimant's commands are rejected */
		ch.claim_count = 0;
	refused = which == SELECT_SENDERS && ch.count == 0 ? NULL : known_refuse(c, known, param, word, &ch);
	if (!refused && which == SELECT_RECIPIENTS && ch.may_be_many && strchr(word, '=') && !core_is_in_step(n->core))
		refused = call_fail_with(c, RPC_ERR_NOT_READY, json_pack("{s:s}", "detail", RPC_DETAIL_CATCHING_UP),
			"name the recipients, or try again when this node has quorum",
			"without a quorum, this node cannot know who has the tag %.64s now", word);
	*ret = xrealloc(*ret, (*ret_count + ch.count + 1) * sizeof(**ret));
	for (size_t k = 0; k < ch.count && !refused; k++) {
		if (which == SELECT_ANY || is_recipient(n, &ch.peers[k]))
			(*ret)[(*ret_count)++] = ch.peers[k];
		else if (which == SELECT_RECIPIENTS)
			refused = refuse_recipient(c, word, &ch.peers[k]);
	}
	known_choice_deinit(&ch);
	return refused;
}

struct answer *call_select_peers(
	struct call *c, const char *param, enum peer_selection which, struct peer_id **ret, size_t *ret_count)
{
	const json_t *words = call_param(c, param), *word;
	struct answer *refused = call_limit_selectors(c, param);
	struct known known = {0};
	struct peer_id peer;
	size_t i, searches = 0;

	*ret = NULL;
	*ret_count = 0;
	json_array_foreach (words, i, word) {
		if (refused)
			break;
		if (which == SELECT_SENDERS && strcmp(json_string_value(word), MESSAGE_FROM_ADMINS) == 0)
			continue; /* it is not the name of a node */
		/* Programs usually pass full IDs, which need no search. */
		if (known_parse(json_string_value(word), &peer) == 0 && is_recipient(call_node(c), &peer)) {
			*ret = xrealloc(*ret, (*ret_count + 1) * sizeof(**ret));
			(*ret)[(*ret_count)++] = peer;
			continue;
		}
		if (!known.node)
			known_init(&known, call_node(c));
		if (known.held && ++searches * known.held->member_count > SEARCHED_MAX)
			refused = call_refuse_param(
				c, param, "can have at most %zu names in this cluster; use peer IDs", searches - 1);
		else
			refused = add_selector(c, &known, param, json_string_value(word), which, ret, ret_count);
	}
	known_deinit(&known);
	*ret_count = drop_duplicates(*ret, *ret_count);
	if (!refused && *ret_count == 0 && which != SELECT_SENDERS)
		refused = call_refuse_param(c, param, "matches no node");
	if (refused || *ret_count == 0) {
		free(*ret);
		*ret = NULL;
	}
	return refused;
}

bool selectors_match_sender(const struct control_node *n, const json_t *words, const struct peer_id *sender)
{
	struct known known = {0};
	struct known_choice ch;
	struct peer_id peer;
	bool is_match = false;

	for (size_t i = 0; i < json_array_size(words) && !is_match; i++) {
		const char *word = json_string_value(json_array_get(words, i));

		if (strcmp(word, MESSAGE_FROM_ADMINS) == 0)
			continue;
		if (known_parse(word, &peer) == 0) {
			is_match = peer_id_eq(&peer, sender);
			continue;
		}
		if (!known.node)
			known_init(&known, n);
		known_choose(&known, word, &ch);
		is_match =
			!ch.is_contested && (ch.may_be_many || ch.count == 1) && has_peer(ch.peers, ch.count, sender);
		known_choice_deinit(&ch);
	}
	known_deinit(&known);
	return is_match && is_recipient(n, sender);
}

struct answer *call_receivers(struct call *c, const char *param, struct peer_id **ret, size_t *ret_count)
{
	return call_select_peers(c, param, SELECT_RECIPIENTS, ret, ret_count);
}

/* Returns the group if `to` is exactly one group, and otherwise NULL. */
static const struct group_list *find_sole_group(struct call *c)
{
	const json_t *to = call_param(c, "to");
	const char *word = json_string_value(json_array_get(to, 0));
	const struct group_list *g;

	return json_array_size(to) == 1 && word[0] == '%' &&
			       groups_find(messages_of(call_node(c))->groups, bytes_str(word + 1), &g) == 0
		       ? g
		       : NULL;
}

/* Participants accept only messages that name their group, so they are added to `to` only if it is the sole recipient.
 * Returns the nodes of all named groups that get no message, in the form of `failed`. */
static json_t *add_participants(struct call *c, struct peer_id **to, size_t *count)
{
	const struct control_node *n = call_node(c);
	const bool is_sole = find_sole_group(c) != NULL;
	json_t *left_out = json_array();
	struct peer_id *reported = NULL;
	size_t reported_count = 0, i;
	const struct group_list *g;
	const json_t *word;

	json_array_foreach (call_param(c, "to"), i, word) {
		const char *name = json_string_value(word);

		if (name[0] != '%' || groups_find(messages_of(n)->groups, bytes_str(name + 1), &g))
			continue;
		for (size_t k = 0; k < g->count; k++) {
			const struct peer_id *peer = &g->members[k];

			if (!groups_has_member(messages_of(n)->groups, g, peer) ||
				groups_can_reach(messages_of(n)->groups, peer))
				continue;
			if (is_sole && groups_is_participant(messages_of(n)->groups, peer, &g->id)) {
				add_peer(to, count, peer);
			} else if (!has_peer(reported, reported_count, peer)) {
				add_peer(&reported, &reported_count, peer);
				json_array_append_new(
					left_out, json_pack("{s:o, s:s}", "peer_id", shape_peer(peer), "reason",
							  contacts_get_status(messages_of(n)->contacts, peer) == CONTACTS_BLOCKED
								  ? "blocked"
								  : "not_a_contact"));
			}
		}
	}
	free(reported);
	return left_out;
}

static bool takes_packs(const struct control_node *n, const struct peer_id *peer)
{
	return peer_id_eq(peer, swarm_self(n->swarm)) ||
	       (core_is_member(n->core, peer) &&
		       identify_has_protocol(n->identify, swarm_find(n->swarm, peer), PROTOCOL_FILE_PACKS));
}

static json_t *shape_receiver(const struct control_node *n, const void *item)
{
	const struct peer_id *peer = item;

	return json_pack("{s:o, s:b, s:b, s:b, s:b}", "peer_id", shape_peer(peer), "online",
		messenger_can_reach(messages_of(n)->messenger, peer) || core_is_dialable(n->core, peer), "participant",
		groups_is_participant(messages_of(n)->groups, peer, NULL), "messaging_off", has_messaging_off(n, peer),
		"takes_packs", takes_packs(n, peer));
}

struct answer *do_MSG_RECEIVERS(struct call *c)
{
	struct answer *answer = call_require_messaging(c);
	json_t *left_out;
	struct peer_id *to = NULL, self;
	char id[MESSAGE_ID_TEXT_SIZE];
	const struct group_list *g;
	size_t count = 0;

	if (!answer)
		answer = call_receivers(c, "to", &to, &count);
	if (answer)
		return answer;
	left_out = add_participants(c, &to, &count);
	key_pair_peer_id(call_node(c)->identity, &self);
	g = find_sole_group(c);
	return call_ok_list(c,
		json_pack("{s:o, s:n, s:o, s:o}", "from", shape_peer(&self), "peers", "left_out", left_out, "group",
			g ? json_string(message_id_text(&g->id, id)) : json_null()),
		&(struct long_list){"peers", count, sizeof(*to), to, shape_receiver, NULL});
}

/* The sender of a group message does not receive a copy. */
static void leave_out_self(struct call *c, struct peer_id *to, size_t *count)
{
	struct peer_id self;

	key_pair_peer_id(call_node(c)->identity, &self);
	for (size_t i = 0; i < *count; i++)
		if (peer_id_eq(&to[i], &self))
			to[i--] = to[--*count];
}

json_t *call_address_to_group(struct call *c, struct message *m, struct peer_id **to, size_t *count)
{
	const struct group_list *g = find_sole_group(c);
	json_t *left_out = add_participants(c, to, count);

	if (!g)
		return left_out;
	m->has_group = true;
	m->group = g->id;
	leave_out_self(c, *to, count);
	return left_out;
}

bool message_has_recipient(const struct control_node *n, const struct message *m)
{
	return is_recipient(n, &m->to) ||
	       (m->has_group && groups_is_participant(messages_of(n)->groups, &m->to, &m->group));
}
