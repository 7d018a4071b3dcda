/* SPDX-License-Identifier: Apache-2.0 */
/* From symptoms to causes: each symptom by itself, on one core driven by hand. The faults
 * themselves are made in tests/e2e/explain_score.py. */
#include "proto/cluster/core_parts.h"
#include "proto/cluster/relays.h"
#include "proto/diagnose/findings.h"
#include "proto/proxy/health.h"

#include "tests/lib/core_rig.h"

/* A core, and what it cannot see itself. */
struct patient {
	struct rig r;
	struct core_surroundings around;
	struct findings f;
};

static void begin(struct patient *p, unsigned members)
{
	*p = (struct patient){.around = {.bootstrap_entries = 1, .starved_at = WALL_ZERO}};
	rig_begin(&p->r, members);
}

/* The word of the first finding, "" for none. */
static const char *first(struct patient *p)
{
	struct core_view v;

	core_view(p->r.c, p->r.wall, p->r.now, &v);
	findings_make(p->r.c, &v, &p->around, p->r.wall, p->r.now, &p->f);
	return p->f.count ? p->f.list[0].cause : "";
}

static void up(struct patient *p, uint64_t conn, uint8_t who)
{
	(void)rig_up(&p->r, conn, who);
	rig_look(&p->r);
}

/* Dials `who` at an address that came from there, and lets it fail. */
static void dial_fails_from(struct rig *r, enum core_addr_from from, uint8_t who, const char *text, int err,
	enum core_stage stage)
{
	struct peer_id id = person_id(who);
	struct core_decision d;
	struct maddr a;

	assert_ok(maddr_parse(bytes_str(text), &a));
	core_addrs(r->c, &id, &a, 1, from, r->wall, r->now);
	for (int i = 0; i < 1000; i++) {
		r->now = mono_add_ms(r->now, 10);
		r->wall = wall_add_ns(r->wall, 10 * NS_PER_MS);
		core_tick(r->c, r->wall, r->now);
		while (core_next(r->c, &d)) {
			uint64_t dial = d.kind == CORE_DIAL ? d.u.dial->id : 0;

			if (!dial || !peer_id_eq(&d.u.dial->peer, &id))
				continue;
			core_dial_failed(r->c, dial, &a, err, stage, r->wall, r->now);
			core_dial_done(r->c, dial, r->wall, r->now);
			return;
		}
	}
	fail_msg("it was never dialled");
}

static void dial_fails(struct rig *r, uint8_t who, const char *text, int err, enum core_stage stage)
{
	dial_fails_from(r, CORE_ADDR_CONFIG, who, text, err, stage);
}

static void how_far_a_dial_comes_tells_why_it_failed(void **state)
{
	static const struct {
		int err;
		enum core_stage stage;
		const char *cause;
	} cases[] = {
		{P2P_ERR_REFUSED, CORE_AT_CONNECT, "peer_down"},
		{P2P_ERR_TIMEOUT, CORE_AT_CONNECT, "no_reply"},
		{P2P_ERR_UNREACHABLE, CORE_AT_CONNECT, "away"},
		{P2P_ERR_TIMEOUT, CORE_AT_UPGRADE, "frozen"},
		{P2P_ERR_TIMEOUT, CORE_AT_SECURE, "frozen"},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		struct patient p;

		begin(&p, 3);
		up(&p, 1, FRIEND);
		assert_string_equal(first(&p), "");
		dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", cases[i].err, cases[i].stage);
		assert_string_equal(first(&p), cases[i].cause);
		rig_end(&p.r);
	}
}

static void over_quic_a_silent_process_looks_like_a_silent_machine(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/udp/4100/quic-v1", P2P_ERR_TIMEOUT, CORE_AT_SECURE);
	assert_string_equal(first(&p), "no_reply");
	rig_end(&p.r);
}

