/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/report_evidence.h"

#include <string.h>

#include "proto/base/text.h"
#include "proto/base/unicode.h"
#include "proto/lease/wire.h"
#include "proto/service/report.h"

#define SHORT_TEXT_SIZE 32

static const char *shorten_id(const char *peer_id)
{
	size_t len = strlen(peer_id);

	return len < EVIDENCE_ID_SIZE ? peer_id : peer_id + len - (EVIDENCE_ID_SIZE - 1);
}

uint16_t evidence_find_silence(const struct evidence_probes *p, const char *peer_id)
{
	for (size_t i = 0; i < p->silent_count; i++)
		if (strcmp(p->silent[i].id, shorten_id(peer_id)) == 0)
			return p->silent[i].port;
	return 0;
}

void evidence_add_silence(struct evidence_probes *p, const char *peer_id, uint16_t port)
{
	if (p->silent_count == EVIDENCE_SILENT_MAX || evidence_find_silence(p, peer_id))
		return;
	(void)text_copy(p->silent[p->silent_count].id, EVIDENCE_ID_SIZE, bytes_str(shorten_id(peer_id)));
	p->silent[p->silent_count++].port = port;
}

static uint64_t read_number(const json_t *value, int64_t max)
{
	json_int_t number = json_integer_value(value);

	return number > 0 && number <= max ? (uint64_t)number : 0;
}

static uint64_t read_field(const json_t *object, const char *key)
{
	return read_number(json_object_get(object, key), LEASE_NUMBER_MAX);
}

static void read_probes(json_t *object, struct evidence_probes *p)
{
	const char *id;
	json_t *port;

	p->has_targets = json_is_object(object);
	p->token = read_field(object, "token");
	p->direct = read_field(object, "direct");
	p->is_reached = json_is_true(json_object_get(object, "reached"));
	json_object_foreach (json_object_get(object, "silent"), id, port)
		if (strlen(id) < EVIDENCE_ID_SIZE && read_number(port, UINT16_MAX))
			evidence_add_silence(p, id, (uint16_t)json_integer_value(port));
}

void report_evidence_parse(const json_t *object, struct report_evidence *ret)
{
	*ret = (struct report_evidence){.is_present = json_is_object(object),
		.ran_ms = read_field(object, "ran_ms"),
		.failed_ms = read_field(object, "failed_ms"),
		.answered = read_field(object, "answered"),
		.cannot_start = json_is_true(json_object_get(object, "cannot_start")),
		.knows_routes = json_is_integer(json_object_get(object, "routes")),
		.routes = read_field(object, "routes"),
		.lost_routes = read_field(object, "lost_routes")};
	(void)report_read_text(object, "failure", ret->failure, sizeof(ret->failure));
	(void)report_read_text(object, "restart_error", ret->restart_error, sizeof(ret->restart_error));
	(void)report_read_text(object, "warning", ret->warning, sizeof(ret->warning));
	read_probes(json_object_get(object, "probes"), &ret->probes);
}

static json_t *encode_number(uint64_t value)
{
	return value ? json_integer((json_int_t)value) : NULL;
}

static json_t *encode_text(const char *text)
{
	return text[0] ? json_string(text) : NULL;
}

static json_t *encode_probes(const struct evidence_probes *p)
{
	json_t *silent = p->silent_count > 0 ? json_object() : NULL;

	for (size_t i = 0; i < p->silent_count; i++)
		json_object_set_new(silent, p->silent[i].id, json_integer(p->silent[i].port));
	return json_pack("{s:o*, s:o*, s:o*, s:o*}", "token", encode_number(p->token), "direct",
		encode_number(p->direct), "reached", p->is_reached ? json_true() : NULL, "silent", silent);
}

json_t *report_evidence_encode(const struct report_evidence *e)
{
	if (!e->is_present)
		return NULL;
	return json_pack("{s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*}", "ran_ms",
		encode_number(e->ran_ms), "failed_ms", encode_number(e->failed_ms), "failure", encode_text(e->failure),
		"answered", encode_number(e->answered), "probes",
		e->probes.has_targets ? encode_probes(&e->probes) : NULL, "restart_error",
		encode_text(e->restart_error), "cannot_start", e->cannot_start ? json_true() : NULL, "warning",
		encode_text(e->warning), "routes", e->knows_routes ? json_integer((json_int_t)e->routes) : NULL,
		"lost_routes", encode_number(e->lost_routes));
}

static bool are_same_probes(const struct evidence_probes *a, const struct evidence_probes *b)
{
	for (size_t i = 0; i < a->silent_count; i++)
		if (evidence_find_silence(b, a->silent[i].id) != a->silent[i].port)
			return false;
	return a->has_targets == b->has_targets && a->token == b->token && a->is_reached == b->is_reached &&
	       a->direct == b->direct && a->silent_count == b->silent_count;
}

bool report_evidence_is_same(const struct report_evidence *a, const struct report_evidence *b)
{
	return a->is_present == b->is_present && a->ran_ms == b->ran_ms && a->failed_ms == b->failed_ms &&
	       a->answered == b->answered && a->cannot_start == b->cannot_start && a->knows_routes == b->knows_routes &&
	       a->routes == b->routes && a->lost_routes == b->lost_routes && strcmp(a->failure, b->failure) == 0 &&
	       strcmp(a->restart_error, b->restart_error) == 0 && strcmp(a->warning, b->warning) == 0 &&
	       are_same_probes(&a->probes, &b->probes);
}

void report_evidence_merge(struct report_evidence *e, const struct report_evidence *sent)
{
	const struct report_evidence old = *e;
	/* A supervisor repeats its last failure, also after an operator has cleared that. */
	const bool is_new_failure = sent->failure[0] && sent->failed_ms != old.failed_ms;

	*e = *sent;
	e->is_present = true;
	e->ran_ms = old.ran_ms;
	e->answered |= old.answered;
	if (is_new_failure)
		return;
	e->failed_ms = old.failed_ms;
	memcpy(e->failure, old.failure, sizeof(e->failure));
}

void report_evidence_end(struct report_evidence *e)
{
	e->restart_error[0] = e->warning[0] = '\0';
	e->cannot_start = false;
}

static bool cut_text(char text[EVIDENCE_TEXT_SIZE])
{
	if (strlen(text) < SHORT_TEXT_SIZE)
		return false;
	text[unicode_head(bytes_str(text), SHORT_TEXT_SIZE - 1).len] = '\0';
	return true;
}

void report_evidence_shorten(struct report_evidence *e)
{
	bool is_cut = cut_text(e->failure);

	is_cut |= cut_text(e->restart_error);
	is_cut |= cut_text(e->warning);
	if (!is_cut)
		*e = (struct report_evidence){0};
}
