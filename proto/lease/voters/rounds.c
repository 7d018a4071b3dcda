/* SPDX-License-Identifier: Apache-2.0 */
/* rounds.c: sends one request of the voter set protocol to many peers, and collects the replies. */
#include "proto/lease/voters/voters_private.h"

#define SAMPLE_PEERS 4 /* asked in the first attempt of a round that needs only one good reply; doubles each time */
/* Asked in one poll. If there are more, and none knows a link, only a forced change founds a voter set. */
#define NON_VOTING_MAX LEASES_VOTERS_MAX

static struct round_peer *find_peer(const struct round *r, const struct peer_id *id)
{
	for (size_t i = 0; i < r->peer_count; i++)
		if (peer_id_eq(&r->peers[i].id, id))
			return &r->peers[i];
	return NULL;
}

static void add_peers(struct round *r, const struct peer_id *ids, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (!peer_id_is_none(&ids[i]) && !find_peer(r, &ids[i]))
			r->peers[r->peer_count++].id = ids[i];
}

/* Keeps this node, the informer and a random sample, so that a large cluster does not ask everyone at once. */
static void keep_sample(struct leases *l, struct round *r, size_t fixed)
{
	size_t count = fixed + ((size_t)SAMPLE_PEERS << (l->voters->attempts < 8 ? l->voters->attempts : 8));

	r->is_complete = count >= r->peer_count;
	if (r->is_complete)
		return;
	for (size_t i = fixed; i < count; i++) {
		size_t k = i + (size_t)rng_below(l->rng, r->peer_count - i);
		struct round_peer chosen = r->peers[k];

		r->peers[k] = r->peers[i];
		r->peers[i] = chosen;
	}
	r->peer_count = count;
}

static void choose_peers(struct leases *l, struct round *r)
{
	const struct voters *v = l->voters;
	size_t fixed;

	r->peers = xcalloc(3 * LEASES_VOTERS_MAX + 2, sizeof(*r->peers));
	if (r->kind == VOTERS_ACCEPT) {
		add_peers(r, r->value.previous.ids, r->value.previous.count);
		return;
	}
	add_peers(r, &l->self, 1);
	if (voters_may_inform(l, &v->informer))
		add_peers(r, &v->informer, 1);
	fixed = r->peer_count;
	add_peers(r, v->config.voters.ids, v->config.voters.count);
	if (r->kind == VOTERS_FETCH)
		add_peers(r, v->config.previous.ids, v->config.previous.count);
	else if (l->member_count <= LEASES_VOTERS_MAX)
		add_peers(r, l->members, l->member_count);
	if ((v->is_stranded && founding_needs_non_voting(l)) || founding_may_have_successor(l))
		add_peers(r, l->non_voting, l->non_voting_count < NON_VOTING_MAX ? l->non_voting_count : NON_VOTING_MAX);
	if (!r->is_complete)
		keep_sample(l, r, fixed);
}

void round_stop(struct leases *l)
{
	struct round *r = &l->voters->round;

	for (size_t i = 0; i < r->peer_count; i++)
		free(r->peers[i].exports);
	free(r->peers);
	r->peers = NULL;
	r->peer_count = 0;
	r->is_contested = false;
	r->kind = VOTERS_STATE;
}

void round_start(struct leases *l, enum voters_kind kind, bool is_complete, mono_t now)
{
	const struct voters *v = l->voters;
	struct round *r = &l->voters->round;
	struct voters_message *m = voters_message_new(kind);
	struct buf text = BUF_INIT;

	round_stop(l);
	r->kind = kind;
	r->epoch = m->epoch = v->config.epoch;
	r->began = now;
	r->ends = mono_add_ms(now, VOTERS_ROUND_MS);
	r->is_complete = is_complete;
	choose_peers(l, r);

	m->stamp = l->stamp;
	m->basis_ms = l->is_limited ? l->basis_ms : 0;
	voters_describe_leases(l, m, now);
	if (kind != VOTERS_POLL)
		m->config = v->config;
	if (kind == VOTERS_PREPARE || kind == VOTERS_ACCEPT)
		m->ballot = r->ballot;
	if (kind == VOTERS_ACCEPT)
		m->value = r->value;
	else
		r->accepted_ballot = 0;
	(void)voters_message_print(&text, m); /* the buffer has no maximum */
	for (size_t i = 0; i < r->peer_count; i++) {
		struct leases_decision *d = queue_request(l, LEASES_VOTERS_ASK, &r->peers[i].id);

		r->peers[i].request_id = d->id;
		decision_set_text(d, buf_bytes(&text));
	}
	buf_deinit(&text);
	voters_message_free(m);
}

bool round_is_over(const struct round *r, mono_t now)
{
	if (mono_reached(r->ends, now))
		return true;
	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].outcome == PEER_PENDING)
			return false;
	return true;
}

