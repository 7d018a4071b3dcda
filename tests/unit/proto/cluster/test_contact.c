/* SPDX-License-Identifier: Apache-2.0 */
/* Admission of contacts: a separate, limited class whose traffic is no evidence of liveness. */
#include "tests/lib/core_rig.h"

static enum core_class contact_up(struct rig *r, uint64_t conn, uint8_t who)
{
	struct peer_id id = person_id(who);

	core_contact(r->c, &id, true, r->wall, r->now);
	return rig_up(r, conn, who);
}

static void contacts_stay_connected_while_they_respond(void **state)
{
	struct core_view before, after;
	struct join_request k;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	core_view(r.c, r.wall, r.now, &before);
	assert_int_equal(contact_up(&r, 1, STRANGER), CORE_CONTACT);
	core_protocols(r.c, 1, 0, r.wall, r.now);
	assert_false(core_pending_at(r.c, 0, &k)); /* it does not ask to join */
	for (unsigned i = 0; i < 60; i++) {
		rig_pass(&r, 10000);
		rig_look(&r);
		assert_int_equal(r.said[CORE_PING], 1);
		assert_int_equal(r.said[CORE_CLOSE] + r.said[CORE_PULL] + r.said[CORE_PUSH], 0);
		core_pong(r.c, 1, 1000000, r.wall, r.now);
	}
	core_view(r.c, r.wall, r.now, &after);
	assert_int_equal(after.online, before.online);
	assert_int_equal(after.conns_contact, 1);
	rig_pass(&r, 45000);
	rig_look(&r);
	assert_int_equal(r.closed, 1);
	assert_string_equal(r.why, "silence");
	rig_end(&r);
}

static void a_guest_can_become_a_contact_but_a_member_cannot(void **state)
{
	struct peer_id stranger = person_id(STRANGER), friend = person_id(FRIEND);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, STRANGER), CORE_GUEST);
	core_contact(r.c, &stranger, true, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.granted, CORE_CONTACT);
	rig_pass(&r, 20000);
	core_heard(r.c, 1, r.wall, r.now);
	rig_pass(&r, 20000);
	core_heard(r.c, 1, r.wall, r.now);
	rig_pass(&r, 25000); /* a guest's minute is over */
	rig_look(&r);
	assert_int_equal(r.said[CORE_CLOSE], 0);
	core_contact(r.c, &stranger, false, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.granted, CORE_GUEST);

	core_contact(r.c, &friend, true, r.wall, r.now);
	assert_int_equal(rig_up(&r, 2, FRIEND), CORE_MEMBER);
	rig_end(&r);
}

static void a_contact_that_becomes_a_member_reconnects(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(contact_up(&r, 1, 0x14), CORE_CONTACT);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	assert_int_equal(r.closed, 1);
	assert_string_equal(r.why, "replaced");
	core_conn_down(r.c, 1, CORE_DOWN_OURS, "replaced", r.wall, r.now);
	assert_int_equal(rig_up(&r, 2, 0x14), CORE_MEMBER);
	rig_end(&r);
	snapshot_deinit(&s);
}

static void the_oldest_contact_is_evicted(void **state)
{
	const struct core_opts more = {.cluster_id = "prod",
		.heartbeat_interval_ms = 30000,
		.heartbeat_timeout_ms = 90000,
		.dead_after_ms = 4000,
		.mesh_full_limit = 128,
		.mesh_degree = 24,
		.guests_max = RIG_GUESTS_MAX,
		.connections_max = 1024};
	struct core_opts opts = more;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	opts.identity = &r.key;
	opts.system = system_keys_of(&r.system);
	opts.rng = &r.rng.rng;
	core_configure(r.c, &opts, r.wall, r.now);
	for (uint8_t i = 0; i < CORE_CONTACTS_MAX; i++)
		assert_int_equal(contact_up(&r, 1 + i, (uint8_t)(0x60 + i)), CORE_CONTACT);
	assert_int_equal(contact_up(&r, 200, 0xf0), CORE_REFUSED);
	assert_string_equal(r.why, "contacts_full");
	assert_int_equal(rig_up(&r, 201, 0xf1), CORE_GUEST); /* guests have a separate limit */
	for (unsigned t = 0; t < CORE_CONTACT_MS; t += 10000) {
		rig_pass(&r, 10000);
		for (uint8_t i = 0; i < CORE_CONTACTS_MAX; i++)
			core_heard(r.c, 1 + i, r.wall, r.now);
	}
	rig_look(&r);
	assert_int_equal(contact_up(&r, 202, 0xf0), CORE_CONTACT);
	rig_look(&r);
	assert_int_equal(r.closed, 1);
	assert_string_equal(r.why, "made_room");
	rig_end(&r);
}

/* The addresses of each contact stay in the peer table, which must not lock out later contacts. */
static void thousands_of_contacts_connect_in_sequence(void **state)
{
	struct peer_id id = person_id(STRANGER);
	struct maddr a, theirs;
	struct core_view v;
	const char *why;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_ok(maddr_parse(BYTES_LIT("/ip4/192.0.2.7/tcp/50000"), &a));
	assert_ok(maddr_parse(BYTES_LIT("/ip4/10.1.2.3/tcp/4100"), &theirs));
	for (unsigned i = 1; i <= 2 * CORE_STRANGERS_MAX; i++) {
		id.at[10] = (uint8_t)i;
		id.at[11] = (uint8_t)(i >> 8);
		core_contact(r.c, &id, true, r.wall, r.now);
		assert_int_equal(core_conn_up(r.c, i, &id, CONN_LISTENER, &a, 0, r.now, &why, r.wall, r.now), CORE_CONTACT);
		core_addrs(r.c, &id, &theirs, 1, CORE_ADDR_IDENTIFY, r.wall, r.now);
		core_conn_down(r.c, i, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
		rig_look(&r);
	}
	core_view(r.c, r.wall, r.now, &v);
	assert_in_range(v.strangers, 1, CORE_STRANGERS_MAX);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(contacts_stay_connected_while_they_respond),
		cmocka_unit_test(a_guest_can_become_a_contact_but_a_member_cannot),
		cmocka_unit_test(a_contact_that_becomes_a_member_reconnects),
		cmocka_unit_test(thousands_of_contacts_connect_in_sequence),
		cmocka_unit_test(the_oldest_contact_is_evicted),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
