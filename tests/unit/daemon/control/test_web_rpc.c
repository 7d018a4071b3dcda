/* SPDX-License-Identifier: Apache-2.0 */
#include "daemon/control/web_rpc.h"

#include "daemon/net/ask.h"
#include "proto/p2pos/exchange.h"
#include "proto/p2pos/protocols.h"
#include "tests/unit/daemon/control/whole.h"

#define QUESTION(method) "{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"" method "\"}"

static const struct json_limits answer_limits = {WEB_RPC_RESPONSE_BYTES_MAX, 128 * 1024, WEB_RPC_RESPONSE_BYTES_MAX};

struct heard {
	int dones, err;
	json_t *doc;
};

static void on_answer(void *arg, int err, struct bytes answer)
{
	struct heard *h = arg;

	h->dones++;
	h->err = err;
	h->doc = err ? NULL : json_loadb((const char *)answer.at, answer.len, 0, NULL);
}

/* Connects the second stack as the web UI, with an admin session's right to this protocol. Returns the connection. */
static uint64_t connect_web_client(struct whole *w)
{
	static const char *const protocols[] = {PROTOCOL_ASK, "/ipfs/id/1.0.0"};

	w->self.grant.conn.protocols = protocols;
	w->self.grant.conn.protocol_count = 2;
	return nodes_connect(&w->other, &w->self);
}

static void present_proof(struct whole *w, const char *until)
{
	struct admin_proof proof = proof_for("prod", WHOLE_PEER, GOLDEN_SYSTEM_SEED, "2020-01-01T00:00:00Z", until);
	struct buf json = BUF_INIT, answer = BUF_INIT;

	assert_ok(admin_request_print(&json, &proof));
	assert_ok(core_admin_in(w->core, swarm_find(w->self.swarm, &w->other.id), buf_bytes(&json), &answer,
		whole_wall(w), whole_now(w)));
	whole_pump(w);
	buf_deinit(&json);
	buf_deinit(&answer);
}

static void send_request(struct whole *w, uint64_t conn, struct bytes question, struct heard *h)
{
	const struct ask_opts opts = {.conn = conn, .protocol = PROTOCOL_ASK, .question = question,
		.answer_limits = &answer_limits, .timeout_ms = 60000, .on_done = on_answer, .arg = h};

	*h = (struct heard){0};
	assert_ok(ask_send(w->other.streams, &opts, NULL));
}

static json_t *call_method(struct whole *w, uint64_t conn, const char *question)
{
	struct heard h;

	send_request(w, conn, bytes_str(question), &h);
	turn_until(w->rig.loop, h.dones == 1);
	assert_ok(h.err);
	assert_non_null(h.doc);
	return h.doc;
}

static void an_admin_may_query(void **state)
{
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);
	json_t *doc;

	rig_assert_error(call_method(w, conn, QUESTION("node.status")), RPC_ERR_PERMISSION_DENIED);
	present_proof(w, "2099-01-01T00:00:00Z");
	doc = call_method(w, conn, QUESTION("node.status"));
	assert_int_equal(json_integer_value(json_object_get(doc, "id")), 7);
	rig_assert_result(doc, "node.status");
	doc = call_method(w, conn, QUESTION("rpc.hello"));
	assert_string_equal(json_string_value(rig_result(doc, "role")), "admin");
	rig_assert_result(doc, "rpc.hello");
	rig_assert_result(call_method(w, conn, QUESTION("status.cluster")), "status.cluster");
	doc = call_method(w, conn,
		"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"node.check\",\"params\":{\"operation\":\"drain\"}}");
	assert_true(json_is_false(rig_result(doc, "safe"))); /* another member is offline */
	rig_assert_result(doc, "node.check");
	assert_int_equal(control_clients(w->rig.control), 0);
}

static void other_changes_and_secrets_are_refused(void **state)
{
	static const char *const kept[] = {QUESTION("node.stop"), QUESTION("member.sync"), QUESTION("config.get"),
		QUESTION("log.tail"), QUESTION("events.subscribe"), QUESTION("db.backup")};
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);

	present_proof(w, "2099-01-01T00:00:00Z");
	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
		rig_assert_error(call_method(w, conn, kept[i]), RPC_ERR_PERMISSION_DENIED);
	rig_assert_error(call_method(w, conn, QUESTION("no.such")), RPC_ERR_METHOD);
	rig_assert_error(call_method(w, conn, QUESTION("member.get")), RPC_ERR_PARAMS);
	rig_assert_error(call_method(w, conn, "{\"jsonrpc\":\"2.0\",\"method\":\"node.id\"}"), RPC_ERR_REQUEST);
	rig_assert_error(call_method(w, conn, "{]"), RPC_ERR_PARSE);
}

