/* SPDX-License-Identifier: Apache-2.0 */
/* gaps.c: publishes this node's gap report, and combines the reports of the members with its own connections.
 *
 * A voter that is merely offline is not reported, because each failure would make all members sign a new record. */
#include "proto/cluster/gaps.h"

#include "proto/cluster/core_parts.h"
#include "proto/keys/peer_record.h"
#include "proto/p2pos/gap_report.h"
#include "proto/p2pos/quorum.h"

#define SETTLE_MS       1000 /* the time that a running voter has to connect before it is reported */
#define SETTLE_EACH_MS  40   /* and more for each member that connects to it at the same time */
#define SETTLE_MS_MAX   10000
#define SPACING_MS      200 /* changes within this time after a report share the next one */
#define PUBLISH_BURST   24  /* rate limit; beyond it, the report is withdrawn, so that a drain can still be published */
#define PUBLISH_EACH_MS 15000

_Static_assert(CORE_GAP_RELAYS_MAX == GAP_ENTRY_RELAYS_MAX, "a gap is read from one entry");

/* ---- this node's connections ---- */

bool gaps_is_present(const struct peer *p)
{
	return p && p->online && !detector_is_restarting(&p->liveness);
}

bool gaps_is_connected(const struct peer *p)
{
	return p && p->link && !link_is_broken(p->link) && !p->liveness.is_excluded;
}

static bool is_direct(const struct peer *p)
{
	return gaps_is_connected(p) && !p->link->is_relayed;
}

/* The address book also has the relays of the past, so only the signed record counts. */
static size_t list_reservations(const struct peer *p, struct peer_id ret[PEER_RECORD_ADDRS_MAX])
{
	struct peer_record record;
	size_t count = 0;

	if (p->record.len == 0 || peer_record_read(buf_bytes(&p->record), &record))
		return 0;
	for (size_t i = 0; i < record.addr_count; i++)
		count += maddr_split_circuit(&record.addrs[i], NULL, &ret[count]);
	return count;
}

static bool reaches_relay(const struct core *c, const struct peer *p, const struct peer_id *relay)
{
	struct peer_id held[PEER_RECORD_ADDRS_MAX];

	if (p->is_self)
		return is_direct(peer_find(c, relay));
	for (size_t n = list_reservations(p, held); n > 0; n--)
		if (peer_id_eq(&held[n - 1], relay))
			return true;
	return false;
}

struct core_gap gaps_describe(
	const struct core *c, const struct peer *from, const struct peer *to, const struct peer_id *in_use)
{
	struct core_gap gap = {.ends = {from->id, to->id}};
	struct peer_id held[PEER_RECORD_ADDRS_MAX];

	if (!in_use)
		return gap;
	gap.relays[gap.relay_count++] = *in_use;
	for (size_t n = list_reservations(to, held); n > 0 && gap.relay_count < CORE_GAP_RELAYS_MAX; n--)
		if (!peer_id_eq(&held[n - 1], in_use) && reaches_relay(c, from, &held[n - 1]))
			gap.relays[gap.relay_count++] = held[n - 1];
	return gap;
}

static struct core_gap describe_own_gap(const struct core *c, const struct peer *p)
{
	const struct maddr remote = gaps_is_connected(p) ? place_get(p->link->remote) : MADDR_NONE;
	struct peer_id relay;

	return gaps_describe(c, c->me, p, maddr_split_circuit(&remote, NULL, &relay) ? &relay : NULL);
}

/* ---- this node's report ---- */

/* Whether there is a sign that an unconnected member is running. */
static bool seems_alive(const struct core *c, const struct peer *p)
{
	if (p->is_non_voting)
		return p->liveness.state == MEMBER_ALIVE;
	if (!peer_is_meshed(c, p)) { /* its dial may only have been postponed */
		const struct addr *failed = addrs_last_failure(&p->book.addrs);

		return p->online && failed && failed->recent_failures > 0 && wall_cmp(failed->tried, p->changed_at) > 0;
	}
	if (detector_is_restarting(&p->liveness))
		return false;
	if (p->liveness.is_excluded)
		return true;
	if (p->liveness.evidence != ALIVE_NEVER)
		return mono_before(p->gap.missing_at, p->liveness.seen_at);
	/* One of the two is new, and the record shows that another member has reached it. */
	return !c->me->is_non_voting && wall_is_zero(p->seen_before) && gossip_find(&c->gossip, &p->id);
}

