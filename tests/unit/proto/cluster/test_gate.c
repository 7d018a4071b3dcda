/* SPDX-License-Identifier: Apache-2.0 */
/* Connections of non-members: their class, its time limit, and their join requests. */
#include "proto/membership/former_members.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

#define OTHER_GUEST (NON_MEMBER + 1)
#define PROOF_ENDS  "2027-01-01T00:00:00Z"
#define SPEAKS_NODE (CORE_SPEAKS_PULL | CORE_SPEAKS_PUSH | CORE_SPEAKS_HEARTBEAT | CORE_SPEAKS_STATUS)

static struct rig r;

static int tear_down(void **state)
{
	(void)state;
	rig_end(&r);
	return 0;
}

static void set_contact(uint8_t who, bool is_contact)
{
	struct peer_id id = person_id(who);

	core_contact(r.c, &id, is_contact, r.wall, r.now);
}

static void connect_guest(uint64_t conn, uint8_t who)
{
	assert_int_equal(rig_up(&r, conn, who), CORE_GUEST);
	core_protocols(r.c, conn, SPEAKS_NODE, r.wall, r.now);
}

static void show_admin_proof(uint64_t conn, uint8_t who)
{
	struct admin_proof proof = proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", PROOF_ENDS);
	struct buf json = BUF_INIT, answer = BUF_INIT;

	assert_ok(admin_request_print(&json, &proof));
	assert_ok(core_admin_in(r.c, conn, buf_bytes(&json), &answer, r.wall, r.now));
	buf_deinit(&json);
	buf_deinit(&answer);
}

static void forward_request(uint8_t who)
{
	struct peer_id id = person_id(who);

	(void)core_join_request_invite(r.c, &id, r.wall);
}

static size_t count_requests(void)
{
	struct core_view v;

	core_view(r.c, r.wall, r.now, &v);
	return v.pending;
}

static struct join_request newest_request(void)
{
	struct join_request request;

	assert_true(core_pending_at(r.c, 0, &request));
	return request;
}

/* ---- classes ---- */

static void a_node_that_may_join_a_cluster_can_get_the_snapshot_from_a_contact(void **state)
{
	static const struct {
		bool has_system_key, is_insecure;
		enum core_class expected;
	} rows[] = {{false, false, CORE_CONTACT}, {true, false, CORE_OPEN}, {false, true, CORE_OPEN}};

	(void)state;
	rig_begin(&r, 0);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct core_opts o = rig_opts(&r);

		o.system.count = rows[i].has_system_key;
		o.insecure_accept_any_issuer = rows[i].is_insecure;
		core_free(r.c);
		r.c = core_new(&o, r.wall, r.now);
		core_load(r.c, &(struct core_memory){0}, r.wall, r.now);
		set_contact(NON_MEMBER, true);
		assert_int_equal(rig_up(&r, 1, NON_MEMBER), rows[i].expected);
	}
}

static void a_former_contact_may_stay_as_long_as_a_new_guest(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	set_contact(OTHER_GUEST, false); /* it is unknown */
	set_contact(NON_MEMBER, true);
	assert_int_equal(rig_up(&r, 1, NON_MEMBER), CORE_CONTACT);
	rig_pass(&r, 5000);
	set_contact(NON_MEMBER, false);
	rig_pass(&r, CORE_GUEST_MS - 1);
	assert_int_equal(core_conn_class(r.c, 1), CORE_GUEST);
	rig_pass(&r, 1);
	rig_look(&r);
	assert_string_equal(r.why, "guest_time_over");
}

static void an_admin_session_outlasts_the_limit_of_a_guest(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	connect_guest(1, NON_MEMBER);
	show_admin_proof(1, NON_MEMBER);
	rig_pass(&r, CORE_ADMIN_MS - 1);
	assert_int_equal(core_conn_class(r.c, 1), CORE_ADMIN);
	rig_pass(&r, 1);
	assert_int_equal(core_conn_class(r.c, 1), CORE_REFUSED);
}

