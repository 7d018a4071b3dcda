/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/p2pos/history.h"

#include <stdlib.h>
#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define EVENT_STATE                                                                                \
	"{\"at\":\"2026-02-21T11:11:01.123456Z\",\"kind\":\"state\",\"from\":\"healthy\",\"to\":\"degraded\"," \
	"\"reason\":\"silence\",\"online\":1,\"members\":3}"
#define SELF "\"now\":\"2026-02-21T11:11:02Z\",\"self\":{\"version\":\"1\",\"state\":\"healthy\"}"

static void a_request_round_trips(void **state)
{
	const struct history_request q = {.since = at("2026-02-21T11:11:01.5Z"), .until = WALL_ZERO, .limit = 7};
	struct history_request back;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(history_request_encode(&out, &q));
	assert_bytes(buf_bytes(&out), BYTES_LIT("{\"since\":\"2026-02-21T11:11:01.5Z\",\"limit\":7}\n"));
	assert_ok(history_request_parse(buf_bytes(&out), &back));
	assert_int_equal(wall_cmp(back.since, q.since), 0);
	assert_true(wall_is_zero(back.until) && back.limit == 7);
	assert_ok(history_request_parse(BYTES_LIT("{}"), &back));
	assert_int_equal(back.limit, 0);
	assert_ok(history_request_parse(BYTES_LIT("{\"limit\":100000}"), &back));
	assert_int_equal(back.limit, HISTORY_PAGE_EVENTS_MAX);
	assert_err(history_request_parse(BYTES_LIT("{\"limit\":-1}"), &back), P2P_ERR_INVALID);
	assert_err(history_request_parse(BYTES_LIT("{\"since\":\"soon\"}"), &back), P2P_ERR_INVALID);
	buf_deinit(&out);
}

static json_t *one_event(const char *text)
{
	struct history_response a;
	struct buf json = BUF_INIT;
	json_t *e;

	assert_ok(buf_printf(&json, "{" SELF ",\"events\":[%s]}", text));
	assert_ok(history_response_parse(buf_bytes(&json), &a));
	e = json_incref(json_array_get(a.events, 0));
	json_decref(a.events);
	buf_deinit(&json);
	return e;
}

static void events_round_trip(void **state)
{
	const struct peer_id peer = person_id(3);
	const struct history_event events[] = {
		{.kind = HISTORY_STATE, .at = at("2026-02-21T11:11:01Z"), .from = "healthy", .to = "degraded",
			.reason = "quorum", .online = 1, .members = 3},
		{.kind = HISTORY_PRESENCE, .at = at("2026-02-21T11:11:01Z"), .peer = peer, .what = "down",
			.address = "/ip4/192.0.2.1/tcp/1", .rtt_ms = 0.5, .reason = "silence"},
		{.kind = HISTORY_SNAPSHOT, .at = at("2026-02-21T11:11:01Z"), .peer = peer, .what = "applied",
			.issued_at = at("2026-02-21T11:11:00.123456789Z"), .hash = "00ff", .source = "push", .members = 3},
	};

	(void)state;
	for (size_t i = 0; i < 3; i++) {
		json_t *sent = history_event_json(&events[i], true), *got;
		char *text = json_dumps(sent, JSON_COMPACT);

		got = one_event(text);
		assert_true(json_equal(sent, got));
		free(text);
		json_decref(sent);
		json_decref(got);
	}
}

static void unknown_data_is_dropped_and_control_characters_are_escaped(void **state)
{
	json_t *e = one_event("{\"at\":\"2026-02-21T11:11:01Z\",\"kind\":\"presence\",\"what\":\"up\","
			      "\"reason\":\"\\u001b[2Jgone\",\"else\":[1,2]}");

	(void)state;
	assert_string_equal(json_string_value(json_object_get(e, "reason")), "\\x1b[2Jgone");
	assert_null(json_object_get(e, "else"));
	json_decref(e);
	assert_null(one_event("{\"at\":\"2026-02-21T11:11:01Z\",\"kind\":\"rumour\",\"what\":\"up\"}"));
	assert_null(one_event("{\"kind\":\"presence\",\"what\":\"up\"}"));
	assert_null(one_event("{\"at\":\"2026-02-21T11:11:01Z\",\"kind\":\"presence\"}"));
	assert_null(one_event("{\"at\":\"2026-02-21T11:11:01Z\",\"kind\":\"state\",\"to\":\"\"}"));
	assert_null(one_event("7"));
	e = one_event(EVENT_STATE);
	assert_non_null(e);
	json_decref(e);
}