static int64_t choose_settle_ms(const struct core *c, const struct peer *p)
{
	const struct snapshot *s = &c->members.held;
	size_t dialers = c->me->is_non_voting || p->is_non_voting ? s->member_count : snapshot_voter_count(s);
	int64_t ms = SETTLE_MS + SETTLE_EACH_MS * (int64_t)dialers;

	return ms < SETTLE_MS_MAX && core_are_voters_meshed(c) ? ms : SETTLE_MS_MAX;
}

static bool is_reportable(const struct core *c, const struct peer *p)
{
	if (!p->is_non_voting)
		return p->target.is_wanted && !is_direct(p);
	/* Other non-voting members can keep it online, but they do not forward its report. */
	return core_is_hub(c) && gaps_is_present(p) && !gaps_is_connected(p);
}

/* Connections are then missing because of the load, and every member would have to verify the report. */
static bool is_busy(const struct core *c, mono_t now)
{
	if (core_is_meeting_voters(c, now) || core_is_forming(c, now) || flood_is_paused(c, now))
		return true;
	return core_is_spoke(c) && detector_is_overloaded(&c->detector, now);
}

/* With `is_blind`, this node would not notice that an offline voter is running. */
static void advance_gap(struct core *c, struct peer *p, bool is_blind, mono_t now)
{
	struct own_gap *g = &p->gap;

	if (!is_reportable(c, p)) {
		g->state = GAP_NONE;
		return;
	}
	if (gaps_is_connected(p))
		g->state = GAP_REPORTED;
	switch (g->state) {
	case GAP_NONE: *g = (struct own_gap){.state = GAP_MISSING, .missing_at = now}; break;
	case GAP_MISSING:
	case GAP_SETTLING:
		if (is_busy(c, now) || !(is_blind || seems_alive(c, p))) {
			g->state = GAP_MISSING;
		} else if (g->state == GAP_MISSING) {
			g->state = GAP_SETTLING;
			g->report_at = mono_add_ms(now, choose_settle_ms(c, p));
		} else if (mono_reached(g->report_at, now)) {
			g->state = GAP_REPORTED;
		}
		break;
	case GAP_REPORTED: break;
	}
	if (g->state == GAP_SETTLING)
		core_arm_by(c, TIMER_GAPS, g->report_at);
}

/* A non-voting member may then reach voters of which this node hears nothing. */
static bool is_split(const struct core *c)
{
	if (!c->configured || c->me->is_non_voting)
		return false;
	if (quorum_of(c->voters_online, snapshot_voter_count(&c->members.held)).is_reached)
		return false;
	return c->online > c->voters_online && core_are_voters_meshed(c);
}

/* Indirect probes pass one voter, so they miss the voters beyond one that is itself reached indirectly. */
static bool has_indirect_voter(const struct core *c)
{
	for (const struct peer *p = core_are_voters_meshed(c) ? c->peers : NULL; p; p = p->hh.next)
		if (p->gap.state >= GAP_SETTLING && !p->is_non_voting && gaps_is_present(p) && !gaps_is_connected(p))
			return true;
	return false;
}

static void publish_report(struct core *c, struct bytes report, wall_t wall, mono_t now)
{
	if (bytes_eq(report, gossip_get_own_gaps(&c->gossip)))
		return;
	if (!bucket_take(&c->gaps.spacing, 1, SPACING_MS, now)) {
		core_arm_by(c, TIMER_GAPS, bucket_ready(&c->gaps.spacing, 1, SPACING_MS));
		return;
	}
	if (!bucket_take(&c->gaps.publish_rate, PUBLISH_BURST, PUBLISH_EACH_MS, now))
		report = BYTES_NONE;
	gossip_publish_gaps(&c->gossip, report, wall, now);
	news_from_membership(c);
}

void gaps_review(struct core *c, wall_t wall, mono_t now)
{
	bool is_blind = is_split(c) || has_indirect_voter(c);
	struct gap_report report = {0};
	struct buf encoded = BUF_INIT;
	int err = 0;

	for (struct peer *p = c->peers; p; p = p->hh.next) {
		advance_gap(c, p, is_blind && !p->is_non_voting, now);
		if (p->gap.state == GAP_REPORTED && !err) {
			const struct core_gap gap = describe_own_gap(c, p);

			err = gap_report_add(&report, &p->id, gap.relays, gap.relay_count);
		}
	}
	report.is_split = report.entry_count > 0 && is_split(c);
	if (!err)
		gap_report_encode(&encoded, &report);
	publish_report(c, buf_bytes(&encoded), wall, now);
	buf_deinit(&encoded);
	survey_review(c, now);
}

