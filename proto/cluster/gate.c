/* SPDX-License-Identifier: Apache-2.0 */
/* gate.c: carries out the decisions of proto/mesh/admission.h, and checks the proofs of admin sessions (p2pos.md
 * section 4; R-25; features.md P-016, P-066, P-074). */
#include "proto/cluster/core_parts.h"

#include <assert.h>
#include <stdio.h>

#include "proto/p2pos/exchange.h"

#define REMOVED_VOTER_CHECK_MS 100 /* between two checks whether its connection is still needed */

bool gate_is_standalone(const struct core *c)
{
	return !c->configured && !core_system_key(c) && !c->insecure;
}

/* `p` is NULL for a peer that is not in the table. */
static struct admission_facts collect_facts(const struct core *c, const struct peer_id *id, const struct peer *p)
{
	return (struct admission_facts){.is_self_member = c->configured,
		.is_self_standalone = gate_is_standalone(c),
		.id = id,
		.is_member = p && p->is_member,
		.was_member = p && p->was_member,
		.is_contact = p && p->is_contact,
		.is_issuer = c->members.has_held &&
			     key_policy_shows_admin(members_key_policy(&c->members), &c->members.held, id),
		.is_revoked = revocations_are_partial(c) || members_is_revoked(&c->members, id)};
}

enum core_class gate_class(const struct core *c, const struct peer *p)
{
	struct admission_facts facts;

	assert(p);
	facts = collect_facts(c, &p->id, p);
	return admission_classify(&c->admission, &facts);
}

enum core_class gate_room(struct core *c, enum core_class wish, enum conn_side side,
	enum close_reason *ret_why, wall_t wall, mono_t now)
{
	struct admission_room room = admission_find_room(&c->admission, wish, side, now);

	if (wish == CORE_GUEST && room.klass == CORE_REFUSED && wall_cmp(wall, c->invited_until) <= 0)
		room = admission_find_probation_room(&c->admission, now);
	if (room.evict)
		conn_give_up(c, link_of_admission(room.evict), CLOSE_MADE_ROOM, LOSS_OURS, wall, now);
	*ret_why = room.refusal;
	return room.klass;
}

void gate_arm(struct core *c, struct link *l)
{
	timer_arm(&c->timers, &l->timer, admission_deadline(&l->admission));
}

void core_keep_removed_voters(struct core *c, bool is_needed)
{
	c->needs_removed_voters = is_needed;
}

static bool must_keep_removed_voter(const struct core *c, const struct link *l, mono_t now)
{
	if (!l->admission.is_leaving)
		return false;
	if (!c->needs_removed_voters)
		return false;
	return admission_age_ms(&l->admission, now) < CORE_REMOVED_VOTER_MS;
}

void gate_timer(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	enum close_reason why;

	if (must_keep_removed_voter(c, l, now)) {
		timer_arm(&c->timers, &l->timer, mono_add_ms(now, REMOVED_VOTER_CHECK_MS));
		return;
	}
	if (admission_extend_stay(&c->admission, &l->admission, now)) {
		gate_arm(c, l);
		return;
	}
	why = admission_note_timeout(&l->admission, now);
	if (why != CLOSE_NONE) {
		admission_note_refusal(&c->admission, why, wall);
		conn_give_up(c, l, why, LOSS_OURS, wall, now);
		return;
	}
	link_want(c, l, WANT_PING);
	timer_arm(&c->timers, &l->timer, mono_add_ms(now, CORE_CONTACT_PING_MS));
}

static void grant(struct core *c, struct link *l, enum core_class klass)
{
	struct news *n;

	if (l->admission.klass == klass)
		return;
	link_set_class(c, l, klass);
	n = news_link(c, CORE_GRANT, l, NULL);
	n->d.klass = klass;
}

/* Members need not ask any more, and admins never did. */
static void drop_join_requests(struct core *c, const struct peer_id *admin)
{
	for (size_t i = c->joins.count; i-- > 0;) {
		struct peer_id id = join_requests_at(&c->joins, i)->peer;
		const struct admission_facts facts = collect_facts(c, &id, peer_find(c, &id));

		if (facts.is_member || admission_is_known_admin(&c->admission, &facts) ||
			(admin && peer_id_eq(&id, admin)))
			join_requests_remove(&c->joins, &id);
	}
}

