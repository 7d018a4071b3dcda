/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/membership/events.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "proto/base/mem.h"

#define ALERT_SIZE 512 /* a longer sentence is truncated */

void membership_events_init(struct membership_events *q)
{
	list_init(&q->queue);
}

void membership_events_deinit(struct membership_events *q)
{
	list_each (node, &q->queue)
		membership_event_free(list_entry(node, struct membership_event, node));
	list_init(&q->queue);
}

bool membership_events_is_empty(const struct membership_events *q)
{
	return list_is_empty(&q->queue);
}

struct membership_event *membership_events_next(struct membership_events *q)
{
	struct list *node = list_first(&q->queue);

	if (!node)
		return NULL;
	list_remove(node);
	return list_entry(node, struct membership_event, node);
}

void membership_event_free(struct membership_event *e)
{
	buf_deinit(&e->key);
	buf_deinit(&e->data);
	free(e);
}

struct membership_event *membership_emit(
	struct membership_events *q, enum membership_event_kind kind, const struct peer_id *peer)
{
	struct membership_event *e = xcalloc(1, sizeof(*e));

	e->kind = kind;
	if (peer)
		e->peer = *peer;
	list_append(&q->queue, &e->node);
	return e;
}

struct membership_event *membership_emit_on(
	struct membership_events *q, enum membership_event_kind kind, uint64_t conn)
{
	struct membership_event *e = membership_emit(q, kind, NULL);

	assert(conn);
	e->conn = conn;
	return e;
}

void membership_alert(struct membership_events *q, const char *code, const struct peer_id *peer, const char *fmt, ...)
{
	struct membership_event *e = membership_emit(q, MEMBERSHIP_ALERT, peer);
	char text[ALERT_SIZE];
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	e->code = code;
	(void)buf_put_str(&e->data, text); /* no maximum */
}

static void emit_timer(
	struct membership_events *q, enum membership_event_kind kind, enum membership_timer which, mono_t at)
{
	struct membership_event *e = membership_emit(q, kind, NULL);

	e->u.timer.which = which;
	e->u.timer.at = at;
}

void membership_set_timer(struct membership_events *q, enum membership_timer which, mono_t at)
{
	emit_timer(q, MEMBERSHIP_SET_TIMER, which, at);
}

void membership_advance_timer(struct membership_events *q, enum membership_timer which, mono_t at)
{
	emit_timer(q, MEMBERSHIP_ADVANCE_TIMER, which, at);
}
