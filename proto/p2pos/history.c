/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/history.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/base/rfc3339.h"
#include "proto/base/text.h"
#include "proto/p2pos/history_problem.h"
#include "proto/p2pos/json.h"

#define TOKEN_PREFIX " token=" /* part of the released text of a change */
#define UNCLEAN      "after an unclean shutdown (killed, crashed or lost power)"
#define DOWN_PREFIX  UNCLEAN ", down for up to "
#define DOWN_MS_MAX  INT64_C(1000000000000) /* 31 years; a longer time comes from a wrong clock, and is ignored */

static const char *const kinds[] = {
	[HISTORY_STATE] = "state", [HISTORY_PRESENCE] = "presence", [HISTORY_SNAPSHOT] = "snapshot"};

/* ---- values ---- */

static bool is_printable(const char *text)
{
	while (*text >= 0x20 && *text < 0x7f)
		text++;
	return *text == '\0';
}

/* The text may come from another node, so control characters are escaped before they can reach a terminal. */
static json_t *text_value(const char *text)
{
	struct buf safe = BUF_INIT;
	json_t *v;

	if (!text || !text[0])
		return json_null();
	if (is_printable(text))
		(void)buf_put(&safe, bytes_head(bytes_str(text), HISTORY_TEXT_MAX));
	else
		(void)text_escape(&safe, bytes_str(text), HISTORY_TEXT_MAX / 4);
	v = json_string(buf_cstr(&safe));
	buf_deinit(&safe);
	return v;
}

static json_t *time_value(wall_t t, bool exact)
{
	char text[RFC3339_SIZE];

	if (wall_is_zero(t))
		return json_null();
	if (!exact)
		t.nsec -= t.nsec % NS_PER_MS;
	return json_string(rfc3339_text(t, text));
}

static json_t *peer_value(const struct peer_id *id)
{
	char text[PEER_ID_TEXT_SIZE];

	return peer_id_is_none(id) ? json_null() : json_string(peer_id_text(id, text));
}

static const char *text_in(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text && text[0] ? text : NULL;
}

static int read_uint(const json_t *o, const char *key, uint64_t *ret)
{
	const json_t *v = json_object_get(o, key);

	if (v && (!json_is_integer(v) || json_integer_value(v) < 0))
		return P2P_ERR_INVALID;
	*ret = (uint64_t)json_integer_value(v);
	return 0;
}

/* ---- events ---- */

const char *history_unclean_text(int64_t down_ms, char to[HISTORY_TEXT_MAX])
{
	if (down_ms > 0)
		(void)snprintf(to, HISTORY_TEXT_MAX, DOWN_PREFIX "%lld ms", (long long)down_ms);
	else
		(void)snprintf(to, HISTORY_TEXT_MAX, UNCLEAN);
	return to;
}

int64_t history_read_down_ms(const char *reason)
{
	const size_t len = strlen(DOWN_PREFIX);
	int64_t ms = reason && strncmp(reason, DOWN_PREFIX, len) == 0 ? number_first(reason + len) : 0;

	return ms > 0 && ms <= DOWN_MS_MAX ? ms : 0;
}

const char *history_change_text(const struct history_change *c, char to[HISTORY_CHANGE_SIZE])
{
	char id[PEER_ID_TEXT_SIZE], gap[32] = "";
	int len = snprintf(to, HISTORY_CHANGE_SIZE, "%.64s" TOKEN_PREFIX "%llu", c->subject,
		(unsigned long long)c->token);

	if (c->gap_ms >= 0)
		(void)snprintf(gap, sizeof(gap), " gap_ms=%lld", (long long)c->gap_ms);
	if (!peer_id_is_none(&c->previous))
		len += snprintf(to + len, HISTORY_CHANGE_SIZE - (size_t)len, " from=%s",
			peer_id_text(&c->previous, id));
	if (c->commits)
		len += snprintf(
			to + len, HISTORY_CHANGE_SIZE - (size_t)len, " commits=%llu", (unsigned long long)c->commits);
	if (c->wal_bytes)
		len += snprintf(to + len, HISTORY_CHANGE_SIZE - (size_t)len, " wal_bytes=%llu",
			(unsigned long long)c->wal_bytes);
	if (c->cause)
		(void)snprintf(to + len, HISTORY_CHANGE_SIZE - (size_t)len, " cause=%s%s", c->cause, gap);
	return to;
}

