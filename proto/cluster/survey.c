/* SPDX-License-Identifier: Apache-2.0 */
/* survey.c: tests the paths of members that publish no gap report. A node withdraws its report while it is too large or
 * changes too often (gaps.c), and a Go node has none.
 *
 * An indirect probe of one end, sent through the other, shows whether the two are connected. The forwarder's status
 * then shows whether that connection is relayed. The status alone would not do, because it also lists members that are
 * reached indirectly, with their last address. */
#include "proto/cluster/core_parts.h"

#define PAIRS_MAX     512   /* further pairs stay unknown */
#define ROUND_MS_MIN  2000  /* between two tests of one pair */
#define PROBE_COST_MS 10    /* longer rounds limit all members together to 100 tests per second */
#define ROUND_MS_MAX  60000 /* pairs that do not fit into such a round stay unknown */
#define RETRY_MS      500
#define ATTEMPTS      6  /* so many unanswered probes are a gap */
#define PROBES_BURST  32 /* rate limit of this node; further probes wait */
#define PROBE_EACH_MS 32
#define BATCH_MS      10 /* responses within this time share one status request */

enum pair_result { PAIR_UNTESTED, PAIR_DIRECT, PAIR_RELAYED, PAIR_UNCONNECTED };
enum pair_step { STEP_IDLE, STEP_PROBING, STEP_STATUS_DUE, STEP_AWAITING_STATUS };

struct survey_pair {
	struct peer_id ends[2]; /* the key, the smaller one first */
	enum pair_result result;
	enum pair_step step;
	struct peer_id relay; /* for PAIR_RELAYED */
	bool is_needed;
	unsigned misses;
	uint8_t nonce[INDIRECT_PROBE_NONCE_BYTES];
	mono_t sent_at, tested_at;
	UT_hash_handle hh;
};

static void order_ends(const struct peer_id *a, const struct peer_id *b, struct peer_id ret[2])
{
	bool is_ordered = peer_id_cmp(a, b) < 0;

	ret[0] = is_ordered ? *a : *b;
	ret[1] = is_ordered ? *b : *a;
}

static struct survey_pair *find_pair(const struct core *c, const struct peer_id *a, const struct peer_id *b)
{
	struct survey_pair *pair = NULL;
	struct peer_id key[2];

	order_ends(a, b, key);
	HASH_FIND(hh, c->survey.pairs, key, sizeof(key), pair);
	return pair;
}

/* ---- the pairs to test ---- */

static bool omits_report(const struct core *c, const struct peer *p)
{
	struct bytes report;

	return !p->is_self && gaps_is_present(p) && gossip_find_gaps(&c->gossip, &p->id, &report) && report.len == 0;
}

/* Whether only a test can show the path from `member`, which has no report, to `other`. */
static bool needs_test(const struct core *c, const struct peer *member, const struct peer *other)
{
	if (other == member || other->is_self || other->is_non_voting || !gaps_is_present(other))
		return false;
	/* The report of `other` omits a voter that it takes as offline, which a non-voting member may still reach. */
	if (c->me->is_non_voting)
		return true;
	return member->is_non_voting || !gaps_has_report(c, other);
}

/* Returns the room that is left. */
static size_t add_pairs(struct core *c, const struct peer *member, size_t room)
{
	for (const struct peer *p = c->peers; p && room > 0; p = p->hh.next) {
		struct survey_pair *pair;

		if (!needs_test(c, member, p))
			continue;
		pair = find_pair(c, &member->id, &p->id);
		if (!pair) {
			pair = xcalloc(1, sizeof(*pair));
			order_ends(&member->id, &p->id, pair->ends);
			HASH_ADD(hh, c->survey.pairs, ends, sizeof(pair->ends), pair);
		}
		room -= !pair->is_needed;
		pair->is_needed = true;
	}
	return room;
}

static void choose_pairs(struct core *c)
{
	size_t testers = 1, untested = 0, cost_ms, limit, room;

	for (const struct peer *p = c->peers; p; p = p->hh.next) {
		if (omits_report(c, p))
			untested++;
		else
			testers += p->online && !p->is_self && (!p->is_non_voting || core_is_star(c));
	}
	if (untested == 0)
		return;
	cost_ms = testers * PROBE_COST_MS + PROBE_EACH_MS;
	limit = ROUND_MS_MAX / cost_ms;
	room = limit = limit < PAIRS_MAX ? limit : PAIRS_MAX;
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (!p->is_non_voting && omits_report(c, p))
			room = add_pairs(c, p, room);
	for (const struct peer *p = core_is_star(c) ? c->peers : NULL; p; p = p->hh.next)
		if (p->is_non_voting && omits_report(c, p))
			room = add_pairs(c, p, room);
	c->survey.round_ms = (int64_t)((limit - room) * cost_ms);
	if (c->survey.round_ms < ROUND_MS_MIN)
		c->survey.round_ms = ROUND_MS_MIN;
}

void survey_drop_unneeded(struct core *c)
{
	struct survey_pair *pair = c->survey.pairs, *next;

	HASH_CLEAR(hh, c->survey.pairs);
	for (; pair; pair = next) {
		next = pair->hh.next;
		if (!pair->is_needed) {
			free(pair);
			continue;
		}
		pair->is_needed = false;
		HASH_ADD(hh, c->survey.pairs, ends, sizeof(pair->ends), pair);
	}
}

