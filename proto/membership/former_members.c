/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/former_members.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/mem.h"
#include "proto/base/number.h"
#include "proto/base/text.h"
#include "proto/p2pos/metadata.h"

#define KEY_PREFIX "former:"

struct former_member {
	struct peer_id peer;
	int64_t since_sec;
	enum former_role role;
	char name[NODE_NAME_SIZE];
};

static const char *const role_suffixes[] = {
	[FORMER_ROLE_UNKNOWN] = "", [FORMER_VOTING] = " voting", [FORMER_NON_VOTING] = " non-voting"};

void former_members_deinit(struct former_members *f)
{
	free(f->at);
	*f = (struct former_members){0};
}

static struct former_member *find_entry(const struct former_members *f, const struct peer_id *peer)
{
	for (size_t i = 0; i < f->count; i++)
		if (peer_id_eq(&f->at[i].peer, peer))
			return &f->at[i];
	return NULL;
}

bool former_members_has(const struct former_members *f, const struct peer_id *peer)
{
	return find_entry(f, peer) != NULL;
}

enum former_role former_members_get_role(const struct former_members *f, const struct peer_id *peer)
{
	const struct former_member *known = find_entry(f, peer);

	return known ? known->role : FORMER_ROLE_UNKNOWN;
}

const char *former_members_get_name(const struct former_members *f, const struct peer_id *peer)
{
	const struct former_member *known = find_entry(f, peer);

	return known && known->name[0] ? known->name : NULL;
}

const struct peer_id *former_members_at(const struct former_members *f, size_t i)
{
	return i < f->count ? &f->at[i].peer : NULL;
}

/* Returns the note's value. If it stays empty, the note is deleted. */
static struct buf *emit_note(struct membership_events *events, const struct peer_id *peer)
{
	struct membership_event *e = membership_emit(events, MEMBERSHIP_STORE_NOTE, NULL);
	char id[PEER_ID_TEXT_SIZE];

	(void)buf_printf(&e->key, KEY_PREFIX "%s", peer_id_text(peer, id)); /* the buffer has no limit */
	return &e->data;
}

static void append_entry(struct former_members *f, const struct peer_id *peer, int64_t since_sec, enum former_role role,
	struct bytes name)
{
	f->at = xrealloc(f->at, (f->count + 1) * sizeof(*f->at));
	f->at[f->count] = (struct former_member){*peer, since_sec, role, ""};
	if (metadata_name_is_valid(name))
		(void)text_copy(f->at[f->count].name, NODE_NAME_SIZE, name);
	f->count++;
}

static void evict_oldest(struct former_members *f, struct membership_events *events)
{
	struct former_member *oldest = &f->at[0];

	for (size_t i = 1; i < f->count; i++)
		if (f->at[i].since_sec < oldest->since_sec)
			oldest = &f->at[i];
	(void)emit_note(events, &oldest->peer);
	*oldest = f->at[--f->count];
}

void former_members_add(struct former_members *f, const struct peer_id *peer, enum former_role role, const char *name,
	wall_t wall, struct membership_events *events)
{
	struct former_member *known = find_entry(f, peer);

	if (known && role == FORMER_ROLE_UNKNOWN)
		return;
	if (known)
		*known = f->at[--f->count];
	if (f->count == FORMER_MEMBERS_MAX)
		evict_oldest(f, events);
	append_entry(f, peer, wall.sec, role, name ? bytes_str(name) : BYTES_NONE);
	(void)buf_printf(emit_note(events, peer), "%lld%s%s%s", (long long)wall.sec, role_suffixes[role],
		name ? " " : "", name ? name : ""); /* no limit */
}

void former_members_load(struct former_members *f, const char *key, struct bytes value)
{
	struct peer_id peer;
	enum former_role role = FORMER_NON_VOTING;
	char text[40 + NODE_NAME_SIZE];
	const char *suffix = text;
	int64_t since_sec;

	if (strncmp(key, KEY_PREFIX, strlen(KEY_PREFIX)) != 0 || f->count == FORMER_MEMBERS_MAX)
		return;
	if (peer_id_parse(bytes_str(key + strlen(KEY_PREFIX)), &peer))
		return;
	(void)text_copy(text, sizeof(text), value); /* a wrong time only changes the order of eviction */
	since_sec = number_next(&suffix);
	while (role != FORMER_ROLE_UNKNOWN && !bytes_starts(bytes_str(suffix), bytes_str(role_suffixes[role])))
		role--;
	append_entry(f, &peer, since_sec, role, text_trim(bytes_str(suffix + strlen(role_suffixes[role]))));
}
