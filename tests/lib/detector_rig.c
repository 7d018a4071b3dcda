/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/lib/detector_rig.h"

#include <stdio.h>
#include <string.h>

#define START  ((mono_t){1000 * NS_PER_SEC})
#define RTO_MS 1

mono_t drig_at(int64_t ms)
{
	return mono_add_ms(START, ms);
}

int64_t drig_ms(mono_t t)
{
	return (t.ns - START.ns) / NS_PER_MS;
}

void drig_begin(struct drig *r, unsigned members)
{
	assert_in_range(members, 2, DRIG_MEMBERS_MAX);
	*r = (struct drig){.now = START, .count = members - 1};
	r->config = (struct detector_config){.is_active = true,
		.members = members,
		.dead_ms = DRIG_DEAD_MS,
		.idle_ms = DRIG_IDLE_MS,
		.backoff_ms_max = DRIG_BACKOFF_MS_MAX};
	detector_init(&r->d);
	for (unsigned i = 0; i < r->count; i++)
		detector_add(&r->d, &r->m[i]);
	drig_configure(r);
}

void drig_begin_connected(struct drig *r, unsigned members)
{
	drig_begin(r, members);
	for (unsigned i = 0; i < r->count; i++)
		drig_meet(r, i);
}

void drig_end(struct drig *r)
{
	for (unsigned i = 0; i < r->count; i++)
		detector_remove(&r->d, &r->m[i]);
	drig_settle(r);
	assert_true(mono_is_never(detector_deadline(&r->d)));
	detector_deinit(&r->d);
}

void drig_configure(struct drig *r)
{
	detector_configure(&r->d, &r->config, r->now);
	drig_settle(r);
}

void drig_meet(struct drig *r, unsigned i)
{
	drig_input(r, detector_note_connect, i, true);
	drig_input(r, detector_note_pong, i, r->now, RTO_MS, RTT_ON_TIME);
	drig_clear_log(r, i);
}

void drig_probe(struct drig *r, unsigned i)
{
	drig_input(r, detector_request_probe, i, r->now);
}

void drig_silence(struct drig *r, unsigned i)
{
	r->peer[i].is_silent = true;
	drig_probe(r, i);
}

void drig_starve(struct drig *r, unsigned count)
{
	for (unsigned i = 0; i < count; i++)
		detector_note_stall(&r->d, 100, r->now);
	drig_settle(r);
}

void drig_stall(struct drig *r, int64_t ms)
{
	r->now = mono_add_ms(r->now, ms);
	detector_note_stall(&r->d, ms, r->now);
	drig_settle(r);
}

static const char *event_name(const struct detector_event *e)
{
	switch (e->kind) {
	case DETECTOR_CHANGED: return detector_is_online(e->member) ? "online" : "offline";
	case DETECTOR_CLOSE: return "close";
	case DETECTOR_PATH_BROKEN: return "broken";
	case DETECTOR_PATH_RECOVERED: return "recovered";
	case DETECTOR_TRY_BACKUP: return "backup";
	case DETECTOR_PING: return "ping";
	case DETECTOR_PROBE_INDIRECTLY: return "indirect";
	case DETECTOR_ANNOUNCE: return "announce";
	case DETECTOR_REPORT: return "report";
	}
	return "unknown";
}

static void log_event(struct drig_peer *p, int64_t ms, const char *name)
{
	size_t len = strlen(p->log), room = sizeof(p->log) - len;

	if (len > 0 && ms == p->logged_ms)
		(void)snprintf(p->log + len, room, " %s", name);
	else
		(void)snprintf(p->log + len, room, "%s%lld %s", len > 0 ? "; " : "", (long long)ms, name);
	p->logged_ms = ms;
}

void drig_settle(struct drig *r)
{
	struct detector_event e;

	detector_check(&r->d);
	while (detector_next(&r->d, &e)) {
		struct drig_peer *p = &r->peer[e.member - r->m];

		log_event(p, drig_ms(r->now), event_name(&e));
		if (e.kind == DETECTOR_CLOSE)
			detector_note_disconnect(&r->d, e.member, LOSS_SILENCE, MONO_ZERO, r->now);
		else if (e.kind == DETECTOR_PING && !p->is_silent)
			detector_note_pong(&r->d, e.member, r->now, RTO_MS, RTT_ON_TIME, r->now);
		else if (e.kind == DETECTOR_PROBE_INDIRECTLY && p->answers_indirectly)
			detector_note_proof(&r->d, e.member, ALIVE_INDIRECT, r->now, r->now);
		detector_check(&r->d);
	}
	assert_false(mono_before(detector_deadline(&r->d), r->now));
}

void drig_run(struct drig *r, int64_t ms)
{
	assert_false(mono_before(drig_at(ms), r->now));
	while (mono_reached(detector_deadline(&r->d), drig_at(ms))) {
		r->now = detector_deadline(&r->d);
		detector_tick(&r->d, r->now);
		drig_settle(r);
	}
	r->now = drig_at(ms);
}

unsigned drig_count_online(const struct drig *r)
{
	unsigned online = 0;

	for (unsigned i = 0; i < r->count; i++)
		online += detector_is_online(&r->m[i]);
	return online;
}

void drig_compare_log(struct drig *r, unsigned i, const char *events, const char *file, int line)
{
	p2ptest_claim(strcmp(r->peer[i].log, events) == 0, events, r->peer[i].log, file, line);
	drig_clear_log(r, i);
}

void drig_clear_log(struct drig *r, unsigned i)
{
	r->peer[i].log[0] = '\0';
}
