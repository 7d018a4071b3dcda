/* SPDX-License-Identifier: Apache-2.0 */
/* Feeds the cluster logic with events from two members and a non-member. The input is a series of actions: a type byte,
 * a sender byte, a two-byte length, and the payload.
 *
 * No sender has an admin key, so the current snapshot must never change. A member that has never sent anything must
 * stay offline, whatever the others claim. core_rig.h checks the internal invariants after each action. */
#include <stdlib.h>

#include "proto/base/cursor.h"
#include "tests/lib/core_rig.h"

#define SILENT   0x14 /* the fourth member */
#define ACTS_MAX 40

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void must(bool holds)
{
	if (!holds)
		abort();
}

static void says(struct rig *r, uint64_t conn, unsigned what, struct bytes text)
{
	static const uint8_t who[] = {0, FRIEND, THIRD, STRANGER};
	struct buf answer = BUF_INIT;

	switch (what % 14) {
	case 0:
		(void)core_heartbeat_in(r->c, conn, text, r->wall, r->now);
		break;
	case 1:
		(void)core_digest_in(r->c, conn, text, r->wall, r->now);
		break;
	case 2:
		(void)core_suspect_in(r->c, conn, text, r->wall, r->now);
		break;
	case 3:
		(void)core_restart_in(r->c, conn, text, r->wall, r->now);
		break;
	case 4:
		(void)core_indirect_in(r->c, conn, text, r->wall, r->now);
		break;
	case 5:
		(void)core_admin_in(r->c, conn, text, &answer, r->wall, r->now);
		break;
	case 6:
		(void)core_peers_in(r->c, conn, text, r->wall, r->now);
		(void)core_metadata_reply(r->c, conn, &answer, r->now);
		break;
	case 7:
		core_snapshot_in(r->c, 1, SNAPSHOT_PUSHED, conn, text, r->wall, r->now);
		break;
	case 8:
		core_pull_done(r->c, conn, text, 0, r->wall, r->now);
		break;
	case 9:
		core_push_done(r->c, conn, text, 0, r->wall, r->now);
		break;
	case 10:
		core_protocols(r->c, conn, text.len ? text.at[0] * 0x11u : ~0u, r->wall, r->now);
		break;
	case 11: /* a valid heartbeat with a timestamp that the input selects */
		(void)core_heartbeat_in(r->c, conn, rig_beat(&answer, who[conn], wall_add_sec(r->wall, (int64_t)text.len * 7 - 300)),
			r->wall, r->now);
		break;
	case 12:
		core_conn_down(r->c, conn, CORE_DOWN_REMOTE, "closed", r->wall, r->now);
		rig_look(r);
		(void)rig_up(r, conn, who[conn]);
		break;
	case 13:
		rig_pass(r, (int64_t)text.len * 50);
		break;
	}
	buf_deinit(&answer);
}

static void check(struct rig *r, const struct snapshot_stamp *held)
{
	struct peer_id silent = person_id(SILENT);
	struct snapshot_stamp now = snapshot_stamp(core_snapshot(r->c));
	struct core_member m;

	must(snapshot_stamp_cmp(held, &now) == 0);
	must(core_conn_class(r->c, 3) != CORE_MEMBER && core_conn_class(r->c, 3) != CORE_ADMIN);
	for (size_t i = 0; core_member_at(r->c, i, r->wall, r->now, &m); i++)
		must(!m.online || !peer_id_eq(&m.peer, &silent));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cursor in = {.in = bytes_of(data, size)};
	struct snapshot_stamp held;
	struct rig r;

	rig_begin(&r, 4);
	held = snapshot_stamp(core_snapshot(r.c));
	(void)rig_up(&r, 1, FRIEND);
	(void)rig_up(&r, 2, THIRD);
	(void)rig_up(&r, 3, STRANGER);
	for (int i = 0; i < ACTS_MAX && cursor_left(&in) >= 4; i++) {
		unsigned what = cursor_u8(&in);
		uint64_t conn = 1 + cursor_u8(&in) % 3;
		size_t len = cursor_u16be(&in);

		says(&r, conn, what, cursor_take(&in, len < cursor_left(&in) ? len : cursor_left(&in)));
		rig_look(&r);
		check(&r, &held);
	}
	rig_end(&r);
	return 0;
}
