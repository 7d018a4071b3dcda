/* SPDX-License-Identifier: Apache-2.0 */
/* second_conn.c: describes a peer's two connections to proto/mesh/conn_choice.h, and carries out its decisions. */
#include "proto/cluster/core_parts.h"

static bool has_smaller_id(const struct core *c, const struct peer *p)
{
	return peer_id_cmp(&c->self, &p->id) < 0;
}

static struct choice_conn describe_conn(struct link *l)
{
	return (struct choice_conn){
		.state = &l->choice, .side = l->side, .remote = place_get(l->remote), .up = l->up, .heard = l->heard};
}

static struct choice_pair describe_pair(const struct core *c, const struct peer *p)
{
	assert(p->link && p->rival && p->link != p->rival);
	return (struct choice_pair){.old = describe_conn(p->link),
		.fresh = describe_conn(p->rival),
		.has_smaller_id = has_smaller_id(c, p),
		.is_old_late = link_is_late(p->link),
		.is_old_broken = link_is_broken(p->link),
		.is_old_identified = link_is_member(p->link) && p->link->has_instance};
}

static void apply_action(struct core *c, struct peer *p, const struct choice *choice, wall_t wall, mono_t now)
{
	switch (choice->action) {
	case CHOICE_NONE: return;
	case CHOICE_CLOSE_OLD: conn_give_up(c, p->link, choice->reason, LOSS_OURS, wall, now); return;
	case CHOICE_CLOSE_NEW: conn_give_up(c, p->rival, choice->reason, LOSS_OURS, wall, now); return;
	case CHOICE_WAIT: break;
	case CHOICE_PING_OLD: link_want(c, p->link, WANT_PING); break;
	case CHOICE_PING_NEW: link_want(c, p->rival, WANT_PING); break;
	case CHOICE_PING_BOTH:
		link_want(c, p->link, WANT_PING);
		link_want(c, p->rival, WANT_PING);
		break;
	}
	timer_arm(&c->timers, &p->rival->timer, mono_add_ms(now, choice->wait_ms));
}

static void carry_out(
	struct core *c, struct peer *p, const struct choice_pair *pair, struct choice choice, wall_t wall, mono_t now)
{
	if (choice.complain_first && (p->link->speaks & CORE_SPEAKS_SUSPECT))
		suspicion_send(c, p->rival, p);
	apply_action(c, p, &choice, wall, now);
	if (!choice.compare_next)
		return;
	assert(p->rival);
	choice = choice_note_identity(pair, identity_compare(c, p, now));
	apply_action(c, p, &choice, wall, now);
}

bool second_conn_is_refused(const struct core *c, const struct peer *p, enum conn_side side)
{
	return p->rival && choice_decide_third(p->rival->side, side, has_smaller_id(c, p)) == THIRD_REFUSE;
}

void second_conn_begin(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;
	struct choice_pair pair;

	if (p->rival && choice_decide_third(p->rival->side, l->side, has_smaller_id(c, p)) != THIRD_REPLACE_SECOND) {
		conn_give_up(c, l, CLOSE_DUPLICATE, LOSS_OURS, wall, now);
		return;
	}
	if (p->rival)
		conn_give_up(c, p->rival, CLOSE_DUPLICATE, LOSS_OURS, wall, now);
	assert(!p->rival);
	p->rival = l;
	pair = describe_pair(c, p);
	carry_out(c, p, &pair, choice_begin(&pair, now), wall, now);
}

void second_conn_note_data(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;

	if (choice_note_data(&l->choice) && p->rival)
		conn_give_up(c, p->link == l ? p->rival : p->link, CLOSE_DUPLICATE, LOSS_OURS, wall, now);
}

void second_conn_note_pong(struct core *c, struct link *l, mono_t sent_at, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;
	struct choice_pair pair;

	if (!p->rival)
		return;
	pair = describe_pair(c, p);
	carry_out(c, p, &pair, choice_note_pong(&pair, l == p->link ? &pair.old : &pair.fresh, sent_at), wall, now);
}

void second_conn_note_complaint(struct core *c, struct link *l, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;
	struct choice_pair pair;

	if (p->rival != l)
		return;
	pair = describe_pair(c, p);
	carry_out(c, p, &pair, choice_note_complaint(&pair), wall, now);
}

void second_conn_note_instance(struct core *c, struct link *l, uint32_t instance, wall_t wall, mono_t now)
{
	struct peer *p = l->peer;
	struct choice_pair pair;

	if (l->has_instance)
		return;
	l->has_instance = true;
	l->instance = instance;
	if (!p->rival)
		return;
	pair = describe_pair(c, p);
	carry_out(c, p, &pair, choice_note_instance(&pair), wall, now);
}

void second_conn_timer(struct core *c, struct peer *p, wall_t wall, mono_t now)
{
	const struct choice_pair pair = describe_pair(c, p);

	carry_out(c, p, &pair, choice_note_timeout(&pair), wall, now);
}