/* THIRD restarts and connects by itself, so no dial succeeds. Much later its cable is pulled. */
static void failures_from_before_the_last_connection_are_ignored(void **state)
{
	const char *addr = "/ip4/10.0.0.13/tcp/4100";
	struct core_network lan = {.ip = {.family = 4, .ip = {10}}, .bits = 24};
	struct peer_id id = person_id(THIRD);
	struct patient p;
	struct addr *a;

	(void)state;
	begin(&p, 3);
	p.around.networks = &lan;
	p.around.network_count = 1;
	for (int i = 0; i < 3; i++)
		dial_fails(&p.r, THIRD, addr, P2P_ERR_REFUSED, CORE_AT_CONNECT);
	assert_string_equal(first(&p), "peer_down");
	a = peer_find(p.r.c, &id)->book.addrs.list[0];
	up(&p, 2, THIRD);
	for (int i = 0; i < 610; i++) {
		rig_pass(&p.r, 100);
		core_heard(p.r.c, 2, p.r.wall, p.r.now);
	}
	core_conn_down(p.r.c, 2, CORE_DOWN_OURS, "silence", p.r.wall, p.r.now);
	assert_string_not_equal(first(&p), "peer_down");
	for (int i = 0; i < 3; i++) {
		dial_fails(&p.r, THIRD, addr, P2P_ERR_TIMEOUT, CORE_AT_CONNECT);
		assert_string_equal(first(&p), "no_reply");
		a->free_at = p.r.now;
	}
	assert_int_equal(a->failures, 6); /* the backoff still counts all of them */
	rig_pass(&p.r, 60000);
	assert_string_equal(first(&p), "firewalled");
	rig_end(&p.r);
}

/* THIRD falls silent on a new conn, with a list on its way there or not; FRIEND lives all the time. */
static void falls_silent(struct patient *p, uint64_t conn, bool with_list)
{
	struct buf beat = BUF_INIT;

	up(p, conn, THIRD);
	core_protocols(p->r.c, conn, with_list ? CORE_SPEAKS_PULL : 0, p->r.wall, p->r.now);
	/* Without its first heartbeat, it would be asked for its snapshot in either case. */
	assert_int_equal(
		core_heartbeat_in(p->r.c, conn, rig_beat(&beat, THIRD, p->r.wall), p->r.wall, p->r.now), HEARTBEAT_OK);
	buf_deinit(&beat);
	core_sync_now(p->r.c, p->r.wall, p->r.now);
	for (int i = 0; i < 60; i++) {
		rig_pass(&p->r, 100);
		core_heard(p->r.c, 1, p->r.wall, p->r.now);
	}
	core_conn_down(p->r.c, conn, CORE_DOWN_OURS, "silence", p->r.wall, p->r.now);
	rig_look(&p->r);
}

static void lists_that_get_stuck_again_and_again_are_an_mtu_hole(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 40);
	up(&p, 1, FRIEND);
	falls_silent(&p, 2, true);
	assert_string_equal(first(&p), "silent");
	falls_silent(&p, 3, true);
	assert_string_equal(first(&p), "mtu_hole");
	/* Small packets are lost too: it is the path, or the machine. */
	dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_TIMEOUT, CORE_AT_CONNECT);
	assert_string_equal(first(&p), "no_reply");
	rig_end(&p.r);
}

static void a_member_that_replaces_its_dead_connection_is_not_silent(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	up(&p, 2, THIRD);
	for (int i = 0; i < 100 && strcmp(first(&p), "silent") != 0; i++) {
		rig_pass(&p.r, 100);
		core_pong(p.r.c, 1, NS_PER_MS, p.r.wall, p.r.now);
	}
	assert_string_equal(first(&p), "silent");
	up(&p, 3, THIRD);
	assert_int_not_equal(core_conn_class(p.r.c, 2), CORE_REFUSED);
	assert_string_equal(first(&p), "");
	rig_end(&p.r);
}

static void silence_alone_is_no_mtu_hole(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 40);
	up(&p, 1, FRIEND);
	for (uint64_t conn = 2; conn < 6; conn++) {
		falls_silent(&p, conn, false);
		assert_string_equal(first(&p), "silent");
	}
	rig_end(&p.r);
}

