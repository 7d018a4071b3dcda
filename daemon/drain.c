/* SPDX-License-Identifier: Apache-2.0 */
/* drain.c: prepares the node for maintenance. A drained node hands over its leases and takes no new ones, and the
 * members expect its absence. The flag is part of the node's metadata (proto/p2pos/metadata.h), which carries it to the
 * members and across restarts. */
#include "daemon/node_private.h"
#include "proto/base/err.h"
#include "proto/base/text.h"

#define POLL_MS 20

void node_restore_drain(struct node *n)
{
	struct metadata own;

	n->drain.since = WALL_ZERO;
	if (!core_metadata(n->core, &n->key.id, &own) || !own.drained_sec)
		return;
	n->drain.since = (wall_t){own.drained_sec, 0};
	(void)text_copy(n->face.drain_users.text, sizeof(n->face.drain_users.text), own.drained_by);
	features_notify(&n->face, ON_DRAIN_CHANGED, .is_on = true);
}

static void finish_drain(struct node *n, size_t members, size_t known)
{
	void (*on_done)(void *arg, size_t members, size_t told) = n->drain.on_done;

	n->drain.on_done = NULL;
	on_done(n->drain.arg, members, known);
}

static void on_poll(void *arg, mono_t now)
{
	struct node *n = arg;
	size_t members, known = core_count_metadata_acks(n->core, &members);
	struct store_figures disk;

	store_figures(n->store, &disk);
	if (mono_is_never(disk.waiting_since) &&
		(known == members || mono_since_ms(now, n->drain.asked) >= NODE_TELL_MS))
		finish_drain(n, members, known);
	else
		loop_timer_in_ms(n->loop, &n->drain.timer, POLL_MS);
}

int node_drain(struct node *n, bool on, void (*on_done)(void *arg, size_t members, size_t told), void *arg)
{
	if (n->drain.on_done)
		return P2P_ERR_BUSY;
	if (on != !wall_is_zero(n->drain.since)) {
		n->drain.since = on ? loop_wall(n->loop) : WALL_ZERO;
		features_notify(&n->face, ON_DRAIN_CHANGED, .is_on = on);
		node_publish_metadata(n);
	}
	n->drain.on_done = on_done;
	n->drain.arg = arg;
	n->drain.asked = loop_now(n->loop);
	n->drain.timer = TIMER(on_poll, n);
	loop_timer_in_ms(n->loop, &n->drain.timer, 0);
	return 0;
}

void node_forget_drain(struct node *n)
{
	if (wall_is_zero(n->drain.since))
		return;
	n->drain.since = WALL_ZERO;
	features_notify(&n->face, ON_DRAIN_CHANGED, .is_on = false);
	node_publish_metadata_soon(n);
}

void node_stop_drain(struct node *n)
{
	loop_timer_stop(n->loop, &n->drain.timer);
	if (n->drain.on_done)
		finish_drain(n, 0, 0);
}
