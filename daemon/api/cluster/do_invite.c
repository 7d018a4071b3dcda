/* SPDX-License-Identifier: Apache-2.0 */
/* do_invite.c: the invite.* methods. */
#include <stdlib.h>
#include <string.h>

#include "daemon/api/cluster/join_string.h"
#include "daemon/api/cluster/publication.h"
#include "daemon/api/cluster/stall_status.h"
#include "daemon/api/dispatch.h"
#include "daemon/control/client.h"
#include "daemon/control/known.h"
#include "daemon/control/shape.h"
#include "proto/base/err.h"
#include "proto/base/mem.h"
#include "proto/base/text.h"

#define TTL_S       86400
#define ID_TEXT_MIN 4 /* the shortest accepted prefix of an ID */

static json_t *shape_invite(const struct control_node *n, const struct invite *i)
{
	const struct invites *table = invite_drive_table(n->invites);
	json_t *pending = json_array(), *admitted = json_array(), *members = json_array();
	char id[INVITE_ID_SIZE];

	for (size_t k = 0; k < i->request_count; k++) {
		const struct peer_id *peer = &i->requests[k].peer;

		if (i->requests[k].admitted) {
			json_array_append_new(admitted, shape_peer(peer));
			if (core_is_member(n->core, peer))
				json_array_append_new(members, shape_peer(peer));
		} else if (invites_is_pending(table, i, k) && !core_is_rejected(n->core, peer)) {
			json_array_append_new(pending, shape_peer(peer));
		}
	}
	return json_pack("{s:s, s:s, s:o, s:o, s:I, s:I, s:o, s:o, s:o, s:o, s:o, s:b}", "id", invite_id(&i->key, id),
		"state", invites_state_name(invites_state(i, loop_wall(n->loop))), "made_at", shape_time(i->from),
		"until", shape_time(i->until), "uses", (json_int_t)i->uses, "used", (json_int_t)invites_used(i), "tags",
		shape_text(i->tags), "made_by", shape_peer(&i->by), "pending", pending, "admitted", admitted, "members",
		members, "voting", !i->is_non_voting);
}

/* Finds the invitation that the parameter names. Returns NULL, or the error response. */
static struct answer *find_invite(struct call *c, const char *param, const struct invite **ret)
{
	const struct invites *table = invite_drive_table(call_node(c)->invites);
	const char *typed = call_text(c, param);
	const struct invite *i, *found = NULL;
	char id[INVITE_ID_SIZE];

	if (strlen(typed) < ID_TEXT_MIN)
		return call_refuse_param(c, param, "must have at least %d characters", ID_TEXT_MIN);
	for (size_t at = 0; (i = invites_at(table, at)); at++) {
		if (strncmp(invite_id(&i->key, id), typed, strlen(typed)) != 0)
			continue;
		if (found)
			return call_refuse_param(c, param, "several invitation IDs start with %.16s", typed);
		found = i;
	}
	if (!found)
		return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the invitations: p2posctl invite list",
			"invitation %.16s not found on this node", typed);
	*ret = found;
	return NULL;
}

struct answer *do_INVITE_LIST(struct call *c)
{
	const struct control_node *n = call_node(c);
	json_t *list = json_array();
	const struct invite *i;

	for (size_t at = 0; (i = invites_at(invite_drive_table(n->invites), at)); at++)
		json_array_append_new(list, shape_invite(n, i));
	return call_ok(c,
		json_pack("{s:o, s:b}", "invites", list, "syncing", invites_is_syncing(invite_drive_table(n->invites))));
}

struct pending_revocation {
	struct ticket *ticket;
	json_t *result;
};

static void on_confirmed(void *arg, bool is_confirmed)
{
	struct pending_revocation *p = arg;

	if (is_confirmed)
		ticket_ok(p->ticket, json_incref(p->result));
	else
		ticket_fail(p->ticket, RPC_ERR_UNCONFIRMED,
			"the invitation is revoked on this node, but no quorum has confirmed that, so it may still "
			"admit "
			"a server");
	json_decref(p->result);
	free(p);
}