static void a_process_that_ends_again_and_again_is_told_of(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	for (uint64_t conn = 2; conn < 5; conn++) {
		up(&p, conn, THIRD);
		rig_pass(&p.r, 1000);
		core_conn_down(p.r.c, conn, CORE_DOWN_REMOTE, "remote_eof", p.r.wall, p.r.now);
		dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_REFUSED, CORE_AT_CONNECT);
		assert_string_equal(first(&p), conn < 4 ? "peer_down" : "keeps_ending");
	}
	rig_end(&p.r);
}

static void stops_are_no_crashes(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	for (uint64_t conn = 2; conn < 7; conn++) {
		up(&p, conn, THIRD);
		core_conn_down(p.r.c, conn, CORE_DOWN_REMOTE, "remote_shutdown", p.r.wall, p.r.now);
		dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_REFUSED, CORE_AT_CONNECT);
		assert_string_equal(first(&p), "peer_down");
	}
	rig_end(&p.r);
}

/* A conn over TCP, and a dial over QUIC that ended so long after it came up. */
static const char *with_udp(int err, int64_t after_ms)
{
	static const char at[] = "/ip4/10.0.0.12/udp/4100/quic-v1";
	struct peer_id id = person_id(FRIEND);
	struct patient p;
	const char *word;
	struct addr *a;
	struct maddr m;

	begin(&p, 2);
	up(&p, 1, FRIEND);
	assert_ok(maddr_parse(bytes_str(at), &m));
	core_addrs(p.r.c, &id, &m, 1, CORE_ADDR_RECORD, p.r.wall, p.r.now);
	a = addrs_find(&peer_find(p.r.c, &id)->book.addrs, &m);
	addr_failed(a, err, CORE_AT_CONNECT, &p.r.rng.rng, wall_add_ns(p.r.wall, after_ms * NS_PER_MS), p.r.now);
	word = first(&p);
	rig_end(&p.r);
	return word;
}

static void udp_is_blocked_only_where_a_dial_got_no_answer(void **state)
{
	(void)state;
	assert_string_equal(with_udp(P2P_ERR_TIMEOUT, 11000), "udp_blocked");
	assert_string_equal(with_udp(P2P_ERR_TIMEOUT, 5000), ""); /* it began before the peer was there */
	assert_string_equal(with_udp(P2P_ERR_REFUSED, 11000), ""); /* which is an answer */
}

static void answers_that_come_late_are_packet_loss(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 2);
	up(&p, 1, FRIEND);
	for (int i = 0; i < 30; i++) {
		struct core_decision d;
		bool asked = false;

		while (!asked) {
			p.r.now = mono_add_ms(p.r.now, 10);
			core_tick(p.r.c, p.r.wall, p.r.now);
			while (core_next(p.r.c, &d))
				asked = asked || d.kind == CORE_PING;
		}
		p.r.now = mono_add_ms(p.r.now, i < 14 || i % 2 ? 1 : 230);
		core_pong(p.r.c, 1, NS_PER_MS, p.r.wall, p.r.now);
		rig_look(&p.r);
		if (i == 13)
			assert_string_equal(first(&p), "");
	}
	assert_string_equal(first(&p), "packet_loss");
	rig_end(&p.r);
}

static void guests_beyond_the_limit_are_told_of(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 1);
	for (uint8_t i = 0; i < RIG_GUESTS_MAX; i++)
		up(&p, 1 + i, STRANGER + i);
	assert_string_equal(first(&p), "");
	up(&p, 1 + RIG_GUESTS_MAX, STRANGER + RIG_GUESTS_MAX);
	assert_string_equal(first(&p), "guests_full");
	rig_end(&p.r);
}

static void proxy_fails(struct patient *p, struct proxy_health *h, const char *host, enum proxy_outcome outcome)
{
	struct proxy_target target;

	assert_ok(proxy_target_from_name(bytes_str(host), 4100, &target));
	(void)proxy_health_note(h, &target, &(struct proxy_result){.outcome = outcome}, p->r.now);
}

