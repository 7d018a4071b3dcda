/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/membership.h"

#include <string.h>

#include "proto/p2pos/history.h"

int view_decode_trust(const json_t *report, struct view_trust *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(report, ret_error);
	struct view_trust t = {.has_old_revocations = view_read_flag(&r, "old_revocations", VIEW_REQUIRED)};

	for (size_t i = 0; i < view_read_count(&r, "system_keys", VIEW_REQUIRED); i++) {
		const struct view_reader entry = view_open_item(&r, "system_keys", i);
		const char *text = view_read_text(&entry, "public_key", VIEW_REQUIRED);
		struct key_public key;

		if (!view_read_flag(&entry, "local", VIEW_REQUIRED))
			continue;
		if (!text || key_public_parse_text(bytes_str(text), &key) || system_keys_add(&t.keys, &key)) {
			t.is_usable = false;
			break;
		}
		if (view_is_same(view_read_text(&entry, "state", VIEW_REQUIRED), "current")) {
			t.current = key;
			t.is_usable = true;
		}
	}
	return VIEW_FINISH(&r, ret, t);
}

int view_decode_export(const json_t *reply, struct view_export *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_export e = {.snapshot = view_open_field(&r, "snapshot", VIEW_REQUIRED).object,
		.hash = view_read_text(&r, "hash", VIEW_REQUIRED)};

	return VIEW_FINISH(&r, ret, e);
}

static struct view_history_entry read_history_entry(struct view_reader r)
{
	return (struct view_history_entry){.issuer = view_read_text(&r, "issuer_peer_id", VIEW_REQUIRED),
		.hash = view_read_text(&r, "hash", VIEW_REQUIRED),
		.accepted_at = view_read_text(&r, "accepted_at", VIEW_OPTIONAL),
		.is_local = view_is_same(view_read_text(&r, "source", VIEW_OPTIONAL), "local"),
		.is_revoked = view_read_flag(&r, "revoked", VIEW_OPTIONAL)};
}

int view_decode_history(const json_t *reply, struct view_history *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_reader reserved = view_open_field(&r, "dated_ahead", VIEW_OPTIONAL);
	struct view_history h = {.snapshots = view_read_array(&r, "snapshots", VIEW_REQUIRED),
		.reserved = reserved.object,
		.reserved_reset = view_read_number(&reserved, "reset", VIEW_OPTIONAL),
		.revoked = view_read_texts(&r, "revoked_admins", VIEW_OPTIONAL),
		.admins = view_read_array(&r, "admins", VIEW_OPTIONAL)};

	for (size_t i = 0; i < json_array_size(h.snapshots); i++)
		(void)read_history_entry(view_open_item(&r, "snapshots", i));
	if (view_read_count(&r, "lost", VIEW_OPTIONAL) > 0)
		h.lost_hash = read_history_entry(view_open_item(&r, "lost", 0)).hash;
	return VIEW_FINISH(&r, ret, h);
}

struct view_history_entry view_get_history_entry(const struct view_history *h, size_t i)
{
	return read_history_entry(view_open(json_array_get(h->snapshots, i), &(struct view_error){0}));
}

bool view_ends_healthy(const json_t *reply)
{
	const json_t *events = json_object_get(reply, "events");
	struct history_event e;

	for (size_t i = json_array_size(events); i-- > 0;)
		if (history_event_read(json_array_get(events, i), &e) == 0 && e.kind == HISTORY_STATE)
			return view_is_same(e.to, "healthy");
	return false;
}

int view_decode_invite(json_t *reply, const char *prefix, struct view_invite *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	struct view_invite v = {.json = reply, .is_syncing = view_read_flag(&r, "syncing", VIEW_OPTIONAL)};

	for (size_t i = 0; i < view_read_count(&r, "invites", VIEW_REQUIRED); i++) {
		const struct view_reader entry = view_open_item(&r, "invites", i);
		const char *id = view_read_text(&entry, "id", VIEW_REQUIRED);
		const int64_t uses = view_read_number(&entry, "uses", VIEW_REQUIRED);
		const int64_t used = view_read_number(&entry, "used", VIEW_REQUIRED);

		if (!id || strncmp(id, prefix, strlen(prefix)) != 0)
			continue;
		v.match_count++;
		v.id = id;
		v.state = view_read_text(&entry, "state", VIEW_REQUIRED);
		v.pending = view_read_texts(&entry, "pending", VIEW_REQUIRED);
		v.uses_left = uses > used ? (size_t)uses - (size_t)used : 0;
		v.members = view_read_count(&entry, "members", VIEW_OPTIONAL);
		v.is_non_voting = view_has_value(&entry, "voting") && !view_read_flag(&entry, "voting", VIEW_REQUIRED);
		v.is_open = view_is_same(v.state, "open");
		v.knows_members = view_has_value(&entry, "members");
	}
	return VIEW_FINISH(&r, ret, v);
}

