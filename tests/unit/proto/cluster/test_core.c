/* SPDX-License-Identifier: Apache-2.0 */
/* One core, driven by hand: who may stay, what is answered, where the bounds are. How many cores
 * behave together is tested in tests/sim. */
#include "proto/base/rfc3339.h"
#include "proto/cluster/core.h"

#include "proto/diagnose/explain.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"
#include "tests/lib/heap.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static void members_strangers_and_ourselves_are_told_apart(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(r.state, CORE_DEGRADED);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&r, 2, STRANGER), CORE_GUEST);
	assert_int_equal(rig_up(&r, 3, GOLDEN_ADMIN_SEED), CORE_ADMIN); /* issued the list */
	assert_int_equal(rig_up(&r, 4, SELF), CORE_REFUSED);
	assert_string_equal(r.why, "self");
	rig_show_snapshot(&r, 1);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	assert_string_equal(r.reason, "quorum");
	assert_int_equal(r.said[CORE_MEMBER_UP], 1);
	assert_int_equal(core_conn_class(r.c, 1), CORE_MEMBER);
	assert_int_equal(core_conn_class(r.c, 99), CORE_REFUSED);
	rig_end(&r);
}

static void an_unconfigured_node_talks_to_anyone(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	assert_int_equal(r.state, CORE_UNCONFIGURED);
	assert_string_equal(r.reason, "no_snapshot");
	assert_int_equal(rig_up(&r, 1, STRANGER), CORE_OPEN);
	core_protocols(r.c, 1, CORE_SPEAKS_PULL | CORE_SPEAKS_HEARTBEAT, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 1);
	assert_int_equal(r.said[CORE_SEND_HEARTBEAT], 0);
	rig_end(&r);
}

/* One that speaks what nodes speak. */
static enum core_class node_up(struct rig *r, uint64_t conn, uint8_t who)
{
	enum core_class k = rig_up(r, conn, who);

	core_protocols(r->c, conn, 0xff, r->wall, r->now);
	return k;
}

static void guests_are_few_and_stay_a_minute(void **state)
{
	struct rig r;
	struct join_request k;

	(void)state;
	rig_begin(&r, 3);
	for (uint8_t i = 0; i < 16; i++)
		assert_int_equal(node_up(&r, 1 + i, 0x60 + i), CORE_GUEST);
	/* None was idle for ten seconds yet. */
	assert_int_equal(node_up(&r, 17, 0x80), CORE_REFUSED);
	assert_string_equal(r.why, "guests_full");
	rig_pass(&r, 10000);
	core_heard(r.c, 1, r.wall, r.now);
	assert_int_equal(node_up(&r, 18, 0x80), CORE_GUEST);
	rig_look(&r);
	assert_int_equal(r.closed, 2); /* idle for longest */
	assert_string_equal(r.why, "made_room");
	assert_int_equal(rig_up(&r, 19, FRIEND), CORE_MEMBER); /* members need no room */
	rig_pass(&r, 50000);
	rig_look(&r);
	assert_int_equal(r.said[CORE_CLOSE], 15 + 1); /* and the member, which never answered */
	assert_true(core_pending_at(r.c, 0, &k));
	assert_int_equal(k.tries, 1);
	assert_false(core_pending_at(r.c, 17, &k));
	rig_end(&r);
}

static void a_guest_that_becomes_an_admin_can_be_the_one_that_makes_room(void **state)
{
	struct peer_id admins[CORE_ADMINS_MAX];
	struct core_opts o;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	for (uint8_t i = 0; i < CORE_ADMINS_MAX; i++)
		admins[i] = person_id(0x80 + i);
	o = rig_opts(&r);
	o.admin_peers = admins;
	o.admin_peer_count = CORE_ADMINS_MAX - 1;
	core_configure(r.c, &o, r.wall, r.now);
	assert_int_equal(rig_up(&r, 1, 0x80 + CORE_ADMINS_MAX - 1), CORE_GUEST);
	for (uint8_t i = 1; i < RIG_GUESTS_MAX; i++)
		assert_int_equal(rig_up(&r, 1 + i, STRANGER + i), CORE_GUEST);
	assert_int_equal(rig_up(&r, 20, GOLDEN_ADMIN_SEED), CORE_ADMIN);
	for (uint8_t i = 0; i < CORE_ADMINS_MAX - 1; i++)
		assert_int_equal(rig_up(&r, 21 + i, 0x80 + i), CORE_ADMIN);
	rig_pass(&r, 10000);
	rig_look(&r);
	o.admin_peer_count = CORE_ADMINS_MAX;
	core_configure(r.c, &o, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.closed, 1);
	assert_string_equal(r.why, "made_room");
	rig_end(&r);
}

