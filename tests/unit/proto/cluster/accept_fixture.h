/* SPDX-License-Identifier: Apache-2.0 */
/* accept_fixture.h: offers snapshots to the core of tests/lib/core_rig.h, whose clock shows 13:00. */
#ifndef P2POS_TESTS_UNIT_PROTO_CLUSTER_ACCEPT_FIXTURE_H
#define P2POS_TESTS_UNIT_PROTO_CLUSTER_ACCEPT_FIXTURE_H

#include "proto/membership/members.h"
#include "proto/p2pos/exchange.h"
#include "tests/lib/core_rig.h"

#include <stdio.h>

#define MEMBER(n) ((uint8_t)(SELF + (n))) /* the snapshot's member n, from 0; 1 is FRIEND */

static inline struct snapshot issued_by(uint8_t who, const char *proof_until, const char *issued_at, unsigned count)
{
	struct key_pair admin = person(who);
	struct admin_proof proof = proof_for("prod", who, GOLDEN_SYSTEM_SEED, "2026-01-01T00:00:00Z", proof_until);
	struct member_list members = {0};
	struct snapshot s;

	for (unsigned i = 0; i < count; i++) {
		struct peer_id id = person_id(MEMBER(i));

		assert_ok(member_list_add(&members, &id));
	}
	assert_ok(snapshot_build(&s, "prod", at(issued_at), &members, &proof, &admin, NULL));
	member_list_deinit(&members);
	return s;
}

/* Returns a snapshot whose admin proof expired at 12:45. */
static inline struct snapshot expired_of(const char *issued_at, unsigned count)
{
	return issued_by(GOLDEN_ADMIN_SEED, "2026-06-01T12:45:00Z", issued_at, count);
}

/* Connects members 1 to `count` on the connections of the same numbers, and pulls the snapshot from each. */
static inline void ask(struct rig *r, unsigned count)
{
	for (unsigned i = 1; i <= count; i++) {
		(void)rig_up(r, i, MEMBER(i));
		core_protocols(r->c, i, CORE_SPEAKS_PULL, r->wall, r->now);
	}
	core_sync_now(r->c, r->wall, r->now);
	rig_look(r);
}

/* Answers the pull on `conn` with `s`, or with no snapshot if it is NULL. */
static inline void give(struct rig *r, uint64_t conn, const struct snapshot *s)
{
	struct buf json = BUF_INIT;

	assert_ok(pull_answer_print(&json, s, s ? NULL : PULL_ERR_NOT_INITIALIZED));
	core_pull_done(r->c, conn, buf_bytes(&json), 0, r->wall, r->now);
	buf_deinit(&json);
	rig_look(r);
}

static inline void push(struct rig *r, uint64_t token, const struct snapshot *s)
{
	core_snapshot_in(r->c, token, SNAPSHOT_LOCAL, 0, buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static inline void push_from(struct rig *r, uint64_t conn, const struct snapshot *s)
{
	core_snapshot_in(r->c, 5, SNAPSHOT_PUSHED, conn, buf_bytes(&s->raw), r->wall, r->now);
	rig_look(r);
}

static inline void stored(struct rig *r)
{
	core_stored(r->c, r->store_token, true, r->wall, r->now);
	rig_look(r);
}

/* Completes the pending write and returns the snapshot's member count, or 0 if no write is pending. */
static inline size_t taken(struct rig *r)
{
	if (!r->said[CORE_STORE_SNAPSHOT])
		return 0;
	stored(r);
	return core_snapshot(r->c)->member_count;
}

static inline bool single_source(const struct rig *r)
{
	struct core_view v;

	core_view(r->c, r->wall, r->now, &v);
	return v.single_source;
}

#endif
