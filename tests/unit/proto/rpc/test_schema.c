/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/rpc/schema.h"

#include <string.h>

#include "proto/rpc/events.h"
#include "proto/rpc/jsonrpc.h"
#include "proto/rpc/openrpc.h"
#include "proto/service/report.h"
#include "tests/lib/p2ptest.h"
#include "tests/lib/result_check.h"

static void assert_refs_resolve(json_t *value, const json_t *types)
{
	const char *key, *ref = json_string_value(json_object_get(value, "$ref"));
	json_t *member;
	size_t i;

	if (ref && bytes_starts(bytes_str(ref), BYTES_LIT(RPC_SCHEMA_REF)))
		assert_that(json_object_get(types, ref + strlen(RPC_SCHEMA_REF)) != NULL, ref);
	json_object_foreach (value, key, member)
		assert_refs_resolve(member, types);
	json_array_foreach (value, i, member)
		assert_refs_resolve(member, types);
}

static void every_type_that_is_used_is_declared(void **state)
{
	json_t *document = openrpc_build(), *types = rpc_schema_build_types();

	(void)state;
	assert_int_equal(json_array_size(json_object_get(document, "methods")), METHOD_COUNT);
	assert_refs_resolve(document, types);
	json_decref(types);
	json_decref(document);
}

static void every_event_is_declared(void **state)
{
	json_t *events = rpc_schema_build_events();

	(void)state;
	for (enum event_type type = 0; type < EVENT_TYPE_COUNT; type++)
		assert_that(json_object_get(events, event_type_name(type)) != NULL, event_type_name(type));
	assert_int_equal(json_object_size(events), EVENT_TYPE_COUNT);
	json_decref(events);
}

static void assert_has_value(const json_t *types, const char *type, const char *wanted)
{
	const json_t *value;
	size_t i;

	json_array_foreach (json_object_get(json_object_get(types, type), "enum"), i, value)
		if (strcmp(json_string_value(value), wanted) == 0)
			return;
	fail_msg("%s lacks %s", type, wanted);
}

/* Some of these occur too rarely for the end-to-end tests to notice that one is missing. */
static void every_state_and_cause_of_a_report_is_declared(void **state)
{
	json_t *types = rpc_schema_build_types();

	(void)state;
#define X(id, name) assert_has_value(types, "CandidateState", name);
	REPORT_STATES(X)
#undef X
#define X(id, name, text) assert_has_value(types, "Cause", name);
	REPORT_CAUSES(X)
#undef X
	json_decref(types);
}

/* The OpenRPC specification demands this, and generated clients pass their arguments in this order. */
static void required_parameters_come_first(void **state)
{
	const struct rpc_method *m;

	(void)state;
	for (unsigned i = 0; (m = rpc_method_at(i)); i++)
		for (const struct rpc_param *p = m->params; p->name; p++)
			assert_that(p == m->params || !p->must || p[-1].must, m->name);
}

static void a_client_can_read_the_document(void **state)
{
	json_t *answer = rpc_answer_result(NULL, openrpc_build());
	struct buf line = BUF_WITH_MAX(RPC_ANSWER_BYTES_MAX);
	struct rpc_reply reply;

	(void)state;
	assert_ok(rpc_put(&line, answer));
	assert_ok(rpc_reply_parse(bytes_head(buf_bytes(&line), line.len - 1), &reply));
	assert_true(json_equal(reply.doc, answer));
	rpc_reply_deinit(&reply);
	buf_deinit(&line);
	json_decref(answer);
}

static void assert_fields(const char *method, const char *wanted)
{
	struct buf fields = BUF_INIT;

	rpc_schema_list_fields(rpc_method_find(method), &fields);
	assert_string_equal(buf_cstr(&fields), wanted);
	buf_deinit(&fields);
}

static void field_lists_keep_their_released_form(void **state)
{
	(void)state;
	assert_fields(
		"member.list", "members[] snapshot{} online quorum cut_off_by_restart voters voters_online current?");
	assert_fields("member.export", "snapshot{} hash");
	assert_fields("config.get", "file file_id key value");
	assert_fields("contact.add", "contact{} changed self");
	assert_fields("node.id", "peer_id peer_id_cid public_key cluster_id cluster_fingerprint name address? "
				 "address_at? only_here? fingerprint? words?");
}

/* `field` is the one with a fault, or NULL if the result matches. */
static void assert_fault(const char *method, const char *text, const char *field)
{
	json_t *result = json_loads(text, 0, NULL);
	struct result_fault fault;

	assert_non_null(result);
	assert_that(result_check(method, result, &fault) == (field == NULL), text);
	if (field)
		assert_string_equal(fault.field, field);
	json_decref(result);
}

static void results_are_checked_against_their_types(void **state)
{
	(void)state;
	assert_fault("peer.disconnect", "{\"changed\":true}", NULL);
	assert_fault("peer.disconnect", "[]", "");
	assert_fault("peer.disconnect", "{}", "changed");
	assert_fault("peer.disconnect", "{\"changed\":1}", "changed");
	assert_fault("peer.disconnect", "{\"changed\":null}", "changed");
	assert_fault("peer.disconnect", "{\"changed\":true,\"more\":1}", "more");
	assert_fault("member.reject", "{\"peer_id\":\"x\",\"name\":\"web1\"}", NULL);
	assert_fault("log.get_level", "{\"level\":\"loud\",\"modules\":[]}", "level");
	assert_fault("lease.values", "{\"values\":[{\"lease\":\"a\",\"value\":null,\"token\":1}]}", NULL);
	assert_fault("lease.values", "{\"values\":[{\"lease\":\"a\",\"value\":null,\"token\":-1}]}", "token");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_type_that_is_used_is_declared),
		cmocka_unit_test(every_event_is_declared),
		cmocka_unit_test(every_state_and_cause_of_a_report_is_declared),
		cmocka_unit_test(required_parameters_come_first),
		cmocka_unit_test(a_client_can_read_the_document),
		cmocka_unit_test(field_lists_keep_their_released_form),
		cmocka_unit_test(results_are_checked_against_their_types),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
