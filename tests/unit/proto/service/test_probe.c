/* SPDX-License-Identifier: Apache-2.0 */
/* Which ports are probed, how often, and which results count against a candidate. */
#include "proto/service/probe.h"

#include <string.h>

#include "proto/base/evidence.h"
#include "proto/service/definition/definition.h"
#include "tests/lib/p2ptest.h"

#define VIP "192.0.2.10"

static struct probes probes;
static mono_t now;

static const struct probe_view on_standby = {.token = 7, .peers = {{"holder", "192.0.2.1"}}, .count = 1};
static const struct probe_view on_holder = {
	.token = 7, .is_holder = true, .peers = {{"standby", "192.0.2.2"}}, .count = 1, .expected.direct = 1};

static void begin(struct probe_target target, const struct probe_view *v)
{
	target.port = 80;
	probes_init(&probes, &(struct probe_targets){{target}, 1});
	assert_true(probes_set_view(&probes, v));
}

/* Returns the time since the previous round. */
static int64_t run_round(enum probe_outcome first, enum probe_outcome others)
{
	const mono_t before = now;

	now = mono_max(now, probes_deadline(&probes));
	probes_begin_round(&probes, now);
	assert_true(mono_is_never(probes_deadline(&probes)));
	for (size_t i = 0; i < probes.count; i++)
		probes_finish(&probes, i, i == 0 ? first : others);
	return mono_since_ms(now, before);
}

static void run_two_rounds(enum probe_outcome outcome)
{
	(void)run_round(outcome, outcome);
	(void)run_round(outcome, outcome);
}

static void a_virtual_ip_is_expected_once_it_has_answered(void **state)
{
	(void)state;
	begin((struct probe_target){.ip = VIP}, &on_standby);
	(void)run_round(PROBE_SILENT, PROBE_SILENT);
	assert_int_equal(probes.evidence.token, 0);
	(void)run_round(PROBE_SILENT, PROBE_SILENT);
	assert_int_equal(probes.evidence.token, 7);
	assert_false(probes.evidence.is_reached);
	assert_int_equal(probes.evidence.silent_count, 0);

	assert_int_equal(run_round(PROBE_ACCEPTED, PROBE_SILENT), EVIDENCE_PROBE_INTERVAL_MS);
	assert_true(probes.evidence.is_reached);
	assert_int_equal(probes.evidence.direct, 0);
	(void)run_round(PROBE_REFUSED, PROBE_ACCEPTED);
	assert_true(probes.evidence.is_reached);
	assert_int_equal(probes.evidence.direct, 1);
	assert_int_equal(run_round(PROBE_SILENT, PROBE_ACCEPTED), PROBE_GAP_MS);
	assert_int_equal(evidence_find_silence(&probes.evidence, "holder"), 80);
	assert_false(probes.evidence.is_reached);
}

static void so_is_one_that_is_named_or_has_answered_another_server(void **state)
{
	struct probe_view informed = on_standby;

	(void)state;
	informed.expected.answered = 1;
	begin((struct probe_target){.ip = VIP}, &informed);
	run_two_rounds(PROBE_SILENT);
	assert_int_equal(probes.evidence.silent_count, 1);
	begin((struct probe_target){.is_explicit = true}, &on_standby);
	assert_string_equal(probes.paths[0].ip, "192.0.2.1");
	run_two_rounds(PROBE_REFUSED);
	assert_int_equal(probes.evidence.silent_count, 1);
	assert_int_equal(run_round(PROBE_ACCEPTED, PROBE_ACCEPTED), PROBE_FAILING_MS);
	assert_true(probes.evidence.is_reached);
}

static void a_standby_is_compared_with_the_holder(void **state)
{
	struct probe_view v = on_holder;

	(void)state;
	begin((struct probe_target){.ip = VIP, .runs_everywhere = true}, &v);
	run_two_rounds(PROBE_REFUSED);
	assert_int_equal(evidence_find_silence(&probes.evidence, "standby"), 80);
	v.expected.direct = 0;
	assert_false(probes_set_view(&probes, &v));
	assert_int_equal(probes.evidence.silent_count, 0);
	assert_false(probes_set_view(&probes, &on_holder));

	/* The successor is chosen after the service has stopped. */
	assert_true(probes_set_view(&probes, &(struct probe_view){0}));
	assert_true(mono_is_never(probes_deadline(&probes)));
	assert_int_equal(evidence_find_silence(&probes.evidence, "standby"), 80);
}