size_t history_measure_change_key(const char *reason)
{
	const char *token = reason ? strstr(reason, TOKEN_PREFIX) : NULL;

	return token ? (size_t)(token + 1 - reason) + strcspn(token + 1, " ") : 0;
}

static json_t *change_field(const char *reason, const char *prefix, bool is_number)
{
	const char *at = strstr(reason, prefix);

	if (!at)
		return json_null();
	at += strlen(prefix);
	return is_number ? json_integer(number_first(at)) : json_stringn(at, strcspn(at, " "));
}

const char *history_run_text(const struct history_run *r, char to[HISTORY_CHANGE_SIZE])
{
	char result[80] = "unknown";

	if (r->has_result)
		(void)snprintf(result, sizeof(result), "%s exit_code=%d duration_ms=%lld",
			r->exit_code ? "failed" : "succeeded", r->exit_code, (long long)r->duration_ms);
	(void)snprintf(to, HISTORY_CHANGE_SIZE, "%.64s" TOKEN_PREFIX "%lld outcome=%s", r->job,
		(long long)r->started_ms, result);
	return to;
}

json_t *history_run_json(const char *text)
{
	return json_pack("{s:o, s:o, s:o, s:o, s:o}", "subject", change_field(text, "", false), "token",
		change_field(text, TOKEN_PREFIX, true), "outcome", change_field(text, " outcome=", false), "exit_code",
		change_field(text, " exit_code=", true), "duration_ms", change_field(text, " duration_ms=", true));
}

/* Reads the event's own `reason`, which is already safe to print. */
static void add_change_fields(json_t *event)
{
	const char *what = text_in(event, "what"), *reason = text_in(event, "reason");
	struct history_problem p;

	if (what && reason && strncmp(what, "problem", 7) == 0 && history_read_problem(bytes_str(reason), &p))
		json_object_update_new(event, json_pack("{s:s, s:s*, s:s}", "cause", p.code, "subject",
						      p.subject[0] ? p.subject : NULL, "text", p.text));
	if (what && reason && strncmp(what, "operation", 9) == 0) /* "METHOD[!][ OBJECT]" */
		json_object_update_new(event, json_pack("{s:s%, s:o*, s:s*}", "method", reason, strcspn(reason, "! "),
						      "forced", reason[strcspn(reason, "! ")] == '!' ? json_true() : NULL,
						      "subject", strchr(reason, ' ') ? strchr(reason, ' ') + 1 : NULL));
	if (what && reason && strcmp(what, "holder_failed") == 0 && strchr(reason, ' ')) /* "SERVICE ERROR" */
		json_object_update_new(event, json_pack("{s:o, s:s}", "subject", change_field(reason, "", false),
						      "text", strchr(reason, ' ') + 1));
	if (what && reason && strcmp(what, "job_run") == 0)
		json_object_update_new(event, history_run_json(reason));
	if (what && reason && strcmp(what, "service_discarded") == 0)
		json_object_update_new(
			event, json_pack("{s:o, s:o}", "commits", change_field(reason, " commits=", true), "wal_bytes",
				       change_field(reason, " wal_bytes=", true)));
	if (!what || !reason ||
		(strncmp(what, "service_", 8) != 0 && strcmp(what, "lease_moved") != 0 &&
			strcmp(what, "lease_no_holder") != 0))
		return;
	json_object_update_new(
		event, json_pack("{s:o, s:o, s:o, s:o, s:o}", "subject", change_field(reason, "", false), "token",
			       change_field(reason, TOKEN_PREFIX, true), "previous",
			       change_field(reason, " from=", false), "cause", change_field(reason, " cause=", false),
			       "gap_ms", change_field(reason, " gap_ms=", true)));
}

