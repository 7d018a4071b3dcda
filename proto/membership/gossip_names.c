/* SPDX-License-Identifier: Apache-2.0 */
/* gossip_names.c: which name each member uses and owns, from its metadata and the description. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/membership/gossip_private.h"

/* ---- storage ---- */

static void store_owner(struct gossip *g, const struct name_owner *o)
{
	char text[PEER_ID_TEXT_SIZE + 24] = "", id[PEER_ID_TEXT_SIZE];

	if (!o->name[0])
		return;
	if (!peer_id_is_none(&o->peer))
		(void)snprintf(text, sizeof(text), "%s %lld", peer_id_text(&o->peer, id),
			wall_is_zero(o->left) ? 0LL : (long long)o->left.sec);
	gossip_store_note(g, "name", o->name, bytes_str(text));
}

static void load_owner(struct gossip *g, const char *name, struct bytes value, wall_t wall)
{
	const uint8_t *gap = memchr(value.at, ' ', value.len);
	struct name_owner o = {.left = WALL_ZERO};
	char digits[24];
	long long left;

	(void)snprintf(o.name, sizeof(o.name), "%s", name);
	if (gap && peer_id_parse(bytes_head(value, (size_t)(gap - value.at)), &o.peer) == 0) {
		(void)snprintf(
			digits, sizeof(digits), "%.*s", (int)(value.at + value.len - gap - 1), (const char *)gap + 1);
		left = number_first(digits);
		if (left > 0)
			o.left = (wall_t){left, 0};
		if (names_load(&g->names, &o, wall))
			return;
	}
	gossip_store_note(g, "name", name, BYTES_NONE);
}

/* ---- owners ---- */

static void report_name_conflict(struct gossip *g, const struct gossip_peer *p, struct bytes name, wall_t wall)
{
	struct name_owner o;
	struct membership_event *e;

	if (!names_owner(&g->names, name, wall, &o))
		return;
	e = membership_emit(g->events, MEMBERSHIP_NAME_CONFLICT, &p->id);
	e->u.owner = o.peer;
	(void)buf_put(&e->data, name); /* no maximum */
}

/* This node uses its name before it becomes a member. */
static bool can_reserve_names(const struct gossip *g, const struct peer_id *id)
{
	const struct gossip_peer *p = gossip_find_peer(g, id);

	return p && (p->is_member || p == g->self);
}

void gossip_claim_name(struct gossip *g, struct gossip_peer *p, struct bytes name, bool is_new, wall_t wall)
{
	struct name_owner previous, changed;
	bool is_owner;

	if (names_owner(&g->names, name, wall, &previous) && !can_reserve_names(g, &previous.peer))
		names_forget(&g->names, &previous);
	is_owner = names_claim(&g->names, name, &p->id, wall, &changed);
	if (is_owner)
		store_owner(g, &changed);
	else if (is_new)
		report_name_conflict(g, p, name, wall);
	held_metadata_set_name(p->metadata, name, !is_owner);
}

static struct bytes get_used_name(const struct gossip *g, const struct gossip_peer *p)
{
	const char *granted = p->metadata ? NULL : description_get_name(g->description, &p->id);

	if (p->metadata)
		return held_metadata_name(p->metadata);
	return granted ? bytes_str(granted) : BYTES_NONE;
}

struct bytes gossip_choose_name(const struct gossip *g, const struct metadata *claims)
{
	const char *granted = description_get_name(g->description, &claims->peer);

	return granted ? bytes_str(granted) : claims->name;
}

void gossip_release_name(struct gossip *g, const struct gossip_peer *p, wall_t wall)
{
	struct bytes name = get_used_name(g, p);
	struct name_owner changed, forgotten;

	if (!name.len || !names_release(&g->names, name, &p->id, wall, &changed, &forgotten))
		return;
	store_owner(g, &changed);
	store_owner(g, &forgotten);
}

/* Evaluates again whether `p` owns the name that it uses. */
static void reclaim_name(struct gossip *g, struct gossip_peer *p, wall_t wall)
{
	struct bytes name = held_metadata_name(p->metadata);
	bool was_contested = held_metadata_is_contested(p->metadata);
	char copy[NODE_NAME_SIZE];

	(void)snprintf(copy, sizeof(copy), "%.*s", (int)name.len, (const char *)name.at);
	gossip_claim_name(g, p, bytes_str(copy), false, wall);
	if (held_metadata_is_contested(p->metadata) != was_contested)
		(void)membership_emit(g->events, MEMBERSHIP_METADATA, &p->id);
}

void gossip_review_names(struct gossip *g, wall_t wall)
{
	for (struct gossip_peer *p = g->peers; p; p = p->hh.next)
		if (p->metadata && held_metadata_is_contested(p->metadata))
			reclaim_name(g, p, wall);
}

int gossip_accept_name(struct gossip *g, struct bytes name, const struct peer_id *peer, wall_t wall)
{
	struct gossip_peer *p = gossip_find_peer(g, peer);
	struct name_owner changed;

	if (!p || !p->metadata || !name.len || !metadata_name_eq(held_metadata_name(p->metadata), name))
		return P2P_ERR_NOT_FOUND;
	names_accept(&g->names, name, &p->id, &changed);
	store_owner(g, &changed);
	for (struct gossip_peer *o = g->peers; o; o = o->hh.next)
		if (o->metadata && metadata_name_eq(held_metadata_name(o->metadata), name))
			reclaim_name(g, o, wall);
	return 0;
}

