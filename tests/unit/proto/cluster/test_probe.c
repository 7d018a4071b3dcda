/* SPDX-License-Identifier: Apache-2.0 */
/* The failure detector within the core: when a silent member is suspected and declared dead, and what is sent to whom. */
#include "proto/p2pos/suspect.h"
#include "tests/lib/core_rig.h"

#define DEAD_MS 4000 /* dead_after of the rig */

struct silence {
	unsigned members;   /* all are connected; connection 1 falls silent at once */
	unsigned confirmers; /* members that confirm the suspicion immediately */
	int64_t rtt_ms;     /* the silent member's earlier round-trip time; 0 = unknown */
	/* The results, in milliseconds since the first ping; -1 = never. */
	int64_t asked, suspected, offline; /* `asked` counts from the last data received */
	unsigned told; /* the number of suspicions sent before it was declared dead */
};

static void answer(struct rig *r, struct silence *s, mono_t since)
{
	struct core_decision d;

	while (core_next(r->c, &d)) {
		if (d.kind == CORE_PING && d.conn == 1 && s->asked < 0)
			s->asked = mono_since_ms(r->now, since);
		if (d.kind == CORE_PING && d.conn != 1)
			core_pong(r->c, d.conn, 1000000, r->wall, r->now);
		if (d.kind == CORE_SEND_SUSPECT)
			s->told++;
		if (d.kind == CORE_MEMBER_DOWN && s->offline < 0)
			s->offline = mono_since_ms(r->now, since) - s->asked;
	}
}

static void confirm_suspicion(struct rig *r, const struct silence *s)
{
	struct peer_id id = person_id(FRIEND);
	struct buf json = BUF_INIT;

	assert_ok(suspect_print(&json, &id));
	for (unsigned i = 0; i < s->confirmers; i++)
		(void)core_suspect_in(r->c, 2 + i, buf_bytes(&json), r->wall, r->now);
	buf_deinit(&json);
}

static void fall_silent(struct silence *s)
{
	struct peer_id id = person_id(FRIEND);
	struct core_member m;
	struct rig r;
	mono_t since;

	s->asked = s->suspected = s->offline = -1;
	rig_begin(&r, s->members);
	for (unsigned i = 1; i < s->members; i++) {
		(void)rig_up(&r, i, (uint8_t)(SELF + i));
		core_protocols(r.c, i, CORE_SPEAKS_SUSPECT, r.wall, r.now);
	}
	if (s->rtt_ms)
		core_pong(r.c, 1, s->rtt_ms * NS_PER_MS, r.wall, r.now);
	since = r.now;
	for (unsigned ms = 0; ms < 12000 && s->offline < 0; ms++) {
		answer(&r, s, since);
		assert_true(core_member_get(r.c, &id, r.wall, r.now, &m));
		if (m.suspected && s->suspected < 0) {
			s->suspected = mono_since_ms(r.now, since) - s->asked;
			confirm_suspicion(&r, s);
		}
		rig_pass(&r, 1);
	}
	rig_look(&r);
	rig_end(&r);
}

static void a_silent_member_is_suspected_and_declared_dead_in_time(void **state)
{
	static const struct {
		struct silence s;
		int64_t suspected, offline; /* since it was asked */
	} rows[] = {
		{{.members = 5}, 1000, DEAD_MS}, /* no other member confirms it */
		{{.members = 5, .confirmers = 3}, 1000, 1800},
		{{.members = 4, .confirmers = 2}, 1000, 1800}, /* there are no more */
		{{.members = 5, .rtt_ms = 5}, 300, DEAD_MS},
		{{.members = 5, .rtt_ms = 5, .confirmers = 1}, 300, 3034},
		{{.members = 5, .rtt_ms = 5, .confirmers = 2}, 300, 2067},
		{{.members = 5, .rtt_ms = 5, .confirmers = 3}, 300, 1100},
		{{.members = 5, .rtt_ms = 250}, 750, DEAD_MS}, /* srtt + 4 * srtt / 2 */
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct silence s = rows[i].s;

		fall_silent(&s);
		assert_in_range(s.asked, 0, 1100 * (s.members - 1)); /* one member per second, round-robin */
		assert_int_equal(s.suspected, rows[i].suspected);
		assert_int_equal(s.offline, rows[i].offline);
		assert_true(s.told > 0);
	}
}

static void quorum_ends_4400_ms_after_the_last_proof(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 2);
	(void)rig_up(&r, 1, FRIEND);
	rig_show_snapshot(&r, 1);
	for (unsigned ms = 0; ms < 4399; ms++) {
		rig_pass(&r, 1);
		core_heard(r.c, 1, r.wall, r.now); /* data is no proof */
	}
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	rig_pass(&r, 1);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	rig_end(&r);
}

/* Returns the number of reports that go to other members when conn 1 is first suspected. */
static unsigned count_reports(bool was_reported)
{
	struct peer_id id = person_id(FRIEND);
	struct core_member m = {0};
	struct core_decision d;
	unsigned reports = 0;
	struct rig r;

	rig_begin(&r, 12);
	for (unsigned i = 1; i < 12; i++) {
		(void)rig_up(&r, i, (uint8_t)(SELF + i));
		core_protocols(r.c, i, CORE_SPEAKS_SUSPECT | CORE_SPEAKS_INDIRECT, r.wall, r.now);
	}
	confirm_suspicion(&r, &(struct silence){.confirmers = was_reported});
	while (!m.suspected) {
		rig_pass(&r, 10);
		while (core_next(r.c, &d)) {
			if (d.kind == CORE_PING && d.conn != 1)
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
			reports += d.kind == CORE_SEND_SUSPECT && d.conn != 1;
		}
		assert_true(core_member_get(r.c, &id, r.wall, r.now, &m) && m.online);
	}
	rig_end(&r);
	return reports;
}