bool history_is_routine(const char *what, const char *reason)
{
	if (!what)
		return false;
	if (strcmp(what, "job_run") == 0)
		return reason && strstr(reason, " outcome=succeeded");
	if (strcmp(what, "lease_moved") == 0)
		return reason && strstr(reason, " cause=released");
	return strcmp(what, "lease_taken") == 0 || strcmp(what, "lease_given") == 0 ||
	       strcmp(what, "lease_refused") == 0 || strcmp(what, "lease_finished") == 0;
}

json_t *history_event_json(const struct history_event *e, bool exact)
{
	json_t *at = time_value(e->at, exact), *o;

	switch (e->kind) {
	case HISTORY_STATE:
		return json_pack("{s:o, s:s, s:o, s:o, s:o, s:I, s:I}", "at", at, "kind", kinds[e->kind], "from",
			text_value(e->from), "to", text_value(e->to), "reason", text_value(e->reason), "online",
			(json_int_t)e->online, "members", (json_int_t)e->members);
	case HISTORY_PRESENCE:
		o = json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:o}", "at", at, "kind", kinds[e->kind], "peer_id",
			peer_value(&e->peer), "what", text_value(e->what), "address", text_value(e->address),
			"rtt_ms", e->rtt_ms < 0 ? json_null() : json_real(e->rtt_ms), "reason",
			text_value(e->reason));
		add_change_fields(author_add_fields(o, e->author));
		if (history_read_down_ms(e->reason))
			json_object_set_new(o, "down_ms", json_integer(history_read_down_ms(e->reason)));
		if (history_is_routine(e->what, e->reason))
			json_object_set_new(o, "routine", json_true());
		if (e->seq)
			json_object_set_new(o, "seq", json_integer((json_int_t)e->seq));
		return o;
	case HISTORY_SNAPSHOT:
		return json_pack("{s:o, s:s, s:o, s:o, s:o, s:I, s:o, s:o}", "at", at, "kind", kinds[e->kind],
			"action", text_value(e->what), "issued_at", time_value(e->issued_at, true),
			"issuer_peer_id", peer_value(&e->peer), "members", (json_int_t)e->members, "hash",
			text_value(e->hash), "source", text_value(e->source));
	}
	return at;
}

int history_event_read(const json_t *o, struct history_event *ret)
{
	const char *kind = text_in(o, "kind");
	const json_t *rtt = json_object_get(o, "rtt_ms");
	struct history_event e = {.rtt_ms = json_is_number(rtt) ? json_number_value(rtt) : -1};
	size_t k = 0;

	while (kind && k < sizeof(kinds) / sizeof(kinds[0]) && strcmp(kinds[k], kind) != 0)
		k++;
	if (!kind || k == sizeof(kinds) / sizeof(kinds[0]))
		return P2P_ERR_INVALID;
	e.kind = (enum history_kind)k;
	e.from = text_in(o, "from");
	e.to = text_in(o, "to");
	e.reason = text_in(o, "reason");
	e.change_key_len = history_measure_change_key(e.reason);
	e.what = text_in(o, e.kind == HISTORY_SNAPSHOT ? "action" : "what");
	e.address = text_in(o, "address");
	e.author = author_read_fields(o);
	e.hash = text_in(o, "hash");
	e.source = text_in(o, "source");
	if (message_time(o, "at", &e.at) || wall_is_zero(e.at) || message_time(o, "issued_at", &e.issued_at) ||
		message_peer(o, e.kind == HISTORY_SNAPSHOT ? "issuer_peer_id" : "peer_id", &e.peer) ||
		read_uint(o, "online", &e.online) || read_uint(o, "members", &e.members) ||
		read_uint(o, "seq", &e.seq) ||
		!(e.kind == HISTORY_STATE ? e.to : e.what))
		return P2P_ERR_INVALID;
	*ret = e;
	return 0;
}

/* ---- messages ---- */

/* Appends the document and a newline, and frees the document. */
static int put_document(struct buf *out, json_t *take_doc)
{
	char *text = json_dumps(take_doc, JSON_COMPACT);
	size_t start = out->len;
	int err = text ? buf_put_str(out, text) : P2P_ERR_INVALID;

	if (!err)
		err = buf_put_u8(out, '\n');
	if (err)
		buf_truncate(out, start);
	free(text);
	json_decref(take_doc);
	return err;
}