static void an_approver_gets_no_session_and_signs_no_command(void **state)
{
	struct admin_proof proof = proof_for("prod", NON_MEMBER, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", PROOF_ENDS);
	struct key_pair system = person(GOLDEN_SYSTEM_SEED), key = person(NON_MEMBER);
	struct buf text = BUF_INIT, answer = BUF_INIT;
	enum admin_proof_reason reason;
	struct member_list members;
	struct signature sig;
	struct snapshot s;

	(void)state;
	rig_begin(&r, 3);
	strcpy(proof.role, ADMIN_ROLE_APPROVER);
	assert_ok(admin_proof_sign(&proof, &system));
	member_list_from_snapshot(&members, core_snapshot(r.c), NULL);
	assert_ok(snapshot_prepare(&s, "prod", r.wall, &members, &proof, &proof.peer, NULL));
	assert_int_equal(snapshot_put_basis(&s, core_snapshot(r.c)), SNAPSHOT_OK);
	assert_ok(snapshot_signed_text(&text, &s));
	signature_make(&key, buf_bytes(&text), &sig);
	assert_ok(snapshot_seal(&s, sig.at));
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);

	connect_guest(1, NON_MEMBER); /* although it has signed the current snapshot */
	buf_reset(&text);
	assert_ok(admin_request_print(&text, &proof));
	assert_err(core_admin_in(r.c, 1, buf_bytes(&text), &answer, r.wall, r.now), P2P_ERR_REFUSED);
	assert_false(core_conn_is_proven(r.c, 1, r.wall));
	assert_err(core_check_proof(r.c, &proof, r.wall, &reason), P2P_ERR_REFUSED);
	assert_int_equal(core_describe_proof(r.c, &proof, r.wall), ADMIN_PROOF_OK);
	member_list_deinit(&members);
	snapshot_deinit(&s);
	buf_deinit(&text);
	buf_deinit(&answer);
}

static void a_connection_is_proven_until_its_proof_expires(void **state)
{
	wall_t last = wall_add_sec(at(PROOF_ENDS), ADMIN_PROOF_SLACK_SEC);

	(void)state;
	rig_begin(&r, 3);
	connect_guest(1, NON_MEMBER);
	assert_false(core_conn_is_proven(r.c, 1, r.wall));
	show_admin_proof(1, NON_MEMBER);
	assert_true(core_conn_is_proven(r.c, 1, last));
	assert_false(core_conn_is_proven(r.c, 1, wall_add_ns(last, 1)));
}

static void a_guest_that_is_added_gets_no_request_before_it_has_named_its_protocols(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, THIRD + 1), CORE_GUEST);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	assert_int_equal(r.granted, CORE_MEMBER);
	rig_pass(&r, 2000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 0);
	snapshot_deinit(&s);
}

/* ---- join requests ---- */

static void an_admin_proof_drops_only_the_request_of_that_admin(void **state)
{
	struct peer_id other = person_id(OTHER_GUEST);
	struct join_request request;

	(void)state;
	rig_begin(&r, 3);
	connect_guest(1, OTHER_GUEST);
	connect_guest(2, NON_MEMBER);
	assert_int_equal(count_requests(), 2);
	show_admin_proof(2, NON_MEMBER);
	assert_int_equal(count_requests(), 1);
	request = newest_request();
	assert_true(peer_id_eq(&request.peer, &other));
}

static void a_forwarded_request_is_listed_once(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	forward_request(NON_MEMBER);
	forward_request(NON_MEMBER);
	assert_int_equal(count_requests(), 1);
	assert_int_equal(newest_request().tries, 0);
	assert_int_equal(rig_up(&r, 1, OTHER_GUEST), CORE_GUEST); /* known, but without a request */
	forward_request(OTHER_GUEST);
	assert_int_equal(count_requests(), 2);
}

static void a_forwarded_request_of_a_member_is_ignored(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	forward_request(FRIEND);
	forward_request(SELF);
	assert_int_equal(count_requests(), 0);
}

static void a_name_that_arrives_before_the_protocols_is_kept(void **state)
{
	struct join_request request;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, NON_MEMBER), CORE_GUEST);
	core_join_request_set_name(r.c, 1, BYTES_LIT("web3"), r.wall);
	core_join_request_set_name(r.c, 1, BYTES_LIT("web4"), r.wall);
	core_protocols(r.c, 1, SPEAKS_NODE, r.wall, r.now);
	core_join_request_set_name(r.c, 1, BYTES_LIT("\033[2J"), r.wall);
	request = newest_request();
	assert_string_equal(request.name, "web4");
	assert_int_equal(request.tries, 1);
}

static void a_name_from_a_member_or_from_a_client_is_no_request(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&r, 2, NON_MEMBER), CORE_GUEST);
	core_protocols(r.c, 2, 0, r.wall, r.now);
	for (uint64_t conn = 1; conn <= 3; conn++) /* the third does not exist */
		core_join_request_set_name(r.c, conn, BYTES_LIT("web3"), r.wall);
	assert_int_equal(count_requests(), 0);
}

