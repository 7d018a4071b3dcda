/* SPDX-License-Identifier: Apache-2.0 */
/* gate.c: member, guest, admin session, contact: who may stay, how long, with what (p2pos.md section 4;
 * R-25; features.md P-016, P-066, P-074). */
#include "proto/cluster/core_parts.h"

#include <assert.h>
#include <stdio.h>

#include "proto/p2pos/exchange.h"

#define LEAVE_MS 800 /* for the list that removes a member to reach it before it is closed */

/* Is this peer an admin without showing a proof? */
static bool known_admin(const struct core *c, const struct peer_id *peer)
{
	if (members_is_revoked(&c->members, peer))
		return false;
	if (c->members.has_held && peer_id_eq(peer, &c->members.held.issuer))
		return true;
	for (size_t i = 0; i < c->admin_count; i++)
		if (peer_id_eq(peer, &c->admins[i]))
			return true;
	return false;
}

bool gate_is_standalone(const struct core *c)
{
	return !c->configured && !c->has_system && !c->insecure;
}

enum core_class gate_class(const struct core *c, const struct peer *p)
{
	if (!c->configured) /* a node that waits to join may need its contact's snapshot */
		return p->is_contact && gate_is_standalone(c) ? CORE_CONTACT : CORE_OPEN;
	if (p->is_member)
		return CORE_MEMBER;
	if (known_admin(c, &p->id))
		return CORE_ADMIN;
	return p->is_contact ? CORE_CONTACT : CORE_GUEST;
}

/* Closes the stranger of that class that was idle for longest, if that was long enough. */
static bool make_room(struct core *c, enum core_class klass, wall_t wall, mono_t now)
{
	list_each (node, &c->others) {
		struct link *l = list_entry(node, struct link, order);

		if (mono_since_ms(now, l->heard) < CORE_GUEST_YIELD_MS)
			return false; /* the rest was heard of later still */
		if (l->klass != klass || (klass == CORE_OPEN && l->side == CONN_DIALER))
			continue;
		conn_give_up(c, l, CLOSE_MADE_ROOM, LOSS_OURS, wall, now);
		return true;
	}
	return false;
}

/* What a contact has to say is kept and sent again, so the one that is there for longest loses nothing. */
static bool contact_makes_room(struct core *c, wall_t wall, mono_t now)
{
	struct link *oldest = NULL;

	list_each (node, &c->others) {
		struct link *l = list_entry(node, struct link, order);

		if (l->klass == CORE_CONTACT && (!oldest || mono_before(l->up, oldest->up)))
			oldest = l;
	}
	if (!oldest || mono_since_ms(now, oldest->up) < CORE_CONTACT_MS)
		return false;
	conn_give_up(c, oldest, CLOSE_MADE_ROOM, LOSS_OURS, wall, now);
	return true;
}

enum core_class gate_room(struct core *c, enum core_class wish, enum conn_side side,
	enum close_reason *ret_why, wall_t wall, mono_t now)
{
	if (wish == CORE_MEMBER || wish == CORE_REFUSED)
		return wish;
	if (wish == CORE_ADMIN && c->class_count[CORE_ADMIN] < CORE_ADMINS_MAX)
		return CORE_ADMIN;
	if (wish == CORE_OPEN) {
		if (side == CONN_DIALER || c->accepted_open < CORE_OPEN_MAX ||
			make_room(c, CORE_OPEN, wall, now))
			return CORE_OPEN;
		*ret_why = CLOSE_GUESTS_FULL;
		return CORE_REFUSED;
	}
	if (wish == CORE_CONTACT) {
		if (c->class_count[CORE_CONTACT] < CORE_CONTACTS_MAX || contact_makes_room(c, wall, now))
			return CORE_CONTACT;
		*ret_why = CLOSE_CONTACTS_FULL;
		return CORE_REFUSED;
	}
	if (c->class_count[CORE_GUEST] < c->guests_max || make_room(c, CORE_GUEST, wall, now))
		return CORE_GUEST;
	*ret_why = wish == CORE_ADMIN ? CLOSE_ADMINS_FULL : CLOSE_GUESTS_FULL;
	return CORE_REFUSED;
}

void gate_arm(struct core *c, struct link *l)
{
	switch (l->klass) {
	case CORE_GUEST: timer_arm(&c->timers, &l->timer, mono_add_ms(l->up, CORE_GUEST_MS)); break;
	case CORE_ADMIN: timer_arm(&c->timers, &l->timer, mono_add_ms(l->up, CORE_ADMIN_MS)); break;
	case CORE_CONTACT: timer_arm(&c->timers, &l->timer, mono_add_ms(l->up, CORE_CONTACT_PING_MS)); break;
	case CORE_REFUSED:
	case CORE_OPEN:
	case CORE_MEMBER: timer_stop(&c->timers, &l->timer); break;
	}
}