static bool may_request_to_join(const struct core *c, const struct peer_id *peer)
{
	const struct admission_facts facts = collect_facts(c, peer, peer_find(c, peer));

	return !facts.is_member && !admission_is_known_admin(&c->admission, &facts);
}

void gate_mark_if_former(struct core *c, const struct peer_id *peer)
{
	const struct peer *p = peer_find(c, peer);

	if ((p && p->was_member) || former_members_has(&c->former, peer))
		join_requests_mark_former(&c->joins, peer, core_was_non_voting(c, peer, false));
}

void core_note_former_member(struct core *c, const struct peer_id *peer, wall_t wall)
{
	former_members_add(&c->former, peer, FORMER_ROLE_UNKNOWN, NULL, wall, &c->events);
	news_from_membership(c);
	gate_mark_if_former(c, peer);
}

void core_join_request_note_invitation(
	struct core *c, const struct peer_id *peer, bool is_non_voting, bool lacks_key, wall_t wall)
{
	join_requests_note_invitation(&c->joins, peer, is_non_voting, lacks_key, wall);
}

bool core_was_non_voting(const struct core *c, const struct peer_id *peer, bool otherwise)
{
	const enum former_role role = former_members_get_role(&c->former, peer);
	const struct join_request *request = join_requests_find(&c->joins, peer);

	if (role != FORMER_ROLE_UNKNOWN)
		return role == FORMER_NON_VOTING;
	return (request && request->is_non_voting) || otherwise;
}

bool core_join_request_merge(struct core *c, const struct join_request *report, wall_t wall)
{
	bool is_new;

	if (!may_request_to_join(c, &report->peer))
		return false;
	is_new = join_requests_merge(&c->joins, report, wall);
	if (report->was_member)
		core_note_former_member(c, &report->peer, wall);
	else
		gate_mark_if_former(c, &report->peer);
	return is_new;
}

bool core_join_request_invite(struct core *c, const struct peer_id *peer, wall_t at)
{
	if (peer_id_eq(peer, &c->self) || !may_request_to_join(c, peer))
		return false;
	if (!join_requests_invite(&c->joins, peer, at))
		return false;
	gate_mark_if_former(c, peer);
	return true;
}

void core_join_request_uninvite(struct core *c, const struct peer_id *peer)
{
	join_requests_uninvite(&c->joins, peer);
}

void core_expect_invited(struct core *c, wall_t until)
{
	c->invited_until = until;
}

void core_conn_note_invited(struct core *c, uint64_t conn)
{
	struct link *l = link_find(c, conn);

	if (l)
		admission_note_invited(&c->admission, &l->admission);
}

bool core_conn_may_ask(struct core *c, uint64_t conn, mono_t now)
{
	struct link *l = link_find(c, conn);

	return l && admission_take_request(&l->admission, now);
}

bool gate_admin(struct core *c, struct link *l, mono_t now)
{
	enum admin_session session = admission_request_session(&c->admission, &l->admission);

	if (session != SESSION_GRANTED)
		return session == SESSION_NOT_NEEDED;
	grant(c, l, CORE_ADMIN);
	drop_join_requests(c, &l->peer->id);
	if (l->peer->rival != l)
		timer_arm(&c->timers, &l->timer, mono_add_ms(now, CORE_ADMIN_MS));
	return true;
}

static void reclassify(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	enum close_reason why;
	enum core_class klass = gate_room(c, gate_class(c, l->peer), l->side, &why, wall, now);

	if (l->closing) /* it was itself the idle guest that had to make room */
		return;
	if (klass == CORE_REFUSED) {
		conn_give_up(c, l, why, LOSS_OURS, wall, now);
		return;
	}
	if (admission_restart_age(&l->admission, klass, now))
		l->up = now;
	grant(c, l, klass);
	if (klass == CORE_MEMBER && l->identified) {
		beat_to(c, l, wall, now); /* so that it knows that we take it for one */
		snapshots_await_inclusion(c, l, now);
	}
	if (l->peer->rival != l)
		gate_arm(c, l);
}

