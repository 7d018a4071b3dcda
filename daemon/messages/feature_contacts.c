/* SPDX-License-Identifier: Apache-2.0 */
/* feature_contacts.c: answers the questions of the core and of the other features about contacts and groups. */
#include "daemon/control/face.h"
#include "daemon/messages/feature.h"
#include "proto/base/normalize.h"
#include "proto/p2pos/short_id.h"

static enum drive_stranger classify(const struct control_node *n, const struct peer_id *peer)
{
	static const enum drive_stranger answers[] = {[CONTACTS_UNKNOWN] = DRIVE_STRANGER,
		[CONTACTS_KNOWN] = DRIVE_CONTACT,
		[CONTACTS_BLOCKED] = DRIVE_BLOCKED};

	return answers[contacts_get_status(groups_find_table(messages_of(n)->groups, peer), peer)];
}

static bool is_contact(const struct control_node *n, const struct peer_id *peer)
{
	return contacts_get_status(messages_of(n)->contacts, peer) == CONTACTS_KNOWN;
}

static bool is_participant(const struct control_node *n, const struct peer_id *peer)
{
	return groups_is_participant(messages_of(n)->groups, peer, NULL);
}

static bool has_any(const struct control_node *n)
{
	return contacts_has_any(messages_of(n)->contacts);
}

static bool is_inviting(const struct control_node *n)
{
	return invitations_get(messages_of(n)->invitations) != NULL;
}

static const char *find_name(const struct control_node *n, const struct peer_id *peer, bool with_participants)
{
	const struct message_feature *f = messages_of(n);

	return contacts_name(with_participants ? groups_find_table(f->groups, peer) : f->contacts, peer);
}

static size_t find_contacts(const struct control_node *n, const char *typed, struct peer_id *ret, size_t max)
{
	const struct contact *c;
	struct short_id s;
	struct bytes word;
	size_t count = 0;

	if (max == 0 || plain_word(bytes_str(typed), &word))
		return 0;
	c = contacts_find_by_name(messages_of(n)->contacts, word);
	if (c && !c->is_removed) {
		ret[0] = c->peer;
		return 1;
	}
	if (word.len < SHORT_ID_HEAD_MIN || short_id_parse(word, &s))
		return 0;
	for (size_t i = 0; count < max && (c = contacts_at(messages_of(n)->contacts, i)); i++) {
		char id[PEER_ID_TEXT_SIZE];

		if (!c->is_removed && short_id_fits(&s, peer_id_text(&c->peer, id)))
			ret[count++] = c->peer;
	}
	return count;
}

static size_t list_group(const struct control_node *n, struct bytes name, struct peer_id *ret)
{
	const struct groups *groups = messages_of(n)->groups;
	const struct group_list *g;
	size_t count = 0;

	if (groups_find(groups, name, &g))
		return 0;
	for (size_t i = 0; i < g->count; i++)
		if (group_has(g, &g->members[i]) && groups_can_reach(groups, &g->members[i]))
			ret[count++] = g->members[i];
	return count;
}

const struct contact_lookup message_contact_lookup = {
	.classify = classify,
	.is_contact = is_contact,
	.is_participant = is_participant,
	.has_any = has_any,
	.is_inviting = is_inviting,
	.name = find_name,
	.find = find_contacts,
	.list_group = list_group,
};
