/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/admission.h"

#include "tests/lib/p2ptest.h"
#include "tests/lib/people.h"

#define GUESTS 2
#define CONNS  10

static struct admission a;
static struct admission_conn conns[CORE_CONTACTS_MAX + CORE_ADMINS_MAX];
static size_t conn_count;
static struct peer_id ids[CORE_ADMINS_MAX + 1]; /* all are configured as admins, which is one too many */

static mono_t at_ms(int64_t ms)
{
	return mono_add_ms(t0, ms);
}

/* Returns the facts of an unknown peer at a member. */
static struct admission_facts start(void)
{
	const struct admission_config config = {
		.guests_max = GUESTS, .connections_max = CONNS, .admins = ids, .admin_count = CORE_ADMINS_MAX + 1};

	for (uint8_t i = 0; i <= CORE_ADMINS_MAX; i++)
		ids[i] = person_id(i + 1);
	conn_count = 0;
	admission_init(&a);
	admission_configure(&a, &config);
	return (struct admission_facts){.is_self_member = true, .id = &ids[CORE_ADMINS_MAX]};
}

static struct admission_conn *admit(enum core_class klass, enum conn_side side, int64_t ms)
{
	const struct admission_room room = admission_find_room(&a, klass, side, at_ms(ms));
	struct admission_conn *conn = &conns[conn_count++];

	assert_true(room.klass == klass && !room.evict && room.refusal == CLOSE_NONE);
	admission_conn_init(conn, side, at_ms(ms));
	admission_set_class(&a, conn, klass);
	return conn;
}

static struct admission_room find_room(enum core_class wanted, int64_t ms)
{
	return admission_find_room(&a, wanted, CONN_LISTENER, at_ms(ms));
}

static void a_peer_gets_the_highest_class_that_applies(void **state)
{
	struct admission_facts f = start();

	(void)state;
	assert_int_equal(admission_classify(&a, &f), CORE_GUEST);
	f.is_contact = true;
	assert_int_equal(admission_classify(&a, &f), CORE_CONTACT);
	f.is_issuer = true;
	assert_int_equal(admission_classify(&a, &f), CORE_ADMIN);
	f.is_issuer = false;
	f.id = &ids[CORE_ADMINS_MAX - 1];
	assert_int_equal(admission_classify(&a, &f), CORE_ADMIN);
	f.is_revoked = true;
	assert_int_equal(admission_classify(&a, &f), CORE_CONTACT);
	f.is_member = true;
	assert_int_equal(admission_classify(&a, &f), CORE_MEMBER);
	f.is_self_member = false;
	assert_int_equal(admission_classify(&a, &f), CORE_OPEN);
	f.is_self_standalone = true;
	assert_int_equal(admission_classify(&a, &f), CORE_CONTACT);

	f = start();
	admission_configure(&a, &(struct admission_config){.admins = ids, .admin_count = 1});
	f.id = &ids[1];
	assert_false(admission_is_known_admin(&a, &f));
}

static void only_members_may_exceed_the_connection_limit(void **state)
{
	(void)state;
	(void)start();
	assert_int_equal(admission_screen(&a, CORE_GUEST, CONN_LISTENER, CONNS - 1), CLOSE_NONE);
	assert_int_equal(admission_screen(&a, CORE_GUEST, CONN_DIALER, 0), CLOSE_NOT_A_MEMBER);
	assert_int_equal(admission_screen(&a, CORE_ADMIN, CONN_DIALER, CONNS), CLOSE_CONNECTIONS_FULL);
	assert_int_equal(admission_screen(&a, CORE_MEMBER, CONN_DIALER, CONNS), CLOSE_NONE);
}

static void the_quietest_guest_is_evicted_after_ten_seconds(void **state)
{
	struct admission_conn *first, *second;

	(void)state;
	(void)start();
	(void)admit(CORE_CONTACT, CONN_LISTENER, 0);
	first = admit(CORE_GUEST, CONN_LISTENER, 0);
	second = admit(CORE_GUEST, CONN_DIALER, 1);
	assert_int_equal(find_room(CORE_GUEST, CORE_GUEST_YIELD_MS - 1).refusal, CLOSE_GUESTS_FULL);
	assert_ptr_equal(find_room(CORE_GUEST, CORE_GUEST_YIELD_MS).evict, first);
	admission_note_data(&a, first, at_ms(2));
	assert_ptr_equal(find_room(CORE_GUEST, CORE_GUEST_YIELD_MS + 1).evict, second);
	admission_set_class(&a, second, CORE_MEMBER);
	admission_note_data(&a, second, at_ms(3));
	assert_false(list_is_linked(&second->in_order));
	admission_set_class(&a, first, CORE_REFUSED);
	assert_true(a.count[CORE_GUEST] == 0 && a.count[CORE_MEMBER] == 1);

	admission_note_refusal(&a, CLOSE_ADMINS_FULL, (wall_t){1, 0});
	assert_true(wall_is_zero(a.guests_full_at));
	admission_note_refusal(&a, CLOSE_GUESTS_FULL, (wall_t){1, 0});
	assert_int_equal(a.guests_full_at.sec, 1);
}

static void one_admin_too_many_is_treated_as_a_guest(void **state)
{
	struct admission_conn *guest;

	(void)state;
	(void)start();
	guest = admit(CORE_GUEST, CONN_LISTENER, 0);
	for (size_t i = 0; i < CORE_ADMINS_MAX; i++) {
		assert_int_equal(admission_request_session(&a, guest), SESSION_GRANTED);
		assert_int_equal(
			admission_request_session(&a, admit(CORE_ADMIN, CONN_LISTENER, 0)), SESSION_NOT_NEEDED);
	}
	assert_int_equal(admission_request_session(&a, guest), SESSION_REFUSED);
	assert_int_equal(find_room(CORE_ADMIN, 0).klass, CORE_GUEST);
	(void)admit(CORE_GUEST, CONN_LISTENER, 0);
	assert_int_equal(find_room(CORE_ADMIN, 0).refusal, CLOSE_ADMINS_FULL);
}