void gate_timer(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	enum close_reason why = l->leaving               ? CLOSE_REMOVED
				: l->klass == CORE_ADMIN ? CLOSE_ADMIN_TIME_OVER
							 : CLOSE_GUEST_TIME_OVER;

	if (l->klass == CORE_CONTACT) {
		if (mono_since_ms(now, l->heard) < 3 * CORE_CONTACT_PING_MS) {
			link_want(c, l, WANT_PING);
			timer_arm(&c->timers, &l->timer, mono_add_ms(now, CORE_CONTACT_PING_MS));
			return;
		}
		why = CLOSE_SILENCE;
	}
	conn_give_up(c, l, why, LOSS_OURS, wall, now);
}

static void grant(struct core *c, struct link *l, enum core_class klass)
{
	struct news *n;

	if (l->klass == klass)
		return;
	link_set_class(c, l, klass);
	n = news_link(c, CORE_GRANT, l, NULL);
	n->d.klass = klass;
}

/* Members need not ask any more, and admins never did. */
static void forget_knocks(struct core *c, const struct peer_id *admin)
{
	for (size_t i = c->joins.count; i-- > 0;) {
		struct peer_id id = join_requests_at(&c->joins, i)->peer;

		if (core_is_member(c, &id) || known_admin(c, &id) || (admin && peer_id_eq(&id, admin)))
			join_requests_remove(&c->joins, &id);
	}
}

bool gate_admin(struct core *c, struct link *l, mono_t now)
{
	if (l->klass != CORE_GUEST && l->klass != CORE_CONTACT)
		return true; /* it may do that already */
	if (c->class_count[CORE_ADMIN] >= CORE_ADMINS_MAX)
		return false;
	grant(c, l, CORE_ADMIN);
	forget_knocks(c, &l->peer->id);
	if (l->peer->rival != l)
		timer_arm(&c->timers, &l->timer, mono_add_ms(now, CORE_ADMIN_MS));
	return true;
}

/* A member was removed: it gets the list that says so, if it is quick, and goes. */
static void dismiss(struct core *c, struct link *l, mono_t now)
{
	assert(l->klass != CORE_REFUSED && !l->peer->is_member);
	l->leaving = true;
	grant(c, l, CORE_GUEST);
	timer_arm(&c->timers, &l->timer, mono_add_ms(now, LEAVE_MS));
}

static void review_link(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	bool was_member = l->klass == CORE_MEMBER;
	enum close_reason why = CLOSE_NONE;
	enum core_class klass = gate_class(c, l->peer);

	if ((klass == CORE_GUEST || klass == CORE_CONTACT) && l->klass == CORE_ADMIN && !wall_is_zero(l->proven_until) &&
		!members_is_revoked(&c->members, &l->peer->id))
		return; /* his proof counts, whoever signed the list */
	l->leaving &= klass != CORE_MEMBER; /* it is taken in again before it has gone */
	if (klass == l->klass || l->leaving)
		return;
	if ((klass == CORE_GUEST && (was_member || l->peer->was_member)) || (klass == CORE_CONTACT && was_member)) {
		dismiss(c, l, now);
		return;
	}
	if (klass == CORE_MEMBER && l->klass == CORE_CONTACT) {
		/* What the two told each other is not what members have to know. */
		conn_give_up(c, l, CLOSE_REPLACED, LOSS_OURS, wall, now);
		return;
	}
	klass = gate_room(c, klass, l->side, &why, wall, now);
	if (klass == CORE_REFUSED) {
		conn_give_up(c, l, why, LOSS_OURS, wall, now);
		return;
	}
	/* Its time as a guest begins when it becomes one. */
	if (klass != CORE_MEMBER && klass != CORE_OPEN)
		l->up = now;
	grant(c, l, klass);
	if (klass == CORE_MEMBER && l->identified)
		beat_to(c, l, wall, now); /* so that it knows that we take it for one */
	if (l->peer->rival != l)
		gate_arm(c, l);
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
	forget_knocks(c, NULL);
}

/* ---- admin sessions ---- */

int core_check_proof(const struct core *c, const struct admin_proof *proof, wall_t wall,
	enum admin_proof_reason *ret_reason)
{
	return accept_check_proof(&c->accept, proof, &proof->peer, wall, ret_reason);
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
		l->proven_until = proof.valid_to;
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
