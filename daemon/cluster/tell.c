/* SPDX-License-Identifier: Apache-2.0 */
/* What the core decided, told to the log, the metrics and the history. */
#include <stdlib.h>
#include <string.h>

#include "daemon/cluster/drive_private.h"
#include "daemon/sys/log.h"
#include "daemon/sys/metrics.h"
#include "proto/base/err.h"
#include "proto/base/text.h"
#include "proto/p2pos/author_list.h"

static const char *addr_text(const struct maddr *a, char *to)
{
	return a->len ? maddr_text(a, to) : "";
}

void tell_row(struct drive *d, const struct peer_id *peer)
{
	struct core_member m;
	struct store_peer row = {.peer = *peer, .last_ping_rtt_ms = -1, .observed_by = *swarm_self(d->o.swarm)};
	char addr[MADDR_TEXT_MAX + 1];

	if (!core_member_get(d->o.core, peer, drive_wall(d), drive_now(d), &m))
		return;
	text_copy(row.last_remote_addr, sizeof(row.last_remote_addr), bytes_str(addr_text(&m.addr, addr)));
	row.last_seen_at = m.self ? drive_wall(d) : m.last_seen;
	/* Whoever stops watches nobody any more: what it leaves behind does not say "online". */
	row.is_online = m.online && !d->is_stopping;
	row.has_ping = m.has_rtt;
	row.last_ping_ok = !m.suspected;
	row.last_ping_at = m.last_pong;
	if (m.has_rtt)
		row.last_ping_rtt_ms = (double)m.rtt_ns / 1e6;
	store_put_peer(d->o.store, &row);
}

void drive_store_own_row(struct drive *d)
{
	tell_row(d, swarm_self(d->o.swarm));
}

void drive_store_rows(struct drive *d)
{
	struct core_member m;

	/* Of a member never seen there is nothing to say: its row came in offline with the snapshot,
	 * and thousands of such rows would push real observations out of the queue. */
	for (size_t i = 0; core_member_at(d->o.core, i, drive_wall(d), drive_now(d), &m); i++)
		if (!peer_id_is_none(&m.peer) && (m.self || m.online || !wall_is_zero(m.last_seen)))
			tell_row(d, &m.peer);
}

static void tell_state(struct drive *d, const struct core_state_change *s)
{
	struct buf missing = BUF_WITH_MAX(64 * 1024);
	struct store_state row = {.at = drive_wall(d), .prev = core_state_name(s->prev),
		.next = core_state_name(s->next), .reason = s->reason, .online = (uint32_t)s->voters_online,
		.members = (uint32_t)s->voters};
	const bool is_initial = !d->has_logged_state && s->prev == s->next;
	char id[PEER_ID_TEXT_SIZE];

	for (size_t i = 0; i < s->missing_count; i++)
		if (buf_printf(&missing, "%s%s", i ? "," : "", peer_id_text(&s->missing[i], id)))
			break;
	row.missing = buf_bytes(&missing);
	if (store_put_state(d->o.store, &row, NULL, NULL))
		log_warn("STORE", "write_failed", kv_text("what", "state"));
	buf_deinit(&missing);
	d->has_logged_state = true;
	log_info("NODE", "runtime_state", kv_text("prev", is_initial ? "none" : row.prev), kv_text("next", row.next),
		kv_text("reason", s->reason), kv_uint("online", s->online), kv_uint("members", s->members),
		kv_uint("voters_online", s->voters_online), kv_uint("voters", s->voters),
		kv_uint("needed", s->needed), kv_peer("peer_id", swarm_self(d->o.swarm)),
		kv_text("cluster_id", d->o.cluster_id));
	if (s->prev != s->next)
		metric_inc(M_NODE_STATE_CHANGES, row.prev, row.next);
}

void tell_presence(struct drive *d, const struct core_decision *x)
{
	bool up = x->kind == CORE_MEMBER_UP;
	struct core_member m = {0};
	char addr[MADDR_TEXT_MAX + 1] = "";
	struct store_presence row = {.at = drive_wall(d), .peer = x->peer, .kind = up ? STORE_UP : STORE_DOWN,
		.rtt_ms = -1, .addr = addr, .reason = x->why};

	if (core_member_get(d->o.core, &x->peer, drive_wall(d), drive_now(d), &m))
		(void)addr_text(&m.addr, addr);
	if (m.has_rtt)
		row.rtt_ms = (double)m.rtt_ns / 1e6;
	store_put_presence(d->o.store, &row);
	tell_row(d, &x->peer);
	log_info("NODE", up ? "member_online" : "member_offline", kv_peer("peer_id", &x->peer),
		kv_text("reason", x->why));
}

static void tell_drained(struct drive *d, const struct core_decision *x)
{
	bool is_drained = x->u.is_drained;
	struct store_presence row = {.at = drive_wall(d), .peer = x->peer, .rtt_ms = -1,
		.kind = is_drained ? STORE_DRAINED : STORE_UNDRAINED, .reason = "by an operator"};
	char author[AUTHOR_TEXT_SIZE];
	struct author first;
	struct metadata meta;

	if (core_metadata(d->o.core, &x->peer, &meta) && author_list_next(&meta.drained_by, &first, NULL))
		row.addr = author_write(first, author);
	store_put_presence(d->o.store, &row);
	log_info("NODE", is_drained ? "member_drained" : "member_undrained", kv_peer("peer_id", &x->peer));
}