static void a_proxy_failure_is_named_only_if_it_keeps_a_member_away(void **state)
{
	struct proxy_health health = {0};
	struct patient p;

	(void)state;
	begin(&p, 3);
	p.around.proxy = &health;
	up(&p, 1, FRIEND);
	proxy_fails(&p, &health, "10.9.9.9", PROXY_FORBIDDEN);
	assert_string_equal(first(&p), "");
	dial_fails_from(&p.r, CORE_ADDR_DNS, FRIEND + 1, "/dns4/member.test/tcp/4100", P2P_ERR_CLOSED, CORE_AT_CONNECT);
	proxy_fails(&p, &health, "member.test", PROXY_TARGET_FAILED);
	assert_string_equal(first(&p), "proxy_no_tunnel");
	up(&p, 2, FRIEND + 1);
	assert_string_equal(first(&p), "");
	proxy_fails(&p, &health, "member.test", PROXY_WRONG_CREDENTIALS);
	assert_string_equal(first(&p), "proxy_auth");
	rig_end(&p.r);
}

static void a_refused_list_is_told_of_until_a_good_one_comes(void **state)
{
	struct snapshot s = snapshot_of("2026-06-02T12:00:00Z", 3); /* tomorrow */
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	core_snapshot_in(p.r.c, 1, SNAPSHOT_PUSHED, 1, buf_bytes(&s.raw), p.r.wall, p.r.now);
	rig_look(&p.r);
	assert_string_equal(first(&p), "snapshot_from_future");
	/* An hour later it is of no interest any more. */
	p.r.wall = wall_add_sec(p.r.wall, 3601);
	assert_string_not_equal(first(&p), "snapshot_from_future");
	snapshot_deinit(&s);
	rig_end(&p.r);
}

static void what_the_machine_lacks_comes_first(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 3);
	dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_REFUSED, CORE_AT_CONNECT);
	p.around.starved_at = p.r.wall;
	assert_string_equal(first(&p), "no_descriptors");
	p.around.is_disk_full = true;
	assert_string_equal(first(&p), "disk_full");
	assert_true(p.f.count >= 3);
	/* Each that can be cured says how. */
	for (size_t i = 0; i < p.f.count; i++)
		assert_true(p.f.list[i].remedy[0] != '\0');
	rig_end(&p.r);
}

static void a_newcomer_without_anywhere_to_go_is_told_what_is_missing(void **state)
{
	struct patient p;
	struct maddr a;
	struct peer_id id = person_id(FRIEND);

	(void)state;
	begin(&p, 0);
	assert_string_equal(first(&p), "");
	p.around.bootstrap_entries = 0;
	assert_string_equal(first(&p), "");
	rig_pass(&p.r, 2000); /* `p2posctl init` leaves a list that is taken at once */
	assert_string_equal(first(&p), "no_bootstrap");
	p.around.bootstrap_entries = 1;
	p.around.dns_failed = "init.test";
	p.around.dns_err = P2P_ERR_TIMEOUT;
	assert_string_equal(first(&p), "dns_failed");
	p.around.dns_failed = NULL;
	assert_ok(maddr_parse(BYTES_LIT("/ip4/10.0.0.12/tcp/4100"), &a));
	core_addrs(p.r.c, &id, &a, 1, CORE_ADDR_DNS, p.r.wall, p.r.now);
	dial_fails(&p.r, FRIEND, "/ip4/10.0.0.12/tcp/4100", P2P_ERR_MISMATCH, CORE_AT_SECURE);
	assert_string_equal(first(&p), "other_peer_id");
	rig_end(&p.r);
}

static void a_port_that_was_guessed_tells_nothing(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 0);
	dial_fails_from(&p.r, CORE_ADDR_HINT, FRIEND, "/ip4/10.0.0.12/tcp/4100", P2P_ERR_REFUSED,
		CORE_AT_CONNECT);
	assert_string_equal(first(&p), "");
	rig_end(&p.r);
}

static void a_host_without_a_record_is_no_stale_record(void **state)
{
	struct patient p;

	(void)state;
	begin(&p, 0);
	p.around.dns_host = "node1.test";
	dial_fails_from(&p.r, CORE_ADDR_DNS, FRIEND, "/ip4/10.0.0.12/tcp/4100", P2P_ERR_REFUSED,
		CORE_AT_CONNECT);
	assert_string_equal(first(&p), "dns_host");
	p.around.dns_host = NULL;
	assert_string_equal(first(&p), "peer_down"); /* a record is not stale after one failure */
	rig_end(&p.r);
}

