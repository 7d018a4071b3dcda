/* SPDX-License-Identifier: Apache-2.0 */
/* heartbeat_push.c: forwards new heartbeats to nodes of build 2af065a, which cannot request them (anti_entropy.c).
 *
 * Such a node needs them if it is a neighbour in a large cluster, or if it has recently reported a member that it
 * cannot reach (rumour.c). In a cluster without such nodes, this file sends nothing. */
#include "proto/cluster/core_parts.h"

#include "proto/p2pos/digest.h"

#define BATCH_MS  100 /* heartbeats within this time share one message */
#define BATCH_MAX 256 /* further ones wait for the next message */

static bool needs_push(const struct core *c, const struct link *l, mono_t now)
{
	return (l->speaks & (CORE_SPEAKS_DIGEST | CORE_SPEAKS_BEAT_SYNC)) == CORE_SPEAKS_DIGEST &&
	       (!core_is_mesh(c) || mono_before(now, l->wants_beats_until));
}

void heartbeat_push_enqueue(struct core *c, struct peer *about, mono_t now)
{
	if (!about->beat || list_is_linked(&about->fresh))
		return;
	list_each (node, &c->member_links)
		if (needs_push(c, list_entry(node, struct link, order), now)) {
			list_append(&c->fresh_beats, &about->fresh);
			core_arm_by(c, TIMER_PUSH_BEATS, mono_add_ms(now, BATCH_MS));
			return;
		}
}

void heartbeat_push_timer(struct core *c, mono_t now)
{
	struct buf json = BUF_INIT;
	size_t count = 0;

	(void)digest_begin(&json); /* no maximum */
	list_each (node, &c->fresh_beats) {
		if (count == BATCH_MAX) {
			core_arm(c, TIMER_PUSH_BEATS, mono_add_ms(now, BATCH_MS));
			break;
		}
		list_remove(node);
		count += !digest_add(&json, list_entry(node, struct peer, fresh)->beat, c->members.held.member_count);
	}
	(void)digest_end(&json);
	list_each (node, &c->member_links) {
		const struct link *l = list_entry(node, struct link, order);

		if (count > 0 && needs_push(c, l, now))
			(void)buf_put(&news_link(c, CORE_SEND_DIGEST, l, NULL)->bytes, buf_bytes(&json));
	}
	buf_deinit(&json);
}
