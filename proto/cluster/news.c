/* SPDX-License-Identifier: Apache-2.0 */
/* news.c: decisions wait here until the owner pulls them. Orders and answers are never dropped:
 * each is bounded by what it is about (one verdict a token, one close a conn). Alerts are. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/suspect.h"
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>

#define ALERT_BYTES_MAX 512 /* a longer sentence is cut */

struct news *news_add(struct core *c, enum core_decision_kind kind)
{
	struct news *n;

	if (kind == CORE_ALERT && c->news.count >= CORE_NEWS_MAX)
		return NULL;
	n = xcalloc(1, sizeof(*n));
	n->d.kind = kind;
	list_append(&c->news.items, &n->node);
	c->news.count++;
	return n;
}

struct news *news_link(
	struct core *c, enum core_decision_kind kind, const struct link *l, const char *why)
{
	struct news *n = news_add(c, kind);

	assert(l);
	assert(n); /* alerts alone are dropped */
	n->d.conn = l->conn;
	n->d.why = why;
	if (l->peer)
		n->d.peer = l->peer->id;
	return n;
}

void news_alert(struct core *c, const char *kind, const struct peer_id *peer, const char *fmt, ...)
{
	struct news *n = news_add(c, CORE_ALERT);
	char text[ALERT_BYTES_MAX];
	va_list ap;

	if (!n)
		return;
	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap); /* cut is fine */
	va_end(ap);
	n->d.why = kind;
	if (peer)
		n->d.peer = *peer;
	(void)buf_put_str(&n->bytes, text); /* no maximum, cannot fail */
	n->d.text = buf_cstr(&n->bytes);
}

/* ---- the events of proto/membership ---- */

static enum core_timer translate_timer(enum membership_timer t)
{
	switch (t) {
	case MEMBERSHIP_TIMER_JOIN: return TIMER_JOIN;
	case MEMBERSHIP_TIMER_APPLY: return TIMER_APPLY;
	case MEMBERSHIP_TIMER_SYNC: return TIMER_SYNC;
	case MEMBERSHIP_TIMER_PULLS: return TIMER_PULLS;
	case MEMBERSHIP_TIMER_SPREAD: return TIMER_SPREAD;
	case MEMBERSHIP_TIMER_METADATA: return TIMER_METADATA;
	}
	assert(false);
	return TIMER_GLOBAL_COUNT;
}

/* Appends a decision that takes over the common fields of the event. */
static struct news *add_from_event(struct core *c, enum core_decision_kind kind, struct membership_event *e)
{
	struct news *n = news_add(c, kind);

	assert(n); /* only alerts are dropped */
	n->d.peer = e->peer;
	buf_swap(&n->bytes, &e->data);
	buf_swap(&n->key, &e->key);
	return n;
}

static void add_verdict(struct core *c, struct membership_event *e)
{
	const struct membership_verdict *v = &e->u.verdict;
	struct news *n = add_from_event(c, CORE_VERDICT, e);

	n->d.u.verdict = (struct core_verdict){.token = v->token,
		.applied = v->applied,
		.unchanged = v->unchanged,
		.reason = v->reason,
		.error = v->error ? v->error : buf_cstr(&n->bytes)};
	n->d.why = snapshot_reason_name(v->reason);
}

static void translate_event(struct core *c, struct membership_event *e)
{
	struct link *l = link_find(c, e->conn);
	struct news *n;

	assert(l || !e->conn); /* events are translated before a connection can be closed */
	switch (e->kind) {
	case MEMBERSHIP_SET_TIMER: core_arm(c, translate_timer(e->u.timer.which), e->u.timer.at); break;
	case MEMBERSHIP_ADVANCE_TIMER: core_arm_by(c, translate_timer(e->u.timer.which), e->u.timer.at); break;
	case MEMBERSHIP_ALERT: news_alert(c, e->code, &e->peer, "%s", buf_cstr(&e->data)); break;
	case MEMBERSHIP_STORE_SNAPSHOT:
		add_from_event(c, CORE_STORE_SNAPSHOT, e)->d.u.store = (struct core_store){
			.token = e->u.store.token, .snapshot = e->u.store.snapshot, .source = e->u.store.source};
		break;
	case MEMBERSHIP_VERDICT: add_verdict(c, e); break;
	case MEMBERSHIP_PULL_REFUSED:
		news_link(c, CORE_PULL_REFUSED, l, snapshot_reason_name(e->u.reason))->d.u.reason = e->u.reason;
		break;
	case MEMBERSHIP_DESCRIPTION: (void)news_add(c, CORE_DESCRIPTION); break;
	case MEMBERSHIP_CONFIRMED: state_invalidate(c); break;
	case MEMBERSHIP_SENDER_IS_ADMIN: (void)gate_admin(c, l, e->u.since); break; /* if there is room for a session */
	case MEMBERSHIP_SENDER_WAS_MEMBER:
		assert(l);
		l->peer->was_member = true;
		join_requests_mark_former(&c->joins, &l->peer->id, core_was_non_voting(c, &l->peer->id, false));
		break;
	case MEMBERSHIP_EQUIVOCATION: (void)add_from_event(c, CORE_EQUIVOCATION, e); break;
	case MEMBERSHIP_CHANGE_LOST: (void)add_from_event(c, CORE_CHANGE_LOST, e); break;
	case MEMBERSHIP_FORWARD_LOST:
		list_each (node, &c->member_links)
			snapshots_forward_lost(c, list_entry(node, struct link, order));
		break;
	case MEMBERSHIP_PULL: (void)news_link(c, CORE_PULL, l, NULL); break;
	case MEMBERSHIP_PUSH: (void)news_link(c, CORE_PUSH, l, NULL); break;
	case MEMBERSHIP_PUSH_FAILED: (void)news_link(c, CORE_PUSH_FAILED, l, e->code); break;
	case MEMBERSHIP_STORE_NOTE:
		n = add_from_event(c, CORE_STORE_NOTE, e);
		n->d.text = buf_cstr(&n->key);
		break;
	case MEMBERSHIP_DRAINED:
		n = add_from_event(c, CORE_MEMBER_DRAINED, e);
		n->d.u.is_drained = e->u.is_drained;
		n->d.why = e->u.is_drained ? "drained" : "undrained";
		break;
	case MEMBERSHIP_METADATA: (void)add_from_event(c, CORE_MEMBER_METADATA, e); break;
	case MEMBERSHIP_NAME_CONFLICT:
		n = add_from_event(c, CORE_NAME_CONFLICT, e);
		n->d.u.old = e->u.owner;
		n->d.text = buf_cstr(&n->bytes);
		break;
	}
}

