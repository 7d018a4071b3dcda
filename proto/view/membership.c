/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/membership.h"

#include <string.h>

#include "proto/p2pos/history.h"
#include "proto/trust/admin_record.h"
#include "proto/view/membership.inc"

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

static void derive_history(const struct view_reader *r, struct view_history *h)
{
	(void)view_read_texts(r, "revoked_admins", VIEW_REQUIRED);
	for (size_t i = 0; i < json_array_size(h->snapshots); i++)
		(void)read_history_entry(view_open_item(r, "snapshots", i));
	if (view_read_count(r, "lost", VIEW_REQUIRED) > 0)
		h->lost_hash = read_history_entry(view_open_item(r, "lost", 0)).hash;
}

struct view_history_entry view_get_history_entry(const struct view_history *h, size_t i)
{
	return read_history_entry(view_open(json_array_get(h->snapshots, i), &(struct view_error){0}));
}

bool view_has_other_admin(const struct view_history *h, const char *admin_id)
{
	for (size_t i = 0; i < json_array_size(h->admins); i++) {
		const struct view_reader r = view_open(json_array_get(h->admins, i), &(struct view_error){0});
		const char *state = view_read_text(&r, "state", VIEW_REQUIRED);

		if (view_is_same(view_read_text(&r, "peer_id", VIEW_REQUIRED), admin_id))
			continue;
		if (view_is_same(view_read_text(&r, "role", VIEW_OPTIONAL), ADMIN_ROLE_APPROVER))
			continue;
		if (view_is_same(state, admin_state_name(ADMIN_VALID)) ||
			view_is_same(state, admin_state_name(ADMIN_EXPIRING)))
			return true;
	}
	return false;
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
	struct view_invite v = {.json = reply, .is_syncing = view_read_flag(&r, "syncing", VIEW_REQUIRED)};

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
		v.members = view_read_count(&entry, "members", VIEW_REQUIRED);
		v.is_non_voting = !view_read_flag(&entry, "voting", VIEW_REQUIRED);
		v.is_open = view_is_same(v.state, "open");
	}
	return VIEW_FINISH(&r, ret, v);
}

const char *view_read_invite_id(const json_t *reply)
{
	const struct view_reader r = view_open(reply, &(struct view_error){0});
	const struct view_reader invite = view_open_field(&r, "invite", VIEW_REQUIRED);

	return view_read_text(&invite, "id", VIEW_REQUIRED);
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

		/* After the expiry, the invited server is refused, so a thief's request would not be one too many. */
		if (!view_is_same(view_read_text(&entry, "state", VIEW_REQUIRED), "open"))
			continue;
		if (view_has_value(&entry, "used") && uses > used &&
			json_array_size(pending) <= (size_t)uses - (size_t)used)
			json_array_extend(peers, pending);
	}
	return peers;
}

static void derive_requests(const struct view_reader *r, struct view_requests *q)
{
	for (size_t i = 0; i < json_array_size(q->joining); i++)
		(void)read_request(view_open_item(r, "pending", i));
	for (size_t i = 0; i < json_array_size(q->leaving); i++)
		(void)read_request(view_open_item(r, "leaving", i));
}

struct view_request view_get_request(const json_t *list, size_t i)
{
	return read_request(view_open(json_array_get(list, i), &(struct view_error){0}));
}

static void derive_plan(const struct view_reader *r, struct view_plan *p)
{
	const struct view_reader draft = view_open_field(r, "draft", VIEW_REQUIRED);
	const char *hash = view_read_text(&draft, "base_hash", VIEW_OPTIONAL);

	p->base_hash = hash && *hash ? json_object_get(draft.object, "base_hash") : NULL;
	view_check_items(r, "warnings", "type");
	view_check_items(r, "warnings", "text");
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