static void review_link(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	struct admission_facts facts;

	assert(l->peer); /* the connection is not closing */
	facts = collect_facts(c, &l->peer->id, l->peer);
	switch (admission_review(&c->admission, &l->admission, &facts)) {
	case REVIEW_KEEP: break;
	case REVIEW_DISMISS:
		(void)admission_restart_age(&l->admission, CORE_GUEST, now);
		grant(c, l, CORE_GUEST);
		timer_arm(&c->timers, &l->timer, mono_add_ms(now, ADMISSION_LEAVE_MS));
		break;
	case REVIEW_RECONNECT: conn_give_up(c, l, CLOSE_REPLACED, LOSS_OURS, wall, now); break;
	case REVIEW_RECLASSIFY: reclassify(c, l, wall, now); break;
	}
}

void core_contact(struct core *c, const struct peer_id *peer, bool is_contact, wall_t wall, mono_t now)
{
	struct peer *p = is_contact ? peer_get(c, peer) : peer_find(c, peer);

	if (!p || p->is_contact == is_contact)
		return; /* where no more peers fit, its conn is refused, too */
	p->is_contact = is_contact;
	if (p->rival)
		review_link(c, p->rival, wall, now);
	if (p->link)
		review_link(c, p->link, wall, now);
	core_settle(c, wall, now);
}

void gate_review(struct core *c, wall_t wall, mono_t now)
{
	size_t count = HASH_COUNT(c->links), n = 0;
	uint64_t *conns = xcalloc(count + 1, sizeof(*conns));

	/* By number: what is granted to one may close another. */
	for (struct link *l = c->links; l; l = l->hh.next)
		conns[n++] = l->conn;
	while (n > 0) {
		struct link *l = link_find(c, conns[--n]);

		if (l)
			review_link(c, l, wall, now);
	}
	free(conns);
	drop_join_requests(c, NULL);
}

/* ---- admin sessions ---- */

int core_check_proof(const struct core *c, const struct admin_proof *proof, wall_t wall,
	enum admin_proof_reason *ret_reason)
{
	return accept_check_proof(&c->accept, proof, &proof->peer, wall, ret_reason);
}

enum admin_proof_reason core_describe_proof(const struct core *c, const struct admin_proof *proof, wall_t wall)
{
	return accept_describe_proof(&c->accept, proof, wall);
}

int core_admin_in(struct core *c, uint64_t conn, struct bytes json, struct buf *answer, wall_t wall,
	mono_t now)
{
	struct link *l = link_find(c, conn);
	enum admin_proof_reason reason = ADMIN_PROOF_OK;
	struct admin_answer a = {0};
	struct admin_proof proof;
	struct maddr remote = place_get(l ? l->remote : NULL);
	int err = l ? admin_request_parse(json, &proof) : P2P_ERR_CLOSED;
	int64_t busy = err ? 0 : verify_take_check(&c->verify, &l->verify, &remote, now);

	if (!err && revocations_are_partial(c))
		busy = CORE_CATCH_UP_MS;
	if (busy) {
		err = P2P_ERR_FULL;
	} else if (!err) {
		err = accept_check_proof(&c->accept, &proof, &l->peer->id, wall, &reason);
		if (reason == ADMIN_PROOF_SIGNATURE)
			verify_note_forged(&l->verify, now);
	}
	if (!err && !gate_admin(c, l, now))
		err = P2P_ERR_FULL;
	if (!err)
		admission_note_proof(&l->admission, proof.valid_to);
	a.ok = !err;
	if (busy)
		(void)snprintf(a.error, sizeof(a.error), VERIFY_BUSY_TEXT, (long long)(busy + 999) / 1000);
	else if (err)
		(void)snprintf(a.error, sizeof(a.error), "%s",
			reason == ADMIN_PROOF_OK ? err_text(err) : admin_proof_reason_text(reason));
	core_settle(c, wall, now);
	(void)admin_answer_print(answer, &a); /* cut short only by the owner's own limit */
	return err;
}
