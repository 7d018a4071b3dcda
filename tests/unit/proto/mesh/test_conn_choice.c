/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/mesh/conn_choice.h"

#include "tests/lib/p2ptest.h"

#define TCP        "/ip4/10.0.0.1/tcp/4100"
#define QUIC       "/ip4/10.0.0.1/udp/4100/quic-v1"
#define OTHER_QUIC "/ip4/10.0.0.2/udp/4100/quic-v1"
#define RELAYED    "/ip4/10.0.0.9/tcp/4100/p2p/QmYyQSo1c1Ym7orWxLYvCrM2EmxFTANf8wXmmE7DWjhx5N/p2p-circuit"
#define YOUNG_MS   4999
#define OLD_MS     5000
#define OUT        CONN_DIALER
#define IN         CONN_LISTENER

/* `value` is the reason of a close, and otherwise the time to wait. */
#define assert_choice(call, expected, value)                                                       \
	do {                                                                                       \
		const struct choice got = (call);                                                  \
                                                                                                   \
		assert_int_equal(got.action, expected);                                            \
		assert_int_equal(got.action >= CHOICE_WAIT ? got.wait_ms : got.reason, value);     \
	} while (0)

static struct choice_state old_state, new_state;

static struct maddr parse(const char *text)
{
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	return a;
}

/* Two TCP connections; the new one came up at t0 + `age_ms`. */
static struct choice_pair make_pair(enum conn_side old, enum conn_side fresh, int64_t age_ms)
{
	const mono_t now = mono_add_ms(t0, age_ms);

	old_state = new_state = (struct choice_state){0};
	return (struct choice_pair){.old = {&old_state, old, parse(TCP), t0, t0},
		.fresh = {&new_state, fresh, parse(TCP), now, now},
		.has_smaller_id = true,
		.is_old_identified = true};
}

static struct choice begin(const struct choice_pair *p)
{
	return choice_begin(p, p->fresh.up);
}

static void after_a_simultaneous_dial_both_ends_keep_the_same_connection(void **state)
{
	struct choice_pair p = make_pair(IN, OUT, YOUNG_MS);

	(void)state;
	assert_choice(begin(&p), CHOICE_WAIT, 3000);
	assert_false(choice_note_data(&old_state));
	assert_true(choice_note_data(&new_state));
	assert_false(choice_note_data(&new_state));
	p = make_pair(OUT, IN, YOUNG_MS); /* the other end */
	p.has_smaller_id = false;
	assert_choice(begin(&p), CHOICE_CLOSE_OLD, CLOSE_DUPLICATE);

	p = make_pair(OUT, IN, YOUNG_MS);
	assert_choice(begin(&p), CHOICE_WAIT, 3000);
	assert_true(choice_note_data(&old_state));
	p.old.heard = mono_add_ms(t0, 1);
	assert_choice(begin(&p), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);
}