/* ---- relays and narrow paths ---- */

#define RELAY_AT "/ip4/45.9.0.1/tcp/4100"

static const char *circuit_through(uint8_t relay, char to[MADDR_TEXT_MAX + 1])
{
	struct peer_id id = person_id(relay);
	struct maddr at, circuit;

	assert_ok(maddr_parse(bytes_str(RELAY_AT), &at));
	assert_ok(maddr_to_circuit(&at, &id, &circuit));
	return maddr_text(&circuit, to);
}

static void a_member_behind_a_dead_relay_is_not_reported_as_stopped(void **state)
{
	char circuit[MADDR_TEXT_MAX + 1];
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	(void)rig_up_from(&p.r, 2, THIRD, circuit_through(FRIEND, circuit));
	core_conn_down(p.r.c, 2, CORE_DOWN_REMOTE, "remote_eof", p.r.wall, p.r.now);
	assert_string_equal(first(&p), ""); /* the relay is still connected */
	core_conn_down(p.r.c, 1, CORE_DOWN_REMOTE, "remote_eof", p.r.wall, p.r.now);
	dial_fails(&p.r, THIRD, circuit, P2P_ERR_REFUSED, CORE_AT_CONNECT);
	assert_string_equal(first(&p), "relay_down");
	assert_non_null(strstr(p.f.list[0].text, "the only relay"));
	assert_int_equal(p.f.count, 1);
	rig_end(&p.r);
}

static void the_loss_of_the_last_relay_is_reported_while_direct_connections_remain(void **state)
{
	struct peer_id relay = person_id(FRIEND);
	struct patient p;

	(void)state;
	begin(&p, 3);
	rig_pass(&p.r, 3000);
	up(&p, 1, FRIEND);
	up(&p, 2, THIRD);
	core_set_reservations(p.r.c, &relay, 1, 2);
	assert_string_equal(first(&p), "");
	core_conn_down(p.r.c, 1, CORE_DOWN_REMOTE, "remote_eof", p.r.wall, p.r.now);
	core_set_reservations(p.r.c, NULL, 0, 2);
	assert_string_equal(first(&p), "relay_down");
	core_set_reservations(p.r.c, NULL, 0, 0); /* a public node needs no relay */
	assert_string_equal(first(&p), "");
	rig_end(&p.r);
}

/* The backoff of FRIEND's address after it has failed for an hour. */
static int64_t backoff_after_an_hour_ms(bool is_relay, size_t wanted)
{
	struct peer_id id = person_id(FRIEND);
	struct patient p;
	struct addr *a;
	int64_t ms;

	begin(&p, 3);
	core_set_reservations(p.r.c, &id, is_relay, wanted);
	core_set_reservations(p.r.c, NULL, 0, wanted);
	dial_fails(&p.r, FRIEND, RELAY_AT, P2P_ERR_REFUSED, CORE_AT_CONNECT);
	a = peer_find(p.r.c, &id)->book.addrs.list[0];
	a->failed_at = mono_add_ms(a->failed_at, -3600000);
	dial_fails(&p.r, FRIEND, RELAY_AT, P2P_ERR_REFUSED, CORE_AT_CONNECT);
	ms = mono_since_ms(a->free_at, p.r.now);
	rig_end(&p.r);
	return ms;
}

static void a_needed_relay_is_retried_often_however_long_it_is_down(void **state)
{
	(void)state;
	assert_in_range(backoff_after_an_hour_ms(true, 2), ADDR_REST_MS_MIN, RELAYS_BACKOFF_MS_MAX * 5 / 4);
	assert_true(backoff_after_an_hour_ms(true, 0) > ADDR_REST_MS_MAX / 2);
	assert_true(backoff_after_an_hour_ms(false, 2) > ADDR_REST_MS_MAX / 2);
}

