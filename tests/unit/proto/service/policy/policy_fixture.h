/* SPDX-License-Identifier: Apache-2.0 */
/* policy_fixture.h: one policy with resources and checks that answer at once. Its decisions are written to a trace:
 * "+0" starts the first resource, "-0" stops it, "rank", "alert", and ">b" releases the lease to the peer b. */
#ifndef P2POS_TESTS_POLICY_FIXTURE_H
#define P2POS_TESTS_POLICY_FIXTURE_H

#include "proto/service/policy/policy.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/buf.h"
#include "tests/lib/p2ptest.h"

#define TERM_MS   10000
#define MARGIN_MS 3000

static struct rig {
	struct policy *p;
	mono_t now;
	struct policy_view view;
	struct policy_grant grant;
	bool is_renewed;
	bool fails[POLICY_CHECKS_MAX];
	enum resource_state after_start[POLICY_RESOURCES_MAX], after_stop[POLICY_RESOURCES_MAX];
	unsigned check_runs;
	bool traces_disconnects;
	struct buf trace;
} rig;

static const struct policy_opts application = {.resources = {{POLICY_ADDRESS, "address"}, {POLICY_WORK, "unit"}},
	.checks = {{POLICY_SERVICE, "check"}, {POLICY_READY, "ready"}},
	.resource_count = 2,
	.check_count = 2,
	.health = {500, 2, 2},
	.term_ms = TERM_MS,
	.start_timeout_ms = 60000,
	.priority = 5};

static inline void execute(const struct policy_decision *d)
{
	if (rig.traces_disconnects && d->disconnect.first < d->disconnect.end)
		(void)buf_printf(&rig.trace, " [%zu,%zu)", d->disconnect.first, d->disconnect.end);
	switch (d->kind) {
	case POLICY_START:
	case POLICY_STOP:
		(void)buf_printf(&rig.trace, " %c%zu", d->kind == POLICY_START ? '+' : '-', d->index);
		policy_set_resource(rig.p, d->index,
			(d->kind == POLICY_START ? rig.after_start : rig.after_stop)[d->index], true, "broken");
		break;
	case POLICY_RUN_CHECK:
		rig.check_runs += d->index == 0;
		policy_finish_check(rig.p, d->index, !rig.fails[d->index], "refused");
		break;
	case POLICY_CANCEL_CHECK: break;
	case POLICY_RUN_RANK: (void)buf_printf(&rig.trace, " rank"); break;
	case POLICY_ALERT: (void)buf_printf(&rig.trace, " alert"); break;
	case POLICY_RELEASE:
		(void)buf_printf(&rig.trace, " >%s", d->successor ? d->successor : "");
		rig.is_renewed = false;
		break;
	}
}

static inline void renew(void)
{
	rig.grant.kill_at = mono_add_ms(rig.now, TERM_MS);
	rig.grant.stop_at = mono_add_ms(rig.now, TERM_MS - MARGIN_MS);
	policy_hold_lease(rig.p, &rig.grant, rig.now);
}

/* Wakes the policy only at its own deadlines, so that a missing deadline fails the test. */
static inline void advance(int64_t ms)
{
	mono_t end = mono_add_ms(rig.now, ms);
	struct policy_decision d;

	for (;;) {
		if (rig.is_renewed)
			renew();
		while (policy_next(rig.p, rig.now, &d))
			execute(&d);
		if (mono_before(end, policy_deadline(rig.p)))
			break;
		rig.now = policy_deadline(rig.p);
	}
	rig.now = end;
}

#define EXPECT(ms, decisions, expected_state)                                                                          \
	do {                                                                                                           \
		advance(ms);                                                                                           \
		assert_string_equal(buf_cstr(&rig.trace) + (rig.trace.len > 0), decisions);                            \
		assert_string_equal(report_state_name(policy_status(rig.p)->state), expected_state);                   \
		buf_reset(&rig.trace);                                                                                 \
	} while (0)

static inline void set_peer(size_t i, struct policy_peer peer)
{
	peer.id[0] = (char)('b' + i);
	peer.ready_since = rig.now;
	rig.view.peers[i] = peer;
	rig.view.count = i < rig.view.count ? rig.view.count : i + 1;
	policy_set_view(rig.p, &rig.view, rig.now);
}

static inline void set_paused(bool is_paused)
{
	rig.view.is_paused = is_paused;
	policy_set_view(rig.p, &rig.view, rig.now);
}

static inline void begin(const struct policy_opts *o)
{
	rig = (struct rig){.p = policy_new(o), .now = {1000 * NS_PER_SEC}};
	for (size_t i = 0; i < o->resource_count; i++) {
		rig.after_start[i] = RESOURCE_RUNNING;
		policy_set_resource(rig.p, i, RESOURCE_STOPPED, true, "");
	}
	policy_set_view(rig.p, &rig.view, rig.now);
}

static inline void grant(void)
{
	advance(0);
	rig.grant.token++;
	rig.is_renewed = true;
}

static inline void begin_running(const struct policy_opts *o)
{
	begin(o);
	grant();
	EXPECT(0, "+0 +1", "running");
}

static inline int tear_down(void **state)
{
	(void)state;
	policy_free(rig.p);
	buf_deinit(&rig.trace);
	return 0;
}

static const struct policy_peer standby = {.state = REPORT_STANDBY}, failing = {.state = REPORT_FAILING, .token = 9},
				running = {.state = REPORT_RUNNING, .token = 9, .is_holder = true};

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

#endif