static void operations_need_an_admin_proof(void **state)
{
	static const char question[] =
		"{\"jsonrpc\":\"2.0\",\"id\":7,\"method\":\"member.reject\",\"params\":{\"peer\":\"db9\"}}";
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);

	rig_assert_error(call_method(w, conn, question), RPC_ERR_PERMISSION_DENIED);
	present_proof(w, "2099-01-01T00:00:00Z");
	rig_assert_error(call_method(w, conn, question), RPC_ERR_NOT_FOUND);
}

static void an_expired_proof_is_refused(void **state)
{
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w), at_node = swarm_find(w->self.swarm, &w->other.id);

	present_proof(w, "2099-01-01T00:00:00Z");
	assert_true(core_conn_is_proven(w->core, at_node, at("2099-01-01T00:05:00Z")));
	assert_false(core_conn_is_proven(w->core, at_node, at("2099-01-01T00:05:01Z")));
	assert_false(core_conn_is_proven(w->core, conn + 1000, whole_wall(w)));
}

static void clients_of_the_socket_do_not_lock_out_the_web_ui(void **state)
{
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);
	struct rig_client all[WEB_RPC_CLIENTS_MAX];

	present_proof(w, "2099-01-01T00:00:00Z");
	for (int i = 0; i < WEB_RPC_CLIENTS_MAX; i++) {
		all[i] = rig_connect(&w->rig);
		rig_assert_result(rig_call(&all[i], "rpc.hello", NULL), "rpc.hello");
	}
	rig_assert_result(call_method(w, conn, QUESTION("node.id")), "node.id");
	for (int i = 0; i < WEB_RPC_CLIENTS_MAX; i++)
		rig_disconnect(&all[i]);
}

static void requests_are_rate_limited(void **state)
{
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);
	unsigned busy = 0;

	present_proof(w, "2099-01-01T00:00:00Z");
	for (unsigned i = 0; i < 10 * WEB_RPC_BURST && busy == 0; i++) {
		json_t *doc = call_method(w, conn, QUESTION("node.id"));

		busy += rig_code(doc) == RPC_ERR_BUSY;
		json_decref(doc);
	}
	assert_int_equal(busy, 1);
}

static struct {
	history_done_fn *on_done;
	void *arg;
} waits;

static void answer_later(void *arg, const struct history_request *q, history_done_fn *on_done, void *done_arg)
{
	(void)arg;
	(void)q;
	waits.on_done = on_done;
	waits.arg = done_arg;
}

static void the_server_can_close_during_a_request(void **state)
{
	struct whole *w = *state;
	uint64_t conn = connect_web_client(w);
	struct heard h, late;

	present_proof(w, "2099-01-01T00:00:00Z");
	w->rig.node.history = answer_later;
	send_request(w, conn, BYTES_LIT(QUESTION("status.nodes")), &h);
	turn_until(w->rig.loop, waits.on_done);
	assert_int_equal(control_clients(w->rig.control), 1);
	control_close(w->rig.control);
	w->rig.control = NULL;
	waits.on_done(waits.arg, P2P_ERR_CLOSED, NULL, 0);
	turn_until(w->rig.loop, h.dones == 1);
	assert_err(h.err, P2P_ERR_RESET);
	send_request(w, conn, BYTES_LIT(QUESTION("node.id")), &late);
	turn_until(w->rig.loop, late.dones == 1);
	assert_err(late.err, P2P_ERR_RESET);
}

static bool has_streams(const struct whole *w)
{
	struct stream_line line;
	size_t iter = 0;

	return streams_list(w->self.streams, &iter, &line);
}

/* A response belongs to its stream until both sides have closed it. */
static int teardown(void **state)
{
	struct whole *w = *state;

	turn_until(w->rig.loop, !has_streams(w));
	return whole_teardown(state);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, whole_setup_configured, teardown)
	const struct CMUnitTest tests[] = {
		CASE(an_admin_may_query),
		CASE(other_changes_and_secrets_are_refused),
		CASE(operations_need_an_admin_proof),
		CASE(operations_need_an_admin_proof),
		CASE(an_expired_proof_is_refused),
		CASE(requests_are_rate_limited),
		CASE(clients_of_the_socket_do_not_lock_out_the_web_ui),
		CASE(the_server_can_close_during_a_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
