/* SPDX-License-Identifier: Apache-2.0 */
/* The readers that cannot fail, on complete and incomplete replies. */
#include <stdlib.h>

#include "proto/base/mem.h"
#include "proto/view/file.h"
#include "proto/view/membership.h"
#include "proto/view/message.h"
#include "proto/view/operation.h"
#include "proto/view/peer.h"
#include "tests/lib/p2ptest.h"

static int set_up(void **state)
{
	*state = json_array();
	return 0;
}

static int tear_down(void **state)
{
	json_decref(*state);
	return 0;
}

/* Parses JSON with single quotes. The fixture owns the result. */
static const json_t *parse(void **state, const char *text)
{
	char *copy = xstrdup(text);
	json_t *json;

	for (char *at = copy; *at; at++)
		if (*at == '\'')
			*at = '"';
	json = json_loads(copy, 0, NULL);
	free(copy);
	assert_ok(json_array_append_new(*state, json));
	return json;
}

static void a_missing_field_confirms_nothing(void **state)
{
	const json_t *empty = parse(state, "{}");

	assert_false(view_is_deleted(empty));
	assert_false(view_is_cancelled(empty));
	assert_false(view_is_withdrawn(empty));
	assert_false(view_is_withdrawn(parse(state, "{'recipients':[{'ok':true},{}]}")));
	assert_false(view_is_reboot_check(empty, &(bool){0}));
	assert_false(view_read_plan(empty).stays_healthy);
	assert_false(view_read_recipient(empty).is_unreached);
	assert_false(view_read_peer(empty).is_offline);
	assert_false(view_read_download(empty).is_done);
	assert_true(view_read_contact(empty).needs_answer);
	assert_non_null(view_read_rejection(empty));
	assert_int_equal(view_read_outcome(empty), VIEW_OUTCOME_UNKNOWN);
	assert_int_equal(view_read_command_state(empty), COMMAND_UNKNOWN);
	assert_int_equal(view_read_upload(empty).reserve_max, UINT64_MAX);
	assert_string_equal(view_read_message(NULL).id, "");
}

static void only_complete_success_is_success(void **state)
{
	assert_true(view_is_deleted(parse(state, "{'kept':0}")));
	assert_false(view_is_deleted(parse(state, "{'kept':1}")));
	assert_true(view_is_cancelled(parse(state, "{'may_have_arrived':false,'unconfirmed':[]}")));
	assert_false(view_is_cancelled(parse(state, "{'may_have_arrived':true,'unconfirmed':[]}")));
	assert_false(view_is_cancelled(parse(state, "{'may_have_arrived':false,'unconfirmed':[{}]}")));
	assert_true(view_is_withdrawn(parse(state, "{'recipients':[{'ok':true}]}")));
	assert_int_equal(view_read_outcome(parse(state, "{'ok':false}")), VIEW_FAILED);
	assert_null(view_read_rejection(parse(state, "{'valid':true}")));
}

static void present_fields_are_read(void **state)
{
	assert_true(view_is_open_command(parse(state, "{'direction':'out','state':'delivered','topic':'a'}")));
	assert_true(view_is_reboot_check(parse(state, "{'action':'check'}"), &(bool){0}));
	assert_true(view_read_recipient(parse(state, "{'reached':false}")).is_unreached);
	assert_true(view_read_download(parse(state, "{'type':'file.done'}")).is_done);
	assert_string_equal(view_read_peer(parse(state, "{'name':'a'}")).name, "a");
	assert_string_equal(view_read_peer(parse(state, "{'invitation':'a'}")).invitation, "a");
	assert_string_equal(view_read_contact(parse(state, "{'contact':{'answer':'a'}}")).answer, "a");
	assert_string_equal(view_read_file(parse(state, "{'file':{'root':'a'}}")).root, "a");
	assert_string_equal(view_read_warning(parse(state, "{'severity':'a'}")).severity, "a");
	assert_string_equal(view_read_approver_problem(parse(state, "{'problem':'a'}")), "a");
	assert_string_equal(view_read_config_text(parse(state, "{'value':'a'}")), "a");
	assert_non_null(view_read_addresses(parse(state, "{'announce':[]}")));
	assert_non_null(view_read_addresses(parse(state, "{'member':{'addresses':[]}}")));
	assert_int_equal(view_read_page(parse(state, "{'next':7}")).next, 7);
	assert_int_equal(view_read_upload(parse(state, "{'reserve':0}")).reserve_max, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_missing_field_confirms_nothing),
		cmocka_unit_test(only_complete_success_is_success),
		cmocka_unit_test(present_fields_are_read),
	};

	return cmocka_run_group_tests(tests, set_up, tear_down);
}