void news_from_membership(struct core *c)
{
	struct membership_event *e;

	while ((e = membership_events_next(&c->events))) {
		translate_event(c, e);
		membership_event_free(e);
	}
}

/* ---- handing out decisions ---- */

static void news_free(struct news *n)
{
	if (!n)
		return;
	buf_deinit(&n->bytes);
	free(n->ids);
	free(n->more_ids);
	free(n->dial);
	buf_deinit(&n->key);
	free(n);
}

void news_free_all(struct core *c)
{
	list_each (node, &c->news.items)
		news_free(list_entry(node, struct news, node));
	list_init(&c->news.items);
	news_free(c->news.current);
	c->news.current = NULL;
}

/* What a conn waits for, one thing at a time. */
static bool next_of_link(struct core *c, struct link *l, struct core_decision *ret)
{
	unsigned what = l->wants & -(unsigned)l->wants;

	l->wants &= (uint8_t)~what;
	if (!l->wants)
		list_remove(&l->dirty);
	if (!what || l->closing || !l->peer)
		return false;
	*ret = (struct core_decision){.conn = l->conn, .peer = l->peer->id};
	switch ((enum link_want)what) {
	case WANT_PING: ret->kind = CORE_PING; return true;
	case WANT_BEAT:
		ret->kind = CORE_SEND_HEARTBEAT;
		ret->json = buf_bytes(&c->beat.json);
		return ret->json.len > 0;
	case WANT_URGE:
		ret->kind = CORE_SEND_SUSPECT;
		buf_reset(&c->news.scratch);
		(void)suspect_print(&c->news.scratch, &l->peer->id); /* no maximum, cannot fail */
		ret->json = buf_bytes(&c->news.scratch);
		return true;
	case WANT_PEERS: ret->kind = CORE_ASK_PEERS; return true;
	case WANT_STATUS: ret->kind = CORE_ASK_STATUS; return true;
	case WANT_POKE: ret->kind = CORE_POKE; return true;
	case WANT_LOST:
		ret->kind = CORE_SEND_LOST;
		ret->json = lost_change_json(&c->lost);
		return true;
	}
	return false;
}

static bool next_of_peer(struct peer *p, struct core_decision *ret)
{
	list_remove(&p->dirty);
	if (p->online == p->told_online)
		return false;
	p->told_online = p->online;
	*ret = (struct core_decision){.peer = p->id, .conn = p->link ? p->link->conn : 0};
	ret->kind = p->online ? CORE_MEMBER_UP : CORE_MEMBER_DOWN;
	if (p->online)
		ret->why = alive_kind_name(p->liveness.evidence);
	else if (!p->is_member)
		ret->why = "removed";
	else
		ret->why = wall_is_zero(peer_drained_at(p)) ? alive_loss_name(p->liveness.loss) : "drained";
	return true;
}

bool core_next(struct core *c, struct core_decision *ret)
{
	struct list *node = list_first(&c->news.items);

	news_free(c->news.current);
	c->news.current = NULL;
	if (node) {
		struct news *n = list_entry(node, struct news, node);

		assert(c->news.count > 0);
		list_remove(node);
		c->news.count--;
		n->d.json = n->d.json.len ? n->d.json : buf_bytes(&n->bytes);
		c->news.current = n;
		*ret = n->d;
		return true;
	}
	while ((node = list_first(&c->news.dirty_links)))
		if (next_of_link(c, list_entry(node, struct link, dirty), ret))
			return true;
	while ((node = list_first(&c->news.dirty_peers)))
		if (next_of_peer(list_entry(node, struct peer, dirty), ret))
			return true;
	return false;
}