void gaps_note_change(struct core *c, struct peer *p, mono_t now)
{
	if (p->gap.state == GAP_REPORTED || (gaps_is_connected(p) && p->link->is_relayed))
		core_arm_by(c, TIMER_GAPS, now);
	else if (is_direct(p))
		p->gap.state = GAP_NONE;
	survey_note_member(c, p, now);
}

void gaps_load(struct core *c)
{
	struct peer_id relays[GAP_ENTRY_RELAYS_MAX];
	struct gap_report report;
	size_t count;

	if (gap_report_decode(gossip_get_own_gaps(&c->gossip), &report))
		return;
	for (struct peer *p = c->peers; p; p = p->hh.next)
		if (gap_report_find(&report, &p->id, relays, &count))
			p->gap.state = GAP_REPORTED;
}

/* ---- queries ---- */

static bool read_report(const struct core *c, const struct peer *p, struct gap_report *report)
{
	struct bytes encoded;

	return gossip_find_gaps(&c->gossip, &p->id, &encoded) && gap_report_decode(encoded, report) == 0;
}

bool gaps_has_report(const struct core *c, const struct peer *p)
{
	struct gap_report report;

	return read_report(c, p, &report);
}

static bool are_voters_split(const struct core *c)
{
	struct gap_report report;

	/* A voter sees only its own side as online. */
	if (!c->me->is_non_voting)
		return false;
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (!p->is_non_voting && p->online && read_report(c, p, &report) && report.is_split)
			return true;
	return false;
}

bool core_knows_paths(const struct core *c, const struct peer_id *member, mono_t now)
{
	const struct peer *p = peer_find(c, member);

	if (p == c->me)
		return true;
	if (!p || !p->online)
		return false;
	/* These members dial voters on demand. Their heartbeats show that their neighbours reach them. */
	if (core_topology(c) == TOPOLOGY_SPARSE || (core_topology(c) == TOPOLOGY_BACKBONE && p->is_non_voting))
		return true;
	if (!gaps_has_report(c, p))
		return survey_covers(c, p, now);
	return !p->is_non_voting || !are_voters_split(c);
}

static bool has_own_gap(const struct core *c, const struct peer *p)
{
	if (is_direct(p) || (p->is_non_voting && c->me->is_non_voting))
		return false;
	return gaps_is_connected(p) || peer_is_meshed(c, p) || core_is_hub(c) || p->gap.state == GAP_REPORTED;
}

static void visit_report(const struct core *c, const struct peer *author, core_gap_fn *visit, void *arg)
{
	struct core_gap gap = {.ends = {author->id}};
	struct gap_report report;

	if (!read_report(c, author, &report) || report.entry_count == 0)
		return;
	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (p == author || (p->is_non_voting && author->is_non_voting) || !gaps_is_present(p))
			continue;
		if (!gap_report_find(&report, &p->id, gap.relays, &gap.relay_count))
			continue;
		if (p->is_self && (is_direct(author) || (gaps_is_connected(author) && gap.relay_count == 0)))
			continue; /* this node's connection is newer than the report */
		gap.ends[1] = p->id;
		visit(arg, &gap);
	}
}

void core_visit_gaps(const struct core *c, mono_t now, core_gap_fn *visit, void *arg)
{
	for (size_t i = 0; c->configured && i < c->members.held.member_count; i++) {
		const struct peer *p = c->listed[i];

		if (!gaps_is_present(p) || p->is_self)
			continue;
		if (has_own_gap(c, p)) {
			const struct core_gap gap = describe_own_gap(c, p);

			visit(arg, &gap);
		}
		visit_report(c, p, visit, arg);
	}
	survey_visit_gaps(c, now, visit, arg);
}

void core_visit_circuit(const struct core *c, const struct peer_id ends[2], core_gap_fn *visit, void *arg)
{
	const struct peer *a = peer_find(c, &ends[0]), *b = peer_find(c, &ends[1]);
	struct core_gap gap;

	if (!gaps_is_present(a) || !gaps_is_present(b) || (a->is_non_voting && b->is_non_voting))
		return;
	gap = gaps_describe(c, a, b, &c->self);
	visit(arg, &gap);
}
