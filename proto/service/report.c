/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/service/report.h"

#include <inttypes.h>
#include <string.h>

#include "proto/base/enum.h"
#include "proto/base/err.h"
#include "proto/base/number.h"
#include "proto/lease/wire.h"
#include "proto/p2pos/json.h"
#include "proto/service/definition/resource_list.h"

#define BACKOFF_KEY "backoff_until_ms" /* Unix time */
#define DETECTION_KEY "detection_ms"

static const struct enum_label states[] = {REPORT_STATES(ENUM_LABEL)};
static const struct enum_label causes[] = {REPORT_CAUSES(ENUM_LABEL)};

const char *report_state_name(enum report_state state)
{
	return ENUM_GET(states, state).name;
}

const char *report_cause_name(enum report_cause cause)
{
	return ENUM_GET(causes, cause).name;
}

const char *report_cause_text(enum report_cause cause)
{
	return ENUM_GET(causes, cause).text;
}

bool report_cause_is_failure(enum report_cause cause)
{
	return cause != REPORT_CAUSE_MOVED && cause != REPORT_CAUSE_DRAINED && cause != REPORT_CAUSE_FAILBACK &&
	       cause != REPORT_CAUSE_OUTRANKED && cause != REPORT_CAUSE_STOPPED;
}

bool report_state_has_service(enum report_state state)
{
	return state == REPORT_STARTING || state == REPORT_RUNNING || state == REPORT_FAILING;
}

bool report_state_parse(const char *name, enum report_state *ret)
{
	int value = ENUM_FIND(states, name);

	if (value >= 0)
		*ret = (enum report_state)value;
	return value >= 0;
}

bool report_cause_parse(const char *name, enum report_cause *ret)
{
	int value = ENUM_FIND(causes, name);

	if (value >= 0)
		*ret = (enum report_cause)value;
	return value >= 0;
}

static json_t *get_field(const json_t *object, const char *key)
{
	json_t *value = json_object_get(object, key);

	return json_is_null(value) ? NULL : value;
}

static int refuse(struct report_error *error, const char *field, const char *message)
{
	*error = (struct report_error){field, message};
	return P2P_ERR_INVALID;
}

/* A reason often quotes the output of a failed check, so control characters are replaced and not refused. */
static int read_line(const json_t *object, const char *key, char *to, size_t size, struct report_error *error)
{
	if (message_text_cut(object, key, to, size))
		return refuse(error, key, "must be a string");
	for (; *to; to++)
		if ((unsigned char)*to < ' ' || *to == '\x7f')
			*to = ' ';
	return 0;
}

bool report_read_text(const json_t *object, const char *key, char *to, size_t size)
{
	struct report_error unused;

	return read_line(object, key, to, size, &unused) == 0;
}

bool report_read_reason(const json_t *object, char to[REPORT_TEXT_SIZE])
{
	return report_read_text(object, "reason", to, REPORT_TEXT_SIZE);
}

static bool read_number(const json_t *object, const char *key, int64_t max, uint64_t *ret)
{
	const json_t *value = get_field(object, key);

	if (value && (!json_is_integer(value) || json_integer_value(value) < 0 || json_integer_value(value) > max))
		return false;
	*ret = (uint64_t)json_integer_value(value);
	return true;
}