/* ---- tests ---- */

static bool can_test_through(const struct peer *p)
{
	return gaps_is_connected(p) && !link_is_late(p->link) && (p->link->speaks & CORE_SPEAKS_INDIRECT);
}

static void advance_pair(struct core *c, struct survey_pair *pair, mono_t now)
{
	size_t end = can_test_through(peer_find(c, &pair->ends[0])) ? 0 : 1;
	struct indirect_probe probe = {.asker = c->self, .peer = pair->ends[1 - end]};
	const struct peer *forwarder = peer_find(c, &pair->ends[end]);
	bool is_retry = pair->step == STEP_PROBING && pair->misses < ATTEMPTS;
	mono_t due = mono_add_ms(pair->sent_at, is_retry ? RETRY_MS : c->survey.round_ms);

	if (!can_test_through(forwarder))
		return;
	if (pair->step == STEP_STATUS_DUE) {
		link_want(c, forwarder->link, WANT_STATUS);
		pair->step = STEP_AWAITING_STATUS;
		return;
	}
	if (pair->sent_at.ns != MONO_ZERO.ns && mono_before(now, due)) {
		core_arm_by(c, TIMER_GAPS, due);
		return;
	}
	if (!bucket_take(&c->survey.probe_rate, PROBES_BURST, PROBE_EACH_MS, now))
		return;
	pair->misses += is_retry;
	if (pair->misses == ATTEMPTS) {
		pair->result = PAIR_UNCONNECTED;
		pair->tested_at = now;
	}
	if (!is_retry) /* a retry keeps the nonce, so that a slow response still counts */
		rng_fill(c->rng, pair->nonce, sizeof(pair->nonce));
	pair->step = STEP_PROBING;
	pair->sent_at = now;
	memcpy(probe.nonce, pair->nonce, sizeof(probe.nonce));
	indirect_send_message(c, forwarder->link, &probe);
	core_arm_by(c, TIMER_GAPS, mono_add_ms(now, RETRY_MS));
}

void survey_review(struct core *c, mono_t now)
{
	if (c->configured && core_are_voters_meshed(c))
		choose_pairs(c);
	survey_drop_unneeded(c);
	for (struct survey_pair *pair = c->survey.pairs; pair; pair = pair->hh.next)
		advance_pair(c, pair, now);
}

void survey_note_member(struct core *c, const struct peer *p, mono_t now)
{
	if (core_are_voters_meshed(c) && omits_report(c, p))
		core_arm_by(c, TIMER_GAPS, mono_add_ms(now, BATCH_MS));
}

int survey_accept_response(struct core *c, const struct link *from, const struct indirect_probe *response, mono_t now)
{
	struct survey_pair *pair = find_pair(c, &from->peer->id, &response->peer);
	int err;

	if (!pair || pair->step != STEP_PROBING || memcmp(pair->nonce, response->nonce, sizeof(pair->nonce)) != 0)
		return 0;
	err = indirect_probe_verify(response, c->cluster_id);
	if (err)
		return err;
	pair->step = STEP_STATUS_DUE;
	pair->misses = 0;
	core_arm_by(c, TIMER_GAPS, mono_add_ms(now, BATCH_MS));
	return 0;
}

void core_note_remote_path(struct core *c, uint64_t conn, const struct peer_id *peer, const struct maddr *addr)
{
	const struct link *l = link_find(c, conn);
	struct survey_pair *pair = link_is_member(l) ? find_pair(c, &l->peer->id, peer) : NULL;

	if (!pair || pair->step != STEP_AWAITING_STATUS)
		return;
	pair->result = maddr_split_circuit(addr, NULL, &pair->relay) ? PAIR_RELAYED : PAIR_DIRECT;
	pair->step = STEP_IDLE;
	pair->tested_at = pair->sent_at;
}

/* ---- results ---- */

static enum pair_result get_result(const struct core *c, const struct survey_pair *pair, mono_t now)
{
	if (!pair || mono_since_ms(now, pair->tested_at) > 2 * c->survey.round_ms + (int64_t)ATTEMPTS * RETRY_MS)
		return PAIR_UNTESTED;
	return pair->result;
}

bool survey_covers(const struct core *c, const struct peer *member, mono_t now)
{
	if (!core_are_voters_meshed(c))
		return false;
	for (const struct peer *p = c->peers; p; p = p->hh.next)
		if (needs_test(c, member, p) && get_result(c, find_pair(c, &member->id, &p->id), now) == PAIR_UNTESTED)
			return false;
	return true;
}

void survey_visit_gaps(const struct core *c, mono_t now, core_gap_fn *visit, void *arg)
{
	for (const struct survey_pair *pair = c->survey.pairs; pair; pair = pair->hh.next) {
		const struct peer *a = peer_find(c, &pair->ends[0]), *b = peer_find(c, &pair->ends[1]);
		enum pair_result result = get_result(c, pair, now);
		struct core_gap gap;

		if (result == PAIR_UNTESTED || result == PAIR_DIRECT || !gaps_is_present(a) || !gaps_is_present(b))
			continue;
		gap = gaps_describe(c, a, b, result == PAIR_RELAYED ? &pair->relay : NULL);
		visit(arg, &gap);
	}
}