static void only_accepted_open_connections_are_limited(void **state)
{
	(void)state;
	(void)start();
	(void)admit(CORE_OPEN, CONN_DIALER, 0);
	for (size_t i = 0; i < CORE_OPEN_MAX; i++)
		(void)admit(CORE_OPEN, CONN_LISTENER, 0);
	admission_set_class(&a, admit(CORE_OPEN, CONN_DIALER, 0), CORE_REFUSED);
	assert_int_equal(find_room(CORE_OPEN, 0).refusal, CLOSE_GUESTS_FULL);
	assert_ptr_equal(find_room(CORE_OPEN, CORE_GUEST_YIELD_MS).evict, &conns[1]);
	admission_set_class(&a, &conns[1], CORE_REFUSED);
	(void)admit(CORE_OPEN, CONN_LISTENER, 0);
}

static void the_oldest_contact_is_evicted_even_if_it_is_active(void **state)
{
	(void)state;
	(void)start();
	(void)admit(CORE_GUEST, CONN_LISTENER, 0);
	for (int64_t i = 1; i <= CORE_CONTACTS_MAX; i++)
		(void)admit(CORE_CONTACT, CONN_LISTENER, i);
	admission_note_data(&a, &conns[1], at_ms(CORE_CONTACT_MS));
	admission_note_data(&a, &conns[2], at_ms(CORE_CONTACT_MS));
	assert_int_equal(find_room(CORE_CONTACT, CORE_CONTACT_MS).refusal, CLOSE_CONTACTS_FULL);
	assert_ptr_equal(find_room(CORE_CONTACT, CORE_CONTACT_MS + 1).evict, &conns[1]);
}

static void each_class_has_its_time_limit(void **state)
{
	struct admission_conn *guest, *admin, *contact;

	(void)state;
	(void)start();
	guest = admit(CORE_GUEST, CONN_LISTENER, 0);
	admin = admit(CORE_ADMIN, CONN_LISTENER, 0);
	contact = admit(CORE_CONTACT, CONN_LISTENER, 0);
	assert_true(mono_is_never(admission_deadline(admit(CORE_MEMBER, CONN_LISTENER, 0))));
	assert_int_equal(admission_deadline(admin).ns, at_ms(CORE_ADMIN_MS).ns);
	assert_int_equal(admission_deadline(contact).ns, at_ms(CORE_CONTACT_PING_MS).ns);
	assert_true(admission_restart_age(guest, CORE_GUEST, at_ms(5)));
	assert_false(admission_restart_age(guest, CORE_MEMBER, t0) || admission_restart_age(guest, CORE_OPEN, t0));
	assert_int_equal(admission_deadline(guest).ns, at_ms(5 + CORE_GUEST_MS).ns);
	assert_int_equal(admission_note_timeout(guest, t0), CLOSE_GUEST_TIME_OVER);
	assert_int_equal(admission_note_timeout(admin, t0), CLOSE_ADMIN_TIME_OVER);
	assert_int_equal(admission_note_timeout(contact, at_ms(29999)), CLOSE_NONE);
	assert_int_equal(admission_note_timeout(contact, at_ms(30000)), CLOSE_SILENCE);
}

static void a_removed_member_is_dismissed_once_and_may_return(void **state)
{
	struct admission_facts f = start();
	struct admission_conn *conn = admit(CORE_MEMBER, CONN_LISTENER, 0);

	(void)state;
	f.is_member = true;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_KEEP);
	f.is_member = false;
	f.is_contact = true;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_DISMISS);
	admission_set_class(&a, conn, CORE_GUEST);
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_KEEP);
	assert_int_equal(admission_note_timeout(conn, t0), CLOSE_REMOVED);
	f.is_member = true;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_RECLASSIFY);
	assert_false(conn->is_leaving);
	assert_int_equal(admission_review(&a, admit(CORE_CONTACT, CONN_LISTENER, 0), &f), REVIEW_RECONNECT);

	f = start();
	f.was_member = true;
	assert_int_equal(admission_review(&a, admit(CORE_OPEN, CONN_LISTENER, 0), &f), REVIEW_DISMISS);
}

static void a_proof_keeps_an_admin_session_until_the_admin_is_revoked(void **state)
{
	struct admission_facts f = start();
	struct admission_conn *conn = admit(CORE_ADMIN, CONN_LISTENER, 0);

	(void)state;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_RECLASSIFY);
	admission_note_proof(conn, (wall_t){1, 0});
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_KEEP);
	f.is_member = true;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_RECLASSIFY);
	f.is_member = false;
	f.is_revoked = true;
	assert_int_equal(admission_review(&a, conn, &f), REVIEW_RECLASSIFY);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_peer_gets_the_highest_class_that_applies),
		cmocka_unit_test(only_members_may_exceed_the_connection_limit),
		cmocka_unit_test(the_quietest_guest_is_evicted_after_ten_seconds),
		cmocka_unit_test(one_admin_too_many_is_treated_as_a_guest),
		cmocka_unit_test(only_accepted_open_connections_are_limited),
		cmocka_unit_test(the_oldest_contact_is_evicted_even_if_it_is_active),
		cmocka_unit_test(each_class_has_its_time_limit),
		cmocka_unit_test(a_removed_member_is_dismissed_once_and_may_return),
		cmocka_unit_test(a_proof_keeps_an_admin_session_until_the_admin_is_revoked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