static int read_numbers(const json_t *object, struct report *r, struct report_error *error)
{
	static const char not_a_token[] = "must be a fencing token";
	const json_t *rank = get_field(object, "rank");

	if (!read_number(object, "priority", REPORT_PRIORITY_MAX, &r->priority))
		return refuse(error, "priority", "must be between 0 and 1000");
	if (!read_number(object, "term_ms", LEASE_TERM_MS_MAX, &r->term_ms))
		return refuse(error, "term_ms", "must be at most 300000");
	if (!read_number(object, "token", LEASE_NUMBER_MAX, &r->token))
		return refuse(error, "token", not_a_token);
	if (!read_number(object, "rank_token", LEASE_NUMBER_MAX, &r->rank_token))
		return refuse(error, "rank_token", not_a_token);
	if (!read_number(object, "cause_token", LEASE_NUMBER_MAX, &r->cause_token))
		return refuse(error, "cause_token", not_a_token);
	if (!read_number(object, "order", LEASE_NUMBER_MAX, &r->order))
		return refuse(error, "order", "must be the number of an order");
	r->has_order = get_field(object, "order") != NULL;
	if (!read_number(object, "crashed_ms", LEASE_NUMBER_MAX, &r->crashed_ms))
		return refuse(error, "crashed_ms", "must be a Unix time");
	if (!read_number(object, "announcement", LEASE_NUMBER_MAX, &r->exclusion.announcement))
		return refuse(error, "announcement", "must be at most 2^53");
	if (rank && !json_is_integer(rank))
		return refuse(error, "rank", "must be an integer");
	r->has_rank = rank != NULL;
	r->rank = json_integer_value(rank);
	return 0;
}

bool report_accepts_details(json_t *details)
{
	const char *key;
	json_t *value;
	size_t bytes = 0;

	if (!json_is_object(details) || json_object_size(details) > REPORT_DETAILS_MAX)
		return false;
	json_object_foreach(details, key, value) {
		if (!json_is_string(value))
			return false;
		bytes += strlen(key) + json_string_length(value);
	}
	return bytes <= REPORT_DETAILS_BYTES;
}

int report_parse(const json_t *object, bool is_lenient, struct report *ret, struct report_error *ret_error)
{
	const json_t *state = get_field(object, "state"), *cause = get_field(object, "cause");
	struct report r = {.state = REPORT_NOT_READY, .details = get_field(object, "details")};

	if (!report_state_parse(json_string_value(state), &r.state) && !(is_lenient && json_is_string(state)))
		return refuse(ret_error, "state",
			"must be standby, not_ready, backoff, electing, starting, running, failing, stopping, stuck or stopped");
	if (cause && !report_cause_parse(json_string_value(cause), &r.cause) && !is_lenient)
		return refuse(ret_error, "cause",
			"must be moved, drained, check_failed, resource_failed, failback, outranked, stopped or lease_lost");
	if (json_string_length(get_field(object, "definition")) >= sizeof(r.definition))
		return refuse(ret_error, "definition", "must be at most 128 bytes");
	if (r.details && !report_accepts_details(r.details))
		return refuse(ret_error, "details", "must be an object of at most 8 strings and 512 bytes");
	if (json_string_length(get_field(object, "resources")) > RESOURCE_LIST_TEXT_MAX)
		return refuse(ret_error, "resources", "must be at most 2176 bytes");
	r.resources = json_string_value(get_field(object, "resources"));
	report_evidence_parse(get_field(object, "evidence"), &r.evidence);
	r.exclusion.is_contested = json_is_true(get_field(object, "contested"));
	r.exclusion.has_conflict = json_is_true(get_field(object, "conflict"));
	if (read_line(object, "reason", r.reason, sizeof(r.reason), ret_error) ||
		read_line(object, "summary", r.summary, sizeof(r.summary), ret_error) ||
		read_line(object, "definition", r.definition, sizeof(r.definition), ret_error) ||
		read_line(object, "reload_key", r.reload_key, sizeof(r.reload_key), ret_error) ||
		read_numbers(object, &r, ret_error))
		return P2P_ERR_INVALID;
	*ret = r;
	return 0;
}

static json_t *encode_number(uint64_t value)
{
	return value ? json_integer((json_int_t)value) : NULL;
}