struct answer *do_INVITE_REVOKE(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct invite *i;
	struct answer *refused = find_invite(c, "id", &i);
	struct pending_revocation *p;
	struct answer *later;
	bool changed;

	if (refused)
		return refused;
	changed = invite_drive_revoke(n->invites, i);
	p = xmalloc(sizeof(*p));
	p->result = json_pack("{s:b, s:o}", "changed", changed ? 1 : 0, "invite", shape_invite(n, i));
	later = call_later(c, &p->ticket);
	invite_drive_confirm(n->invites, i, on_confirmed, p);
	return later;
}

struct answer *do_INVITE_WATCH(struct call *c)
{
	struct control *control = call_client(c)->control;
	char id[INVITE_ID_SIZE];
	const struct invite *i;
	struct answer *refused;
	const json_t *given = call_param(c, "proof");
	struct admin_proof proof;
	bool changed;

	/* An approver is expected for longer than its invitation is kept. */
	if (call_flag(c, "retire") && stall_status_retire_approver(control, call_text(c, "id")))
		return call_ok(c, json_pack("{s:b, s:n, s:n}", "changed", 1, "problem", "alert"));
	refused = find_invite(c, "id", &i);
	if (refused)
		return refused;
	if (given && admin_proof_from_json(given, &proof))
		return call_refuse_param(c, "proof", "is not an admin proof");
	invite_id(&i->key, id);
	if (call_flag(c, "retire") || i->revoked)
		changed = stall_status_retire_approver(control, id);
	else
		changed = stall_status_expect_approver(control, id, given, call_flag(c, "working"));
	return call_ok(c, json_pack("{s:b, s:s?, s:o?}", "changed", changed, "problem",
				  stall_status_check_approver(control, id, NULL), "alert",
				  stall_status_check_invitation(control, i)));
}

/* ---- creating an invitation ---- */

/* Reads the lifetime, the number of uses and the tags. The defaults come from `old`, which may be NULL. */
static struct answer *read_invite_params(struct call *c, const struct invite *old, struct invite *ret)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	const char *tags = call_text(c, "tags");
	uint64_t ttl, uses;
	struct answer *refused = call_uint(c, "ttl_s", 1, INVITE_SEC_MAX,
		old ? (uint64_t)(old->until.sec - old->from.sec) : TTL_S, &ttl);

	if (!refused)
		refused = call_uint(c, "uses", 1, INVITE_USES_MAX, old ? old->uses : 1, &uses);
	if (refused)
		return refused;
	if (!tags)
		tags = old ? old->tags : "";
	if (!invite_tags_are_valid(bytes_str(tags)))
		return call_refuse_param(c, "tags",
			"must be comma-separated NAME=VALUE pairs, at most %d characters from a-z A-Z 0-9 . _ - "
			"(values may also contain : / @ +)",
			INVITE_TAGS_SIZE - 1);
	if (*tags && held && !snapshot_is_voter(held, swarm_self(call_node(c)->swarm)))
		return call_fail_with(c, RPC_ERR_PERMISSION_DENIED, NULL, "run this on a voter",
			"an invitation grants tags only if a voter has created it");
	/* Whole seconds, like the expiry in the join string. */
	ret->from = (wall_t){loop_wall(call_node(c)->loop).sec, 0};
	ret->until = wall_add_sec(ret->from, (int64_t)ttl);
	ret->uses = (unsigned)uses;
	ret->is_non_voting = call_param(c, "non_voting") ? call_flag(c, "non_voting") : old && old->is_non_voting;
	(void)text_copy(ret->tags, sizeof(ret->tags), bytes_str(tags)); /* its length was checked */
	return NULL;
}

/* A Go member could neither read the invitation nor follow its approval. */
static struct answer *require_roles(struct call *c)
{
	const struct snapshot *held = core_snapshot(call_node(c)->core);
	struct member_list members;
	struct answer *refused;

	if (!held)
		return call_fail(c, RPC_ERR_UNCONFIGURED, NULL);
	member_list_from_snapshot(&members, held, NULL);
	refused = refuse_unsupported_roles(c, &members);
	member_list_deinit(&members);
	return refused;
}

