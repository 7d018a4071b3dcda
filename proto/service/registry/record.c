/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/registry/record.h"

#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"
#include "proto/p2pos/json.h"

#define TIME_MS_MAX INT64_C(253402300799000) /* the end of the year 9999 */

static const char *const kind_names[] = {
	[RECORD_CANDIDATE] = "candidate", [RECORD_PAUSE] = "pause", [RECORD_START] = "start",
		[RECORD_DISMISS] = "dismiss", [RECORD_ORDER] = "order", [RECORD_OUTAGE] = "outage", [RECORD_ORPHAN] = "orphan"};

const char *record_kind_name(enum record_kind kind)
{
	return kind_names[kind];
}

static bool read_number(const json_t *object, const char *key, int64_t max, uint64_t *ret)
{
	const json_t *value = json_object_get(object, key);

	*ret = (uint64_t)json_integer_value(value);
	return json_is_integer(value) && *ret <= (uint64_t)max;
}

static bool read_peer(const json_t *object, const char *key, struct peer_id *ret)
{
	return message_peer(object, key, ret) == 0 && !peer_id_is_none(ret);
}

static bool read_failover(const json_t *object, struct failover *f)
{
	uint64_t gap_ms;

	f->gap_ms = read_number(object, "gap_ms", LEASE_NUMBER_MAX, &gap_ms) ? (int64_t)gap_ms : -1;
	(void)report_cause_parse(json_string_value(json_object_get(object, "cause")), &f->cause); /* or it stays unknown */
	return read_number(object, "token", LEASE_NUMBER_MAX, &f->token) &&
	       read_number(object, "time_ms", TIME_MS_MAX, &f->time_ms) && read_peer(object, "from", &f->from) &&
	       read_peer(object, "to", &f->to);
}

static bool read_start(const json_t *object, struct record *r)
{
	const json_t *list = json_object_get(object, "failovers");

	for (; r->failover_count < json_array_size(list) && r->failover_count < RECORD_FAILOVERS_MAX;
		r->failover_count++)
		if (!read_failover(json_array_get(list, r->failover_count), &r->failovers[r->failover_count]))
			return false;
	return read_number(object, "token", LEASE_NUMBER_MAX, &r->token) &&
	       read_number(object, "time_ms", TIME_MS_MAX, &r->time_ms);
}

static bool read_outage(const json_t *object, struct record_outage *o)
{
	if (!report_read_reason(object, o->reason))
		return false;
	/* A cause of a later release stays unknown. */
	(void)report_cause_parse(json_string_value(json_object_get(object, "cause")), &o->cause);
	o->has_ended = json_object_get(object, "gap_ms") != NULL;
	if (o->has_ended && !read_number(object, "gap_ms", TIME_MS_MAX, &o->gap_ms))
		return false;
	if (message_peer(object, "subject", &o->subject) || message_bool(object, "stopped", false, &o->was_stopped))
		return false;
	return read_number(object, "since_ms", TIME_MS_MAX, &o->since_ms);
}

static bool read_body(const json_t *object, struct record *r)
{
	struct report_error error;

	switch (r->kind) {
	case RECORD_CANDIDATE: return report_parse(object, true, &r->report, &error) == 0;
	case RECORD_PAUSE: return message_bool(object, "paused", false, &r->is_paused) == 0;
	case RECORD_START: return read_start(object, r);
	case RECORD_OUTAGE: return read_outage(object, &r->outage);
	case RECORD_ORDER:
		return message_bool(object, "stopped", false, &r->is_stopped) == 0 &&
		       read_number(object, "token", LEASE_NUMBER_MAX, &r->token);
	case RECORD_ORPHAN: return true;
	case RECORD_DISMISS: return read_number(object, "token", LEASE_NUMBER_MAX, &r->token);
	}
	return false;
}