static void only_nodes_ask_to_join(void **state)
{
	struct rig r;
	struct join_request k;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, STRANGER), CORE_GUEST);
	core_protocols(r.c, 1, 0, r.wall, r.now); /* as who brings a list and goes */
	assert_false(core_pending_at(r.c, 0, &k));
	assert_int_equal(node_up(&r, 2, GOLDEN_ADMIN_SEED), CORE_ADMIN);
	assert_false(core_pending_at(r.c, 0, &k));
	assert_int_equal(node_up(&r, 3, 0x61), CORE_GUEST);
	assert_true(core_pending_at(r.c, 0, &k));
	rig_end(&r);
}

static void pending_keeps_the_newest_of_many(void **state)
{
	struct rig r;
	struct join_request k;
	struct peer_id first = person_id(0x60);

	(void)state;
	rig_begin(&r, 3);
	for (unsigned i = 0; i < 100; i++) {
		assert_int_equal(node_up(&r, 1 + i, (uint8_t)(0x60 + i)), CORE_GUEST);
		core_conn_down(r.c, 1 + i, CORE_DOWN_REMOTE, "bye", r.wall, r.now);
	}
	assert_int_equal(node_up(&r, 200, 0x60 + 99), CORE_GUEST);
	assert_true(core_pending_at(r.c, 0, &k));
	assert_int_equal(k.tries, 2);
	assert_true(core_pending_at(r.c, JOIN_REQUESTS_MAX - 1, &k));
	assert_false(core_pending_at(r.c, JOIN_REQUESTS_MAX, &k));
	for (size_t i = 0; core_pending_at(r.c, i, &k); i++)
		assert_false(peer_id_eq(&k.peer, &first));
	rig_look(&r);
	rig_end(&r);
}

static void push(struct rig *r, uint64_t token, uint64_t conn, const struct snapshot *s)
{
	core_snapshot_in(r->c, token, conn ? SNAPSHOT_PUSHED : SNAPSHOT_LOCAL, conn,
		buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static void nothing_is_acknowledged_before_it_is_stored(void **state)
{
	struct rig r;
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);

	(void)state;
	rig_begin(&r, 3);
	push(&r, 7, 0, &s);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 1);
	assert_int_equal(r.said[CORE_VERDICT], 0);
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	push(&r, 8, 0, &s); /* the same again, meanwhile */
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT] + r.said[CORE_VERDICT], 0);
	core_stored(r.c, r.store_token, true, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_VERDICT], 2);
	assert_int_equal(r.said[CORE_MEMBERSHIP], 1);
	assert_true(r.verdict.applied && r.verdict.unchanged);
	assert_int_equal(core_snapshot(r.c)->member_count, 4);
	push(&r, 9, 0, &s);
	assert_true(r.verdict.token == 9 && r.verdict.applied && r.verdict.unchanged);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void what_the_disk_refuses_is_not_in_force(void **state)
{
	struct rig r;
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);

	(void)state;
	rig_begin(&r, 3);
	push(&r, 7, 0, &s);
	core_stored(r.c, r.store_token, false, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_VERDICT], 1);
	assert_false(r.verdict.applied);
	assert_true(r.verdict.error[0] != '\0');
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	/* It may be tried again. */
	push(&r, 8, 0, &s);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 1);
	snapshot_deinit(&s);
	rig_end(&r);
}