static void a_response_needs_its_time_and_node_state(void **state)
{
	struct history_response a = {.now = at("2026-02-21T11:11:02Z"), .more = at("2026-02-21T11:11:01.000001Z"),
		.self = {.version = "20261120", .state = "degraded", .reason = "silence", .since = at("2026-02-21T11:00:00Z"),
			.uptime_s = 5, .issued_at = WALL_ZERO}}, back;
	struct buf out = BUF_INIT;

	(void)state;
	assert_ok(history_response_encode(&out, &a));
	assert_ok(history_response_parse(buf_bytes(&out), &back));
	assert_int_equal(wall_cmp(back.now, a.now) | wall_cmp(back.more, a.more), 0);
	assert_string_equal(back.self.version, "20261120");
	assert_string_equal(back.self.reason, "silence");
	assert_int_equal(back.self.uptime_s, 5);
	assert_int_equal(json_array_size(back.events), 0);
	json_decref(back.events);
	assert_err(history_response_parse(BYTES_LIT("{\"now\":\"2026-02-21T11:11:02Z\"}"), &back), P2P_ERR_INVALID);
	assert_err(history_response_parse(BYTES_LIT("{\"self\":{}}"), &back), P2P_ERR_INVALID);
	assert_err(history_response_parse(
			   BYTES_LIT("{\"now\":\"2026-02-21T11:11:02Z\",\"self\":{\"version\":\"\\u001b[2J\"}}"), &back),
		P2P_ERR_INVALID);
	buf_deinit(&out);
}

static void links_are_optional_and_validated(void **state)
{
	const struct history_request q = {.since = WALL_ZERO, .until = WALL_ZERO, .links = true};
	const struct peer_id peer = person_id(3);
	struct history_request back;
	struct history_response a;
	struct buf out = BUF_INIT;
	char id[PEER_ID_TEXT_SIZE];

	(void)state;
	assert_ok(history_request_encode(&out, &q));
	assert_ok(history_request_parse(buf_bytes(&out), &back));
	assert_true(back.links);
	buf_truncate(&out, 0);
	assert_ok(buf_printf(&out, "{" SELF ",\"links\":{\"%s\":0.25,\"<b>\":1}}", peer_id_text(&peer, id)));
	assert_ok(history_response_parse(buf_bytes(&out), &a));
	assert_int_equal(json_object_size(a.links), 1);
	assert_true(json_real_value(json_object_get(a.links, id)) == 0.25);
	json_decref(a.links);
	json_decref(a.events);
	assert_ok(history_response_parse(BYTES_LIT("{" SELF "}"), &a));
	assert_null(a.links);
	json_decref(a.events);
	buf_deinit(&out);
}

static void a_full_page_of_long_events_fits(void **state)
{
	char text[HISTORY_TEXT_MAX + 40];
	const struct history_event e = {.kind = HISTORY_PRESENCE, .at = at("2026-02-21T11:11:01.123456Z"),
		.peer = person_id(3), .what = "addr_change", .rtt_ms = 123.456, .address = text, .reason = text};
	struct history_response a = {.now = e.at, .events = json_array()}, back;
	struct buf out = BUF_INIT;

	(void)state;
	memset(text, 'x', sizeof(text));
	text[sizeof(text) - 1] = '\0';
	for (size_t i = 0; i < HISTORY_PAGE_EVENTS_MAX; i++)
		json_array_append_new(a.events, history_event_json(&e, true));
	assert_ok(history_response_encode(&out, &a));
	assert_ok(history_response_parse(buf_bytes(&out), &back));
	assert_int_equal(json_array_size(back.events), HISTORY_PAGE_EVENTS_MAX);
	assert_int_equal(strlen(json_string_value(json_object_get(json_array_get(back.events, 0), "reason"))),
		HISTORY_TEXT_MAX);
	json_decref(back.events);
	json_decref(a.events);
	buf_deinit(&out);
}

static void the_key_of_a_change_is_measured_when_the_event_is_read(void **state)
{
	const struct history_change change = {.subject = "web", .token = 71, .previous = person_id(1), .cause = "offline"};
	char text[HISTORY_CHANGE_SIZE];
	struct history_event e = {.kind = HISTORY_PRESENCE, .at = at("2026-02-21T11:11:01Z"), .what = "service_moved",
		.reason = history_change_text(&change, text)};
	json_t *o = history_event_json(&e, true);

	(void)state;
	assert_ok(history_event_read(o, &e));
	assert_int_equal(e.change_key_len, strlen("web token=71"));
	assert_int_equal(history_measure_change_key("silence"), 0);
	json_decref(o);
}

static void problems_are_counted_by_code_and_escaped(void **state)
{
	static const char text[] = "{" SELF ",\"problems\":[7,{\"code\":\"b\"},"
				   "{\"code\":\"a\",\"level\":\"note\",\"text\":\"\\u001b\",\"count\":2},"
				   "{\"code\":\"a\",\"level\":\"note\",\"text\":\"x\",\"count\":-5}]}";
	struct history_response a;
	const json_t *first;

	(void)state;
	assert_ok(history_response_parse(bytes_str(text), &a));
	first = json_array_get(a.problems, 0);
	assert_int_equal(json_array_size(a.problems), 1);
	assert_int_equal(json_integer_value(json_object_get(first, "count")), 3);
	assert_null(strchr(json_string_value(json_object_get(first, "text")), 0x1b));
	json_decref(a.problems);
	json_decref(a.events);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_key_of_a_change_is_measured_when_the_event_is_read),
		cmocka_unit_test(a_request_round_trips),
		cmocka_unit_test(events_round_trip),
		cmocka_unit_test(unknown_data_is_dropped_and_control_characters_are_escaped),
		cmocka_unit_test(a_response_needs_its_time_and_node_state),
		cmocka_unit_test(links_are_optional_and_validated),
		cmocka_unit_test(problems_are_counted_by_code_and_escaped),
		cmocka_unit_test(a_full_page_of_long_events_fits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
