/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/peer.h"

#include "proto/rpc/events.h"
#include "proto/view/peer.inc"

struct view_peer view_read_peer(const json_t *entry)
{
	const struct view_reader r = view_open(entry, &(struct view_error){0});
	const char *id = view_read_text(&r, "peer_id", VIEW_OPTIONAL);

	return (struct view_peer){.id = id ? id : "",
		.name = event_name(entry, "peer_id"),
		.address = view_read_text(&r, "address", VIEW_OPTIONAL),
		.invitation = view_read_text(&r, "invitation", VIEW_OPTIONAL),
		.is_offline = view_is_same(view_read_text(&r, "state", VIEW_OPTIONAL), "offline")};
}

json_t *view_read_addresses(const json_t *reply)
{
	const json_t *member = json_object_get(reply, "member");

	return member ? json_object_get(member, "addresses") : json_object_get(reply, "announce");
}

struct view_contact view_read_contact(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});
	const struct view_reader contact = view_open_field(&r, "contact", VIEW_REQUIRED);

	return (struct view_contact){.json = contact.object,
		.peer_id = view_read_text(&contact, "peer_id", VIEW_REQUIRED),
		.answer = view_read_text(&contact, "answer", VIEW_OPTIONAL),
		.relay = view_read_text(&r, "relay", VIEW_OPTIONAL),
		.needs_answer = !json_is_false(json_object_get(reply, "invited"))};
}