static void a_forged_list_blocks_nobody_else_at_its_address(void **state)
{
	struct rig r;
	struct snapshot forged = snapshot_of("2026-06-01T12:30:00Z", 4),
			good = snapshot_of("2026-06-01T12:40:00Z", 4);
	struct buf json = BUF_INIT;
	unsigned looked_at = 0;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up_from(&r, 1, STRANGER, "/ip4/198.51.100.1/tcp/1234"), CORE_GUEST);
	forged.sig.at[0] ^= 1;
	assert_ok(snapshot_print(&json, &forged));
	for (unsigned i = 0; i < 100; i++) {
		core_snapshot_in(r.c, 5, SNAPSHOT_PUSHED, 1, buf_bytes(&json), r.wall, r.now);
		rig_look(&r);
		looked_at += r.verdict.reason == SNAPSHOT_SIGNATURE;
	}
	assert_int_equal(looked_at, 10);
	assert_int_equal(r.verdict.reason, SNAPSHOT_RATE_LIMITED);
	assert_string_equal(r.verdict_error, "busy, try again in 6 s");
	/* The same person with its next try, and an admin in the same office. */
	assert_int_equal(rig_up_from(&r, 2, GOLDEN_ADMIN_SEED, "/ip4/198.51.100.1/tcp/1235"), CORE_ADMIN);
	push(&r, 6, 2, &good);
	assert_int_equal(r.said[CORE_STORE_SNAPSHOT], 1);
	core_stored(r.c, r.store_token, true, r.wall, r.now);
	rig_look(&r);
	assert_true(r.verdict.applied);
	rig_pass(&r, 6000);
	core_snapshot_in(r.c, 7, SNAPSHOT_PUSHED, 1, buf_bytes(&json), r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.verdict.reason, SNAPSHOT_STALE); /* looked at again */
	buf_deinit(&json);
	snapshot_deinit(&forged);
	snapshot_deinit(&good);
	rig_end(&r);
}

static void what_a_pull_brings_is_judged_and_told(void **state)
{
	struct rig r;
	struct snapshot s = snapshot_of("2026-06-01T12:30:00Z", 4);
	struct buf json = BUF_INIT;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, 0xff, r.wall, r.now);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 1);
	s.sig.at[0] ^= 1;
	assert_ok(pull_answer_print(&json, &s, NULL));
	core_pull_done(r.c, 1, buf_bytes(&json), 0, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL_REFUSED], 1);
	assert_int_equal(r.pull_refused, SNAPSHOT_SIGNATURE);
	/* The next one: nonsense; and one more: that there is nothing to learn is no fault. */
	for (unsigned i = 0; i < 2; i++) {
		const char *text = i ? "{\"error\":\"membership not initialized\"}\n" : "{\"snapshot\":7}\n";

		core_sync_now(r.c, r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_PULL], 1);
		core_pull_done(r.c, 1, bytes_str(text), 0, r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_PULL_REFUSED], i ? 0 : 1);
	}
	assert_int_equal(core_snapshot(r.c)->member_count, 3);
	buf_deinit(&json);
	snapshot_deinit(&s);
	rig_end(&r);
}

/* A heartbeat of the only other conn, which says that; how often it is asked for its list in five minutes. */
static unsigned pulls_from_one_that_says(uint32_t list)
{
	struct key_pair k = person(FRIEND);
	struct buf json = BUF_INIT;
	unsigned pulls = 0;
	struct rig r;

	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, 0xff, r.wall, r.now);
	rig_look(&r);
	core_pull_done(r.c, 1, BYTES_NONE, P2P_ERR_TIMEOUT, r.wall, r.now);
	for (unsigned i = 0; i < 10; i++) {
		struct heartbeat h;

		heartbeat_sign(&h, "prod", r.wall, &k);
		h.list = list ? list : heartbeat_list_mark(buf_bytes(&core_snapshot(r.c)->raw));
		buf_reset(&json);
		assert_ok(heartbeat_print(&json, &h));
		assert_int_equal(core_heartbeat_in(r.c, 1, buf_bytes(&json), r.wall, r.now), HEARTBEAT_OK);
		for (unsigned second = 0; second < 30; second++) {
			rig_pass(&r, 1000);
			core_pong(r.c, 1, NS_PER_MS, r.wall, r.now);
			rig_look(&r);
			pulls += r.said[CORE_PULL];
		}
		core_pull_done(r.c, 1, BYTES_NONE, P2P_ERR_TIMEOUT, r.wall, r.now);
	}
	buf_deinit(&json);
	rig_end(&r);
	return pulls;
}

