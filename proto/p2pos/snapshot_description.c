/* SPDX-License-Identifier: Apache-2.0 */
/* The description that a snapshot carries, and the one that applies under it. */
#include <assert.h>
#include <stdlib.h>

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"
#include "proto/p2pos/snapshot_inside.h"

static int search_text(const void *id, const void *member)
{
	return strcmp(id, ((const struct snapshot_member *)member)->text);
}

static bool lists(const struct snapshot *s, const char *id)
{
	struct peer_id peer;

	if (s->member_count > 0 && bsearch(id, s->members, s->member_count, sizeof(*s->members), search_text))
		return true;
	return peer_id_parse(bytes_str(id), &peer) == 0 && snapshot_has_member(s, &peer);
}

/* Returns a copy of `d` with the entries of those members of `s` that a full admin has chosen. */
static json_t *copy_chosen(const struct snapshot *s, json_t *d)
{
	json_t *copy = d ? json_copy(d) : json_object(), *members = json_object(), *entry;
	const char *id;

	json_object_foreach (json_object_get(d, "members"), id, entry)
		if (lists(s, id) && (!s->basis || lists(s->basis, id)))
			json_object_set(members, id, entry);
	json_object_set_new(copy, "members", members);
	return copy;
}

/* A limited key grants tags to the members that it has added to its basis, and nothing else. */
static json_t *list_additions(const struct snapshot *s, json_t *d)
{
	json_t *members = json_object(), *entry;
	const char *id;

	json_object_foreach (json_object_get(d, "members"), id, entry)
		if (json_object_get(entry, "tags") && lists(s, id) && !lists(s->basis, id))
			json_object_set_new(members, id, json_pack("{s:O}", "tags", json_object_get(entry, "tags")));
	return members;
}

static json_t *add_to_basis(const struct snapshot *s, json_t *of_admin, json_t *of_approver)
{
	json_t *d = copy_chosen(s, of_admin), *additions = list_additions(s, of_approver);

	json_object_update(json_object_get(d, "members"), additions);
	json_decref(additions);
	return d;
}

static bool is_blank(const json_t *d)
{
	return json_object_size(d) <= 1 && json_object_size(json_object_get(d, "members")) == 0;
}

void snapshot_resolve_description(struct snapshot *s, json_t *previous)
{
	json_t *own = s->description.body, *of_admin = own ? snapshot_basis(s)->description.body : NULL;
	json_t *old = s->granted, *inherited = of_admin ? NULL : copy_chosen(s, previous);

	if (!own && !previous)
		s->granted = NULL;
	else if (s->basis)
		s->granted = add_to_basis(s, of_admin ? of_admin : previous, own ? own : previous);
	else
		s->granted = copy_chosen(s, own ? own : previous);
	s->is_kept = own ? !is_blank(inherited) : !is_blank(s->granted);
	json_decref(inherited);
	json_decref(old);
}

/* The limits of a snapshot also count its values, which a description can exceed long before the bytes. */
bool snapshot_text_fits(struct bytes text)
{
	struct jsonscan scan;
	size_t used;

	jsonscan_init(&scan, &SNAPSHOT_LIMITS);
	return jsonscan_feed(&scan, text, &used) == 0;
}

void snapshot_inherit_description(struct snapshot *s, json_t *previous)
{
	const bool was_kept = s->is_kept;

	snapshot_resolve_description(s, previous);
	if (!was_kept && !s->is_kept)
		return;
	if (snapshot_print_again(s) == 0)
		return;
	s->is_kept = false; /* it is too large to be stored, and so must not count until the next start either */
	snapshot_resolve_description(s, NULL);
	(void)snapshot_print_again(s); /* it is no longer than it arrived */
}

void snapshot_put_description(struct snapshot *s, json_t *wanted)
{
	assert(!s->description.body && s->raw.len == 0);
	if (!wanted)
		return;
	s->description.body =
		s->basis ? json_pack("{s:o}", "members", list_additions(s, wanted)) : copy_chosen(s, wanted);
	snapshot_resolve_description(s, NULL);
}

static void put_hash(struct buf *out, const json_t *body)
{
	uint8_t hash[DESCRIPTION_HASH_BYTES];

	(void)buf_put_u8(out, '|');
	if (!body)
		return;
	description_hash(body, hash);
	(void)text_hex(out, bytes_of(hash, sizeof(hash)));
}

void snapshot_description_text(struct buf *out, const struct snapshot *s)
{
	assert(s->description.body);
	(void)buf_printf(out, "p2pos/description|%s|", s->cluster_id); /* the buffer has no limit */
	(void)text_hex(out, bytes_of(s->hash, sizeof(s->hash)));
	put_hash(out, s->description.body);
	put_hash(out, s->basis ? s->basis->description.body : NULL);
}

static bool is_authentic(const struct snapshot *s)
{
	struct buf text = BUF_INIT;
	int err;

	if (!s->description.body)
		return true;
	snapshot_description_text(&text, s);
	err = signature_verify_peer(&s->issuer, buf_bytes(&text), &s->description.sig);
	buf_deinit(&text);
	return !err;
}

static void replace_description(struct snapshot *to, const struct snapshot *from)
{
	json_decref(to->description.body);
	to->description = from ? from->description : (struct signed_description){0};
	json_incref(to->description.body);
}

void snapshot_copy_description(struct snapshot *to, const struct snapshot *from)
{
	assert(!from || memcmp(to->hash, from->hash, sizeof(to->hash)) == 0);
	replace_description(to, from);
	if (to->basis)
		replace_description(to->basis, from ? from->basis : NULL);
	snapshot_resolve_description(to, to->is_kept ? to->granted : NULL);
	(void)snapshot_print_again(to); /* if it does not fit, a restart has to fetch it again */
}

bool snapshot_is_description_authentic(const struct snapshot *s)
{
	return is_authentic(s) && (!s->basis || is_authentic(s->basis));
}

bool snapshot_check_description(struct snapshot *s)
{
	if (snapshot_is_description_authentic(s))
		return true;
	snapshot_copy_description(s, NULL);
	return false;
}

/* Like a chain, an invalid description is no reason to refuse the snapshot. */
void snapshot_read_description(const json_t *o, struct snapshot *s)
{
	const json_t *description = json_object_get(o, "description");
	json_t *body = json_object_get(description, "body");

	if (description_is_valid(body) && message_signature(description, &s->description.sig) == 0)
		s->description.body = json_incref(body);
}

bool snapshot_print_description(struct buf *out, const struct snapshot *s)
{
	if (s->is_kept && (buf_put_str(out, ",\"kept\":") || description_print(out, s->granted)))
		return false;
	if (!s->description.body)
		return true;
	return !buf_put_str(out, ",\"description\":{\"body\":") && !description_print(out, s->description.body) &&
	       !buf_put_str(out, ",\"sig\":") && !message_put_signature(out, &s->description.sig) &&
	       !buf_put_u8(out, '}');
}
