/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/join_reports.h"

#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/invite.h"
#include "proto/p2pos/json.h"

static bool put_report(struct buf *out, const struct join_request *r)
{
	char address[MADDR_TEXT_MAX + 1];

	if (strlen(maddr_text(&r->from, address)) > JSON_TEXT_MAX)
		address[0] = '\0';
	return !buf_put_str(out, "{\"peer_id\":") && !message_put_peer(out, &r->peer) &&
	       !buf_put_str(out, ",\"name\":") && !message_put_string(out, bytes_str(r->name)) &&
	       !buf_put_str(out, ",\"address\":") && !message_put_string(out, bytes_str(address)) &&
	       !buf_put_str(out, ",\"first_seen\":") && !message_put_time(out, r->first_seen) &&
	       !buf_put_str(out, ",\"last_seen\":") && !message_put_time(out, r->last_seen) &&
	       !buf_put_str(out, r->was_member ? ",\"was_member\":true" : "") &&
	       !buf_put_str(out, r->is_non_voting ? ",\"non_voting\":true" : "") &&
	       !buf_put_str(out, r->lacks_key ? ",\"lacks_key\":true" : "") &&
	       !buf_printf(out, ",\"tries\":%u,\"connected\":%s,\"left\":%s}", r->tries,
		       r->is_connected ? "true" : "false", r->left ? "true" : "false");
}

int join_reports_print(struct buf *out, const struct join_reports *reports)
{
	bool fits = !buf_put_str(out, "{\"invites\":[],\"requests\":[");

	for (size_t i = 0; fits && i < reports->count; i++)
		fits = !buf_put_str(out, i ? "," : "") && put_report(out, &reports->at[i]);
	return fits ? buf_put_str(out, "]}") : P2P_ERR_TOO_LARGE;
}

static bool read_report(const json_t *o, struct join_request *ret)
{
	json_int_t tries = json_integer_value(json_object_get(o, "tries"));
	struct join_request r = {.tries = (unsigned)tries};
	struct bytes name, address;

	if (tries < 1 || tries > UINT32_MAX || message_peer(o, "peer_id", &r.peer) || peer_id_is_none(&r.peer) ||
		message_text(o, "name", NODE_NAME_SIZE - 1, &name) || (name.len && !metadata_name_is_valid(name)) ||
		message_text(o, "address", JSON_TEXT_MAX, &address) || (address.len && maddr_parse(address, &r.from)) ||
		message_time(o, "first_seen", &r.first_seen) || wall_is_zero(r.first_seen) ||
		message_time(o, "last_seen", &r.last_seen) || message_bool(o, "connected", false, &r.is_connected) ||
		message_bool(o, "left", false, &r.left) || message_bool(o, "was_member", false, &r.was_member) ||
		message_bool(o, "non_voting", false, &r.is_non_voting) ||
		message_bool(o, "lacks_key", false, &r.lacks_key))
		return false;
	if (name.len)
		(void)text_copy(r.name, sizeof(r.name), name); /* its length was checked */
	*ret = r;
	return true;
}

int join_reports_parse(struct bytes json, struct join_reports *ret)
{
	const json_t *list;
	json_t *o;
	int err = message_load(json, &INVITES_LIMITS, &o);

	if (err)
		return err;
	list = json_object_get(o, "requests");
	if (json_is_array(list))
		ret->count = 0;
	else
		err = P2P_ERR_NOT_FOUND;
	for (size_t i = 0; i < json_array_size(list) && i < JOIN_REQUESTS_MAX; i++)
		if (read_report(json_array_get(list, i), &ret->at[ret->count]))
			ret->count++;
	json_decref(o);
	return err;
}