int history_request_encode(struct buf *out, const struct history_request *q)
{
	json_t *o = json_object();

	if (!wall_is_zero(q->since))
		json_object_set_new(o, "since", time_value(q->since, true));
	if (!wall_is_zero(q->until))
		json_object_set_new(o, "until", time_value(q->until, true));
	if (q->limit)
		json_object_set_new(o, "limit", json_integer((json_int_t)q->limit));
	if (q->links)
		json_object_set_new(o, "links", json_true());
	if (q->problems)
		json_object_set_new(o, "problems", json_true());
	if (q->limits_routine)
		json_object_set_new(o, "max_routine", json_integer((json_int_t)q->max_routine));
	if (q->filter.peer[0])
		json_object_set_new(o, "peer", json_string(q->filter.peer));
	if (q->filter.service[0])
		json_object_set_new(o, "service", json_string(q->filter.service));
	if (q->hook[0])
		json_object_set_new(o, "hook", json_string(q->hook));
	return put_document(out, o);
}

int history_request_parse(struct bytes json, struct history_request *ret)
{
	struct history_request q = {0};
	uint64_t limit = 0;
	json_t *o;
	int err = message_load(json, &HISTORY_REQUEST_LIMITS, &o);

	if (err)
		return err;
	err = message_time(o, "since", &q.since);
	if (!err)
		err = message_time(o, "until", &q.until);
	if (!err)
		err = read_uint(o, "limit", &limit);
	if (!err)
		err = message_bool(o, "links", false, &q.links);
	if (!err)
		err = message_bool(o, "problems", false, &q.problems);
	if (!err)
		err = read_uint(o, "max_routine", &q.max_routine);
	if (!err)
		err = message_text_cut(o, "peer", q.filter.peer, sizeof(q.filter.peer));
	if (!err)
		err = message_text_cut(o, "service", q.filter.service, sizeof(q.filter.service));
	if (!err)
		err = message_text_cut(o, "hook", q.hook, sizeof(q.hook));
	if (!err && q.hook[0] && !claims_hook_is_valid(q.hook))
		err = P2P_ERR_INVALID;
	q.limits_routine = json_object_get(o, "max_routine") != NULL;
	json_decref(o);
	if (err)
		return err;
	q.limit = limit > HISTORY_PAGE_EVENTS_MAX ? HISTORY_PAGE_EVENTS_MAX : (size_t)limit;
	*ret = q;
	return 0;
}

static json_t *copy_text(const json_t *o, const char *key)
{
	return text_value(json_string_value(json_object_get(o, key)));
}

static json_t *find_same_code(const json_t *list, const json_t *problem)
{
	json_t *entry;
	size_t i;

	json_array_foreach (list, i, entry)
		if (json_equal(json_object_get(entry, "code"), json_object_get(problem, "code")))
			return entry;
	return NULL;
}

static bool has_text(const json_t *o, const char *key)
{
	const char *text = json_string_value(json_object_get(o, key));

	return text && text[0];
}

json_t *history_summarize_problems(const json_t *problems)
{
	json_t *list = json_is_array(problems) ? json_array() : NULL, *p;
	size_t i;

	json_array_foreach (problems, i, p) {
		json_t *sum = json_object_get(find_same_code(list, p), "count");
		json_int_t count = json_integer_value(json_object_get(p, "count"));
		/* A command that is cut could do something else. */
		bool has_remedy = json_string_length(json_object_get(p, "remedy")) <= HISTORY_TEXT_MAX;

		if (!has_text(p, "code") || !has_text(p, "level") || !has_text(p, "text"))
			continue;
		if (count < 1 || count > INT32_MAX)
			count = 1;
		if (sum)
			json_integer_set(sum, json_integer_value(sum) + count);
		else if (json_array_size(list) < HISTORY_PROBLEMS_MAX)
			json_array_append_new(
				list, json_pack("{s:o, s:o, s:o, s:o?, s:I}", "code", copy_text(p, "code"), "level",
					      copy_text(p, "level"), "text", copy_text(p, "text"), "remedy",
					      has_remedy ? copy_text(p, "remedy") : NULL, "count", count));
	}
	return list;
}