/* An invitation does not record which one it replaces, so any later one with the same role and tags may do that. */
static struct answer *refuse_second_replacement(struct call *c, const struct invite *old, const struct invite *next)
{
	const struct control_node *n = call_node(c);
	char old_id[INVITE_ID_SIZE], id[INVITE_ID_SIZE];
	const struct invite *i;

	for (size_t at = 0; old->revoked && (i = invites_at(invite_drive_table(n->invites), at)); at++) {
		if (invites_state(i, loop_wall(n->loop)) != INVITES_OPEN || i->from.sec < old->from.sec)
			continue;
		if (i->is_non_voting == next->is_non_voting && strcmp(i->tags, next->tags) == 0)
			return call_fail_with(c, RPC_ERR_NOT_FOUND, NULL, "list the invitations: p2posctl invite list",
				"invitation %s is already revoked, and %s may be its replacement; reissue that one, or "
				"create a further invitation",
				invite_id(&old->key, old_id), invite_id(&i->key, id));
	}
	return NULL;
}

static struct answer *issue_invite(
	struct call *c, const struct invite *old, struct join_token *t, json_t *take_left_out)
{
	const struct control_node *n = call_node(c);
	struct buf text = BUF_SECRET(0);
	struct answer *answer;

	if (old)
		(void)invite_drive_revoke(n->invites, old); /* it may be revoked already */
	if (invite_drive_make(n->invites, &t->invite)) {
		json_decref(take_left_out);
		return call_fail_with(c, RPC_ERR_BUSY, NULL, "revoke an invitation first: p2posctl invite revoke ID",
			"the limit of %d open invitations is reached", INVITES_MAX);
	}
	(void)join_token_print(&text, t); /* valid input and an unbounded buffer */
	answer = call_ok(c, json_pack("{s:o, s:s, s:o}", "invite", shape_invite(n, &t->invite), "join",
				   buf_cstr(&text), "left_out", take_left_out));
	buf_deinit(&text);
	return answer;
}

struct answer *do_INVITE_MAKE(struct call *c)
{
	const struct control_node *n = call_node(c);
	const struct invite *found = NULL;
	struct invite old = {0};
	struct join_token t = {0};
	json_t *left_out = NULL;
	struct answer *answer = call_text(c, "instead") ? find_invite(c, "instead", &found) : NULL;

	if (found)
		old = *found; /* the new invitation may reuse its slot */
	if (!answer)
		answer = join_string_fill(c, &t, &left_out);
	if (!answer)
		answer = read_invite_params(c, found ? &old : NULL, &t.invite);
	if (!answer && found)
		answer = refuse_second_replacement(c, &old, &t.invite);
	if (!answer && t.invite.is_non_voting)
		answer = require_roles(c);
	if (answer) {
		json_decref(left_out);
		join_token_deinit(&t);
		return answer;
	}
	t.is_invitation = true;
	t.expires = t.invite.until;
	memcpy(t.invite.cluster_id, t.cluster_id, sizeof(t.cluster_id));
	key_generate(swarm_rng(n->swarm), &t.secret);
	key_public_of(&t.secret, &t.invite.key);
	(void)invite_sign(&t.invite, n->identity); /* the fields were validated */
	answer = issue_invite(c, found ? &old : NULL, &t, left_out);
	join_token_deinit(&t);
	return answer;
}

/* ---- the invitation with which this node joins ---- */

struct answer *do_INVITE_STATUS(struct call *c)
{
	const struct control_node *n = call_node(c);
	struct invite_own own;
	bool has_verdict;
	size_t met = 0;

	invite_drive_poll_own(n->invites, &own);
	has_verdict = own.id[0] && own.verdict != INVITES_VERDICT_COUNT;
	for (uint64_t id = swarm_next(n->swarm, 0); id; id = swarm_next(n->swarm, id))
		met += core_conn_class(n->core, id) != CORE_REFUSED;
	return call_ok(c,
		json_pack("{s:o, s:o, s:o, s:o, s:I}", "id", shape_text(own.id), "state",
			has_verdict ? json_string(invites_verdict_name(own.verdict)) : json_null(), "text",
			has_verdict ? json_string(invites_verdict_text(own.verdict)) : json_null(), "peer_id",
			has_verdict ? shape_peer(&own.by) : json_null(), "met", (json_int_t)met));
}