static void repeated_stalls_switch_to_small_segments(void **state)
{
	struct peer_id id = person_id(THIRD);
	struct patient p;

	(void)state;
	begin(&p, 3);
	up(&p, 1, FRIEND);
	falls_silent(&p, 2, false);
	assert_false(core_needs_small_segments(p.r.c, &id));
	falls_silent(&p, 3, false);
	assert_true(core_needs_small_segments(p.r.c, &id));
	/* Small packets are lost too, so it was an outage. */
	dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_TIMEOUT, CORE_AT_CONNECT);
	assert_false(core_needs_small_segments(p.r.c, &id));
	/* A handshake that stalls is tried with small segments at once. */
	dial_fails(&p.r, THIRD, "/ip4/10.0.0.13/tcp/4100", P2P_ERR_TIMEOUT, CORE_AT_SECURE);
	assert_true(core_needs_small_segments(p.r.c, &id));
	rig_end(&p.r);
}

static void a_narrow_path_is_reported_until_quic_works_again(void **state)
{
	static const char quic[] = "/ip4/10.0.0.13/udp/4100/quic-v1";
	struct peer_id id = person_id(THIRD);
	struct patient p;
	struct maddr at;
	struct peer *third;

	(void)state;
	begin(&p, 3);
	(void)rig_up_from(&p.r, 1, THIRD, quic);
	core_conn_down(p.r.c, 1, CORE_DOWN_ERROR, "path_too_narrow", p.r.wall, p.r.now);
	assert_true(core_needs_small_segments(p.r.c, &id));
	(void)rig_up_from(&p.r, 2, THIRD, "/ip4/10.0.0.13/tcp/50000");
	assert_string_equal(first(&p), "");

	/* A later attempt to return to QUIC times out. */
	third = peer_find(p.r.c, &id);
	assert_ok(maddr_parse(bytes_str(quic), &at));
	assert_true(addrs_add(&third->book.addrs, &at, CORE_ADDR_RECORD, p.r.now));
	addr_failed(addrs_find(&third->book.addrs, &at), P2P_ERR_TIMEOUT, CORE_AT_CONNECT, p.r.c->rng,
		wall_add_sec(p.r.wall, 20), p.r.now);
	assert_string_equal(first(&p), "mtu_hole");
	assert_int_equal(p.f.count, 1); /* not udp_blocked */

	(void)rig_up_from(&p.r, 3, THIRD, quic);
	assert_false(core_needs_small_segments(p.r.c, &id));
	assert_string_equal(first(&p), "");
	rig_end(&p.r);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(how_far_a_dial_comes_tells_why_it_failed),
		cmocka_unit_test(failures_from_before_the_last_connection_are_ignored),
		cmocka_unit_test(over_quic_a_silent_process_looks_like_a_silent_machine),
		cmocka_unit_test(lists_that_get_stuck_again_and_again_are_an_mtu_hole),
		cmocka_unit_test(a_member_that_replaces_its_dead_connection_is_not_silent),
		cmocka_unit_test(silence_alone_is_no_mtu_hole),
		cmocka_unit_test(a_member_behind_a_dead_relay_is_not_reported_as_stopped),
		cmocka_unit_test(the_loss_of_the_last_relay_is_reported_while_direct_connections_remain),
		cmocka_unit_test(a_needed_relay_is_retried_often_however_long_it_is_down),
		cmocka_unit_test(repeated_stalls_switch_to_small_segments),
		cmocka_unit_test(a_narrow_path_is_reported_until_quic_works_again),
		cmocka_unit_test(a_process_that_ends_again_and_again_is_told_of),
		cmocka_unit_test(stops_are_no_crashes),
		cmocka_unit_test(udp_is_blocked_only_where_a_dial_got_no_answer),
		cmocka_unit_test(answers_that_come_late_are_packet_loss),
		cmocka_unit_test(guests_beyond_the_limit_are_told_of),
		cmocka_unit_test(a_proxy_failure_is_named_only_if_it_keeps_a_member_away),
		cmocka_unit_test(a_refused_list_is_told_of_until_a_good_one_comes),
		cmocka_unit_test(what_the_machine_lacks_comes_first),
		cmocka_unit_test(a_newcomer_without_anywhere_to_go_is_told_what_is_missing),
		cmocka_unit_test(a_port_that_was_guessed_tells_nothing),
		cmocka_unit_test(a_host_without_a_record_is_no_stale_record),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