int history_response_encode(struct buf *out, const struct history_response *a)
{
	const struct history_self *s = &a->self;
	json_t *o = json_pack("{s:o, s:{s:o, s:o, s:o, s:o, s:I, s:o, s:o, s:I, s:I}}", "now",
		time_value(a->now, true), "self", "version", text_value(s->version), "state", text_value(s->state),
		"reason", text_value(s->reason), "since", time_value(s->since, true), "uptime_s",
		(json_int_t)s->uptime_s, "issued_at", time_value(s->issued_at, true), "hash", text_value(s->hash),
		"protocol", (json_int_t)s->protocol, "data_format", (json_int_t)s->data_format);

	if (a->links)
		json_object_set(o, "links", a->links);
	if (a->events)
		json_object_set(o, "events", a->events);
	if (a->problems)
		json_object_set(o, "problems", a->problems);
	if (a->claims)
		json_object_set(o, "claims", a->claims);
	if (!wall_is_zero(a->more))
		json_object_set_new(o, "more", time_value(a->more, true));
	return put_document(out, o);
}

/* Rebuilds the events without unknown fields, and with text that is safe for a terminal. */
static json_t *clean_events(const json_t *events)
{
	json_t *clean = json_array();
	struct history_event e;
	const json_t *v;
	size_t i;

	json_array_foreach(events, i, v)
		if (i < HISTORY_PAGE_EVENTS_MAX && history_event_read(v, &e) == 0)
			json_array_append_new(clean, history_event_json(&e, true));
	return clean;
}

/* Rebuilds the links with canonical peer ids, each with a number or null. Returns NULL if the response has no links. */
static json_t *clean_links(json_t *links)
{
	json_t *clean = json_is_object(links) ? json_object() : NULL, *v;
	const char *key;

	json_object_foreach(links, key, v) {
		char text[PEER_ID_TEXT_SIZE];
		struct peer_id id;
		double ms = json_is_number(v) ? json_number_value(v) : -1;

		if (json_object_size(clean) < HISTORY_LINKS_MAX && peer_id_parse(bytes_str(key), &id) == 0)
			json_object_set_new(clean, peer_id_text(&id, text), ms < 0 ? json_null() : json_real(ms));
	}
	return clean;
}

static int read_word(const json_t *o, const char *key, char *to, size_t size)
{
	int err = message_text_cut(o, key, to, size);

	if (!err && !is_printable(to))
		err = P2P_ERR_INVALID;
	return err;
}

static int read_self(const json_t *o, struct history_self *s)
{
	if (!json_is_object(o) || read_word(o, "version", s->version, sizeof(s->version)) ||
		read_word(o, "state", s->state, sizeof(s->state)) ||
		read_word(o, "reason", s->reason, sizeof(s->reason)) || message_time(o, "since", &s->since) ||
		read_uint(o, "uptime_s", &s->uptime_s) || message_time(o, "issued_at", &s->issued_at) ||
		read_word(o, "hash", s->hash, sizeof(s->hash)) || read_uint(o, "protocol", &s->protocol) ||
		read_uint(o, "data_format", &s->data_format))
		return P2P_ERR_INVALID;
	return 0;
}

int history_response_parse(struct bytes json, struct history_response *ret)
{
	struct history_response a = {0};
	json_t *o;
	int err = message_load(json, &HISTORY_RESPONSE_LIMITS, &o);

	if (err)
		return err;
	if (message_time(o, "now", &a.now) || wall_is_zero(a.now) || message_time(o, "more", &a.more) ||
		read_self(json_object_get(o, "self"), &a.self)) {
		err = P2P_ERR_INVALID;
	} else {
		a.links = clean_links(json_object_get(o, "links"));
		a.problems = history_summarize_problems(json_object_get(o, "problems"));
		a.events = clean_events(json_object_get(o, "events"));
		if (json_object_get(o, "claims"))
			a.claims = claims_copy_valid(json_object_get(o, "claims"), 0);
	}
	json_decref(o);
	if (!err)
		*ret = a;
	return err;
}
