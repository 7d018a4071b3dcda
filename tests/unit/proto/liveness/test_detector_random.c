/* SPDX-License-Identifier: Apache-2.0 */
/* Properties of the failure detector under random inputs. The rig checks the invariants and the deadline after each. */
#include "proto/base/rng.h"
#include "proto/liveness/timeouts.h"
#include "tests/lib/detector_rig.h"
#include "tests/lib/seeds.h"

#define SEEDS 200
#define STEPS 150

static struct rng_seeded rng;

static unsigned pick(unsigned count)
{
	return (unsigned)rng_below(&rng.rng, count);
}

/* Often now, and otherwise up to `ms` earlier. */
static mono_t pick_past(const struct drig *r, unsigned ms)
{
	return pick(2) ? r->now : mono_add_ms(r->now, -(int64_t)pick(ms));
}

static void give_evidence(struct drig *r, unsigned i)
{
	mono_t at = pick_past(r, 5000);
	bool flag = pick(2);

	switch (pick(4)) {
	case 0: drig_input(r, detector_note_proof, i, flag ? ALIVE_HANDSHAKE : ALIVE_INDIRECT, at); break;
	case 1: drig_input(r, detector_note_pong, i, at, pick(1500), (enum rtt_response)pick(3)); break;
	case 2: drig_input(r, detector_note_data, i, ALIVE_BYTES, flag, r->now); break;
	default: drig_input(r, detector_note_heartbeat, i, ALIVE_RELAYED, at); break;
	}
}

static void give_input(struct drig *r, unsigned i)
{
	mono_t soon = mono_add_ms(r->now, pick(DRIG_DEAD_MS));
	bool flag = pick(2), rarely = pick(5) == 0;

	switch (pick(16)) {
	case 0: drig_input(r, detector_note_connect, i, !rarely); break;
	case 1: drig_input(r, detector_note_disconnect, i, (enum alive_loss)pick(4), flag ? soon : MONO_ZERO); break;
	case 2: detector_note_restart(&r->m[i], soon); break;
	case 3: drig_input(r, detector_request_probe, i, flag ? soon : r->now); break;
	case 4: drig_input(r, detector_note_report, i, pick(5)); break;
	case 5: drig_input(r, detector_note_flood, i, flag); break;
	case 6: drig_input(r, detector_set_excluded, i, rarely); break;
	case 7: r->peer[i].is_silent = flag; break;
	case 8: r->peer[i].answers_indirectly = flag; break;
	case 9:
		if (r->config.heartbeat_ms > 0)
			detector_set_isolated(&r->d, rarely, r->now);
		break;
	case 10:
		if (rarely && flag)
			drig_stall(r, 1000 + pick(5000));
		else if (rarely)
			drig_starve(r, 1);
		break;
	case 11:
		if (rarely) {
			detector_remove(&r->d, &r->m[i]);
			detector_add(&r->d, &r->m[i]);
		}
		r->config.is_active = pick(10) > 0;
		drig_configure(r);
		break;
	default: give_evidence(r, i); break;
	}
	drig_settle(r);
}

static void pass_time(struct drig *r, unsigned ms)
{
	drig_run(r, drig_ms(r->now) + pick(ms));
}

static void begin(struct drig *r, uint64_t seed, bool is_full_mesh)
{
	rng_seed(&rng, seed);
	drig_begin_connected(r, 2 + pick(seed % 8 ? 7 : 22));
	r->config.heartbeat_ms = is_full_mesh ? 0 : DRIG_HEARTBEAT_MS;
	drig_configure(r);
}

static void give_inputs(struct drig *r)
{
	for (unsigned step = 0; step < STEPS; step++) {
		give_input(r, pick(r->count));
		if (pick(2))
			pass_time(r, 600);
	}
	r->config.is_active = true;
	drig_configure(r);
}

static const char *name_seed(uint64_t seed)
{
	static char text[32];

	(void)snprintf(text, sizeof(text), "SEED=%llu", (unsigned long long)seed);
	return text;
}

