/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/view/lease.h"

#include "proto/view/lease.inc"

enum leases_state view_parse_leases_state(const char *name)
{
	if (view_is_same(name, "none"))
		return LEASES_NOT_WANTED;
	if (view_is_same(name, "held"))
		return LEASES_HELD;
	if (view_is_same(name, "ending"))
		return LEASES_ENDING;
	return LEASES_WAITING;
}

enum leases_why view_parse_leases_why(const char *name)
{
#define X(id, code, text)                                                                                              \
	if (view_is_same(name, code))                                                                                  \
		return LEASES_WHY_##id;
	LEASES_WHYS(X)
#undef X
	return LEASES_WHY_NONE;
}

/* No work may start without a fencing token. */
static void derive_lease(const struct view_reader *r, struct view_lease *l)
{
	l->token = (uint64_t)view_read_number(r, "token", l->here == LEASES_HELD ? VIEW_REQUIRED : VIEW_NULLABLE);
}

int view_decode_lease_renewal(const json_t *reply, struct view_lease *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(reply, ret_error);
	struct view_lease l = {.json = reply};

	l.token = (uint64_t)view_read_number(&r, "token", VIEW_NULLABLE);
	l.here = l.token ? LEASES_HELD : LEASES_WAITING;
	l.left_ms = view_read_number(&r, "left_ms", VIEW_REQUIRED);
	l.hard_ms = view_read_number(&r, "hard_ms", VIEW_REQUIRED);
	l.waited_ms = view_read_number(&r, "waited_ms", VIEW_REQUIRED);
	l.is_pinned = view_read_flag(&r, "pinned", VIEW_REQUIRED);
	l.promise = view_read_text(&r, "promise", VIEW_NULLABLE);
	return VIEW_FINISH(&r, ret, l);
}

static void read_event(const struct view_reader *r, struct view_lease_event *e)
{
	e->lease = view_read_text(r, "lease", VIEW_REQUIRED);
	e->is_wanted = view_is_same(view_read_text(r, "action", VIEW_REQUIRED), "wanted");
	if (!e->is_wanted)
		return;
	e->successor_id = view_read_text(r, "peer_id", VIEW_NULLABLE);
	/* This event has no reason code. */
	e->is_drained = view_is_same(view_read_text(r, "reason", VIEW_NULLABLE), leases_why_text(LEASES_WHY_DRAINED));
}

int view_decode_lease_event(const json_t *event, struct view_lease_event *ret, struct view_error *ret_error)
{
	struct view_reader r = view_open(event, ret_error);
	struct view_lease_event e = {0};

	if (view_is_same(view_read_text(&r, "type", VIEW_REQUIRED), "lease"))
		read_event(&r, &e);
	return VIEW_FINISH(&r, ret, e);
}

struct view_lease_refusal view_read_lease_refusal(const json_t *data)
{
	return (struct view_lease_refusal){.is_node_full = json_object_get(data, "limit") != NULL,
		.is_queue_full = json_object_get(data, "queue_limit") != NULL};
}