static void who_says_that_it_holds_our_list_is_not_asked_for_it(void **state)
{
	(void)state;
	assert_int_equal(pulls_from_one_that_says(0), 0);
	assert_in_range(pulls_from_one_that_says(1), 6, 11);
}

static void a_node_that_joins_gives_up_a_conn_on_which_nothing_comes(void **state)
{
	struct rig r;

	(void)state;
	rig_begin(&r, 0);
	(void)rig_up(&r, 1, FRIEND);
	core_protocols(r.c, 1, 0xff, r.wall, r.now);
	for (unsigned second = 1; second <= 36; second++) {
		rig_pass(&r, 1000);
		if (second <= 20) /* it is busy, but there */
			core_heard(r.c, 1, r.wall, r.now);
		if (second % 6 == 0)
			core_pull_done(r.c, 1, BYTES_NONE, P2P_ERR_TIMEOUT, r.wall, r.now);
		rig_look(&r);
		assert_int_equal(r.said[CORE_CLOSE], second == 36);
	}
	assert_string_equal(r.why, "silence");
	rig_end(&r);
}

static void signature_checks_of_one_source_have_a_rate(void **state)
{
	struct rig r;
	unsigned refused = 0;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	for (unsigned i = 0; i < 30; i++) {
		/* From another cluster's point of view valid, from ours too; each newer. */
		char when[40];
		struct snapshot s;

		(void)snprintf(when, sizeof(when), "2026-06-01T12:30:%02uZ", i);
		s = snapshot_of(when, 4);
		push(&r, 10 + i, 1, &s);
		refused += r.said[CORE_VERDICT] && r.verdict.reason == SNAPSHOT_RATE_LIMITED;
		snapshot_deinit(&s);
	}
	assert_int_equal(refused, 10);
	rig_end(&r);
}

