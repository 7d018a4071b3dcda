/* SPDX-License-Identifier: Apache-2.0 */
/* Clients take turns. Each look-up moves the clock by a whole budget, so the tests count turns instead of time. */
#include "tests/unit/daemon/control/rig.h"

#define LOOKUP(id, name)                                                                                               \
	"{\"jsonrpc\":\"2.0\"," id "\"method\":\"bootstrap.resolve\",\"params\":{\"name\":\"" name "\"}}"
#define CALL(name)   LOOKUP("\"id\":1,", name)
#define NOTIFY(name) LOOKUP("", name)

static char order[64]; /* the first letter of each name that was looked up */

static void look_up_slowly(const struct control_node *n, const char *name, rig_lookup_fn *on_done, void *arg)
{
	order[strlen(order)] = name[0];
	loop_skip_ms(n->loop, BUDGET_MS);
	on_done(arg, P2P_ERR_NOT_FOUND, NULL);
}

static int set_up(void **state)
{
	rig_setup(state);
	((struct rig *)*state)->seeds.lookup = look_up_slowly;
	memset(order, 0, sizeof(order));
	return 0;
}

static struct client *get_newest(struct rig *r)
{
	return list_entry(r->control->clients.prev, struct client, node);
}

static struct rig_client connect_and_greet(struct rig *r)
{
	struct rig_client c = rig_connect(r);

	rig_assert_result(rig_call(&c, "rpc.hello", NULL), "rpc.hello");
	return c;
}

/* Returns the number of turns from the first look-up to the last. */
static uint64_t run_lookups(struct rig *r, size_t count)
{
	uint64_t first = 0;

	for (int i = 0; i < RIG_TURNS_MAX && strlen(order) < count; i++) {
		if (!order[0])
			first = loop_count_turns(r->loop);
		rig_turn(r);
	}
	assert_int_equal(strlen(order), count);
	return loop_count_turns(r->loop) - first + 1;
}

static void pipelines_notifications_and_batches_take_turns(void **state)
{
	struct rig *r = *state;
	struct rig_client a = connect_and_greet(r), b = connect_and_greet(r), c = connect_and_greet(r);
	json_t *answers;

	rig_say(&a, CALL("a.org") "\n" CALL("a.org") "\n" CALL("a.org") "\n" CALL("a.org"));
	rig_say(&b, NOTIFY("b.org") "\n" NOTIFY("b.org") "\n" NOTIFY("b.org"));
	rig_say(&c, "[" CALL("c.org") "," NOTIFY("c.org") "," CALL("c.org") "]");
	assert_true(run_lookups(r, 10) >= 10);
	for (size_t i = 1; i + 3 < 8; i++) { /* whichever came first, it is not served twice in a round */
		assert_int_not_equal(order[i], order[i + 1]);
		assert_int_not_equal(order[i], order[i + 2]);
	}
	answers = rig_hear(&c);
	assert_int_equal(json_array_size(answers), 2);
	json_decref(answers);
	rig_disconnect(&a);
	rig_disconnect(&b);
	rig_disconnect(&c);
}

static void a_supervisor_goes_first_and_a_reader_cannot_pose_as_one(void **state)
{
	struct rig *r = *state;
	struct rig_client readers[8], supervisor = connect_and_greet(r);

	json_decref(rig_call(&supervisor, "lease.leave", "{\"lease\":\"db\"}"));
	for (size_t i = 0; i < 8; i++) {
		readers[i] = connect_and_greet(r);
		get_newest(r)->role = RPC_ROLE_READER;
		rig_assert_error(rig_call(&readers[i], "lease.leave", "{\"lease\":\"db\"}"), RPC_ERR_PERMISSION_DENIED);
	}
	for (size_t i = 0; i < 8; i++)
		rig_say(&readers[i], NOTIFY("r.org"));
	rig_say(&supervisor, NOTIFY("s.org"));
	(void)run_lookups(r, 9);
	assert_true(strcspn(order, "s") <= 1);
	for (size_t i = 0; i < 8; i++)
		rig_disconnect(&readers[i]);
	rig_disconnect(&supervisor);
}

static void requests_that_wait_keep_their_order_and_survive_a_half_close(void **state)
{
	static const char requests[] = CALL("a.org") "\n" CALL("b.org") "\n[" CALL("c.org") "," CALL("d.org") "]";
	struct rig_client c = rig_connect(*state);

	assert_true(rig_send(&c, requests, strlen(requests)));
	assert_int_equal(shutdown(c.fd, SHUT_WR), 0);
	for (int i = 0; i < 3; i++) {
		json_t *answer = rig_hear(&c);

		assert_non_null(answer);
		json_decref(answer);
	}
	rig_assert_closed(&c);
	assert_string_equal(order, "abcd");
	rig_disconnect(&c);
}

static void a_client_that_has_left_still_gets_its_changes_but_no_reads(void **state)
{
	struct rig *r = *state;
	struct rig_client c = connect_and_greet(r);

	rig_say(&c, CALL("a.org") "\n" CALL("b.org") "\n" CALL("c.org") "\n" CALL(
			    "d.org") "\n"
				     "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"node.stop\"}");
	rig_disconnect(&c);
	for (int i = 0; i < RIG_TURNS_MAX && control_clients(r->control) > 0; i++)
		rig_turn(r);
	assert_int_equal(control_clients(r->control), 0);
	assert_int_equal(r->stops, 1);
	assert_true(strlen(order) < 4);
}

static void all_admins_can_connect_at_once_and_root_displaces_the_idlest(void **state)
{
	struct rig *r = *state;
	struct rig_client all[CONTROL_ADMINS_MAX], root;

	for (size_t i = 0; i < CONTROL_ADMINS_MAX; i++)
		all[i] = rig_connect(r);
	for (size_t i = CONTROL_ADMINS_MAX; i-- > 0;)
		json_decref(rig_call(&all[i], i == CONTROL_ADMINS_MAX - 1 ? "lease.leave" : "rpc.hello",
			i == CONTROL_ADMINS_MAX - 1 ? "{\"lease\":\"db\"}" : NULL));
	list_each (node, &r->control->clients)
		list_entry(node, struct client, node)->who.uid = 1000;
	root = rig_connect(r);
	if (geteuid() == 0) {
		rig_assert_result(rig_call(&root, "rpc.hello", NULL), "rpc.hello");
		rig_assert_closed(&all[CONTROL_ADMINS_MAX - 2]); /* the last one is a lease client */
	} else {
		rig_assert_error(rig_hear(&root), RPC_ERR_BUSY);
	}
	rig_disconnect(&root);
	for (size_t i = 0; i < CONTROL_ADMINS_MAX; i++)
		rig_disconnect(&all[i]);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, rig_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(pipelines_notifications_and_batches_take_turns),
		TEST(a_supervisor_goes_first_and_a_reader_cannot_pose_as_one),
		TEST(requests_that_wait_keep_their_order_and_survive_a_half_close),
		TEST(a_client_that_has_left_still_gets_its_changes_but_no_reads),
		TEST(all_admins_can_connect_at_once_and_root_displaces_the_idlest),
	};
	return cmocka_run_group_tests(tests, NULL, NULL);
}
