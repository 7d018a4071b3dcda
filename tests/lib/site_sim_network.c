/* SPDX-License-Identifier: Apache-2.0 */
/* The frames on the clients' segment, and the reports in the cluster. */
#include <stdio.h>
#include <string.h>

#include "tests/lib/p2ptest.h"
#include "tests/lib/site_sim.h"

/* ---- the segment ---- */

static bool is_lost(void)
{
	return site->loss_percent && sim_random(site->s, 100) < site->loss_percent;
}

static bool send_frame(unsigned from, unsigned to, struct frame f)
{
	struct machine *m = &site->machines[to];

	if (m->side != site->machines[from].side || is_lost()) {
		site->lost_ms[from][to] = site->lost_ms[to][from] = site->now_ms;
		return false;
	}
	f.mac[5] = (uint8_t)(from + 1);
	f.sent_ms = site->now_ms;
	if (m->policy && m->frame_count < INBOX)
		m->inbox[m->frame_count++] = f;
	return true;
}

static void count_packet(unsigned i)
{
	mono_t *sent_at = site->machines[i].sent_at, oldest = sent_at[TIEBREAKER_PACKETS_MAX - 1];

	if (oldest.ns && mono_since_ms(site_read_clock(i), oldest) < 1000)
		fail_msg("SEED=%llu, %lld ms: %u exceeds the packet budget", (unsigned long long)site->seed,
			(long long)site->now_ms, i);
	memmove(sent_at + 1, sent_at, (TIEBREAKER_PACKETS_MAX - 1) * sizeof(*sent_at));
	sent_at[0] = site_read_clock(i);
}

void site_ask_tiebreaker(unsigned i)
{
	count_packet(i);
	if ((site->sides_with_tiebreaker & NODE(site->machines[i].side)) &&
		send_frame(i, i, (struct frame){.kind = FRAME_REPLY}))
		site->machines[i].reply_ms = site->now_ms;
}

/* Another service may send an idle round, which then has the same answers but no note. */
void site_send_round(unsigned i, const struct tiebreaker_decision *d)
{
	struct frame f = {.kind = FRAME_NOTE};

	if (site->s->traces)
		printf("%lld ms: %u sends role %d%s%s\n", (long long)site->now_ms, i, d->note.role,
			d->is_idle ? ", idle" : "", d->asks_tiebreaker ? ", asks" : "");
	if (!site->strips_notes && !(d->is_idle && site->shares_idle_rounds))
		tiebreaker_encode_note(&d->note, f.note);
	count_packet(i);
	site->busy_rounds += !d->is_idle;
	for (unsigned k = 0; k < site->count; k++)
		if (k != i && send_frame(i, k, f) && site_answers(k))
			(void)send_frame(k, i, (struct frame){.kind = FRAME_OWNER});
	if (d->asks_tiebreaker)
		site_ask_tiebreaker(i);
}

void site_receive_frames(unsigned i)
{
	struct machine *m = &site->machines[i];
	struct tiebreaker_note note;
	size_t n = 0;

	for (const struct frame *f = m->inbox; n < m->frame_count && f->sent_ms < site->now_ms; n++, f++)
		if (f->kind == FRAME_REPLY)
			tiebreaker_hear_reply(m->tiebreaker);
		else if (f->kind == FRAME_OWNER)
			tiebreaker_hear_owner(m->tiebreaker, f->mac, site_read_clock(i));
		else if (tiebreaker_decode_note(f->note, &note))
			tiebreaker_hear_note(m->tiebreaker, f->mac, &note, site_read_clock(i));
	m->frame_count -= n;
	memmove(m->inbox, m->inbox + n, m->frame_count * sizeof(m->inbox[0]));
}

/* ---- the cluster's network ---- */

static bool has_working_daemon(unsigned i)
{
	return site->s->nodes[i].leases && !site->s->nodes[i].is_frozen;
}

static void carry_report(unsigned from, unsigned to)
{
	struct member *known = &site->machines[to].members[from];

	if (has_working_daemon(from) && has_working_daemon(to) && !site->s->cut[from][to])
		known->online_until_ms = site->now_ms + OFFLINE_MS;
	else
		known->flows_from_ms = site->now_ms + STEP_MS + (int64_t)sim_random(site->s, RESEND_MS);
	if (!site->s->nodes[to].leases)
		known->online_until_ms = 0;
	if (site->now_ms >= known->online_until_ms)
		known->has_sent_records = false;
	if (site->now_ms < known->flows_from_ms) {
		site->cut_ms[from][to] = site->cut_ms[to][from] = site->now_ms;
		return;
	}
	known->report = site->machines[from].report;
	known->has_sent_records = true;
}

void site_carry_reports(void)
{
	for (unsigned from = 0; from < site->count; from++)
		for (unsigned to = 0; to < site->count; to++)
			if (from != to)
				carry_report(from, to);
}

int64_t site_measure_contact_ms(unsigned i, unsigned k)
{
	int64_t segment_ms = site->strips_notes ? 0 : site->now_ms - site->lost_ms[i][k];
	int64_t cluster_ms = site->now_ms - site->cut_ms[i][k];

	return segment_ms > cluster_ms ? segment_ms : cluster_ms;
}
