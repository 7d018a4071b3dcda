/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/report_evidence.h"

#include <string.h>

#include "proto/base/unicode.h"
#include "proto/lease/wire.h"
#include "proto/service/report.h"

#define SHORT_TEXT_SIZE 32

static uint64_t read_number(const json_t *value, int64_t max)
{
	json_int_t number = json_integer_value(value);

	return number > 0 && number <= max ? (uint64_t)number : 0;
}

static uint64_t read_field(const json_t *object, const char *key)
{
	return read_number(json_object_get(object, key), LEASE_NUMBER_MAX);
}

void report_evidence_parse(const json_t *object, struct report_evidence *ret)
{
	*ret = (struct report_evidence){.is_present = json_is_object(object),
		.ran_ms = read_field(object, "ran_ms"),
		.failed_ms = read_field(object, "failed_ms"),
		.learns_ports = json_is_true(json_object_get(object, "learns_ports")),
		.check_interval_ms = read_field(object, "check_interval_ms"),
		.is_unvalidated = json_is_true(json_object_get(object, "unvalidated")),
		.cannot_start = json_is_true(json_object_get(object, "cannot_start")),
		.knows_routes = json_is_integer(json_object_get(object, "routes")),
		.routes = read_field(object, "routes"),
		.lost_routes = read_field(object, "lost_routes")};
	(void)report_read_text(object, "failure", ret->failure, sizeof(ret->failure));
	(void)report_read_text(object, "restart_error", ret->restart_error, sizeof(ret->restart_error));
	(void)report_read_text(object, "warning", ret->warning, sizeof(ret->warning));
	proofs_parse(json_object_get(object, "ports"), &ret->ports);
}

static json_t *encode_number(uint64_t value)
{
	return value ? json_integer((json_int_t)value) : NULL;
}

static json_t *encode_text(const char *text)
{
	return text[0] ? json_string(text) : NULL;
}

json_t *report_evidence_encode(const struct report_evidence *e)
{
	if (!e->is_present)
		return NULL;
	return json_pack("{s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*, s:o*}", "ran_ms",
		encode_number(e->ran_ms), "failed_ms", encode_number(e->failed_ms), "failure", encode_text(e->failure),
		"ports", proofs_encode(&e->ports), "learns_ports", e->learns_ports ? json_true() : NULL,
		"restart_error", encode_text(e->restart_error), "cannot_start", e->cannot_start ? json_true() : NULL,
		"warning", encode_text(e->warning), "routes",
		e->knows_routes ? json_integer((json_int_t)e->routes) : NULL, "lost_routes",
		encode_number(e->lost_routes), "unvalidated", e->is_unvalidated ? json_true() : NULL,
		"check_interval_ms", encode_number(e->check_interval_ms));
}

bool report_evidence_is_same(const struct report_evidence *a, const struct report_evidence *b)
{
	return a->is_present == b->is_present && a->ran_ms == b->ran_ms && a->failed_ms == b->failed_ms &&
	       a->learns_ports == b->learns_ports && a->cannot_start == b->cannot_start &&
	       a->knows_routes == b->knows_routes && a->routes == b->routes && a->lost_routes == b->lost_routes &&
	       strcmp(a->failure, b->failure) == 0 && strcmp(a->restart_error, b->restart_error) == 0 &&
	       strcmp(a->warning, b->warning) == 0 && proofs_are_same(&a->ports, &b->ports) &&
	       a->is_unvalidated == b->is_unvalidated && a->check_interval_ms == b->check_interval_ms;
}

static void keep_validation(struct report_evidence *e, const struct report_evidence *old)
{
	e->is_unvalidated = false;
	memcpy(e->restart_error, old->restart_error, sizeof(e->restart_error));
	memcpy(e->warning, old->warning, sizeof(e->warning));
	e->cannot_start = old->cannot_start;
	e->knows_routes = old->knows_routes;
	e->routes = old->routes;
	e->lost_routes = old->lost_routes;
}

void report_evidence_merge(struct report_evidence *e, const struct report_evidence *sent)
{
	const struct report_evidence old = *e;
	/* A supervisor repeats its last failure, also after an operator has cleared that. */
	const bool is_new_failure = sent->failure[0] && sent->failed_ms != old.failed_ms;

	*e = *sent;
	e->is_present = true;
	e->ran_ms = old.ran_ms;
	if (sent->is_unvalidated)
		keep_validation(e, &old);
	if (is_new_failure)
		return;
	e->failed_ms = old.failed_ms;
	memcpy(e->failure, old.failure, sizeof(e->failure));
}

static bool cut_text(char text[EVIDENCE_TEXT_SIZE])
{
	if (strlen(text) < SHORT_TEXT_SIZE)
		return false;
	text[unicode_head(bytes_str(text), SHORT_TEXT_SIZE - 1).len] = '\0';
	return true;
}

static bool drop_sound_ports(struct port_proofs *ports)
{
	const size_t count = ports->count;

	ports->count = 0;
	for (size_t i = 0; i < count; i++)
		if (proof_has_failed(&ports->at[i]))
			ports->at[ports->count++] = ports->at[i];
	return ports->count < count;
}

void report_evidence_shorten(struct report_evidence *e)
{
	bool is_cut = cut_text(e->failure);

	is_cut |= cut_text(e->restart_error);
	is_cut |= cut_text(e->warning);
	if (!is_cut && !drop_sound_ports(&e->ports))
		*e = (struct report_evidence){0};
}
