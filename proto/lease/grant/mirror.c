/* SPDX-License-Identifier: Apache-2.0 */
/* mirror.c: a non-voting member's copy of one voter's table. */
#include "proto/lease/grant/watch_private.h"

#define CANDIDATE_PAUSE_MS 10  /* between two requests of a member that wants a lease ... */
#define IDLE_PAUSE_MS      250 /* ... and of any other */
#define RETRY_MS           20  /* doubles each time that all voters have failed, up to the next */
#define RETRY_MS_MAX       1000

struct mirror *mirror_new(void)
{
	return xcalloc(1, sizeof(struct mirror));
}

void mirror_free(struct leases *l)
{
	free(l->mirror->names);
	free(l->mirror);
}

bool mirror_is_filled(const struct leases *l)
{
	return l->mirror->is_filled;
}

bool mirror_is_unagreed(const struct leases *l)
{
	return l->mirror->is_unagreed;
}

bool mirror_is_needed(const struct leases *l)
{
	return l->is_non_voting && !voter_set_has(&voters_get_config(l)->voters, &l->self);
}

/* ---- the names ---- */

static size_t count_up_to(const struct mirror *m, const char *name)
{
	size_t i = 0;

	while (i < m->name_count && strcmp(m->names[i].name, name) <= 0)
		i++;
	return i;
}

const struct lease_name *lease_find_known(const struct leases *l, const char *name)
{
	const struct mirror *m = l->mirror;
	size_t count = count_up_to(m, name);

	if (!m->is_filled)
		return table_find(l, name);
	return count > 0 && strcmp(m->names[count - 1].name, name) == 0 ? &m->names[count - 1] : NULL;
}

const struct lease_name *lease_find_known_after(const struct leases *l, const char *name)
{
	const struct mirror *m = l->mirror;
	size_t i = count_up_to(m, name);

	if (!m->is_filled)
		return table_find_after(l, name);
	return i < m->name_count ? &m->names[i] : NULL;
}

static void copy_name(struct leases *l, const struct lease_export *e, struct lease_name *n, mono_t now)
{
	const struct lease_name *old = lease_find_known(l, e->name);

	memcpy(n->name, e->name, sizeof(n->name));
	n->token = n->granted = e->granted;
	n->released = e->released;
	if (!peer_id_is_none(&e->holder)) {
		n->promise = (struct promise){
			.holder = e->holder, .token = e->promised_token, .term_ms = e->term_ms, .end = MONO_NEVER};
		return;
	}
	if (!old || !name_shows_holder(old, now))
		return;
	if (old->promise.token == e->promised_token) /* the voter has restarted, and waits for the next renewal */
		n->promise = old->promise;
	else
		candidate_handle_vacancy(l, e->name, now);
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const struct lease_name *)a)->name, ((const struct lease_name *)b)->name);
}

static void copy_table(struct leases *l, const struct voters_message *reply, mono_t now)
{
	struct lease_name *names = xcalloc(reply->export_count + 1, sizeof(*names));

	for (size_t i = 0; i < reply->export_count; i++)
		copy_name(l, &reply->exports[i], &names[i], now);
	for (size_t i = 0; i < reply->waiter_count; i++) {
		const struct waiter_export *e = &reply->waiters[i];
		struct lease_name *n = &names[e->lease];

		if (n->waiter_count < LEASES_WAITERS_MAX)
			n->waiters[n->waiter_count++] = (struct waiter){.peer = e->peer,
				.since = mono_add_ms(now, -e->waited_ms),
				.until = MONO_NEVER,
				.prefer = e->prefer,
				.priority = (unsigned)e->priority,
				.why = e->why};
	}
	qsort(names, reply->export_count, sizeof(*names), compare_names);
	free(l->mirror->names);
	l->mirror->names = names;
	l->mirror->name_count = reply->export_count;
	l->mirror->is_filled = true;
	(void)value_copy_merge(l, reply); /* a value that does not fit is still read from the voters */
	values_store(l);
}

/* ---- the source ---- */