int record_parse(json_t *object, struct record *ret)
{
	const char *kind = json_string_value(json_object_get(object, "kind"));
	const size_t kind_count = sizeof(kind_names) / sizeof(kind_names[0]);
	char text[RECORD_BYTES_MAX];
	struct record r = {0};
	struct bytes name;
	size_t len, k = 0;

	if (!kind)
		return P2P_ERR_INVALID;
	while (k < kind_count && strcmp(kind, kind_names[k]) != 0)
		k++;
	if (k == kind_count)
		return P2P_ERR_UNSUPPORTED;
	r.kind = (enum record_kind)k;
	if (message_text(object, "service", JSON_TEXT_MAX, &name) || !lease_name_is_valid(name) ||
		!read_peer(object, "peer", &r.peer) || !read_number(object, "seq", LEASE_NUMBER_MAX, &r.seq) ||
		message_bool(object, "removed", false, &r.is_removed) || (!r.is_removed && !read_body(object, &r)))
		return P2P_ERR_INVALID;
	(void)text_copy(r.name, sizeof(r.name), name); /* a valid name fits */
	len = json_dumpb(object, text, sizeof(text), JSON_COMPACT | JSON_SORT_KEYS);
	if (len == 0 || len > sizeof(text))
		return P2P_ERR_TOO_LARGE;
	r.text = xstrndup(text, len);
	r.json = json_incref(object);
	r.author = json_string_value(json_object_get(object, "author"));
	r.seen = json_is_object(json_object_get(object, "seen")) ? json_object_get(object, "seen") : NULL;
	r.resources = resource_list_parse(r.report.summary, r.report.resources);
	*ret = r;
	return 0;
}

void record_deinit(struct record *r)
{
	free(r->text);
	json_decref(r->json);
	resource_list_deinit(&r->resources);
	*r = (struct record){0};
}

static json_t *encode_start(const struct record *r)
{
	char from[PEER_ID_TEXT_SIZE], to[PEER_ID_TEXT_SIZE];
	json_t *list = json_array();

	for (size_t i = 0; i < r->failover_count; i++) {
		const struct failover *f = &r->failovers[i];

		json_array_append_new(list,
			json_pack("{s:I, s:I, s:s, s:s, s:s, s:o*}", "token", (json_int_t)f->token, "time_ms",
				(json_int_t)f->time_ms, "from", peer_id_text(&f->from, from), "to",
				peer_id_text(&f->to, to),
				"cause", report_cause_name(f->cause), "gap_ms",
				f->gap_ms < 0 ? NULL : json_integer(f->gap_ms)));
	}
	return json_pack("{s:I, s:I, s:o}", "token", (json_int_t)r->token, "time_ms", (json_int_t)r->time_ms,
		"failovers", list);
}

static json_t *encode_outage(const struct record_outage *o)
{
	char subject[PEER_ID_TEXT_SIZE];

	return json_pack("{s:I, s:s, s:s*, s:s, s:o*, s:o*}", "since_ms", (json_int_t)o->since_ms, "cause",
		report_cause_name(o->cause), "subject",
		peer_id_is_none(&o->subject) ? NULL : peer_id_text(&o->subject, subject), "reason", o->reason, "gap_ms",
		o->has_ended ? json_integer((json_int_t)o->gap_ms) : NULL, "stopped",
		o->was_stopped ? json_true() : NULL);
}

static json_t *encode_body(const struct record *r)
{
	switch (r->kind) {
	case RECORD_CANDIDATE: return report_encode(&r->report);
	case RECORD_PAUSE: return json_pack("{s:b}", "paused", r->is_paused);
	case RECORD_START: return encode_start(r);
	case RECORD_OUTAGE: return encode_outage(&r->outage);
	case RECORD_ORDER: return json_pack("{s:b, s:I}", "stopped", r->is_stopped, "token", (json_int_t)r->token);
	case RECORD_ORPHAN: return json_object();
	case RECORD_DISMISS: break;
	}
	return json_pack("{s:I}", "token", (json_int_t)r->token);
}

json_t *record_encode(const struct record *r)
{
	json_t *object = r->is_removed ? json_pack("{s:b}", "removed", true) : encode_body(r);
	char peer[PEER_ID_TEXT_SIZE];

	json_object_update_new(object, json_pack("{s:s, s:s, s:s, s:I}", "kind", kind_names[r->kind], "service",
		r->name,
					       "peer", peer_id_text(&r->peer, peer), "seq", (json_int_t)r->seq));
	if (r->author && !r->is_removed)
		json_object_set_new(object, "author", json_string(r->author));
	if (r->seen && !r->is_removed)
		json_object_set(object, "seen", r->seen);
	return object;
}

int record_compare(const struct record *a, const struct record *b)
{
	if (a->seq != b->seq)
		return a->seq > b->seq ? 1 : -1;
	return strcmp(a->text, b->text);
}
