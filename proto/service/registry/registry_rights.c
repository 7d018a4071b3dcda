/* SPDX-License-Identifier: Apache-2.0 */
/* registry_rights.c: who may operate a service: the voters, and the non-voting members that an admin has granted it.
 *
 * Records are not signed, so a node judges them by the member that sends them. Since those members do the same, a
 * record of any other member reaches neither a voter nor a candidate. */
#include <string.h>

#include "proto/p2pos/description.h"
#include "proto/service/registry/registry_private.h"

bool registry_is_barred(const struct registry *r, const char *name, const struct peer_id *peer)
{
	const struct registry_link *link = registry_find_link(r, peer);

	if (!link || !link->member.is_non_voting)
		return false;
	if (!description_has_services(r->description))
		return false;
	return !description_grants_service(r->description, name, peer);
}

void registry_note_barred(struct registry *r, const struct record *record)
{
	struct registry_link *link = registry_find_link(r, &record->peer);

	if (record->kind != RECORD_CANDIDATE || !link)
		return;
	if (!record->is_removed && registry_is_barred(r, record->name, &record->peer))
		memcpy(link->barred, record->name, sizeof(link->barred));
	else if (strcmp(link->barred, record->name) == 0)
		link->barred[0] = '\0';
}

const char *registry_find_barred_service(const struct registry *r, const struct peer_id *peer)
{
	const struct registry_link *link = registry_find_link(r, peer);

	return link && link->barred[0] ? link->barred : NULL;
}

bool registry_may_operate(const struct registry *r, const char *name, const struct peer_id *peer)
{
	const struct registry_link *link = registry_find_link(r, peer);

	if (!link || !link->member.is_non_voting)
		return true; /* the callers have their own rules for a non-member */
	if (description_has_services(r->description))
		return description_grants_service(r->description, name, peer);
	return registry_find_record(registry_find_service(r, name), RECORD_CANDIDATE, peer) != NULL;
}

static bool reaches_voter(const struct registry *r)
{
	for (size_t i = 0; i < r->link_count; i++)
		if (!r->links[i].member.is_non_voting && r->links[i].member.conn)
			return true;
	return false;
}

/* The last candidate removes itself first, and then the rest of its service. */
static bool ends_own_service(const struct registry *r, const struct peer_id *from, const struct record *record)
{
	const struct registry_service *s = registry_find_service(r, record->name);

	return record->is_removed && registry_count_candidates(s) == 0 &&
	       registry_find_entry(s, RECORD_CANDIDATE, from);
}

bool registry_accepts_from(const struct registry *r, const struct peer_id *from, const struct record *record)
{
	if (record->kind == RECORD_DISMISS) /* it is about a plain lease */
		return true;
	if (record->kind == RECORD_CANDIDATE && !record->is_removed &&
		registry_is_barred(r, record->name, &record->peer))
		return false;
	if (registry_may_operate(r, record->name, from))
		return true;
	if (ends_own_service(r, from, record))
		return true;
	if (registry_may_operate(r, record->name, &r->self))
		return false;
	return !reaches_voter(r); /* in a large cluster, it has only its neighbours; it merely displays the service */
}

void registry_set_description(struct registry *r, json_t *description)
{
	const bool has_changed = description != r->description && !json_equal(description, r->description);

	json_decref(r->description);
	r->description = json_incref(description);
	r->has_new_rights |= has_changed;
}