static void a_proof_makes_a_guest_an_admin(void **state)
{
	struct rig r;
	struct admin_proof proof = proof_for("prod", STRANGER, GOLDEN_SYSTEM_SEED,
		"2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct admin_proof other = proof_for(
		"prod", 0x61, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct buf json = BUF_INIT, answer = BUF_INIT;
	struct admin_answer a;
	struct join_request k;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(node_up(&r, 1, STRANGER), CORE_GUEST);
	assert_true(core_pending_at(r.c, 0, &k));
	assert_ok(admin_request_print(&json, &other));
	assert_err(
		core_admin_in(r.c, 1, buf_bytes(&json), &answer, r.wall, r.now), P2P_ERR_REFUSED);
	assert_ok(admin_answer_parse(buf_bytes(&answer), &a));
	assert_false(a.ok);
	assert_string_equal(a.error, admin_proof_reason_text(ADMIN_PROOF_PEER));
	buf_reset(&answer);
	assert_err(core_admin_in(r.c, 1, BYTES_LIT("{}"), &answer, r.wall, r.now), P2P_ERR_INVALID);
	assert_ok(admin_answer_parse(buf_bytes(&answer), &a));
	assert_string_equal(a.error, err_text(P2P_ERR_INVALID));
	assert_int_equal(core_conn_class(r.c, 1), CORE_GUEST);
	buf_reset(&json);
	buf_reset(&answer);
	assert_ok(admin_request_print(&json, &proof));
	assert_ok(core_admin_in(r.c, 1, buf_bytes(&json), &answer, r.wall, r.now));
	assert_ok(admin_answer_parse(buf_bytes(&answer), &a));
	assert_true(a.ok);
	rig_look(&r);
	assert_int_equal(r.granted, CORE_ADMIN);
	assert_false(core_pending_at(r.c, 0, &k)); /* it does not ask to join */
	rig_pass(&r, CORE_ADMIN_MS);
	rig_look(&r);
	assert_int_equal(r.closed, 1);
	assert_string_equal(r.why, "admin_time_over");
	buf_deinit(&json);
	buf_deinit(&answer);
	rig_end(&r);
}

static void ten_forged_proofs_are_enough(void **state)
{
	struct admin_proof proof =
		proof_for("prod", STRANGER, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", "2027-01-01T00:00:00Z");
	struct buf good = BUF_INIT, forged = BUF_INIT, answer = BUF_INIT;
	struct admin_answer a;
	struct rig r;

	(void)state;
	assert_ok(admin_request_print(&good, &proof));
	proof.sig.at[0] ^= 1;
	assert_ok(admin_request_print(&forged, &proof));
	rig_begin(&r, 3);
	(void)node_up(&r, 1, STRANGER);
	for (unsigned i = 0; i < 11; i++) /* which cost nothing */
		assert_ok(core_admin_in(r.c, 1, buf_bytes(&good), &answer, r.wall, r.now));
	for (unsigned i = 0; i < 10; i++) {
		rig_pass(&r, 50); /* the rate of all signatures is another matter */
		assert_err(core_admin_in(r.c, 1, buf_bytes(&forged), &answer, r.wall, r.now), P2P_ERR_SIGNATURE);
	}
	buf_reset(&answer);
	assert_err(core_admin_in(r.c, 1, buf_bytes(&good), &answer, r.wall, r.now), P2P_ERR_FULL);
	assert_ok(admin_answer_parse(buf_bytes(&answer), &a));
	assert_string_equal(a.error, "busy, try again in 5 s");
	buf_deinit(&good);
	buf_deinit(&forged);
	buf_deinit(&answer);
	rig_end(&r);
}

static void explain_names_the_cause_first(void **state)
{
	struct rig r;
	struct findings f;
	struct core_view v;
	struct explain e;
	struct peer_id third = person_id(THIRD);
	struct maddr a;

	(void)state;
	rig_begin(&r, 5);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	assert_ok(maddr_parse(BYTES_LIT("/ip4/10.0.0.13/tcp/4100"), &a));
	core_addrs(r.c, &third, &a, 1, CORE_ADDR_CONFIG, r.wall, r.now);
	rig_pass(&r, 500);
	rig_look(&r);
	assert_int_equal(r.said[CORE_DIAL], 1);
	core_dial_failed(r.c, 1, &a, P2P_ERR_REFUSED, CORE_AT_CONNECT, r.wall, r.now);
	core_dial_done(r.c, 1, r.wall, r.now);
	core_view(r.c, r.wall, r.now, &v);
	findings_make(r.c, &v, NULL, r.wall, r.now, &f);
	core_explain(r.c, &f, r.wall, r.now, &e);
	assert_string_equal(e.cause, "too_few_online");
	assert_string_equal(e.finding, "peer_down");
	assert_int_equal(strncmp(buf_cstr(&e.lines), "degraded: p2posd does not run on ", 33), 0);
	assert_non_null(
		strstr(buf_cstr(&e.lines), "2 of 5 members are online, quorum is 3"));
	assert_non_null(strstr(buf_cstr(&e.lines), "10.0.0.13/tcp/4100 failed at connect"));
	assert_non_null(strstr(buf_cstr(&e.lines), "\n  the node becomes healthy when 1 more member is online"));
	assert_non_null(strstr(buf_cstr(&e.remedies), "\nthe node becomes healthy when 1 more member is online\n"));
	assert_string_equal(buf_cstr(&e.notes), "");
	assert_string_equal(buf_cstr(&e.diagnosis), f.list[0].text);
	assert_int_equal(strncmp(buf_cstr(&e.counts), "2 of 5 members are online", 25), 0);
	explain_deinit(&e);
	core_explain_peer(r.c, &third, r.wall, r.now, &e);
	assert_string_equal(e.cause, "never");
	assert_non_null(strstr(buf_cstr(&e.lines), "it has not been seen since this node started"));
	explain_deinit(&e);
	rig_end(&r);
}

/* It holds a newer list than we do, and lets us in as a guest (p2pos.md section 1: evidence). */
static void a_guest_until_a_heartbeat(int64_t its_clock_sec, enum heartbeat_reason taken)
{
	struct peer_id friend = person_id(FRIEND);
	struct core_member m;
	struct buf beat = BUF_INIT;
	struct rig r;

	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, FRIEND), CORE_MEMBER);
	core_protocols(r.c, 1, 0x1ff, r.wall, r.now);
	core_sync_now(r.c, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PULL], 1);
	core_pull_done(r.c, 1, BYTES_NONE, P2P_ERR_UNSUPPORTED, r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.said[CORE_PUSH], 1);
	assert_true(core_member_get(r.c, &friend, r.wall, r.now, &m) && m.online); /* it may be only a moment behind */
	core_push_done(r.c, 1, BYTES_LIT("{\"applied\":false,\"error\":\"stale issued_at\"}"), 0, r.wall,
		r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	assert_true(core_member_get(r.c, &friend, r.wall, r.now, &m) && !m.online);
	assert_string_equal(m.why, "no_member_there");
	/* Nor when it says goodbye to its guest, or is connected anew … */
	core_heard(r.c, 1, r.wall, r.now);
	core_conn_down(r.c, 1, CORE_DOWN_REMOTE, "remote_close", r.wall, r.now);
	rig_look(&r);
	assert_int_equal(r.state, CORE_DEGRADED);
	assert_int_equal(rig_up(&r, 2, FRIEND), CORE_MEMBER);
	rig_look(&r);
	assert_int_equal(r.said[CORE_MEMBER_UP], 0);
	/* … until it treats us as a member. */
	rig_pass(&r, 1);
	assert_int_equal(core_heartbeat_in(r.c, 2, rig_beat(&beat, FRIEND, wall_add_sec(r.wall, its_clock_sec)), r.wall, r.now),
		taken);
	assert_true(rig_member(&r, FRIEND).online);
	rig_show_snapshot(&r, 2);
	rig_look(&r);
	assert_int_equal(r.state, CORE_HEALTHY);
	buf_deinit(&beat);
	rig_end(&r);
}