/* Without a source, the entries expire as they do on a voter that is cut off. */
static void drop_source(struct leases *l, mono_t now)
{
	struct mirror *m = l->mirror;
	size_t rounds = m->failures++ / max_u64(l->member_count, 1);

	m->source = PEER_ID_NONE;
	m->request_id = 0;
	m->next = mono_add_ms(now, min_ms(RETRY_MS_MAX, (int64_t)RETRY_MS << (rounds < 8 ? rounds : 8)));
	for (size_t i = 0; i < m->name_count; i++) {
		struct lease_name *n = &m->names[i];

		n->promise.end = mono_min(n->promise.end, mono_add_ms(now, n->promise.term_ms));
		for (size_t k = 0; k < n->waiter_count; k++)
			n->waiters[k].until = mono_min(n->waiters[k].until, mono_add_ms(now, LEASE_TERM_MS_SHORT));
	}
}

void mirror_refresh(struct leases *l, mono_t now)
{
	struct mirror *m = l->mirror;
	mono_t earliest = mono_add_ms(m->asked_at, wants_count(l) > 0 ? CANDIDATE_PAUSE_MS : IDLE_PAUSE_MS);

	m->next = mono_min(m->next, mono_max(now, earliest));
}

void mirror_note_conn(struct leases *l, const struct peer_id *voter, mono_t now)
{
	struct mirror *m = l->mirror;

	if (peer_id_is_none(&m->source))
		m->source = *voter;
	if (!peer_id_eq(&m->source, voter))
		return;
	m->request_id = 0; /* it may have restarted */
	m->next = now;
}

void mirror_note_loss(struct leases *l, const struct peer_id *peer, mono_t now)
{
	if (peer_id_eq(&l->mirror->source, peer))
		drop_source(l, now);
}

bool mirror_handle_reply(struct leases *l, uint64_t id, int err, struct bytes text, mono_t now)
{
	struct mirror *m = l->mirror;
	struct voters_message *reply;

	if (id != m->request_id)
		return false;
	m->request_id = 0;
	if (err || voters_message_parse(text, &reply) != 0) {
		drop_source(l, now);
		return true;
	}
	voters_learn(l, &m->source, reply, now);
	if (reply->epoch < voters_get_config(l)->epoch)
		voters_suspect_lag(l, &m->source, now);
	if (reply->is_ok) {
		m->failures = 0;
		m->run = reply->run;
		m->cursor = reply->cursor;
		m->is_unagreed = !voters_are_agreed(l);
		voters_note_token(l, reply->highest_token);
		copy_table(l, reply, now);
	} else {
		drop_source(l, now);
	}
	voters_message_free(reply);
	return true;
}

static void send_watch(struct leases *l, mono_t now)
{
	struct voters_message *request = voters_message_new(VOTERS_WATCH);
	struct mirror *m = l->mirror;
	struct buf text = BUF_INIT;
	struct leases_decision *d;

	if (!lease_is_voting(l, &m->source)) /* the secret spreads the members over the voters */
		m->source = l->members[(l->secret[2] + m->turn++) % l->member_count];
	request->epoch = voters_get_config(l)->epoch;
	request->run = m->run;
	request->cursor = m->cursor;
	request->is_candidate = m->was_candidate = wants_count(l) > 0;
	(void)voters_message_print(&text, request); /* the buffer has no maximum */
	d = queue_request(l, LEASES_VOTERS_ASK, &m->source);
	decision_set_text(d, buf_bytes(&text));
	m->request_id = d->id;
	m->asked_at = now;
	m->next = mono_add_ms(now, WATCH_REFRESH_MS);
	buf_deinit(&text);
	voters_message_free(request);
}

void mirror_tick(struct leases *l, mono_t now)
{
	struct mirror *m = l->mirror;

	if (!mirror_is_needed(l)) {
		if (m->is_filled && !voters_can_vote(l)) { /* a new voter's own table is still empty */
			drop_source(l, now);
			return;
		}
		free(m->names);
		*m = (struct mirror){0};
		return;
	}
	if (wants_count(l) > 0 && !m->was_candidate)
		mirror_refresh(l, now);
	if (mono_before(now, mirror_deadline(l)))
		return;
	if (m->request_id)
		drop_source(l, now);
	else
		send_watch(l, now);
}

mono_t mirror_deadline(const struct leases *l)
{
	if (!mirror_is_needed(l))
		return MONO_NEVER;
	return l->mirror->request_id ? mono_add_ms(l->mirror->asked_at, VOTERS_ROUND_MS) : l->mirror->next;
}