void tell_moved(struct drive *d, const struct peer_id *peer, const struct maddr *before, const struct maddr *now)
{
	char was[MADDR_TEXT_MAX + 1], is[MADDR_TEXT_MAX + 1];
	struct store_presence row = {.at = drive_wall(d), .peer = *peer, .kind = STORE_ADDR_CHANGE, .rtt_ms = -1,
		.addr = addr_text(now, is), .reason = addr_text(before, was)};

	/* The port is left out: that of a peer which dialled us is another one each time. */
	if (before->len == 0 || now->len == 0 || maddr_eq(before, now) ||
		maddr_is_same_host(before, now))
		return;
	store_put_presence(d->o.store, &row);
	log_info("NODE", "peer_moved", kv_peer("peer_id", peer), kv_text("from", was), kv_text("to", is));
}

static void tell_membership(struct drive *d, const struct core_membership *m)
{
	const struct snapshot *s = m->snapshot;

	/* One fixed word for what came by push: scripts of the original look for it (P-069). */
	if (m->source == SNAPSHOT_PUSHED)
		log_info("MEMBERSHIP", "apply_snapshot_push", kv_peer("peer_id", &m->from),
			kv_wall("issued_at", s->issued_at), kv_uint("members", s->member_count));
	else
		log_info("MEMBERSHIP", "apply_snapshot", kv_peer("peer_id", &s->issuer),
			kv_wall("issued_at", s->issued_at), kv_uint("members", s->member_count),
			kv_text("source", snapshot_source_name(m->source)));
	if (m->source == SNAPSHOT_PULLED)
		metric_inc(M_SNAPSHOTS, snapshot_source_name(m->source), "applied");
	drive_store_rows(d);
}

void tell_rejected(struct drive *d, enum snapshot_reason reason, enum snapshot_source source,
	const struct peer_id *from)
{
	/* Without a fault of its own it failed on our disk. */
	log_info("MEMBERSHIP", "reject_snapshot", kv_peer("peer_id", from),
		kv_text("reason", reason == SNAPSHOT_OK ? "storage" : snapshot_reason_name(reason)),
		kv_text("source", snapshot_source_name(source)));
	if (reason != SNAPSHOT_OK)
		metric_inc(M_SNAPSHOT_REJECTS, snapshot_reason_name(reason));
	metric_inc(M_SNAPSHOTS, snapshot_source_name(source), reason == SNAPSHOT_STALE ? "stale" : "rejected");
	if (d->watch.on_rejected)
		d->watch.on_rejected(d->watch.arg, reason, source, from);
}

void tell(struct drive *d, const struct core_decision *x)
{
	switch (x->kind) {
	case CORE_STATE:
		tell_state(d, &x->u.state);
		out_of_sight_note_state(d, x->u.state.next);
		break;
	case CORE_MEMBER_UP:
	case CORE_MEMBER_DOWN:
		if (!out_of_sight_hides(d, x))
			tell_presence(d, x);
		break;
	case CORE_MEMBERSHIP: tell_membership(d, &x->u.membership); break;
	case CORE_PUSH_FAILED:
		log_info("MEMBERSHIP", "fanout_failed", kv_peer("peer_id", &x->peer), kv_text("reason", x->why));
		break;
	case CORE_PULL_REFUSED: tell_rejected(d, x->u.reason, SNAPSHOT_PULLED, &x->peer); break;
	case CORE_ALERT:
		log_warn("NODE", "alert", kv_text("reason", x->why), kv_text("text", x->text),
			kv_peer("peer_id", &x->peer));
		break;
	case CORE_EQUIVOCATION:
		log_warn("MEMBERSHIP", "membership_conflict", kv_peer("peer_id", &x->peer));
		break;
	case CORE_MEMBER_DRAINED: tell_drained(d, x); break;
	case CORE_NAME_CONFLICT:
		log_warn("NODE", "name_conflict", kv_text("name", x->text), kv_peer("old", &x->u.old),
			kv_peer("new", &x->peer));
		break;
	case CORE_DUPLICATE:
		if (!x->u.is_duplicate) /* the begin is logged as an alert */
			log_info("NODE", "identity_conflict_cleared", kv_peer("peer_id", &x->peer));
		break;
	case CORE_CLOSE:
		log_info("NODE", "close_peer", kv_peer("peer_id", &x->peer), kv_text("reason", x->why));
		break;
	case CORE_MEMBER_METADATA:
	case CORE_DESCRIPTION:
	case CORE_DIAL:
	case CORE_RESOLVE:
	case CORE_GRANT:
	case CORE_PING:
	case CORE_POKE:
	case CORE_PULL:
	case CORE_PUSH:
	case CORE_ASK_PEERS:
	case CORE_SEND_METADATA:
	case CORE_ASK_STATUS:
	case CORE_FIND:
	case CORE_SEND_HEARTBEAT:
	case CORE_SEND_DIGEST:
	case CORE_SYNC_BEATS:
	case CORE_SYNC_REVOCATIONS:
	case CORE_STORE_REVOCATIONS:
	case CORE_SEND_SUSPECT:
	case CORE_SEND_RESTART:
	case CORE_SEND_LOST:
	case CORE_CHANGE_LOST: /* an alert comes with it */
	case CORE_SEND_INDIRECT:
	case CORE_STORE_SNAPSHOT:
	case CORE_STORE_RECORD:
	case CORE_STORE_MARK:
	case CORE_STORE_NOTE:
	case CORE_VERDICT: break;
	}
}