struct reply_filter {
	const struct round *round;
	reply_test *test;
};

static bool has_passing_reply(const void *arg, const struct peer_id *voter)
{
	const struct reply_filter *f = arg;
	const struct round_peer *p = find_peer(f->round, voter);

	if (!p)
		return false;
	if (p->outcome != PEER_REPLIED)
		return false;
	if (p->epoch > f->round->epoch)
		return false;
	return f->test(f->round, p);
}

struct quorum round_count(const struct round *r, const struct peer_id *ids, size_t count, reply_test *test)
{
	return quorum_count(ids, count, has_passing_reply, &(struct reply_filter){r, test});
}

bool round_has_state(const struct round *r, const struct round_peer *p)
{
	(void)r;
	return p->standing == VOTER_KNOWN;
}

bool round_has_lost_state(const struct round *r, const struct round_peer *p)
{
	(void)r;
	return p->standing == VOTER_LOST;
}

const struct round_peer *round_find_outcome(const struct leases *l, enum peer_outcome outcome)
{
	const struct round *r = &l->voters->round;

	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].outcome == outcome && lease_is_voting(l, &r->peers[i].id))
			return &r->peers[i];
	return NULL;
}

static struct round_peer *find_request(const struct round *r, uint64_t id)
{
	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].request_id == id && r->peers[i].outcome == PEER_PENDING)
			return &r->peers[i];
	return NULL;
}

static void merge_fetched(struct leases *l, struct round_peer *p, const struct voters_message *m, mono_t now)
{
	if (m->is_ok && value_copy_is_missing(l))
		p->gave_values = value_copy_merge(l, m);
	if (l->voters->standing != VOTER_KNOWN)
		return;
	if (!voters_must_import(l))
		return;
	if (l->voters->is_importing) /* the table is complete, and is being written */
		return;
	if (!peer_id_eq(&p->id, &l->self))
		import_note_reply(l, m, now);
	p->exports = xcalloc(m->export_count + 1, sizeof(*p->exports));
	for (size_t i = 0; i < m->export_count; i++)
		p->exports[i] = m->exports[i];
	p->export_count = m->export_count;
	p->exported_at = now;
}

static void record_reply(struct leases *l, struct round_peer *p, const struct voters_message *m, mono_t now)
{
	struct voters *v = l->voters;
	struct round *r = &v->round;
	int order = snapshot_stamp_cmp(&m->stamp, &l->stamp);

	p->outcome = PEER_REPLIED;
	p->standing = m->standing;
	p->epoch = m->epoch;
	p->imported = m->imported;
	p->ballot = m->ballot;
	p->is_ok = m->is_ok;
	p->is_ready = m->is_ready;
	p->is_recovered = m->is_recovered;
	p->is_stored = m->is_stored;
	p->is_settled = m->is_settled;
	p->has_same_list = order == 0;
	p->values_epoch = m->values_epoch;
	p->has_amnesia = m->has_amnesia;
	p->is_copy_blocked = m->is_copy_blocked;
	voters_note_token(l, m->highest_token);
	if (order > 0)
		queue_event(l, LEASES_SYNC)->peer = p->id;
	if (m->epoch == r->epoch) {
		v->highest_ballot = max_u64(v->highest_ballot, m->ballot);
		if (r->kind != VOTERS_ACCEPT && m->accepted_ballot > r->accepted_ballot) {
			r->accepted_ballot = m->accepted_ballot;
			r->value = m->value;
		}
	}
	if (v->standing == VOTER_LOST)
		voter_extend_wait(l, m->longest_ms);
	/* The floor reaches the disk with the change that ends the recovery or the import. */
	if (v->standing == VOTER_LOST || r->kind == VOTERS_FETCH)
		(void)voter_raise_floor(l, m->highest_token);
	if (r->kind == VOTERS_FETCH)
		merge_fetched(l, p, m, now);
}

void round_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now)
{
	struct round *r = &l->voters->round;
	struct round_peer *p = find_request(r, id);
	struct voters_message *m;
	struct peer_id from;

	if (!p)
		return;
	assert(r->epoch == l->voters->config.epoch); /* L-08: a new epoch ends the round */
	if (mono_reached(r->ends, now)) /* L-10 */
		return;
	if (err == P2P_ERR_UNSUPPORTED && r->kind == VOTERS_POLL) {
		p->outcome = PEER_FOREIGN;
		handover_note_refusal(l, p);
		return;
	}
	p->outcome = PEER_FAILED;
	if (err)
		return;
	if (lease_is_duplicate(l, &p->id))
		return;
	if (voters_message_parse(text, &m) != 0)
		return;
	from = p->id; /* a newer epoch ends the round and frees `p` */
	record_reply(l, p, m, now);
	handover_note_reply(l, p);
	voters_learn(l, &from, m, now);
	voters_message_free(m);
}