static void who_takes_us_for_a_guest_proves_nothing(void **state)
{
	(void)state;
	a_guest_until_a_heartbeat(0, HEARTBEAT_OK);
	a_guest_until_a_heartbeat(600, HEARTBEAT_TIMESTAMP);
}

static void who_is_taken_in_again_before_it_has_gone_keeps_its_conn(void **state)
{
	struct snapshot without = snapshot_of("2026-06-01T12:30:00Z", 2), with = snapshot_of("2026-06-01T12:31:00Z", 3);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, THIRD), CORE_MEMBER);
	assert_int_equal(rig_push(&r, 0, &without), SNAPSHOT_OK);
	assert_int_equal(core_conn_class(r.c, 1), CORE_GUEST);
	assert_int_equal(rig_push(&r, 0, &with), SNAPSHOT_OK);
	rig_pass(&r, 900);
	assert_int_equal(core_conn_class(r.c, 1), CORE_MEMBER);
	rig_end(&r);
	snapshot_deinit(&without);
	snapshot_deinit(&with);
}

/* The list that it shows proves it, and is looked at once; a stranger's is worth nothing. */
static void a_guest_that_was_a_member_is_told_that_it_is_none(void **state)
{
	struct snapshot old = snapshot_of("2026-05-01T12:00:00Z", 5);
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_int_equal(rig_up(&r, 1, SELF + 4), CORE_GUEST);
	assert_int_equal(rig_up(&r, 2, STRANGER), CORE_GUEST);
	core_protocols(r.c, 1, 0x1ff, r.wall, r.now);
	core_protocols(r.c, 2, 0x1ff, r.wall, r.now);
	push(&r, 1, 2, &old);
	assert_int_equal(r.said[CORE_PUSH], 0);
	push(&r, 2, 1, &old);
	assert_false(r.verdict.applied);
	assert_int_equal(r.said[CORE_PUSH], 1);
	snapshot_deinit(&old);
	rig_end(&r);
}

