/* SPDX-License-Identifier: Apache-2.0 */
/* The exact times at which a silent member is probed, suspected and declared dead. All other members respond. */
#include "proto/p2pos/suspect.h"
#include "tests/lib/core_rig.h"

#define DEAD_MS 4000 /* dead_after of the rig */

struct silence {
	unsigned members;   /* of the list, all connected; conn 1 falls silent at once */
	unsigned witnesses; /* others that say the same as soon as they are told of it */
	int64_t rtt_ms;     /* of the silent one, measured before; 0 = never */
	/* found: since it was asked first, -1 = never */
	int64_t asked, suspected, offline; /* `asked` since it was heard last */
	unsigned told; /* others, before it was given up */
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

static void say_the_same(struct rig *r, const struct silence *s)
{
	struct peer_id id = person_id(FRIEND);
	struct buf json = BUF_INIT;

	assert_ok(suspect_print(&json, &id));
	for (unsigned i = 0; i < s->witnesses; i++)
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
			say_the_same(&r, s);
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
		int64_t suspected, offline; /* since it was asked; 0 = seven eighths of DEAD_MS since it was
					     * heard, for the majority depends on it */
	} rows[] = {
		{{.members = 2}, 1000, 0},
		{{.members = 5}, 1000, DEAD_MS}, /* others answer and do not miss it */
		{{.members = 5, .witnesses = 2}, 1000, DEAD_MS}, /* three are needed, and what they said is old by now … */
		{{.members = 5, .witnesses = 3}, 1000, DEAD_MS / 2}, /* … and then half of the time is enough */
		{{.members = 4, .witnesses = 2}, 1000, DEAD_MS / 2},
		{{.members = 5, .rtt_ms = 5}, 300, DEAD_MS}, /* a calm line */
		{{.members = 5, .rtt_ms = 5, .witnesses = 3}, 300, DEAD_MS * 11 / 40},
		{{.members = 5, .rtt_ms = 100}, 500, DEAD_MS},
		{{.members = 5, .rtt_ms = 250}, 750, DEAD_MS}, /* srtt + 4 * srtt / 2 */
		{{.members = 5, .rtt_ms = 1500}, 1000, DEAD_MS},
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct silence s = rows[i].s;
		int64_t offline = rows[i].offline;

		fall_silent(&s);
		if (offline == 0)
			offline = DEAD_MS * 7 / 8 - s.asked;
		assert_in_range(s.asked, 0, 1100 * (s.members - 1)); /* one a second, in turn */
		assert_int_equal(s.suspected, rows[i].suspected);
		assert_int_equal(s.offline, offline);
		assert_true(s.told > 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_silent_member_is_suspected_and_declared_dead_in_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