static void grant_name(struct gossip *g, const struct gossip_peer *p, wall_t wall)
{
	const char *name = description_get_name(g->description, &p->id);
	struct name_owner o;

	if (!name || (names_owner(&g->names, bytes_str(name), wall, &o) && peer_id_eq(&o.peer, &p->id) &&
			     wall_is_zero(o.left)))
		return;
	names_accept(&g->names, bytes_str(name), &p->id, &o);
	store_owner(g, &o);
}

static bool is_described_alike(const json_t *a, const json_t *b, const struct peer_id *id)
{
	const json_t *one = description_get_member(a, id), *other = description_get_member(b, id);

	return one == other || json_equal(one, other);
}

void gossip_set_description(struct gossip *g, json_t *description, wall_t wall)
{
	json_t *old = g->description;

	if (old == description)
		return;
	for (struct gossip_peer *p = g->peers; p; p = p->hh.next)
		if (!is_described_alike(old, description, &p->id))
			gossip_release_name(g, p, wall);
	g->description = json_incref(description);
	for (const struct gossip_peer *p = g->peers; p; p = p->hh.next)
		grant_name(g, p, wall);
	for (struct gossip_peer *p = g->peers; p; p = p->hh.next) {
		const bool has_changed = !is_described_alike(old, description, &p->id);
		struct metadata claims;

		if (p->metadata && has_changed) {
			held_metadata_read(p->metadata, &claims);
			held_metadata_set_name(p->metadata, gossip_choose_name(g, &claims), false);
		}
		if (p->metadata && held_metadata_name(p->metadata).len > 0)
			reclaim_name(g, p, wall);
		if (has_changed && p->is_member)
			(void)membership_emit(g->events, MEMBERSHIP_METADATA, &p->id);
	}
	json_decref(old);
}

static void limit_former_names(struct gossip *g)
{
	size_t count, former = 0;
	struct name_owner *released = names_list_released(&g->names, &count);

	for (size_t i = 0; i < count; i++) {
		if (can_reserve_names(g, &released[i].peer))
			continue;
		if (++former <= GOSSIP_FORMER_NAMES_MAX)
			continue;
		names_forget(&g->names, &released[i]);
		gossip_store_note(g, "name", released[i].name, BYTES_NONE);
	}
	free(released);
}

void gossip_finish_removals(struct gossip *g, wall_t wall)
{
	gossip_review_names(g, wall);
	limit_former_names(g);
}

void gossip_load_name(struct gossip *g, const char *key, struct bytes value, wall_t wall)
{
	if (strncmp(key, "name:", 5) == 0)
		load_owner(g, key + 5, value, wall);
}

/* ---- queries ---- */

const char *gossip_find_label(const struct gossip *g, const struct peer_id *id)
{
	const struct held_metadata *h = gossip_find(g, id);

	return h ? held_metadata_label(h) : description_get_name(g->description, id);
}

size_t gossip_find_named(const struct gossip *g, struct bytes name, struct peer_id *ret, size_t max)
{
	size_t n = 0;

	if (max > 0 && description_find_named(g->description, name, ret))
		return 1;
	for (const struct gossip_peer *p = g->peers; p && n < max; p = p->hh.next)
		if (p->metadata && name.len && metadata_name_eq(held_metadata_name(p->metadata), name))
			ret[n++] = p->id;
	return n;
}

size_t gossip_find_short_named(const struct gossip *g, struct bytes word, wall_t wall, struct peer_id *ret, size_t max)
{
	struct peer_id owner;
	size_t n = 0;

	for (const struct gossip_peer *p = g->peers; p && n < max; p = p->hh.next)
		if (get_used_name(g, p).len && metadata_name_has_short_form(get_used_name(g, p), word))
			ret[n++] = p->id;
	if (n != 1 || !gossip_find_owner(g, word, wall, &owner))
		return n;
	return peer_id_eq(&owner, &ret[0]) ? 1 : 0;
}

bool gossip_is_former_name(const struct gossip *g, struct bytes word)
{
	size_t count;
	struct name_owner *released = names_list_released(&g->names, &count);
	bool is_found = false;

	for (size_t i = 0; i < count && !is_found; i++) {
		const struct bytes name = bytes_str(released[i].name);

		if (!can_reserve_names(g, &released[i].peer))
			is_found = metadata_name_eq(name, word) || metadata_name_has_short_form(name, word);
	}
	free(released);
	return is_found;
}

bool gossip_get_former_name(const struct gossip *g, const struct peer_id *id, char ret[NODE_NAME_SIZE])
{
	size_t count, i = 0;
	struct name_owner *released = names_list_released(&g->names, &count);

	while (i < count && !peer_id_eq(&released[i].peer, id))
		i++;
	if (i < count)
		memcpy(ret, released[i].name, NODE_NAME_SIZE);
	free(released);
	return i < count;
}

bool gossip_find_owner(const struct gossip *g, struct bytes name, wall_t wall, struct peer_id *ret)
{
	struct name_owner o;

	if (!metadata_name_is_valid(name) || !names_owner(&g->names, name, wall, &o))
		return false;
	*ret = o.peer;
	return true;
}