static void the_first_to_suspect_tells_all_and_the_others_tell_four(void **state)
{
	(void)state;
	assert_int_equal(count_reports(false), 10);
	assert_int_equal(count_reports(true), 4);
}

/* Returns the number of heartbeats that conn 1 gets in ten regular rounds. */
static unsigned count_heartbeats(unsigned members, unsigned speaks)
{
	struct core_decision d;
	unsigned beats = 0, rounds = 0;
	struct rig r;

	rig_begin(&r, members);
	for (unsigned i = 1; i < members; i++)
		(void)rig_up(&r, i, (uint8_t)(SELF + i));
	core_protocols(r.c, 1, CORE_SPEAKS_HEARTBEAT | speaks, r.wall, r.now);
	core_protocols(r.c, 2, CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	rig_look(&r);
	while (rounds < 10) {
		rig_pass(&r, 100);
		while (core_next(r.c, &d)) {
			if (d.kind == CORE_PING)
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
			beats += d.kind == CORE_SEND_HEARTBEAT && d.conn == 1;
			rounds += d.kind == CORE_SEND_HEARTBEAT && d.conn == 2;
		}
	}
	rig_end(&r);
	return beats;
}

static void more_than_twelve_peers_with_indirect_probes_get_heartbeats_in_turn(void **state)
{
	(void)state;
	assert_int_equal(count_heartbeats(13, CORE_SPEAKS_INDIRECT), 10);
	assert_int_equal(count_heartbeats(14, CORE_SPEAKS_INDIRECT), 5);
	assert_int_equal(count_heartbeats(50, CORE_SPEAKS_INDIRECT), 2);
	assert_int_equal(count_heartbeats(50, 0), 10);
}

static void a_reporter_without_indirect_probes_gets_forwarded_heartbeats(void **state)
{
	(void)state;
	for (unsigned is_old = 0; is_old <= 1; is_old++) {
		struct buf beat = BUF_INIT;
		struct rig r;

		rig_begin(&r, 3);
		(void)rig_up(&r, 1, FRIEND);
		(void)rig_up(&r, 2, THIRD);
		core_protocols(r.c, 2, CORE_SPEAKS_DIGEST | (is_old ? 0 : CORE_SPEAKS_INDIRECT), r.wall, r.now);
		confirm_suspicion(&r, &(struct silence){.confirmers = 1});
		assert_int_equal(core_heartbeat_in(r.c, 1, rig_beat(&beat, FRIEND, r.wall), r.wall, r.now), HEARTBEAT_OK);
		rig_pass(&r, 100);
		rig_look(&r);
		assert_int_equal(r.said[CORE_SEND_DIGEST], is_old);
		buf_deinit(&beat);
		rig_end(&r);
	}
}

/* Returns the number of pings in ten seconds to `neighbours` QUIC peers that all respond. */
static unsigned count_pings(unsigned members, unsigned neighbours)
{
	struct core_decision d;
	unsigned pings = 0;
	struct rig r;

	rig_begin(&r, members);
	for (unsigned i = 1; i <= neighbours; i++)
		(void)rig_up_from(&r, i, (uint8_t)(SELF + i), "/ip4/10.0.0.2/udp/4100/quic-v1");
	for (unsigned ms = 0; ms < 18000; ms += 10) {
		rig_pass(&r, 10);
		while (core_next(r.c, &d))
			if (d.kind == CORE_PING) {
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
				pings += ms >= 8000; /* new connections cause extra ones */
			}
	}
	rig_end(&r);
	return pings;
}

static void pings_are_doubled_with_few_quic_peers_and_without_a_full_mesh(void **state)
{
	(void)state;
	assert_int_equal(count_pings(4, 3), 20);
	assert_int_equal(count_pings(5, 4), 10);
	assert_int_equal(count_pings(130, 8), 20);
}

static void a_broken_connection_takes_no_turn_from_the_others(void **state)
{
	struct core_decision d;
	unsigned pings = 0;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	rig_up_unproven(&r, 1, FRIEND);
	(void)rig_up(&r, 2, THIRD);
	for (unsigned ms = 0; ms < 4000; ms += 10) {
		rig_pass(&r, 10);
		while (core_next(r.c, &d))
			if (d.kind == CORE_PING && d.conn == 2) {
				core_pong(r.c, d.conn, NS_PER_MS, r.wall, r.now);
				pings++;
			}
	}
	assert_true(pings >= 4);
	rig_end(&r);
}

static void a_connected_peer_counts_as_soon_as_it_becomes_a_member(void **state)
{
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 2);
	struct rig r;

	(void)state;
	rig_begin(&r, 1);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_GUEST);
	assert_int_equal(rig_push(&r, 0, &s), SNAPSHOT_OK);
	assert_int_equal(r.state, CORE_HEALTHY);
	snapshot_deinit(&s);
	rig_end(&r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_silent_member_is_suspected_and_declared_dead_in_time),
		cmocka_unit_test(quorum_ends_4400_ms_after_the_last_proof),
		cmocka_unit_test(the_first_to_suspect_tells_all_and_the_others_tell_four),
		cmocka_unit_test(more_than_twelve_peers_with_indirect_probes_get_heartbeats_in_turn),
		cmocka_unit_test(a_reporter_without_indirect_probes_gets_forwarded_heartbeats),
		cmocka_unit_test(pings_are_doubled_with_few_quic_peers_and_without_a_full_mesh),
		cmocka_unit_test(a_broken_connection_takes_no_turn_from_the_others),
		cmocka_unit_test(a_connected_peer_counts_as_soon_as_it_becomes_a_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