static void a_backup_wins_only_if_the_old_connection_is_still_late(void **state)
{
	struct choice_pair p = make_pair(IN, OUT, OLD_MS);

	(void)state;
	new_state.is_backup = true;
	assert_choice(begin(&p), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);
	p.is_old_late = true;
	assert_true(begin(&p).complain_first);
	assert_true(choice_note_data(&new_state));
	p = make_pair(IN, OUT, YOUNG_MS);
	new_state.is_backup = true;
	p.is_old_late = true;
	p.has_smaller_id = false;
	assert_choice(begin(&p), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);

	assert_choice(choice_note_complaint(&p), CHOICE_NONE, CLOSE_NONE);
	p = make_pair(OUT, IN, OLD_MS);
	assert_choice(choice_note_complaint(&p), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
}

static void a_direct_connection_beats_a_relayed_one_unless_it_is_broken(void **state)
{
	struct choice_pair p = make_pair(IN, IN, YOUNG_MS);

	(void)state;
	p.fresh.remote = parse(RELAYED);
	assert_choice(begin(&p), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);
	p.is_old_late = p.is_old_broken = true;
	assert_choice(begin(&p), CHOICE_PING_OLD, CHOICE_WAIT_MS);
	p.old.side = OUT; /* it would win a simultaneous dial */
	assert_choice(begin(&p), CHOICE_PING_OLD, CHOICE_WAIT_MS);
	p = make_pair(IN, IN, YOUNG_MS);
	p.old.remote = parse(RELAYED);
	assert_choice(begin(&p), CHOICE_CLOSE_OLD, CLOSE_DUPLICATE);
	p = make_pair(IN, IN, OLD_MS);
	p.old.remote = parse(RELAYED);
	assert_choice(begin(&p), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
}

static void the_accepting_end_completes_an_upgrade(void **state)
{
	struct choice_pair p = make_pair(OUT, IN, OLD_MS);

	(void)state;
	p.fresh.remote = parse(OTHER_QUIC);
	assert_choice(begin(&p), CHOICE_PING_OLD, CHOICE_WAIT_MS);
	p.fresh.remote = parse(QUIC);
	assert_choice(begin(&p), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
	assert_false(choice_is_upgrade(&p.fresh.remote, &p.fresh.remote));
	p.fresh.side = OUT;
	assert_choice(begin(&p), CHOICE_PING_OLD, 3000);
}

static void the_accepting_end_keeps_an_old_connection_that_answers(void **state)
{
	struct choice_pair p = make_pair(IN, IN, YOUNG_MS);
	struct choice c;

	(void)state;
	old_state.has_answered = true; /* for an earlier pair */
	assert_choice(begin(&p), CHOICE_PING_OLD, CHOICE_WAIT_MS);
	assert_choice(choice_note_pong(&p, &p.old, mono_add_ms(p.fresh.up, -1)), CHOICE_NONE, CLOSE_NONE);
	assert_choice(choice_note_timeout(&p), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
	c = choice_note_pong(&p, &p.old, p.fresh.up);
	assert_choice(c, CHOICE_PING_NEW, CHOICE_WAIT_MS);
	assert_true(c.compare_next);
	assert_choice(choice_note_pong(&p, &p.old, p.fresh.up), CHOICE_NONE, CLOSE_NONE);
	c = choice_note_pong(&p, &p.fresh, p.fresh.up);
	assert_true(c.action == CHOICE_NONE && c.compare_next && new_state.has_answered);
	assert_choice(choice_note_timeout(&p), CHOICE_CLOSE_NEW, CLOSE_SUPPLANTED);

	p = make_pair(IN, IN, OLD_MS);
	p.is_old_identified = false;
	assert_choice(choice_note_pong(&p, &p.old, p.fresh.up), CHOICE_CLOSE_NEW, CLOSE_SUPPLANTED);
}

static void a_clone_stays_until_the_timer_and_is_compared_once(void **state)
{
	struct choice_pair p = make_pair(IN, IN, OLD_MS);

	(void)state;
	assert_choice(choice_note_identity(&p, IDENTITY_UNDECIDED), CHOICE_NONE, CLOSE_NONE);
	assert_choice(choice_note_identity(&p, IDENTITY_SAME_PROCESS), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);
	assert_choice(choice_note_identity(&p, IDENTITY_OTHER_HOST), CHOICE_CLOSE_NEW, CLOSE_SUPPLANTED);
	assert_true(choice_note_instance(&p).compare_next);
	assert_choice(choice_note_identity(&p, IDENTITY_DUPLICATE), CHOICE_NONE, CLOSE_NONE);
	assert_false(choice_note_instance(&p).compare_next);
	p = make_pair(IN, OUT, OLD_MS);
	assert_false(choice_note_instance(&p).compare_next);
}

static struct choice pong_late(const struct choice_pair *p, const struct choice_conn *on)
{
	return choice_note_pong(p, on, mono_add_ms(p->fresh.up, 3000));
}

static void the_dialling_end_waits_and_then_keeps_what_answers(void **state)
{
	struct choice_pair p = make_pair(IN, OUT, 10000);

	(void)state;
	assert_choice(begin(&p), CHOICE_PING_OLD, 3000);
	assert_choice(choice_note_pong(&p, &p.old, mono_add_ms(p.fresh.up, 2999)), CHOICE_NONE, CLOSE_NONE);
	assert_choice(choice_note_timeout(&p), CHOICE_PING_BOTH, 3000);
	assert_choice(pong_late(&p, &p.old), CHOICE_CLOSE_NEW, CLOSE_DUPLICATE);
	assert_choice(pong_late(&p, &p.fresh), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
	p.is_old_late = p.is_old_broken = true;
	assert_choice(choice_note_timeout(&p), CHOICE_CLOSE_OLD, CLOSE_REPLACED);

	p = make_pair(IN, OUT, 9999); /* the other end may have taken it for a simultaneous dial */
	assert_choice(pong_late(&p, &p.old), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
	p = make_pair(OUT, OUT, 9999);
	assert_choice(pong_late(&p, &p.fresh), CHOICE_CLOSE_OLD, CLOSE_REPLACED);
}

static void of_a_second_and_a_third_the_one_dialled_by_the_smaller_id_stays(void **state)
{
	(void)state;
	assert_int_equal(choice_decide_third(IN, IN, true), THIRD_REFUSE);
	assert_int_equal(choice_decide_third(OUT, IN, true), THIRD_CLOSE);
	assert_int_equal(choice_decide_third(IN, OUT, true), THIRD_REPLACE_SECOND);
	assert_int_equal(choice_decide_third(IN, OUT, false), THIRD_CLOSE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(after_a_simultaneous_dial_both_ends_keep_the_same_connection),
		cmocka_unit_test(a_backup_wins_only_if_the_old_connection_is_still_late),
		cmocka_unit_test(a_direct_connection_beats_a_relayed_one_unless_it_is_broken),
		cmocka_unit_test(the_accepting_end_completes_an_upgrade),
		cmocka_unit_test(the_accepting_end_keeps_an_old_connection_that_answers),
		cmocka_unit_test(a_clone_stays_until_the_timer_and_is_compared_once),
		cmocka_unit_test(the_dialling_end_waits_and_then_keeps_what_answers),
		cmocka_unit_test(of_a_second_and_a_third_the_one_dialled_by_the_smaller_id_stays),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