json_t *view_list_invited(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});
	json_t *peers = json_array();

	for (size_t i = 0; i < view_read_count(&r, "invites", VIEW_REQUIRED); i++) {
		const struct view_reader entry = view_open_item(&r, "invites", i);
		json_t *pending = view_read_texts(&entry, "pending", VIEW_REQUIRED);
		const int64_t uses = view_read_number(&entry, "uses", VIEW_REQUIRED);
		const int64_t used = view_read_number(&entry, "used", VIEW_REQUIRED);

		if (view_has_value(&entry, "used") && uses > used &&
			json_array_size(pending) <= (size_t)uses - (size_t)used)
			json_array_extend(peers, pending);
	}
	return peers;
}

static struct view_request read_request(struct view_reader r)
{
	return (struct view_request){.peer_id = view_read_text(&r, "peer_id", VIEW_REQUIRED),
		.invite_id = view_read_text(&r, "invite_id", VIEW_OPTIONAL),
		.is_online = view_read_flag(&r, "online", VIEW_OPTIONAL)};
}

int view_decode_requests(const json_t *reply, struct view_requests *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_requests q = {.joining = view_read_array(&r, "pending", VIEW_REQUIRED),
		.leaving = view_read_array(&r, "leaving", VIEW_OPTIONAL)};

	for (size_t i = 0; i < json_array_size(q.joining); i++)
		(void)read_request(view_open_item(&r, "pending", i));
	for (size_t i = 0; i < json_array_size(q.leaving); i++)
		(void)read_request(view_open_item(&r, "leaving", i));
	return VIEW_FINISH(&r, ret, q);
}

struct view_request view_get_request(const json_t *list, size_t i)
{
	return read_request(view_open(json_array_get(list, i), &(struct view_error){0}));
}

int view_decode_plan(const json_t *reply, struct view_plan *ret, struct view_error *ret_error)
{
	const struct view_reader r = view_open(reply, ret_error);
	const struct view_reader draft = view_open_field(&r, "draft", VIEW_REQUIRED);
	const char *hash = view_read_text(&draft, "base_hash", VIEW_OPTIONAL);
	const struct view_plan p = {.base_hash = hash && *hash ? json_object_get(draft.object, "base_hash") : NULL,
		.added = view_read_array(&r, "added", VIEW_REQUIRED),
		.removed = view_read_array(&r, "removed", VIEW_REQUIRED),
		.added_non_voting = view_read_array(&r, "added_non_voting", VIEW_OPTIONAL),
		.promoted = view_read_array(&r, "promoted", VIEW_OPTIONAL),
		.demoted = view_read_array(&r, "demoted", VIEW_OPTIONAL),
		.warnings = view_read_array(&r, "warnings", VIEW_REQUIRED),
		.stays_healthy = view_is_same(view_read_text(&r, "state_after", VIEW_REQUIRED), "healthy")};

	for (size_t i = 0; i < json_array_size(p.warnings); i++) {
		const struct view_reader warning = view_open_item(&r, "warnings", i);

		(void)view_read_text(&warning, "type", VIEW_REQUIRED);
		(void)view_read_text(&warning, "text", VIEW_REQUIRED);
	}
	return VIEW_FINISH(&r, ret, p);
}

struct view_plan view_read_plan(const json_t *reply)
{
	struct view_plan p = {0};

	(void)view_decode_plan(reply, &p, &(struct view_error){0});
	return p;
}

const char *view_read_rejection(const json_t *reply)
{
	const char *message = json_string_value(json_object_get(reply, "message"));

	if (json_is_true(json_object_get(reply, "valid")))
		return NULL;
	return message ? message : "-";
}

const char *view_read_approver_problem(const json_t *reply)
{
	return json_string_value(json_object_get(reply, "problem"));
}

struct view_approver_alert view_read_approver_alert(const json_t *reply)
{
	const json_t *alert = json_object_get(reply, "alert");

	return (struct view_approver_alert){
		json_string_value(json_object_get(alert, "type")), json_string_value(json_object_get(alert, "text"))};
}

struct view_confirmation view_read_confirmation(const json_t *reply)
{
	return (struct view_confirmation){.is_confirmed = json_is_true(json_object_get(reply, "confirmed")),
		.why_not = json_string_value(json_object_get(reply, "unconfirmed_because"))};
}