static void dials_are_bounded_and_another_peer_costs_the_address(void **state)
{
	struct rig r;
	struct peer_id third = person_id(THIRD);
	struct core_addr got;
	struct maddr a;
	struct core_view v;

	(void)state;
	rig_begin(&r, 0);
	for (unsigned i = 0; i < 200; i++) {
		struct peer_id id = person_id((uint8_t)(0x20 + i));
		char text[64];

		(void)snprintf(text, sizeof(text), "/ip4/10.0.0.%u/tcp/4100", i + 1);
		assert_ok(maddr_parse(bytes_str(text), &a));
		core_addrs(r.c, &id, &a, 1, CORE_ADDR_DNS, r.wall, r.now);
	}
	rig_pass(&r, 5000);
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.dials, CORE_DIALS_MAX);
	rig_end(&r);

	rig_begin(&r, 3);
	core_addrs(r.c, &third, &a, 1, CORE_ADDR_DNS, r.wall, r.now);
	rig_pass(&r, 500);
	assert_true(core_addr_at(r.c, &third, 0, &got));
	core_dial_failed(r.c, 1, &a, P2P_ERR_MISMATCH, CORE_AT_SECURE, r.wall, r.now);
	core_dial_done(r.c, 1, r.wall, r.now);
	assert_false(core_addr_at(r.c, &third, 0, &got));
	rig_end(&r);
}

/* Nobody's word: for members only, few of one, none in place of what is known better. */
static void what_the_segment_says_moves_nobody_but_members(void **state)
{
	struct peer_id third = person_id(THIRD), stranger = person_id(STRANGER);
	struct core_addr got;
	struct core_view v;
	struct maddr a;
	size_t count = 0;
	struct rig r;

	(void)state;
	rig_begin(&r, 3);
	assert_ok(maddr_parse(BYTES_LIT("/ip4/10.9.0.1/tcp/4100"), &a));
	core_addrs(r.c, &third, &a, 1, CORE_ADDR_RECORD, r.wall, r.now);
	for (unsigned i = 0; i < 3 * CORE_LOOSE_BURST; i++) {
		char text[64];

		(void)snprintf(text, sizeof(text), "/ip4/10.0.0.%u/tcp/4100", i + 1);
		assert_ok(maddr_parse(bytes_str(text), &a));
		core_addrs(r.c, &stranger, &a, 1, CORE_ADDR_MDNS, r.wall, r.now);
		core_addrs(r.c, &third, &a, 1, CORE_ADDR_MDNS, r.wall, r.now);
	}
	core_view(r.c, r.wall, r.now, &v);
	assert_int_equal(v.strangers, 0);
	assert_true(core_addr_at(r.c, &third, 0, &got));
	assert_int_equal(got.from, CORE_ADDR_RECORD);
	while (core_addr_at(r.c, &third, count, &got)) {
		assert_ok(maddr_parse(BYTES_LIT("/ip4/10.0.0.31/tcp/4100"), &a)); /* the first one over the rate */
		assert_false(maddr_eq(&got.addr, &a));
		count++;
	}
	assert_int_equal(count, 1 + CORE_LOOSE_MAX);
	rig_end(&r);
}

static void fifty_members_cost_little(void **state)
{
	struct rig r;
	size_t before, after;
	struct buf b = BUF_INIT;

	(void)state;
	before = heap_bytes_used();
	rig_begin(&r, 50);
	for (uint8_t i = 1; i < 50; i++) {
		struct peer_id id = person_id((uint8_t)(SELF + i));
		struct maddr a;

		assert_int_equal(rig_up(&r, i, (uint8_t)(SELF + i)), CORE_MEMBER);
		assert_ok(maddr_parse(BYTES_LIT("/ip4/192.0.2.9/tcp/4100"), &a));
		core_addrs(r.c, &id, &a, 1, CORE_ADDR_IDENTIFY, r.wall, r.now);
		core_protocols(r.c, i, 0xff, r.wall, r.now);
		(void)core_heartbeat_in(
			r.c, i, rig_beat(&b, (uint8_t)(SELF + i), r.wall), r.wall, r.now);
	}
	rig_look(&r);
	after = heap_bytes_used();
	assert_in_range(after - before, 1, 136 * 1024);
	print_message("50 connected members: %zu bytes\n", after - before);
	buf_deinit(&b);
	rig_end(&r);
}

