/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/p2ptest.h"

#include "cli/rpc.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/rpc/jsonrpc.h"

static void an_event_that_arrives_during_a_call_is_the_next_reply(void **state)
{
	static const char lines[] = "{\"jsonrpc\":\"2.0\",\"method\":\"event\",\"params\":{\"type\":\"service\"}}\n"
				    "{\"jsonrpc\":\"2.0\",\"id\":2,\"result\":{}}\n";
	char dir[] = "/tmp/p2pos-rpc-XXXXXX", reason[32];
	struct sockaddr_un at = {.sun_family = AF_UNIX};
	struct cli c = {.socket = at.sun_path};
	int listener = socket(AF_UNIX, SOCK_STREAM, 0), server;
	struct rpc_reply reply;
	json_t *result;
	long long id;

	(void)state;
	assert_non_null(mkdtemp(dir));
	snprintf(at.sun_path, sizeof(at.sun_path), "%s/socket", dir);
	assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof(at)), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(rpc_ask(&c, "rpc.hello", NULL, &id), 0); /* connects */
	server = accept(listener, NULL, NULL);
	assert_int_equal(write(server, lines, sizeof(lines) - 1), sizeof(lines) - 1);
	assert_int_equal(rpc_try(&c, "rpc.hello", NULL, 0, &result, reason), 0);

	assert_true(rpc_has_more(&c));
	assert_int_equal(rpc_next_reply(&c, &reply), 0);
	assert_int_equal(reply.kind, RPC_REPLY_NOTIFICATION);
	assert_string_equal(json_string_value(json_object_get(reply.params, "type")), "service");
	assert_false(rpc_has_more(&c));

	rpc_reply_deinit(&reply);
	json_decref(result);
	rpc_close(&c);
	close(server);
	close(listener);
	unlink(at.sun_path);
	rmdir(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_event_that_arrives_during_a_call_is_the_next_reply),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