static void a_closed_port_counts_only_if_it_falls_silent(void **state)
{
	(void)state;
	begin((struct probe_target){.ip = VIP}, &on_holder);
	run_two_rounds(PROBE_SILENT);
	assert_int_equal(probes.evidence.silent_count, 0);
	run_two_rounds(PROBE_REFUSED);
	assert_true(probes_set_view(&probes, &(struct probe_view){.token = 7, .is_holder = true})); /* it reboots */
	assert_true(probes_set_view(&probes, &on_holder));
	(void)run_round(PROBE_SILENT, PROBE_SILENT);
	assert_int_equal(probes.evidence.silent_count, 0);
	(void)run_round(PROBE_SILENT, PROBE_SILENT);
	assert_int_equal(probes.evidence.silent_count, 1);
}

static unsigned pick(unsigned below)
{
	static uint64_t seed = 1;

	seed = seed * 6364136223846793005U + 1442695040888963407U;
	return (unsigned)(seed >> 33) % below;
}

/* With all targets and candidates. A path counts exactly if its last two probes under this token have failed. */
static void any_sequence_keeps_the_rate_and_needs_two_failures(void **state)
{
	struct probe_view v = {.token = 1, .is_holder = true, .count = EVIDENCE_SILENT_MAX, .expected.direct = 0xff};
	struct probe_targets targets = {.count = PROBE_TARGETS_MAX};
	unsigned failures[PROBE_PATHS_MAX] = {0};
	char ids[EVIDENCE_SILENT_MAX][3] = {{0}};

	(void)state;
	for (size_t i = 0; i < PROBE_TARGETS_MAX; i++)
		targets.at[i] = (struct probe_target){VIP, (uint16_t)(i + 1), .runs_everywhere = true};
	for (size_t i = 0; i < EVIDENCE_SILENT_MAX; i++) {
		ids[i][0] = (char)('A' + i);
		v.peers[i] = (struct probe_peer){ids[i], "192.0.2.2"};
	}
	probes_init(&probes, &targets);
	for (int round = 0; round < 2000; round++) {
		const mono_t before = now;

		v.token += pick(10) == 0;
		if (probes_set_view(&probes, &v))
			memset(failures, 0, sizeof(failures));
		assert_int_equal(probes.count, PROBE_PATHS_MAX);
		now = mono_max(now, probes_deadline(&probes));
		assert_in_range(mono_since_ms(now, before), round ? PROBE_GAP_MS : 0, EVIDENCE_PROBE_INTERVAL_MS);
		probes_begin_round(&probes, now);
		for (size_t i = 0; i < probes.count; i++) {
			const enum probe_outcome outcome = pick(2) ? PROBE_ACCEPTED : PROBE_REFUSED + pick(2);

			failures[i] = outcome == PROBE_ACCEPTED ? 0 : failures[i] + 1;
			probes_finish(&probes, i, outcome);
		}
		for (size_t peer = 0; peer < EVIDENCE_SILENT_MAX; peer++) {
			bool has_failed = false;

			for (size_t i = 0; i < PROBE_TARGETS_MAX; i++)
				has_failed |= failures[peer * PROBE_TARGETS_MAX + i] >= 2;
			assert_int_equal(evidence_find_silence(&probes.evidence, ids[peer]) != 0, has_failed);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_virtual_ip_is_expected_once_it_has_answered),
		cmocka_unit_test(so_is_one_that_is_named_or_has_answered_another_server),
		cmocka_unit_test(a_standby_is_compared_with_the_holder),
		cmocka_unit_test(a_closed_port_counts_only_if_it_falls_silent),
		cmocka_unit_test(any_sequence_keeps_the_rate_and_needs_two_failures),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