/* malloc's figures count as used what its cache for the thread keeps, so this runs without one. */
static void without_malloc_cache(char **argv)
{
	if (getenv("GLIBC_TUNABLES"))
		return;
	setenv("GLIBC_TUNABLES", "glibc.malloc.tcache_count=0", 1);
	execv("/proc/self/exe", argv);
}

static void a_member_is_offline_only_since_its_addition_and_while_this_node_has_quorum(void **state)
{
	struct snapshot larger;
	char text[RFC3339_SIZE];
	struct rig own;

	(void)state;
	rig_begin(&own, 4);
	rig_pass(&own, 60000);
	assert_int_equal(rig_member(&own, THIRD + 1).offline_ms, 0);
	assert_int_equal(rig_up(&own, 1, FRIEND), CORE_MEMBER);
	assert_int_equal(rig_up(&own, 2, THIRD), CORE_MEMBER);
	rig_pass_responding(&own, 9000, 2);
	assert_in_range(rig_member(&own, THIRD + 1).offline_ms, 2000, 9000);
	assert_int_equal(rig_member(&own, THIRD).offline_ms, 0);
	larger = snapshot_of(rfc3339_text(own.wall, text), 5);
	assert_int_equal(rig_push(&own, 0, &larger), SNAPSHOT_OK);
	rig_pass_responding(&own, 1000, 2);
	own.wall = wall_add_sec(own.wall, 3600);
	assert_int_equal(rig_member(&own, THIRD + 2).offline_ms, 1000);
	assert_in_range(rig_member(&own, THIRD + 1).offline_ms, 3000, 10000);
	snapshot_deinit(&larger);
	rig_end(&own);
}

int main(int argc, char **argv)
{
	(void)argc;
	without_malloc_cache(argv);

	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_member_is_offline_only_since_its_addition_and_while_this_node_has_quorum),
		cmocka_unit_test(members_strangers_and_ourselves_are_told_apart),
		cmocka_unit_test(an_unconfigured_node_talks_to_anyone),
		cmocka_unit_test(guests_are_few_and_stay_a_minute),
		cmocka_unit_test(a_guest_that_becomes_an_admin_can_be_the_one_that_makes_room),
		cmocka_unit_test(only_nodes_ask_to_join),
		cmocka_unit_test(pending_keeps_the_newest_of_many),
		cmocka_unit_test(nothing_is_acknowledged_before_it_is_stored),
		cmocka_unit_test(what_the_disk_refuses_is_not_in_force),
		cmocka_unit_test(a_forged_list_blocks_nobody_else_at_its_address),
		cmocka_unit_test(what_a_pull_brings_is_judged_and_told),
		cmocka_unit_test(who_says_that_it_holds_our_list_is_not_asked_for_it),
		cmocka_unit_test(a_node_that_joins_gives_up_a_conn_on_which_nothing_comes),
		cmocka_unit_test(signature_checks_of_one_source_have_a_rate),
		cmocka_unit_test(a_proof_makes_a_guest_an_admin),
		cmocka_unit_test(ten_forged_proofs_are_enough),
		cmocka_unit_test(explain_names_the_cause_first),
		cmocka_unit_test(who_takes_us_for_a_guest_proves_nothing),
		cmocka_unit_test(who_is_taken_in_again_before_it_has_gone_keeps_its_conn),
		cmocka_unit_test(a_guest_that_was_a_member_is_told_that_it_is_none),
		cmocka_unit_test(dials_are_bounded_and_another_peer_costs_the_address),
		cmocka_unit_test(what_the_segment_says_moves_nobody_but_members),
		cmocka_unit_test(fifty_members_cost_little),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