static void after_any_inputs_all_members_that_reconnect_are_alive(void **state)
{
	struct drig r;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		begin(&r, seed, seed % 3 == 0);
		give_inputs(&r);
		for (unsigned i = 0; i < r.count; i++) {
			r.peer[i].is_silent = false;
			drig_input(&r, detector_set_excluded, i, false);
			drig_meet(&r, i);
		}
		pass_time(&r, 10000);
		for (unsigned i = 0; i < r.count; i++)
			assert_that(r.m[i].state == MEMBER_ALIVE && r.m[i].path == PATH_OK, name_seed(seed));
		drig_end(&r);
	}
}

static void reports_never_make_a_member_dead_that_answers_its_probes(void **state)
{
	struct drig r;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		bool is_bypassed = seed % 3 == 0;

		begin(&r, seed, seed % 3 < 2);
		r.peer[0].is_silent = r.peer[0].answers_indirectly = is_bypassed;
		for (unsigned step = 0; step < STEPS; step++) {
			drig_input(&r, detector_note_report, pick(2) ? 0 : pick(r.count), pick(5));
			if (r.count > 1)
				r.peer[1 + pick(r.count - 1)].is_silent = pick(2);
			pass_time(&r, 400);
			assert_that(!strstr(r.peer[0].log, "offline"), name_seed(seed));
			drig_clear_log(&r, 0);
		}
		drig_end(&r);
	}
}

/* The members that stop answering may still send data, as in an asymmetric partition. */
static void after_any_inputs_quorum_is_lost_within_the_hard_limit_when_half_stop_answering(void **state)
{
	struct drig r;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		unsigned silent;
		int64_t limit_ms;

		begin(&r, seed, true);
		give_inputs(&r);
		silent = (r.count + 2) / 2;
		for (unsigned i = 0; i < silent; i++) {
			r.peer[i].answers_indirectly = false;
			drig_silence(&r, i);
		}
		limit_ms = drig_ms(r.now) + timeout_proof_ms(DRIG_DEAD_MS);
		while (drig_ms(r.now) + 100 < limit_ms) {
			drig_input(&r, detector_note_data, pick(silent), ALIVE_BYTES, seed % 2, r.now);
			pass_time(&r, 100);
		}
		drig_run(&r, limit_ms);
		assert_that(2 * (1 + (size_t)drig_count_online(&r)) <= r.config.members, name_seed(seed));
		drig_end(&r);
	}
}

static void draw_roles(struct drig *r, bool are_voters_meshed)
{
	r->config.are_voters_meshed = are_voters_meshed;
	r->config.quiet_ms = pick(2) ? 0 : 3500;
	r->config.non_voting = r->config.is_non_voting = pick(2);
	for (unsigned i = 0; i < r->count; i++) {
		bool is_non_voting = i > 0 && pick(2);

		detector_set_non_voting(&r->d, &r->m[i], is_non_voting);
		r->config.non_voting += is_non_voting;
	}
	drig_configure(r);
}

static void after_any_changes_of_roles_the_hard_limit_counts_only_voters(void **state)
{
	struct drig r;

	(void)state;
	for (uint64_t seed = seeds_first(); seed < seeds_end(SEEDS); seed++) {
		size_t voters, silent = 0, online;

		begin(&r, seed, false);
		draw_roles(&r, pick(2));
		give_inputs(&r);
		draw_roles(&r, true);
		drig_starve(&r, 5); /* the suspicion timeouts are then longer than the limit */
		voters = r.config.members - r.config.non_voting;
		for (unsigned i = 0; i < r.count && 2 * silent < voters; i++)
			if (!r.m[i].is_non_voting) {
				r.peer[i].answers_indirectly = false;
				drig_silence(&r, i);
				silent++;
			}
		drig_run(&r, drig_ms(r.now) + timeout_proof_ms(DRIG_DEAD_MS));
		online = !r.config.is_non_voting;
		for (unsigned i = 0; i < r.count; i++)
			online += !r.m[i].is_non_voting && detector_is_online(&r.m[i]);
		assert_that(2 * online <= voters, name_seed(seed));
		drig_end(&r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(after_any_inputs_all_members_that_reconnect_are_alive),
		cmocka_unit_test(reports_never_make_a_member_dead_that_answers_its_probes),
		cmocka_unit_test(after_any_inputs_quorum_is_lost_within_the_hard_limit_when_half_stop_answering),
		cmocka_unit_test(after_any_changes_of_roles_the_hard_limit_counts_only_voters),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