json_t *report_encode(const struct report *r)
{
	json_t *object = json_pack("{s:s, s:s*, s:s*, s:s*, s:o*, s:o*, s:o*, s:o*, s:o*, s:s*, s:o*, s:o*, s:o*}", "state",
		report_state_name(r->state), "reason", r->reason[0] ? r->reason : NULL, "summary",
		r->summary[0] ? r->summary : NULL, "definition", r->definition[0] ? r->definition : NULL, "priority",
		encode_number(r->priority), "term_ms", encode_number(r->term_ms), "token", encode_number(r->token),
		"rank", r->has_rank ? json_integer(r->rank) : NULL, "rank_token", encode_number(r->rank_token), "cause",
		r->cause == REPORT_CAUSE_NONE ? NULL : report_cause_name(r->cause), "cause_token",
		encode_number(r->cause_token), "crashed_ms", encode_number(r->crashed_ms), "details",
		json_deep_copy(r->details));

	if (r->has_order)
		json_object_set_new(object, "order", json_integer((json_int_t)r->order));
	if (r->reload_key[0])
		json_object_set_new(object, "reload_key", json_string(r->reload_key));
	if (r->resources)
		json_object_set_new(object, "resources", json_string(r->resources));
	if (r->evidence.is_present)
		json_object_set_new(object, "evidence", report_evidence_encode(&r->evidence));
	report_add_exclusion(object, &r->exclusion);
	return object;
}

bool report_is_same(const struct report *a, const struct report *b)
{
	json_t *x = report_encode(a), *y = report_encode(b);
	bool is_same = json_equal(x, y);

	json_decref(x);
	json_decref(y);
	return is_same;
}

void report_add_exclusion(json_t *object, const struct report_exclusion *x)
{
	if (x->announcement)
		json_object_set_new(object, "announcement", encode_number(x->announcement));
	if (x->is_contested)
		json_object_set_new(object, "contested", json_true());
	if (x->has_conflict)
		json_object_set_new(object, "conflict", json_true());
}

json_t *report_encode_backoff(wall_t until)
{
	return json_pack("{s:o}", BACKOFF_KEY, json_sprintf("%" PRIu64, wall_to_unsigned_ms(until)));
}

int64_t report_read_backoff_ms(const struct report *r, wall_t now)
{
	const char *text = json_string_value(json_object_get(r->details, BACKOFF_KEY));
	int64_t until_ms = number_first(text), now_ms = (int64_t)wall_to_unsigned_ms(now);

	return until_ms > now_ms ? until_ms - now_ms : 0;
}

bool report_add_optional_detail(json_t *object, const char *key, json_t *take_value)
{
	json_t *details = json_pack("{s:o}", key, take_value);
	bool fits;

	json_object_update(details, json_object_get(object, "details"));
	fits = report_accepts_details(details);
	if (fits)
		json_object_set(object, "details", details);
	json_decref(details);
	return fits;
}

void report_add_detection(json_t *object, int64_t ms)
{
	if (ms != 0)
		(void)report_add_optional_detail(object, DETECTION_KEY, json_sprintf("%" PRId64, ms));
}

int64_t report_read_detection_ms(const struct report *r)
{
	const char *text = json_string_value(json_object_get(r->details, DETECTION_KEY));
	int64_t ms = number_first(text);

	return ms > 0 && ms <= INT32_MAX ? ms : 0;
}

bool report_is_unproven(const struct report *r)
{
	return json_object_get(r->details, REPORT_UNPROVEN_KEY) != NULL;
}

bool report_is_stuck(const struct report *r)
{
	return r->state == REPORT_STUCK || json_object_get(r->details, REPORT_STUCK_KEY);
}

void report_add_hook(json_t *object, enum report_hook hook)
{
	if (hook != REPORT_HOOK_CURRENT)
		(void)report_add_optional_detail(
			object, REPORT_HOOK_KEY, json_string(hook == REPORT_HOOK_PENDING ? "pending" : "failed"));
}

enum report_hook report_read_hook(const json_t *details, enum report_state state)
{
	const char *text = json_string_value(json_object_get(details, REPORT_HOOK_KEY));

	if (!text || state == REPORT_STOPPED)
		return REPORT_HOOK_CURRENT;
	return strcmp(text, "pending") == 0 ? REPORT_HOOK_PENDING : REPORT_HOOK_FAILED;
}

bool report_is_without_quorum(const struct report *r)
{
	return r->token == 0 && json_object_get(r->details, REPORT_TIEBREAKER_KEY) &&
	       report_state_has_service(r->state);
}