static void a_request_shows_whether_the_guest_left_by_itself(void **state)
{
	(void)state;
	rig_begin(&r, 3);
	connect_guest(1, NON_MEMBER);
	core_conn_down(r.c, 1, CORE_DOWN_OURS, "guest_time_over", r.wall, r.now);
	assert_false(newest_request().left);
	connect_guest(2, NON_MEMBER);
	core_conn_down(r.c, 2, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	assert_true(newest_request().left);
}

/* ---- invited and removed servers ---- */

static void begin_with_default_connection_limit(void)
{
	struct core_opts opts;

	rig_begin(&r, 1);
	opts = rig_opts(&r);
	opts.connections_max = 1024;
	core_configure(r.c, &opts, r.wall, r.now);
}

static void uninvited_guests_cannot_crowd_out_an_invited_one(void **state)
{
	const uint8_t full = RIG_GUESTS_MAX + CORE_PROBATION_MAX, invited = full + 1;
	struct core_view v;

	(void)state;
	begin_with_default_connection_limit();
	for (uint8_t i = 1; i <= RIG_GUESTS_MAX; i++)
		connect_guest(i, NON_MEMBER + i);
	assert_int_equal(rig_up(&r, 200, NON_MEMBER), CORE_REFUSED);
	core_expect_invited(r.c, wall_add_sec(r.wall, 30));
	for (uint8_t i = RIG_GUESTS_MAX + 1; i <= full; i++)
		connect_guest(i, NON_MEMBER + i);
	assert_int_equal(rig_up(&r, 201, NON_MEMBER), CORE_REFUSED);

	rig_pass(&r, CORE_PROBATION_YIELD_MS);
	for (uint8_t i = 1; i <= full; i++)
		while (core_conn_may_ask(r.c, i, r.now))
			core_heard(r.c, i, r.wall, r.now);
	connect_guest(invited, NON_MEMBER);
	assert_true(core_conn_may_ask(r.c, invited, r.now));
	core_conn_note_invited(r.c, invited);
	rig_pass(&r, CORE_PROBATION_MS);
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.conns_guest, RIG_GUESTS_MAX + 1);
	assert_int_equal(core_conn_class(r.c, invited), CORE_GUEST);
	rig_pass(&r, CORE_GUEST_MS);
	assert_int_equal(core_conn_class(r.c, invited), CORE_REFUSED);
}

static struct peer_id numbered_peer(unsigned n)
{
	struct peer_id id = person_id(NON_MEMBER);

	memcpy(&id.at[id.len - sizeof(n)], &n, sizeof(n));
	return id;
}

static void uninvited_requests_never_evict_invited_ones(void **state)
{
	struct core_view v;

	(void)state;
	begin_with_default_connection_limit();
	core_expect_invited(r.c, wall_add_sec(r.wall, 30));
	for (unsigned i = 0; i <= JOIN_INVITED_MAX; i++) {
		struct peer_id id = numbered_peer(i);

		assert_int_equal(core_join_request_invite(r.c, &id, r.wall), i < JOIN_INVITED_MAX);
	}
	for (uint8_t i = 1; i <= JOIN_REQUESTS_MAX + 5; i++)
		connect_guest(i, NON_MEMBER + i);
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.requests_invited, JOIN_INVITED_MAX);
	assert_int_equal(v.requests_uninvited, JOIN_REQUESTS_MAX);
}

static void a_former_member_is_pending_only_with_an_invitation_or_once_forgotten(void **state)
{
	struct peer_id id = person_id(NON_MEMBER);

	(void)state;
	rig_begin(&r, 1);
	core_note_former_member(r.c, &id, wall_add_sec(r.wall, -1));
	connect_guest(1, NON_MEMBER);
	assert_int_equal(count_requests(), 0);
	forward_request(NON_MEMBER);
	assert_int_equal(count_requests(), 1);
	core_join_request_uninvite(r.c, &id);
	assert_int_equal(count_requests(), 0);

	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	for (unsigned i = 0; i < FORMER_MEMBERS_MAX; i++) {
		id = numbered_peer(i);
		core_note_former_member(r.c, &id, r.wall);
		rig_look(&r);
	}
	connect_guest(2, NON_MEMBER);
	assert_int_equal(count_requests(), 1);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_teardown(f, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(a_node_that_may_join_a_cluster_can_get_the_snapshot_from_a_contact),
		CASE(a_former_contact_may_stay_as_long_as_a_new_guest),
		CASE(an_admin_session_outlasts_the_limit_of_a_guest),
		CASE(an_approver_gets_no_session_and_signs_no_command),
		CASE(a_connection_is_proven_until_its_proof_expires),
		CASE(a_guest_that_is_added_gets_no_request_before_it_has_named_its_protocols),
		CASE(an_admin_proof_drops_only_the_request_of_that_admin),
		CASE(a_forwarded_request_is_listed_once),
		CASE(a_forwarded_request_of_a_member_is_ignored),
		CASE(a_name_that_arrives_before_the_protocols_is_kept),
		CASE(a_name_from_a_member_or_from_a_client_is_no_request),
		CASE(a_request_shows_whether_the_guest_left_by_itself),
		CASE(uninvited_guests_cannot_crowd_out_an_invited_one),
		CASE(uninvited_requests_never_evict_invited_ones),
		CASE(a_former_member_is_pending_only_with_an_invitation_or_once_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
